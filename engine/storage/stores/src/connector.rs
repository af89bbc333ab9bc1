//! The HTTP client below the client of a bucket. Answers are looked at where they pass: the client above keeps what they
//! say to itself, and would try again what no repeat helps. Edge; `answers` has what they mean.

use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use lake_proto::host::this_process;
use lake_proto::store_url::Cloud;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
    ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::StatusCode;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{CertificateError, Error as TlsError};

use super::answers::{Answer, Refusal, Request, batch_refusal, is_listing, is_telling, refusal};
use super::keys;
use super::tls::{self, Trust};

/// Where a host of Amazon's tells the keys of its role.
const ROLE_PATHS: [&str; 2] = ["/latest/api/token", "/latest/meta-data/iam/"];

/// Makes the HTTP clients of one bucket's store: the one for its objects, and one for keys where they are asked for.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    cloud: Cloud,
    bucket: String,
    region: String,
    /// Trusted besides the authorities of the system.
    bundle: Vec<CertificateDer<'static>>,
}

impl Connector {
    /// For a bucket in S3.
    pub(super) fn new(bucket: &str, region: &str) -> Self {
        Self { cloud: Cloud::S3, bucket: bucket.to_owned(), region: region.to_owned(), bundle: Vec::new() }
    }

    /// For the store with this URL in a cloud whose requests name no region.
    pub(super) fn for_cloud(cloud: Cloud, root: &str) -> Self {
        Self { cloud, bucket: root.to_owned(), region: String::new(), bundle: Vec::new() }
    }

    pub(super) fn with_bundle(self, bundle: Vec<CertificateDer<'static>>) -> Self {
        Self { bundle, ..self }
    }

    fn watched(&self, inner: HttpClient) -> Watched {
        Watched { inner, store: self.clone(), has_answered: AtomicBool::new(false) }
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = if self.bundle.is_empty() {
            ReqwestConnector::default().connect(options)?
        } else {
            client_trusting(&self.bundle, options)
                .map_err(|why| object_store::Error::Generic { store: "S3", source: why.into() })?
        };
        Ok(HttpClient::new(self.watched(client)))
    }
}

#[derive(Debug)]
struct Watched {
    inner: HttpClient,
    store: Connector,
    has_answered: AtomicBool,
}

#[async_trait]
impl HttpService for Watched {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let method = request.method().as_str().to_owned();
        let target = request.uri().path_and_query().map(ToString::to_string).unwrap_or_default();
        let is_create = request.headers().contains_key("if-none-match");
        if let Some(error) = keys::refusal(request.uri().path()) {
            return Err(HttpError::new(HttpErrorKind::Unknown, error));
        }
        let mut response = match self.inner.execute(request).await {
            Ok(response) => response,
            Err(error) => return Err(self.unanswered(&target, error)),
        };
        self.has_answered.store(true, Ordering::Relaxed);
        let status = response.status().as_u16();
        // So answer Amazon's hosts that have no role, and those of others, which have something else at this address.
        if matches!(status, 400 | 404 | 405) && is_for_role(&target) {
            return Err(self.no_keys());
        }
        let is_list = response.status().is_success() && is_listing(&method, &target);
        let is_batch = status == 202 && target.contains("comp=batch");
        if matches!(method.as_str(), "HEAD" | "GET") && is_directory(&response) {
            *response.status_mut() = StatusCode::NOT_FOUND;
        }
        if !is_list && !is_batch && !is_telling(status) {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let body = body.bytes().await?;
        let text = std::str::from_utf8(&body).unwrap_or_default();
        if is_list {
            let files = keys::without_folder_markers(text);
            let marked = keys::with_marks(files.as_deref().unwrap_or(text)).or(files).map(HttpResponseBody::from);
            return Ok(HttpResponse::from_parts(head, marked.unwrap_or_else(|| body.into())));
        }
        let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
        let (location, code) = (header("location"), header("x-ms-error-code"));
        let answer = Answer { status, region: header("x-amz-bucket-region"), location, code, body: text };
        let Connector { cloud, bucket, region, .. } = &self.store;
        let request = Request { cloud: *cloud, bucket, region, method: &method, target: &target, is_create };
        let refused =
            if is_batch { batch_refusal(&request, text).map(Refusal::Final) } else { refusal(&request, &answer) };
        match refused {
            // Of these kinds are failures that are not tried again, and those that always are.
            Some(Refusal::Final(error)) => Err(HttpError::new(HttpErrorKind::Unknown, error)),
            Some(Refusal::Passing(error)) => Err(HttpError::new(HttpErrorKind::Request, error)),
            None => Ok(HttpResponse::from_parts(head, HttpResponseBody::from(body))),
        }
    }
}

