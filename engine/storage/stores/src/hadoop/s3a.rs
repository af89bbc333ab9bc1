//! Hadoop's settings `fs.s3a.*` as storage profiles. Pure.
//!
//! Settings of one bucket win over those of all buckets, and these over the `AWS_…` variables.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use lake_job::StorageProfile;

use super::{ProfileBuilder, milliseconds};

const ACCESS_KEY: &str = "access.key";
const SECRET_KEY: &str = "secret.key";
const SESSION_TOKEN: &str = "session.token";
const ENDPOINT: &str = "endpoint";
const REGION: &str = "endpoint.region";
const PATH_STYLE: &str = "path.style.access";
const SSL: &str = "connection.ssl.enabled";
const PROVIDER: &str = "aws.credentials.provider";
const ENCRYPTION: &str = "encryption.algorithm";
const ENCRYPTION_KEY: &str = "encryption.key";
const CHECKSUM: &str = "create.checksum.algorithm";
const CONNECT_TIMEOUT: &str = "connection.establish.timeout";
const REQUEST_TIMEOUT: &str = "connection.request.timeout";
const SOCKET_TIMEOUT: &str = "connection.timeout";
const REQUESTER_PAYS: &str = "requester.pays.enabled";
const CONDITIONAL_WRITES: &str = "create.conditional.enabled";
/// Options with their names before Hadoop 3.3.2. Of the two in one scope the newer wins.
const OLDER_NAMES: [(&str, &str); 2] =
    [(ENCRYPTION, "server-side-encryption-algorithm"), (ENCRYPTION_KEY, "server-side-encryption.key")];
const HONOURED: [&str; 16] = [
    REQUESTER_PAYS,
    CONDITIONAL_WRITES,
    ACCESS_KEY,
    SECRET_KEY,
    SESSION_TOKEN,
    ENDPOINT,
    REGION,
    PATH_STYLE,
    SSL,
    PROVIDER,
    ENCRYPTION,
    ENCRYPTION_KEY,
    CHECKSUM,
    CONNECT_TIMEOUT,
    REQUEST_TIMEOUT,
    SOCKET_TIMEOUT,
];
/// These decide who can read what is written, or where it goes. The store refuses a profile that names one.
const REFUSED: [&str; 3] = ["acl.default", "assumed.role.arn", "accesspoint.arn"];
/// Refused with encryption by KMS, which alone uses it.
const ENCRYPTION_CONTEXT: &str = "encryption.context";
const REMEDY: &str = "remove it, and use keys and defaults of the bucket that do the same";
/// How long the store's client lets a request take.
const DEFAULT_TIMEOUT_MS: u64 = 30_000;

type Options = BTreeMap<&'static str, String>;

/// What a program has set. It has secrets, and so no `Debug`.
#[derive(Default)]
pub(super) struct S3Settings {
    environment: Options,
    common: Options,
    buckets: BTreeMap<String, Options>,
}

