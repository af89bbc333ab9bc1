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
    Grant { rights: [right].into(), columns: BTreeSet::new(), scopes: vec![scope], grantees, is_revoked: false }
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
    assert!(grants.allows(&ann(), Right::Select, &table("a")) && !grants.allows(&ann(), Right::Insert, &table("a")));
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