impl Watched {
    /// Without keys the client asks the host for those of its role. Nobody answers that outside of Amazon: no repeat
    /// helps, and what is missing are the keys.
    fn unanswered(&self, target: &str, error: HttpError) -> HttpError {
        if let Some(refused) = tls::find_error(&error).and_then(|error| without_tls(error, self.store.cloud)) {
            return HttpError::new(HttpErrorKind::Unknown, refused.within(format!("bucket '{}'", self.store.bucket)));
        }
        if is_for_role(target) && !self.has_answered.load(Ordering::Relaxed) { self.no_keys() } else { error }
    }

    fn no_keys(&self) -> HttpError {
        let why = format!(
            "there are no keys for bucket '{bucket}': name access_key_id and secret_access_key in \
             [storage.\"s3://{bucket}\"], or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for {process}, or AWS_PROFILE \
             to a profile with keys; `aws configure export-credentials --format env` gives those of a role or single sign-on",
            bucket = self.store.bucket,
            process = this_process(),
        );
        HttpError::new(HttpErrorKind::Unknown, EngineError::new(ErrorClass::Denied, "store-denied", why))
    }
}

/// Azure's accounts with a hierarchical namespace answer for a directory as for an empty file.
fn is_directory(response: &HttpResponse) -> bool {
    let has = |name: &str, value: &str| response.headers().get(name).is_some_and(|found| found == value);
    has("x-ms-meta-hdi_isfolder", "true") || has("x-ms-resource-type", "directory")
}

fn is_for_role(target: &str) -> bool {
    ROLE_PATHS.iter().any(|path| target.starts_with(path))
}

/// The client that object_store would make, but for its rules about certificates: these also take one that has signed itself.
fn client_trusting(bundle: &[CertificateDer<'static>], options: &ClientOptions) -> Result<HttpClient, String> {
    let trust = Trust::new([bundle, &tls::system_certificates()].concat(), true);
    let limit = |key| {
        let parse =
            |text: String| humantime::parse_duration(&text).map_err(|_| format!("'{text}' is no duration such as 30s"));
        options.get_config_value(&key).map(parse).transpose()
    };
    let mut builder = reqwest::Client::builder().use_preconfigured_tls(tls::client_config(trust, None)?).http1_only();
    if let Some(limit) = limit(ClientConfigKey::Timeout)? {
        builder = builder.timeout(limit);
    }
    if let Some(limit) = limit(ClientConfigKey::ConnectTimeout)? {
        builder = builder.connect_timeout(limit);
    }
    // The size of an object is the length of its answer.
    builder.no_gzip().no_brotli().no_zstd().no_deflate().build().map(HttpClient::new).map_err(|error| error.to_string())
}

/// `invalid-job` where the two sides will not agree, however often it is tried.
fn without_tls(error: &TlsError, cloud: Cloud) -> Option<EngineError> {
    let advice = match error {
        TlsError::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_)) => {
            let variable = if cloud == Cloud::S3 { "AWS_CA_BUNDLE" } else { "SSL_CERT_FILE" };
            format!("name the file of its authority in {variable} for {}", this_process())
        }
        TlsError::InvalidCertificate(_) => "endpoint must name a host that the certificate is for".to_owned(),
        TlsError::InvalidMessage(_) => "if it speaks plain HTTP, endpoint must begin with http://".to_owned(),
        _ => return None,
    };
    Some(EngineError::invalid(ErrorCode::Storage, format!("no encrypted connection to the store: {error}; {advice}")))
}

#[cfg(test)]
mod tests {
    use std::io;

    use object_store::client::HttpRequestBody;
    use tokio_rustls::rustls::InvalidMessage;

