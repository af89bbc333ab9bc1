//! What is written down of a session, so that any gateway can go on with it. Pure.
//!
//! Others who read the warehouse see these bytes, so they have no code and no setting that looks like a secret. Fields are added,
//! never renumbered.

use std::collections::BTreeMap;

use bytes::Bytes;
use lake_proto::store_url::Container;
use prost::Message;

/// Of all temporary views of a session, with the rows in them. Each change of the session writes them again.
const MOST_VIEW_BYTES: usize = 4 << 20;
/// A setting may have a secret when one of these is in its key, or is a parameter in its value.
const SECRETS: [&str; 16] = [
    "secret",
    "password",
    "passwd",
    "pwd",
    "passphrase",
    "token",
    "credential",
    "accesskey",
    "accountkey",
    "apikey",
    "privatekey",
    "encryptionkey",
    "providedkey",
    "azuresas",
    "authorization",
    "authuserinfo",
];
/// They do not count, so that `api.key`, `api_key` and `apiKey` are the same.
const SEPARATORS: [char; 3] = ['.', '_', '-'];

/// A session.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Record {
    /// What its client knows it by.
    #[prost(string, tag = "1")]
    pub(super) id: String,
    /// How often it was restored. By this a gateway notices that another one has had it.
    #[prost(uint32, tag = "2")]
    pub(super) generation: u32,
    /// What the client has set.
    #[prost(btree_map = "string, string", tag = "3")]
    pub(super) settings: BTreeMap<String, String>,
    /// Of names without one.
    #[prost(string, tag = "4")]
    pub(super) schema: String,
    /// That of the engine, which `SET TIME ZONE` changes without a setting.
    #[prost(string, tag = "5")]
    pub(super) time_zone: String,
    /// The oldest first.
    #[prost(message, repeated, tag = "6")]
    pub(super) views: Vec<View>,
    /// What the session has and the record does not, in words for its user.
    #[prost(string, repeated, tag = "7")]
    pub(super) left_out: Vec<String>,
    /// The one that SET ROLE has named.
    #[prost(string, optional, tag = "8")]
    pub(super) role: Option<String>,
}

/// How a temporary view was made: by a statement, or by a plan.
#[derive(Clone, PartialEq, Message)]
pub(super) struct View {
    /// In lower case; a global one with its schema.
    #[prost(string, tag = "1")]
    pub(super) name: String,
    /// That of the session then.
    #[prost(string, tag = "2")]
    pub(super) schema: String,
    /// The setting of the session then.
    #[prost(string, tag = "3")]
    pub(super) time_zone: String,
    #[prost(string, tag = "4")]
    pub(super) statement: String,
    /// As the client has sent it.
    #[prost(bytes = "bytes", tag = "5")]
    pub(super) plan: Bytes,
    /// Whether ANSI mode was off then.
    #[prost(bool, tag = "6")]
    pub(super) is_legacy: bool,
}

/// Whether a record with these views has room for one more.
pub(super) fn has_room(views: &[View], view: &View) -> bool {
    views.iter().map(View::encoded_len).sum::<usize>() + view.encoded_len() <= MOST_VIEW_BYTES
}

/// The settings that may be written down.
pub(super) fn without_secrets(settings: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut plain = settings.clone();
    plain.retain(|key, value| !is_secret(key, value));
    plain
}

/// Whether a setting looks as if it had a secret.
pub(crate) fn is_secret(key: &str, value: &str) -> bool {
    // The `@` behind a container of Azure is no login.
    let has_login =
        value.contains("://") && value.matches('@').count() > usize::from(Container::from_url(value).is_some());
    let (key, value) = (key.to_lowercase().replace(SEPARATORS, ""), value.to_lowercase().replace(SEPARATORS, ""));
    has_login || SECRETS.iter().any(|word| key.contains(*word) || value.contains(&format!("{word}=")))
}

/// What a temporary view is called among the things that are left out.
pub(super) fn view_words(name: &str) -> String {
    format!("the temporary view {name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_that_was_stored_is_read() {
        let stored: &[u8] = b"\x0a\x01i\x10\x02\x1a\x06\x0a\x01k\x12\x01v\x22\x01s\x2a\x01z\
                              \x32\x0f\x0a\x01n\x12\x01s\x1a\x01z\x22\x01t\x2a\x01p\x3a\x01l";
        let view = View {
            name: "n".to_owned(),
            schema: "s".to_owned(),
            time_zone: "z".to_owned(),
            statement: "t".to_owned(),
            plan: Bytes::from_static(b"p"),
            is_legacy: false,
        };
        let expected = Record {
            id: "i".to_owned(),
            generation: 2,
            settings: BTreeMap::from([("k".to_owned(), "v".to_owned())]),
            schema: "s".to_owned(),
            time_zone: "z".to_owned(),
            views: vec![view],
            left_out: vec!["l".to_owned()],
            role: None,
        };
        assert_eq!(Record::decode(stored).unwrap(), expected);
    }

    #[test]
    fn secrets_and_large_views_are_left_out() {
        let settings = [
            ("fs.s3a.Secret.key", "1"),
            ("my.url", "sc://h/;token=ann:1"),
            ("my.db", "postgres://ann:1@h"),
            ("fs.s3a.access.key", "1"),
            ("my.API_KEY", "1"),
            ("my.blob", "AccountName=a;AccountKey=1"),
            ("my.odbc", "Uid=ann;Pwd=1"),
            ("my.table", "tokens"),
        ];
        let settings = BTreeMap::from(settings.map(|(key, value)| (key.to_owned(), value.to_owned())));
        assert_eq!(without_secrets(&settings).into_keys().collect::<Vec<_>>(), ["my.table"]);

        let half = View { plan: Bytes::from(vec![0_u8; MOST_VIEW_BYTES / 2]), ..View::default() };
        assert!(has_room(&[], &half));
        assert!(!has_room(std::slice::from_ref(&half), &half));
    }
}
