//! What the refusals of a store mean, by their codes, and what to change. Pure.
//!
//! The client knows their status alone. It takes most of them for failures that may pass, and keeps the rest of the answer
//! to itself: which region a bucket is in, or that a token has expired.

mod azure;
mod google;

use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use lake_proto::store_url::Cloud;

pub(super) use self::azure::batch_refusal;

const MOVED: u16 = 301;
const BAD_REQUEST: u16 = 400;
const UNAUTHORIZED: u16 = 401;
const FORBIDDEN: u16 = 403;
const NOT_FOUND: u16 = 404;
const CONFLICT: u16 = 409;
const NOT_IMPLEMENTED: u16 = 501;

/// Codes of requests that the store refuses again when they are repeated: a bucket that demands encryption or checksums, or
/// takes its requests elsewhere.
const FINAL: [&str; 5] = [
    "InvalidRequest",
    "InvalidArgument",
    "InvalidStorageClass",
    "IncorrectEndpoint",
    "IllegalLocationConstraintException",
];

/// Where the hosts of Azure and Google give tokens.
const HOST_TOKEN_PATHS: [&str; 2] = ["/metadata/identity/oauth2/", "/computeMetadata/"];

/// What was asked.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request<'a> {
    pub cloud: Cloud,
    /// The name of a bucket in S3, else the URL of the store.
    pub bucket: &'a str,
    /// The region that it was signed for.
    pub region: &'a str,
    pub method: &'a str,
    /// Path and query.
    pub target: &'a str,
    /// Whether it writes only where nothing is.
    pub is_create: bool,
}

impl<'a> Request<'a> {
    fn path(&self) -> &'a str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Whether it goes to a login server or to the host, and not to the store.
    fn is_for_token(&self) -> bool {
        (self.method == "POST" && self.path().contains("/oauth2/"))
            || HOST_TOKEN_PATHS.iter().any(|path| self.path().starts_with(path))
    }
}

/// What came back.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Answer<'a> {
    pub status: u16,
    /// The bucket's region, in a header.
    pub region: Option<&'a str>,
    /// Where the requests belong, in a header.
    pub location: Option<&'a str>,
    /// Azure's code, in a header.
    pub code: Option<&'a str>,
    /// Empty for HEAD.
    pub body: &'a str,
}

/// What to do about a refusal.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// A repeat gets the same answer.
    Final(EngineError),
    /// The same request may work after a pause.
    Passing(EngineError),
}

/// Whether answers of this status can be refusals of which more is known than their status.
pub(super) const fn is_telling(status: u16) -> bool {
    matches!(status, MOVED | BAD_REQUEST | UNAUTHORIZED | FORBIDDEN | NOT_FOUND | CONFLICT | NOT_IMPLEMENTED)
}

/// The refusal in an answer; `None` for one whose status says enough.
pub(super) fn refusal(request: &Request<'_>, answer: &Answer<'_>) -> Option<Refusal> {
    match request.cloud {
        Cloud::S3 => s3_refusal(request, answer),
        Cloud::Azure => azure::refusal(request, answer).map(Refusal::Final),
        Cloud::Google => google::refusal(request, answer).map(Refusal::Final),
    }
}

