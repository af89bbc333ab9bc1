//! The client of one bucket: what the job's storage profile says, and for the rest the `AWS_…` variables of this
//! process. Edge; how the two go together is pure.
//!
//! Two things are never put together from both. An identity is an access key with its secret key and its session token;
//! an address is an endpoint and whether the bucket is part of its host name.

use std::path::Path;
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{Setting, StorageProfile};
use lake_proto::store_url::Cloud;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential};
use object_store::{ClientConfigKey, ClientOptions, ObjectStore};
use url::{Host, Url};

use super::connector::Connector;
use super::credentials::{Referenced, References, fits_header};
use super::options::{Options, is_true};
use super::single_writer::SingleWriter;
use super::{Access, RetryLimit, amazon};

/// Domains whose hosts begin with the name of a bucket only where that bucket is meant. Elsewhere it may be a server's own name.
const SERVED_BY_HOST: [&str; 3] = [".amazonaws.com", ".amazonaws.com.cn", ".digitaloceanspaces.com"];
/// What the client signs requests for when nobody names a region.
const DEFAULT_REGION: &str = "us-east-1";
/// Keys that profiles and object_store spell alike.
const UPLOAD_KEYS: [&str; 4] =
    ["server_side_encryption", "sse_kms_key_id", "sse_bucket_key_enabled", "checksum_algorithm"];

/// The client of the bucket in `url`.
///
/// # Errors
/// `invalid-job` for a URL without a bucket or a profile that is not usable; `not-found` for a secret reference that does
/// not resolve, `denied` for one that jobs may not use.
pub(super) fn open(
    url: &Url,
    profile: Option<&StorageProfile>,
    access: &Access,
    retry_limit: RetryLimit,
) -> Result<Arc<dyn ObjectStore>> {
    let S3Client { store, declared, .. } = client(url, profile, access, retry_limit)?;
    Ok(if declared.is_on("single_writer") { Arc::new(SingleWriter(store)) } else { Arc::new(store) })
}

/// The library's client, with what a request needs that it cannot make.
pub(super) struct S3Client {
    pub(super) store: AmazonS3,
    pub(super) declared: Options,
    pub(super) connector: Connector,
    pub(super) options: ClientOptions,
    pub(super) region: String,
}

pub(super) fn client(
    url: &Url,
    profile: Option<&StorageProfile>,
    access: &Access,
    retry_limit: RetryLimit,
) -> Result<S3Client> {
    let bucket = url.host_str().filter(|host| !host.is_empty());
    let bucket = bucket.ok_or_else(|| EngineError::invalid("url-bucket", format!("'{url}' names no bucket")))?;
    let unusable =
        |why: String| EngineError::invalid(ErrorCode::Storage, format!("storage for '{url}' is not usable: {why}"));
    let declared = Options::from_profile(Cloud::S3, url, profile, access)?;
    let builder = configured(bucket, Declared::new(&declared), amazon::variables().into_iter()).map_err(unusable)?;
    let region = builder.get_config_value(&Key::Region).unwrap_or_else(|| DEFAULT_REGION.to_owned());
    // These options replace those that variables have set.
    let mut options = ClientOptions::new().with_allow_http(true);
    for key in [ClientConfigKey::Timeout, ClientConfigKey::ConnectTimeout] {
        if let Some(value) = builder.get_config_value(&Key::Client(key)) {
            options = options.with_config(key, value);
        }
    }
    let bundle = std::env::var_os("AWS_CA_BUNDLE").filter(|path| !path.is_empty());
    let bundle = bundle.map(|path| amazon::authorities(Path::new(&path))).unwrap_or_default();
    let (options, connector) = (declared.with_timeouts(options), Connector::new(bucket, &region).with_bundle(bundle));
    let mut builder = builder
        .with_client_options(options.clone())
        .with_http_connector(connector.clone())
        .with_retry(retry_limit.retry());
    if let Some(keys) = profile.map(|profile| kept_in_files(url, profile, access)).transpose()?.flatten() {
        builder = builder.with_credentials(Arc::new(keys));
    }
    if declared.is_on("requester_pays") {
        builder = builder.with_request_payer(true);
    }
    let store = builder.build().map_err(|error| unusable(error.to_string()))?;
    Ok(S3Client { store, declared, connector, options, region })
}

