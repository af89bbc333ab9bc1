//! `df.write.jdbc`. Pure, but for `write`.

use std::sync::Arc;

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_connectors::export::{DatabaseTable, Found, Replacement, save_mysql_table, save_table};
use lake_engine_mysql::Typing;
use lake_engine_stores::Stores;
use lake_gateway_base::apart::apart;
use lake_job::{DatabaseTarget, ExportMode};
use lake_proto::Fault;
use lake_spark_proto::WriteOperation;
use lake_syntax::{ColumnDefinition, ColumnType, parse_columns, parse_postgres_name};

use super::{Connection, Jvm, NAME, Options, Product};
use crate::files::Files;
use crate::options::Direction;
use crate::problem::unsupported;

/// PostgreSQL takes 100 by default, and a cluster may have more cores.
const DEFAULT_CONNECTIONS: usize = 16;

/// The table that a program wants to write.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DatabaseWrite {
    connection: Connection,
    typing: Typing,
    pub(crate) table: DatabaseTable,
    /// The option `numPartitions`.
    pub(crate) max_connections: usize,
}

impl DatabaseWrite {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for other databases, and for options that are not supported.
    pub(crate) fn new(asked: &WriteOperation, jvm: &Jvm) -> Result<Self, Fault> {
        let (connection, options) = Options::parse(Direction::Write, asked.options.iter(), super::decode)?;
        let written = options.table.as_deref().unwrap_or_default();
        let name = match options.product {
            Product::Postgres => parse_postgres_name(written).ok(),
            // MySQL quotes names as Spark does, and keeps their case.
            Product::Mysql => lake_syntax::parse_name(written).ok(),
        };
        let (schema, table) = match name.as_deref() {
            Some([table]) => (None, table.clone()),
            Some([schema, table]) => (Some(schema.clone()), table.clone()),
            _ => return Err(unsupported("this dbtable of df.write.jdbc", "expected table or schema.table")),
        };
        let replacement = match (options.truncates, options.cascades) {
            (false, _) => Replacement::Recreate,
            (true, false) => Replacement::Truncate,
            (true, true) => Replacement::TruncateCascade,
        };
        let column_types = column_types(&options.column_types, options.product).ok_or_else(|| {
            unsupported(
                "this createTableColumnTypes",
                "write scalar types, as in 'name VARCHAR(64), price DECIMAL(8,2)'",
            )
        })?;
        let target =
            DatabaseTarget { connection: NAME.to_owned(), schema, table, mode: ExportMode::Append, keys: Vec::new() };
        let max_connections = options.partitions.map_or(DEFAULT_CONNECTIONS, |count| count as usize);
        let table = DatabaseTable { target, replacement, column_types, settings: options.settings(jvm) };
        Ok(Self { connection, typing: options.typing(jvm), table, max_connections })
    }

    /// Only PostgreSQL has a staging table that tasks share.
    pub(crate) fn is_for_workers(&self) -> bool {
        self.connection.product == Product::Postgres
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
        let (stores, table, typing) = (self.stores()?, self.table, self.typing);
        if self.connection.product == Product::Mysql {
            return Ok(
                apart(move || async move { save_mysql_table(&stores, &table, &typing, found, rows).await }).await?
            );
        }
        Ok(apart(move || async move { save_table(&stores, &table, found, rows).await }).await?)
    }
}

/// Columns with types of Spark, as names with types of the server.
fn column_types(text: &str, product: Product) -> Option<Vec<(String, String)>> {
    let columns =
        if text.trim().is_empty() { Vec::new() } else { parse_columns(text.trim().trim_end_matches(',')).ok()? };
    columns.into_iter().map(|column| server_type(&column, product).map(|data_type| (column.name, data_type))).collect()
}

fn server_type(column: &ColumnDefinition, product: Product) -> Option<String> {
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
    let is_mysql = product == Product::Mysql;
    let name = match name {
        _ if !size.bytes().all(|byte| b"(),0123456789".contains(&byte)) => return None,
        "string" if is_mysql => "longtext",
        "tinyint" | "byte" if is_mysql => "tinyint",
        "float" | "timestamp" if is_mysql => name,
        "binary" if is_mysql => "blob",
        "timestamp_ntz" if is_mysql => "datetime",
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
