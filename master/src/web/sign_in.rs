//! Signing in with a token, for browsers. Edge.

use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use lake_http::{Remote, caller, opened_page};
use lake_proto::Fault;
use lake_web::api::csrf::token_of_form;
use lake_web::pages::{BACK_FIELD, LINK_FIELD, SIGN_IN_FIELD, after_sign_in, sign_in};

use crate::gate::cookie;
use crate::master::Master;

/// The form.
pub(super) async fn form(State(master): State<Arc<Master>>) -> Html<String> {
    Html(sign_in("Show a token of the cluster.", "", sign_on_path(&master)))
}

/// Answers a token, or the secret of a link, with a session.
pub(super) async fn take(
    State(master): State<Arc<Master>>,
    Extension(remote): Extension<Remote>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let back = token_of_form(&body, BACK_FIELD).unwrap_or_default();
    match session(&master, remote, &headers, &body) {
        Ok(session) => {
            let mut response = Redirect::to(after_sign_in(&back)).into_response();
            if let Some(cookie) = cookie(&session, remote, &headers) {
                response.headers_mut().insert(header::SET_COOKIE, cookie);
            }
            response
        }
        Err(fault) => {
            (StatusCode::UNAUTHORIZED, Html(sign_in(&fault.message, &back, sign_on_path(&master)))).into_response()
        }
    }
}

fn session(master: &Master, remote: Remote, headers: &HeaderMap, body: &[u8]) -> Result<String, Fault> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    // Another site could sign a visitor in under a token of its own.
    caller(headers, host)?;
    if let Some(secret) = token_of_form(body, LINK_FIELD) {
        return master.security.accept_invitation(&secret, remote.is_here);
    }
    let token = token_of_form(body, SIGN_IN_FIELD).unwrap_or_default();
    master.security.begin_session(&token.parse()?)
}

fn sign_on_path(master: &Master) -> Option<&'static str> {
    master.provider.as_ref().map(|_| lake_oidc::web::BEGIN)
}

/// As the pages refuse. A browser that has shown nothing gets the form in the place of the page.
pub(super) fn refusal(
    headers: &HeaderMap,
    uri: &Uri,
    status: StatusCode,
    fault: &Fault,
    sign_on: Option<&str>,
) -> Response {
    let accepted = headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok()).unwrap_or_default();
    if status == StatusCode::UNAUTHORIZED && accepted.contains("text/html") {
        return (status, Html(sign_in(&fault.message, opened_page(headers, uri), sign_on))).into_response();
    }
    super::refusal(uri, status, fault)
}
