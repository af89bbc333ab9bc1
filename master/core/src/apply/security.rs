//! The authority and the tokens of a cluster. Pure.

use std::collections::BTreeSet;

use lake_proto::ErrorClass;
use lake_proto::places::Right;

use super::{Followed, Stamp, rejected};
use crate::event::Event;
use crate::security::{Authority, Former, MAX_GRANTS, MAX_LOGIN_TOKENS, MAX_LOGINS, MAX_TOKENS, Token};
use crate::state::State;

/// The first authority stays: certificates and tokens stand on it.
pub(super) fn found(state: &mut State, authority: Authority) -> Followed {
    if let Some(known) = &state.security.authority {
        return Err(Event::Ignored { reason: format!("cluster {} has an authority already", known.cluster) });
    }
    let cluster = authority.cluster.clone();
    state.security.authority = Some(authority);
    Ok(vec![Event::AuthorityFounded { cluster }])
}

/// One change at a time: processes know two authorities at most.
pub(super) fn replace(
    state: &mut State,
    stamp: Stamp,
    authority: Authority,
    bridge: String,
    replaces: &str,
) -> Followed {
    let security = &mut state.security;
    let is_changing = security.former.as_ref().is_some_and(|former| former.is_trusted);
    let present = security.authority.take_if(|present| !is_changing && present.certificate == replaces);
    let Some(Authority { certificate, .. }) = present else {
        return Err(Event::Ignored { reason: "the authority is another one already".to_owned() });
    };
    let cluster = authority.cluster.clone();
    security.authority = Some(authority);
    let (generation, replaced_at_ms) = (stamp.index, stamp.at_ms);
    security.former = Some(Former { certificate, bridge, is_trusted: true, generation, replaced_at_ms });
    Ok(vec![Event::AuthorityReplaced { cluster }])
}

/// The former authority stays on record: holders of older tokens know the present one by it.
pub(super) fn drop_former(state: &mut State, stamp: Stamp, generation: u64) -> Followed {
    let cluster = state.security.authority.as_ref().map(|authority| authority.cluster.clone());
    let former = state.security.former.as_mut().filter(|former| former.is_trusted && former.generation == generation);
    let (Some(cluster), Some(former)) = (cluster, former) else {
        return Err(Event::Ignored { reason: "the former authority was dropped already".to_owned() });
    };
    former.is_trusted = false;
    former.generation = stamp.index;
    Ok(vec![Event::AuthorityDropped { cluster }])
}

pub(super) fn create_token(state: &mut State, stamp: Stamp, token: Token) -> Followed {
    if state.security.tokens.contains_key(&token.id) {
        return Err(Event::Ignored { reason: format!("token {} is there already", token.id) });
    }
    if token.is_login {
        for id in stale_logins(state, &token.name, stamp.at_ms) {
            revoke_token(state, &id)?;
        }
    }
    let most = if token.is_login { MAX_LOGIN_TOKENS } else { MAX_TOKENS };
    if state.security.tokens.values().filter(|other| other.is_login == token.is_login).count() >= most {
        let message = format!("the cluster has {most} tokens, which is the most; revoke those that are not used");
        return Err(rejected(ErrorClass::Resource, "too-many-tokens", message));
    }
    let id = token.id.clone();
    state.security.tokens.insert(id.clone(), token);
    Ok(vec![Event::TokenCreated { id }])
}

/// Tokens of single sign-ons that are over, and the oldest ones of a name that gets one too many. The schedule of an
/// administrator has those rights only while its token is there.
fn stale_logins(state: &State, name: &str, now_ms: u64) -> Vec<String> {
    let in_use = submitters(state);
    let logins = state.security.tokens.values().filter(|token| token.is_login && !in_use.contains(&token.id));
    let (over, mut valid): (Vec<&Token>, Vec<&Token>) =
        logins.partition(|token| token.expires_at_ms.is_some_and(|end_ms| end_ms <= now_ms));
    valid.retain(|token| token.name == name);
    valid.sort_by_key(|token| std::cmp::Reverse(token.created_at_ms));
    over.into_iter().chain(valid.into_iter().skip(MAX_LOGINS - 1)).map(|token| token.id.clone()).collect()
}

pub(super) fn revoke_token(state: &mut State, id: &str) -> Followed {
    let Some(token) = state.security.tokens.remove(id) else {
        let message = format!("the cluster has no token '{id}'; lake submit token list shows them");
        return Err(rejected(ErrorClass::NotFound, "no-such-token", message));
    };
    let left = submitters(state);
    state.security.revoked.insert(id.to_owned(), token);
    state.security.revoked.retain(|id, _| left.contains(id));
    Ok(vec![Event::TokenRevoked { id: id.to_owned() }])
}

