//! Requests to a web server: as often as the source allows, again after faults that pass, only to addresses that jobs may
//! read, and with secrets only for the source's own host. Edge; `retry` and `trust` decide.

use std::collections::BTreeMap;
use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_job::{FileFormat, FilesSource, HttpFormat, HttpSource, ParseMode, RateLimit};
use lake_proto::{ErrorClass, quantity};
use reqwest::header::{ACCEPT_ENCODING, HeaderMap, HeaderValue, LOCATION};
use reqwest::{Client, Response, StatusCode};
use tokio::time::{Instant, sleep, sleep_until};
use url::Url;

use super::client::{asked_pause, check, client, header, is_retryable, said, unanswered};
use super::{retry, trust};
use crate::{Access, Stores};

/// An answer is in memory as a whole, and must not be larger, before and after it is unpacked.
pub const MOST_BYTES: usize = 128 << 20;

const MOST_REDIRECTS: usize = 10;
/// What is read of the text of a refusal.
const REFUSAL_BYTES: usize = 4096;

/// A successful answer.
pub struct Answer {
    /// Where it came from in the end: links in it may be relative.
    pub url: Url,
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

impl Answer {
    /// All values of a header, with commas between them. Bytes outside ASCII are allowed there.
    pub fn header(&self, name: &str) -> String {
        let values = self.headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()));
        values.collect::<Vec<_>>().join(", ")
    }
}

/// What a server answers in the end.
pub enum Outcome {
    Success(Box<Answer>),
    /// It is `error`, unless status and body mean something else to the caller.
    Refusal {
        status: u16,
        body: Vec<u8>,
        error: EngineError,
    },
}

/// The way to the server of one source.
pub struct Requests {
    client: Client,
    access: Access,
    home: Url,
    /// What to do about an address that is wrong.
    remedy: &'static str,
    /// For everybody.
    headers: HeaderMap,
    /// For the source's own host.
    secrets: HeaderMap,
    /// Between the starts of two requests.
    apart: Duration,
    next: Option<Instant>,
}

/// Why there is no answer.
enum Failure {
    ForGood(EngineError),
    /// With the pause that the server wants.
    ForNow(EngineError, Option<Duration>),
}

impl From<EngineError> for Failure {
    fn from(error: EngineError) -> Self {
        Self::ForGood(error)
    }
}

impl Requests {
    /// Nothing is sent yet. `home` is the source's URL.
    ///
    /// # Errors
    /// `not-found` for a secret that is not there, `denied` for one that jobs may not use, `invalid-job` for a value that no
    /// header can have.
    pub fn new(source: &HttpSource, home: &Url, stores: &Stores) -> Result<Self> {
        let access = stores.access().clone();
        let (mut headers, mut secrets) = (HeaderMap::new(), HeaderMap::new());
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        for (name, setting) in &source.headers {
            let (named, value) = header(&access, name, setting)?;
            let meant = if value.is_sensitive() { &mut secrets } else { &mut headers };
            meant.insert(named, value);
        }
        let client = client(&access)?;
        let apart = source.rate_limit.map(apart).unwrap_or_default();
        // Schemas of a registry are asked for in this way, too, which has neither key.
        let remedy = if source.paging.is_some() { "check 'url' and 'paging'" } else { "check the address" };
        Ok(Self { client, access, home: home.clone(), remedy, headers, secrets, apart, next: None })
    }

    /// The answer of an address. Waits for its turn, and asks again when that may help.
    ///
    /// # Errors
    /// `denied` when the address is closed to jobs; `unavailable` when the server gives no answer; `resource` when that is too
    /// large.
    pub async fn get(&mut self, url: &Url) -> Result<Outcome> {
        let mut tries = 0;
        loop {
            let (error, asked) = match Box::pin(self.follow(url)).await {
                Ok(answer) => return Ok(answer),
                Err(Failure::ForGood(error)) => return Err(error),
                Err(Failure::ForNow(error, asked)) => (error, asked),
            };
            tries += 1;
            let Some(pause) = retry::pause(tries, asked) else { return Err(error) };
            tracing::warn!(pause_s = pause.as_secs_f64(), "a web server is asked again after a pause: {error}");
            sleep(pause).await;
        }
    }

