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
    /// The text with the value of each `${key}`. A key without a value gives nothing, as in Spark; a shared gateway leaves it.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a secret, and for values that name each other without end.
    pub(crate) fn substitute(&self, text: &str) -> Result<String, Fault> {
        if !text.contains("${") || self.settings.get(SUBSTITUTE).is_some_and(|on| on.eq_ignore_ascii_case("false")) {
            return Ok(text.to_owned());
        }
        let mut result = String::new();
        self.expand(text, 0, &mut 0, &mut result)?;
        Ok(result)
    }

    fn expand(&self, mut text: &str, depth: usize, count: &mut usize, result: &mut String) -> Result<(), Fault> {
        while let Some((before, rest)) = text.split_once("${")
            && let Some((key, after)) = rest.split_once('}')
        {
            result.push_str(before);
            text = after;
            let Some(value) = self.value(key) else {
                if self.environment.is_none() || key.is_empty() || key.contains(char::is_whitespace) {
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
