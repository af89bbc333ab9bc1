//! What a step may do, and seldom means. Pure.

use std::collections::BTreeSet;

use arrow::datatypes::Schema;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{Result, switches};
use lake_job::{Language, Pipeline, Table, TableInput};
use lake_job_sql::tokens;

/// Warns of each string among the columns of `sequence_by`.
pub(crate) fn string_sequences(table: &Table, columns: &Schema) -> Vec<String> {
    let is_string = |name: &&String| {
        columns.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name) && field.data_type().is_string())
    };
    let warning = |name| {
        format!(
            "column '{name}' of sequence_by is a string, and is compared letter by letter; if it holds dates or numbers, \
             convert it in the query"
        )
    };
    table.mode.keyed().into_iter().flat_map(|keyed| &keyed.sequence_by).filter(is_string).map(warning).collect()
}

/// Warns of each string in double quotes that is the name of a column which the query could read. Other dialects quote names so.
///
/// # Errors
/// Never for a plan that was resolved.
pub(crate) fn quoted_columns(language: Language, table: &Table, plan: &LogicalPlan) -> Result<Vec<String>> {
    let (Language::Spark, TableInput::Sql { text, .. }) = (language, &table.input) else { return Ok(Vec::new()) };
    if !text.contains('"') {
        return Ok(Vec::new());
    }
    let mut columns = BTreeSet::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            columns.extend(scan.source.schema().fields().iter().map(|field| field.name().to_lowercase()));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    let tokens = tokens(language, text).unwrap_or_default();
    let strings = tokens.windows(2).filter_map(|pair| match pair {
        [before, token] if !before.eq_ignore_ascii_case("AS") => token.strip_prefix('"')?.strip_suffix('"'),
        _ => None,
    });
    let names: BTreeSet<&str> = strings.filter(|string| columns.contains(&string.to_lowercase())).collect();
    let warning = |name| {
        format!("\"{name}\" is a string, not the column of that name: write `{name}` for the column, or '{name}'")
    };
    Ok(names.into_iter().map(warning).collect())
}

/// Notes the keys of `[job.engine]` that have no effect. The first step does it, since a run has no notes of its own.
pub(crate) fn retired_switches(pipeline: &Pipeline, table: &Table) -> Vec<String> {
    let is_first = pipeline.tables.first().is_some_and(|first| first.name == table.name);
    let keys = switches::RETIRED.iter().filter(|key| is_first && pipeline.engine.contains_key(**key));
    keys.map(|key| format!("job.engine.{key} has no effect: leave it out")).collect()
}
