//! The options of the format `kafka`: brokers, topics, and where to begin and end. Edge: reads a file of certificates.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_stores::{Brokers, Login, Trusted};
use lake_job::Mechanism;
use regex::Regex;

use crate::options::{Options, invalid};

/// Numbers by topic and partition.
pub(super) type Positions = BTreeMap<String, BTreeMap<i32, i64>>;

/// In the JSON of an option these stand for the end and the beginning of a partition.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;

/// Which partitions are read.
pub(super) enum Subscription {
    Topics(Vec<String>),
    Pattern(Regex),
    Partitions(BTreeMap<String, Vec<i32>>),
}

/// Where a read begins or ends.
pub(super) enum Bound {
    /// [`LATEST`] or [`EARLIEST`] in all partitions.
    All(i64),
    Offsets(Positions),
    Timestamp(i64),
    Timestamps(Positions),
}

impl Subscription {
    pub(super) fn parse(options: &Options) -> Result<Self> {
        match ["subscribe", "subscribePattern", "assign"].map(|name| options.get(name)) {
            [Some(list), None, None] => {
                let topics: Vec<_> = list.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
                if topics.is_empty() {
                    return Err(options.invalid_value("subscribe", "topics, with commas between them"));
                }
                Ok(Self::Topics(topics.into_iter().map(str::to_owned).collect()))
            }
            [None, Some(pattern), None] => Regex::new(&format!("^(?:{pattern})$"))
                .map(Self::Pattern)
                .map_err(|_| options.invalid_value("subscribePattern", "a regular expression without look-around")),
            [None, None, Some(json)] => serde_json::from_str(json)
                .map(Self::Partitions)
                .map_err(|_| options.invalid_value("assign", r#"JSON such as {"orders": [0, 1]}"#)),
            _ => Err(invalid("the topics are not clear: set one of subscribe, subscribePattern and assign".to_owned())),
        }
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::Topics(topics) => format!("Subscribe[{}]", topics.join(", ")),
            Self::Pattern(pattern) => format!("SubscribePattern[{pattern}]"),
            Self::Partitions(partitions) => format!("Assign[{partitions:?}]"),
        }
    }

    pub(super) fn has(&self, topic: &str, partition: i32) -> bool {
        match self {
            Self::Partitions(all) => all.get(topic).is_some_and(|partitions| partitions.contains(&partition)),
            Self::Topics(topics) => topics.iter().any(|known| known == topic),
            Self::Pattern(pattern) => pattern.is_match(topic),
        }
    }
}

impl Bound {
    /// `side` is `starting` or `ending`.
    pub(super) fn parse(options: &Options, side: &str, default: i64) -> Result<Self> {
        let [timestamp, timestamps, offsets] =
            ["Timestamp", "OffsetsByTimestamp", "Offsets"].map(|name| format!("{side}{name}"));
        let example = r#"JSON such as {"orders": {"0": 23}}"#;
        if let Some(ms) = options.get(&timestamp) {
            return ms
                .trim()
                .parse()
                .map(Self::Timestamp)
                .map_err(|_| options.invalid_value(&timestamp, "milliseconds"));
        }
        if let Some(json) = options.get(&timestamps) {
            return serde_json::from_str(json)
                .map(Self::Timestamps)
                .map_err(|_| options.invalid_value(&timestamps, example));
        }
        match options.get(&offsets).map(str::trim) {
            None => Ok(Self::All(default)),
            Some(word) if word.eq_ignore_ascii_case("earliest") => Ok(Self::All(EARLIEST)),
            Some(word) if word.eq_ignore_ascii_case("latest") => Ok(Self::All(LATEST)),
            Some(json) => serde_json::from_str(json)
                .map(Self::Offsets)
                .map_err(|_| options.invalid_value(&offsets, &format!("earliest, latest, or {example}"))),
        }
    }
}

/// The brokers that the options `kafka.…` name.
///
/// # Errors
/// `invalid-job` (code `stream-option`).
pub fn brokers(options: &Options) -> Result<Brokers> {
    let servers = options.get("kafka.bootstrap.servers").filter(|servers| !servers.trim().is_empty());
    let servers = servers.ok_or_else(|| invalid("no brokers are named: set kafka.bootstrap.servers".to_owned()))?;
    // Java's client takes the name of a listener before each.
    let servers: Vec<_> = servers.split(',').filter_map(|server| server.trim().rsplit("://").next()).collect();
    let protocol = options.get("kafka.security.protocol").unwrap_or("PLAINTEXT").to_uppercase();
    if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&protocol.as_str()) {
        return Err(options.invalid_value("kafka.security.protocol", "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"));
    }
    Ok(Brokers {
        servers: servers.join(","),
        login: protocol.starts_with("SASL").then(|| login(options)).transpose()?,
        trusted: protocol.ends_with("SSL").then(|| trusted(options)).transpose()?,
    })
}

fn login(options: &Options) -> Result<Login> {
    let mechanism = match options.get("kafka.sasl.mechanism").unwrap_or_default().to_uppercase().as_str() {
        "PLAIN" => Mechanism::Plain,
        "SCRAM-SHA-256" => Mechanism::ScramSha256,
        "SCRAM-SHA-512" => Mechanism::ScramSha512,
        _ => return Err(options.invalid_value("kafka.sasl.mechanism", "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")),
    };
    let config = options.get("kafka.sasl.jaas.config").unwrap_or_default();
    let missing = || invalid(r#"kafka.sasl.jaas.config names no user: end it with username="…" password="…";"#.into());
    let [user, password] = ["username", "password"].map(|key| jaas_value(config, key).ok_or_else(missing));
    Ok(Login { user: user?, password: password?, mechanism })
}

fn jaas_value(config: &str, key: &str) -> Option<String> {
    let pair = Regex::new(r#"(\w+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\s;]+))"#).ok()?;
    let found = pair.captures_iter(config).find(|found| &found[1] == key)?;
    let value = found.iter().skip(2).flatten().next()?.as_str();
    Some(Regex::new(r"\\(.)").ok()?.replace_all(value, "$1").into_owned())
}

fn trusted(options: &Options) -> Result<Trusted> {
    const LOCATION: &str = "kafka.ssl.truststore.location";
    if let Some(certificates) = options.get("kafka.ssl.truststore.certificates") {
        return Ok(Trusted::These(certificates.to_owned()));
    }
    let Some(path) = options.get(LOCATION) else { return Ok(Trusted::Public) };
    let text = std::fs::read_to_string(path).ok().filter(|text| text.contains("-----BEGIN"));
    text.map(Trusted::These)
        .ok_or_else(|| options.invalid_value(LOCATION, "a file of PEM, as keytool -list -rfc prints it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_has_the_quoted_values_of_jaas() {
        let config = r#"org.apache.kafka.Module required password = "a\"b username=x;" username='ann';"#;
        assert_eq!(jaas_value(config, "password").as_deref(), Some("a\"b username=x;"));
        assert_eq!(jaas_value(config, "username").as_deref(), Some("ann"));
        assert_eq!(jaas_value("Module required;", "username"), None);
    }
}
