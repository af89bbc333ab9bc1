//! Checks a property of a table, which may be a constraint in SQL. Pure.

use lake_job::properties::{CONSTRAINT, problem, suggestion};
use lake_job::{Code, Language, names};

use crate::check_expression;

/// Refuses a property of Delta that our writer would not honour, and a value that readers would ignore. The condition of a
/// constraint is in Spark's SQL.
///
/// # Errors
/// What is wrong, and what is expected.
pub fn check_property(key: &str, value: &str) -> Result<(), String> {
    if let Some(name) = key.strip_prefix(CONSTRAINT) {
        // dbt names constraints by a hash, which may begin with a digit.
        if !names::is_identifier(&name.replacen(|letter: char| letter.is_ascii_digit(), "_", 1)) {
            return Err(format!("'{name}' is not a name of a constraint: expected letters, digits and '_'"));
        }
        return check_expression(Language::Spark, value).map_err(|problem| problem.message);
    }
    let Some((code, message)) = problem(key, value) else { return Ok(()) };
    Err(match suggestion(key).filter(|_| code == Code::UnknownKey) {
        Some(known) => format!("{message}; did you mean '{known}'?"),
        None => message,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_property_is_checked_without_a_job_as_with_one() {
        for (key, value, expected) in [
            ("delta.enableChangeDataFeed", "true", None),
            ("delta.constraints.positive", "amount > 0", None),
            ("delta.enableChangeDataFeed", "yes", Some("expected true or false, found 'yes'")),
            ("delta.checkpointPolicy", "v2", None),
            ("delta.checkpointPolicy", "v3", Some("expected classic or v2")),
            ("delta.constraints.a b", "amount > 0", Some("'a b' is not a name")),
            ("delta.constraints.7f3a", "amount > 0", None),
            ("delta.constraints.positive", "amount >", Some("xpected")),
            ("delta.columnMapping.mode", "name", Some("is not honoured")),
            ("delta.apendOnly", "true", Some("did you mean 'delta.appendOnly'?")),
        ] {
            let found = check_property(key, value).err();
            assert_eq!(found.is_some(), expected.is_some(), "{key} = {value}: {found:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "{key} = {value}");
        }
    }
}
