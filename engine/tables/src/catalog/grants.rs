//! Who may do what in a warehouse. Until something is granted, everybody may do everything. Pure.
//!
//! A right to a schema is one to all that is inside, now and later, and a right to the warehouse is one to all schemas.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lake_engine_base::{EngineError, Result};
use lake_job::TableName;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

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
    fn around(&self) -> Option<Self> {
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
    pub scopes: Vec<Scope>,
    pub grantees: Vec<Grantee>,
    pub is_revoked: bool,
}

/// All rights.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grants(pub(super) BTreeMap<(Scope, Grantee), BTreeSet<Right>>);

/// What everybody may do everywhere. It is there from the first grant on, so that nothing opens again when others are revoked.
const EVERYBODY: (Scope, Grantee) = (Scope::Warehouse, None);

impl Grants {
    /// Whether everybody may do everything.
    pub fn is_open(&self) -> bool {
        self.0.get(&EVERYBODY).is_none_or(|rights| Right::ALL.iter().all(|right| rights.contains(right)))
    }

    /// Whether a user may do this.
    pub fn allows(&self, user: &User, right: Right, scope: &Scope) -> bool {
        if *user == User::Administrator || self.is_open() {
            return true;
        }
        let (grantees, mut around) = (self.grantees(user), Some(scope.clone()));
        while let Some(scope) = around {
            around = scope.around();
            for grantee in &grantees {
                let held = self.0.get(&(scope.clone(), grantee.clone()));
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
        if self.allows(user, right, scope) { Ok(()) } else { Err(denied(right, scope)) }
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

    /// With whose rights a view reads.
    pub fn owner(&self, view: &TableName) -> User {
        let is_owner = |((scope, _), rights): &(&(Scope, Grantee), &BTreeSet<Right>)| {
            matches!(scope, Scope::Table(name) if name == view) && rights.contains(&Right::Own)
        };
        match self.0.iter().find(is_owner) {
            Some(((_, Some(name)), _)) => User::Named(name.clone()),
            Some(((_, None), _)) => User::Unknown,
            None => User::Administrator,
        }
    }

    /// Gives a table or view another owner. What belongs to no user belongs to the administrators.
    pub(super) fn own(&mut self, table: &TableName, owner: &User) {
        let scope = Scope::Table(table.clone());
        for (_, rights) in self.0.iter_mut().filter(|((of, _), _)| *of == scope) {
            rights.remove(&Right::Own);
        }
        if *owner != User::Administrator {
            self.0.entry((scope, owner.grantee())).or_default().insert(Right::Own);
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
                    self.0.insert(EVERYBODY, Right::ALL.into());
                }
                if !is_role {
                    self.0.entry(EVERYBODY).or_default();
                }
                let rights = self.0.entry(key).or_default();
                if grant.is_revoked {
                    rights.retain(|right| !grant.rights.contains(right));
                } else {
                    rights.extend(&grant.rights);
                }
            }
        }
        self.tidy();
        Ok(())
    }

    /// Forgets all rights to what is gone.
    pub(super) fn forget(&mut self, gone: &Scope) {
        self.0.retain(|(scope, _), _| scope != gone);
    }

    /// A table or view has another name now.
    pub(super) fn rename(&mut self, from: &TableName, to: &TableName) {
        let (from, to) = (Scope::Table(from.clone()), Scope::Table(to.clone()));
        self.forget(&to);
        for ((scope, grantee), rights) in std::mem::take(&mut self.0) {
            let scope = if scope == from { to.clone() } else { scope };
            self.0.insert((scope, grantee), rights);
        }
    }

    fn tidy(&mut self) {
        self.0.retain(|key, rights| *key == EVERYBODY || !rights.is_empty());
    }

    /// The rights to this and to what comes after it, in the order of [`Scope`]: catalogues ask for each of thousands of tables.
    fn beginning_at(&self, scope: Scope) -> impl Iterator<Item = (&(Scope, Grantee), &BTreeSet<Right>)> {
        let first: (Scope, Grantee) = (scope, None);
        self.0.range(first..)
    }

    /// Everybody, the user, and the roles that these have.
    fn grantees(&self, user: &User) -> Vec<Grantee> {
        let mut all = vec![None];
        if let User::Named(name) = user {
            all.push(Some(name.clone()));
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

/// The error of what a client may not do.
pub fn denied(right: Right, scope: &Scope) -> EngineError {
    let remedy = match right {
        Right::Own | Right::Member => "its owner or an administrator".to_owned(),
        right => format!("the right {}, which its owner or an administrator can grant", right.name()),
    };
    EngineError::new(ErrorClass::Denied, "no-right", format!("permission denied for {scope}: expected {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::named;

    fn table(name: &str) -> Scope {
        Scope::Table(named(name))
    }

    fn ann() -> User {
        User::Named("ann".to_owned())
    }

    fn grant(right: Right, scope: Scope, grantee: Option<&str>) -> Grant {
        let grantees = vec![grantee.map(str::to_owned)];
        Grant { rights: [right].into(), scopes: vec![scope], grantees, is_revoked: false }
    }

    #[test]
    fn the_first_grant_closes_the_rest_and_no_revoke_opens_it_again() {
        let mut grants = Grants::default();
        let may = |grants: &Grants, user: &User, name: &str| grants.allows(user, Right::Select, &table(name));
        assert!(may(&grants, &User::Unknown, "gold.a"));
        let first = grant(Right::Select, table("gold.a"), Some("ann"));
        grants.change(&first).unwrap();
        assert!(may(&grants, &ann(), "gold.a") && !may(&grants, &ann(), "gold.b"));
        assert!(!may(&grants, &User::Unknown, "gold.a") && may(&grants, &User::Administrator, "gold.b"));
        assert!(!grants.allows(&ann(), Right::Insert, &table("gold.a")));
        grants.change(&Grant { is_revoked: true, ..first }).unwrap();
        assert!(!may(&grants, &ann(), "gold.a"));
        let all = Grant { rights: Right::ALL.into(), ..grant(Right::Select, Scope::Warehouse, None) };
        grants.change(&all).unwrap();
        assert!(may(&grants, &User::Unknown, "gold.b") && grants.allows(&ann(), Right::Own, &table("gold.b")));
    }

    #[test]
    fn while_all_is_open_only_everybody_can_lose_a_right() {
        let mut grants = Grants::default();
        let revoke = |scope, grantee| Grant { is_revoked: true, ..grant(Right::Insert, scope, grantee) };
        assert_eq!(grants.change(&revoke(table("a"), Some("ann"))).unwrap_err().code(), "grant");
        grants.change(&revoke(Scope::Warehouse, None)).unwrap();
        assert!(
            grants.allows(&ann(), Right::Select, &table("a")) && !grants.allows(&ann(), Right::Insert, &table("a"))
        );
    }

    #[test]
    fn rights_come_through_schemas_and_roles() {
        let mut grants = Grants::default();
        grants.change(&grant(Right::Member, Scope::Role("staff".to_owned()), Some("ann"))).unwrap();
        grants.change(&grant(Right::Member, Scope::Role("people".to_owned()), Some("staff"))).unwrap();
        assert!(grants.is_open());
        grants.change(&grant(Right::Select, Scope::Schema("gold".to_owned()), Some("people"))).unwrap();
        let may = |name| grants.allows(&ann(), Right::Select, &table(name));
        assert!(may("gold.later") && !may("silver.a") && !may("a"));
        assert!(!grants.allows(&User::Named("bob".to_owned()), Right::Select, &table("gold.a")));
        let expected = BTreeMap::from([(Some("people"), BTreeSet::from([Right::Select]))]);
        assert_eq!(grants.of(&table("gold.a")), expected);
    }

    #[test]
    fn owners_stay_with_their_tables() {
        let mut grants = Grants::default();
        grants.change(&grant(Right::Select, Scope::Warehouse, Some("bob"))).unwrap();
        grants.own(&named("gold.a"), &ann());
        grants.rename(&named("gold.a"), &named("gold.b"));
        assert!(
            grants.allows(&ann(), Right::Own, &table("gold.b")) && !grants.allows(&ann(), Right::Own, &table("gold.a"))
        );
        assert_eq!((grants.owner(&named("gold.b")), grants.owner(&named("gold.a"))), (ann(), User::Administrator));
        grants.own(&named("gold.b"), &User::Unknown);
        assert_eq!(grants.owner(&named("gold.b")), User::Unknown);
        grants.forget(&table("gold.b"));
        assert_eq!(grants.owner(&named("gold.b")), User::Administrator);
    }
}
