//! What the daemons run with: their versions, and each setting with where it comes from. Pure.

use std::collections::BTreeMap;

use lake_proto::v1::EffectiveSetting;

use crate::pages::frame::{Page, Place};
use crate::pages::html::Column::Text;
use crate::pages::html::{Html, element, empty, heading, span, table, text};
use crate::secret::shown_value;

/// A daemon, as the masters know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Daemon {
    /// `master 1`, `worker-…`.
    pub name: String,
    /// Its version; empty when it has not reported it.
    pub version: String,
    /// Its settings; empty when it has not reported them.
    pub settings: Vec<EffectiveSetting>,
}

/// The page. Daemons come in the order in which they are to be shown.
pub fn environment(daemons: &[Daemon]) -> Page {
    let mut body = vec![element("h1", &[], &[text("Environment")]), versions(daemons)];
    if daemons.is_empty() {
        body.push(empty("No daemon is known."));
    }
    for (index, daemon) in daemons.iter().enumerate() {
        body.push(section_of(index, daemon));
    }
    Page::top("Environment".to_owned(), Place::Environment, body.into_iter().collect())
}

/// Different versions in one cluster are worth a word.
fn versions(daemons: &[Daemon]) -> Html {
    let mut by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for daemon in daemons.iter().filter(|daemon| !daemon.version.is_empty()) {
        by_version.entry(&daemon.version).or_default().push(&daemon.name);
    }
    match by_version.len() {
        0 => Html::default(),
        1 => {
            let version = by_version.keys().next().copied().unwrap_or_default();
            element("p", &[("class", "soft")], &[text(format!("All daemons have version {version}."))])
        }
        _ => {
            let each = by_version.iter().map(|(version, names)| format!("{version}: {}", names.join(", ")));
            let words = format!("The daemons have different versions. {}.", each.collect::<Vec<_>>().join("; "));
            element("p", &[("class", "notice")], &[text(words)])
        }
    }
}

fn section_of(index: usize, daemon: &Daemon) -> Html {
    let mut rows = Vec::new();
    let mut settings: Vec<&EffectiveSetting> = daemon.settings.iter().collect();
    settings.sort_by(|one, other| one.key.cmp(&other.key));
    for setting in settings {
        let class = if setting.origin == "default" { "badge" } else { "badge run" };
        rows.push(vec![
            (Text("Setting"), span("mono", &setting.key)),
            (Text("Value"), span("mono wrap", shown_value(&setting.key, &setting.value))),
            (Text("From"), span(class, &setting.origin)),
        ]);
    }
    let remark = if daemon.version.is_empty() { String::new() } else { format!("version {}", daemon.version) };
    let body = table(&daemon.name, rows, "Settings not reported yet.");
    element("section", &[("id", &format!("daemon-{}", index + 1))], &[heading(&daemon.name, remark), body])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::sound::{HOSTILE, assert_sound};

    fn daemon(name: &str, version: &str) -> Daemon {
        let setting = |key: &str, value: &str, origin: &str| EffectiveSetting {
            key: key.to_owned(),
            value: value.to_owned(),
            origin: origin.to_owned(),
        };
        let settings = vec![
            setting("port", "7077", "default"),
            setting("history_dir", "\"s3://ann:TOPSECRET@h/history\"", "flag"),
            setting("store_password", "TOPSECRET", "file"),
            setting(HOSTILE, HOSTILE, HOSTILE),
        ];
        Daemon { name: name.to_owned(), version: version.to_owned(), settings }
    }

    #[test]
    fn settings_are_shown_with_their_origin_and_secrets_never() {
        let page = environment(&[daemon(HOSTILE, HOSTILE)]).body.into_string();
        assert_sound(&page);
        for expected in ["All daemons have version &lt;img", ">7077<", ">flag<", "ann:…@h/history", "(not shown)"] {
            assert!(page.contains(expected), "{expected} is not in {page}");
        }
        assert!(!page.contains("TOPSECRET"), "{page}");
        let places: Vec<_> =
            ["history_dir", "port", "store_password"].map(|key| page.find(&format!(">{key}<")).unwrap()).to_vec();
        assert!(places.is_sorted(), "settings are not in the order of their names: {page}");
    }

    #[test]
    fn different_versions_get_a_notice_and_missing_settings_a_remark() {
        let page = environment(&[daemon("master 1", "0.1.0"), daemon("worker-1", "0.2.0")]).body.into_string();
        assert!(page.contains("different versions. 0.1.0: master 1; 0.2.0: worker-1."), "{page}");
        let silent = Daemon { name: "master 2".to_owned(), version: String::new(), settings: Vec::new() };
        let page = environment(&[silent]).body.into_string();
        assert!(page.contains("Settings not reported yet."), "{page}");
    }
}
