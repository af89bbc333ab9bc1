//! Columns by a regular expression of Java, as `colRegex` of a data frame chooses them. Pure.

use lake_engine_base::{EngineError, ErrorCode, Result};
use regex::Regex;

use super::java_regex::translated;

/// A pattern for whole names, in any case.
///
/// `(a|b)?+.+` is the usual way to say "all but a and b". Its `?+` never gives back what it has matched. The `regex` crate
/// has no such quantifier, so the group is matched on its own, and the other part of the pattern against what is left.
#[derive(Debug)]
pub struct ColumnPattern {
    start: Option<Regex>,
    rest: Regex,
}

impl ColumnPattern {
    /// # Errors
    /// `invalid-job` (code `sql-plan`) for a pattern that is wrong, or that has look-around or another possessive quantifier.
    pub fn new(pattern: &str) -> Result<Self> {
        let wrong = || {
            let message = format!(
                "the pattern '{pattern}' for columns is not understood: write one such as 'price_.*', or '(a|b)?+.+' \
                 for all but a and b"
            );
            EngineError::invalid(ErrorCode::SqlPlan, message)
        };
        let split = pattern.strip_prefix('(').and_then(|inner| inner.split_once(")?+"));
        let (group, rest) = match split {
            Some((group, rest)) if !rest.contains('|') => (Some(group.trim_start_matches("?:")), rest),
            _ => (None, pattern),
        };
        let compiled = |part: &str, end: &str| {
            let written = translated(part);
            // On its own, so that it cannot close the group around it.
            if is_possessive(part) || Regex::new(&written).is_err() {
                return Err(wrong());
            }
            Regex::new(&format!("(?i)^(?:{written}){end}")).map_err(|_| wrong())
        };
        Ok(Self { start: group.map(|group| compiled(group, "")).transpose()?, rest: compiled(rest, "$")? })
    }

    /// Whether the column is chosen.
    pub fn matches(&self, name: &str) -> bool {
        let taken = self.start.as_ref().and_then(|start| start.find(name)).map_or(0, |found| found.end());
        name.get(taken..).is_some_and(|rest| self.rest.is_match(rest))
    }
}

/// The crate would read `a*+` as `(a*)+`, which matches more.
fn is_possessive(pattern: &str) -> bool {
    let mut letters = pattern.chars().peekable();
    while let Some(letter) = letters.next() {
        if letter == '\\' {
            letters.next();
        } else if matches!(letter, '?' | '*' | '+') && letters.peek() == Some(&'+') {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_chooses_whole_names_in_any_case() {
        for (pattern, expected) in [
            ("price_.*", "price_net Price_gross"),
            ("id", "id"),
            ("id|day", "id day"),
            ("(id|day)?+.+", "id2 price_net Price_gross"),
            ("nothing", ""),
        ] {
            let chosen = ColumnPattern::new(pattern).unwrap();
            let names = ["id", "id2", "day", "price_net", "Price_gross"];
            let found: Vec<&str> = names.into_iter().filter(|name| chosen.matches(name)).collect();
            assert_eq!(found.join(" "), expected, "{pattern}");
        }
    }

    #[test]
    fn what_would_choose_other_columns_than_in_java_is_refused() {
        for pattern in ["a*+a", "(a)?+b|c", "(a)(b)?+.+", "(?!id).*", "a)|(b"] {
            assert!(ColumnPattern::new(pattern).is_err(), "{pattern}");
        }
    }
}
