//! The options of Java's client that say how brokers are reached. Edge: reads key stores.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_kafka::key_store::{KeyStore, Passwords};
use lake_engine_kafka::spark::Isolation;
use lake_engine_stores::{Access, Brokers};
use lake_job::{Authorities, KafkaProfile, Mechanism, Setting};
use regex::Regex;

use crate::options::{Options, invalid};

/// The handlers that do no more than Lake does: Apache's, and Strimzi's.
const OAUTH_HANDLERS: [&str; 2] = [".OAuthBearerLoginCallbackHandler", ".JaasClientOauthLoginCallbackHandler"];
const STRIMZI_KEYS: [&str; 4] = ["oauth.token.endpoint.uri", "oauth.client.id", "oauth.client.secret", "oauth.scope"];

/// The brokers that the options `kafka.…` name.
///
/// # Errors
/// `invalid-job` (code `stream-option`).
pub fn brokers(options: &Options) -> Result<Brokers> {
    Brokers::resolve(&broker_profile(options)?, &Access::default(), "kafka.bootstrap.servers")
}

/// The same as the connection of a job. It has the secrets themselves, so it must stay in this process.
///
/// # Errors
/// As [`brokers`].
pub fn broker_profile(options: &Options) -> Result<KafkaProfile> {
    let servers = options.get("kafka.bootstrap.servers").filter(|servers| !servers.trim().is_empty());
    let servers = servers.ok_or_else(|| invalid("no brokers are named: set kafka.bootstrap.servers".to_owned()))?;
    // Java's client takes the name of a listener before each.
    let servers = servers.split(',').filter_map(|server| server.trim().rsplit("://").next());
    let servers: Vec<_> = servers.filter(|server| !server.is_empty()).collect();
    let protocol = options.get("kafka.security.protocol").unwrap_or("PLAINTEXT").to_uppercase();
    if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&protocol.as_str()) {
        return Err(options.invalid_value("kafka.security.protocol", "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"));
    }
    let mut profile = KafkaProfile::new(Setting::Literal(format!("kafka://{}", servers.join(","))));
    if protocol.starts_with("SASL") {
        add_login(options, &mut profile)?;
    }
    if protocol.ends_with("SSL") {
        add_tls(options, &mut profile)?;
    }
    Ok(profile)
}

/// Unlike in Spark, only committed records are read unless the option says otherwise.
///
/// # Errors
/// `invalid-job` (code `stream-option`).
pub fn isolation(options: &Options) -> Result<Isolation> {
    const NAME: &str = "kafka.isolation.level";
    match options.get(NAME).map(|level| level.trim().to_lowercase()).as_deref() {
        None | Some("read_committed") => Ok(Isolation::ReadCommitted),
        Some("read_uncommitted") => Ok(Isolation::ReadUncommitted),
        Some(_) => Err(options.invalid_value(NAME, "read_committed or read_uncommitted")),
    }
}

