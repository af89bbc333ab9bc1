//! The name under which a version of a table is kept. Pure.

use std::fmt::{self, Write as _};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Characters that a name has at most.
const LONGEST: usize = 40;

/// The name of a pin, in small letters. It is also the name of a file, and a part of a table's name in SQL.
///
/// The letters are held in place, with zeros behind them, so that it is copied as the number of a version is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PinName([u8; LONGEST]);

impl FromStr for PinName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_word = text.starts_with(|first: char| first.is_ascii_alphabetic())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_word || text.len() > LONGEST {
            return Err(format!(
                "expected a name of at most {LONGEST} letters, digits and '_' that begins with a letter, found '{text}'"
            ));
        }
        let digits = text.strip_prefix(['v', 'V']).unwrap_or_default();
        if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(format!("'{text}' means version {digits}: expected another name"));
        }
        let mut letters = [0_u8; LONGEST];
        for (letter, byte) in letters.iter_mut().zip(text.bytes()) {
            *letter = byte.to_ascii_lowercase();
        }
        Ok(Self(letters))
    }
}

impl TryFrom<String> for PinName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<PinName> for String {
    fn from(name: PinName) -> Self {
        name.to_string()
    }
}

impl fmt::Display for PinName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().take_while(|letter| **letter != 0).try_for_each(|letter| f.write_char(char::from(*letter)))
    }
}

impl fmt::Debug for PinName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_one_word_that_is_no_version() {
        let longest = "a".repeat(LONGEST);
        for text in ["Close_2026", "v", "v1_final", longest.as_str()] {
            let name: PinName = text.parse().unwrap();
            let stored = serde_json::to_string(&name).unwrap();
            assert_eq!(stored, format!("\"{}\"", text.to_lowercase()));
            assert_eq!(serde_json::from_str::<PinName>(&stored).unwrap(), name);
        }
        let too_long = "a".repeat(LONGEST + 1);
        for text in ["", "12", "v12", "2026_close", "a-b", "a/b", "a.b", "ä", too_long.as_str()] {
            assert!(text.parse::<PinName>().is_err(), "{text}");
        }
    }
}
