//! The options of a reader or writer, or of a function such as `from_csv`. Pure.

use std::collections::BTreeMap;

use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};

use crate::TimeParserPolicy;

/// What becomes of a read that Spark refuses and a shared gateway accepts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Strictness {
    /// It is refused.
    #[default]
    Spark,
    /// It is accepted.
    Lenient,
}

/// Options by their names, in any case of letters. They travel in plans and are stored with tables, so none may hold a secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    values: BTreeMap<String, String>,
    /// How strictly options and files are judged.
    pub strictness: Strictness,
}

impl Options {
    /// The options whose patterns follow the parser policy.
    pub(crate) const PATTERNS: [&str; 2] = ["dateformat", "timestampformat"];

    /// Set for functions such as `from_json`. Jobs call them too, and their tables rely on a zone being read without seconds.
    pub(crate) const OF_CALL: &str = "lake.call";

    /// Gives an option this value.
    pub fn set(&mut self, name: &str, value: &str) {
        self.values.insert(name.to_lowercase(), value.to_owned());
    }

    /// Gives an option this value, unless it has one.
    pub fn set_default(&mut self, name: &str, value: &str) {
        self.values.entry(name.to_lowercase()).or_insert_with(|| value.to_owned());
    }

    /// Has the patterns of dates read by this policy.
    pub fn set_parser_policy(&mut self, policy: TimeParserPolicy) {
        for name in Self::PATTERNS {
            if let Some(pattern) = self.values.get_mut(name) {
                pattern.insert_str(0, &policy.prefix());
            }
        }
    }

    /// All of them, by their names in lower case.
    pub const fn values(&self) -> &BTreeMap<String, String> {
        &self.values
    }

    /// The value of an option.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(&name.to_lowercase()).map(String::as_str)
    }

    /// The error for an option whose value is not what is `expected`.
    pub fn invalid_value(&self, name: &str, expected: &str) -> EngineError {
        let value = self.get(name).map_or_else(|| "missing".to_owned(), |value| format!("{value:?}"));
        EngineError::invalid("file-option", format!("the option {name} is {value}: expected {expected}"))
    }

    /// A boolean option.
    ///
    /// # Errors
    /// `invalid-job` (code `file-option`) for another value. So it is with the functions below.
    pub fn flag(&self, name: &str, default: bool) -> Result<bool> {
        match self.get(name) {
            None => Ok(default),
            Some(value) if value.eq_ignore_ascii_case("true") => Ok(true),
            Some(value) if value.eq_ignore_ascii_case("false") || self.is_lenient() => Ok(false),
            Some(_) => Err(self.invalid_value(name, "true or false")),
        }
    }

    /// An option of one character. An empty value, like NUL, switches the character off.
    pub fn character(&self, name: &str, default: Option<u8>) -> Result<Option<u8>> {
        match self.get(name).map(str::as_bytes) {
            None => Ok(default),
            Some([] | [0]) => Ok(None),
            Some([byte]) => Ok(Some(*byte)),
            Some([byte, ..]) if byte.is_ascii() && self.is_lenient() => Ok(Some(*byte)),
            Some(_) => Err(self.invalid_value(name, "one ASCII character")),
        }
    }

    /// What stands between fields of CSV, with escapes such as `\t` resolved.
    pub fn delimiter(&self) -> Result<String> {
        let name = if self.get("sep").is_some() { "sep" } else { "delimiter" };
        let wrong = || self.invalid_value(name, "one or more characters, with \\\\ for a backslash");
        let (mut rest, mut delimiter) = (self.get(name).unwrap_or(",").chars(), String::new());
        while let Some(character) = rest.next() {
            delimiter.push(match (character == '\\').then(|| rest.next()).flatten() {
                None => character,
                Some('t') => '\t',
                Some('r') => '\r',
                Some('b') => '\u{8}',
                Some('f') => '\u{c}',
                Some(escaped @ ('"' | '\'' | '\\')) => escaped,
                Some(_) => return Err(wrong()),
            });
        }
        if delimiter.is_empty() { Err(wrong()) } else { Ok(delimiter) }
    }

    /// `lineSep`
    pub fn line_separator(&self) -> Result<Option<&str>> {
        match self.get("lineSep") {
            Some("") => Err(self.invalid_value("lineSep", "at least one character")),
            separator => Ok(separator),
        }
    }

    /// `timeZone`, or UTC.
    pub fn zone(&self) -> Result<Zone> {
        let zone = self.get("timeZone").map_or(Some(Zone::UTC), Zone::find);
        zone.ok_or_else(|| self.invalid_value("timeZone", "a zone such as Europe/Berlin"))
    }

    /// The column that gets the text of malformed records.
    pub fn corrupt_column(&self) -> &str {
        self.get("columnNameOfCorruptRecord").unwrap_or("_corrupt_record")
    }

    /// Whether [`Strictness::Lenient`] holds.
    pub fn is_lenient(&self) -> bool {
        self.strictness == Strictness::Lenient
    }
}
