//! Closes quarantines that the rules of their tables do not reach, because jobs have given them other names. Edge: reads logs.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_delta::{Snapshot, columns_of_rows};
use lake_job::{Pipeline, Quarantine, TableName, location_under};
use lake_proto::ErrorClass;

use super::{Edit, Expression, Found, Objects, Policy, RuleEdit, TableRules, Tables, quarantine_name};

/// Closes a quarantine that has other policies.
const POLICY: &str = "lake_closed";

impl Edit {
    /// Whether [`Tables::edits_for_rules`] has anything to say about it.
    pub fn concerns_rules(&self) -> bool {
        let is_of_view = matches!(self, Self::DropView { .. } | Self::RenameView { .. } | Self::DropSchema { .. });
        is_of_view || self.leaving_table().or(restricted_table(self)).is_some()
    }

    /// The table whose name it takes away.
    pub(super) fn leaving_table(&self) -> Option<&TableName> {
        match self {
            Self::DropTable { name, .. }
            | Self::UnregisterTable { name, .. }
            | Self::RenameTable { from: name, .. } => Some(name),
            _ => None,
        }
    }
}

impl Tables {
    /// The edits that must go with `edits`, so that no quarantine shows what its table hides.
    ///
    /// # Errors
    /// `invalid-job` (code `policy`) when they take away what a rule reads; else the store's class.
    pub async fn edits_for_rules(&self, objects: &Objects, edits: &[Edit]) -> Result<Vec<Edit>> {
        objects.check_rule_dependencies(edits)?;
        let leaving: Vec<&TableName> = edits.iter().filter_map(Edit::leaving_table).collect();
        let mut closing = BTreeMap::new();
        // The rules of a table reach `NAME_quarantine` only while it has this name.
        for (name, rules) in
            leaving.iter().filter_map(|name| Some((quarantine_name(name), objects.grants.rules(name)?)))
        {
            if !leaving.contains(&&name) && self.open(&name).await?.is_some() {
                closing.insert(name.clone(), closing_edits(objects, &name, rules));
            }
        }
        if edits.iter().any(|edit| restricted_table(edit).is_some()) {
            let after = objects.after_all(edits)?;
            let restricted = edits.iter().filter_map(restricted_table);
            let restricted: Vec<_> = restricted.filter_map(|name| Some((name, after.grants.rules(name)?))).collect();
            for Found { name, table } in Box::pin(self.list()).await?.0 {
                let table = match table {
                    Err(error) if error.class() != ErrorClass::Unavailable => continue,
                    table => table?,
                };
                for (source, rules) in &restricted {
                    if name != **source && name != quarantine_name(source) && is_quarantine(&table, source).await? {
                        closing.insert(name.clone(), closing_edits(&after, &name, rules));
                    }
                }
            }
        }
        Ok(closing.into_values().flatten().collect())
    }
}

/// The same for the quarantines that a job may be about to make. Its tables must still be where their names say: its rights
/// are checked by these places.
pub(super) fn job_edits(pipeline: &Pipeline, objects: &Objects) -> Vec<Edit> {
    let mut edits = Vec::new();
    for table in &pipeline.tables {
        if let Some(Quarantine { name, location }) = &table.quarantine
            && *name != quarantine_name(&table.name)
            && *location == location_under(&pipeline.warehouse_root, name)
            && let Some(rules) = objects.grants.rules(&table.name).filter(|rules| rules.hides_anything())
        {
            edits.extend(closing_edits(objects, name, rules));
        }
    }
    edits
}

/// What hides all rows of a quarantine, unless its own rules cover those of its `source`.
fn closing_edits(objects: &Objects, quarantine: &TableName, source: &TableRules) -> Vec<Edit> {
    let own = objects.grants.rules(quarantine).cloned().unwrap_or_default();
    if own.covers(source) {
        return Vec::new();
    }
    let language = own.policies.values().next().map(|policy| policy.condition.language);
    let policy = language.filter(|_| !own.policies.contains_key(POLICY)).map(|language| {
        let condition = Expression { text: "false".to_owned(), language };
        let policy = Policy { is_restrictive: true, grantees: [None].into(), condition };
        RuleEdit::CreatePolicy { name: POLICY.to_owned(), policy }
    });
    let edits = policy.into_iter().chain((!own.has_row_security).then_some(RuleEdit::RowSecurity(true)));
    edits.map(|edit| Edit::Rule { table: quarantine.clone(), edit }).collect()
}

/// A step commits to its quarantine by its own transaction, `lake/<job>/<table>`.
async fn is_quarantine(table: &Snapshot, source: &TableName) -> Result<bool> {
    if columns_of_rows(table.schema()).len() == table.schema().fields().len() {
        return Ok(false);
    }
    let suffix = format!("/{source}");
    Ok(table.transactions().await?.keys().any(|id| id.starts_with("lake/") && id.ends_with(&suffix)))
}

fn restricted_table(edit: &Edit) -> Option<&TableName> {
    let Edit::Rule { table, edit } = edit else { return None };
    let hides = matches!(
        edit,
        RuleEdit::RowSecurity(true) | RuleEdit::RowFilter(Some(_)) | RuleEdit::Mask { mask: Some(_), .. }
    );
    hides.then_some(table)
}
