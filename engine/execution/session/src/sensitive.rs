//! Which columns of a query are computed from sensitive ones. Pure.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{Expr, LogicalPlan, lit};
use lake_engine_base::Result;
use lake_engine_delta::{ChangesProvider, DeltaTableProvider, Snapshot};
use lake_job::{RESCUED, SENSITIVE, sensitive_columns};

use crate::column_lineage;
use crate::leakproof::ViewPlan;

/// The columns of a query that are computed from an input column with one of the `sensitive` names, or have such a name
/// themselves. All names are in lower case.
pub fn derived_columns(query: &LogicalPlan, sensitive: &BTreeSet<String>) -> BTreeSet<String> {
    if sensitive.is_empty() {
        return BTreeSet::new();
    }
    // The rescued column has whole records.
    let is_sensitive = |name: &String| name == RESCUED || sensitive.contains(&name.to_lowercase());
    let derived = column_lineage::origins_by_column(query)
        .into_iter()
        .filter(|(name, origins)| is_sensitive(name) || origins.keys().any(|source| is_sensitive(&source.column)));
    derived.map(|(name, _)| name.to_lowercase()).collect()
}

/// As [`derived_columns`], by the marks of the tables that the query reads, also through views.
pub fn output_columns(query: &LogicalPlan, view_plan: ViewPlan) -> BTreeSet<String> {
    let mut sensitive = BTreeSet::new();
    // The walk itself has no errors.
    let _ = query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Ok(provider) = source_as_provider(&scan.source)
        {
            let table = provider.downcast_ref::<DeltaTableProvider>();
            sensitive.extend(table.into_iter().flat_map(DeltaTableProvider::sensitive_columns).cloned());
            let changes = provider.downcast_ref::<ChangesProvider>();
            sensitive.extend(changes.into_iter().flat_map(ChangesProvider::sensitive_columns).cloned());
            sensitive.extend(view_plan(provider.as_ref()).into_iter().flat_map(|plan| output_columns(plan, view_plan)));
        }
        Ok(TreeNodeRecursion::Continue)
    });
    derived_columns(query, &sensitive)
}

/// Adds columns to those that the properties of a table mark as sensitive. An empty list stays empty.
pub fn mark(properties: &mut BTreeMap<String, String>, mut columns: BTreeSet<String>) {
    if columns.is_empty() || properties.get(SENSITIVE).is_some_and(String::is_empty) {
        return;
    }
    columns.extend(sensitive_columns(properties));
    properties.insert(SENSITIVE.to_owned(), Vec::from_iter(columns).join(","));
}

/// The table as a write of `rows` leaves it: with marks on the columns that get sensitive values. `rows` has its names. A table
/// whose list is empty gets none.
///
/// # Errors
/// As [`Snapshot::redefined`].
pub fn with_marks(table: Snapshot, rows: &LogicalPlan, view_plan: ViewPlan) -> Result<Snapshot> {
    let new_columns = |rows: &LogicalPlan| {
        let mut columns = output_columns(rows, view_plan);
        columns.retain(|name| table.schema().fields().iter().any(|field| field.name().to_lowercase() == *name));
        &columns - &table.sensitive_columns().collect()
    };
    if table.properties().get(SENSITIVE).is_some_and(String::is_empty) || new_columns(rows).is_empty() {
        return Ok(table);
    }
    let columns = new_columns(&without_clause_conditions(rows.clone())?);
    if columns.is_empty() {
        return Ok(table);
    }
    let mut definition = table.definition()?;
    mark(&mut definition.properties, columns);
    table.redefined(definition)
}

/// In the plan of a MERGE each column is a CASE over the conditions of all clauses. These only choose rows. Each tests one of
/// Lake's own columns, by which it is known.
pub(crate) fn without_clause_conditions(plan: LogicalPlan) -> Result<LogicalPlan> {
    let without = |expression: Expr| {
        let Expr::Case(mut case) = expression else { return Ok(Transformed::no(expression)) };
        for (condition, _) in &mut case.when_then_expr {
            if condition.column_refs().iter().any(|column| column.name.starts_with("_lake_")) {
                **condition = lit(true);
            }
        }
        Ok(Transformed::yes(Expr::Case(case)))
    };
    Ok(plan.transform_up(|node| node.map_expressions(|expression| expression.transform_down(without)))?.data)
}