fn s3_refusal(request: &Request<'_>, answer: &Answer<'_>) -> Option<Refusal> {
    let Request { bucket, .. } = request;
    let denied = |why: &str| Some(Refusal::Final(EngineError::new(ErrorClass::Denied, "store-denied", why)));
    let keys = format!("the keys for bucket '{bucket}'");
    match (answer.status, element(answer.body, "Code").unwrap_or_default()) {
        // Without objects the list is empty: only the bucket can be missing.
        (NOT_FOUND, _) if is_listing(request.method, request.target) => Some(Refusal::Final(missing(bucket))),
        (BAD_REQUEST, "InvalidBucketName") => Some(Refusal::Final(invalid_name(bucket))),
        (BAD_REQUEST | FORBIDDEN, "ExpiredToken" | "TokenRefreshRequired") => {
            denied(&format!("{keys} have expired; get new ones: access_key_id, secret_access_key and session_token"))
        }
        (BAD_REQUEST | FORBIDDEN, "InvalidToken") => denied(&format!(
            "the store does not know the session token of {keys}; access_key_id, secret_access_key and session_token must \
             come from one issue, and keys that do not expire have no token"
        )),
        (BAD_REQUEST | FORBIDDEN, "InvalidAccessKeyId") => denied(&format!(
            "the store does not know the access key for bucket '{bucket}'; check access_key_id, and that endpoint names \
             the store that has issued it"
        )),
        (BAD_REQUEST | FORBIDDEN, "SignatureDoesNotMatch") => denied(&format!(
            "the secret key for bucket '{bucket}' does not belong to its access key; check secret_access_key"
        )),
        (BAD_REQUEST | FORBIDDEN, "RequestTimeTooSkewed") => {
            denied("the clocks of this host and of the store differ by too much; set the clock of this host")
        }
        // For other requests the client knows what this status means.
        (FORBIDDEN, _) if is_listing(request.method, request.target) => {
            denied(&format!("{keys} may not list this folder; allow s3:ListBucket for its prefix"))
        }
        (MOVED, _) | (BAD_REQUEST, "AuthorizationHeaderMalformed") => Some(Refusal::Final(elsewhere(request, answer))),
        (FORBIDDEN, "InvalidObjectState") => Some(Refusal::Final(archived(request, answer))),
        (BAD_REQUEST, code) if FINAL.contains(&code) || code.starts_with("KMS.") => {
            let said = element(answer.body, "Message").unwrap_or("no reason given");
            let why = format!("the store refuses {} of '{}' ({code}): {said}", request.method, request.path());
            Some(Refusal::Final(EngineError::invalid(ErrorCode::Storage, why)))
        }
        // HEAD has no room for a code.
        (BAD_REQUEST, "") if request.method == "HEAD" => match answer.region {
            Some(region) if region != request.region => Some(Refusal::Final(elsewhere(request, answer))),
            _ => denied(&format!(
                "the store refuses {keys} without a reason; check whether they have expired, and whether its endpoint is \
                 https:// rather than http://"
            )),
        },
        (CONFLICT, "ConditionalRequestConflict" | "OperationAborted") => {
            let path = request.path();
            let why = format!("the store takes no write of '{path}', because of another one that has not ended");
            Some(Refusal::Passing(EngineError::unavailable(ErrorCode::Store, why)))
        }
        (NOT_IMPLEMENTED, "NotImplemented") if request.is_create => Some(Refusal::Final(EngineError::invalid(
            ErrorCode::StoreUnsafe,
            format!(
                "the store of bucket '{bucket}' does not know If-None-Match, so concurrent Delta commits could overwrite \
                 each other; use a store that supports conditional writes, or set single_writer = true in [storage]"
            ),
        ))),
        _ => None,
    }
}

/// `not-found`: there is no such bucket.
pub(super) fn missing(bucket: &str) -> EngineError {
    let kind = if Cloud::from_url(bucket) == Some(Cloud::Azure) { "container" } else { "bucket" };
    EngineError::not_found(
        "object-not-found",
        format!("there is no {kind} '{bucket}'; create it, or correct the URL or the endpoint of its [storage]"),
    )
}

/// `invalid-job`: the store has no bucket of such a name, and never will.
fn invalid_name(bucket: &str) -> EngineError {
    let rule = "expected 3 to 63 small letters, digits, '-' and '.'";
    EngineError::invalid("url-bucket", format!("the store refuses '{bucket}' as the name of a bucket: {rule}"))
}

