//! SHOW PARTITIONS and `spark.catalog.listPartitions`: the partitions that have rows, named like their folders. Edge.

use std::collections::BTreeSet;

use arrow::array::AsArray as _;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_connectors::export::partition_folder;
use lake_proto::{ErrorClass, Fault};
use lake_syntax::quote_name;

use super::answers::run;
use super::client::Client;
use super::describe::{description, rows, texts};
use super::rows::Rows;
use crate::names::joined;

/// `wanted` has columns with their values in SQL.
///
/// # Errors
/// `invalid-job` (code `sql-plan`) for a table without partitions, or without these; those of reading it.
pub(super) async fn list(client: &Client, table: &[String], wanted: &[(String, String)]) -> Result<Rows, Fault> {
    let (keys, table) = (description(client, table).await?.partition_columns(), joined(table, "."));
    let invalid = |message: String| Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlPlan, message);
    if keys.is_empty() {
        client.tolerate(invalid(format!("table {table} is not partitioned: DESCRIBE shows its columns")))?;
        return rows([("partition", texts(std::iter::empty()))]);
    }
    let mut condition = "true".to_owned();
    for (column, value) in wanted {
        if !keys.iter().any(|key| key.eq_ignore_ascii_case(column)) {
            return Err(invalid(format!("'{column}' is no partition column: {table} has {}", keys.join(", "))));
        }
        condition.push_str(&format!(" AND ({} <=> ({value}))", quote_name(column)));
    }
    let values: Vec<String> = keys.iter().map(|key| format!("CAST({0} AS STRING) AS {0}", quote_name(key))).collect();
    let distinct = format!("SELECT DISTINCT {} FROM {table} WHERE {condition}", joined(&keys, ", "));
    let mut found = BTreeSet::new();
    for batch in run(client, &format!("SELECT {} FROM ({distinct}) AS t", values.join(", "))).await?.batches {
        let mut paths = vec![Vec::new(); batch.num_rows()];
        for (key, column) in keys.iter().zip(batch.columns()) {
            let column = cast(column, &DataType::Utf8).map_err(EngineError::from)?;
            for (path, value) in paths.iter_mut().zip(column.as_string::<i32>()) {
                path.push(partition_folder(key, value));
            }
        }
        found.extend(paths.iter().map(|path| path.join("/")));
    }
    rows([("partition", texts(found.into_iter().map(Some)))])
}
