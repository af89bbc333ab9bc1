//! The sensitive columns of a step: those that are marked, and those that it computes from them. Pure.

use std::borrow::Cow;
use std::collections::BTreeSet;

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::redaction::Redaction;
use lake_engine_delta::Snapshot;
use lake_engine_session::column_lineage::origins_by_column;
use lake_engine_session::sensitive::{derived_columns, mark};
use lake_job::{SENSITIVE, Table, sensitive_columns};
use lake_telemetry::lineage::Transformation;

use crate::inputs::Pinned;
use crate::run::Run;

/// For a step that begins. When any table of the job names sensitive columns, each step may have their values in a raw record.
pub(crate) fn redaction(run: &Run) -> Redaction {
    let redaction = Redaction::default();
    if run.redacts_errors
        || run.pipeline.tables.iter().any(|table| sensitive_columns(&table.properties).next().is_some())
    {
        redaction.enable();
    }
    redaction
}

/// The step whose table also marks the columns that `query` computes from sensitive ones. With `sensitive = []` it marks none.
pub(crate) fn with_derived<'a>(
    table: &'a Table,
    query: &LogicalPlan,
    inputs: &Pinned,
    target: Option<&Snapshot>,
) -> Cow<'a, Table> {
    let declared = table.properties.get(SENSITIVE);
    let own: BTreeSet<String> = sensitive_columns(&table.properties).collect();
    let mut sensitive: BTreeSet<String> = inputs.tables().flat_map(Snapshot::sensitive_columns).collect();
    sensitive.extend(copied_inputs(query, &own));
    let mut derived = derived_columns(query, &sensitive);
    if table.script.is_some() && !derived.is_empty() {
        derived = script_columns(table, query, &derived);
    }
    if derived.is_subset(&own) || declared.is_some_and(String::is_empty) {
        return Cow::Borrowed(table);
    }
    let mut table = table.clone();
    if declared.is_none() {
        derived.extend(target.into_iter().flat_map(Snapshot::sensitive_columns));
    }
    mark(&mut table.properties, derived);
    Cow::Owned(table)
}

/// What a script may compute from the `sensitive` columns of its query: all but those that have the name of another one.
fn script_columns(table: &Table, query: &LogicalPlan, sensitive: &BTreeSet<String>) -> BTreeSet<String> {
    let given: BTreeSet<String> = query.schema().fields().iter().map(|field| field.name().to_lowercase()).collect();
    let made = table.contract.iter().map(|column| column.name.to_lowercase());
    made.filter(|name| sensitive.contains(name) || !given.contains(name)).collect()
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
