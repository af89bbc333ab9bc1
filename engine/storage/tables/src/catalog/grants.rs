//! Who may do what in a warehouse. Until something is granted, everybody may do everything. Pure.
//!
//! A right to a schema is one to all that is inside, now and later, and a right to the warehouse is one to all schemas.
//! `restrictions` has what policies, masks and rights to columns make of that.

mod restrictions;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lake_engine_base::{EngineError, Result};
use lake_job::TableName;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

pub use self::restrictions::quarantine_name;
use super::rules::TableRules;

/// For whom statements run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum User {
    /// May do everything.
    Administrator,
    /// Has proved this name.
    Named(String),
    /// Has proved no name, and may do what everybody may.
    Unknown,
}

impl User {
    /// Whom rights are given to; `None` is everybody.
    fn grantee(&self) -> Grantee {
        match self {
            Self::Named(name) => Some(name.clone()),
            Self::Administrator | Self::Unknown => None,
        }
    }
}

/// What may be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// To add rows.
    Insert,
    /// To read.
    Select,
    /// To change rows.
    Update,
    /// To remove rows.
    Delete,
    /// To make tables and views in a schema, or schemas.
    Create,
    /// Everything with a table or view, as its owner.
    Own,
    /// To do what a role may.
    Member,
}

impl Right {
    /// Those that `ALL` stands for.
    pub const ALL: [Self; 5] = [Self::Insert, Self::Select, Self::Update, Self::Delete, Self::Create];

    /// Its name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Insert => "INSERT",
            Self::Select => "SELECT",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Create => "CREATE",
            Self::Own => "OWNER",
            Self::Member => "MEMBER",
        }
    }
}

/// What a right is to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Everything.
    Warehouse,
    /// A schema; that of tables without one has no name.
    Schema(String),
    /// A table or view.
    Table(TableName),
    /// What is granted to a role. The last one, so that roles are found without the rest.
    Role(String),
}

impl Scope {
    /// The next one around it.
    pub fn around(&self) -> Option<Self> {
        match self {
            Self::Table(name) => Some(Self::Schema(name.schema.clone())),
            Self::Schema(_) => Some(Self::Warehouse),
            Self::Warehouse | Self::Role(_) => None,
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Warehouse => f.write_str("the warehouse"),
            Self::Schema(name) if name.is_empty() => f.write_str("schema public"),
            Self::Schema(name) => write!(f, "schema {name}"),
            Self::Table(name) => write!(f, "table {name}"),
            Self::Role(name) => write!(f, "role {name}"),
        }
    }
}

/// A user or role; `None` is everybody.
pub type Grantee = Option<String>;

/// One GRANT or REVOKE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub rights: BTreeSet<Right>,
    /// Those after `SELECT`, in lower case.
    pub columns: BTreeSet<String>,
    pub scopes: Vec<Scope>,
    pub grantees: Vec<Grantee>,
    pub is_revoked: bool,
}

/// All rights.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grants {
    pub(super) rights: BTreeMap<(Scope, Grantee), BTreeSet<Right>>,
    pub(super) rules: BTreeMap<TableName, TableRules>,
    /// By user.
    pub(super) groups: BTreeMap<String, Groups>,
    /// Whether the masters of a cluster hold their runs to these rights.
    pub(super) binds_jobs: bool,
}

/// The roles that the provider of single sign-on has named for a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    pub roles: BTreeSet<String>,
    /// When it did so, in seconds since 1970. An older token brings no role back.
    pub issued_at_s: u64,
}

/// Its members read the audit.
const AUDITOR_ROLE: &str = "lake_auditor";
/// What everybody may do everywhere. It is there from the first grant on, so that nothing opens again when others are revoked.
const EVERYBODY: (Scope, Grantee) = (Scope::Warehouse, None);

impl Grants {
    /// Whether everybody may do everything.
    pub fn is_open(&self) -> bool {
        self.rights.get(&EVERYBODY).is_none_or(|rights| Right::ALL.iter().all(|right| rights.contains(right)))
    }

    /// Whether runs on a cluster have only the rights of their owners.
    pub const fn binds_jobs(&self) -> bool {
        self.binds_jobs
    }

    /// Whether a user may do this with all rows and values. [`Self::restriction`] says what is left otherwise.
    pub fn allows(&self, user: &User, right: Right, scope: &Scope) -> bool {
        self.holds(user, right, scope) && self.obstacle(user, right, scope).is_none()
    }

    /// Whether a user has this right, whatever policies and masks leave of it.
    pub fn holds(&self, user: &User, right: Right, scope: &Scope) -> bool {
        if matches!(scope, Scope::Table(name) if is_audit_table(name)) {
            return *user == User::Administrator || (right == Right::Select && self.roles(user).contains(AUDITOR_ROLE));
        }
        self.is_open() || self.was_granted(user, right, scope)
    }

