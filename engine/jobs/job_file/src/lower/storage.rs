//! `[storage]`: the keys that each cloud has, and those that go together. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, Setting, StorageProfile, location};
use lake_proto::store_url::{Account, Cloud};
use url::Url;

use super::Lowering;
use super::profiles::{Literal, has_password, setting};
use crate::document::Node;
use crate::{spec, units};

type Options = BTreeMap<String, Setting>;

/// Each of these is a whole way to log in.
const LOGINS: [&str; 9] = [
    "access_key_id",
    "account_key",
    "sas_token",
    "client_secret",
    "federated_token_file",
    "managed_identity",
    "service_account_key",
    "instance_account",
    "anonymous",
];

/// Storage profiles by normalised URL prefix.
pub(crate) fn profiles(
    written: &BTreeMap<String, spec::Storage>,
    section: Option<&Node>,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, StorageProfile> {
    let mut profiles = BTreeMap::new();
    for entry in section.map_or(&[][..], Node::entries) {
        let Some(profile) = written.get(&entry.key) else { continue };
        let key = format!("storage.{:?}", entry.key);
        let Some((cloud, prefix)) = prefix(&entry.key, lowering) else {
            let message = "expected a URL prefix such as [storage.\"s3://bucket\"], [storage.\"gs://bucket\"] or \
                           [storage.\"abfss://container@account.dfs.core.windows.net\"]";
            lowering.error(&entry.place, Code::InvalidUrl, &key, message);
            continue;
        };
        for other in entry.node.entries().iter().filter(|other| !StorageProfile::has_key(cloud, &other.key)) {
            let message = format!("'{}' is not a key of {}: remove it", other.key, cloud.name());
            lowering.refuse(&other.key, &entry.node, &key, message);
        }
        let options = options(profile, &entry.node, &key, lowering);
        check_addresses(&options, &entry.node, &key, lowering);
        check_combinations(profile, &options, &entry.node, &key, lowering);
        if profiles.insert(prefix.clone(), StorageProfile { options }).is_some() {
            let message = format!("'{prefix}' already has a storage profile");
            lowering.error(&entry.place, Code::DuplicateName, &key, message);
        }
    }
    profiles
}

/// A folder, a bucket, a container, or all containers of an account.
fn prefix(text: &str, lowering: &Lowering<'_>) -> Option<(Cloud, String)> {
    let cloud = Cloud::from_url(text)?;
    let (_, rest) = text.split_once("://")?;
    match Account::parse(rest.trim_end_matches('/')).filter(|_| cloud == Cloud::Azure) {
        Some(account) => Some((cloud, account.prefix())),
        None => Some((cloud, location::resolve(text, &lowering.folder).ok()?.trim_end_matches('/').to_owned())),
    }
}

fn options(profile: &spec::Storage, node: &Node, key: &str, lowering: &mut Lowering<'_>) -> Options {
    let mut options = Options::new();
    for (name, value) in [
        ("endpoint", &profile.endpoint),
        ("region", &profile.region),
        ("access_key_id", &profile.access_key_id),
        ("secret_access_key", &profile.secret_access_key),
        ("session_token", &profile.session_token),
        ("sse_kms_key_id", &profile.sse_kms_key_id),
        ("account_name", &profile.account_name),
        ("account_key", &profile.account_key),
        ("sas_token", &profile.sas_token),
        ("tenant_id", &profile.tenant_id),
        ("client_id", &profile.client_id),
        ("client_secret", &profile.client_secret),
        ("federated_token_file", &profile.federated_token_file),
        ("authority_host", &profile.authority_host),
        ("service_account_key", &profile.service_account_key),
    ] {
        let literal = StorageProfile::secret_variable(name).map_or(Literal::Plain, |_| Literal::Secret);
        let setting = value.as_ref().and_then(|value| setting(value, literal, node, key, name, lowering));
        options.extend(setting.map(|setting| (name.to_owned(), setting)));
    }
    let mut put = |name: &str, value: Option<String>| {
        options.extend(value.map(|value| (name.to_owned(), Setting::Literal(value))));
    };
    for (name, flag) in [
        ("allow_http", profile.allow_http),
        ("virtual_hosted_style", profile.virtual_hosted_style),
        ("sse_bucket_key_enabled", profile.sse_bucket_key_enabled),
        ("requester_pays", profile.requester_pays),
        ("single_writer", profile.single_writer),
        ("anonymous", profile.anonymous.filter(|is_on| *is_on)),
        ("managed_identity", profile.managed_identity.filter(|is_on| *is_on)),
        ("instance_account", profile.instance_account.filter(|is_on| *is_on)),
    ] {
        put(name, flag.map(|flag| flag.to_string()));
    }
    put("server_side_encryption", profile.server_side_encryption.map(|encryption| header(encryption).to_owned()));
    put("checksum_algorithm", profile.checksum_algorithm.map(|spec::Checksum::Sha256| "sha256".to_owned()));
    for (name, text) in [("timeout", &profile.timeout), ("connect_timeout", &profile.connect_timeout)] {
        let mut refuse = |why: String| {
            lowering.error(node.place_of(name), Code::InvalidValue, &format!("{key}.{name}"), why);
        };
        match text.as_deref().map(units::duration_ms) {
            Some(Ok(0)) => refuse("expected a duration above zero".to_owned()),
            Some(Ok(ms)) => put(name, Some(format!("{ms}ms"))),
            Some(Err(why)) => refuse(why),
            None => {}
        }
    }
    options
}

const fn header(encryption: spec::Encryption) -> &'static str {
    match encryption {
        spec::Encryption::S3 => "AES256",
        spec::Encryption::Kms => "aws:kms",
        spec::Encryption::DualKms => "aws:kms:dsse",
    }
}

fn check_addresses(options: &Options, node: &Node, section: &str, lowering: &mut Lowering<'_>) {
    let forbids_http = options.get("allow_http") == Some(&Setting::Literal(false.to_string()));
    for name in ["endpoint", "authority_host"] {
        let Some(Setting::Literal(address)) = options.get(name) else { continue };
        let url = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        let (place, key) = (node.place_of(name), format!("{section}.{name}"));
        match url {
            None => lowering.error(place, Code::InvalidUrl, &key, "expected http://host:port or https://host:port"),
            Some(url) if has_password(&url) || url.query_pairs().any(|(name, _)| name == "sig") => {
                lowering.error(place, Code::LiteralSecret, &key, "a password must not be written in job.toml");
            }
            Some(url) if url.scheme() == "http" && forbids_http => {
                let message = "an http:// endpoint does not go with allow_http = false";
                lowering.error(place, Code::KeyCombination, &key, message);
            }
            Some(_) => {}
        }
    }
}

fn check_combinations(profile: &spec::Storage, options: &Options, node: &Node, key: &str, lowering: &mut Lowering<'_>) {
    let mut logins = LOGINS.into_iter().filter(|name| options.contains_key(*name));
    if let (Some(first), Some(second)) = (logins.next(), logins.next()) {
        lowering.refuse(second, node, key, format!("'{first}' and '{second}' are two ways to log in: keep one"));
    }
    if matches!(profile.server_side_encryption, None | Some(spec::Encryption::S3)) {
        for name in ["sse_kms_key_id", "sse_bucket_key_enabled"] {
            lowering.refuse(name, node, key, format!("'{name}' goes with server_side_encryption = \"aws:kms\""));
        }
    }
}
