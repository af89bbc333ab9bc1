//! Whether a call is allowed. Pure: one function for every call of every port.

use lake_proto::{ErrorClass, ErrorCode, Fault};

use crate::calls::{Rule, rule};
use crate::identity::{Identity, Kind};
use crate::token::Role;

/// Who makes a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// Has neither a certificate nor a token.
    Unknown,
    /// The holder of a token that counts now.
    Token {
        /// The token's id.
        id: String,
        /// By the masters' record.
        role: Role,
    },
    /// A process with a certificate of this cluster.
    Process(Identity),
}

/// What is called.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    /// As in [`crate::calls::TABLE`].
    pub name: &'a str,
    /// The process that the message speaks for, when it names one.
    pub speaker: Option<&'a Identity>,
}

/// What the masters have agreed on that matters to one call.
#[derive(Debug, Clone, Copy, Default)]
pub struct State<'a> {
    /// The process in the caller's certificate belongs to the cluster now: a master of the group, a worker that may take
    /// part, the present launch of a driver.
    pub has_caller: bool,
    /// Id of the token that submitted the application that the call is about.
    pub submitter: Option<&'a str>,
    /// The application's driver runs in the process of its submitter, which has no certificate.
    pub is_client_mode: bool,
}

/// Whether `caller` may make this call.
///
/// # Errors
/// `denied`, with what is missing.
pub fn allowed(caller: &Caller, call: Call<'_>, state: State<'_>) -> Result<(), Fault> {
    let Some(rule) = rule(call.name) else {
        return Err(Fault::new(
            ErrorClass::Denied,
            "call",
            format!("{} is no call that this cluster knows", call.name),
        ));
    };
    if rule == Rule::Anyone {
        return Ok(());
    }
    match caller {
        Caller::Unknown => Err(Fault::new(
            ErrorClass::Denied,
            ErrorCode::TokenMissing,
            format!("{} needs a token; give --token-file, LAKE_TOKEN_FILE or LAKE_TOKEN", call.name),
        )),
        Caller::Token { id, role } => token_may(rule, id, *role, call, state),
        Caller::Process(_) if !state.has_caller => Err(Fault::new(
            ErrorClass::Denied,
            "identity",
            "this process does not belong to the cluster any more; let it join again with a token",
        )),
        Caller::Process(identity) => process_may(rule, identity, call),
    }
}

fn token_may(rule: Rule, id: &str, role: Role, call: Call<'_>, state: State<'_>) -> Result<(), Fault> {
    let is_submitter = state.submitter == Some(id);
    let needed = match rule {
        Rule::Anyone => return Ok(()),
        Rule::Role(needed) => needed,
        Rule::Submitter if is_submitter => Role::Submit,
        Rule::Submitter if role == Role::Submit => {
            let message = "another token has submitted this application or registered this schedule; use that one, or one \
                           with the role admin";
            return Err(Fault::new(ErrorClass::Denied, "not-owner", message));
        }
        Rule::Submitter => Role::Admin,
        Rule::Itself if state.is_client_mode && is_submitter => Role::Submit,
        Rule::Itself | Rule::Member | Rule::Masters | Rule::Readers => {
            let message = format!("{} is for processes of the cluster, not for tokens", call.name);
            return Err(Fault::new(ErrorClass::Denied, "identity", message));
        }
    };
    if role.includes(needed) {
        return Ok(());
    }
    let message = format!("{} needs a token with the role {needed}; this one has the role {role}", call.name);
    Err(Fault::new(ErrorClass::Denied, ErrorCode::Role, message))
}

fn process_may(rule: Rule, identity: &Identity, call: Call<'_>) -> Result<(), Fault> {
    let kind = identity.kind();
    let is_allowed = match rule {
        Rule::Anyone | Rule::Member => true,
        Rule::Role(_) | Rule::Submitter | Rule::Masters => kind == Kind::Master,
        Rule::Itself => call.speaker == Some(identity),
        Rule::Readers => matches!(kind, Kind::Worker | Kind::Driver),
    };
    if is_allowed {
        return Ok(());
    }
    let message = match call.speaker {
        Some(speaker) => format!("{identity} may not call {} for {speaker}", call.name),
        None => format!("{identity} may not call {}", call.name),
    };
    Err(Fault::new(ErrorClass::Denied, "identity", message))
}

#[cfg(test)]
mod tests;
