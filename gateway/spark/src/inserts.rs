//! `INSERT … BY NAME` and `INSERT … REPLACE WHERE`, which the engine's parser lacks. Pure, but for [`Insert::run`].

use lake_engine_warehouse::{SaveMode, TableWrite};
use lake_proto::Fault;

use super::client::Client;
use super::part::Query;
use super::reader::Reader;
use super::saved::{Save, Target};
use super::words::{Word, joined};
use super::writing;

/// Such a statement. Its parts are SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Insert {
    table: String,
    mode: SaveMode,
    is_by_name: bool,
    replace_where: Option<String>,
    query: String,
}

impl Insert {
    /// `None` for any other statement.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut statement = Reader::of(text);
        let is_overwrite = statement.take("insert") && statement.take("overwrite");
        if !is_overwrite && !statement.take("into") {
            return None;
        }
        statement.take("table");
        let table = joined(statement.name()?, ".");
        let is_by_name = statement.take_all(&["by", "name"]);
        let has_condition = !is_overwrite && statement.take_all(&["replace", "where"]);
        if !is_by_name && !has_condition {
            return None;
        }
        let rest = statement.tokens.get(statement.at..)?;
        let begin = rest.first()?.start;
        let query_start = if has_condition { query_start(rest)? } else { begin };
        let replace_where = has_condition.then_some(text.get(begin..query_start)?.trim().to_owned());
        let mode = if is_overwrite || has_condition { SaveMode::Overwrite } else { SaveMode::Append };
        Some(Self { table, mode, is_by_name, replace_where, query: text.get(query_start..)?.to_owned() })
    }

    /// # Errors
    /// As [`writing::write`].
    pub(super) async fn run(self, client: &Client) -> Result<(), Fault> {
        let mut columns = Vec::new();
        if self.is_by_name {
            let given = client.columns(&self.query).await?;
            columns.extend(given.fields().iter().map(|field| field.name().clone()));
        }
        let write = TableWrite { replace_where: self.replace_where, ..TableWrite::insert(self.mode, columns) };
        let save = Save::new(Query::new(self.query), self.table, Target::Table(Box::new(write)));
        Box::pin(writing::write(client, save)).await
    }
}

/// Where the query behind a condition begins. Delta Lake allows no subquery in the condition.
fn query_start(words: &[Word<'_>]) -> Option<usize> {
    let first =
        words.iter().position(|word| ["select", "values", "with", "table"].iter().any(|first| word.is(first)))?;
    let last_of_condition = words.get(..first)?.iter().rposition(|word| !word.is("("))?;
    Some(words.get(last_of_condition + 1)?.start)
}
