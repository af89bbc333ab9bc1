//! Which functions take a pattern, so that a wrong one is refused before the first row gets to it. Pure.

use datafusion::error::Result;

use super::java_regex::JavaRegex;
use super::pattern::Pattern;

/// Their second argument is a pattern of times.
const OF_TIMES: [&str; 10] = [
    "date_format",
    "from_unixtime",
    "to_date",
    "to_timestamp",
    "to_timestamp_ltz",
    "to_timestamp_ntz",
    "to_unix_timestamp",
    "try_to_date",
    "try_to_timestamp",
    "unix_timestamp",
];

/// Their second argument is a regular expression.
const OF_TEXTS: [&str; 10] = [
    "regexp",
    "regexp_count",
    "regexp_extract",
    "regexp_extract_all",
    "regexp_instr",
    "regexp_like",
    "regexp_replace",
    "regexp_substr",
    "rlike",
    "split",
];

/// What checks the second argument of a function, if that is a pattern.
pub fn pattern_check(name: &str) -> Option<fn(&str) -> Result<()>> {
    if OF_TIMES.contains(&name) {
        return Some(|text| Pattern::new(text).map(drop));
    }
    if OF_TEXTS.contains(&name) {
        return Some(|text| JavaRegex::compile(text).map(drop));
    }
    None
}
