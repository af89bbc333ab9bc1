//! People and programs that come by HTTP: with a token, with the session of a browser, or with nothing. Edge.

use lake_proto::host::{now_ms, now_s};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_security::access::Caller;
use lake_security::token::{Role, Token};

use super::keys::no_certificates;
use super::{Access, Admitted, Security, Subject, named, record};

/// What a request shows.
pub(crate) enum Shown {
    Nothing,
    Token(Token),
    /// As [`Security::begin_session`] has made it, or not.
    Session(String),
    /// As [`Security::ticket`] has made it, or not. Only gateways show one.
    Ticket(String),
}

impl Security {
    /// Who this is now. A session that is over is nobody's.
    ///
    /// # Errors
    /// `denied` for a token that does not count, `unavailable` when only the leader can know it.
    pub(crate) fn visitor(&self, shown: &Shown) -> Result<Caller, Fault> {
        let sessions = self.keys.sessions();
        let id = match shown {
            Shown::Nothing => return Ok(Caller::Unknown),
            Shown::Token(token) => return self.holder(token),
            Shown::Session(session) => sessions.and_then(|sessions| sessions.token_id(session, now_s())),
            Shown::Ticket(ticket) => sessions.and_then(|sessions| sessions.ticket_holder(ticket, now_s())),
        };
        let Some(id) = id else { return Ok(Caller::Unknown) };
        let record = self.raft.read(|state| state.security().token(id).map(record)).transpose()?;
        // The token was revoked, and its sessions with it.
        let Some(record) = record else { return Ok(Caller::Unknown) };
        Ok(Caller::Token { id: record.id.clone(), role: record.role_at(now_ms())? })
    }

    /// Whether this visitor may make the request that the table of all calls has under `name`. `subject` is the id in its
    /// path, or the name of a job where that is of schedules.
    ///
    /// # Errors
    /// `denied`, with what is missing.
    pub(crate) fn admit_visitor(&self, name: &str, caller: Caller, subject: Option<&str>) -> Result<Admitted, Fault> {
        let admitted = Admitted::new(named(name), Access::Checked(caller));
        // Clients choose ids of submissions: one may be the name of somebody's job.
        let is_of_schedules = name.contains("/schedules/");
        let checked = self.check(Some(&admitted), None, |state| match is_of_schedules {
            true => Subject::of_schedule(state, subject?, admitted.token_id()),
            false => state.find(subject?).map(Subject::from),
        });
        checked.map_err(over_http)?;
        Ok(admitted)
    }

    /// What tells a gateway who this visitor is; `None` for one without a token.
    pub(crate) fn ticket(&self, visitor: &Admitted) -> Option<String> {
        Some(self.keys.sessions()?.ticket(visitor.token_id()?, now_s()))
    }

    /// A session for the holder of this token.
    ///
    /// # Errors
    /// `denied` for a token that does not count, or may not read pages.
    pub(crate) fn begin_session(&self, token: &Token) -> Result<String, Fault> {
        let Caller::Token { id, role } = self.holder(token)? else { return Err(no_certificates()) };
        if !role.includes(Role::View) {
            let message = format!("pages are for tokens with the role view; this one has the role {role}");
            return Err(Fault::new(ErrorClass::Denied, ErrorCode::Role, message));
        }
        self.session_of(&id)
    }

    /// A secret with which one browser on this host gets a session of the first administrator. `None` where requests need no
    /// token, or that of the administrator is not here.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub(crate) fn invite(&self) -> Result<Option<String>, Fault> {
        let first = self.keys.files.first_token().filter(|token| self.is_required && self.holder(token).is_ok());
        first.map(|token| self.invitation.open(token.id())).transpose()
    }

    /// A session for the browser that shows a secret of [`Self::invite`].
    ///
    /// # Errors
    /// `denied` for any other text, and for a browser elsewhere.
    pub(crate) fn accept_invitation(&self, secret: &str, is_here: bool) -> Result<String, Fault> {
        let id = if is_here { self.invitation.take(secret) } else { None };
        let id = id.ok_or_else(|| {
            let message = "a link to sign in counts once, for an hour, and on the host of the master; show a token, or start \
                           the master again for another link";
            Fault::new(ErrorClass::Denied, "sign-in-link", message)
        })?;
        self.session_of(&id)
    }

    fn session_of(&self, token_id: &str) -> Result<String, Fault> {
        Ok(self.keys.sessions().ok_or_else(no_certificates)?.begin(token_id, now_s()))
    }
}

/// Options of the command line do not help those who come by HTTP.
fn over_http(refusal: Fault) -> Fault {
    if refusal.kind() != ErrorCode::TokenMissing {
        return refusal;
    }
    let message =
        "this request needs a token; send the header 'Authorization: Bearer TOKEN', or sign in with a browser";
    Fault { message: message.to_owned(), ..refusal }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_without_a_token_is_told_of_the_header() {
        let refusal = |code: &str| Fault::new(ErrorClass::Denied, code, "give --token-file");
        assert!(over_http(refusal("token-missing")).message.contains("Authorization: Bearer"));
        assert_eq!(over_http(refusal("role")), refusal("role"));
    }
}
