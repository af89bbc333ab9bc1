//! `df.write.jdbc`. Pure, but for `write`.

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_connectors::export::{DatabaseTable, Found, Replacement, save_table};
use lake_gateway_base::apart::apart;
use lake_job::{ExportMode, PostgresTarget};
use lake_proto::Fault;
use lake_spark_proto::WriteOperation;

use super::{Connection, NAME, Options};
use crate::files::Files;
use crate::options::Direction;
use crate::problem::unsupported;
use crate::words::{Word, unquoted, words};

/// The table that a program wants to write.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DatabaseWrite {
    connection: Connection,
    table: DatabaseTable,
}

impl DatabaseWrite {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for other databases, and for options that are not supported.
    pub(crate) fn new(asked: &WriteOperation) -> Result<Self, Fault> {
        let (connection, options) = Options::parse(Direction::Write, asked.options.iter(), super::decode)?;
        let (schema, table) = match words(options.table.as_deref().unwrap_or_default()).as_slice() {
            [table] => (None, identifier(table)),
            [schema, dot, table] if dot.is(".") => (Some(identifier(schema)), identifier(table)),
            _ => return Err(unsupported("this dbtable of df.write.jdbc", "expected table or schema.table")),
        };
        let replacement = match (options.truncates, options.cascades) {
            (false, _) => Replacement::Recreate,
            (true, false) => Replacement::Truncate,
            (true, true) => Replacement::TruncateCascade,
        };
        let column_types = column_types(&options.column_types).ok_or_else(|| {
            unsupported(
                "this createTableColumnTypes",
                "write scalar types, as in 'name VARCHAR(64), price DECIMAL(8,2)'",
            )
        })?;
        let target =
            PostgresTarget { connection: NAME.to_owned(), schema, table, mode: ExportMode::Append, keys: Vec::new() };
        Ok(Self { connection, table: DatabaseTable { target, replacement, column_types } })
    }

    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) on a shared gateway, whose operator allows only reads; as [`save_table`].
    pub(crate) async fn write(self, files: &Files, found: Found, rows: SendableRecordBatchStream) -> Result<(), Fault> {
        if !files.is_private() {
            let remedy = "run the program with spark-submit, or let a job export the rows";
            return Err(unsupported("df.write.jdbc on a shared gateway", remedy));
        }
        let (stores, table) = (self.connection.stores()?, self.table);
        Ok(apart(move || async move { save_table(&stores, &table, found, rows).await }).await?)
    }
}

/// A name as PostgreSQL reads it.
fn identifier(word: &Word<'_>) -> String {
    if word.text.starts_with('"') { unquoted(word.text) } else { word.text.to_ascii_lowercase() }
}

/// Columns with types of Spark, as names with types of PostgreSQL.
fn column_types(text: &str) -> Option<Vec<(String, String)>> {
    let (words, mut found) = (words(text), Vec::new());
    let mut rest = words.as_slice();
    while let [name, kind, behind @ ..] = rest {
        let has_size = behind.first().is_some_and(|word| word.is("("));
        let length = if has_size { behind.iter().position(|word| word.is(")"))? + 1 } else { 0 };
        let (size, behind) = behind.split_at_checked(length)?;
        let size: String = size.iter().map(|word| word.text).collect();
        let kind = kind.text.to_lowercase();
        let kind = match kind.as_str() {
            _ if !size.bytes().all(|byte| b"(),0123456789".contains(&byte)) => return None,
            "string" => "text",
            "long" => "bigint",
            "short" | "tinyint" | "byte" => "smallint",
            "float" => "real",
            "double" => "double precision",
            "binary" => "bytea",
            "timestamp" => "timestamptz",
            "timestamp_ntz" => "timestamp",
            same @ ("varchar" | "char" | "decimal" | "numeric" | "int" | "integer" | "bigint" | "smallint"
            | "boolean" | "date") => same,
            _ => return None,
        };
        found.push((unquoted(name.text), format!("{kind}{size}")));
        rest = match behind {
            [comma, next @ ..] if comma.is(",") => next,
            [] => behind,
            _ => return None,
        };
    }
    rest.is_empty().then_some(found)
}
