//! PRIMARY KEY and UNIQUE. Edge: the check reads the table.
//!
//! Delta Lake has no keys, so they are properties of Lake's own. A statement checks all rows that the table would have after it, and
//! commits only if nobody has added rows meanwhile. Jobs refuse such a table, and other programs know nothing of its keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot};
use lake_proto::ErrorClass;

/// Stands before the name of a key among the properties of a table. The value is a JSON array of its columns.
pub const UNIQUE: &str = "lake.unique.";
const ROWS: &str = "_lake_rows";

type Properties = BTreeMap<String, String>;

/// The name and the columns of each key.
pub fn keys(properties: &Properties) -> impl Iterator<Item = (&str, Vec<String>)> {
    properties.iter().filter_map(|(key, json)| Some((key.strip_prefix(UNIQUE)?, serde_json::from_str(json).ok()?)))
}

pub fn has_keys(table: &Snapshot) -> bool {
    keys(table.properties()).next().is_some()
}

pub fn declare(properties: &mut Properties, name: &str, columns: &[String]) {
    properties.insert(format!("{UNIQUE}{name}"), serde_json::json!(columns).to_string());
}

pub fn rename_column(properties: &mut Properties, from: &str, to: &str) {
    let rename = |column: String| if column.eq_ignore_ascii_case(from) { to.to_owned() } else { column };
    for (name, columns) in keys(&properties.clone()) {
        declare(properties, name, &columns.into_iter().map(rename).collect::<Vec<_>>());
    }
}

/// As in PostgreSQL, a key goes with any of its columns.
pub fn drop_column(properties: &mut Properties, dropped: &str) {
    for (name, columns) in keys(&properties.clone()) {
        if columns.iter().any(|column| column.eq_ignore_ascii_case(dropped)) {
            properties.remove(&format!("{UNIQUE}{name}"));
        }
    }
}

/// Refuses a table whose rows in these `files` have a key twice. A key with NULL equals no other.
///
/// # Errors
/// `data-quality` (code `constraint`). It shows no value, because its user may have no right to read the table.
pub async fn check(context: &SessionContext, table: &Snapshot, files: Vec<LiveFile>) -> Result<()> {
    let rows = context.read_table(Arc::new(DeltaTableProvider::over(table.clone(), files)))?;
    for (name, columns) in keys(table.properties()) {
        let is_complete = columns.iter().map(|column| ident(column).is_not_null()).fold(lit(true), Expr::and);
        let complete = rows.clone().filter(is_complete)?;
        let counts = complete.aggregate(columns.iter().map(ident).collect(), vec![count(lit(1)).alias(ROWS)])?;
        if Box::pin(counts.filter(ident(ROWS).gt(lit(1_i64)))?.count()).await? > 0 {
            let message = format!(
                "duplicate key value violates unique constraint \"{name}\" on ({}); nothing was written",
                columns.join(", ")
            );
            return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Constraint, message));
        }
    }
    Ok(())
}

/// For writers that do not [`check`].
///
/// # Errors
/// `invalid-job` (code `delta-property`) for a table with a key.
pub fn refuse_keys(table: &Snapshot) -> Result<()> {
    let Some((name, _)) = keys(table.properties()).next() else { return Ok(()) };
    let message = format!(
        "the table has the unique key '{name}', which jobs do not check: write it with statements, or run ALTER TABLE … DROP \
         CONSTRAINT {name}"
    );
    Err(EngineError::invalid("delta-property", message))
}
