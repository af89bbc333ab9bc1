//! The end of the code flow that runs in `lake login`. Edge: a port on this host.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use axum::Router;
use axum::extract::Query;
use axum::routing::get;
use lake_proto::{ErrorClass, Fault};
use oauth2::{CsrfToken, PkceCodeChallenge};
use reqwest::header::CONTENT_TYPE;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::provider::http_client;
use crate::refused;
use crate::settings::protected_url;
use crate::web::{BEGIN, Exchange, Login, TOKEN};

const WAIT_LIMIT: Duration = Duration::from_secs(600);

/// Signs on at the pages of a master or a gateway. `show` gets the link that a browser on this host must open.
///
/// # Errors
/// `invalid-job` for a URL without TLS; `unavailable` when nobody answers there; `denied` as the daemon says, and after ten minutes.
pub async fn log_in(pages: &str, show: impl FnOnce(&str)) -> Result<Login, Fault> {
    protected_url(pages).map_err(|why| Fault::new(ErrorClass::InvalidJob, "config", why))?;
    let (pages, client) = (pages.trim_end_matches('/'), http_client()?);
    let away = |error: reqwest::Error| {
        let why = std::iter::successors(Some::<&dyn std::error::Error>(&error), |error| error.source()).last();
        let message = format!("no answer from {pages}: {}", why.map(ToString::to_string).unwrap_or_default());
        Fault::new(ErrorClass::Unavailable, "sign-on-provider", message)
    };
    let status = client.get(format!("{pages}{BEGIN}")).send().await.map_err(away)?.status();
    if !status.is_redirection() {
        let hint = "expected the pages of a master or gateway with --oidc-file, whose provider answers";
        return Err(refused(format!("{pages} begins no sign-on, and answers {status}: {hint}")));
    }
    let no_port = |error: std::io::Error| Fault::internal(format!("no port for the browser: {error}"));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(no_port)?;
    let port = listener.local_addr().map_err(no_port)?.port();
    let ((challenge, verifier), state) =
        (PkceCodeChallenge::new_random_sha256(), CsrfToken::new_random().into_secret());
    show(&format!("{pages}{BEGIN}?port={port}&state={state}&challenge={}", challenge.as_str()));
    let (sender, mut codes) = mpsc::channel(1);
    let take = move |Query(mut given): Query<BTreeMap<String, String>>| async move {
        let code = given.remove("code").filter(|_| given.get("state") == Some(&state));
        match code.map(|code| sender.try_send(code)) {
            Some(Ok(())) => "You can close this page, and go back to the terminal.",
            _ => "This is not the sign-on that 'lake login' waits for.",
        }
    };
    let server = axum::serve(listener, Router::new().route("/", get(take))).into_future();
    // The server runs during the exchange, so that the browser gets its page.
    let exchange = async {
        let code = timeout(WAIT_LIMIT, codes.recv()).await.ok().flatten();
        let code =
            code.ok_or_else(|| refused("nobody has opened the link within ten minutes: run 'lake login' again"))?;
        let body = serde_json::to_vec(&Exchange { code, verifier: verifier.into_secret() }).unwrap_or_default();
        let request = client.post(format!("{pages}{TOKEN}")).header(CONTENT_TYPE, "application/json").body(body);
        let answer = request.send().await.map_err(away)?.bytes().await.map_err(away)?;
        serde_json::from_slice(&answer).map_err(|_| {
            serde_json::from_slice(&answer).unwrap_or_else(|_| refused(format!("{pages} has answered with no token")))
        })
    };
    tokio::select! {
        login = exchange => login,
        _ = server => Err(Fault::internal("the port for the browser has closed")),
    }
}