/// `invalid-job`: the bucket is in another region, or behind another endpoint.
fn elsewhere(request: &Request<'_>, answer: &Answer<'_>) -> EngineError {
    let Request { bucket, region: asked, .. } = request;
    let section = format!("[storage.\"s3://{bucket}\"]");
    let region = element(answer.body, "Region").or(answer.region).filter(|region| !region.is_empty());
    let endpoint = element(answer.body, "Endpoint").or(answer.location);
    let why = match (region, endpoint) {
        (Some(region), _) if region != *asked => format!(
            "bucket '{bucket}' is in region '{region}', not in '{asked}'; set region = \"{region}\" in {section}, or \
             AWS_REGION where the job runs"
        ),
        (_, Some(endpoint)) => {
            format!("bucket '{bucket}' is served at '{endpoint}'; correct endpoint and region in {section}")
        }
        _ => {
            let said = element(answer.body, "Message").unwrap_or("another region or endpoint is responsible");
            format!("the store refuses requests for bucket '{bucket}': {said}; check endpoint and region in {section}")
        }
    };
    EngineError::invalid(ErrorCode::Storage, why)
}

/// `invalid-job`: the object is in an archive, from which it has to be fetched first.
fn archived(request: &Request<'_>, answer: &Answer<'_>) -> EngineError {
    let (path, class) = (request.path(), element(answer.body, "StorageClass").unwrap_or("an archive"));
    let why = format!("object '{path}' cannot be read, because it is in {class}; restore it, or choose other files");
    EngineError::invalid(ErrorCode::Storage, why)
}

/// The text of an element of an answer in XML.
fn element<'a>(body: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(text, _)| text.trim())
}

