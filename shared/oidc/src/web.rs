//! The routes of the code flow. Edge.
//!
//! A sign-on that is under way is in a cookie of its browser, so a daemon keeps nothing for strangers, and any daemon behind one
//! address can finish it. For `lake login` the browser takes the code to a port of its own host, where the verifier is.

use std::sync::Arc;

use async_trait::async_trait;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use lake_http::{Remote, cookie_name, cookie_values, is_from_tls, prefix, status_of};
use lake_proto::Fault;
use lake_proto::visible::one_line;
use oauth2::{CsrfToken, PkceCodeChallenge};
use serde::{Deserialize, Serialize};
use url::{Url, form_urlencoded};

use crate::{Provider, Subject, refused};

/// Where a sign-on begins.
pub const BEGIN: &str = "/sign-in/oidc";
/// What is registered with the provider.
pub const CALLBACK: &str = "/sign-in/oidc/callback";
/// Where `lake login` gets its token.
pub const TOKEN: &str = "/sign-in/oidc/token";
const COOKIE: &str = "lake-sign-on";
const LIMIT_S: u64 = 600;

/// What a daemon makes of a sign-on.
#[async_trait]
pub trait Daemon: Send + Sync + 'static {
    /// The header `Set-Cookie` with the session of a browser.
    async fn begin_session(&self, subject: Subject, remote: Remote, headers: &HeaderMap) -> Result<String, Fault>;

    /// What a program logs in with.
    async fn issue(&self, subject: Subject, id_token: String, remote: Remote) -> Result<String, Fault>;

    /// Has a sign-on that failed in the audit.
    async fn record_refusal(&self, fault: &Fault, remote: Remote);

    /// The form to sign in, with why it is shown.
    fn form(&self, problem: &str) -> String;

    /// `back` if that is a page of the daemon, and else its first page.
    fn landing<'a>(&self, back: &'a str) -> &'a str;
}

/// What `lake login` sends.
#[derive(Serialize, Deserialize)]
pub(crate) struct Exchange {
    pub(crate) code: String,
    pub(crate) verifier: String,
}

