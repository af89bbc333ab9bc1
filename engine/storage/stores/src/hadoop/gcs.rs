//! The settings `fs.gs.*` and `google.cloud.auth.*` of Google's connector for Hadoop as a storage profile. Pure.

use std::collections::BTreeMap;

use lake_job::{Setting, StorageProfile};

use super::{ProfileBuilder, milliseconds};

/// The first one wins.
const PREFIXES: [&str; 2] = ["fs.gs.", "google.cloud."];
const KEY_FILE: &str = "auth.service.account.json.keyfile";
/// The parts of a key, with their names in its JSON.
const KEY_PARTS: [(&str, &str); 3] = [
    ("auth.service.account.email", "client_email"),
    ("auth.service.account.private.key.id", "private_key_id"),
    ("auth.service.account.private.key", "private_key"),
];
const USE_KEY_FILE: &str = "remove it, and set fs.gs.auth.service.account.json.keyfile";
/// Beginnings of settings that decide who logs in, or who can read what is written, with their remedies.
const REFUSED: [(&str, &str); 6] = [
    ("auth.impersonation.", USE_KEY_FILE),
    ("auth.access.token.provider", USE_KEY_FILE),
    ("auth.service.account.keyfile", USE_KEY_FILE),
    ("auth.client.id", USE_KEY_FILE),
    ("encryption.key", "remove it, and give the bucket a default key in Cloud KMS"),
    ("proxy.address", "remove it, and name the proxy in HTTPS_PROXY"),
];

/// What a program has set, by whole keys. It has secrets, and so no `Debug`.
#[derive(Default)]
pub(super) struct GoogleSettings(BTreeMap<String, String>);

impl GoogleSettings {
    pub(super) fn set(&mut self, key: &str, value: Option<&str>) {
        match value.filter(|_| PREFIXES.iter().any(|prefix| key.starts_with(prefix))) {
            Some(value) => self.0.insert(key.to_owned(), value.to_owned()),
            None => self.0.remove(key),
        };
    }

    pub(super) fn profiles(&self) -> BTreeMap<String, StorageProfile> {
        let mut profile = ProfileBuilder::default();
        self.put_login(&mut profile);
        let endpoint = self.get("storage.root.url").map(|url| url.trim_end_matches('/'));
        profile.put("endpoint", endpoint.filter(|url| *url != "https://storage.googleapis.com"));
        let connect_ms = self.get("http.connect-timeout").and_then(milliseconds);
        profile.put("connect_timeout", connect_ms.map(|ms| format!("{ms}ms")).as_deref());
        for option in self.0.keys().filter_map(|key| PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix))) {
            if let Some((_, remedy)) = REFUSED.iter().find(|(refused, _)| option.starts_with(refused)) {
                profile.refuse(&format!("fs.gs.{option}"), remedy);
            }
        }
        if self.get("requester.pays.mode").is_some_and(|mode| mode == "ENABLED" || mode == "CUSTOM") {
            profile.refuse("fs.gs.requester.pays.mode", "remove it, and use buckets whose owners pay");
        }
        BTreeMap::from([("gs://".to_owned(), profile.0)])
    }

    fn get(&self, option: &str) -> Option<&str> {
        PREFIXES.iter().find_map(|prefix| self.0.get(&format!("{prefix}{option}"))).map(String::as_str)
    }

    /// Version 3 of the connector has `auth.type`. Version 2 goes by the settings that are there.
    fn put_login(&self, profile: &mut ProfileBuilder) {
        let is = |option: &str, value: &str| self.get(option).is_some_and(|found| found.eq_ignore_ascii_case(value));
        let has_no_login = is("auth.service.account.enable", "false") && is("auth.null.enable", "true");
        match (self.get("auth.type"), self.get(KEY_FILE)) {
            (Some("UNAUTHENTICATED"), _) => profile.put("anonymous", Some("true")),
            (None, _) if has_no_login => profile.put("anonymous", Some("true")),
            (Some("COMPUTE_ENGINE"), _) => profile.put("instance_account", Some("true")),
            (Some("APPLICATION_DEFAULT"), _) => {}
            (None | Some("SERVICE_ACCOUNT_JSON_KEYFILE"), Some(path)) => {
                profile.0.options.insert("service_account_key".to_owned(), Setting::File(path.to_owned()));
            }
            (None, None) => profile.put("service_account_key", self.key_from_parts().as_deref()),
            (Some(_), _) => profile.refuse(
                "fs.gs.auth.type",
                "expected SERVICE_ACCOUNT_JSON_KEYFILE with fs.gs.auth.service.account.json.keyfile, APPLICATION_DEFAULT, \
                 COMPUTE_ENGINE or UNAUTHENTICATED",
            ),
        }
    }

    fn key_from_parts(&self) -> Option<String> {
        // Programs copy the private key out of its JSON, with the escapes of its line ends.
        let part = |(option, name): (&str, &'static str)| Some((name, self.get(option)?.replace("\\n", "\n")));
        let parts: BTreeMap<&str, String> = KEY_PARTS.into_iter().filter_map(part).collect();
        serde_json::to_string(&parts).ok().filter(|_| !parts.is_empty())
    }
}
