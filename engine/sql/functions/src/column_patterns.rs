//! Columns by a regular expression of Java, as `colRegex` of a data frame chooses them. Pure.

use lake_engine_base::{EngineError, ErrorCode, Result};

use super::java_regex::JavaRegex;

/// A pattern for whole names, in any case. `(a|b)?+.+` is the usual way to say "all but a and b".
#[derive(Debug)]
pub struct ColumnPattern(String);

impl ColumnPattern {
    /// # Errors
    /// `invalid-job` (code `sql-plan`) for a pattern that is wrong.
    pub fn new(pattern: &str) -> Result<Self> {
        // On its own, so that it cannot close the group around it.
        JavaRegex::compile(pattern).map_err(|_| invalid(pattern))?;
        Ok(Self(pattern.to_owned()))
    }

    /// Whether the column is chosen.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-plan`) for a pattern that needs too many steps.
    pub fn matches(&self, name: &str) -> Result<bool> {
        let whole = JavaRegex::compile(&format!(r"(?iu)\A(?:{})\z", self.0));
        whole.and_then(|whole| whole.is_match(name)).map_err(|_| invalid(&self.0))
    }
}

fn invalid(pattern: &str) -> EngineError {
    let message = format!(
        "the pattern '{pattern}' for columns is not understood: write one such as 'price_.*', or '(a|b)?+.+' for all but a and b"
    );
    EngineError::invalid(ErrorCode::SqlPlan, message)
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
            ("(?!id).*", "day price_net Price_gross"),
            ("i*+id", ""),
            ("nothing", ""),
        ] {
            let chosen = ColumnPattern::new(pattern).unwrap();
            let names = ["id", "id2", "day", "price_net", "Price_gross"];
            let found: Vec<&str> = names.into_iter().filter(|name| chosen.matches(name).unwrap()).collect();
            assert_eq!(found.join(" "), expected, "{pattern}");
        }
    }

    #[test]
    fn a_pattern_cannot_close_the_group_around_it() {
        assert!(ColumnPattern::new("a)|(b").is_err());
    }
}