    /// One try, to wherever the server sends it.
    async fn follow(&mut self, url: &Url) -> Result<Outcome, Failure> {
        let mut url = url.clone();
        for _ in 0..=MOST_REDIRECTS {
            check(&self.access, &url, self.remedy)?;
            self.turn().await;
            let mut request = self.client.get(url.clone()).headers(self.headers.clone());
            if trust::has_secrets(&self.home, &url) {
                request = request.headers(self.secrets.clone());
            }
            let response = request.send().await.map_err(|error| failure(&url, &error))?;
            match redirected(&response, &url) {
                Some(next) => url = next,
                None => return self.read(url, response).await,
            }
        }
        let message = format!("{} is redirected again and again: {}", trust::shown(&self.home), self.remedy);
        Err(EngineError::invalid("http-refused", message).into())
    }

    async fn turn(&mut self) {
        if let Some(next) = self.next {
            sleep_until(next).await;
        }
        self.next = Some(Instant::now() + self.apart);
    }

    async fn read(&self, url: Url, mut response: Response) -> Result<Outcome, Failure> {
        let status = response.status();
        let most = if status.is_success() { MOST_BYTES } else { REFUSAL_BYTES };
        let headers = std::mem::take(response.headers_mut());
        let mut body = Vec::new();
        while body.len() <= most {
            match response.chunk().await {
                Ok(Some(chunk)) => body.extend_from_slice(&chunk),
                Ok(None) => break,
                // The status says enough.
                Err(_) if !status.is_success() => break,
                Err(error) => return Err(failure(&url, &error)),
            }
        }
        let code = status.as_u16();
        if status == StatusCode::ACCEPTED || is_retryable(code, &headers) {
            let (shown, said) = (trust::shown(&url), said(&self.secrets, &body));
            let pending = if status == StatusCode::ACCEPTED { "; the records are not ready yet" } else { "" };
            let error =
                EngineError::unavailable("http-unavailable", format!("{shown} answered {status}{said}{pending}"));
            return Err(Failure::ForNow(error, asked_pause(&headers)));
        }
        if !status.is_success() {
            return Ok(Outcome::Refusal { status: code, error: self.refused(&url, status, &body), body });
        }
        if body.len() > most {
            return Err(too_large().within(trust::shown(&url)).into());
        }
        Ok(Outcome::Success(Box::new(Answer { url, status: code, headers, body })))
    }

    fn refused(&self, url: &Url, status: StatusCode, body: &[u8]) -> EngineError {
        let what = format!("{} answered {status}{}", trust::shown(url), said(&self.secrets, body));
        match status.as_u16() {
            401 | 403 | 407 => {
                let advice = if self.secrets.is_empty() {
                    "name what it wants to have by 'headers', as a reference".to_owned()
                } else if trust::has_secrets(&self.home, url) {
                    "check the values that 'headers' refer to".to_owned()
                } else {
                    format!("secrets in 'headers' are sent only to the host of 'url', {}", trust::shown(&self.home))
                };
                EngineError::new(ErrorClass::Denied, "http-denied", format!("{what}; {advice}"))
            }
            404 | 410 => EngineError::not_found("http-not-found", format!("{what}; {}", self.remedy)),
            _ => EngineError::invalid("http-refused", format!("{what}; {}", self.remedy)),
        }
    }
}

fn apart(limit: RateLimit) -> Duration {
    Duration::from_millis(limit.per_ms) / limit.requests.max(1)
}

/// Where the server sends a request.
fn redirected(response: &Response, url: &Url) -> Option<Url> {
    let place = response.headers().get(LOCATION).filter(|_| response.status().is_redirection())?;
    url.join(std::str::from_utf8(place.as_bytes()).ok()?).ok()
}

fn failure(url: &Url, error: &reqwest::Error) -> Failure {
    let error = unanswered(url, error);
    if error.is_transient() { Failure::ForNow(error, None) } else { Failure::ForGood(error) }
}

/// What a web server answers at an address.
///
/// # Errors
/// As [`Requests::get`].
pub async fn get(url: &Url, stores: &Stores) -> Result<Outcome> {
    let source = HttpSource {
        url: String::new(),
        format: HttpFormat::Json,
        records: None,
        paging: None,
        headers: BTreeMap::new(),
        rate_limit: None,
        max_pages: 1,
        allow_partial: false,
        rows: FilesSource::new(FileFormat::Json, String::new(), ParseMode::FailFast),
    };
    let mut requests = Requests::new(&source, url, stores)?;
    Box::pin(requests.get(url)).await
}

/// Refuses what does not fit into memory.
pub fn too_large() -> EngineError {
    let message = format!(
        "an answer has more than {}: ask for fewer records at once with 'paging', or load the data as files",
        quantity::bytes(MOST_BYTES as u64)
    );
    EngineError::new(ErrorClass::Resource, "http-size", message)
}
