//! Which columns of a query are computed from sensitive ones. Pure.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_delta::DeltaTableProvider;
use lake_job::{RESCUED, SENSITIVE};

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
            sensitive.extend(view_plan(provider.as_ref()).into_iter().flat_map(|plan| output_columns(plan, view_plan)));
        }
        Ok(TreeNodeRecursion::Continue)
    });
    derived_columns(query, &sensitive)
}

/// Adds columns to those that the properties of a table mark as sensitive.
pub fn mark(properties: &mut BTreeMap<String, String>, mut columns: BTreeSet<String>) {
    if columns.is_empty() {
        return;
    }
    let marked = properties.entry(SENSITIVE.to_owned()).or_default();
    columns.extend(marked.split(',').filter(|name| !name.is_empty()).map(str::to_lowercase));
    *marked = Vec::from_iter(columns).join(",");
}
