//! The empty objects by which Hadoop keeps folders without files in S3. Edge.
//!
//! Their keys end in a slash, which no path of `object_store` does. So these requests are signed here, with its credentials.

use std::time::Duration;

use lake_engine_base::{EngineError, ErrorCode, Result};
use object_store::aws::AwsAuthorizer;
use object_store::client::{HttpClient, HttpConnector as _, HttpRequest, HttpRequestBody};
use object_store::path::Path;
use object_store::signer::Signer as _;
use reqwest::header::{CONTENT_LENGTH, HeaderValue};
use reqwest::{Method, StatusCode};
use url::Url;

use super::Stores;
use super::s3::{self, S3Client};

const ENCRYPTION_HEADERS: [(&str, &str); 2] = [
    ("server_side_encryption", "x-amz-server-side-encryption"),
    ("sse_kms_key_id", "x-amz-server-side-encryption-aws-kms-key-id"),
];

/// Those of one bucket. Each call fails with the store's class, and is not repeated.
pub struct FolderMarkers {
    client: S3Client,
    http: HttpClient,
}

impl FolderMarkers {
    /// For a process with the rights of its only user: no grant and no branch is looked at.
    ///
    /// # Errors
    /// As [`Stores::store`].
    pub fn new(stores: &Stores, bucket: &Url) -> Result<Self> {
        let client = s3::client(bucket, stores.profile(bucket).1.as_ref(), &stores.access, stores.retry_limit)?;
        Ok(Self { http: client.connector.connect(&client.options)?, client })
    }

    /// Without keys, none is found.
    pub async fn exists(&self, folder: &Path) -> Result<bool> {
        Ok(!self.client.declared.is_on("anonymous") && self.send(Method::HEAD, folder).await?)
    }

    /// One that is there is replaced.
    pub async fn create(&self, folder: &Path) -> Result<()> {
        self.send(Method::PUT, folder).await.map(drop)
    }

    /// One that is missing is no error.
    pub async fn delete(&self, folder: &Path) -> Result<()> {
        self.send(Method::DELETE, folder).await.map(drop)
    }

    /// `false` when the store does not find it.
    async fn send(&self, method: Method, folder: &Path) -> Result<bool> {
        let S3Client { store, declared, region, .. } = &self.client;
        let failed = |why: String| {
            EngineError::unavailable(ErrorCode::Storage, format!("the marker of folder '{folder}': {why}"))
        };
        // The library gives the address of an object only together with a signature.
        let mut url = store.signed_url(method.clone(), folder, Duration::ZERO).await?;
        url.set_query(None);
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.uri_mut() =
            format!("{url}/").parse().map_err(|_| failed("its name is no part of a URL".to_owned()))?;
        if method == Method::PUT {
            request.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(0));
            for (option, header) in ENCRYPTION_HEADERS {
                if let Some(value) = declared.get(option).and_then(|value| value.parse().ok()) {
                    request.headers_mut().insert(header, value);
                }
            }
        }
        let may_be_missing = method != Method::PUT;
        *request.method_mut() = method;
        let credential = store.credentials().get_credential().await?;
        AwsAuthorizer::new(&credential, "s3", region)
            .with_request_payer(declared.is_on("requester_pays"))
            .authorize(&mut request, None);
        let response = self.http.execute(request).await;
        match response.map_err(|error| object_store::Error::Generic { store: "S3", source: error.into() })?.status() {
            status if status.is_success() => Ok(true),
            StatusCode::NOT_FOUND if may_be_missing => Ok(false),
            status => Err(failed(format!("the store answers {status}"))),
        }
    }
}
