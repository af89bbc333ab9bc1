//! Files in a text of SQL: FROM csv.`path`, and CREATE TEMPORARY VIEW … USING. They are read as by `spark.read`. Edge: looks
//! for tables of Iceberg.

use lake_gateway_base::schemas::PUBLIC;
use lake_proto::Fault;
use lake_spark_proto::read::DataSource;

use super::{Streams, Translator};
use crate::iceberg_reads::IcebergRead;
use crate::options::FILE_FORMATS;
use crate::part::Lendable;
use crate::problem::unsupported;
use crate::reader::Reader;
use crate::statement::temporary_view;
use crate::words::{unquoted, words};

impl Translator<'_> {
    /// The statement over tables that are lent to it.
    ///
    /// # Errors
    /// As for `spark.read`; `invalid-job` (code `spark-unsupported`) for a stored view, which would outlive these tables.
    pub(crate) async fn with_sources(&mut self, text: &str) -> Result<String, Fault> {
        // Each statement of a script gets its files when it runs.
        if self.client.session.is_interpreted(text) {
            return Ok(text.to_owned());
        }
        let text = self.with_files(text)?;
        if self.job.is_some() {
            return Ok(text);
        }
        Box::pin(IcebergRead::lend_all(self.client, &text, |read| self.lend_iceberg(read))).await
    }

    /// Its name in SQL.
    pub(super) fn lend_iceberg(&mut self, read: IcebergRead) -> String {
        format!("{PUBLIC}.{}", self.register(Lendable::Iceberg(Box::new(read))))
    }

    fn with_files(&mut self, text: &str) -> Result<String, Fault> {
        if let Some((head, source)) = view_using(text) {
            return Ok(format!("{head} AS SELECT * FROM {}", self.data_source(&source, Streams::AllRows)?));
        }
        let (words, mut written, mut copied) = (words(text), String::new(), 0);
        for four in words.windows(4) {
            let [before, format, dot, quoted] = four else { continue };
            let is_source = dot.is(".")
                && ["from", "join", "using"].iter().any(|word| before.is(word))
                && FILE_FORMATS.iter().any(|known| format.is(known));
            // Without such a character it is a table in a schema that is called like a format.
            if !is_source || !quoted.text.starts_with('`') || !quoted.text.contains(['/', '.', '*']) {
                continue;
            }
            let is_kept = words.first().is_some_and(|verb| {
                verb.is("cache")
                    || ((verb.is("create") || verb.is("alter")) && words.iter().take(4).any(|word| word.is("view")))
            });
            if is_kept && temporary_view(text).is_none() {
                return Err(unsupported("a stored view or CACHE TABLE over files", "write CREATE TEMPORARY VIEW"));
            }
            let source = DataSource {
                format: Some(format.text.to_owned()),
                paths: vec![unquoted(quoted.text)],
                ..DataSource::default()
            };
            written.push_str(text.get(copied..format.start).unwrap_or_default());
            written.push_str(&self.data_source(&source, Streams::AllRows)?);
            copied = quoted.end();
        }
        Ok(written + text.get(copied..).unwrap_or_default())
    }
}

/// `STREAM orders`, as pipelines write it, as `STREAM (orders)`. Elsewhere it is a table with an alias.
pub(super) fn with_streams(text: &str) -> String {
    const CLAUSES: [&str; 14] = [
        "as", "from", "where", "group", "order", "limit", "join", "left", "right", "full", "inner", "cross", "union",
        "on",
    ];
    let mut written = text.to_owned();
    for three in words(text).windows(3).rev() {
        if let [before, stream, table] = three
            && stream.is("stream")
            && ["from", "join", ","].iter().any(|word| before.is(word))
            && table.text.starts_with(|letter: char| letter.is_alphabetic() || matches!(letter, '_' | '`'))
            && !CLAUSES.iter().any(|word| table.is(word))
            && !text.get(table.end()..).is_some_and(|rest| rest.trim_start().starts_with('.'))
        {
            written.replace_range(table.start..table.end(), &format!("({})", table.text));
        }
    }
    written
}

/// The words up to the name, and the source, of `CREATE TEMPORARY VIEW v (columns) USING format OPTIONS (key 'value', …)`.
fn view_using(text: &str) -> Option<(&str, DataSource)> {
    let mut statement = Reader::of(text);
    let is_created = statement.take("create") && (!statement.take("or") || statement.take("replace"));
    let is_view = is_created && (statement.take("temporary") || statement.take("temp")) && statement.take("view");
    statement.name().filter(|_| is_view)?;
    let (head, rest) = text.split_at_checked(statement.tokens.get(statement.at)?.start)?;
    let using = statement.tokens.iter().position(|word| word.is("using"))?;
    let columns = rest.get(..statement.tokens.get(using)?.start.checked_sub(head.len())?)?.trim();
    let schema = if columns.is_empty() { None } else { Some(columns.strip_prefix('(')?.strip_suffix(')')?.to_owned()) };
    statement.at = using + 1;
    let mut source = DataSource { format: statement.name()?.pop(), schema, ..DataSource::default() };
    if !statement.take_all(&["options", "("]) {
        return None;
    }
    while !statement.take(")") {
        let key = string_or_name(&mut statement)?;
        statement.take("=");
        source.options.insert(key, string_or_name(&mut statement)?);
        statement.take(",");
    }
    statement.take(";");
    statement.is_at_end().then_some((head, source))
}

fn string_or_name(statement: &mut Reader<'_>) -> Option<String> {
    let Some(string) = statement.take_if(|word| word.text.starts_with(['\'', '"'])) else {
        return Some(statement.name()?.join("."));
    };
    // The parser knows escapes such as that of a tab.
    lake_syntax::Parser::new(string.text).string().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_needs_no_brackets_in_a_pipeline() {
        assert_eq!(
            with_streams("select 1 from t, stream u join Stream(v)"),
            "select 1 from t, stream (u) join Stream(v)"
        );
        for text in
            ["SELECT * FROM STREAM `a b`.c AS s", "SELECT a, stream FROM stream WHERE 1", "SELECT 'FROM STREAM a'"]
        {
            assert_eq!(with_streams(text), text);
        }
    }
}
