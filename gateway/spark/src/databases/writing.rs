//! `df.write.jdbc`. Pure, but for `write`.

use std::sync::Arc;

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_connectors::export::{DatabaseTable, Found, Replacement, save_table};
use lake_engine_stores::Stores;
use lake_gateway_base::apart::apart;
use lake_job::{ExportMode, PostgresTarget};
use lake_proto::Fault;
use lake_spark_proto::WriteOperation;
use lake_syntax::{ColumnDefinition, ColumnType, parse_columns, parse_postgres_name};

use super::{Connection, NAME, Options};
use crate::files::Files;
use crate::options::Direction;
use crate::problem::unsupported;

/// PostgreSQL takes 100 by default, and a cluster may have more cores.
const DEFAULT_CONNECTIONS: usize = 16;

/// The table that a program wants to write.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DatabaseWrite {
    connection: Connection,
    pub(crate) table: DatabaseTable,
    /// The option `numPartitions`.
    pub(crate) max_connections: usize,
}

impl DatabaseWrite {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for other databases, and for options that are not supported.
    pub(crate) fn new(asked: &WriteOperation, time_zone: String) -> Result<Self, Fault> {
        let (connection, options) = Options::parse(Direction::Write, asked.options.iter(), super::decode)?;
        let (schema, table) = match parse_postgres_name(options.table.as_deref().unwrap_or_default()).as_deref() {
            Ok([table]) => (None, table.clone()),
            Ok([schema, table]) => (Some(schema.clone()), table.clone()),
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
        let max_connections = options.partitions.map_or(DEFAULT_CONNECTIONS, |count| count as usize);
        let table = DatabaseTable { target, replacement, column_types, settings: options.settings(time_zone) };
        Ok(Self { connection, table, max_connections })
    }

    pub(crate) fn stores(&self) -> Result<Arc<Stores>, Fault> {
        self.connection.clone().stores()
    }

    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) on a shared gateway, whose operator allows only reads; as [`save_table`].
    pub(crate) async fn write(self, files: &Files, found: Found, rows: SendableRecordBatchStream) -> Result<(), Fault> {
        if !files.is_unrestricted() {
            let remedy = "run the program with spark-submit, or let a job export the rows";
            return Err(unsupported("df.write.jdbc on a shared gateway", remedy));
        }
        let (stores, table) = (self.stores()?, self.table);
        Ok(apart(move || async move { save_table(&stores, &table, found, rows).await }).await?)
    }
}

/// Columns with types of Spark, as names with types of PostgreSQL.
fn column_types(text: &str) -> Option<Vec<(String, String)>> {
    let columns =
        if text.trim().is_empty() { Vec::new() } else { parse_columns(text.trim().trim_end_matches(',')).ok()? };
    columns.into_iter().map(|column| postgres_type(&column).map(|data_type| (column.name, data_type))).collect()
}

fn postgres_type(column: &ColumnDefinition) -> Option<String> {
    let ColumnDefinition {
        data_type: ColumnType::Tree(_, written),
        is_required: false,
        comment: None,
        default: None,
        generated: None,
        identity: None,
        ..
    } = column
    else {
        return None;
    };
    let written: String = written.to_lowercase().split_whitespace().collect();
    let (name, size) = written.split_at(written.find('(').unwrap_or(written.len()));
    let name = match name {
        _ if !size.bytes().all(|byte| b"(),0123456789".contains(&byte)) => return None,
        "string" => "text",
        "long" => "bigint",
        "short" | "tinyint" | "byte" => "smallint",
        "float" => "real",
        "double" => "double precision",
        "binary" => "bytea",
        "timestamp" => "timestamptz",
        "timestamp_ntz" => "timestamp",
        "varchar" | "char" | "decimal" | "numeric" | "int" | "integer" | "bigint" | "smallint" | "boolean" | "date" => {
            name
        }
        _ => return None,
    };
    Some(format!("{name}{size}"))
}
