//! What a browser has after its sign-in, in the place of a token: the token's id and an end, under a key that every master of
//! the group can compute. Pure.
//!
//! It counts no longer than the token itself, whose record the masters look up at each request.

use std::time::Duration;

use ring::hmac;

use crate::key::Key;
use crate::secret::{Secret, decode, encode};

/// Of a session.
pub const LENGTH: Duration = Duration::from_secs(12 * 3_600);

/// Tickets stay the same for so long, so that a gateway can remember whose they are, and count twice as long.
const TICKET_PERIOD_S: u64 = 30;
/// What is signed in a ticket before its content, so that none is a session.
const TICKET: &str = "ticket:";
/// What the keys of sessions are derived with, so that they are not the cluster key itself.
const PURPOSE: &[u8] = b"lake sessions 1";

/// Makes sessions and recognises them.
#[derive(Debug, Clone)]
pub struct Sessions(hmac::Key);

impl Sessions {
    /// Those of the cluster with this key and this authority. A master that was removed knows both, and can make no more
    /// sessions once the authority is another one.
    pub fn of(cluster_key: &Secret, authority: &Key) -> Self {
        let said = [PURPOSE, &authority.to_bytes()].concat();
        let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, cluster_key.reveal()), &said);
        Self(hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref()))
    }

    /// The text of a session that begins now, for the holder of the token with this id.
    pub fn begin(&self, token_id: &str, now_s: u64) -> String {
        self.sign("", token_id, now_s.saturating_add(LENGTH.as_secs()))
    }

    /// Id of the token behind a session that goes on; `None` for one that is over or was not made by [`Self::begin`].
    pub fn token_id<'a>(&self, session: &'a str, now_s: u64) -> Option<&'a str> {
        self.verify("", session, now_s)
    }

    /// What tells a gateway for a minute at most who visits the pages. It opens nothing at the masters.
    pub fn ticket(&self, token_id: &str, now_s: u64) -> String {
        self.sign(TICKET, token_id, (now_s - now_s % TICKET_PERIOD_S).saturating_add(2 * TICKET_PERIOD_S))
    }

    /// As [`Self::token_id`], of a ticket.
    pub fn ticket_holder<'a>(&self, ticket: &'a str, now_s: u64) -> Option<&'a str> {
        self.verify(TICKET, ticket, now_s)
    }

    fn sign(&self, kind: &str, token_id: &str, end_s: u64) -> String {
        let said = format!("{token_id}.{end_s}");
        let code = encode(hmac::sign(&self.0, format!("{kind}{said}").as_bytes()).as_ref());
        format!("{said}.{code}")
    }

    fn verify<'a>(&self, kind: &str, signed: &'a str, now_s: u64) -> Option<&'a str> {
        let (said, code) = signed.rsplit_once('.').filter(|(said, _)| !said.starts_with(TICKET))?;
        let code: [u8; 32] = decode(code)?;
        hmac::verify(&self.0, format!("{kind}{said}").as_bytes(), &code).ok()?;
        let (token_id, end_s) = said.split_once('.')?;
        end_s.parse::<u64>().ok().filter(|end_s| now_s < *end_s).map(|_| token_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000;

    #[test]
    fn a_session_is_that_of_its_token_until_its_end_and_under_its_key_alone() {
        let (own, other) = (Secret::from_bytes([1; 32]), Secret::from_bytes([2; 32]));
        let (authority, next) = (Key::generate().unwrap(), Key::generate().unwrap());
        let sessions = Sessions::of(&own, &authority);
        let session = sessions.begin("t1", NOW);
        assert_eq!(sessions.token_id(&session, NOW), Some("t1"));
        assert_eq!(sessions.token_id(&session, NOW + LENGTH.as_secs()), None);
        assert_eq!(Sessions::of(&other, &authority).token_id(&session, NOW), None);
        assert_eq!(Sessions::of(&own, &next).token_id(&session, NOW), None);
        let ticket = sessions.ticket("t1", NOW);
        assert_eq!(
            (sessions.ticket_holder(&ticket, NOW + 29), sessions.ticket_holder(&ticket, NOW + 60)),
            (Some("t1"), None)
        );
        assert_eq!(sessions.ticket_holder(&session, NOW), None);
        for as_session in [format!("{TICKET}{ticket}"), ticket] {
            assert_eq!(sessions.token_id(&as_session, NOW), None);
        }
        let (_, rest) = session.split_once('.').unwrap();
        for forged in [format!("t2.{rest}"), session.replacen("t1.1", "t1.2", 1), "t1".to_owned(), String::new()] {
            assert_eq!(sessions.token_id(&forged, NOW), None, "{forged}");
        }
    }
}
