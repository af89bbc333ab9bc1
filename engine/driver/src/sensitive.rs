//! The sensitive columns of a step: those that are marked, and those that it computes from them. Pure.

use std::borrow::Cow;
use std::collections::BTreeSet;

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::redaction::Redaction;
use lake_engine_delta::Snapshot;
use lake_engine_session::column_lineage::origins_by_column;
use lake_engine_session::sensitive::{derived_columns, mark};
use lake_job::{Pipeline, SENSITIVE, Table};
use lake_telemetry::lineage::Transformation;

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
    let own = declared.into_iter().flat_map(|names| names.split(',')).map(str::to_lowercase).collect::<BTreeSet<_>>();
    let mut sensitive: BTreeSet<String> = inputs.tables().flat_map(Snapshot::sensitive_columns).collect();
    sensitive.extend(copied_inputs(query, &own));
    let derived = derived_columns(query, &sensitive);
    if derived.is_subset(&own) || declared.is_some_and(String::is_empty) {
        return Cow::Borrowed(table);
    }
    let mut table = table.clone();
    if let (None, Some(stored)) = (declared, target.and_then(|target| target.properties().get(SENSITIVE))) {
        table.properties.insert(SENSITIVE.to_owned(), stored.clone());
    }
    mark(&mut table.properties, derived);
    Cow::Owned(table)
}

/// The input columns whose values the query passes on unchanged as one of `columns`. All names are in lower case.
fn copied_inputs(query: &LogicalPlan, columns: &BTreeSet<String>) -> Vec<String> {
    if columns.is_empty() {
        return Vec::new();
    }
    let named = origins_by_column(query).into_iter().filter(|(name, _)| columns.contains(&name.to_lowercase()));
    let copies = named.flat_map(|(_, origins)| origins).filter(|(_, kind)| *kind == Transformation::Identity);
    copies.map(|(source, _)| source.column.to_lowercase()).collect()
}
