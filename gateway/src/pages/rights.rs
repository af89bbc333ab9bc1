//! Who may use a table, as far as the visitor may know. Pure.

use lake_engine_warehouse::{Grants, Right, Scope, User};
use lake_job::TableName;
use lake_web::pages::gateway::Rights;

/// Owners and administrators see all grants. Others see those that reach them.
pub(super) fn of_table(grants: &Grants, user: &User, table: &TableName) -> Rights {
    if grants.is_open() {
        let note = "Everybody who can connect may do everything, until the first GRANT.";
        return Rights { grants: Vec::new(), notes: vec![note.to_owned()] };
    }
    let scope = Scope::Table(table.clone());
    let (is_owner, roles) = (grants.allows(user, Right::Own, &scope), grants.roles(user));
    let is_shown = |grantee: Option<&str>| is_owner || grantee.is_none_or(|name| roles.contains(name));
    let mut shown = Rights::default();
    for (grantee, rights) in grants.of(&scope).into_iter().filter(|(grantee, _)| is_shown(*grantee)) {
        let names: Vec<&str> = rights.into_iter().map(Right::name).collect();
        shown.grants.push((grantee.unwrap_or("PUBLIC").to_owned(), names.join(", ")));
    }
    let whose =
        if is_owner { "Administrators may do everything." } else { "Only the grants that reach you are shown." };
    shown.notes.push(whose.to_owned());
    let Some(rules) = grants.rules(table) else { return shown };
    for (column, grantees) in &rules.columns {
        for grantee in grantees.iter().map(Option::as_deref).filter(|grantee| is_shown(*grantee)) {
            shown.grants.push((grantee.unwrap_or("PUBLIC").to_owned(), format!("SELECT ({column})")));
        }
    }
    if rules.hides_rows() {
        shown.notes.push("A policy hides rows from all but its owner and administrators.".to_owned());
    }
    if !rules.masks.is_empty() {
        let columns: Vec<&str> = rules.masks.keys().map(String::as_str).collect();
        shown.notes.push(format!("Columns with a mask: {}.", columns.join(", ")));
    }
    shown
}
