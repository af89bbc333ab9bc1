//! Places that the jobs of a token may use. Pure.
//!
//! A place is the URL of a folder and stands for all that is below it. Of several that have a URL, the longest decides.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::store_url::{self, Cloud, Container};
use crate::v1;
use crate::{ErrorClass, Fault};

/// What may be done at a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// Files and tables may be read.
    Read,
    /// They may also be written and removed.
    Write,
}

/// What an application may use: every place by default. Each of the two limits must allow it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Places {
    /// Only these, if there is a list.
    named: Option<BTreeMap<String, Right>>,
    /// By the grants of a warehouse to `user`; `None` closes a folder. They limit nothing outside these folders.
    warehouse: Arc<BTreeMap<String, Option<Right>>>,
    user: String,
}

impl Right {
    /// Its name in commands and messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
        }
    }

    /// The right with this name.
    pub fn named(name: &str) -> Option<Self> {
        [Self::Read, Self::Write].into_iter().find(|right| right.name() == name)
    }
}

impl Places {
    /// These alone, as [`normal`] writes them.
    pub fn named(places: BTreeMap<String, Right>) -> Self {
        Self { named: Some(places), ..Self::default() }
    }

    /// The same with what a user may do in the folders of a warehouse.
    #[must_use]
    pub fn with_warehouse(self, user: String, warehouse: BTreeMap<String, Option<Right>>) -> Self {
        Self { warehouse: Arc::new(warehouse), user, ..self }
    }

    /// Whether nothing has to be checked.
    pub fn are_all(&self) -> bool {
        self.named.is_none() && self.warehouse.is_empty()
    }

    /// Whether an application may do this at a URL.
    ///
    /// # Errors
    /// `denied` when it may not.
    pub fn check(&self, url: &str, right: Right) -> Result<(), Fault> {
        let (url, verb) = (store_url::canonical(url), right.name());
        if self.named.as_ref().is_some_and(|places| innermost(places, &url).is_none_or(|(_, granted)| *granted < right))
        {
            let message = format!(
                "the token of this job may not {verb} '{url}'; an administrator can allow it with 'lake submit token grant \
                 {verb} PLACE --to NAME'"
            );
            return Err(Fault::new(ErrorClass::Denied, "grant", message));
        }
        self.check_warehouse(&url, right)
    }

    /// Refuses another name of a container that has a warehouse. The grants close folders by their URLs, and leave all others open.
    ///
    /// # Errors
    /// `denied` (code `no-right`).
    pub fn check_alias(&self, url: &str) -> Result<(), Fault> {
        let Some(container) = Container::from_url(url) else { return Ok(()) };
        let is_alias = |root: &&str| Container::from_url(root).is_some_and(|other| container.may_be_alias(other));
        self.warehouse_roots().find(is_alias).map_or(Ok(()), |root| {
            let (named, root) = (store_url::root(url), store_url::root(root));
            let message = format!("'{named}' may be the container of a warehouse with grants: write it as '{root}'");
            Err(Fault::new(ErrorClass::Denied, "no-right", message))
        })
    }

    /// The folders of the warehouse that are inside no other one.
    pub fn warehouse_roots(&self) -> impl Iterator<Item = &str> {
        let is_inside = |folder: &str| {
            folder.rsplit_once('/').is_some_and(|(above, _)| innermost(&self.warehouse, above).is_some())
        };
        self.warehouse.keys().map(String::as_str).filter(move |folder| !is_inside(folder))
    }

    /// As [`Self::check`], by the grants of the warehouse alone. The refusal does not name a file: it may be one of a listing.
    ///
    /// # Errors
    /// `denied` (code `no-right`).
    pub fn check_warehouse(&self, url: &str, right: Right) -> Result<(), Fault> {
        if let Some((folder, _)) = innermost(&self.warehouse, url).filter(|(_, granted)| **granted < Some(right)) {
            let below = url.get(folder.len()..).unwrap_or_default().split('/').take(3);
            let below = below.take_while(|part| !part.contains(['.', '='])).collect::<Vec<_>>().join("/");
            let (url, verb) = (format!("{folder}{below}"), right.name());
            let needed = match right {
                Right::Read => "SELECT on the whole table, without a policy or a mask",
                Right::Write => "ALL on the table, without a policy or a mask, or CREATE on the schema of a new one",
            };
            let user = if self.user.is_empty() { "a token without a name" } else { &self.user };
            let message = format!("the runs of {user} may not {verb} '{url}': expected a GRANT of {needed}");
            return Err(Fault::new(ErrorClass::Denied, "no-right", message));
        }
        Ok(())
    }

