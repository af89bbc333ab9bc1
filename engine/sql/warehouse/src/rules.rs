//! Checks changes of policies, masks and rights to columns against their table. Edge. `view` applies them to queries.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::Schema;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Edit, Objects, Outside, Restriction, RuleEdit};
use lake_job::TableName;
use lake_syntax::Alteration;

use super::bound::refused;
use super::session::Session;
use super::transaction::Sight;
use super::view;

pub(super) const JOBS_WARNING: &str =
    "jobs do not check these rights: an administrator has them do so with 'lake submit token join-grants'";

impl Session {
    /// Plans a new rule over its table, so that its author finds a mistake, and not the readers.
    pub(super) async fn check_rule(&self, name: &TableName, edit: &RuleEdit) -> Result<()> {
        self.check_not_own(name)?;
        let names = self.names().await?;
        // A view, too, may have the name that a dropped table has left closed.
        let is_closed = names.sight.objects.grants.rules(name).is_some_and(|rules| !rules.undecided.is_empty());
        if is_closed
            && matches!(
                edit,
                RuleEdit::RowSecurity(false) | RuleEdit::RowFilter(None) | RuleEdit::Mask { mask: None, .. }
            )
        {
            return Ok(());
        }
        if Outside::location(name).is_some() || names.sight.objects.views.contains_key(name) {
            return Err(refused(&format!(
                "{name} is no Delta table of the warehouse: only those have policies and masks"
            )));
        }
        let Some(table) = names.sight.open(&self.warehouse.tables, name).await? else {
            return Err(self.no_table(name).await);
        };
        let mut restriction = Restriction::default();
        match edit {
            RuleEdit::CreatePolicy { policy, .. } => restriction.filters.push(policy.condition.clone()),
            RuleEdit::RowFilter(filter) => restriction.filters.extend(filter.clone()),
            RuleEdit::Mask { column, mask } => {
                restriction.masks.extend(mask.clone().map(|mask| (column.clone(), mask)))
            }
            RuleEdit::DropPolicy { .. } | RuleEdit::RowSecurity(_) => {}
        }
        Box::pin(view::restricted(&names, name, Arc::new(names.sight.rows(&table)), &restriction)).await.map(drop)
    }

    /// The edits, and those that keep quarantines as closed as their tables. Refuses to take away what a rule reads.
    pub(super) async fn with_closed_quarantines(&self, mut edits: Vec<Edit>) -> Result<Vec<Edit>> {
        if edits.iter().any(Edit::concerns_rules) {
            let objects = self.sight().await?.objects;
            edits.extend(self.warehouse.tables.edits_for_rules(&objects, &edits).await?);
        }
        Ok(edits)
    }

    /// Refuses columns that a table or view does not have.
    pub(super) async fn check_columns(
        &self,
        sight: &Sight,
        name: &TableName,
        columns: &BTreeSet<String>,
    ) -> Result<()> {
        let table = sight.open(&self.warehouse.tables, name).await?.map(|table| table.schema().clone());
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
}

/// Rules and rights are tied to the names of columns, also in older versions.
pub(super) fn check_alteration(objects: &Objects, name: &TableName, alteration: &Alteration) -> Result<()> {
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
pub(super) fn warning(objects: &Objects, edit: &Edit) -> Option<String> {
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