fn add_login(options: &Options, profile: &mut KafkaProfile) -> Result<()> {
    const MECHANISM: &str = "kafka.sasl.mechanism";
    const HANDLER: &str = "kafka.sasl.login.callback.handler.class";
    profile.mechanism = match options.get(MECHANISM).unwrap_or_default().to_uppercase().as_str() {
        "PLAIN" => Mechanism::Plain,
        "SCRAM-SHA-256" => Mechanism::ScramSha256,
        "SCRAM-SHA-512" => Mechanism::ScramSha512,
        "OAUTHBEARER" => Mechanism::OAuthBearer,
        _ => return Err(options.invalid_value(MECHANISM, "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")),
    };
    if options.get(HANDLER).is_some_and(|class| !OAUTH_HANDLERS.iter().any(|known| class.trim().ends_with(known))) {
        return Err(
            options.invalid_value(HANDLER, "Apache's OAuthBearerLoginCallbackHandler, because Lake loads no Java")
        );
    }
    let jaas = jaas_values(options.get("kafka.sasl.jaas.config").unwrap_or_default());
    if let Some(key) = jaas.keys().find(|key| key.starts_with("oauth.") && !STRIMZI_KEYS.contains(&key.as_str())) {
        return Err(invalid(format!(
            "{key} in kafka.sasl.jaas.config is not supported: use only {}",
            STRIMZI_KEYS.join(", ")
        )));
    }
    // An option of the client wins over the keys of JAAS.
    let find = |option: &str, keys: &[&str]| {
        let own = options.get(&format!("kafka.sasl.oauthbearer.{option}")).map(str::to_owned);
        own.or_else(|| keys.iter().find_map(|key| jaas.get(*key).cloned()))
    };
    let (user, password, example) = if profile.mechanism == Mechanism::OAuthBearer {
        let url = find("token.endpoint.url", &["oauth.token.endpoint.uri"]);
        let missing = || invalid("OAUTHBEARER needs kafka.sasl.oauthbearer.token.endpoint.url".to_owned());
        profile.token_url = Some(Setting::Literal(url.ok_or_else(missing)?));
        profile.scope = find("scope", &["scope", "oauth.scope"]);
        let extension =
            |(key, value): (&String, &String)| Some((key.strip_prefix("extension_")?.to_owned(), value.clone()));
        profile.extensions = jaas.iter().filter_map(extension).collect();
        (
            find("client.credentials.client.id", &["clientId", "oauth.client.id"]),
            find("client.credentials.client.secret", &["clientSecret", "oauth.client.secret"]),
            r#"clientId="…" clientSecret="…";"#,
        )
    } else {
        (jaas.get("username").cloned(), jaas.get("password").cloned(), r#"username="…" password="…";"#)
    };
    if user.is_none() || password.is_none() {
        return Err(invalid(format!("kafka.sasl.jaas.config names no user: end it with {example}")));
    }
    (profile.user, profile.password) = (user.map(Setting::Literal), password.map(Setting::Literal));
    Ok(())
}

fn jaas_values(config: &str) -> BTreeMap<String, String> {
    let pair = Regex::new(r#"([\w.]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\s;]+))"#);
    let (Ok(pair), Ok(escape)) = (pair, Regex::new(r"\\(.)")) else { return BTreeMap::new() };
    let entry = |found: regex::Captures<'_>| {
        let value = found.iter().skip(2).flatten().next()?.as_str();
        Some((found.get(1)?.as_str().to_owned(), escape.replace_all(value, "$1").into_owned()))
    };
    pair.captures_iter(config).filter_map(entry).collect()
}

fn add_tls(options: &Options, profile: &mut KafkaProfile) -> Result<()> {
    let get = |name: &str| options.get(&format!("kafka.ssl.{name}"));
    profile.accepts_any_host = get("endpoint.identification.algorithm").is_some_and(|name| name.trim().is_empty());

    let passwords = Passwords { store: get("truststore.password"), key: None };
    let trusted = load(options, "truststore", get("truststore.certificates").map(str::to_owned), passwords)?;
    profile.ca = Some(trusted.map_or(Authorities::Public, |store| Authorities::Pem(store.certificates)));

    let store = get("keystore.password");
    let passwords = Passwords { store, key: get("key.password").or(store).or(Some("")) };
    let inline =
        get("keystore.key").map(|key| format!("{key}\n{}", get("keystore.certificate.chain").unwrap_or_default()));
    if let Some(KeyStore { certificates, key }) = load(options, "keystore", inline, passwords)? {
        // A store without a key is often named for brokers that want none.
        profile.identity = key.map(|key| (Setting::Literal(certificates), Setting::Literal(key)));
    }
    Ok(())
}

/// The store that is in an option as PEM, or else in the file at its location.
fn load(options: &Options, kind: &str, inline: Option<String>, passwords: Passwords<'_>) -> Result<Option<KeyStore>> {
    let location = options.get(&format!("kafka.ssl.{kind}.location")).filter(|path| !path.is_empty());
    let (content, name) = match (inline, location) {
        (Some(pem), _) => (Ok(pem.into_bytes()), format!("the {kind} in the options")),
        (None, Some(path)) => (std::fs::read(path), format!("the {kind} '{path}'")),
        (None, None) => return Ok(None),
    };
    let unusable =
        |problem: &str| invalid(format!("{name} cannot be used: {problem}; check the options kafka.ssl.{kind}.*"));
    let store =
        KeyStore::parse(&content.map_err(|error| unusable(&error.to_string()))?, passwords).map_err(unusable)?;
    if store.certificates.is_empty() {
        return Err(unusable("it holds no certificate"));
    }
    Ok(Some(store))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_has_the_quoted_values_of_jaas() {
        let values = jaas_values(r#"org.apache.kafka.Module required password = "a\"b username=x;" username='ann';"#);
        assert_eq!((values["password"].as_str(), values["username"].as_str()), ("a\"b username=x;", "ann"));
        assert!(jaas_values("Module required;").is_empty());
    }
}
