//! Browsers that have signed in, known by a cookie. Edge: a clock, chance.

use std::collections::BTreeMap;
use std::time::Instant;

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use lake_gateway_base::login::Proof;
use lake_http::{cookie_name, cookie_values};
use lake_security::session::LENGTH;
use lake_web::pages::Site;
use lake_web::pages::gateway::Visitor;
use parking_lot::Mutex;
use ring::hmac;
use uuid::Uuid;

/// Another one than that of masters: browsers send cookies to all ports of a host.
const COOKIE: &str = "lake-gateway-session";
/// The oldest makes room for another.
const MOST_VISITS: usize = 1_000;

pub(super) struct Visits {
    /// By what the cookie has.
    open: Mutex<BTreeMap<String, Visit>>,
    /// The token of all visitors where there are no users.
    token: String,
}

struct Visit {
    began: Instant,
    visitor: Visitor,
    proof: Proof,
}

impl Default for Visits {
    fn default() -> Self {
        Self { open: Mutex::default(), token: secret() }
    }
}

impl Visits {
    /// A visitor of a gateway without users.
    pub(super) fn anyone(&self) -> Visitor {
        Visitor { user: None, token: self.token.clone(), site: Site::Gateway }
    }

    /// A visitor of a master, which has the session. The token of their forms follows from their name.
    pub(super) fn relayed(&self, user: Option<&str>) -> Visitor {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.token.as_bytes());
        let token = URL_SAFE_NO_PAD.encode(hmac::sign(&key, user.unwrap_or_default().as_bytes()));
        Visitor { user: user.map(str::to_owned), token, site: Site::Master }
    }

    /// Begins a visit of this user; the cookie for it. Other sites cannot have it sent, and scripts cannot read it.
    pub(super) fn begin(&self, proof: Proof, request: &HeaderMap) -> String {
        let (session, visitor) =
            (secret(), Visitor { user: Some(proof.name.clone()), token: secret(), site: Site::Gateway });
        let mut open = self.open.lock();
        open.retain(|_, visit| visit.began.elapsed() < LENGTH);
        if open.len() >= MOST_VISITS {
            let oldest = open.iter().min_by_key(|(_, visit)| visit.began).map(|(session, _)| session.clone());
            if let Some(oldest) = oldest {
                open.remove(&oldest);
            }
        }
        open.insert(session.clone(), Visit { began: Instant::now(), visitor, proof });
        let cookie = cookie_name(request, COOKIE);
        format!("{cookie}={session}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict", LENGTH.as_secs())
    }

    /// Who has signed in, and by what.
    pub(super) fn find(&self, headers: &HeaderMap) -> Option<(Visitor, Proof)> {
        let open = self.open.lock();
        let mut visits = cookie_values(headers, COOKIE).into_iter().filter_map(|session| open.get(session));
        let visit = visits.find(|visit| visit.began.elapsed() < LENGTH)?;
        Some((visit.visitor.clone(), visit.proof.clone()))
    }

    pub(super) fn end(&self, headers: &HeaderMap) {
        for session in cookie_values(headers, COOKIE) {
            self.open.lock().remove(session);
        }
    }
}

fn secret() -> String {
    Uuid::new_v4().simple().to_string()
}

#[cfg(test)]
mod tests {
    use axum::http::header;
    use lake_engine_warehouse::User;
    use lake_gateway_base::login::Basis;
    use lake_gateway_base::users::Account;

    use super::*;

    #[test]
    fn a_cookie_leads_to_its_user_until_the_visit_ends() {
        let visits = Visits::default();
        let account = Account { user: User::Administrator, salt: vec![1] };
        let proof = Proof { name: "ann".to_owned(), account, basis: Basis::Password };
        let cookie = visits.begin(proof.clone(), &HeaderMap::new());
        let cookie = cookie.split(';').next().unwrap();
        let headers = |cookies: &str| HeaderMap::from_iter([(header::COOKIE, cookies.parse().unwrap())]);
        let own = headers(&format!("a=b; lake-gateway-session=of-another; {cookie}"));
        let (visitor, found) = visits.find(&own).unwrap();
        assert_eq!((visitor.user.as_deref(), found), (Some("ann"), proof));
        for other in ["a=b", "lake-gateway-session=", "lake-gateway-session=ann"] {
            assert_eq!(visits.find(&headers(other)), None, "{other}");
        }
        visits.end(&own);
        assert_eq!(visits.find(&own), None);
    }
}
