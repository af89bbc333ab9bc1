//! Storage and connection profiles of a cluster. The masters read them from a file, and give them with their secrets to
//! drivers and workers, which keep them in memory. Edge.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{ConnectionProfile, KafkaProfile, Setting, StorageProfile};
use lake_proto::ErrorClass;
use lake_proto::places::{Places, Right};

use super::{Access, Profiles, Stores};

/// What the masters have for all jobs, with references in the place of secrets.
#[derive(Debug, Clone, Default)]
pub struct ClusterProfiles(Profiles);

impl ClusterProfiles {
    /// The profiles of `--profiles-file`.
    pub fn new(profiles: Profiles) -> Self {
        Self(profiles)
    }

    /// What an application may use that may use these places, for [`Stores::with_cluster`]. It has secrets: it is for encrypted
    /// connections to processes of the cluster. Secrets are read anew each time; a profile without them is left out.
    pub fn with_secrets(&self, places: &Places) -> Vec<u8> {
        let mut given = Profiles::default();
        for (prefix, profile) in &self.0.storage {
            let profile = storage(prefix, profile);
            given.storage.extend(usable(profile).map(|profile| (prefix.clone(), profile)));
        }
        let is_granted = |name: &str| places.check(&format!("connection://{name}"), Right::Read).is_ok();
        for (name, profile) in self.0.connections.iter().filter(|(name, _)| is_granted(name)) {
            let profile = connection(name, profile);
            given.connections.extend(usable(profile).map(|profile| (name.clone(), profile)));
        }
        if given == Profiles::default() { Vec::new() } else { serde_json::to_vec(&given).unwrap_or_default() }
    }
}

impl Stores {
    /// The same with the profiles of the cluster, as [`ClusterProfiles::with_secrets`] writes them. Those of the job come first.
    ///
    /// # Errors
    /// `internal` for other bytes.
    pub fn with_cluster(self, profiles: &[u8]) -> Result<Self> {
        if profiles.is_empty() {
            return Ok(self);
        }
        // What serde says could repeat a secret.
        let cluster = serde_json::from_slice(profiles)
            .map_err(|_| EngineError::internal("the profiles of the cluster do not decode"))?;
        Ok(Self { cluster, ..self })
    }

    /// The connection with this name: that of the job, or that of the cluster behind it.
    ///
    /// # Errors
    /// `not-found` when the cluster has none for this job.
    pub(super) fn declared(&self, name: &str) -> Result<Option<&ConnectionProfile>> {
        let own = self.profiles.connections.get(name);
        let Some(of_cluster) = own.and_then(ConnectionProfile::of_cluster) else { return Ok(own) };
        let found = self.cluster.connections.get(of_cluster);
        found.map(Some).ok_or_else(|| {
            let message = format!(
                "connection '{name}': the cluster has no connection '{of_cluster}' for this run. Administrators declare it in \
                 --profiles-file of the masters, and grant connection://{of_cluster}; runs in client and local mode get none"
            );
            EngineError::new(ErrorClass::NotFound, ErrorCode::Secret, message)
        })
    }
}

/// Without it, and with a line in the log, when a secret cannot be read: other jobs do not need it.
fn usable<T>(profile: Result<T>) -> Option<T> {
    profile.inspect_err(|error| tracing::warn!(error.code = error.code(), "a profile is left out: {error}")).ok()
}

fn resolved(setting: &Setting, what: &str) -> Result<Setting> {
    Access::default().resolve(setting, what).map(Setting::Literal)
}

fn storage(prefix: &str, profile: &StorageProfile) -> Result<StorageProfile> {
    let what = format!("storage '{prefix}' of the cluster");
    let mut options = BTreeMap::new();
    for (key, setting) in &profile.options {
        options.insert(key.clone(), resolved(setting, &what)?);
    }
    Ok(StorageProfile { options })
}

