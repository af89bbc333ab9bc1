//! A call that may reach its service, with its caller. Pure.

use std::sync::{Arc, OnceLock};

use lake_security::access::Caller;
use lake_security::identity::Identity;
use tonic::{Extensions, Request};

/// In which a master passes on who has submitted something to it by HTTP.
pub(crate) const SUBMITTER_HEADER: &str = "lake-submitter";

/// Services find it in the extensions of their request.
#[derive(Debug, Clone)]
pub(crate) struct Admitted {
    pub(super) name: &'static str,
    pub(super) caller: Access,
    /// What the call is about, for the audit log. Clones have the same.
    object: Arc<OnceLock<String>>,
}

#[derive(Debug, Clone)]
pub(super) enum Access {
    /// Came without TLS, or with nothing to show, to a master that takes such calls.
    Open,
    Checked(Caller),
}

impl Admitted {
    pub(super) fn new(name: &'static str, caller: Access) -> Self {
        Self { name, caller, object: Arc::default() }
    }

    /// Whether it came with a token of the role admin.
    pub(crate) const fn is_administrator(&self) -> bool {
        matches!(self.caller, Access::Checked(Caller::Token { role: lake_security::token::Role::Admin, .. }))
    }

    /// Id of the token that the call came with.
    pub(crate) fn token_id(&self) -> Option<&str> {
        match &self.caller {
            Access::Checked(Caller::Token { id, .. }) => Some(id),
            Access::Checked(Caller::Unknown | Caller::Process(_)) | Access::Open => None,
        }
    }

    /// Id of the token that submits: that of the call, or, when another master passes it on, that of its visitor.
    pub(crate) fn submitter<T>(request: &Request<T>) -> Option<String> {
        let admitted = request.extensions().get::<Self>()?;
        let passed_on = match admitted.caller {
            Access::Checked(Caller::Process(Identity::Master(_))) => request.metadata().get(SUBMITTER_HEADER),
            _ => None,
        };
        let passed_on = passed_on.and_then(|token| token.to_str().ok());
        admitted.token_id().or(passed_on).map(str::to_owned)
    }

    /// Whether a worker calls, with its certificate.
    pub(crate) const fn is_worker(&self) -> bool {
        matches!(self.caller, Access::Checked(Caller::Process(Identity::Worker(_))))
    }

    /// Whether a driver calls, with its certificate.
    pub(crate) const fn is_driver(&self) -> bool {
        matches!(self.caller, Access::Checked(Caller::Process(Identity::Driver { .. })))
    }

    /// Whether nothing protects the call.
    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.caller, Access::Open)
    }

    /// The call in the table of all calls.
    pub(crate) const fn name(&self) -> &'static str {
        self.name
    }

    /// Who calls, for the audit log.
    pub(crate) fn actor(&self) -> String {
        match &self.caller {
            Access::Checked(Caller::Token { id, .. }) => format!("token {id}"),
            Access::Checked(Caller::Process(identity)) => identity.to_string(),
            Access::Checked(Caller::Unknown) | Access::Open => "nobody".to_owned(),
        }
    }

    /// Remembers what the call with these extensions is about. The first word counts.
    pub(crate) fn is_about(extensions: &Extensions, object: &str) {
        if let Some(admitted) = extensions.get::<Self>() {
            admitted.concerns(object);
        }
    }

    /// As [`Self::is_about`], of this call.
    pub(crate) fn concerns(&self, object: &str) {
        let _ = self.object.set(object.to_owned());
    }

    /// What the call is about; empty when no service has said so.
    pub(crate) fn object(&self) -> String {
        self.object.get().cloned().unwrap_or_default()
    }
}