/// The ids of the tokens of all schedules and open runs.
fn submitters(state: &State) -> BTreeSet<String> {
    let scheduled = state.schedules().map(|schedule| &schedule.plan.job.submitter);
    let open = state.waiting().chain(state.running()).map(|run| &run.submitter);
    scheduled.chain(open).flatten().cloned().collect()
}

pub(super) fn grant(state: &mut State, name: String, place: String, right: Option<Right>) -> Followed {
    let security = &mut state.security;
    let Some(right) = right else {
        let places = security.grants.get_mut(&name);
        if places.and_then(|places| places.remove(&place)).is_none() {
            let message =
                format!("tokens with the name '{name}' have no grant on {place}; lake submit token list shows them");
            return Err(rejected(ErrorClass::NotFound, "no-such-grant", message));
        }
        security.grants.retain(|_, places| !places.is_empty());
        return Ok(vec![Event::GrantChanged { name }]);
    };
    // Tokens without a name have nothing in common.
    if name.is_empty() || !security.tokens.values().any(|token| token.name == name) {
        let message =
            format!("the cluster has no token with the name '{name}'; lake submit token list shows the names");
        return Err(rejected(ErrorClass::NotFound, "no-such-token", message));
    }
    if security.grants().count() >= MAX_GRANTS {
        let message = format!("the cluster has {MAX_GRANTS} grants, which is the most; grant larger places");
        return Err(rejected(ErrorClass::Resource, "too-many-grants", message));
    }
    security.grants.entry(name.clone()).or_default().insert(place, right);
    Ok(vec![Event::GrantChanged { name }])
}

#[cfg(test)]
mod tests {
    use crate::command::{Command, Stamped};

    use super::*;

    fn apply(state: &mut State, command: Command) -> Vec<Event> {
        let index = state.applied + 1;
        crate::apply(state, Stamped { at_ms: 5, index, command })
    }

    fn authority(cluster: &str) -> Authority {
        Authority { cluster: cluster.to_owned(), certificate: "AA".to_owned(), sealed_key: "BB".to_owned() }
    }

    fn token(number: usize) -> Token {
        Token {
            id: format!("t{number}"),
            role: "submit".to_owned(),
            digest: "d".to_owned(),
            name: "n".to_owned(),
            created_at_ms: 5,
            expires_at_ms: None,
            is_login: false,
        }
    }

    #[test]
    fn a_sign_on_removes_those_that_are_over_and_the_oldest_of_its_name() {
        let mut state = State::default();
        let login = |number: usize, name: &str, end_ms| {
            let (name, created_at_ms, expires_at_ms) = (name.to_owned(), u64::try_from(number).unwrap(), Some(end_ms));
            Command::CreateToken(Token { name, created_at_ms, expires_at_ms, is_login: true, ..token(number) })
        };
        apply(&mut state, Command::CreateToken(Token { expires_at_ms: Some(1), ..token(0) }));
        apply(&mut state, login(1, "over", 5));
        apply(&mut state, login(2, "other", 6));
        for number in 10..22 {
            apply(&mut state, login(number, "n", 6));
        }
        let ids: Vec<&str> = state.security().tokens().map(|token| token.id.as_str()).collect();
        assert_eq!(ids.join(" "), "t0 t12 t13 t14 t15 t16 t17 t18 t19 t2 t20 t21");
    }

    #[test]
    fn the_first_authority_of_a_cluster_stays() {
        let mut state = State::default();
        assert_eq!(
            apply(&mut state, Command::FoundAuthority(authority("c1"))),
            [Event::AuthorityFounded { cluster: "c1".to_owned() }]
        );
        assert!(matches!(
            apply(&mut state, Command::FoundAuthority(authority("c2"))).as_slice(),
            [Event::Ignored { .. }]
        ));
        assert_eq!(state.security().authority(), Some(&authority("c1")));
    }