    use super::*;

    /// Answers every call alike, or not at all.
    #[derive(Debug)]
    struct Answers(Option<(u16, &'static str)>);

    #[async_trait]
    impl HttpService for Answers {
        async fn call(&self, _: HttpRequest) -> Result<HttpResponse, HttpError> {
            let refused = || HttpError::new(HttpErrorKind::Connect, std::io::Error::other("no route"));
            let (status, body) = self.0.ok_or_else(refused)?;
            let mut response = HttpResponse::new(HttpResponseBody::from(body.to_owned()));
            *response.status_mut() = status.try_into().unwrap();
            Ok(response)
        }
    }

    async fn call(answers: Option<(u16, &'static str)>, target: &str) -> Result<HttpResponse, HttpError> {
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.uri_mut() = target.parse().unwrap();
        Connector::new("lakehouse", "us-east-1").watched(HttpClient::new(Answers(answers))).call(request).await
    }

    /// As the client hands an error on.
    fn error(error: HttpError) -> EngineError {
        object_store::Error::Generic { store: "S3", source: Box::new(error) }.into()
    }

    #[tokio::test]
    async fn refusals_are_found_by_type_below_what_the_client_makes_of_them_and_other_answers_pass() {
        const EXPIRED: &str = "<Error><Code>ExpiredToken</Code></Error>";
        const BUSY: &str = "<Error><Code>ConditionalRequestConflict</Code></Error>";
        let refused = call(Some((400, EXPIRED)), "/lakehouse/a").await.unwrap_err();
        assert_eq!(refused.kind(), HttpErrorKind::Unknown);
        assert_eq!(error(refused).code(), "store-denied");
        let refused = call(Some((409, BUSY)), "/lakehouse/a").await.unwrap_err();
        assert_eq!(refused.kind(), HttpErrorKind::Request);
        assert_eq!(error(refused).class(), ErrorClass::Unavailable);
        for (status, body) in [(400, "<Error><Code>Other</Code></Error>"), (400, ""), (200, EXPIRED), (412, BUSY)] {
            let response = call(Some((status, body)), "/lakehouse/a").await.unwrap();
            assert_eq!(response.status().as_u16(), status);
            assert_eq!(response.into_body().bytes().await.unwrap(), body.as_bytes());
        }
    }

    #[test]
    fn a_store_without_tls_is_asked_once_for_it() {
        let plain = TlsError::InvalidMessage(InvalidMessage::InvalidContentType);
        let refused = HttpError::new(HttpErrorKind::Connect, io::Error::other(io::Error::other(plain)));
        let watched = Connector::new("lakehouse", "us-east-1").watched(HttpClient::new(Answers(None)));
        let refused = watched.unanswered("/lakehouse/a", refused);
        assert_eq!(refused.kind(), HttpErrorKind::Unknown);
        let refused = error(refused);
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "storage"));
        assert!(refused.to_string().contains("http://"), "{refused}");
    }

    #[tokio::test]
    async fn where_no_role_is_told_the_keys_are_missing() {
        let missing = error(call(None, "/latest/api/token").await.unwrap_err());
        assert_eq!((missing.class(), missing.code()), (ErrorClass::Denied, "store-denied"));
        assert!(missing.to_string().contains("AWS_ACCESS_KEY_ID"), "{missing}");
        let no_role = call(Some((404, "")), "/latest/meta-data/iam/security-credentials/").await.unwrap_err();
        assert_eq!((no_role.kind(), error(no_role).class()), (HttpErrorKind::Unknown, ErrorClass::Denied));
        assert_eq!(call(None, "/lakehouse/a").await.unwrap_err().kind(), HttpErrorKind::Connect);
        // A host that has answered with a role before is asked again.
        let watched = Connector::new("lakehouse", "us-east-1").watched(HttpClient::new(Answers(None)));
        watched.has_answered.store(true, Ordering::Relaxed);
        let refused = HttpError::new(HttpErrorKind::Connect, std::io::Error::other("no route"));
        assert_eq!(watched.unanswered("/latest/api/token", refused).kind(), HttpErrorKind::Connect);
    }
}
