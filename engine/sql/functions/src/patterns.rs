//! Which functions take a pattern, so that a wrong one is refused before the first row gets to it. Pure.

use datafusion::error::Result;

use super::java_regex::JavaRegex;
use super::pattern::Pattern;
use super::pattern::legacy::TimeParserPolicy;

/// Their second argument is a pattern of times.
const FORMATTERS: [&str; 2] = ["date_format", "from_unixtime"];
const PARSERS: [&str; 8] = [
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

/// Checks the second argument of a function, if that is a pattern.
///
/// # Errors
/// What is wrong with the pattern.
pub fn check_pattern(function: &str, pattern: &str, policy: Option<TimeParserPolicy>) -> Result<()> {
    // Spark has no legacy parser for `TIMESTAMP_NTZ`.
    let policy = policy.filter(|_| !function.ends_with("_ntz"));
    let marked = || policy.map(TimeParserPolicy::prefix).unwrap_or_default() + pattern;
    match function {
        _ if FORMATTERS.contains(&function) => Pattern::for_writing(&marked()).map(drop),
        _ if PARSERS.contains(&function) => Pattern::new(&marked()).map(drop),
        _ if OF_TEXTS.contains(&function) => JavaRegex::compile(pattern).map(drop),
        _ => Ok(()),
    }
}
