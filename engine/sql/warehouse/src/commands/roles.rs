//! CREATE ROLE and SHOW GRANTS. Pure.

use std::collections::BTreeSet;

use arrow::array::RecordBatch;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Edit, Grant, Grantee, Grants, Right, Scope, User};

use super::show::output;
use crate::session::identity::is_declared;
use crate::statement::bound::PUBLIC;

/// The columns of SHOW GRANTS.
pub(crate) const GRANT_COLUMNS: &[&str] = &["grantee", "privilege", "object_type", "object"];

/// A declared role is stored as a member of itself, which every release reads, and which gives no right.
pub(crate) fn create(grants: &Grants, name: &str, if_not_exists: bool) -> Result<Edit> {
    if ["none", "public"].contains(&name) || name.is_empty() {
        return Err(EngineError::invalid("grant", format!("the name '{name}' is reserved: give the role another one")));
    }
    let scope = Scope::Role(name.to_owned());
    if !if_not_exists && is_declared(grants, name) {
        return Err(EngineError::invalid(
            "grant",
            format!("role \"{name}\" already exists: write IF NOT EXISTS [42710]"),
        ));
    }
    let grantees = vec![Some(name.to_owned())];
    Ok(Edit::Grant(Grant {
        rights: [Right::Member].into(),
        columns: BTreeSet::new(),
        scopes: vec![scope],
        grantees,
        is_revoked: false,
    }))
}

/// The grants that reach `grantee` and are about `scopes`, also by a role or a schema. Without these it lists all.
///
/// The `reader` sees the grants that reach them, and those on what they own.
pub(crate) fn show_grants(
    grants: &Grants,
    reader: &User,
    grantee: Option<&Grantee>,
    scopes: &[Scope],
) -> Result<RecordBatch> {
    let reaches =
        |roles: &BTreeSet<String>, holder: &Grantee| holder.as_ref().is_none_or(|holder| roles.contains(holder));
    let own_roles = grants.roles(reader);
    let wanted_roles = grantee.map(|grantee| grants.roles(&grantee.clone().map_or(User::Unknown, User::Named)));
    let wanted_scopes: BTreeSet<Scope> =
        scopes.iter().flat_map(|scope| std::iter::successors(Some(scope.clone()), Scope::around)).collect();
    let mut rows = Vec::new();
    for (scope, holder, privilege) in grants.list() {
        let is_wanted = (scopes.is_empty() || wanted_scopes.contains(&scope))
            && wanted_roles.as_ref().is_none_or(|roles| reaches(roles, holder));
        if !is_wanted || !(reaches(&own_roles, holder) || grants.holds(reader, Right::Own, &scope)) {
            continue;
        }
        let (kind, object) = match scope {
            Scope::Role(role) if holder.as_ref() == Some(&role) => continue,
            Scope::Role(role) => ("ROLE", role),
            Scope::Warehouse => ("DATABASE", "lake".to_owned()),
            Scope::Schema(schema) => ("SCHEMA", if schema.is_empty() { PUBLIC.to_owned() } else { schema }),
            Scope::Table(table) => ("TABLE", table.to_string()),
        };
        rows.push(
            [holder.as_deref().unwrap_or("PUBLIC"), &privilege, kind, &object]
                .map(|value| Some(value.to_owned()))
                .to_vec(),
        );
    }
    rows.sort();
    output::rows(GRANT_COLUMNS, &rows)
}
