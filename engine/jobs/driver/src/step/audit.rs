//! The columns that `audit = true` adds to the rows of a step. Pure.

use chrono::{DateTime, Utc};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::lit;
use datafusion::prelude::DataFrame;
use lake_engine_base::Result;
use lake_job::{Read, Table};

/// The rows with the audit columns where the table has them.
pub(crate) fn audited(table: &Table, frame: DataFrame, moment: DateTime<Utc>, run_id: &str) -> Result<DataFrame> {
    if !table.audit {
        return Ok(frame);
    }
    let ingested = ScalarValue::TimestampMicrosecond(Some(moment.timestamp_micros()), Some("UTC".into()));
    let frame = frame.with_column("_ingested_at", lit(ingested))?;
    let frame = frame.with_column("_source", lit(source_names(table)))?;
    Ok(frame.with_column("_run_id", lit(run_id))?)
}

/// What the audit column `_source` says about a step's rows: the names it reads.
fn source_names(table: &Table) -> String {
    let name = |read: &Read| match read {
        Read::Source(name) => name.clone(),
        Read::Table(name) | Read::External(name) => name.to_string(),
    };
    table.reads.iter().map(name).collect::<Vec<_>>().join(",")
}
