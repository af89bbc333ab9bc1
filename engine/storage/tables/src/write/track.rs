//! Which columns make versions of a history, as its table remembers it. Pure.

use std::collections::BTreeMap;

use lake_job::{Table, WriteMode};

/// The table's property with the columns of `track`, and its value for the default. Tables that never had a list lack it.
const TRACK: &str = "lake.track";
const ALL: &str = "*";

/// The property that the step gives a table whose `known` ones say another `track`, with the columns in words.
pub(super) fn retracked(step: &Table, known: &BTreeMap<String, String>) -> Option<((String, String), String)> {
    let WriteMode::Scd2(scd2) = &step.mode else { return None };
    let (value, words) = match &scd2.track {
        Some(names) => {
            let mut folded: Vec<String> = names.iter().map(|name| name.to_lowercase()).collect();
            folded.sort_unstable();
            (folded.join(","), format!("[{}]", names.join(", ")))
        }
        None => (ALL.to_owned(), "all columns".to_owned()),
    };
    (known.get(TRACK).map_or(ALL, String::as_str) != value).then(|| ((TRACK.to_owned(), value), words))
}
