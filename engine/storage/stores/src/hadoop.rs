//! Hadoop's settings for object stores, as storage profiles. Pure.

mod abfs;
mod gcs;
mod s3a;

use std::collections::{BTreeMap, BTreeSet};

use lake_job::{Setting, StorageProfile};

use self::abfs::AzureSettings;
use self::gcs::GoogleSettings;
use self::s3a::S3Settings;

/// What a PySpark program has set. It has secrets, and so no `Debug`.
pub struct HadoopSettings {
    s3: S3Settings,
    azure: AzureSettings,
    google: GoogleSettings,
    /// The settings of single buckets that the program has made itself.
    bucket_keys: BTreeSet<String>,
}

impl HadoopSettings {
    /// What the program's variables say, before it sets anything.
    pub fn from_environment(variable: impl Fn(&str) -> Option<String>) -> Self {
        let s3 = S3Settings::from_environment(variable);
        Self { s3, azure: AzureSettings::default(), google: GoogleSettings::default(), bucket_keys: BTreeSet::new() }
    }

    /// Sets or removes a setting of Spark. One that has no part in a profile is left out.
    pub fn set(&mut self, key: &str, value: Option<&str>) {
        let key = key.strip_prefix("spark.hadoop.").unwrap_or(key);
        let value = value.map(str::trim).filter(|value| !value.is_empty());
        self.bucket_keys.remove(key);
        self.bucket_keys.extend(value.filter(|_| key.starts_with("fs.s3a.bucket.")).map(|_| key.to_owned()));
        self.s3.set(key, value);
        self.azure.set(key, value);
        self.google.set(key, value);
    }

    /// The value with Hadoop's `${env.NAME}`, `${env.NAME-default}` and `${env.NAME:-default}` filled in. As in Hadoop, a
    /// variable that is not set and has no default stays as it is written.
    pub fn expand(value: &str, variable: impl Fn(&str) -> Option<String>) -> String {
        const OPENING: &str = "${env.";
        let mut parts = value.split(OPENING);
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let filled = part.split_once('}').and_then(|(reference, rest)| {
                let found = match (reference.split_once(":-"), reference.split_once('-')) {
                    (Some((name, default)), _) => {
                        variable(name).filter(|set| !set.is_empty()).unwrap_or(default.to_owned())
                    }
                    (None, Some((name, default))) => variable(name).unwrap_or(default.to_owned()),
                    (None, None) => variable(reference)?,
                };
                Some(found + rest)
            });
            expanded.push_str(&filled.unwrap_or_else(|| format!("{OPENING}{part}")));
        }
        expanded
    }

    /// Gives the keys `hadoop.fs.s3a.*` among the options of a catalogue to the bucket of one of its tables.
    /// A bucket for which the program has set an endpoint or a key keeps its settings.
    pub fn set_for_table(&mut self, location: &str, options: &BTreeMap<String, String>) {
        let rest = location.split_once("://").filter(|(scheme, _)| scheme.starts_with("s3"));
        let Some(bucket) = rest.and_then(|(_, rest)| rest.split('/').next()) else { return };
        if ["endpoint", "access.key"]
            .iter()
            .any(|name| self.bucket_keys.contains(&format!("fs.s3a.bucket.{bucket}.{name}")))
        {
            return;
        }
        for (key, value) in options {
            if let Some(name) = key.strip_prefix("hadoop.fs.s3a.").filter(|name| !name.starts_with("bucket.")) {
                self.s3.set(
                    &format!("fs.s3a.bucket.{bucket}.{name}"),
                    Some(value.trim()).filter(|value| !value.is_empty()),
                );
            }
        }
    }

    /// The profiles by URL prefix.
    pub fn profiles(&self) -> BTreeMap<String, StorageProfile> {
        let all = self.s3.profiles().into_iter().chain(self.azure.profiles()).chain(self.google.profiles());
        // An empty one would hide the profiles of the cluster.
        all.filter(|(_, profile)| !profile.options.is_empty()).collect()
    }
}

#[derive(Default)]
struct ProfileBuilder(StorageProfile);

impl ProfileBuilder {
    fn put(&mut self, key: &str, value: Option<&str>) {
        self.0.options.extend(value.map(|value| (key.to_owned(), Setting::Literal(value.to_owned()))));
    }

    /// Has the store refuse the profile when it is used. A program may set more than it uses, and sets one key after another.
    fn refuse(&mut self, setting: &str, remedy: &str) {
        self.put(setting, Some(remedy));
    }
}

