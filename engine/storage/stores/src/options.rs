//! The options of a store with their values, from a profile or from variables. Edge: resolves references.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::StorageProfile;
use lake_proto::ErrorClass;
use lake_proto::store_url::Cloud;
use object_store::{ClientConfigKey, ClientOptions};
use url::Url;

use super::Access;

const TIMEOUTS: [(&str, ClientConfigKey); 2] =
    [("timeout", ClientConfigKey::Timeout), ("connect_timeout", ClientConfigKey::ConnectTimeout)];

/// Values by the keys of `[storage]`. It has secrets, and so no `Debug`.
#[derive(Clone, Default)]
pub(super) struct Options(BTreeMap<String, String>);

impl Options {
    /// What a profile says, with its references resolved in this process.
    ///
    /// # Errors
    /// `invalid-job` for an empty value or a key that the cloud does not have; else as [`Access::resolve`].
    pub(super) fn from_profile(
        cloud: Cloud,
        url: &Url,
        profile: Option<&StorageProfile>,
        access: &Access,
    ) -> Result<Self> {
        let mut options = Self::default();
        for (key, setting) in profile.iter().flat_map(|profile| &profile.options) {
            let what = format!("storage '{url}' key '{key}'");
            let value = access.resolve(setting, &what)?;
            // A setting of Hadoop that a program has made and no key stands for. Its value is the remedy.
            if key.starts_with("fs.") {
                return Err(EngineError::invalid(
                    ErrorCode::StorageKey,
                    format!("the setting {key} is not supported: {value}"),
                ));
            }
            if !StorageProfile::has_key(cloud, key) {
                return Err(EngineError::invalid(ErrorCode::StorageKey, format!("storage key '{key}' is not known")));
            }
            // Keys without a token are passed on with a variable that is there and empty.
            if value.is_empty() && key != "session_token" {
                let message = format!("{what} is empty; give it a value or leave it out");
                return Err(EngineError::invalid(ErrorCode::Storage, message));
            }
            options.add(key, &value);
        }
        Ok(options)
    }

    /// What variables say. `names` has keys with a variable each; of several for a key the first one that is set counts.
    pub(super) fn from_variables(names: &[(&str, &str)], variable: impl Fn(&str) -> Option<String>) -> Self {
        let mut options = Self::default();
        for (key, name) in names {
            options.add(key, variable(name).unwrap_or_default().trim());
        }
        options
    }

    /// Gives a key this value, unless it has one or the value is empty.
    pub(super) fn add(&mut self, key: &str, value: &str) {
        if !value.is_empty() {
            self.0.entry(key.to_owned()).or_insert_with(|| value.to_owned());
        }
    }

    pub(super) fn remove(&mut self, key: &str) {
        self.0.remove(key);
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    pub(super) fn is_on(&self, key: &str) -> bool {
        self.get(key).is_some_and(is_true)
    }

    /// The URL of a server under this key, without a trailing slash.
    ///
    /// # Errors
    /// `invalid-job`. The value is not shown, because it may be a secret that was taken for an address.
    pub(super) fn address(&self, key: &str) -> Result<Option<String>> {
        let Some(text) = self.get(key) else { return Ok(None) };
        let is_plain = |url: &Url| url.query().is_none() && url.username().is_empty() && url.password().is_none();
        let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && is_plain(url));
        let url = url.ok_or_else(|| {
            unusable(format!("{key} is no URL of a server; expected https://host:port, without a login or a query"))
        })?;
        if url.scheme() == "http" && self.get("allow_http").is_some_and(|value| !is_true(value)) {
            return Err(unusable(format!("{key} begins with http://, which does not go with allow_http = false")));
        }
        Ok(Some(url.as_str().trim_end_matches('/').to_owned()))
    }

    /// The options of an HTTP client with the timeouts that are named here.
    pub(super) fn with_timeouts(&self, client: ClientOptions) -> ClientOptions {
        let named = TIMEOUTS.into_iter().filter_map(|(name, key)| Some((key, self.get(name)?)));
        named.fold(client, |client, (key, value)| client.with_config(key, value))
    }
}

#[cfg(test)]
impl<const N: usize> From<[(&str, &str); N]> for Options {
    fn from(pairs: [(&str, &str); N]) -> Self {
        Self(pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
    }
}

/// A variable of this process.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// `invalid-job`: the options do not make a client.
pub(super) fn unusable(why: impl Into<String>) -> EngineError {
    EngineError::invalid(ErrorCode::Storage, why.into())
}

/// `denied`: credentials are missing, or the store has refused them.
pub(super) fn denied(why: impl Into<String>) -> EngineError {
    EngineError::new(ErrorClass::Denied, "store-denied", why.into())
}

/// As object_store reads such values.
pub(super) fn is_true(text: &str) -> bool {
    matches!(text.to_ascii_lowercase().as_str(), "1" | "true" | "on" | "yes" | "y")
}
