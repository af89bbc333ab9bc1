//! `pg_policies`, `pg_policy`, and `pg_column_masks`, of which PostgreSQL has no counterpart. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int32Builder, ListBuilder, RecordBatch, StringBuilder};
use datafusion::error::Result;
use lake_engine_warehouse::Grants;

use super::columns::{flags, numbers, texts, view};
use super::facts::Facts;
use super::listing::Listing;
use super::roles::role_id;

const PG_POLICIES: &str = "schemaname:name tablename:name policyname:name permissive:text roles:_name cmd:text=SELECT qual:text with_check:text";
const PG_POLICY: &str = "oid:oid polname:name polrelid:oid polcmd:char=r polpermissive:bool polroles:_oid polqual:pg_node_tree polwithcheck:pg_node_tree";
const ROW_FILTER: &str = "row filter";
const MASKS: &str = "schemaname:name tablename:name columnname:name mask:text";

pub(super) fn pg_policies(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let (grants, mut rows, mut roles) = (facts.grants(), Vec::new(), ListBuilder::new(StringBuilder::new()));
    for policy in listed(listing, &grants) {
        let kind = if policy.is_restrictive { "RESTRICTIVE" } else { "PERMISSIVE" };
        rows.push([policy.schema, policy.table, policy.name, kind, policy.condition]);
        roles.append_value(policy.roles.iter().map(|role| role.or(Some("public"))));
    }
    let mut given = columns(["schemaname", "tablename", "policyname", "permissive", "qual"], &rows);
    given.push(("roles", Arc::new(roles.finish())));
    view(PG_POLICIES, &given)
}

/// What psql reads. A condition is its text, which `pg_get_expr` passes on.
pub(super) fn pg_policy(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let (grants, mut roles) = (facts.grants(), ListBuilder::new(Int32Builder::new()));
    let all = listed(listing, &grants);
    for policy in &all {
        roles.append_value(policy.roles.iter().map(|role| Some(role.map_or(0, role_id))));
    }
    let given: [(&str, ArrayRef); 6] = [
        ("oid", numbers((1..).take(all.len()))),
        ("polname", texts(all.iter().map(|policy| policy.name))),
        ("polrelid", numbers(all.iter().map(|policy| policy.table_id))),
        ("polpermissive", flags(all.iter().map(|policy| !policy.is_restrictive))),
        ("polroles", Arc::new(roles.finish())),
        ("polqual", texts(all.iter().map(|policy| policy.condition))),
    ];
    view(PG_POLICY, &given)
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

struct ListedPolicy<'a> {
    schema: &'a str,
    table: &'a str,
    table_id: i32,
    name: &'a str,
    is_restrictive: bool,
    /// `None` is PUBLIC.
    roles: Vec<Option<&'a str>>,
    condition: &'a str,
}

/// A row filter is listed as a restrictive policy.
fn listed<'a>(listing: &'a Listing, grants: &'a Grants) -> Vec<ListedPolicy<'a>> {
    let mut all = Vec::new();
    for relation in listing.relations() {
        let Some(rules) = grants.rules(&relation.entry.name) else { continue };
        let (schema, table, table_id) = (relation.schema, relation.entry.name.table.as_str(), relation.id);
        for (name, policy) in &rules.policies {
            let (is_restrictive, condition) = (policy.is_restrictive, policy.condition.text.as_str());
            let roles = policy.grantees.iter().map(Option::as_deref).collect();
            all.push(ListedPolicy { schema, table, table_id, name, is_restrictive, roles, condition });
        }
        if let Some(filter) = &rules.row_filter {
            let (name, roles, condition) = (ROW_FILTER, vec![None], filter.text.as_str());
            all.push(ListedPolicy { schema, table, table_id, name, is_restrictive: true, roles, condition });
        }
    }
    all
}

fn columns<const N: usize>(names: [&'static str; N], rows: &[[&str; N]]) -> Vec<(&'static str, ArrayRef)> {
    names.into_iter().enumerate().map(|(at, name)| (name, texts(rows.iter().filter_map(|row| row.get(at))))).collect()
}
