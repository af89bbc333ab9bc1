//! `${key}` in the text of a statement. Pure.

use std::collections::BTreeMap;

use lake_proto::Fault;

use super::{Settings, is_secret};
use crate::problem::unsupported;

const SUBSTITUTE: &str = "spark.sql.variable.substitute";
/// What may stand before a key in `${…}`.
const NAMESPACES: [&str; 4] = ["spark:", "sparkconf:", "hivevar:", "hiveconf:"];
/// Values may name further keys, to this depth.
const MAX_NESTING: usize = 8;
/// Bounds what references within values can grow to.
const MAX_REFERENCES: usize = 10_000;
const MAX_STATEMENT_BYTES: usize = 64 << 20;

/// What `${…}` stands for in one session.
#[derive(Debug, Default)]
pub(crate) struct Variables {
    pub(crate) settings: Settings,
    /// The program's environment, in a private gateway. That of a shared one is not for its clients.
    pub(crate) environment: Option<BTreeMap<String, String>>,
}

impl Variables {
    /// The text with the value of each `${key}`. A setting without a value gives nothing, as in Spark; a shared gateway leaves it.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a secret, a property of Java, and values that name each other without end.
    pub(crate) fn substitute(&self, text: &str) -> Result<String, Fault> {
        if !text.contains("${") || self.settings.get(SUBSTITUTE).is_some_and(|on| on.eq_ignore_ascii_case("false")) {
            return Ok(text.to_owned());
        }
        let mut result = String::new();
        self.expand(text, 0, &mut 0, &mut result)?;
        Ok(result)
    }

    fn expand(&self, mut text: &str, depth: usize, count: &mut usize, result: &mut String) -> Result<(), Fault> {
        while let Some((before, rest)) = text.split_once("${") {
            result.push_str(before);
            let (key, after) = split_key(rest);
            let Some(after) = after.strip_prefix('}') else {
                result.extend(["${", key]);
                text = after;
                continue;
            };
            text = after;
            let Some(value) = self.value(key) else {
                if self.environment.is_some() && key.starts_with("system:") {
                    return Err(unsupported(&format!("${{{key}}}, a property of Java,"), "use ${env:NAME}"));
                }
                if self.environment.is_none() || has_foreign_namespace(key) {
                    result.push_str(&format!("${{{key}}}"));
                }
                continue;
            };
            *count += 1;
            if depth >= MAX_NESTING || *count > MAX_REFERENCES || result.len() > MAX_STATEMENT_BYTES {
                return Err(unsupported(&format!("${{{key}}}, which expands too far,"), "give it a plain value"));
            }
            if is_secret(key, value) {
                let what = format!("${{{key}}}, which looks like a secret, in a statement that pages and logs show");
                return Err(unsupported(&what, "give the key another name if it is none"));
            }
            self.expand(value, depth + 1, count, result)?;
        }
        result.push_str(text);
        Ok(())
    }

    fn value(&self, key: &str) -> Option<&str> {
        if let Some(name) = key.strip_prefix("env:") {
            return self.environment.as_ref()?.get(name).map(String::as_str);
        }
        let key = NAMESPACES.iter().find_map(|namespace| key.strip_prefix(*namespace)).unwrap_or(key);
        self.settings.get(key).or_else(|| self.settings.get(&format!("hivevar:{key}")))
    }
}

/// The key at the start of a text, and what follows. It has no white space, and may begin with `}`.
fn split_key(text: &str) -> (&str, &str) {
    let end = text.char_indices().find(|(at, character)| character.is_whitespace() || (*character == '}' && *at > 0));
    end.map_or((text, ""), |(at, _)| text.split_at(at))
}

/// Whether a key such as `env:HOME` names something other than a setting. Spark leaves it if it has no value.
fn has_foreign_namespace(key: &str) -> bool {
    let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let namespace = key.split_once(':').filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
    namespace.is_some_and(|(namespace, _)| is_word(namespace)) && !NAMESPACES.iter().any(|own| key.starts_with(own))
}
