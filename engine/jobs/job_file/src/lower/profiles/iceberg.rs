//! `[connection]` with `kind = "iceberg"`. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, ConnectionProfile, HttpSource, Setting};

use super::{KAFKA_KEYS, Literal, check_address, setting};
use crate::document::Node;
use crate::lower::Lowering;
use crate::spec;

const PLAIN_OPTIONS: [&str; 4] = ["warehouse", "prefix", "scope", "oauth2-server-uri"];
const SECRET_OPTIONS: [&str; 2] = ["token", "credential"];

/// The profile of a REST catalogue; `None` when it has no URL, which the report then says.
pub(super) fn catalog(
    written: &spec::Connection,
    url: Option<Setting>,
    node: &Node,
    key: &str,
    lowering: &mut Lowering<'_>,
) -> Option<ConnectionProfile> {
    for other in KAFKA_KEYS.into_iter().chain(["password"]) {
        let message = format!("'{other}' does not go with kind = \"iceberg\": 'options' has 'token' and 'credential'");
        lowering.refuse(other, node, key, message);
    }
    if let Some(Setting::Literal(address)) = &url {
        check_address(address, node.place_of("url"), &format!("{key}.url"), lowering);
    }
    let options = node.get("options").map(|section| options(written, section, &format!("{key}.options"), lowering));
    Some(ConnectionProfile::Iceberg { url: url?, options: options.unwrap_or_default() })
}

fn options(
    written: &spec::Connection,
    section: &Node,
    path: &str,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, Setting> {
    let mut options = BTreeMap::new();
    for (name, value) in &written.options {
        let (key, header) = (format!("{path}.{name}"), name.strip_prefix("header."));
        let is_secret = SECRET_OPTIONS.contains(&name.as_str()) || header.is_some_and(HttpSource::is_secret_header);
        if !is_secret && header.is_none() && !PLAIN_OPTIONS.contains(&name.as_str()) {
            let known = [&PLAIN_OPTIONS[..], &SECRET_OPTIONS[..]].concat().join(", ");
            let message = format!(
                "unknown option '{name}': expected {known} or \"header.NAME\"; the keys of the files stand in [storage]"
            );
            lowering.error(section.key_place(name), Code::UnknownKey, &key, message);
        } else if is_secret && matches!(value, spec::Value::Text(_)) {
            let message = format!(
                "a secret must not be written in job.toml: use \"{name}\" = {{ env = \"CATALOG_SECRET\" }} or {{ file = \
                 \"/run/secrets/catalog\" }}"
            );
            lowering.error(section.place_of(name), Code::LiteralSecret, &key, message);
        } else {
            let value = setting(value, Literal::Plain, section, path, name, lowering);
            options.extend(value.map(|value| (name.clone(), value)));
        }
    }
    if let Some(Setting::Literal(address)) = options.get("oauth2-server-uri") {
        check_address(address, section.place_of("oauth2-server-uri"), &format!("{path}.oauth2-server-uri"), lowering);
    }
    options
}
