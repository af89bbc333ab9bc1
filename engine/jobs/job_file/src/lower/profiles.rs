//! `[connection]`, and the settings of all profiles: secrets are references, and nothing that may be one is shown. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, ConnectionProfile, KafkaProfile, Setting, StorageProfile, names};
use url::{Url, form_urlencoded};

use super::Lowering;
use crate::document::{Node, Place};
use crate::spec;

mod iceberg;
mod kafka;

/// Keys that only connections to Kafka have.
const KAFKA_KEYS: [&str; 10] = [
    "user",
    "mechanism",
    "ca",
    "verify_hostname",
    "certificate",
    "key",
    "token_url",
    "scope",
    "extensions",
    "registry",
];

/// What a literal may be.
#[derive(Clone, Copy)]
pub(super) enum Literal {
    Secret,
    Plain,
}

/// Connection profiles by name.
pub(crate) fn connections(
    written: &BTreeMap<String, spec::Connection>,
    section: Option<&Node>,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, ConnectionProfile> {
    let mut profiles = BTreeMap::new();
    for entry in section.map_or(&[][..], Node::entries) {
        let Some(connection) = written.get(&entry.key) else { continue };
        let key = format!("connection.{}", entry.key);
        if !names::is_identifier(&entry.key) {
            let message = format!("'{}' is not a connection name: expected {}", entry.key, names::RULE);
            lowering.error(&entry.place, Code::InvalidName, &key, message);
        }
        if connection.kind != spec::ConnectionKind::Iceberg {
            lowering.refuse("options", &entry.node, &key, "'options' goes with kind = \"iceberg\"");
        }
        let url = match &connection.url {
            spec::Address::Url(value) => setting(value, Literal::Plain, &entry.node, &key, "url", lowering),
            spec::Address::Cluster(reference) => {
                let profile = of_cluster(reference, connection.kind, &entry.node, &key, lowering);
                profiles.insert(entry.key.clone(), profile);
                continue;
            }
        };
        if connection.kind == spec::ConnectionKind::Iceberg {
            let profile = iceberg::catalog(connection, url, &entry.node, &key, lowering);
            profiles.extend(profile.map(|found| (entry.key.clone(), found)));
            continue;
        }
        if connection.kind == spec::ConnectionKind::Clickhouse {
            let profile = clickhouse(connection, url, &entry.node, &key, lowering);
            profiles.extend(profile.map(|found| (entry.key.clone(), found)));
            continue;
        }
        if connection.kind == spec::ConnectionKind::Kafka {
            let profile = kafka::brokers(connection, url, &entry.node, &key, lowering);
            profiles.extend(profile.map(|found| (entry.key.clone(), ConnectionProfile::Kafka(Box::new(found)))));
            continue;
        }
        for other in KAFKA_KEYS {
            lowering.refuse(other, &entry.node, &key, format!("'{other}' goes with kind = \"kafka\""));
        }
        if let Some(Setting::Literal(url)) = &url {
            check_database_url(url, connection.kind, entry.node.place_of("url"), &format!("{key}.url"), lowering);
        }
        let password = connection.password.as_ref();
        let password = password.and_then(|v| setting(v, Literal::Secret, &entry.node, &key, "password", lowering));
        let Some(url) = url else { continue };
        let profile = match connection.kind {
            spec::ConnectionKind::Mysql => ConnectionProfile::Mysql { url, password },
            _ => ConnectionProfile::Postgres { url, password },
        };
        profiles.insert(entry.key.clone(), profile);
    }
    profiles
}

/// A connection of the cluster has all its settings: a job that could change one could send the others elsewhere.
fn of_cluster(
    reference: &spec::ClusterReference,
    kind: spec::ConnectionKind,
    node: &Node,
    key: &str,
    lowering: &mut Lowering<'_>,
) -> ConnectionProfile {
    let name = &reference.cluster;
    if !names::is_identifier(name) {
        let message = format!("'{name}' is not the name of a connection of the cluster: expected {}", names::RULE);
        lowering.error(node.place_of("url"), Code::InvalidName, &format!("{key}.url"), message);
    }
    for other in
        KAFKA_KEYS.into_iter().chain(["password"]).chain((kind == spec::ConnectionKind::Iceberg).then_some("options"))
    {
        lowering.refuse(
            other,
            node,
            key,
            format!("'{other}' does not go with a connection of the cluster, which has its own"),
        );
    }
    let url = Setting::Cluster(name.clone());
    match kind {
        spec::ConnectionKind::Postgres => ConnectionProfile::Postgres { url, password: None },
        spec::ConnectionKind::Mysql => ConnectionProfile::Mysql { url, password: None },
        spec::ConnectionKind::Clickhouse => ConnectionProfile::Clickhouse { url, user: None, password: None },
        spec::ConnectionKind::Iceberg => ConnectionProfile::Iceberg { url, options: BTreeMap::new() },
        spec::ConnectionKind::Kafka => ConnectionProfile::Kafka(Box::new(KafkaProfile::new(url))),
    }
}

/// The way to a ClickHouse server; `None` when it has no URL, which the report then says.
fn clickhouse(
    written: &spec::Connection,
    url: Option<Setting>,
    node: &Node,
    key: &str,
    lowering: &mut Lowering<'_>,
) -> Option<ConnectionProfile> {
    for other in KAFKA_KEYS.into_iter().filter(|key| *key != "user") {
        lowering.refuse(other, node, key, format!("'{other}' goes with kind = \"kafka\""));
    }
    if let Some(Setting::Literal(address)) = &url {
        check_address(address, node.place_of("url"), &format!("{key}.url"), lowering);
    }
    let user = written.user.as_ref().and_then(|v| setting(v, Literal::Plain, node, key, "user", lowering));
    let password = written.password.as_ref();
    let password = password.and_then(|v| setting(v, Literal::Secret, node, key, "password", lowering));
    Some(ConnectionProfile::Clickhouse { url: url?, user, password })
}

/// The address of a web server, without a password in it.
fn check_address(address: &str, place: &Place, key: &str, lowering: &mut Lowering<'_>) {
    match Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host()) {
        None => lowering.error(place, Code::InvalidUrl, key, "expected http://host:port or https://host:port"),
        Some(url) if has_password(&url) => {
            let name = key.rsplit('.').next().unwrap_or_default();
            let message = format!(
                "a password must not be written in job.toml: take the whole address from {name} = {{ env = \"...\" }}"
            );
            lowering.error(place, Code::LiteralSecret, key, message);
        }
        Some(_) => {}
    }
}

