//! The sensitive columns of a step: those that are marked, and those that it computes from them. Pure.

use std::borrow::Cow;

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::redaction::Redaction;
use lake_engine_delta::Snapshot;
use lake_engine_session::sensitive::{derived_columns, mark};
use lake_job::{Pipeline, SENSITIVE, Table};

use super::inputs::Pinned;

/// For a step that begins. When any table of the job names sensitive columns, each step may have their values in a raw record.
pub(super) fn redaction(pipeline: &Pipeline) -> Redaction {
    let redaction = Redaction::default();
    if pipeline.tables.iter().any(|table| table.properties.get(SENSITIVE).is_some_and(|names| !names.is_empty())) {
        redaction.enable();
    }
    redaction
}

/// The step whose table also marks the columns that `query` computes from sensitive ones. With `sensitive = []` it marks none.
pub(super) fn with_derived<'a>(
    table: &'a Table,
    query: &LogicalPlan,
    inputs: &Pinned,
    target: Option<&Snapshot>,
) -> Cow<'a, Table> {
    let declared = table.properties.get(SENSITIVE);
    let derived = derived_columns(query, &inputs.tables().flat_map(Snapshot::sensitive_columns).collect());
    if derived.is_empty() || declared.is_some_and(String::is_empty) {
        return Cow::Borrowed(table);
    }
    let mut table = table.clone();
    if let (None, Some(stored)) = (declared, target.and_then(|target| target.properties().get(SENSITIVE))) {
        table.properties.insert(SENSITIVE.to_owned(), stored.clone());
    }
    mark(&mut table.properties, derived);
    Cow::Owned(table)
}
