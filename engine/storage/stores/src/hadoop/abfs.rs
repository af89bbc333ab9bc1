//! Hadoop's settings `fs.azure.*` as storage profiles. Pure.
//!
//! A key may end in the host of an account, or in a container and that host. The settings of a container win over those of its
//! account, and these over the common ones.

use std::collections::BTreeMap;

use lake_job::StorageProfile;
use lake_proto::store_url::{self, Account, Container};

use super::ProfileBuilder;

const AUTH_TYPE: &str = "account.auth.type";
const ACCOUNT_KEY: &str = "account.key";
const PROVIDER: &str = "account.oauth.provider.type";
const CLIENT_ID: &str = "account.oauth2.client.id";
const CLIENT_SECRET: &str = "account.oauth2.client.secret";
const TOKEN_ENDPOINT: &str = "account.oauth2.client.endpoint";
const TENANT: &str = "account.oauth2.msi.tenant";
const AUTHORITY: &str = "account.oauth2.msi.authority";
const IDENTITY_ENDPOINT: &str = "account.oauth2.msi.endpoint";
const TOKEN_FILE: &str = "account.oauth2.token.file";
const SAS_TOKEN: &str = "sas.fixed.token";
const SAS_PROVIDER: &str = "sas.token.provider.type";
const ENDPOINT: &str = "abfs.endpoint";
const HTTPS: &str = "always.use.https";
const HONOURED: [&str; 14] = [
    AUTH_TYPE,
    ACCOUNT_KEY,
    PROVIDER,
    CLIENT_ID,
    CLIENT_SECRET,
    TOKEN_ENDPOINT,
    TENANT,
    AUTHORITY,
    IDENTITY_ENDPOINT,
    TOKEN_FILE,
    SAS_TOKEN,
    SAS_PROVIDER,
    ENDPOINT,
    HTTPS,
];
const KEY_PROVIDER: &str = "account.keyprovider";
/// These decide who can read what is written.
const ENCRYPTION: [&str; 3] =
    ["client-provided-encryption-key", "encryption.encoded.client-provided-key", "encryption.context.provider.type"];
/// Where Kubernetes puts the token of a workload identity.
const USUAL_TOKEN_FILE: &str = "/var/run/secrets/azure/tokens/azure-identity-token";
/// The default of Hadoop and of the store's client.
const USUAL_IDENTITY_ENDPOINT: &str = "http://169.254.169.254/metadata/identity/oauth2/token";
const EVERY_ACCOUNT: &str = "abfss://";

type Options = BTreeMap<&'static str, String>;

/// What a program has set, by URL prefix. It has secrets, and so no `Debug`.
#[derive(Default)]
pub(super) struct AzureSettings(BTreeMap<String, Options>);

impl AzureSettings {
    pub(super) fn set(&mut self, key: &str, value: Option<&str>) {
        let Some(key) = key.strip_prefix("fs.azure.") else { return };
        for option in HONOURED.into_iter().chain([KEY_PROVIDER]).chain(ENCRYPTION) {
            let Some(prefix) = key.strip_prefix(option).and_then(url_prefix) else { continue };
            let options = self.0.entry(prefix).or_default();
            match value {
                Some(value) => options.insert(option, value.to_owned()),
                None => options.remove(option),
            };
        }
    }

    pub(super) fn profiles(&self) -> BTreeMap<String, StorageProfile> {
        let mut profiles = BTreeMap::new();
        for prefix in self.0.keys() {
            let account = Container::from_url(prefix).and_then(|container| container.account).map(Account::prefix);
            let scopes = [Some(EVERY_ACCOUNT), account.as_deref(), Some(prefix.as_str())];
            let options = scopes.into_iter().filter_map(|scope| self.0.get(scope?)).flat_map(Options::clone).collect();
            profiles.insert(prefix.clone(), profile(&options));
        }
        if let Some(common) = profiles.get(EVERY_ACCOUNT).cloned() {
            profiles.insert("az://".to_owned(), common);
        }
        profiles
    }
}