    /// The user's own name, and all roles that they have.
    pub fn roles(&self, user: &User) -> BTreeSet<String> {
        self.grantees(user).into_iter().flatten().collect()
    }

    /// Whether a user or role of this name has a right, has a member, or is known from single sign-on.
    pub fn knows(&self, name: &str) -> bool {
        let is_named = |(scope, grantee, _): &(Scope, &Grantee, String)| {
            grantee.as_deref() == Some(name) || matches!(scope, Scope::Role(role) if role == name)
        };
        self.list().iter().any(is_named)
            || self.groups.iter().any(|(user, groups)| user == name || groups.roles.contains(name))
    }

    /// Whether these roles are news: other ones than are known, and not older.
    pub fn is_outdated_by(&self, user: &str, groups: &Groups) -> bool {
        match self.groups.get(user) {
            Some(known) => known.roles != groups.roles && known.issued_at_s <= groups.issued_at_s,
            None => !groups.roles.is_empty(),
        }
    }

    fn was_granted(&self, user: &User, right: Right, scope: &Scope) -> bool {
        if *user == User::Administrator {
            return true;
        }
        let (grantees, mut around) = (self.grantees(user), Some(scope.clone()));
        while let Some(scope) = around {
            around = scope.around();
            for grantee in &grantees {
                let held = self.rights.get(&(scope.clone(), grantee.clone()));
                if held.is_some_and(|rights| rights.contains(&right) || rights.contains(&Right::Own)) {
                    return true;
                }
            }
        }
        false
    }

    /// Refuses what a user may not do.
    ///
    /// # Errors
    /// `denied` (code `no-right`).
    pub fn check(&self, user: &User, right: Right, scope: &Scope) -> Result<()> {
        if !self.holds(user, right, scope) {
            return Err(denied(right, scope));
        }
        self.obstacle(user, right, scope).map_or(Ok(()), Err)
    }

    /// Who has which rights to this, by what is around it as well.
    pub fn of(&self, scope: &Scope) -> BTreeMap<Option<&str>, BTreeSet<Right>> {
        let mut all: BTreeMap<Option<&str>, BTreeSet<Right>> = BTreeMap::new();
        let mut around = Some(scope.clone());
        while let Some(scope) = around {
            let held = self.beginning_at(scope.clone()).take_while(|((of, _), _)| *of == scope);
            for ((_, grantee), rights) in held.filter(|(_, rights)| !rights.is_empty()) {
                all.entry(grantee.as_deref()).or_default().extend(rights);
            }
            around = scope.around();
        }
        all
    }

    /// Each right that was granted, by its name in SQL. While the warehouse is open, everybody has all.
    pub fn list(&self) -> Vec<(Scope, &Grantee, String)> {
        let mut all = Vec::new();
        if !self.rights.contains_key(&EVERYBODY) {
            all.extend(Right::ALL.map(|right| (Scope::Warehouse, &None, right.name().to_owned())));
        }
        for ((scope, grantee), rights) in &self.rights {
            all.extend(rights.iter().map(|right| (scope.clone(), grantee, right.name().to_owned())));
        }
        for (table, rules) in &self.rules {
            for (column, grantees) in &rules.columns {
                all.extend(
                    grantees.iter().map(|grantee| (Scope::Table(table.clone()), grantee, format!("SELECT ({column})"))),
                );
            }
        }
        all
    }

    /// With whose rights a view reads.
    pub fn owner(&self, view: &TableName) -> User {
        let is_owner = |((scope, _), rights): &(&(Scope, Grantee), &BTreeSet<Right>)| {
            matches!(scope, Scope::Table(name) if name == view) && rights.contains(&Right::Own)
        };
        match self.rights.iter().find(is_owner) {
            Some(((_, Some(name)), _)) => User::Named(name.clone()),
            Some(((_, None), _)) => User::Unknown,
            None => User::Administrator,
        }
    }

    /// Gives a table or view another owner. What belongs to no user belongs to the administrators.
    pub(super) fn own(&mut self, table: &TableName, owner: &User) {
        let scope = Scope::Table(table.clone());
        for (_, rights) in self.rights.iter_mut().filter(|((of, _), _)| *of == scope) {
            rights.remove(&Right::Own);
        }
        if *owner != User::Administrator {
            self.rights.entry((scope, owner.grantee())).or_default().insert(Right::Own);
        }
        self.tidy();
    }