impl S3Settings {
    /// The store would find the variables by itself, but workers have other ones.
    pub(super) fn from_environment(variable: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
        let is_virtual =
            variable("AWS_VIRTUAL_HOSTED_STYLE_REQUEST").filter(|value| value.eq_ignore_ascii_case("true"));
        let found = [
            (ACCESS_KEY, variable("AWS_ACCESS_KEY_ID")),
            (SECRET_KEY, variable("AWS_SECRET_ACCESS_KEY")),
            (SESSION_TOKEN, variable("AWS_SESSION_TOKEN")),
            (ENDPOINT, variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL"))),
            (REGION, variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"))),
            (PATH_STYLE, is_virtual.map(|_| "false".to_owned())),
        ];
        let environment = found.into_iter().filter_map(|(option, value)| Some((option, value?))).collect();
        Self { environment, ..Self::default() }
    }

    pub(super) fn set(&mut self, key: &str, value: Option<&str>) {
        let Some(key) = key.strip_prefix("fs.s3a.") else { return };
        let older = OLDER_NAMES.map(|(_, older)| older);
        for option in HONOURED.into_iter().chain(older).chain(REFUSED).chain([ENCRYPTION_CONTEXT]) {
            let Some(scope) = key.strip_suffix(option) else { continue };
            let options = match scope.strip_prefix("bucket.").and_then(|bucket| bucket.strip_suffix('.')) {
                Some(bucket) => self.buckets.entry(bucket.to_owned()).or_default(),
                None if scope.is_empty() => &mut self.common,
                None => continue,
            };
            match value {
                Some(value) => options.insert(option, value.to_owned()),
                None => options.remove(option),
            };
        }
    }

    /// The profiles by URL prefix.
    pub(super) fn profiles(&self) -> BTreeMap<String, StorageProfile> {
        let mut environment = self.environment.clone();
        if self.common.contains_key(ENDPOINT) {
            environment.remove(PATH_STYLE);
        }
        let common = overlay(environment, &self.common);
        let mut profiles = BTreeMap::from([("s3://".to_owned(), profile(&common))]);
        for (bucket, options) in &self.buckets {
            profiles.insert(format!("s3://{bucket}"), profile(&overlay(common.clone(), options)));
        }
        profiles
    }
}

/// A secret key and a session token belong to one access key.
fn overlay(mut lower: Options, upper: &Options) -> Options {
    if upper.get(ACCESS_KEY).is_some_and(|key| lower.get(ACCESS_KEY) != Some(key)) {
        lower.remove(SECRET_KEY);
        lower.remove(SESSION_TOKEN);
    }
    lower.extend(upper.clone());
    for (name, older) in OLDER_NAMES {
        lower.extend(upper.get(name).or_else(|| upper.get(older)).map(|value| (name, value.clone())));
    }
    lower
}

fn profile(settings: &Options) -> StorageProfile {
    let get = |option: &str| settings.get(option).map(String::as_str);
    let is_off = |option: &str| get(option).is_some_and(|value| value.eq_ignore_ascii_case("false"));
    let mut profile = ProfileBuilder::default();
    let mut put = |key: &str, value: Option<&str>| profile.put(key, value);
    // Hadoop takes the first provider of the list that has keys.
    let anonymous_at = get(PROVIDER).and_then(|list| list.split(',').position(|name| name.contains("Anonymous")));
    if anonymous_at.is_some_and(|at| at == 0 || get(ACCESS_KEY).is_none()) {
        put("anonymous", Some("true"));
    } else {
        put("access_key_id", get(ACCESS_KEY));
        put("secret_access_key", get(SECRET_KEY));
        put("session_token", get(SESSION_TOKEN));
    }
    let host = get(ENDPOINT).map(host_name);
    let region = host.and_then(region_in_host).or_else(|| get(REGION));
    put("region", region);
    let endpoint = get(ENDPOINT).map(|endpoint| match (host, region) {
        // Hadoop's name for Amazon's own store, in whichever region.
        (Some("s3.amazonaws.com"), Some(region)) => format!("https://s3.{region}.amazonaws.com"),
        _ if endpoint.contains("://") => endpoint.to_owned(),
        _ if is_off(SSL) => format!("http://{endpoint}"),
        _ => format!("https://{endpoint}"),
    });
    put("endpoint", endpoint.as_deref());
    let is_address = host.is_some_and(|host| host.starts_with('[') || host.parse::<Ipv4Addr>().is_ok());
    let is_virtual = is_off(PATH_STYLE) && !is_address;
    put("virtual_hosted_style", get(PATH_STYLE).map(|_| if is_virtual { "true" } else { "false" }));
    put("requester_pays", get(REQUESTER_PAYS).filter(|value| value.eq_ignore_ascii_case("true")).map(|_| "true"));
    put("single_writer", is_off(CONDITIONAL_WRITES).then_some("true"));
    for option in REFUSED.into_iter().filter(|option| get(option).is_some()) {
        profile.refuse(&format!("fs.s3a.{option}"), REMEDY);
    }
    put_uploads(settings, &mut profile);
    put_timeouts(settings, &mut profile);
    profile.0
}

fn put_uploads(settings: &Options, profile: &mut ProfileBuilder) {
    let get = |option: &str| settings.get(option).map(String::as_str);
    match get(ENCRYPTION).map(str::to_ascii_uppercase).as_deref() {
        None => {}
        Some("AES256" | "SSE-S3") => profile.put("server_side_encryption", Some("AES256")),
        Some(kms @ ("SSE-KMS" | "DSSE-KMS")) => {
            profile.put("server_side_encryption", Some(if kms == "SSE-KMS" { "aws:kms" } else { "aws:kms:dsse" }));
            profile.put("sse_kms_key_id", get(ENCRYPTION_KEY));
            if get(ENCRYPTION_CONTEXT).is_some() {
                profile.refuse("fs.s3a.encryption.context", REMEDY);
            }
        }
        Some(_) => profile.refuse("fs.s3a.encryption.algorithm", "expected AES256, SSE-KMS or DSSE-KMS"),
    }
    // The client has no other checksum, and a bucket with object lock takes any.
    profile
        .put("checksum_algorithm", get(CHECKSUM).filter(|name| !name.eq_ignore_ascii_case("none")).map(|_| "sha256"));
}

fn put_timeouts(settings: &Options, profile: &mut ProfileBuilder) {
    let get = |option: &str| settings.get(option).and_then(|text| milliseconds(text));
    // It limits silence, and a request that takes longer may be well.
    let socket_ms = get(SOCKET_TIMEOUT).filter(|ms| *ms > DEFAULT_TIMEOUT_MS);
    for (key, ms) in [("timeout", get(REQUEST_TIMEOUT).or(socket_ms)), ("connect_timeout", get(CONNECT_TIMEOUT))] {
        profile.put(key, ms.map(|ms| format!("{ms}ms")).as_deref());
    }
}

fn host_name(endpoint: &str) -> &str {
    let authority = endpoint.split_once("://").map_or(endpoint, |(_, rest)| rest);
    authority.split([':', '/']).next().unwrap_or(authority)
}

/// As in `s3.eu-west-1.amazonaws.com` and `s3-eu-west-1.amazonaws.com`.
fn region_in_host(host: &str) -> Option<&str> {
    let region = host.strip_suffix(".amazonaws.com")?.strip_prefix("s3")?.strip_prefix(['.', '-'])?;
    (!region.contains('.') && region.matches('-').count() >= 2).then_some(region)
}

#[cfg(test)]
mod tests {
    use lake_job::Setting;

    use super::*;

    fn option(settings: &S3Settings, prefix: &str, key: &str) -> Option<String> {
        match settings.profiles().get(prefix)?.options.get(key)? {
            Setting::Literal(value) => Some(value.clone()),
            _ => None,
        }
    }

    #[test]
    fn a_bucket_inherits_the_endpoint_and_nothing_of_another_identity() {
        let mut settings = S3Settings::from_environment(|name| name.ends_with("_TOKEN").then(|| "old".to_owned()));
        settings.set("fs.s3a.endpoint", Some("store.test:9000"));
        settings.set("fs.s3a.connection.ssl.enabled", Some("False"));
        settings.set("fs.s3a.bucket.raw.data.access.key", Some("reader"));
        assert_eq!(option(&settings, "s3://raw.data", "endpoint").as_deref(), Some("http://store.test:9000"));
        assert_eq!(option(&settings, "s3://raw.data", "access_key_id").as_deref(), Some("reader"));
        assert_eq!(option(&settings, "s3://raw.data", "session_token"), None);
        assert_eq!(option(&settings, "s3://", "access_key_id"), None);
    }

    #[test]
    fn an_endpoint_of_amazon_names_its_region() {
        assert_eq!(region_in_host(host_name("https://s3.eu-west-1.amazonaws.com/")), Some("eu-west-1"));
        assert_eq!(region_in_host("s3-us-east-2.amazonaws.com"), Some("us-east-2"));
        assert_eq!(region_in_host("s3.amazonaws.com"), None);
        assert_eq!(region_in_host("s3-accelerate.amazonaws.com"), None);
    }
}
