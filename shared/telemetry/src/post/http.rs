//! Documents posted over HTTP. Edge.

use std::fmt;
use std::future::{Future, Ready, ready};
use std::sync::OnceLock;
use std::time::Duration;

use chrono::{DateTime, Utc};
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::redirect::{Action, Attempt, Policy};
use reqwest::{Client, Method, RequestBuilder, StatusCode, Url};
use url::Host;

/// Pauses between tries of one delivery, when the receiver asks for no longer ones.
const PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// What a receiver may ask for. Meanwhile the queue fills, and what does not fit is dropped.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// What a request has made, if anything, as the server would have answered it.
pub(crate) type Found = Result<Option<Vec<u8>>, String>;

/// Where something is posted to.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) url: Url,
    pub(crate) headers: Vec<(String, String)>,
    /// Of one try.
    pub(crate) timeout: Duration,
}

/// Without the headers, which may be secrets.
impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Address").field("url", &self.shown()).field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

impl Address {
    /// For people: without what may be a secret.
    pub(crate) fn shown(&self) -> String {
        let host = self.url.host_str().unwrap_or_default();
        let port = self.url.port().map(|port| format!(":{port}")).unwrap_or_default();
        format!("{}://{host}{port}{}", self.url.scheme(), self.url.path())
    }
}

/// The way to one address. Its client is made when something is posted first: reading the host's certificates takes a moment
/// that no start has to wait for.
#[derive(Debug)]
pub(crate) struct Http {
    address: Address,
    /// What messages call it.
    shown: String,
    client: OnceLock<Client>,
}

impl Http {
    pub(crate) fn new(address: Address) -> Self {
        Self { shown: address.shown(), address, client: OnceLock::new() }
    }

    /// To an address of which the path is a secret, too.
    pub(crate) fn with_secret_path(address: Address) -> Self {
        let shown = address.url.host_str().unwrap_or_default().to_owned();
        Self { shown, address, client: OnceLock::new() }
    }

    /// Posts a document, again when the way there is disturbed. The answer's body.
    ///
    /// # Errors
    /// Why it was not taken; when there can be no client, or a header is not one.
    pub(crate) async fn post(&self, body: Vec<u8>) -> Result<Vec<u8>, String> {
        self.send(Method::POST, self.address.url.clone(), body).await
    }

    /// The same to another URL of the server.
    ///
    /// # Errors
    /// As [`Self::post`].
    pub(crate) async fn send(&self, method: Method, url: Url, body: Vec<u8>) -> Result<Vec<u8>, String> {
        self.send_unless(method, url, body, nothing_found).await
    }

    /// The same for a request that must not count twice. Before each further try, `find` looks whether only the answer was lost.
    /// What it finds stands for that answer.
    ///
    /// # Errors
    /// As [`Self::post`], and those of `find`.
    pub(crate) async fn send_unless<F: Future<Output = Found>>(
        &self,
        method: Method,
        url: Url,
        body: Vec<u8>,
        find: impl Fn() -> F,
    ) -> Result<Vec<u8>, String> {
        let client = self.client()?;
        let mut pauses = PAUSES.into_iter();
        loop {
            let request = client.request(method.clone(), url.clone()).body(body.clone());
            let (why, asked) = match self.try_once(request).await {
                Ok(answer) => return Ok(answer),
                Err(refused) => refused,
            };
            let (Some(asked), Some(pause)) = (asked.filter(|asked| *asked <= LONGEST_PAUSE), pauses.next()) else {
                return Err(why);
            };
            tokio::time::sleep(pause.max(asked)).await;
            if let Some(answer) = find().await? {
                return Ok(answer);
            }
        }
    }

    fn client(&self) -> Result<Client, String> {
        if let Some(client) = self.client.get() {
            return Ok(client.clone());
        }
        let made = client_of(&self.address)?;
        Ok(self.client.get_or_init(|| made).clone())
    }

    /// # Errors
    /// Why it was not taken, and the pause that the receiver asks for before the next try; `None` when there is to be none.
    async fn try_once(&self, request: RequestBuilder) -> Result<Vec<u8>, (String, Option<Duration>)> {
        let disturbed = |why: String| (why, Some(Duration::ZERO));
        let shown = &self.shown;
        let answer = request.send().await.map_err(|error| disturbed(format!("{shown}: {}", last_cause(&error))))?;
        let status = answer.status();
        if status.is_success() {
            return answer.bytes().await.map(|bytes| bytes.to_vec()).map_err(|error| disturbed(last_cause(&error)));
        }
        let why = format!("{shown} answered {status}");
        let is_passing = matches!(
            status,
            StatusCode::TOO_MANY_REQUESTS
                | StatusCode::BAD_GATEWAY
                | StatusCode::SERVICE_UNAVAILABLE
                | StatusCode::GATEWAY_TIMEOUT
        );
        let asked = answer.headers().get(RETRY_AFTER).and_then(|value| pause_asked(value.to_str().ok()?, Utc::now()));
        Err((why, is_passing.then(|| asked.unwrap_or_default())))
    }
}

fn nothing_found() -> Ready<Found> {
    ready(Ok(None))
}

fn client_of(address: &Address) -> Result<Client, String> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    for (name, value) in &address.headers {
        let named = HeaderName::try_from(name.as_str()).map_err(|_| format!("'{name}' is not a header's name"))?;
        let mut value =
            HeaderValue::try_from(value.as_str()).map_err(|_| format!("header {name} has no valid value"))?;
        value.set_sensitive(true);
        headers.insert(named, value);
    }
    let mut client =
        Client::builder().timeout(address.timeout).default_headers(headers).redirect(Policy::custom(redirect));
    if is_loopback(&address.url) {
        // A proxy of the environment is for what is elsewhere.
        client = client.no_proxy();
    }
    client.build().map_err(|error| last_cause(&error))
}

/// After 301, 302 and 303 a POST would go on as a GET without its document, and the page that answers would count as success.
fn redirect(attempt: Attempt<'_>) -> Action {
    match attempt.status() {
        StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT => Policy::default().redirect(attempt),
        _ => attempt.stop(),
    }
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    }
}

/// The pause in a `Retry-After`: seconds, or the moment when it is over.
fn pause_asked(value: &str, now: DateTime<Utc>) -> Option<Duration> {
    if let Ok(seconds) = value.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let until = DateTime::parse_from_rfc2822(value.trim()).ok()?;
    Some((until.to_utc() - now).to_std().unwrap_or_default())
}

/// The last cause, without the URL, which may hold a secret.
fn last_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    if std::ptr::addr_eq(cause, error) && error.url().is_some() {
        return if error.is_timeout() { "no answer in time".to_owned() } else { "it cannot be reached".to_owned() };
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receiver_asks_for_a_pause_in_seconds_or_until_a_moment() {
        let now = "2026-01-01T10:00:00Z".parse().unwrap();
        for (value, expected) in [
            ("7", Some(7)),
            (" 0 ", Some(0)),
            ("Thu, 01 Jan 2026 10:00:05 GMT", Some(5)),
            ("Thu, 01 Jan 2026 09:00:00 GMT", Some(0)),
            ("soon", None),
            ("-1", None),
        ] {
            assert_eq!(pause_asked(value, now), expected.map(Duration::from_secs), "{value}");
        }
    }
}