/// Keys that are kept in files are read again while the store is in use.
fn kept_in_files(url: &Url, profile: &StorageProfile, access: &Access) -> Result<Option<Referenced<AwsCredential>>> {
    let of = |key: &str| profile.options.get(key).cloned();
    let (Some(key_id), Some(secret_key)) = (of("access_key_id"), of("secret_access_key")) else { return Ok(None) };
    let token = of("session_token");
    let are_files = [Some(&key_id), Some(&secret_key), token.as_ref()];
    if !are_files.into_iter().flatten().any(|setting| matches!(setting, Setting::File(_))) {
        return Ok(None);
    }
    let (what, access) = (format!("storage '{url}'"), access.clone());
    let references = References { what, access, key_id, secret_key, token };
    Referenced::new(move || references.read()).map(Some)
}

/// What a storage profile says, with its references resolved in this process.
#[derive(Default)]
struct Declared {
    endpoint: Option<String>,
    region: Option<String>,
    access_key_id: Option<String>,
    secret_access_key: Option<String>,
    session_token: Option<String>,
    has_bucket_in_host: Option<bool>,
    is_anonymous: bool,
    /// Those of [`UPLOAD_KEYS`] that it has.
    uploads: Vec<(Key, String)>,
}

impl Declared {
    fn new(options: &Options) -> Self {
        let get = |key: &str| options.get(key).map(str::to_owned);
        Self {
            endpoint: get("endpoint"),
            region: get("region"),
            access_key_id: get("access_key_id"),
            secret_access_key: get("secret_access_key"),
            session_token: get("session_token"),
            has_bucket_in_host: options.get("virtual_hosted_style").map(is_true),
            is_anonymous: options.is_on("anonymous"),
            uploads: UPLOAD_KEYS.into_iter().filter_map(|key| Some((key.parse().ok()?, get(key)?))).collect(),
        }
    }
}

/// The `AWS_…` variables that the client knows, as object_store spells them.
struct Variables(Vec<(Key, String)>);

impl Variables {
    fn of(variables: impl Iterator<Item = (String, String)>) -> Self {
        // An empty variable says nothing, as for Amazon's own programs.
        let known = variables.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty());
        Self(known.filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, value))).collect())
    }

    fn get(&self, key: Key) -> Option<&str> {
        self.0.iter().rev().find(|(known, _)| *known == key).map(|(_, value)| value.as_str())
    }
}

/// The configuration of a bucket's client; else why there is none.
fn configured(
    bucket: &str,
    declared: Declared,
    variables: impl Iterator<Item = (String, String)>,
) -> Result<AmazonS3Builder, String> {
    let variables = Variables::of(variables);
    let identity = Identity::of(&declared, &variables)?;
    let address = Address::of(bucket, &declared, &variables)?;
    let names_keys = declared.access_key_id.is_some() || declared.secret_access_key.is_some();
    let names_encryption = declared.uploads.iter().any(|(key, _)| matches!(key, Key::Encryption(_)));
    let is_settled = |key: Key| match key {
        Key::AccessKeyId | Key::SecretAccessKey | Key::Token => identity.is_some(),
        // Keys that are named are meant to be used.
        Key::SkipSignature => names_keys,
        Key::Endpoint | Key::S3Endpoint | Key::VirtualHostedStyleRequest => true,
        // A key in KMS belongs to the kind of encryption that it is named with.
        Key::Encryption(_) => names_encryption,
        _ => false,
    };
    let mut builder = AmazonS3Builder::new();
    for (key, value) in variables.0.iter().filter(|(key, _)| !is_settled(*key)).chain(&declared.uploads) {
        builder = builder.with_config(*key, value);
    }
    builder = builder.with_bucket_name(bucket).with_virtual_hosted_style_request(address.has_bucket_in_host);
    if let Some(endpoint) = address.endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    if declared.is_anonymous {
        builder = builder.with_skip_signature(true);
    }
    if let Some(region) = declared.region {
        builder = builder.with_region(region);
    }
    if let Some(identity) = identity {
        builder = builder.with_access_key_id(identity.key_id).with_secret_access_key(identity.secret_key);
        if let Some(token) = identity.token {
            builder = builder.with_token(token);
        }
    }
    for (name, key) in [("access_key_id", Key::AccessKeyId), ("session_token", Key::Token), ("region", Key::Region)] {
        if builder.get_config_value(&key).is_some_and(|value| !fits_header(&value)) {
            return Err(format!("{name} has a blank or a line break in it"));
        }
    }
    Ok(builder)
}

