//! What sources and exports need to talk to a web server: a client that connects only to addresses that jobs may use, headers
//! that may be secrets, and what is said about a request that has failed. Edge.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chrono::Utc;
use lake_engine_base::error::find_own;
use lake_engine_base::{EngineError, Result};
use lake_job::{HttpSource, Setting};
use lake_proto::visible;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::{Client, redirect};
use tokio::net::lookup_host;
use url::{Host, Url};

use super::{retry, trust};
use crate::Access;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Between two parts of an answer, and before the first one.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
/// What is shown of the text of a refusal.
const SHOWN_LETTERS: usize = 300;
/// Shorter words of a secret are no secret, such as `Bearer`.
const SHORTEST_SECRET: usize = 7;

/// A client that connects only to addresses that jobs may use.
///
/// # Errors
/// `internal` when it cannot be made.
pub fn client(access: &Access) -> Result<Client> {
    // Redirects are followed by `requests`, where each address is looked at. A proxy would look up names itself.
    Client::builder()
        .user_agent(concat!("lake/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::none())
        .no_proxy()
        .dns_resolver(Arc::new(Allowed(access.clone())))
        .connect_timeout(CONNECT_TIMEOUT)
        .read_timeout(READ_TIMEOUT)
        .build()
        .map_err(|error| EngineError::internal(format!("there is no HTTP client: {}", last_cause(&error))))
}

/// Whether jobs may use the address. Names are looked at when they are resolved. `remedy` says what to do about an address that
/// is none of the web.
///
/// # Errors
/// `denied` when they may not; `invalid-job` when it is none of the web.
pub fn check(access: &Access, url: &Url, remedy: &str) -> Result<()> {
    let checked = match url.host().filter(|_| matches!(url.scheme(), "http" | "https")) {
        Some(Host::Ipv4(address)) => access.check_address(address.into()),
        Some(Host::Ipv6(address)) => access.check_address(address.into()),
        Some(Host::Domain(_)) => Ok(()),
        None => {
            let message = format!("expected an address that begins with http:// or https://: {remedy}");
            Err(EngineError::invalid("http-refused", message))
        }
    };
    checked.map_err(|error| error.within(trust::shown(url)))
}

/// Names are resolved once, to addresses that jobs may read: the connection is made to one of these.
struct Allowed(Access);

impl Resolve for Allowed {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(addresses(self.0.clone(), name))
    }
}

/// What a name stands for, as far as jobs may read it.
pub async fn addresses(access: Access, name: Name) -> Result<Addrs, Box<dyn Error + Send + Sync>> {
    let found: Vec<SocketAddr> = lookup_host((name.as_str(), 0)).await?.collect();
    let (mut allowed, mut refusal) = (Vec::new(), None);
    for address in found {
        match access.check_address(address.ip()) {
            Ok(()) => allowed.push(address),
            Err(error) => refusal = Some(error),
        }
    }
    match refusal.filter(|_| allowed.is_empty()) {
        Some(error) => Err(Box::new(error)),
        None => Ok(Box::new(allowed.into_iter())),
    }
}

/// A header as a job has it. Its value is marked as sensitive when it may be a secret.
///
/// # Errors
/// `not-found` for a secret that is not there, `denied` for one that jobs may not use, `invalid-job` for what no header can
/// have.
pub fn header(access: &Access, name: &str, setting: &Setting) -> Result<(HeaderName, HeaderValue)> {
    let value = access.resolve(setting, &format!("header {name}"))?;
    let (Ok(named), Ok(mut value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) else {
        let message = format!("header {name} has a name or value that cannot be sent, such as one with a line end");
        return Err(EngineError::invalid("http-header", message));
    };
    value.set_sensitive(!matches!(setting, Setting::Literal(_)) || HttpSource::is_secret_header(name));
    Ok((named, value))
}

/// The pause that a server wants before the next request.
pub fn asked_pause(headers: &HeaderMap) -> Option<Duration> {
    let asked = headers.get(RETRY_AFTER).and_then(|value| retry::asked(value.to_str().ok()?, Utc::now()));
    let reset = rate_limit(headers, "reset").filter(|_| rate_limit(headers, "remaining") == Some("0"));
    asked.or_else(|| retry::until_reset(reset?, Utc::now()))
}

/// Whether a later request may succeed. Some servers, such as GitHub's, report a rate limit as 403.
pub fn is_retryable(status: u16, headers: &HeaderMap) -> bool {
    let is_limited = headers.contains_key(RETRY_AFTER) || rate_limit(headers, "remaining") == Some("0");
    retry::is_passing(status) || (status == 403 && is_limited)
}

fn rate_limit<'a>(headers: &'a HeaderMap, part: &str) -> Option<&'a str> {
    let mut names = ["x-ratelimit", "x-rate-limit", "ratelimit"].into_iter();
    names.find_map(|name| headers.get(format!("{name}-{part}"))?.to_str().ok())
}

/// What a server says about its refusal, as the end of a sentence; empty when people cannot read it. Some repeat what they were
/// sent: secrets among the `sent` headers are left out.
pub fn said(sent: &HeaderMap, body: &[u8]) -> String {
    let mut text = String::from_utf8_lossy(body).into_owned();
    for value in sent.values().filter(|value| value.is_sensitive() && !value.is_empty()) {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        if let Some((kind, login)) = value.split_once(' ')
            && kind.eq_ignore_ascii_case("basic")
            && may_repeat(&text, login.trim())
        {
            return String::new();
        }
        text = text.replace(&value, "…");
        for word in value.split_whitespace().filter(|word| word.len() >= SHORTEST_SECRET) {
            text = text.replace(word, "…");
        }
    }
    let words: Vec<&str> = text.split_whitespace().collect();
    let text: String = words.join(" ").chars().take(SHOWN_LETTERS).collect();
    if text.is_empty() || text.starts_with('<') {
        return String::new();
    }
    format!(" and said: {}", visible::one_line(&text))
}

/// Whether the text may have a part of a `login` of the scheme Basic. Some servers take their key as the name. Both parts may come
/// back escaped, so what is looked for is their longest run of letters and digits, which no escape changes.
fn may_repeat(text: &str, login: &str) -> bool {
    let Ok(bytes) = STANDARD.decode(login) else { return true };
    let plain = String::from_utf8_lossy(&bytes);
    let parts = plain.splitn(2, ':').chain([login]);
    for part in parts.filter(|part| !part.is_empty()) {
        let runs = part.split(|letter: char| !letter.is_ascii_alphanumeric());
        let longest: &str = runs.max_by_key(|run| run.len()).unwrap_or_default();
        if text.contains(longest) {
            return true;
        }
    }
    false
}

/// Why a request has no answer: a fault that may pass, or the refusal of an address.
pub fn unanswered(url: &Url, error: &reqwest::Error) -> EngineError {
    match find_own(error) {
        Some(refusal) => refusal.within(trust::shown(url)),
        None => {
            let message = format!("{} gives no answer: {}", trust::shown(url), last_cause(error));
            EngineError::unavailable("http-unavailable", message)
        }
    }
}

/// The last cause. The error itself has the whole URL.
fn last_cause(error: &reqwest::Error) -> String {
    let mut cause = error.source();
    while let Some(deeper) = cause.and_then(Error::source) {
        cause = Some(deeper);
    }
    match cause {
        _ if error.is_timeout() => "it takes too long".to_owned(),
        Some(cause) => cause.to_string(),
        None => "the connection failed".to_owned(),
    }
}
