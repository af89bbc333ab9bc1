//! Users and roles with their ids, and who owns what. Pure, but for what [`Facts`] holds.

use std::collections::BTreeMap;

use arrow::array::RecordBatch;
use datafusion::error::Result;
use lake_engine_warehouse::{Right, Scope, User};

use super::columns::{flags, numbers, table, texts};
use super::facts::Facts;
use super::listing::{Relation, hashed_id, schema_scope};

/// The owner of the catalogue, and of what belongs to the administrators.
pub(super) const SYSTEM_ROLE: &str = "lake";
const SYSTEM_ROLE_ID: i32 = 10;

const PG_ROLES: &str = "rolname:name rolsuper:bool rolinherit:bool=true rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool \
    rolreplication:bool rolconnlimit:int4=-1 rolpassword:text rolvaliduntil:timestamptz rolbypassrls:bool rolconfig:_text \
    oid:oid";
const PG_AUTHID: &str = "oid:oid rolname:name rolsuper:bool rolinherit:bool=true rolcreaterole:bool rolcreatedb:bool \
    rolcanlogin:bool rolreplication:bool rolbypassrls:bool rolconnlimit:int4=-1 rolpassword:text rolvaliduntil:timestamptz";
const PG_USER: &str = "usename:name usesysid:oid usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text \
    valuntil:timestamptz useconfig:_text";

/// What is known of a user or role.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Role {
    can_log_in: bool,
    is_administrator: bool,
}

pub(super) fn role_id(name: &str) -> i32 {
    if name == SYSTEM_ROLE { SYSTEM_ROLE_ID } else { hashed_id(name) }
}

/// All that the catalogue mentions: users who are connected, and users and roles that have rights.
pub(super) fn roles(facts: &Facts) -> BTreeMap<String, Role> {
    let mut roles = BTreeMap::from([(SYSTEM_ROLE.to_owned(), Role::default())]);
    let (listing, grants) = (facts.last_listing(), facts.grants());
    let tables = listing.relations().map(|relation| Scope::Table(relation.entry.name.clone()));
    for scope in listing.schemas().map(|(name, _)| schema_scope(name)).chain(tables) {
        for (name, rights) in grants.of(&scope).into_iter().filter_map(|(name, rights)| Some((name?, rights))) {
            roles.entry(name.to_owned()).or_default().can_log_in |= rights.contains(&Right::Own);
        }
    }
    let rules = listing.relations().filter_map(|relation| grants.rules(&relation.entry.name));
    for name in rules.flat_map(|rules| rules.policies.values()).flat_map(|policy| policy.grantees.iter().flatten()) {
        roles.entry(name.clone()).or_default();
    }
    for (scope, _, _) in grants.list() {
        if let Scope::Role(name) = scope {
            roles.entry(name).or_default();
        }
    }
    for backend in facts.backends.all().iter().chain([&facts.backend]) {
        let is_administrator = backend.user == User::Administrator && facts.controls(backend);
        roles.insert(backend.identity.user.clone(), Role { can_log_in: true, is_administrator });
    }
    roles
}

pub(super) fn role_names(facts: &Facts) -> BTreeMap<i32, String> {
    roles(facts).into_keys().map(|name| (role_id(&name), name)).collect()
}

/// Who is shown as the owner of what belongs to no single user: the client, unless it is a user among others.
pub(super) fn default_owner(facts: &Facts) -> &str {
    if matches!(facts.backend.user, User::Named(_)) { SYSTEM_ROLE } else { &facts.identity.user }
}

pub(super) fn owner(facts: &Facts, relation: &Relation<'_>) -> String {
    // A gateway without users has no names to show but that of its client.
    if facts.backend.user == User::Unknown || relation.is_temporary() {
        return facts.identity.user.clone();
    }
    match facts.grants().owner(&relation.entry.name) {
        User::Named(name) => name,
        User::Administrator | User::Unknown => default_owner(facts).to_owned(),
    }
}

pub(super) fn pg_roles(facts: &Facts) -> Result<RecordBatch> {
    all(PG_ROLES, &roles(facts))
}

pub(super) fn pg_authid(facts: &Facts) -> Result<RecordBatch> {
    all(PG_AUTHID, &roles(facts))
}

fn all(definition: &str, roles: &BTreeMap<String, Role>) -> Result<RecordBatch> {
    let given = [
        ("rolname", texts(roles.keys())),
        ("rolsuper", flags(roles.values().map(|role| role.is_administrator))),
        ("rolcanlogin", flags(roles.values().map(|role| role.can_log_in))),
        ("oid", numbers(roles.keys().map(|name| role_id(name)))),
    ];
    table(definition, &given)
}

pub(super) fn pg_user(facts: &Facts) -> Result<RecordBatch> {
    let mut users = roles(facts);
    users.retain(|_, role| role.can_log_in);
    let given = [
        ("usename", texts(users.keys())),
        ("usesysid", numbers(users.keys().map(|name| role_id(name)))),
        ("usesuper", flags(users.values().map(|role| role.is_administrator))),
    ];
    table(PG_USER, &given)
}