struct Identity {
    key_id: String,
    secret_key: String,
    token: Option<String>,
}

impl Identity {
    /// The one that the profile names, else the one in the variables; `None` leaves it to the roles of the host. What the
    /// profile does not say of its key is taken from the variables only where they are about the same key.
    fn of(declared: &Declared, variables: &Variables) -> Result<Option<Self>, String> {
        let there = variables.get(Key::AccessKeyId);
        let key_id = declared.access_key_id.as_deref().or(there);
        let is_same = key_id == there;
        let completed = |own: &Option<String>, key: Key| {
            own.clone().or_else(|| variables.get(key).filter(|_| is_same).map(str::to_owned))
        };
        let secret_key = completed(&declared.secret_access_key, Key::SecretAccessKey);
        let token = completed(&declared.session_token, Key::Token);
        match (key_id, secret_key) {
            (Some(key_id), Some(secret_key)) => Ok(Some(Self { key_id: key_id.to_owned(), secret_key, token })),
            (None, None) => Ok(None),
            (Some(_), None) => Err("access_key_id has no secret_access_key that belongs to it; name both".to_owned()),
            (None, Some(_)) => Err("secret_access_key has no access_key_id that belongs to it; name both".to_owned()),
        }
    }
}

/// Where requests go.
#[derive(Debug, PartialEq, Eq)]
struct Address {
    /// As object_store wants it: with the bucket in its host where that is the style. `None` for Amazon's own.
    endpoint: Option<String>,
    has_bucket_in_host: bool,
}

impl Address {
    fn of(bucket: &str, declared: &Declared, variables: &Variables) -> Result<Self, String> {
        let around = variables.get(Key::S3Endpoint).or_else(|| variables.get(Key::Endpoint));
        let style_around = variables.get(Key::VirtualHostedStyleRequest).is_some_and(is_true);
        let Some(endpoint) = declared.endpoint.as_deref().or(around) else {
            // Amazon's certificates are for one label before its host. Its own programs put such a bucket into the path, too.
            let fits_certificate = !bucket.contains('.');
            return Ok(Self {
                endpoint: None,
                has_bucket_in_host: declared.has_bucket_in_host.unwrap_or(style_around) && fits_certificate,
            });
        };
        let url = Url::parse(endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        // Not shown: it comes from a reference, and may be somebody's secret that was taken for an endpoint.
        let name = if declared.endpoint.is_some() { "endpoint" } else { "AWS_ENDPOINT_URL" };
        let mut url = url.ok_or_else(|| format!("{name} is no URL; expected http://host:port or https://host:port"))?;
        // As pages of stores show it, with the bucket. The client adds it, and would take the second one for a folder.
        if url.path().trim_matches('/') == bucket {
            url.set_path("");
        }
        let domain = url.host_str().and_then(|host| {
            let (front, rest) = host.split_at_checked(bucket.len())?;
            rest.strip_prefix('.').filter(|_| front.eq_ignore_ascii_case(bucket))
        });
        let is_in_front = domain.is_some();
        let can_only_be_bucket = domain.is_some_and(|domain| SERVED_BY_HOST.iter().any(|end| domain.ends_with(end)));
        // The style in the variables is that of their own endpoint, unless this one is written for it.
        let style_around = style_around && (declared.endpoint.is_none() || is_in_front);
        let has_bucket_in_host = declared.has_bucket_in_host.unwrap_or(style_around || can_only_be_bucket);
        let endpoint = if has_bucket_in_host && !is_in_front { in_front(bucket, url)? } else { url.into() };
        Ok(Self { endpoint: Some(endpoint.trim_end_matches('/').to_owned()), has_bucket_in_host })
    }
}

/// The endpoint with the bucket before its host: object_store would leave it out, and take the first folder of a path
/// for a bucket.
fn in_front(bucket: &str, mut endpoint: Url) -> Result<String, String> {
    let host = match endpoint.host() {
        Some(Host::Domain(host)) => format!("{bucket}.{host}"),
        _ => return Err("virtual_hosted_style needs an endpoint with a host name, and found an address".to_owned()),
    };
    endpoint.set_host(Some(&host)).map_err(|error| format!("'{host}' is not a host name: {error}"))?;
    Ok(endpoint.into())
}

#[cfg(test)]
mod tests;