fn check_database_url(text: &str, kind: spec::ConnectionKind, place: &Place, key: &str, lowering: &mut Lowering<'_>) {
    let (has_password, scheme, variable) = if kind == spec::ConnectionKind::Mysql {
        let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "mysql" | "mariadb") && url.has_host());
        let has_password = |url: Url| url.password().is_some() || url.query_pairs().any(|(name, _)| name == "password");
        (url.map(has_password), "mysql", "MYSQL_PWD")
    } else {
        (has_postgres_password(text), "postgres", "PGPASSWORD")
    };
    match has_password {
        None => {
            let message = format!("expected {scheme}://user@host:port/database, with the password under 'password'");
            lowering.error(place, Code::InvalidUrl, key, message);
        }
        Some(true) => {
            let message = format!(
                "a password must not be written in job.toml: take it out of the URL and add password = {{ env = \"{variable}\" }}, \
                 or take the whole URL from url = {{ env = \"...\" }}"
            );
            lowering.error(place, Code::LiteralSecret, key, message);
        }
        Some(false) => {}
    }
}

/// Whether a URL has a password, as PostgreSQL's client library reads it: it may name several hosts, each with a port of its
/// own, or name them among its options, which other URLs cannot. `None` for another scheme, or a URL that names no host.
fn has_postgres_password(text: &str) -> Option<bool> {
    let rest = text.strip_prefix("postgres://").or_else(|| text.strip_prefix("postgresql://"))?;
    // An '@' may also stand in the value of an option.
    let is_user = |text: &str| text.split_once('/').is_none_or(|(_, path)| !path.contains('?'));
    let named = rest.split_once('@').filter(|(user, _)| is_user(user));
    let (user, rest) = named.map_or((None, rest), |(user, rest)| (Some(user), rest));
    let (address, options) = rest.split_once('?').unwrap_or((rest, ""));
    let hosts = address.split('/').next().unwrap_or_default();
    let options: Vec<_> = form_urlencoded::parse(options.as_bytes()).collect();
    let are_hosts = !hosts.is_empty() && hosts.split(',').all(is_host);
    let is_elsewhere = hosts.is_empty() && options.iter().any(|(key, _)| matches!(&**key, "host" | "hostaddr"));
    let has_password = user.and_then(|user| user.split_once(':')).is_some_and(|(_, password)| !password.is_empty())
        || options.iter().any(|(key, _)| key.to_ascii_lowercase().contains("password"));
    (are_hosts || is_elsewhere).then_some(has_password)
}