fn connection(name: &str, profile: &ConnectionProfile) -> Result<ConnectionProfile> {
    let what = format!("connection '{name}' of the cluster");
    let optional = |setting: &Option<Setting>| setting.as_ref().map(|setting| resolved(setting, &what)).transpose();
    Ok(match profile {
        ConnectionProfile::Postgres { url, password } => {
            ConnectionProfile::Postgres { url: resolved(url, &what)?, password: optional(password)? }
        }
        ConnectionProfile::Mysql { url, password } => {
            ConnectionProfile::Mysql { url: resolved(url, &what)?, password: optional(password)? }
        }
        ConnectionProfile::Clickhouse { url, user, password } => ConnectionProfile::Clickhouse {
            url: resolved(url, &what)?,
            user: optional(user)?,
            password: optional(password)?,
        },
        ConnectionProfile::Iceberg { url, options } => {
            let options = options.iter().map(|(key, setting)| Ok((key.clone(), resolved(setting, &what)?)));
            ConnectionProfile::Iceberg { url: resolved(url, &what)?, options: options.collect::<Result<_>>()? }
        }
        ConnectionProfile::Kafka(kafka) => ConnectionProfile::Kafka(Box::new(KafkaProfile {
            url: resolved(&kafka.url, &what)?,
            user: optional(&kafka.user)?,
            password: optional(&kafka.password)?,
            registry: optional(&kafka.registry)?,
            identity: match &kafka.identity {
                Some((certificate, key)) => Some((resolved(certificate, &what)?, resolved(key, &what)?)),
                None => None,
            },
            ..KafkaProfile::clone(kafka)
        })),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(connection: &str) -> Profiles {
        let url = Setting::Cluster(connection.to_owned());
        let crm = ConnectionProfile::Postgres { url, password: None };
        Profiles { connections: BTreeMap::from([("crm".to_owned(), crm)]), ..Profiles::default() }
    }

    #[test]
    fn a_job_names_a_connection_of_the_cluster_and_its_own_profiles_have_no_secret() {
        let folder = tempfile::tempdir().unwrap();
        let secret = folder.path().join("password");
        std::fs::write(&secret, "hunter2\n").unwrap();
        let text = format!(
            "[connection.sales]\nkind = \"postgres\"\nurl = \"postgres://lake@crm/sales\"\n\
             password = {{ file = \"{0}\" }}\n[connection.lost]\nkind = \"postgres\"\n\
             url = {{ file = \"{0}.none\" }}\n[storage.\"s3://lake\"]\nsecret_access_key = {{ file = \"{0}\" }}\n\
             [connection.events]\nkind = \"clickhouse\"\nurl = \"http://ch:8123\"\n",
            secret.display()
        );
        let (storage, connections) = lake_job_file::parse_profiles("profiles.toml", &text).unwrap();
        let cluster = ClusterProfiles::new(Profiles { storage, connections });
        assert!(!format!("{cluster:?}").contains("hunter2"));
        let stores = |connection: &str, places: &Places| {
            Stores::new(job(connection)).with_cluster(&cluster.with_secrets(places)).unwrap()
        };

        let all = stores("sales", &Places::default());
        let found = all.connection("crm").unwrap();
        assert_eq!((found.url.as_str(), found.password.as_deref()), ("postgres://lake@crm/sales", Some("hunter2")));
        assert!(!serde_json::to_string(all.profiles()).unwrap().contains("hunter2"), "they travel with queries");
        let bucket = all.profile(&"s3://lake/silver".parse().unwrap()).1.unwrap();
        assert_eq!(bucket.options.get("secret_access_key"), Some(&Setting::Literal("hunter2".to_owned())));

        // The kind is that of the cluster's connection.
        assert_eq!(stores("events", &Places::default()).clickhouse("crm").unwrap().url, "http://ch:8123");

        let none = Places::named(BTreeMap::new());
        for (connection, places) in [("sales", &none), ("lost", &Places::default()), ("other", &Places::default())] {
            let refused = stores(connection, places).connection("crm").err().unwrap();
            assert_eq!((refused.class(), refused.code()), (ErrorClass::NotFound, "secret"), "{connection}");
        }
    }

    #[test]
    fn the_way_to_clickhouse_may_be_that_of_the_cluster() {
        let profiles = |name: &str, url: Setting| {
            let server = ConnectionProfile::Clickhouse { url, user: None, password: None };
            Profiles { connections: BTreeMap::from([(name.to_owned(), server)]), ..Profiles::default() }
        };
        let address = "https://ch.internal:8443";
        let cluster = ClusterProfiles(profiles("events", Setting::Literal(address.to_owned())));
        let stores = Stores::new(profiles("ch", Setting::Cluster("events".to_owned())));
        let stores = stores.with_cluster(&cluster.with_secrets(&Places::default())).unwrap();
        assert_eq!(stores.clickhouse("ch").unwrap().url, address);
    }
}
