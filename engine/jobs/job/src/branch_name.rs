//! The name of a branch. Pure.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const MAX_CHARACTERS: usize = 64;

/// The name of a branch, in lower case. It is also the name of a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct BranchName(String);

impl BranchName {
    /// The setting by which a PySpark program names its branch.
    pub const SPARK_SETTING: &str = "spark.lake.branch";

    /// The name itself.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for BranchName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_word = text.starts_with(|first: char| first.is_ascii_alphanumeric())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        if is_word && text.len() <= MAX_CHARACTERS {
            return Ok(Self(text.to_ascii_lowercase()));
        }
        let found: String = text.chars().take(2 * MAX_CHARACTERS).flat_map(char::escape_debug).collect();
        Err(format!(
            "expected the name of a branch: at most {MAX_CHARACTERS} letters, digits, '_' and '-', of which the first is a letter \
             or a digit; found '{found}'"
        ))
    }
}

impl TryFrom<String> for BranchName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<BranchName> for String {
    fn from(name: BranchName) -> Self {
        name.0
    }
}

impl fmt::Display for BranchName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_one_word_in_lower_case() {
        assert_eq!("Fix-42_a".parse::<BranchName>().unwrap().as_str(), "fix-42_a");
        for wrong in ["", "-a", ".", "a/b", "a b", "a.json", "ä", &"a".repeat(65)] {
            assert!(wrong.parse::<BranchName>().is_err(), "{wrong}");
        }
    }
}