/// `host`, `host:port`, `[address]:port`
fn is_host(text: &str) -> bool {
    let (host, port) = match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, port)) => (host, port.strip_prefix(':').or(port.is_empty().then_some(""))),
        None => text.split_once(':').map_or((text, Some("")), |(host, port)| (host, Some(port))),
    };
    let is_name = !host.is_empty() && !host.contains(|letter: char| letter.is_whitespace() || letter.is_control());
    is_name && port.is_some_and(|port| port.is_empty() || port.parse::<u16>().is_ok())
}

pub(super) fn has_password(url: &Url) -> bool {
    url.password().is_some() || url.query_pairs().any(|(key, _)| key.to_ascii_lowercase().contains("password"))
}

/// A value or reference as it is written in `node` under `name`.
pub(super) fn setting(
    value: &spec::Value,
    literal: Literal,
    node: &Node,
    parent: &str,
    name: &str,
    lowering: &mut Lowering<'_>,
) -> Option<Setting> {
    let (place, key) = (node.place_of(name), format!("{parent}.{name}"));
    match (value, literal) {
        (spec::Value::Text(_), Literal::Secret) => {
            let variable = StorageProfile::secret_variable(name).unwrap_or("PGPASSWORD");
            let message = format!(
                "a secret must not be written in job.toml: use {name} = {{ env = \"{variable}\" }} or \
                 {{ file = \"/run/secrets/{name}\" }}"
            );
            lowering.error(place, Code::LiteralSecret, &key, message);
            None
        }
        (spec::Value::Text(text), Literal::Plain) => Some(Setting::Literal(text.clone())),
        (spec::Value::Env(spec::EnvReference { env }), _) => {
            if env.is_empty() || env.contains(['=', '\0', ' ']) {
                let message = format!("expected the name of an environment variable, found '{env}'");
                lowering.error(place, Code::InvalidValue, &key, message);
            }
            Some(Setting::Env(env.clone()))
        }
        (spec::Value::File(spec::FileReference { file }), _) => {
            if !file.starts_with('/') {
                let message = format!("expected an absolute path: it is read where the job runs; found '{file}'");
                lowering.error(place, Code::InvalidValue, &key, message);
            }
            Some(Setting::File(file.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_are_hosts_without_a_user() {
        for (text, expected) in [
            ("kafka://k1:9092", true),
            ("kafka://k1:9092,k2,[fe80::1]:9093/", true),
            ("kafka://ann:hunter2@k1:9092", false),
            ("kafka://k1:9092/topic", false),
            ("kafka://", false),
            ("k1:9092", false),
        ] {
            assert_eq!(kafka::are_brokers(text), expected, "{text}");
        }
    }

    #[test]
    fn urls_of_postgres_may_name_several_hosts() {
        for (text, expected) in [
            ("postgres://reader@db.internal:5432/crm", Some(false)),
            ("postgresql://h1:5432,h2:5433/db?target_session_attrs=standby&sslmode=verify-full", Some(false)),
            ("postgres://u@[fe80::1]:5432,h2/db", Some(false)),
            ("postgres:///db?host=/run/postgresql", Some(false)),
            ("postgres://h:5432/db?user=reader@corp", Some(false)),
            ("postgres://u:hunter2@h1,h2/db", Some(true)),
            ("postgres://u@h1,h2/db?sslpassword=hunter2", Some(true)),
            ("postgres:///db", None),
            ("postgres://u@h1:port/db", None),
            ("postgres://u@h1,,h2/db", None),
            ("postgres://my host/db", None),
            ("mysql://u@h/db", None),
        ] {
            assert_eq!(has_postgres_password(text), expected, "{text}");
        }
    }
}
