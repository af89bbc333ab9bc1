//! Who sends an HTTP request, and whether they may: for the pages, `/api/v1`, `/metrics` and the REST port. Edge; the rules
//! are in `lake_security::access`.

use std::sync::Arc;

use axum::extract::{FromRequestParts, MatchedPath, RawPathParams, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use lake_http::{Remote, cookie_name, cookie_values, is_from_tls, status_of};
use lake_proto::{ErrorClass, Fault};
use lake_security::access::Caller;
use lake_security::calls::{Rule, rule};
use lake_security::session::LENGTH;
use lake_security::token::Token;
use lake_web::pages::route;

use crate::master::Master;
use crate::security::{Admitted, Recorded, Security, Shown};

const COOKIE: &str = "lake-session";
const CHALLENGE: HeaderValue = HeaderValue::from_static("Bearer realm=\"lake\"");

/// What stands before a router.
#[derive(Clone)]
pub(crate) struct Gate {
    pub(crate) master: Arc<Master>,
    /// The answer to a request that is refused.
    pub(crate) refusal: fn(&HeaderMap, &Uri, StatusCode, &Fault) -> Response,
}

/// Lets a request through to its handler when its sender may make it.
pub(crate) async fn admit(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    let security = &gate.master.security;
    if !security.is_required {
        return next.run(request).await;
    }
    let (mut parts, body) = request.into_parts();
    match decide(&gate.master, &mut parts).await {
        Ok(admitted) => {
            let recorded = admitted.filter(|admitted| security.is_recorded(admitted.name()));
            let origin = origin(&parts);
            let response = next.run(Request::from_parts(parts, body)).await;
            if let Some(admitted) = recorded {
                let status = response.status();
                let has_failed = status.is_client_error() || status.is_server_error();
                let outcome = if has_failed { status.as_str().to_owned() } else { "ok".to_owned() };
                security.record(&admitted, origin, &outcome).await;
            }
            response
        }
        Err((status, fault)) => {
            let name = name_of(&parts);
            if security.is_recorded(&name) {
                let (actor, origin) = (claimed(&parts.headers), origin(&parts));
                let caller = Recorded { actor, origin, object: String::new(), is_stranger: true };
                security.record_as(&name, caller, &fault.code).await;
            }
            tracing::debug!(path = parts.uri.path(), error.code = fault.code, "a request was refused: {fault}");
            let mut response = (gate.refusal)(&parts.headers, &parts.uri, status, &fault);
            if status == StatusCode::UNAUTHORIZED {
                response.headers_mut().insert(header::WWW_AUTHENTICATE, CHALLENGE);
            }
            response
        }
    }
}

/// `None` for what is for everybody.
async fn decide(master: &Master, parts: &mut Parts) -> Result<Option<Admitted>, (StatusCode, Fault)> {
    let security = &master.security;
    // Only the leader may know a token that was made a moment ago.
    let unknown = |fault: Fault| match fault.class {
        ErrorClass::Unavailable => (status_of(fault.class), fault),
        _ => (StatusCode::UNAUTHORIZED, fault),
    };
    let name = name_of(parts);
    let is_for_anyone = rule(&name) == Some(Rule::Anyone);
    if !is_for_anyone || parts.uri.path().starts_with(route::SIGN_IN) && !parts.uri.path().ends_with(".js") {
        check_private(security, parts).map_err(|fault| (StatusCode::FORBIDDEN, fault))?;
    }
    if is_for_anyone {
        return Ok(None);
    }
    Box::pin(exchange_token(master, parts)).await.map_err(unknown)?;
    let caller = visitor(security, &parts.headers).map_err(unknown)?;
    let status = if matches!(caller, Caller::Unknown) { StatusCode::UNAUTHORIZED } else { StatusCode::FORBIDDEN };
    let subject = match RawPathParams::from_request_parts(parts, &()).await {
        Ok(path) => path.iter().next().map(|(_, id)| id.to_owned()),
        Err(_) => None,
    };
    let admitted = security.admit_visitor(&name, caller, subject.as_deref()).map_err(|fault| (status, fault))?;
    if let Some(subject) = subject {
        admitted.concerns(&subject);
    }
    parts.extensions.insert(admitted.clone());
    Ok(Some(admitted))
}

/// Puts a token of the cluster in the place of the provider's. Beside a session, that may be the login of a proxy.
async fn exchange_token(master: &Master, parts: &mut Parts) -> Result<(), Fault> {
    let authorization = parts.headers.get(header::AUTHORIZATION).and_then(|found| found.to_str().ok()?.split_once(' '));
    let bearer = authorization.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    if let (Some((_, bearer)), Some(remote)) = (bearer, parts.extensions.get::<Remote>())
        && cookie_values(&parts.headers, COOKIE).is_empty()
        && let Some(token) = master.exchange_token(bearer.trim(), *remote).await?
        && let Ok(value) = HeaderValue::from_str(&format!("Bearer {}", token.reveal()))
    {
        parts.headers.insert(header::AUTHORIZATION, value);
    }
    Ok(())
}

/// Who sends the request. A browser also shows the sessions that it has with other clusters on this host.
fn visitor(security: &Security, headers: &HeaderMap) -> Result<Caller, Fault> {
    let first = shown(headers)?;
    if !matches!(first, Shown::Session(_)) {
        return security.visitor(&first);
    }
    let sessions = cookie_values(headers, COOKIE).into_iter();
    let mut callers = sessions.map(|session| security.visitor(&Shown::Session(session.to_owned())));
    callers.find(|caller| !matches!(caller, Ok(Caller::Unknown))).unwrap_or(Ok(Caller::Unknown))
}

/// The address at the other end of the connection.
fn origin(parts: &Parts) -> String {
    let remote = parts.extensions.get::<Remote>();
    remote.map(|remote| remote.address.to_string()).unwrap_or_default()
}

/// Who a refused caller says that it is.
fn claimed(headers: &HeaderMap) -> String {
    match shown(headers) {
        Ok(Shown::Token(token)) => format!("token {}", token.id()),
        Ok(Shown::Session(_)) => "a session".to_owned(),
        Ok(Shown::Nothing | Shown::Ticket(_)) | Err(_) => "nobody".to_owned(),
    }
}

/// What the table of all calls has for this request. A path that is none of ours is answered to those who may read pages.
fn name_of(parts: &Parts) -> String {
    let is_read = parts.method == Method::GET || parts.method == Method::HEAD;
    let path = parts.extensions.get::<MatchedPath>().map(MatchedPath::as_str);
    match (is_read, path) {
        (true, path) => format!("GET {}", path.unwrap_or("/")),
        (false, path) => format!("{} {}", parts.method, path.unwrap_or_default()),
    }
}

/// A token or session crosses no network in clear, unless the operator says that something else protects it.
///
/// # Errors
/// `denied` for a request from another host.
fn check_private(security: &Security, parts: &Parts) -> Result<(), Fault> {
    let is_private = parts.extensions.get::<Remote>().is_some_and(|remote| remote.is_private());
    if is_private || security.takes_plain_requests {
        return Ok(());
    }
    let message = "a token would cross the network in clear: start the master with --webui-cert and --webui-key, or with \
                   --webui-plain where another network layer encrypts";
    Err(Fault::new(ErrorClass::Denied, "plain-token", message))
}

/// The token in the request, or else its session. A proxy with a login of its own passes that on, and it is no token.
fn shown(headers: &HeaderMap) -> Result<Shown, Fault> {
    let authorization = headers.get(header::AUTHORIZATION);
    let token = authorization.map(|found| Token::of_authorization(found.to_str().unwrap_or_default()));
    let session = cookie_values(headers, COOKIE).into_iter().next().map(str::to_owned);
    match (token, session) {
        (Some(Ok(token)), _) => Ok(Shown::Token(token)),
        (_, Some(session)) => Ok(Shown::Session(session)),
        (Some(Err(fault)), None) => Err(fault),
        (None, None) => Ok(Shown::Nothing),
    }
}

/// The header with which a browser keeps a session. Other sites cannot have it sent, and scripts cannot read it.
/// With TLS, also that of a proxy, the browser never sends it in clear.
pub(crate) fn cookie(session: &str, remote: Remote, request: &HeaderMap) -> Option<HeaderValue> {
    let (name, seconds) = (cookie_name(request, COOKIE), LENGTH.as_secs());
    let secure = if remote.is_encrypted || is_from_tls(request) { "; Secure" } else { "" };
    let cookie = format!("{name}={session}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
    HeaderValue::from_str(&cookie).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(name: header::HeaderName, value: &str) -> Result<String, String> {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_str(value).unwrap());
        match shown(&headers) {
            Ok(Shown::Nothing) => Ok("nothing".to_owned()),
            Ok(Shown::Session(session) | Shown::Ticket(session)) => Ok(session),
            Ok(Shown::Token(token)) => Ok(token.id().to_owned()),
            Err(fault) => Err(fault.code),
        }
    }

    #[test]
    fn a_request_shows_a_token_or_a_session_or_nothing() {
        let remote = Remote { address: std::net::Ipv4Addr::LOCALHOST.into(), is_here: true, is_encrypted: false };
        let cookie = |remote| cookie("t1.9.x", remote, &HeaderMap::new()).unwrap().to_str().unwrap().to_owned();
        assert!(cookie(Remote { is_encrypted: true, ..remote }).ends_with("; Secure"));
        let session = cookie(remote);
        assert!(!session.contains("Secure"), "a browser would not send it back");
        let session = session.split(';').next().unwrap();
        assert_eq!(found(header::COOKIE, &format!("a=b; {session}; c")), Ok("t1.9.x".to_owned()));
        assert_eq!(found(header::COOKIE, "a=b"), Ok("nothing".to_owned()));
        for wrong in ["Basic dXNlcg==", "Bearer lake1", "bearer"] {
            assert_eq!(found(header::AUTHORIZATION, wrong), Err("token-form".to_owned()), "{wrong}");
        }
    }

    #[test]
    fn a_session_behind_a_proxy_with_tls_is_never_sent_in_clear() {
        let remote = Remote { address: std::net::Ipv4Addr::LOCALHOST.into(), is_here: true, is_encrypted: false };
        for (origin, is_secure) in [("https://lake.example.org", true), ("http://lake.example.org", false)] {
            let mut headers = HeaderMap::new();
            headers.insert(header::ORIGIN, HeaderValue::from_static(origin));
            let set = cookie("t1.9.x", remote, &headers).unwrap();
            assert_eq!(set.to_str().unwrap().ends_with("; Secure"), is_secure, "{origin}");
        }
    }

    #[test]
    fn a_session_counts_beside_the_login_of_a_proxy() {
        let mut headers = HeaderMap::new();
        headers.insert(header::AUTHORIZATION, HeaderValue::from_static("Basic dXNlcjpwYXNz"));
        headers.insert(header::COOKIE, HeaderValue::from_static("lake-session=t1.9.x"));
        assert!(matches!(shown(&headers), Ok(Shown::Session(session)) if session == "t1.9.x"));
    }
}
