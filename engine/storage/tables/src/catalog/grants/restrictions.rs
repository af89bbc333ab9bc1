//! How the rules of tables limit rights. They count for all but administrators and the owner of the table. Pure.

use lake_engine_base::{EngineError, Result};
use lake_job::TableName;
use lake_proto::ErrorClass;

use super::{Grant, Grantee, Grants, Right, Scope, User, denied};
use crate::catalog::rules::{Restriction, RuleEdit, RuleKind, TableRules, invalid};

const QUARANTINE: &str = "_quarantine";

/// What jobs call the quarantine of a table, unless they name it themselves.
pub fn quarantine_name(table: &TableName) -> TableName {
    TableName { schema: table.schema.clone(), table: format!("{}{QUARANTINE}", table.table) }
}

impl Grants {
    /// Those of a table or view.
    pub fn rules(&self, table: &TableName) -> Option<&TableRules> {
        self.rules.get(table)
    }

    /// What a query of this user gets of a table or view; `None` for all of it.
    ///
    /// # Errors
    /// `denied` (code `no-right`) when that is nothing.
    pub fn restriction(&self, user: &User, table: &TableName) -> Result<Option<Restriction>> {
        let scope = Scope::Table(table.clone());
        if self.allows(user, Right::Select, &scope) {
            return Ok(None);
        }
        let rules = self.rules_for(user, table);
        let Some(rules) = rules.filter(|rules| rules.undecided.is_empty() && !self.is_hidden_quarantine(user, table))
        else {
            return self.check(user, Right::Select, &scope).map(|()| None);
        };
        let grantees = self.grantees(user);
        let columns = (!self.holds(user, Right::Select, &scope)).then(|| rules.columns_of(&grantees));
        if columns.as_ref().is_some_and(|columns| columns.is_empty()) {
            return Err(denied(Right::Select, &scope));
        }
        Ok(Some(Restriction { filters: rules.filters(&grantees), masks: rules.masks.clone(), columns }))
    }

    /// Why a right that the user holds does not reach all rows and values.
    pub(super) fn obstacle(&self, user: &User, right: Right, scope: &Scope) -> Option<EngineError> {
        let Scope::Table(table) = scope else { return None };
        let reason = match (self.rules_for(user, table), right) {
            (_, Right::Create | Right::Own | Right::Member) => return None,
            (_, Right::Select) if self.is_hidden_quarantine(user, table) => {
                "it is the quarantine of a table that hides rows or values from you"
            }
            (Some(rules), _) if !rules.undecided.is_empty() => &format!(
                "an earlier table of this name had policies or masks, so it is closed until ALTER TABLE says {}",
                rules.undecided.iter().map(decision).collect::<Vec<_>>().join(", and ")
            ),
            (Some(rules), _) if rules.hides_rows() => "a policy hides rows of it from you, so you can only query it",
            (Some(rules), Right::Select) if rules.hides_anything() => {
                "a mask hides values of it from you, so you can only query it and add rows"
            }
            _ => return None,
        };
        let message = format!("permission denied for {scope}: {reason}; ask its owner or an administrator");
        Some(EngineError::new(ErrorClass::Denied, "no-right", message))
    }

    /// The names whose rights are not simply those to their schema.
    pub(in crate::catalog) fn exceptions(&self) -> impl Iterator<Item = TableName> {
        let granted = self.rights.keys().filter_map(|(scope, _)| match scope {
            Scope::Table(name) => Some(name.clone()),
            _ => None,
        });
        granted.chain(self.rules.keys().flat_map(|name| [name.clone(), quarantine_name(name)]))
    }

    /// # Errors
    /// As [`TableRules::change`]; the same while everybody may do everything.
    pub(in crate::catalog) fn change_rules(&mut self, table: &TableName, edit: RuleEdit) -> Result<()> {
        self.rules.entry(table.clone()).or_default().change(table, edit)?;
        self.tidy();
        self.check_closed()
    }

    /// As in PostgreSQL, to revoke SELECT on a table also revokes it on the columns.
    pub(super) fn change_columns(&mut self, grant: &Grant, key: &(Scope, Grantee)) -> Result<()> {
        let (Scope::Table(table), grantee) = key else { return Ok(()) };
        let is_whole = grant.rights.contains(&Right::Select);
        let has_table = self.rights.get(key).is_some_and(|rights| rights.contains(&Right::Select));
        let columns = &mut self.rules.entry(table.clone()).or_default().columns;
        if !grant.is_revoked {
            for column in &grant.columns {
                columns.entry(column.clone()).or_default().insert(grantee.clone());
            }
            return Ok(());
        }
        if has_table && !is_whole && !grant.columns.is_empty() {
            let message =
                format!("SELECT was granted on all of table {table}: revoke that, and grant the other columns");
            return Err(EngineError::invalid("grant", message));
        }
        columns.retain(|column, grantees| {
            if is_whole || grant.columns.contains(column) {
                grantees.remove(grantee);
            }
            !grantees.is_empty()
        });
        Ok(())
    }

    /// In an open warehouse anybody could make a view that reads with the rights of an administrator.
    pub(super) fn check_closed(&self) -> Result<()> {
        let Some(table) = self.rules.keys().next().filter(|_| self.is_open()) else { return Ok(()) };
        Err(invalid(format!(
            "rules of table {table} cannot hold while everybody may do everything: GRANT single rights first, and never ALL \
             ON DATABASE to PUBLIC"
        )))
    }

    fn rules_for(&self, user: &User, table: &TableName) -> Option<&TableRules> {
        self.rules.get(table).filter(|_| !self.was_granted(user, Right::Own, &Scope::Table(table.clone())))
    }

    /// A quarantine has whole records as they came, so it is closed unless it has policies and masks like those of its table.
    fn is_hidden_quarantine(&self, user: &User, name: &TableName) -> bool {
        let Some(table) = name.table.strip_suffix(QUARANTINE) else { return false };
        let table = TableName { schema: name.schema.clone(), table: table.to_owned() };
        let is_restricted = self.rules_for(user, &table).is_some_and(|rules| {
            let hides = rules.hides_anything() || !self.holds(user, Right::Select, &Scope::Table(table.clone()));
            hides && !self.rules.get(name).is_some_and(|own| own.covers(rules))
        });
        is_restricted && !self.was_granted(user, Right::Own, &Scope::Table(name.clone()))
    }
}

fn decision(hidden: &RuleKind) -> String {
    match hidden {
        RuleKind::Rows => "ENABLE or DISABLE ROW LEVEL SECURITY".to_owned(),
        RuleKind::Filter => "SET or DROP ROW FILTER".to_owned(),
        RuleKind::Column(name) => format!("SET MASK or DROP MASK for column {name}"),
    }
}