    #[test]
    fn an_authority_is_replaced_once_at_a_time_and_the_former_one_counts_until_it_is_dropped() {
        let mut state = State::default();
        let with = |certificate: &str| Authority { certificate: certificate.to_owned(), ..authority("c1") };
        let replace = |by: &str, replaces: &str| Command::ReplaceAuthority {
            authority: with(by),
            bridge: format!("{replaces} to {by}"),
            replaces: replaces.to_owned(),
        };
        let is_ignored = |events: Vec<Event>| matches!(events.as_slice(), [Event::Ignored { .. }]);
        assert!(is_ignored(apply(&mut state, replace("B", "A"))), "there is none");
        assert_eq!(state.security().authority(), None);
        apply(&mut state, Command::FoundAuthority(with("A")));
        assert!(is_ignored(apply(&mut state, replace("C", "B"))));
        assert_eq!(apply(&mut state, replace("B", "A")), [Event::AuthorityReplaced { cluster: "c1".to_owned() }]);
        let generation = state.applied;
        assert!(is_ignored(apply(&mut state, replace("C", "B"))), "some still have certificates of the first one");
        assert_eq!(state.security().authority(), Some(&with("B")));
        let former = state.security().former().unwrap().clone();
        assert_eq!((former.certificate.as_str(), former.bridge.as_str()), ("A", "A to B"));
        assert_eq!((former.is_trusted, former.generation, former.replaced_at_ms), (true, generation, 5));

        let drop = |generation| Command::DropAuthority { generation };
        assert!(is_ignored(apply(&mut state, drop(generation + 9))));
        assert_eq!(apply(&mut state, drop(generation)), [Event::AuthorityDropped { cluster: "c1".to_owned() }]);
        let dropped = Former { is_trusted: false, generation: state.applied, ..former };
        assert_eq!(state.security().former(), Some(&dropped));
        assert!(is_ignored(apply(&mut state, drop(dropped.generation))));
        assert!(!is_ignored(apply(&mut state, replace("C", "B"))));
    }

    #[test]
    fn a_token_is_there_until_it_is_revoked() {
        let mut state = State::default();
        let id = || "t1".to_owned();
        assert_eq!(apply(&mut state, Command::CreateToken(token(1))), [Event::TokenCreated { id: id() }]);
        assert!(matches!(apply(&mut state, Command::CreateToken(token(1))).as_slice(), [Event::Ignored { .. }]));
        assert_eq!(state.security().token("t1"), Some(&token(1)));
        assert_eq!(apply(&mut state, Command::RevokeToken { id: id() }), [Event::TokenRevoked { id: id() }]);
        let events = apply(&mut state, Command::RevokeToken { id: id() });
        assert!(matches!(events.as_slice(), [Event::Rejected(fault)] if fault.code == "no-such-token"));
        assert_eq!(state.security().tokens().count(), 0);
    }

    #[test]
    fn with_the_first_grant_all_other_places_are_closed_but_to_administrators() {
        let mut state = State::default();
        let administrator = Token { role: "admin".to_owned(), name: "ann".to_owned(), ..token(2) };
        let stranger = Token { name: "other".to_owned(), ..token(3) };
        for token in [token(1), administrator, stranger] {
            apply(&mut state, Command::CreateToken(token));
        }
        let grant = |name: &str, right| Command::Grant { name: name.to_owned(), place: "s3://lake".to_owned(), right };
        let may_read = |state: &State, token: Option<&str>| {
            state.security().places_of(token).check("s3://lake/a", Right::Read).is_ok()
        };
        let is_rejected = |events: Vec<Event>, code: &str| match events.as_slice() {
            [Event::Rejected(fault)] => fault.code == code,
            _ => false,
        };
        let all = [Some("t1"), Some("t2"), Some("t3"), Some("revoked"), None];
        assert!(all.iter().all(|token| may_read(&state, *token)));
        assert!(is_rejected(apply(&mut state, grant("nobody", Some(Right::Read))), "no-such-token"));
        apply(&mut state, grant("n", Some(Right::Read)));
        assert_eq!(all.map(|token| may_read(&state, token)), [true, true, false, false, false]);
        assert!(state.security().places_of(Some("t1")).check("s3://lake/a", Right::Write).is_err());
        assert_eq!(state.security().grants().collect::<Vec<_>>(), [("n", "s3://lake", Right::Read)]);
        apply(&mut state, grant("n", None));
        assert!(may_read(&state, None));
        assert!(is_rejected(apply(&mut state, grant("n", None)), "no-such-grant"));
    }

    #[test]
    fn the_state_does_not_grow_with_tokens_for_ever() {
        let mut state = State::default();
        for number in 0..MAX_TOKENS {
            apply(&mut state, Command::CreateToken(token(number)));
        }
        let events = apply(&mut state, Command::CreateToken(token(MAX_TOKENS)));
        assert!(matches!(events.as_slice(), [Event::Rejected(fault)] if fault.code == "too-many-tokens"));
    }
}
