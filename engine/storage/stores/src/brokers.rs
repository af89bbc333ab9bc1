//! The way to a Kafka cluster, with its secrets resolved in this process. Edge.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};
use lake_job::{Authorities, ConnectionProfile, KafkaProfile, Mechanism, Setting};

use super::{Access, Stores};

/// Where brokers listen that are named without a port.
const PORT: u16 = 9092;

/// How brokers are reached. Not serializable, never shown.
pub struct Brokers {
    /// `host:port`, with commas between them.
    pub servers: String,
    pub login: Option<Login>,
    /// `None` = connections are not encrypted.
    pub tls: Option<BrokerTls>,
}

/// Who logs in at brokers. With OAuth, user and password are the id and the secret of a client.
#[derive(Clone)]
pub struct Login {
    pub user: String,
    pub password: String,
    pub mechanism: Mechanism,
    pub token_endpoint: Option<TokenEndpoint>,
}

/// Where a client of OAuth gets its tokens.
#[derive(Clone)]
pub struct TokenEndpoint {
    pub url: String,
    pub scope: Option<String>,
    /// Of SASL: they go to the brokers.
    pub extensions: BTreeMap<String, String>,
    pub access: Access,
}

/// Certificates and keys are PEM.
pub struct BrokerTls {
    /// `None` = the public ones.
    pub authorities: Option<String>,
    pub accepts_any_host: bool,
    /// The client's certificate and its key.
    pub identity: Option<(String, String)>,
}

impl Brokers {
    /// Resolves the secrets of a profile. `what` names it in messages.
    ///
    /// # Errors
    /// `invalid-job` when its URL names no brokers; as [`Access::resolve`].
    pub fn resolve(profile: &KafkaProfile, access: &Access, what: &str) -> Result<Self> {
        let resolved = |setting: &Setting| access.resolve(setting, what);
        // A private key is never sent, so a job may name its file.
        let pem = |setting: &Setting| match setting {
            Setting::File(path) => access.read_secret_file(path, what),
            other => resolved(other),
        };
        let servers = servers(&resolved(&profile.url)?).ok_or_else(|| {
            let message = format!("{what}: expected a url such as kafka://k1:9092,k2:9092");
            EngineError::invalid("source-connection", message)
        })?;
        let token_endpoint = profile.token_url.as_ref().map(resolved).transpose()?.map(|url| TokenEndpoint {
            url,
            scope: profile.scope.clone(),
            extensions: profile.extensions.clone(),
            access: access.clone(),
        });
        let login = match (&profile.user, &profile.password) {
            (Some(user), Some(password)) => {
                let (user, password) = (resolved(user)?, resolved(password)?);
                Some(Login { user, password, mechanism: profile.mechanism, token_endpoint })
            }
            _ => None,
        };
        let authorities = match &profile.ca {
            None => return Ok(Self { servers, login, tls: None }),
            Some(Authorities::Public) => None,
            Some(Authorities::File(path)) => Some(access.read_secret_file(path, what)?),
            Some(Authorities::Pem(text)) => Some(text.clone()),
        };
        let identity = match &profile.identity {
            Some((certificate, key)) => Some((pem(certificate)?, pem(key)?)),
            None => None,
        };
        let tls = BrokerTls { authorities, accepts_any_host: profile.accepts_any_host, identity };
        Ok(Self { servers, login, tls: Some(tls) })
    }
}

impl Stores {
    /// The brokers of a connection.
    ///
    /// # Errors
    /// `invalid-job` when no such connection to Kafka is declared, or its URL names no brokers; `not-found` when a secret
    /// reference does not resolve, `denied` when jobs may not use it.
    pub fn brokers(&self, name: &str) -> Result<Brokers> {
        Brokers::resolve(self.kafka(name)?, &self.access, &format!("connection '{name}'"))
    }

    /// The address of the registry of a connection, which may have a password in it; `None` when it names none.
    ///
    /// # Errors
    /// As [`Self::brokers`].
    pub fn registry(&self, name: &str) -> Result<Option<String>> {
        let registry = self.kafka(name)?.registry.as_ref();
        registry.map(|setting| self.access.resolve(setting, &format!("connection '{name}'"))).transpose()
    }

    fn kafka(&self, name: &str) -> Result<&KafkaProfile> {
        match self.declared(name)? {
            Some(ConnectionProfile::Kafka(profile)) => Ok(profile),
            Some(_) | None => {
                let message = format!("connection '{name}' to Kafka is not declared");
                Err(EngineError::invalid("connection", message))
            }
        }
    }
}

/// The brokers that a URL names, each with its port.
fn servers(url: &str) -> Option<String> {
    let hosts = url.trim().strip_prefix("kafka://")?.trim_end_matches('/');
    let has_port = |host: &str| match host.rsplit_once(':') {
        // The last part of an address in brackets is no port.
        Some((_, port)) => !port.contains(']'),
        None => false,
    };
    let is_host = |host: &str| !host.is_empty() && !host.contains(['@', '/', '?', ' ']);
    let servers: Option<Vec<String>> = hosts
        .split(',')
        .map(str::trim)
        .map(|host| match has_port(host) {
            _ if !is_host(host) => None,
            true => Some(host.to_owned()),
            false => Some(format!("{host}:{PORT}")),
        })
        .collect();
    servers.map(|servers| servers.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Profiles;

    #[test]
    fn brokers_get_the_usual_port_when_they_name_none() {
        for (url, expected) in [
            ("kafka://k1:9093,k2", Some("k1:9093,k2:9092")),
            ("kafka://[::1],[fe80::1]:9093/", Some("[::1]:9092,[fe80::1]:9093")),
            ("kafka://", None),
            ("kafka://a:b@k1", None),
            ("k1:9092", None),
        ] {
            assert_eq!(servers(url).as_deref(), expected, "{url}");
        }
    }

    #[test]
    fn secrets_are_read_where_they_are_used() {
        let folder = tempfile::tempdir().unwrap();
        let secret = folder.path().join("password");
        std::fs::write(&secret, "hunter2\n").unwrap();
        let literal = |text: &str| Setting::Literal(text.to_owned());
        let profile = KafkaProfile {
            user: Some(literal("lake")),
            password: Some(Setting::File(secret.display().to_string())),
            mechanism: Mechanism::Plain,
            ca: Some(Authorities::Public),
            ..KafkaProfile::new(literal("kafka://k1"))
        };
        let connections = BTreeMap::from([("bus".to_owned(), ConnectionProfile::Kafka(Box::new(profile)))]);
        let stores = Stores::new(Profiles { connections, ..Profiles::default() });
        let found = stores.brokers("bus").unwrap();
        assert_eq!(found.servers, "k1:9092");
        assert_eq!(found.login.map(|login| login.password).as_deref(), Some("hunter2"));
        assert_eq!(stores.brokers("other").err().map(|error| error.code().to_owned()).as_deref(), Some("connection"));
    }
}
