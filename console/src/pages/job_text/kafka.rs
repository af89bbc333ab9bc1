//! Connections to Kafka and their topics, in the manner of job.toml. Pure.

use lake_job::{Authorities, KafkaFormat, KafkaProfile, KafkaSource, Setting, TopicStart};

use super::{pair, quoted, setting, word, write_columns, write_max_malformed};

pub(super) fn connection(text: &mut String, profile: &KafkaProfile) {
    pair(text, "kind", "\"kafka\"");
    pair(text, "url", &setting("url", &profile.url));
    if let Some(user) = &profile.user {
        pair(text, "user", &setting("user", user));
        pair(text, "mechanism", &quoted(&word(&profile.mechanism)));
    }
    if let Some(password) = &profile.password {
        pair(text, "password", &setting("password", password));
    }
    match &profile.ca {
        Some(Authorities::Public) => pair(text, "ca", "\"public\""),
        Some(Authorities::File(path)) => pair(text, "ca", &quoted(path)),
        Some(Authorities::Pem(_)) => pair(text, "ca", "\"…\""),
        None => {}
    }
    if profile.accepts_any_host {
        pair(text, "verify_hostname", "false");
    }
    if let Some((Setting::File(certificate), Setting::File(key))) = &profile.identity {
        pair(text, "certificate", &quoted(certificate));
        pair(text, "key", &quoted(key));
    }
    if let Some(url) = &profile.token_url {
        pair(text, "token_url", &setting("url", url));
    }
    if let Some(scope) = &profile.scope {
        pair(text, "scope", &quoted(scope));
    }
    for (name, value) in &profile.extensions {
        pair(text, &format!("extensions.{}", quoted(name)), &quoted(value));
    }
    if let Some(registry) = &profile.registry {
        pair(text, "registry", &setting("registry", registry));
    }
}

pub(super) fn write(text: &mut String, source: &KafkaSource) {
    pair(text, "connection", &quoted(&source.connection));
    pair(text, "topic", &quoted(&source.topic));
    pair(text, "format", &quoted(&word(&source.format)));
    match source.start {
        TopicStart::Earliest => {}
        TopicStart::Latest => pair(text, "start", "\"latest\""),
        TopicStart::At(time) => pair(text, "start", &quoted(&time.to_string())),
    }
    // Bytes are never malformed.
    if source.format != KafkaFormat::Binary {
        write_columns(text, source.mode, source.schema.as_deref());
        write_max_malformed(text, source.max_malformed);
    }
    if let Some(times) = source.times {
        pair(text, "times", &quoted(&word(&times)));
    }
    if let Some(decimals) = source.decimals {
        pair(text, "decimals", &quoted(&word(&decimals)));
    }
    if let Some(binaries) = source.binaries {
        pair(text, "binaries", &quoted(&word(&binaries)));
    }
    if source.order_by_offset {
        pair(text, "order_by_offset", "true");
    }
}
