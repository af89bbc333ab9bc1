//! What Lake does with a setting, and which statements a setting would change that is not honoured. Pure.
//!
//! Clients hide the errors of their builder's settings, and most programs set more than they need. So each setting is accepted, and
//! the first statement that it would change is refused.

use std::collections::BTreeSet;

use lake_proto::Fault;
use lake_syntax::Vocabulary;

use super::table::SETTINGS;
use crate::problem::unsupported;

/// The trigger that each statement has.
pub const EVERY_STATEMENT: &str = "statement:any";
/// The trigger of a data frame that names a column in another case than it has.
pub const SPELLING: &str = "columns:case";
/// The trigger of Parquet files with dates that differ between the Julian and the Gregorian calendar.
pub const OLD_DATES: &str = "parquet:old-dates";
/// The trigger of a reader or writer whose path is no URL.
pub const PATH_WITHOUT_SCHEME: &str = "path:no-scheme";
/// The trigger of a reader or writer of a path that names no format.
pub(crate) const PATH_WITHOUT_FORMAT: &str = "path:no-format";
/// What data frames do that no setting changes, and whose rows may differ from Spark's.
pub(crate) const RANDOM_AGGREGATE: &str = "frame:random-aggregate";
pub(crate) const REPARTITION: &str = "frame:repartition";
pub(crate) const READS_PARTITION_ID: &str = "frame:partition-id";
const CATALOGS: &str = "spark.sql.catalog.";

/// What a statement uses: its words in lower case, and features such as `read:csv` and `option:dateformat`.
pub(crate) type Triggers = BTreeSet<String>;

/// What Lake does with a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It has the effect that it has in Spark.
    Honoured,
    /// It changes no result.
    NoEffect,
    /// It changes no result. A statement that Spark accepts only with it may fail here.
    FailsInstead,
    /// It changes no rows, but the program may expect more of it. It gets this warning.
    Warned(&'static str),
    /// It describes another catalogue. Statements that name that catalogue are refused, unless it is one of Iceberg that is served.
    Catalog,
    /// With a value that its row does not list, some statements are refused.
    DefaultOnly {
        /// Words and features of these statements, between spaces.
        triggers: &'static str,
        /// What to do instead.
        remedy: &'static str,
    },
}

/// Settings that share a verdict.
#[derive(Debug, Clone, Copy)]
pub struct SettingRow {
    /// What all of its keys begin with.
    pub prefix: &'static str,
    /// Between spaces: `key`, `key=default`, `key=default|equivalent value`, or `prefix*`.
    pub keys: &'static str,
    /// What Lake does with them.
    pub verdict: Verdict,
}

impl SettingRow {
    fn settings(&self) -> impl Iterator<Item = (&'static str, Setting)> {
        self.keys.split_whitespace().map(|entry| {
            let (name, values) = entry.split_once('=').map_or((entry, None), |(name, values)| (name, Some(values)));
            (name, Setting { verdict: self.verdict, values })
        })
    }
}

/// What the table says of one key.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// What Lake does with it.
    pub verdict: Verdict,
    values: Option<&'static str>,
}

impl Setting {
    /// Looks a key up. As in Spark, its case counts.
    pub fn find(key: &str) -> Self {
        let (mut best, mut longest) = (Self { verdict: Verdict::NoEffect, values: None }, 0);
        for row in SETTINGS {
            let Some(rest) = key.strip_prefix(row.prefix) else { continue };
            for (name, setting) in row.settings() {
                if name == rest {
                    return setting;
                }
                let length = row.prefix.len() + name.len();
                if length > longest && name.strip_suffix('*').is_some_and(|start| rest.starts_with(start)) {
                    (best, longest) = (setting, length);
                }
            }
        }
        best
    }

    /// Its value where a program gives it none.
    pub fn default_value(self) -> Option<&'static str> {
        self.values?.split('|').next()
    }

    /// Whether a value is the default, or gives the same results.
    pub fn is_default(self, value: &str) -> bool {
        self.values.is_some_and(|values| values.split('|').any(|known| known.eq_ignore_ascii_case(value.trim())))
    }
}

/// The keys that have a default.
pub(super) fn keys_with_default() -> impl Iterator<Item = String> {
    SETTINGS.iter().flat_map(|row| {
        let known = row.settings().filter(|(_, setting)| setting.values.is_some());
        known.map(move |(name, _)| format!("{}{name}", row.prefix))
    })
}

/// The refusal of a statement with these triggers, if the setting would change it. It does not show the value, which may be a
/// secret.
pub(crate) fn refusal(key: &str, value: &str, has_trigger: &impl Fn(&str) -> bool) -> Option<Fault> {
    let setting = Setting::find(key);
    match setting.verdict {
        Verdict::DefaultOnly { triggers, remedy }
            if !setting.is_default(value) && triggers.split_whitespace().any(has_trigger) =>
        {
            let values = setting.default_value().map(|value| format!(" other than {value}")).unwrap_or_default();
            Some(unsupported(&format!("this statement with a value of {key}{values}"), remedy))
        }
        Verdict::Catalog => {
            let catalog = key.strip_prefix(CATALOGS)?.to_lowercase();
            let remedy = "use names such as schema.table; of Iceberg's catalogs there are the type hadoop, and rest for queries to read";
            has_trigger(&format!("catalog:{catalog}")).then(|| unsupported(&format!("the catalog of {key}"), remedy))
        }
        _ => None,
    }
}

/// The triggers of a statement in SQL.
pub(crate) fn triggers(text: &str) -> Triggers {
    let Vocabulary { words: mut triggers, strings, catalogs } = Vocabulary::from_sql(text);
    triggers.insert(EVERY_STATEMENT.to_owned());
    // A string may be the name of an option, as in `from_json(…, map('dateFormat', …))`.
    triggers.extend(strings.iter().map(|string| format!("option:{string}")));
    triggers.extend(catalogs.iter().map(|catalog| format!("catalog:{catalog}")));
    triggers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_is_in_the_table_twice() {
        let mut seen = BTreeSet::new();
        for row in SETTINGS {
            for (name, _) in row.settings() {
                assert!(seen.insert(format!("{}{name}", row.prefix)), "{name}");
            }
        }
    }

    #[test]
    fn a_key_has_its_own_row_or_that_of_its_longest_prefix() {
        let verdict = |key: &str| Setting::find(key).verdict;
        assert_eq!(verdict("spark.sql.ansi.enabled"), Verdict::Honoured);
        assert_eq!(verdict("spark.sql.adaptive.anything"), Verdict::NoEffect);
        assert_eq!(verdict("my.day"), Verdict::NoEffect);
        assert!(matches!(verdict("spark.sql.legacy.anything"), Verdict::DefaultOnly { .. }));
    }
}