    /// # Errors
    /// `invalid-job` (code `grant`) for a REVOKE that would change nothing, because everybody may do everything.
    pub(super) fn change(&mut self, grant: &Grant) -> Result<()> {
        for scope in &grant.scopes {
            let is_role = matches!(scope, Scope::Role(_));
            for grantee in &grant.grantees {
                let key = (scope.clone(), grantee.clone());
                if grant.is_revoked && !is_role && self.is_open() {
                    if key != EVERYBODY {
                        let message = "everybody may do everything until a right is granted: GRANT first, or write \
                                       REVOKE ALL ON DATABASE lake FROM PUBLIC";
                        return Err(EngineError::invalid("grant", message));
                    }
                    self.rights.insert(EVERYBODY, Right::ALL.into());
                }
                if !is_role {
                    self.rights.entry(EVERYBODY).or_default();
                }
                self.change_columns(grant, &key)?;
                let rights = self.rights.entry(key).or_default();
                if grant.is_revoked {
                    rights.retain(|right| !grant.rights.contains(right));
                } else {
                    rights.extend(&grant.rights);
                }
            }
        }
        self.tidy();
        self.check_closed()
    }

    /// Forgets all rights to what is gone.
    pub(super) fn forget(&mut self, gone: &Scope) {
        self.rights.retain(|(scope, _), _| scope != gone);
        if let Scope::Table(name) = gone {
            self.take_rules(name);
        }
    }

    /// A table or view has another name now.
    pub(super) fn rename(&mut self, from: &TableName, to: &TableName) {
        self.forget(&Scope::Table(to.clone()));
        if let Some(mut rules) = self.take_rules(from) {
            let (earlier, hidden) = (self.rules.remove(to).unwrap_or_default(), rules.hidden());
            rules.undecided.extend(earlier.undecided.difference(&hidden).cloned());
            self.rules.insert(to.clone(), rules);
        }
        let (from, to) = (Scope::Table(from.clone()), Scope::Table(to.clone()));
        for ((scope, grantee), rights) in std::mem::take(&mut self.rights) {
            let scope = if scope == from { to.clone() } else { scope };
            self.rights.insert((scope, grantee), rights);
        }
    }

    /// Grants on the schema reach the next table of this name, so the name stays closed if the rules hide anything.
    fn take_rules(&mut self, name: &TableName) -> Option<TableRules> {
        let rules = self.rules.remove(name)?;
        let undecided = &rules.hidden() | &rules.undecided;
        let is_reached = self
            .of(&Scope::Schema(name.schema.clone()))
            .values()
            .flatten()
            .any(|right| !matches!(right, Right::Create | Right::Own));
        if is_reached && !undecided.is_empty() {
            self.rules.insert(name.clone(), TableRules { undecided, ..TableRules::default() });
        }
        Some(rules)
    }

    fn tidy(&mut self) {
        self.rights.retain(|key, rights| *key == EVERYBODY || !rights.is_empty());
        if self.is_open() {
            self.rules.values_mut().for_each(|rules| rules.undecided.clear());
        }
        self.rules.retain(|_, rules| *rules != TableRules::default());
    }

    /// The rights to this and to what comes after it, in the order of [`Scope`]: catalogues ask for each of thousands of tables.
    fn beginning_at(&self, scope: Scope) -> impl Iterator<Item = (&(Scope, Grantee), &BTreeSet<Right>)> {
        let first: (Scope, Grantee) = (scope, None);
        self.rights.range(first..)
    }

    /// Everybody, the user, and the roles that these have.
    fn grantees(&self, user: &User) -> Vec<Grantee> {
        let mut all = vec![None];
        if let User::Named(name) = user {
            all.push(Some(name.clone()));
            all.extend(self.groups.get(name).iter().flat_map(|groups| &groups.roles).cloned().map(Some));
        }
        let mut at = 0;
        while let Some(member) = all.get(at).cloned() {
            for ((scope, grantee), _) in self.beginning_at(Scope::Role(String::new())) {
                if let Scope::Role(role) = scope
                    && *grantee == member
                    && !all.contains(&Some(role.clone()))
                {
                    all.push(Some(role.clone()));
                }
            }
            at += 1;
        }
        all
    }
}

/// Whether the name means the audit of the warehouse. It has the statements of all users, so no right to a table opens it.
pub fn is_audit_table(name: &TableName) -> bool {
    name.schema == "lake_system" && name.table == "audit"
}

/// The error of what a client may not do.
pub fn denied(right: Right, scope: &Scope) -> EngineError {
    let remedy = match right {
        _ if matches!(scope, Scope::Table(name) if is_audit_table(name)) => format!("the role {AUDITOR_ROLE}"),
        Right::Own | Right::Member => "its owner or an administrator".to_owned(),
        right => format!("the right {}, which its owner or an administrator can grant", right.name()),
    };
    EngineError::new(ErrorClass::Denied, "no-right", format!("permission denied for {scope}: expected {remedy}"))
}

#[cfg(test)]
mod tests;