/// Whether it is asked which objects there are.
pub(super) fn is_listing(method: &str, target: &str) -> bool {
    let query = target.split_once('?').map(|(_, query)| query);
    method == "GET"
        && query.is_some_and(|query| query.split('&').any(|pair| matches!(pair, "list-type=2" | "comp=list")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASKED: Request<'_> = Request {
        cloud: Cloud::S3,
        bucket: "lakehouse",
        region: "us-east-1",
        method: "PUT",
        target: "/a/b.json",
        is_create: false,
    };

    fn refused(request: Request<'_>, status: u16, body: &str) -> Option<Refusal> {
        refusal(&request, &Answer { status, body, ..Answer::default() })
    }

    /// Class, code and message of an answer that no repeat helps.
    fn ended(request: Request<'_>, answer: Answer<'_>) -> (ErrorClass, String, String) {
        match refusal(&request, &answer) {
            Some(Refusal::Final(error)) => (error.class(), error.code().to_owned(), error.to_string()),
            other => panic!("{answer:?}: {other:?}"),
        }
    }

    #[test]
    fn only_listings_say_whether_a_bucket_is_there() {
        for (method, target, is_missing) in [
            ("GET", "/b?list-type=2&prefix=a%2F", true),
            ("GET", "/b?prefix=list&list-type=2", true),
            ("GET", "/b/key", false),
            ("HEAD", "/b?list-type=2", false),
            ("GET", "/b?uploadId=list-type=2", false),
        ] {
            let refused = refused(Request { method, target, ..ASKED }, 404, "");
            let expected = is_missing.then(|| Refusal::Final(missing("lakehouse")));
            assert_eq!(refused, expected, "{method} {target}");
        }
    }

    #[test]
    fn refused_keys_are_denied_and_the_message_names_the_key_to_change() {
        for (status, code, expected) in [
            (400, "ExpiredToken", "have expired"),
            (403, "ExpiredToken", "have expired"),
            (400, "InvalidToken", "session_token"),
            (403, "InvalidAccessKeyId", "access_key_id"),
            (403, "SignatureDoesNotMatch", "secret_access_key"),
            (403, "RequestTimeTooSkewed", "clock"),
        ] {
            let body = format!("<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>No</Message></Error>");
            let (class, found, message) = ended(ASKED, Answer { status, body: &body, ..Answer::default() });
            assert_eq!((class, found.as_str()), (ErrorClass::Denied, "store-denied"), "{code}");
            assert!(message.contains(expected), "{message}");
        }
        let head = Request { method: "HEAD", ..ASKED };
        assert_eq!(ended(head, Answer { status: 400, ..Answer::default() }).0, ErrorClass::Denied);
    }

    #[test]
    fn a_bucket_elsewhere_is_an_error_of_the_job_that_names_the_right_region() {
        let malformed = "<Error><Code>AuthorizationHeaderMalformed</Code><Message>wrong; expecting 'eu-west-1'</Message>\
                         <Region>eu-west-1</Region></Error>";
        let moved = "<Error><Code>PermanentRedirect</Code><Endpoint>lakehouse.s3.eu-west-1.test</Endpoint></Error>";
        let region = Some("eu-west-1");
        let by_region = "set region = \"eu-west-1\" in [storage.\"s3://lakehouse\"]";
        let head = Request { method: "HEAD", ..ASKED };
        let there = Request { region: "eu-west-1", ..ASKED };
        let location = Some("https://s3.test/lakehouse");
        for (request, answer, expected) in [
            (ASKED, Answer { status: 400, body: malformed, ..Answer::default() }, by_region),
            (ASKED, Answer { status: 301, body: moved, region, ..Answer::default() }, by_region),
            (head, Answer { status: 301, region, ..Answer::default() }, by_region),
            (head, Answer { status: 400, region, ..Answer::default() }, by_region),
            (there, Answer { status: 301, body: moved, region, ..Answer::default() }, "'lakehouse.s3.eu-west-1.test'"),
            (ASKED, Answer { status: 301, location, ..Answer::default() }, "served at 'https://s3.test/lakehouse'"),
            (ASKED, Answer { status: 301, ..Answer::default() }, "check endpoint and region"),
        ] {
            let (class, code, message) = ended(request, answer);
            assert_eq!((class, code.as_str()), (ErrorClass::InvalidJob, "storage"), "{message}");
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_name_that_the_store_refuses_and_conditions_that_it_does_not_know_are_errors_of_the_job() {
        let body = "<Error><Code> InvalidBucketName</Code></Error>";
        let (class, code, message) = ended(ASKED, Answer { status: 400, body, ..Answer::default() });
        assert_eq!((class, code.as_str()), (ErrorClass::InvalidJob, "url-bucket"), "{message}");
        let body = "<Error><Code>NotImplemented</Code></Error>";
        let create = Request { is_create: true, ..ASKED };
        let (class, code, message) = ended(create, Answer { status: 501, body, ..Answer::default() });
        assert_eq!((class, code.as_str()), (ErrorClass::InvalidJob, "store-unsafe"), "{message}");
        assert_eq!(refused(ASKED, 501, body), None);
    }

    #[test]
    fn what_a_store_never_takes_or_has_archived_is_said_in_its_words() {
        for (status, body, expected) in [
            (
                400,
                "<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required</Message></Error>",
                "refuses PUT of '/a/b.json' (InvalidRequest): Content-MD5 is required",
            ),
            (400, "<Error><Code>KMS.DisabledException</Code><Message>key x</Message></Error>", "key x"),
            (
                403,
                "<Error><Code>InvalidObjectState</Code><StorageClass>GLACIER</StorageClass></Error>",
                "'/a/b.json' cannot be read, because it is in GLACIER; restore it",
            ),
        ] {
            let (class, code, message) = ended(ASKED, Answer { status, body, ..Answer::default() });
            assert_eq!((class, code.as_str()), (ErrorClass::InvalidJob, "storage"), "{message}");
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_conflict_with_another_write_may_pass_and_one_with_an_object_is_an_answer() {
        let body = "<Error><Code>ConditionalRequestConflict</Code></Error>";
        let Some(Refusal::Passing(error)) = refused(ASKED, 409, body) else { panic!("it is final, or unknown") };
        assert_eq!(error.class(), ErrorClass::Unavailable);
        assert!(error.to_string().contains("'/a/b.json'"), "{error}");
        for (status, body) in [
            (409, "<Error><Code>ObjectAlreadyExists</Code></Error>"),
            (409, ""),
            (403, "<Error><Code>AccessDenied</Code></Error>"),
            (400, "<Error><Code>RequestTimeout</Code></Error>"),
            (400, ""),
            (404, "<Error><Code>NoSuchKey</Code></Error>"),
        ] {
            assert_eq!(refused(ASKED, status, body), None, "{status} {body}");
        }
    }
}
