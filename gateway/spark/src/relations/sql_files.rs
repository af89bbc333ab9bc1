//! Files in a text of SQL: FROM csv.`path`, and CREATE TEMPORARY VIEW … USING. They are read as by `spark.read`. Pure.

use datafusion::sql::sqlparser::ast::Expr;
use lake_proto::Fault;
use lake_spark_proto::read::DataSource;

use super::Writer;
use crate::options::FILE_FORMATS;
use crate::problem::unsupported;
use crate::reader::Reader;
use crate::statement::temporary_view;
use crate::words::{unquoted, words};

impl Writer<'_> {
    /// The statement over tables that are lent to it.
    ///
    /// # Errors
    /// As for `spark.read`; `invalid-job` (code `spark-unsupported`) for a stored view, which would outlive these tables.
    pub(crate) fn with_files(&mut self, text: &str) -> Result<String, Fault> {
        if let Some((head, source)) = view_using(text) {
            return Ok(format!("{head} AS {}", self.source_query(&source)?));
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
                verb.is("cache") || (verb.is("create") && words.iter().take(4).any(|word| word.is("view")))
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
            written.push_str(self.source_query(&source)?.trim_start_matches("SELECT * FROM "));
            copied = quoted.end();
        }
        Ok(written + text.get(copied..).unwrap_or_default())
    }

    fn source_query(&mut self, source: &DataSource) -> Result<String, Fault> {
        self.note_source("read", source.format.as_deref(), &source.paths);
        self.known.paths.extend(source.paths.iter().chain(source.options.get("path")).cloned());
        Ok(self.opened(source)?.text)
    }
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
    match lake_job::spark_expression(string.text).ok()? {
        Expr::Value(constant) => constant.value.into_string(),
        _ => None,
    }
}
