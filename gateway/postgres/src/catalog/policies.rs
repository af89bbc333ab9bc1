//! `pg_policies`, and `pg_column_masks`, of which PostgreSQL has no counterpart. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::{ListBuilder, RecordBatch, StringBuilder};
use datafusion::error::Result;

use super::columns::{texts, view};
use super::facts::Facts;
use super::listing::Listing;

const PG_POLICIES: &str = "schemaname:name tablename:name policyname:name permissive:text roles:_name cmd:text=SELECT qual:text with_check:text";
const MASKS: &str = "schemaname:name tablename:name columnname:name mask:text";

/// A row filter is listed as the restrictive policy `row filter`.
pub(super) fn pg_policies(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let (grants, mut rows, mut roles) = (facts.grants(), Vec::new(), ListBuilder::new(StringBuilder::new()));
    for relation in listing.relations() {
        let Some(rules) = grants.rules(&relation.entry.name) else { continue };
        let (schema, table) = (relation.schema, relation.entry.name.table.as_str());
        for (name, policy) in &rules.policies {
            let kind = if policy.is_restrictive { "RESTRICTIVE" } else { "PERMISSIVE" };
            rows.push([schema, table, name, kind, &policy.condition.text]);
            roles.append_value(policy.grantees.iter().map(|grantee| grantee.as_deref().or(Some("public"))));
        }
        if let Some(filter) = &rules.row_filter {
            rows.push([schema, table, "row filter", "RESTRICTIVE", &filter.text]);
            roles.append_value([Some("public")]);
        }
    }
    let mut given = columns(["schemaname", "tablename", "policyname", "permissive", "qual"], &rows);
    given.push(("roles", Arc::new(roles.finish())));
    view(PG_POLICIES, &given)
}

pub(super) fn masks(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let (grants, mut rows) = (facts.grants(), Vec::new());
    for relation in listing.relations() {
        for (column, mask) in grants.rules(&relation.entry.name).into_iter().flat_map(|rules| &rules.masks) {
            rows.push([relation.schema, &relation.entry.name.table, column, &mask.text]);
        }
    }
    view(MASKS, &columns(["schemaname", "tablename", "columnname", "mask"], &rows))
}

fn columns<const N: usize>(
    names: [&'static str; N],
    rows: &[[&str; N]],
) -> Vec<(&'static str, arrow::array::ArrayRef)> {
    names.into_iter().enumerate().map(|(at, name)| (name, texts(rows.iter().filter_map(|row| row.get(at))))).collect()
}
