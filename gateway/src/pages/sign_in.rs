//! Signing in with a password, or by single sign-on. Edge.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use lake_gateway_base::credentials::Credentials;
use lake_gateway_base::login::{Proof, Users};
use lake_http::{Remote, caller, is_from_tls};
use lake_macros::async_impl;
use lake_oidc::Subject;
use lake_oidc::web::{BEGIN, Daemon};
use lake_proto::Fault;
use lake_web::pages::after_sign_in;
use lake_web::pages::gateway::{self as page, route};
use serde::Deserialize;

use super::{Pages, host};

pub(super) const INVITATION: &str = "Sign in as a user of the gateway.";

#[derive(Deserialize)]
pub(super) struct SignIn {
    user: String,
    password: String,
    /// The page that was asked for.
    #[serde(default)]
    back: String,
}

pub(super) async fn show(State(pages): State<Arc<Pages>>) -> Html<String> {
    Html(pages.sign_in_page(INVITATION, ""))
}

pub(super) async fn take(
    State(pages): State<Arc<Pages>>,
    Extension(remote): Extension<Remote>,
    headers: HeaderMap,
    Form(SignIn { user: name, password, back }): Form<SignIn>,
) -> Response {
    // Another site could sign a visitor in as a user of its own.
    if let Err(fault) = caller(&headers, host(&headers)) {
        return pages.refuse_sign_in(&fault.message, "");
    }
    let Some(users) = &pages.users else { return Redirect::to(route::EDITOR).into_response() };
    match users.prove(Credentials { name, password }, Some(remote.address)).await {
        Ok(Some(proof)) => {
            let cookie = pages.begin_visit(users, proof, remote, &headers);
            ([(header::SET_COOKIE, cookie)], Redirect::to(after_sign_in(&back))).into_response()
        }
        Ok(None) => pages.refuse_sign_in("There is no such user, or the password is another one.", &back),
        Err(problem) => pages.refuse_sign_in(&problem.message, &back),
    }
}

impl Pages {
    pub(super) fn refuse_sign_in(&self, problem: &str, back: &str) -> Response {
        (StatusCode::UNAUTHORIZED, Html(self.sign_in_page(problem, back))).into_response()
    }

    fn sign_in_page(&self, problem: &str, back: &str) -> String {
        page::sign_in(problem, back, self.users.as_ref().and_then(Users::provider).map(|_| BEGIN))
    }

    /// The cookie of a new visit.
    fn begin_visit(&self, users: &Users, proof: Proof, remote: Remote, headers: &HeaderMap) -> String {
        users.record_login(&users.caller(&proof, Some(remote.address)));
        let cookie = self.visits.begin(proof.for_connection(), headers);
        if remote.is_encrypted || is_from_tls(headers) { format!("{cookie}; Secure") } else { cookie }
    }
}

#[async_impl]
impl Daemon for Pages {
    async fn begin_session(&self, subject: Subject, remote: Remote, headers: &HeaderMap) -> Result<String, Fault> {
        let users = self.users.as_ref().ok_or_else(|| Fault::internal("a sign-on without a provider"))?;
        Ok(self.begin_visit(users, users.admit(subject).await?, remote, headers))
    }

    async fn issue(&self, _: Subject, id_token: String, _: Remote) -> Result<String, Fault> {
        Ok(id_token)
    }

    async fn record_refusal(&self, fault: &Fault, remote: Remote) {
        self.users.iter().for_each(|users| users.record_refusal("", Some(remote.address), fault));
    }

    fn form(&self, problem: &str) -> String {
        self.sign_in_page(problem, "")
    }

    fn landing<'a>(&self, back: &'a str) -> &'a str {
        after_sign_in(back)
    }
}