/// What it gets.
#[derive(Serialize, Deserialize)]
pub struct Login {
    /// Of the user.
    pub name: String,
    /// A token of the cluster from masters, and the provider's from a gateway.
    pub token: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Begin {
    back: String,
    /// These three come from `lake login`.
    port: Option<u16>,
    state: String,
    challenge: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Callback {
    code: String,
    state: String,
    error: Option<String>,
}

struct Flow {
    provider: Arc<Provider>,
    daemon: Arc<dyn Daemon>,
}

/// For visitors who have shown nothing.
pub fn router(provider: Arc<Provider>, daemon: Arc<dyn Daemon>) -> Router {
    let routes = Router::new().route(BEGIN, get(begin)).route(CALLBACK, get(callback)).route(TOKEN, post(token));
    routes.with_state(Arc::new(Flow { provider, daemon }))
}

/// The same routes of a daemon without a provider.
pub fn router_without_provider() -> Router {
    let absent =
        || async { (StatusCode::NOT_FOUND, "there is no single sign-on here: start the daemon with --oidc-file\n") };
    Router::new().route(BEGIN, get(absent)).route(CALLBACK, get(absent)).route(TOKEN, post(absent))
}

async fn begin(
    State(flow): State<Arc<Flow>>,
    Extension(remote): Extension<Remote>,
    headers: HeaderMap,
    Query(asked): Query<Begin>,
) -> Response {
    flow.begin(asked, remote, &headers).await.unwrap_or_else(|fault| flow.refusal(&fault))
}

async fn callback(
    State(flow): State<Arc<Flow>>,
    Extension(remote): Extension<Remote>,
    headers: HeaderMap,
    Query(given): Query<Callback>,
) -> Response {
    match flow.finish(given, remote, &headers).await {
        Ok(response) => response,
        Err(fault) => {
            flow.daemon.record_refusal(&fault, remote).await;
            flow.refusal(&fault)
        }
    }
}

async fn token(
    State(flow): State<Arc<Flow>>,
    Extension(remote): Extension<Remote>,
    headers: HeaderMap,
    Json(Exchange { code, verifier }): Json<Exchange>,
) -> Response {
    let login = async {
        let (subject, id_token) = flow.provider.exchange(redirect_url(remote, &headers)?, code, verifier).await?;
        Ok::<_, Fault>(Login { name: subject.name.clone(), token: flow.daemon.issue(subject, id_token, remote).await? })
    };
    match login.await {
        Ok(login) => ([(header::CACHE_CONTROL, "no-store")], Json(login)).into_response(),
        Err(fault) => {
            flow.daemon.record_refusal(&fault, remote).await;
            (status_of(fault.class), Json(fault)).into_response()
        }
    }
}

impl Flow {
    async fn begin(&self, asked: Begin, remote: Remote, headers: &HeaderMap) -> Result<Response, Fault> {
        let (state, challenge, rest) = match asked.port {
            Some(port) => (asked.state, asked.challenge, vec![("port", port.to_string())]),
            None => {
                let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
                let rest = vec![("verifier", verifier.into_secret()), ("back", asked.back)];
                (CsrfToken::new_random().into_secret(), challenge.as_str().to_owned(), rest)
            }
        };
        let url = self.provider.authorization_url(redirect_url(remote, headers)?, &state, &challenge).await?;
        let pending =
            form_urlencoded::Serializer::new(String::new()).append_pair("state", &state).extend_pairs(rest).finish();
        let (name, secure) = (cookie_name(headers, COOKIE), if is_secure(remote, headers) { "; Secure" } else { "" });
        // Lax, because the browser comes back from another site.
        let cookie = format!("{name}={pending}; Path=/; Max-Age={LIMIT_S}; HttpOnly; SameSite=Lax{secure}");
        Ok(([(header::SET_COOKIE, cookie)], Redirect::to(url.as_str())).into_response())
    }

    async fn finish(&self, given: Callback, remote: Remote, headers: &HeaderMap) -> Result<Response, Fault> {
        let field = |pending: &str, key: &str| {
            form_urlencoded::parse(pending.as_bytes())
                .find(|(name, _)| name == key)
                .map(|(_, value)| value.into_owned())
        };
        if let Some(error) = given.error {
            return Err(refused(format!("the provider has refused the sign-on: {}", one_line(&error))));
        }
        // Without the cookie, another site could sign a visitor in as a user of its own.
        let mut cookies = cookie_values(headers, COOKIE).into_iter();
        let pending = cookies.find(|pending| field(pending, "state").as_ref() == Some(&given.state));
        let pending =
            pending.ok_or_else(|| refused("this browser has not begun that sign-on, or it is too old: begin again"))?;
        if let Some(port) = field(pending, "port").and_then(|port| port.parse::<u16>().ok()) {
            let pairs = [("code", &given.code), ("state", &given.state)];
            let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
            return Ok(Redirect::to(&format!("http://127.0.0.1:{port}/?{query}")).into_response());
        }
        let verifier = field(pending, "verifier").unwrap_or_default();
        let (subject, _) = self.provider.exchange(redirect_url(remote, headers)?, given.code, verifier).await?;
        let cookie = self.daemon.begin_session(subject, remote, headers).await?;
        let back = field(pending, "back").unwrap_or_default();
        // After a redirect the browser would still be on its way from another site, and keep a strict cookie to itself.
        let refresh = format!("0; url={}{}", prefix(headers).unwrap_or_default(), self.daemon.landing(&back));
        let page = "<!doctype html><title>Signed in</title><p>You are signed in. <a href=\"/\">Go on</a></p>";
        Ok(([(header::SET_COOKIE, cookie), (HeaderName::from_static("refresh"), refresh)], Html(page)).into_response())
    }

    fn refusal(&self, fault: &Fault) -> Response {
        (status_of(fault.class), Html(self.daemon.form(&fault.message))).into_response()
    }
}

/// The daemon answers only to its own names, and the provider only to those that are registered.
fn redirect_url(remote: Remote, headers: &HeaderMap) -> Result<Url, Fault> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let scheme = if is_secure(remote, headers) { "https" } else { "http" };
    let url = Url::parse(&format!("{scheme}://{host}{}{CALLBACK}", prefix(headers).unwrap_or_default()));
    url.map_err(|_| refused("the request names no host"))
}

fn is_secure(remote: Remote, headers: &HeaderMap) -> bool {
    let is_proxied = headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    remote.is_encrypted || is_proxied || is_from_tls(headers)
}
