//! GRANT, and the checks of policies, masks and rights to columns. Edge. `planner::view` applies them to queries.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::Schema;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Edit, Grant, Objects, Outside, Restriction, RuleEdit, Scope};
use lake_job::TableName;
use lake_syntax::Alteration;

use super::ddl::dependents;
use crate::commands::ddl::{check_schema, edit_catalog, table_not_found};
use crate::commands::dml::check_not_temporary;
use crate::commands::done;
use crate::planner::transaction::Sight;
use crate::planner::view;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::warehouse::Warehouse;
use crate::{Answer, Entry, EntryKind};

pub(crate) const JOBS_WARNING: &str =
    "jobs do not check these rights: an administrator has them do so with 'lake submit token join-grants'";

/// Plans a new rule over its table, so that its author finds a mistake, and not the readers.
pub(crate) async fn check_rule(session: &Session, name: &TableName, edit: &RuleEdit) -> Result<()> {
    check_not_temporary(session, name)?;
    let names = session.names().await?;
    // A view, too, may have the name that a dropped table has left closed.
    let is_closed = names.sight.objects.grants.rules(name).is_some_and(|rules| !rules.undecided.is_empty());
    if is_closed
        && matches!(edit, RuleEdit::RowSecurity(false) | RuleEdit::RowFilter(None) | RuleEdit::Mask { mask: None, .. })
    {
        return Ok(());
    }
    if Outside::location(name).is_some() || names.sight.objects.views.contains_key(name) {
        return Err(refused(&format!("{name} is no Delta table of the warehouse: only those have policies and masks")));
    }
    let Some(table) = names.sight.open(&session.warehouse.tables, name).await? else {
        return Err(table_not_found(&session.warehouse, name).await);
    };
    let mut restriction = Restriction::default();
    match edit {
        RuleEdit::CreatePolicy { policy, .. } => restriction.filters.push(policy.condition.clone()),
        RuleEdit::RowFilter(filter) => restriction.filters.extend(filter.clone()),
        RuleEdit::Mask { column, mask } => restriction.masks.extend(mask.clone().map(|mask| (column.clone(), mask))),
        RuleEdit::DropPolicy { .. } | RuleEdit::RowSecurity(_) => {}
    }
    Box::pin(view::restricted(&names, name, Arc::new(names.sight.rows(&table)), &restriction)).await.map(drop)
}

/// Refuses columns that a table or view does not have.
pub(crate) async fn check_columns(
    warehouse: &Warehouse,
    sight: &Sight,
    name: &TableName,
    columns: &BTreeSet<String>,
) -> Result<()> {
    let table = sight.open(&warehouse.tables, name).await?.map(|table| table.schema().clone());
    let schema = table.or_else(|| sight.objects.views.get(name).map(|view| view.columns.clone()));
    let schema = schema.unwrap_or_else(|| Arc::new(Schema::empty()));
    let known: Vec<String> = schema.fields().iter().map(|field| field.name().to_lowercase()).collect();
    match columns.iter().find(|column| !known.contains(column)) {
        Some(column) => Err(EngineError::invalid(
            "grant",
            format!("column '{column}' is not there: {name} has {}", known.join(", ")),
        )),
        None => Ok(()),
    }
}

/// Rules and rights are tied to the names of columns, also in older versions.
pub(crate) fn check_alteration(objects: &Objects, name: &TableName, alteration: &Alteration) -> Result<()> {
    for part in alteration.parts() {
        let paths = match part {
            Alteration::RenameColumn { column, .. } => std::slice::from_ref(column),
            Alteration::DropColumns { columns, .. } => columns,
            _ => continue,
        };
        paths
            .iter()
            .filter_map(|path| path.first())
            .try_for_each(|column| objects.check_column_dependencies(name, column))?;
    }
    Ok(())
}

/// What the author of a rule may not expect. `objects` are those before the edit.
pub(crate) fn warning(objects: &Objects, edit: &Edit) -> Option<String> {
    let Edit::Rule { table, edit } = edit else { return None };
    let has_row_security = objects.grants.rules(table).is_some_and(|rules| rules.has_row_security);
    match edit {
        RuleEdit::CreatePolicy { .. } if !has_row_security => {
            Some(format!("the policy counts only after ALTER TABLE {table} ENABLE ROW LEVEL SECURITY"))
        }
        RuleEdit::RowSecurity(true) | RuleEdit::RowFilter(Some(_)) | RuleEdit::Mask { mask: Some(_), .. } => {
            (!objects.grants.binds_jobs()).then(|| JOBS_WARNING.to_owned())
        }
        _ => None,
    }
}

/// Gives or takes rights, also to each table and view that the schemas `within` have by now.
pub(crate) async fn grant_rights(session: &Session, grant: &Grant, within: &[String]) -> Result<Answer> {
    let mut grant = grant.clone();
    let command = if grant.is_revoked { "REVOKE" } else { "GRANT" };
    if !within.is_empty() {
        let sight = session.sight().await?;
        for schema in within {
            check_schema(&session.warehouse, &sight, schema).await?;
        }
        // Temporary tables have no place.
        let is_there = |entry: &&Entry| entry.kind == EntryKind::View || !entry.location.is_empty();
        let entries = session.entries().await?;
        let inside = entries.iter().filter(is_there).filter(|entry| within.contains(&entry.name.schema));
        grant.scopes.extend(inside.map(|entry| Scope::Table(entry.name.clone())));
    }
    if grant.rights.is_empty() && grant.columns.is_empty() {
        return Ok(done(command));
    }
    let before = session.sight().await?.objects;
    // Logins are in the gateway's files, at the masters or at a provider, so a name cannot be refused here.
    let is_new = |name: &&String| !before.grants.knows(name) && !before.grants.roles(&session.user()).contains(*name);
    let unknown = grant.grantees.iter().flatten().find(is_new);
    let unknown = unknown.map(|name| format!("no user or role \"{name}\" has had a right so far: check its spelling"));
    let edit = Edit::Grant(grant);
    let answer = edit_catalog(session, &edit, command).await?;
    let is_first = before.grants.is_open() && !before.after(edit)?.grants.is_open();
    let first = is_first.then(|| dependents::first_grant_warning(&before)).flatten();
    if let Some(warning) = first.into_iter().chain(unknown).reduce(|one, other| format!("{one}; {other}")) {
        *session.warning.lock() = Some(warning);
    }
    Ok(answer)
}
