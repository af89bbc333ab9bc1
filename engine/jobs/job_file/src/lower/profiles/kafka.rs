//! `[connection]` with `kind = "kafka"`. Pure.

use lake_job::{Authorities, Code, KafkaProfile, Mechanism, Setting};

use super::{Literal, Lowering, check_address, is_host, setting};
use crate::document::Node;
use crate::spec;

/// The way to the brokers of Kafka; `None` when it has no usable URL, which the report then says.
pub(super) fn brokers(
    written: &spec::Connection,
    url: Option<Setting>,
    node: &Node,
    key: &str,
    lowering: &mut Lowering<'_>,
) -> Option<KafkaProfile> {
    if let Some(Setting::Literal(url)) = &url
        && !are_brokers(url)
    {
        let message = "expected kafka://host:port, or several as in kafka://k1:9092,k2:9092; who logs in stands under \
                       'user' and 'password'";
        lowering.error(node.place_of("url"), Code::InvalidUrl, &format!("{key}.url"), message);
    }
    let user = written.user.as_ref().and_then(|v| setting(v, Literal::Plain, node, key, "user", lowering));
    let password = written.password.as_ref();
    let password = password.and_then(|v| setting(v, Literal::Secret, node, key, "password", lowering));
    check_combinations(written, node, key, lowering);
    let registry = written.registry.as_ref();
    let registry = registry.and_then(|v| setting(v, Literal::Plain, node, key, "registry", lowering));
    if let Some(Setting::Literal(address)) = &registry {
        check_address(address, node.place_of("registry"), &format!("{key}.registry"), lowering);
    }
    let ca = written.ca.as_deref().map(|written| match written {
        "public" => Authorities::Public,
        path => Authorities::File(path.to_owned()),
    });
    let ca_path = written.ca.as_ref().filter(|path| *path != "public");
    for (name, path) in [("ca", ca_path), ("certificate", written.certificate.as_ref()), ("key", written.key.as_ref())]
    {
        if path.is_some_and(|path| !path.starts_with('/')) {
            let public = if name == "ca" { "\"public\", or " } else { "" };
            let message = format!("expected {public}the absolute path of a PEM file: it is read where the job runs");
            lowering.error(node.place_of(name), Code::InvalidValue, &format!("{key}.{name}"), message);
        }
    }
    if let Some(address) = &written.token_url {
        check_address(address, node.place_of("token_url"), &format!("{key}.token_url"), lowering);
    }
    Some(KafkaProfile {
        url: url?,
        user,
        password,
        mechanism: written.mechanism.unwrap_or_default(),
        ca,
        accepts_any_host: written.verify_hostname == Some(false),
        identity: written.certificate.clone().map(Setting::File).zip(written.key.clone().map(Setting::File)),
        token_url: written.token_url.clone().map(Setting::Literal),
        scope: written.scope.clone(),
        extensions: written.extensions.clone(),
        registry,
    })
}

fn check_combinations(written: &spec::Connection, node: &Node, key: &str, lowering: &mut Lowering<'_>) {
    const TOGETHER: &str = "'user' and 'password' go together";
    let (has_user, has_password, has_ca) = (written.user.is_some(), written.password.is_some(), written.ca.is_some());
    let (has_certificate, has_key) = (written.certificate.is_some(), written.key.is_some());
    let (is_oauth, has_token_url) = (written.mechanism == Some(Mechanism::OAuthBearer), written.token_url.is_some());
    for (name, is_wrong, message) in [
        ("user", has_user && !has_password, TOGETHER),
        ("password", has_password && !has_user, TOGETHER),
        ("mechanism", written.mechanism.is_some() && !has_user, "'mechanism' goes with 'user'"),
        ("mechanism", is_oauth && !has_token_url, "OAUTHBEARER needs 'token_url'"),
        ("token_url", has_token_url && !is_oauth, "'token_url' goes with mechanism = \"OAUTHBEARER\""),
        ("scope", written.scope.is_some() && !is_oauth, "'scope' goes with mechanism = \"OAUTHBEARER\""),
        (
            "extensions",
            !written.extensions.is_empty() && !is_oauth,
            "'extensions' goes with mechanism = \"OAUTHBEARER\"",
        ),
        ("certificate", has_certificate && !(has_key && has_ca), "'certificate' goes with 'key' and 'ca'"),
        ("key", has_key && !has_certificate, "'key' goes with 'certificate'"),
        ("verify_hostname", written.verify_hostname.is_some() && !has_ca, "'verify_hostname' goes with 'ca'"),
    ] {
        if is_wrong {
            lowering.error(node.key_place(name), Code::KeyCombination, &format!("{key}.{name}"), message);
        }
    }
}

/// `kafka://host:port,host:port`
pub(super) fn are_brokers(url: &str) -> bool {
    let hosts = url.strip_prefix("kafka://").map(|hosts| hosts.strip_suffix('/').unwrap_or(hosts));
    hosts.is_some_and(|hosts| !hosts.contains(['@', '/', '?', '#']) && hosts.split(',').all(is_host))
}
