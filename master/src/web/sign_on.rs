//! What a single sign-on gives at the masters: a token with the user's name, and the role that their groups have. Edge.

mod bearer;

use axum::http::HeaderMap;
use lake_engine_tables::catalog::Groups;
use lake_http::Remote;
use lake_macros::async_impl;
use lake_oidc::web::{BEGIN, Daemon};
use lake_oidc::{Settings, Subject};
use lake_proto::{ErrorClass, Fault};
use lake_security::token::{Role, Token};
use lake_web::pages::{after_sign_in, sign_in};

use crate::gate::cookie;
use crate::master::Master;
use crate::security::Recorded;

#[async_impl]
impl Daemon for Master {
    async fn begin_session(&self, subject: Subject, remote: Remote, headers: &HeaderMap) -> Result<String, Fault> {
        let session = self.security.begin_session(&self.sign_on(subject, remote).await?)?;
        let cookie = cookie(&session, remote, headers).and_then(|cookie| cookie.to_str().map(str::to_owned).ok());
        cookie.ok_or_else(|| Fault::internal("a session makes no cookie"))
    }

    async fn issue(&self, subject: Subject, _: String, remote: Remote) -> Result<String, Fault> {
        Ok(self.sign_on(subject, remote).await?.reveal())
    }

    async fn record_refusal(&self, fault: &Fault, remote: Remote) {
        tracing::warn!(address = %remote.address, error.code = fault.code, "sign-on refused: {fault}");
        let caller = Recorded {
            actor: "nobody".to_owned(),
            origin: remote.address.to_string(),
            object: String::new(),
            is_stranger: true,
        };
        self.security.record_as(BEGIN, caller, &fault.code).await;
    }

    fn form(&self, problem: &str) -> String {
        sign_in(problem, "", Some(BEGIN))
    }

    fn landing<'a>(&self, back: &'a str) -> &'a str {
        after_sign_in(back)
    }
}

impl Master {
    async fn sign_on(&self, subject: Subject, remote: Remote) -> Result<Token, Fault> {
        let role = self.provider.as_ref().and_then(|provider| role(provider.settings(), &subject));
        let sent = subject.describe_roles();
        let Subject { name, roles, issued_at_s, .. } = subject;
        Box::pin(self.set_groups(name.clone(), Groups { roles, issued_at_s })).await?;
        let message = format!(
            "{name} has none of the roles in admin_roles, submit_roles and view_roles, and {sent}: ask an administrator"
        );
        let role = role.ok_or_else(|| Fault::new(ErrorClass::Denied, "sign-on", message))?;
        let token = self.security.create_login(role, name.clone()).await?;
        let caller = Recorded {
            actor: name,
            origin: remote.address.to_string(),
            object: format!("token {}", token.id()),
            is_stranger: false,
        };
        self.security.record_as(BEGIN, caller, "ok").await;
        Ok(token)
    }
}

fn role(settings: &Settings, subject: &Subject) -> Option<Role> {
    let roles = [
        (Role::Admin, &settings.admin_roles),
        (Role::Submit, &settings.submit_roles),
        (Role::View, &settings.view_roles),
    ];
    roles.into_iter().find(|(_, members)| subject.has_any(members)).map(|(role, _)| role)
}
