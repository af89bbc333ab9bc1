//! What the refusals of Google Cloud Storage and of its login server mean. Pure.

use lake_engine_base::EngineError;

use super::{Answer, BAD_REQUEST, FORBIDDEN, NOT_FOUND, Request, UNAUTHORIZED, element, is_listing};
use crate::options::{denied, unusable};

/// The refusal in an answer that no repeat changes; `None` for one whose status says enough.
pub(super) fn refusal(request: &Request<'_>, answer: &Answer<'_>) -> Option<EngineError> {
    let (root, method, path) = (request.bucket, request.method, request.path().replace("%2F", "/"));
    if request.is_for_token() {
        return Some(denied(format!(
            "Google gives no token for '{root}'; run `gcloud auth application-default login` again, or give the instance a \
             service account"
        )));
    }
    let code = element(answer.body, "Code").unwrap_or_default();
    let said = element(answer.body, "Details").or_else(|| element(answer.body, "Message")).unwrap_or("no reason given");
    Some(match (answer.status, code) {
        (NOT_FOUND, _) if code == "NoSuchBucket" || is_listing(method, request.target) => super::missing(root),
        (UNAUTHORIZED, _) => denied(format!(
            "Google does not accept the credentials for '{root}'; check that the key of the service account exists and is \
             enabled, and the clock of this host"
        )),
        (FORBIDDEN, _) => denied(format!(
            "Google refuses {method} of '{path}' in '{root}': {said}; the account needs the role Storage Object User"
        )),
        (BAD_REQUEST, "" | "RequestTimeout" | "BadDigest") => return None,
        (BAD_REQUEST, _) => unusable(format!("Google refuses {method} of '{path}' in '{root}' ({code}): {said}")),
        _ => return None,
    })
}
