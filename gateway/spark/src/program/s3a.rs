//! Hadoop's settings `fs.s3a.*` as storage profiles. Pure.
//!
//! Settings of one bucket win over those of all buckets, and these over the `AWS_…` variables.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use lake_job::{Setting, StorageProfile};

const ACCESS_KEY: &str = "access.key";
const SECRET_KEY: &str = "secret.key";
const SESSION_TOKEN: &str = "session.token";
const ENDPOINT: &str = "endpoint";
const REGION: &str = "endpoint.region";
const PATH_STYLE: &str = "path.style.access";
const SSL: &str = "connection.ssl.enabled";
const PROVIDER: &str = "aws.credentials.provider";
const HONOURED: [&str; 8] = [ACCESS_KEY, SECRET_KEY, SESSION_TOKEN, ENDPOINT, REGION, PATH_STYLE, SSL, PROVIDER];
/// These decide who can read what is written, or where it goes. The store refuses a profile that names one.
const REFUSED: [&str; 5] =
    ["server-side-encryption-algorithm", "encryption.algorithm", "acl.default", "assumed.role.arn", "accesspoint.arn"];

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

    /// Sets or removes a setting of Spark. One that has no part in a profile is left out.
    pub(super) fn set(&mut self, key: &str, value: Option<&str>) {
        let key = key.strip_prefix("spark.hadoop.").unwrap_or(key);
        let Some(key) = key.strip_prefix("fs.s3a.") else { return };
        for option in HONOURED.into_iter().chain(REFUSED) {
            let Some(scope) = key.strip_suffix(option) else { continue };
            let options = match scope.strip_prefix("bucket.").and_then(|bucket| bucket.strip_suffix('.')) {
                Some(bucket) => self.buckets.entry(bucket.to_owned()).or_default(),
                None if scope.is_empty() => &mut self.common,
                None => continue,
            };
            match value.map(str::trim).filter(|value| !value.is_empty()) {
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
        // An empty one would hide the profiles of the cluster.
        profiles.retain(|_, profile| !profile.options.is_empty());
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
    lower
}

fn profile(settings: &Options) -> StorageProfile {
    let get = |option: &str| settings.get(option).map(String::as_str);
    let is_off = |option: &str| get(option).is_some_and(|value| value.eq_ignore_ascii_case("false"));
    let mut options = BTreeMap::new();
    let mut put = |key: &str, value: Option<&str>| {
        options.extend(value.map(|value| (key.to_owned(), Setting::Literal(value.to_owned()))));
    };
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
    for option in REFUSED {
        put(&format!("fs.s3a.{option}"), get(option).map(|_| "set"));
    }
    StorageProfile { options }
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
        settings.set("spark.hadoop.fs.s3a.endpoint", Some("store.test:9000"));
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