/// The prefix of the URLs that a key is for. `scope` follows the name of its option.
fn url_prefix(scope: &str) -> Option<String> {
    if scope.is_empty() {
        return Some(EVERY_ACCOUNT.to_owned());
    }
    let host = scope.strip_prefix('.')?;
    Account::parse(host).map(Account::prefix).or_else(|| {
        let url = format!("abfss://{}", host.replacen('.', "@", 1));
        Container::from_url(&url).map(|_| store_url::canonical(&url))
    })
}

fn profile(settings: &Options) -> StorageProfile {
    let get = |option: &str| settings.get(option).map(String::as_str);
    let is_other = |option: &str, class: &str| get(option).is_some_and(|found| !found.ends_with(class));
    let mut profile = ProfileBuilder::default();
    match get(AUTH_TYPE).unwrap_or("SharedKey") {
        "SharedKey" if is_other(KEY_PROVIDER, "SimpleKeyProvider") => {
            profile.refuse("fs.azure.account.keyprovider", "remove it, and set fs.azure.account.key to the plain key");
        }
        "SharedKey" => profile.put("account_key", get(ACCOUNT_KEY)),
        "SAS" if get(SAS_TOKEN).is_none() || is_other(SAS_PROVIDER, "FixedSASTokenProvider") => {
            profile.refuse("fs.azure.sas.token.provider.type", "remove it, and set fs.azure.sas.fixed.token");
        }
        "SAS" => profile.put("sas_token", get(SAS_TOKEN)),
        "OAuth" => {
            if let Err(remedy) = put_principal(settings, &mut profile) {
                profile.refuse("fs.azure.account.oauth.provider.type", remedy);
            }
        }
        _ => profile.refuse("fs.azure.account.auth.type", "expected SharedKey, SAS or OAuth"),
    }
    let scheme = if get(HTTPS).is_some_and(|value| value.eq_ignore_ascii_case("false")) { "http" } else { "https" };
    let with_scheme = |host: &str| if host.contains("://") { host.to_owned() } else { format!("{scheme}://{host}") };
    profile.put("endpoint", get(ENDPOINT).map(with_scheme).as_deref());
    for option in ENCRYPTION.into_iter().filter(|option| get(option).is_some()) {
        profile.refuse(&format!("fs.azure.{option}"), "remove it, and give the container an encryption scope");
    }
    profile.0
}

/// The login of an OAuth provider; else the remedy.
fn put_principal(settings: &Options, profile: &mut ProfileBuilder) -> Result<(), &'static str> {
    let get = |option: &str| settings.get(option).map(String::as_str);
    match get(PROVIDER).and_then(|class| class.rsplit('.').next()) {
        Some("ClientCredsTokenProvider") => {
            let server = get(TOKEN_ENDPOINT).and_then(|url| url.split_once("/oauth2/")?.0.rsplit_once('/'));
            let (Some((authority, tenant)), Some(secret)) = (server, get(CLIENT_SECRET)) else {
                return Err("ClientCredsTokenProvider needs fs.azure.account.oauth2.client.id, client.secret, and a \
                            client.endpoint such as https://login.microsoftonline.com/TENANT/oauth2/token");
            };
            profile.put("authority_host", Some(authority));
            profile.put("tenant_id", Some(tenant));
            profile.put("client_secret", Some(secret));
        }
        Some("WorkloadIdentityTokenProvider") => {
            profile.put("authority_host", get(AUTHORITY));
            profile.put("tenant_id", get(TENANT));
            profile.put("federated_token_file", get(TOKEN_FILE).or(Some(USUAL_TOKEN_FILE)));
        }
        Some("MsiTokenProvider") if get(IDENTITY_ENDPOINT).is_some_and(|url| url != USUAL_IDENTITY_ENDPOINT) => {
            return Err("remove fs.azure.account.oauth2.msi.endpoint, and name that URL in IDENTITY_ENDPOINT");
        }
        Some("MsiTokenProvider") => profile.put("managed_identity", Some("true")),
        _ => return Err("expected ClientCredsTokenProvider, WorkloadIdentityTokenProvider or MsiTokenProvider"),
    }
    profile.put("client_id", get(CLIENT_ID));
    Ok(())
}