    /// For a message; absent when these are all places.
    pub fn to_message(&self) -> Option<v1::Places> {
        let place = |url: &String, right: Option<Right>| v1::Place {
            url: url.clone(),
            may_write: right == Some(Right::Write),
            is_closed: right.is_none(),
        };
        (!self.are_all()).then(|| v1::Places {
            places: self.named.iter().flatten().map(|(url, right)| place(url, Some(*right))).collect(),
            is_unlisted: self.named.is_none(),
            warehouse: self.warehouse.iter().map(|(url, right)| place(url, *right)).collect(),
            user: self.user.clone(),
        })
    }

    /// What a message says.
    pub fn from_message(message: Option<v1::Places>) -> Self {
        let Some(v1::Places { places, is_unlisted, warehouse, user }) = message else { return Self::default() };
        let right = |place: &v1::Place| if place.may_write { Right::Write } else { Right::Read };
        let named = places.iter().map(|place| (place.url.clone(), right(place)));
        let warehouse = warehouse.iter().map(|place| (place.url.clone(), (!place.is_closed).then(|| right(place))));
        Self { named: (!is_unlisted).then(|| named.collect()), warehouse: Arc::new(warehouse.collect()), user }
    }
}

/// The longest place that has this URL.
fn innermost<'a, T>(places: &'a BTreeMap<String, T>, url: &str) -> Option<(&'a String, &'a T)> {
    let mut folders = std::iter::successors(Some(url), |folder| folder.rsplit_once('/').map(|(above, _)| above));
    folders.find_map(|folder| places.get_key_value(folder))
}