/// A duration of Hadoop, which is in milliseconds without a unit. `None` for zero, which stands for the default, and for what is
/// no duration.
fn milliseconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at_checked(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))?;
    let factor = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(factor).filter(|ms| *ms > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The profile of a prefix after these settings, as `key=value` between blanks.
    fn profile(prefix: &str, pairs: &[(&str, &str)]) -> String {
        let mut settings = HadoopSettings::from_environment(|_| None);
        for (key, value) in pairs {
            settings.set(key, Some(value));
        }
        let options = settings.profiles().remove(prefix).unwrap_or_default().options;
        let shown = |(key, setting): (String, Setting)| match setting {
            Setting::Literal(value) => format!("{key}={value}"),
            other => format!("{key}={other:?}"),
        };
        options.into_iter().map(shown).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn variables_are_filled_in_as_by_hadoop() {
        let variable = |name: &str| {
            [("A", "a"), ("EMPTY", "")].iter().find(|(known, _)| *known == name).map(|(_, set)| (*set).to_owned())
        };
        let value = "${env.A}/${env.B}/${env.B-b}/${env.EMPTY-c}/${env.EMPTY:-d}/${env.A";
        assert_eq!(HadoopSettings::expand(value, variable), "a/${env.B}/b//d/${env.A");
    }

    #[test]
    fn the_encryption_of_a_bucket_wins_in_either_spelling() {
        let pairs = [
            ("fs.s3a.encryption.algorithm", "SSE-KMS"),
            ("spark.hadoop.fs.s3a.encryption.key", "common"),
            ("fs.s3a.bucket.hr.server-side-encryption.key", "own"),
            ("fs.s3a.bucket.raw.server-side-encryption-algorithm", "SSE-C"),
        ];
        assert_eq!(profile("s3://hr", &pairs), "server_side_encryption=aws:kms sse_kms_key_id=own");
        let refused = profile("s3://raw", &pairs);
        assert!(refused.starts_with("fs.s3a.encryption.algorithm=") && !refused.contains("common"), "{refused}");
    }

    #[test]
    fn the_timeout_of_a_silent_socket_never_shortens_a_request() {
        let timeout = |key, value| profile("s3://", &[(key, value)]);
        assert_eq!(timeout("fs.s3a.connection.timeout", "5000"), "");
        assert_eq!(timeout("fs.s3a.connection.timeout", "200s"), "timeout=200000ms");
        assert_eq!(timeout("fs.s3a.connection.request.timeout", "5000"), "timeout=5000ms");
        assert_eq!(timeout("fs.s3a.connection.request.timeout", "0"), "");
    }

    #[test]
    fn an_account_inherits_settings_and_uses_only_those_of_its_login() {
        let pairs = [
            ("fs.azure.account.auth.type", "OAuth"),
            ("fs.azure.account.oauth.provider.type", "org.apache.hadoop.fs.azurebfs.oauth2.ClientCredsTokenProvider"),
            ("fs.azure.account.oauth2.client.endpoint", "https://login.test/t1/oauth2/v2.0/token"),
            ("fs.azure.account.oauth2.client.id.acme.dfs.core.windows.net", "id"),
            ("fs.azure.account.oauth2.client.secret.acme.dfs.core.windows.net", "s"),
            ("fs.azure.account.key.acme.blob.core.windows.net", "k"),
            ("fs.azure.account.auth.type.raw.acme.dfs.core.windows.net", "SharedKey"),
        ];
        let expected = "authority_host=https://login.test client_id=id client_secret=s tenant_id=t1";
        assert_eq!(profile("abfss://acme.dfs.core.windows.net", &pairs), expected);
        assert_eq!(profile("abfss://raw@acme.dfs.core.windows.net", &pairs), "account_key=k");
        assert!(profile("abfss://", &pairs).starts_with("fs.azure.account.oauth.provider.type="));
    }

    #[test]
    fn the_instance_is_asked_only_where_a_program_says_so() {
        assert_eq!(profile("gs://", &[("google.cloud.auth.service.account.enable", "true")]), "");
        assert_eq!(profile("gs://", &[("fs.gs.auth.type", "COMPUTE_ENGINE")]), "instance_account=true");
        let keyfile = ("google.cloud.auth.service.account.json.keyfile", "/key.json");
        assert_eq!(profile("gs://", &[keyfile]), "service_account_key=File(\"/key.json\")");
        assert!(
            profile("gs://", &[("fs.gs.auth.impersonation.service.account.for.user.ann", "a")]).starts_with("fs.gs.")
        );
    }
}
