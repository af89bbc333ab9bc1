//! What the refusals of Azure and of its login server mean. Pure.
//!
//! Their messages are not repeated: that of a refused signature has what was signed.

use lake_engine_base::EngineError;

use super::{Answer, BAD_REQUEST, CONFLICT, FORBIDDEN, NOT_FOUND, Request, UNAUTHORIZED, element};
use crate::options::{denied, unusable};

/// The refusal in an answer that no repeat changes; `None` for one whose status says enough.
pub(super) fn refusal(request: &Request<'_>, answer: &Answer<'_>) -> Option<EngineError> {
    let (root, method, path) = (request.bucket, request.method, request.path());
    if request.is_for_token() {
        let code = answer.body.split_once("AADSTS").map_or("", |(_, rest)| rest);
        let digits: String = code.chars().take_while(char::is_ascii_digit).collect();
        let code = if digits.is_empty() { answer.status.to_string() } else { format!("AADSTS{digits}") };
        return Some(denied(format!(
            "Azure gives no token for '{root}' ({code}); check tenant_id, client_id, and that client_secret has not expired"
        )));
    }
    let code = answer.code.or_else(|| element(answer.body, "Code")).unwrap_or_default();
    Some(match (answer.status, code) {
        (NOT_FOUND, "ContainerNotFound") => super::missing(root),
        (UNAUTHORIZED, _) | (FORBIDDEN, "AuthenticationFailed") => denied(format!(
            "Azure does not accept the credentials for '{root}' ({code}); check that they are for this account and have not \
             expired, and the clock of this host"
        )),
        (FORBIDDEN, "AuthorizationFailure") => denied(format!(
            "Azure does not let this host use '{root}' ({code}); check the network rules of the account, and the scope of \
             sas_token"
        )),
        (FORBIDDEN, _) => denied(format!(
            "Azure refuses {method} of '{path}' in '{root}' ({code}); give the identity the role Storage Blob Data \
             Contributor, or sas_token the permissions racwdl"
        )),
        // The answers to a create or to a block list that has lost a race.
        (CONFLICT, "" | "BlobAlreadyExists" | "PathAlreadyExists") | (BAD_REQUEST, "" | "InvalidBlockList") => {
            return None;
        }
        (CONFLICT, "BlobArchived" | "BlobBeingRehydrated") => unusable(format!(
            "object '{path}' cannot be read, because it is in the archive tier; rehydrate it, or choose other files"
        )),
        // The client would take any other 409 for an object that exists.
        (BAD_REQUEST | CONFLICT, _) => unusable(format!(
            "Azure refuses {method} of '{path}' in '{root}' ({code}); check the policies and leases of the container"
        )),
        _ => return None,
    })
}

/// The refusal among the answers to a batch of deletes, which the client would take for a failure that may pass.
pub(crate) fn batch_refusal(request: &Request<'_>, body: &str) -> Option<EngineError> {
    body.split("HTTP/1.1 ").skip(1).find_map(|part| {
        let status = part.get(..3)?.parse().ok().filter(|status| *status != NOT_FOUND)?;
        let code = part.lines().find_map(|line| line.strip_prefix("x-ms-error-code:")).map(str::trim);
        refusal(&Request { method: "DELETE", ..*request }, &Answer { status, code, ..Answer::default() })
    })
}