/// A place in the one form in which places are compared.
///
/// # Errors
/// `invalid-job` for a text that is no URL of a folder, or has letters that URLs and stores write in different ways.
pub fn normal(text: &str) -> Result<String, Fault> {
    let url = store_url::canonical(text);
    let url = url.trim_end_matches('/');
    // Of `file:///` the colon and two slashes are left after this, which stand for the whole host.
    let path = match Cloud::from_url(url).zip(url.split_once("://")) {
        Some((Cloud::Azure, _)) if Container::from_url(url).is_none() => None,
        Some((_, (_, path))) => Some(path).filter(|path| !path.starts_with('/')),
        None if url == "file:" => Some("/"),
        None => match url.strip_prefix("connection://") {
            Some(name) => Some(name).filter(|name| !name.contains('/')),
            None => url.strip_prefix("file://").filter(|path| path.starts_with('/')),
        },
    };
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.=+@,/".contains(letter);
    let is_step = |part: &str| matches!(part, "." | "..");
    let is_place = |path: &str| {
        !path.is_empty() && path.chars().all(is_plain) && !path.contains("//") && !path.split('/').any(is_step)
    };
    if path.is_some_and(is_place) {
        return Ok(if url == "file:" { "file://".to_owned() } else { url.to_owned() });
    }
    let message = format!(
        "'{text}' is no place: expected a folder such as s3://lakehouse/silver or file:///srv/lake, with letters, digits and \
         - _ . = + @ , in its names; of a folder with other names, take the one above it"
    );
    Err(Fault::new(ErrorClass::InvalidJob, "place", message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(named: &[(&str, Right)]) -> Places {
        Places::named(named.iter().map(|(place, right)| ((*place).to_owned(), *right)).collect())
    }

    #[test]
    fn the_longest_place_that_has_a_url_decides() {
        let named =
            [("s3://lake", Right::Read), ("s3://lake/silver", Right::Write), ("s3://lake/silver/hr", Right::Read)];
        let places = places(&named);
        for (url, may_read, may_write) in [
            ("s3://lake/bronze/a", true, false),
            ("s3://lake/silver/a", true, true),
            ("s3a://lake/silver", true, true),
            ("s3://lake/silver/hr/a", true, false),
            ("s3://lake/silver2/a", true, false),
            ("s3://lake2/a", false, false),
            ("file:///lake/silver", false, false),
        ] {
            assert_eq!(places.check(url, Right::Read).is_ok(), may_read, "{url}");
            assert_eq!(places.check(url, Right::Write).is_ok(), may_write, "{url}");
        }
        let refused = places.check("s3://lake2/a", Right::Read).unwrap_err();
        assert_eq!((refused.class, refused.code.as_str()), (ErrorClass::Denied, "grant"));
    }

    #[test]
    fn all_places_and_none_survive_a_message() {
        let some = places(&[("s3://lake", Right::Read), ("file://", Right::Write)]);
        for places in [Places::default(), Places::named(BTreeMap::new()), some] {
            assert_eq!(Places::from_message(places.to_message()), places);
        }
        assert!(Places::default().check("s3://any/where", Right::Write).is_ok());
        assert!(Places::named(BTreeMap::new()).check("s3://any/where", Right::Read).is_err());
    }

    #[test]
    fn the_grants_of_a_warehouse_limit_only_its_folders_and_open_no_others() {
        let folders = [("s3://lake/w", None), ("s3://lake/w/gold", Some(Right::Read)), ("s3://lake/w/gold/pay", None)];
        let folders = BTreeMap::from(folders.map(|(folder, right)| (folder.to_owned(), right)));
        let alone = Places::default().with_warehouse("ann".to_owned(), folders.clone());
        let both = places(&[("s3://lake/in", Right::Read)]).with_warehouse("ann".to_owned(), folders);
        for (url, expected) in [
            ("s3://lake/in/a", [true, true]),
            ("s3://lake/w2", [true, false]),
            ("s3://lake/w/gold/sales/a", [true, false]),
            ("s3a://lake/w/gold/pay/a", [false, false]),
            ("s3://lake/w/hr", [false, false]),
        ] {
            assert_eq!([&alone, &both].map(|places| places.check(url, Right::Read).is_ok()), expected, "{url}");
        }
        assert_eq!(alone.check("s3://lake/w/gold/sales", Right::Write).unwrap_err().code, "no-right");
        for places in [alone, both] {
            assert_eq!(Places::from_message(places.to_message()), places);
        }
    }

    #[test]
    fn a_container_has_its_own_grants_under_each_of_its_names() {
        let raw = "abfss://raw@acme.dfs.core.windows.net";
        let named = places(&[(raw, Right::Read)]);
        assert!(named.check("abfs://raw@acme.blob.core.windows.net/a", Right::Read).is_ok());
        assert!(named.check("abfss://gold@acme.dfs.core.windows.net/a", Right::Read).is_err());
        let closed = Places::default().with_warehouse("ann".to_owned(), [(format!("{raw}/w"), None)].into());
        assert!(closed.check("az://raw@acme.blob.core.windows.net/w/a", Right::Read).is_err());
        assert_eq!(closed.check_alias("az://raw/w/a").unwrap_err().code, "no-right");
        assert!(closed.check_alias(raw).is_ok() && closed.check_alias("az://gold/w").is_ok());
    }

    #[test]
    fn a_place_has_one_form() {
        for (text, expected) in [
            ("gs://lake/silver/", "gs://lake/silver"),
            ("abfs://raw@acme.blob.core.windows.net/", "abfss://raw@acme.dfs.core.windows.net"),
            ("s3a://lake/silver/", "s3://lake/silver"),
            ("s3://lake", "s3://lake"),
            ("connection://crm", "connection://crm"),
            ("file:///srv/lake/ds=2026-01-01", "file:///srv/lake/ds=2026-01-01"),
            ("file:///", "file://"),
        ] {
            assert_eq!(normal(text).unwrap(), expected);
        }
        for text in [
            "",
            "s3://",
            "/srv",
            "file://host/srv",
            "s3://lake/*",
            "s3://lake/a%20b",
            "s3://lake/../hr",
            "s3://a//b",
            "abfss://acme.dfs.core.windows.net",
            "http://h/a",
        ] {
            assert_eq!(normal(text).unwrap_err().code, "place", "{text}");
        }
        assert!(places(&[("file://", Right::Read)]).check("file:///srv/a", Right::Read).is_ok());
    }
}
