//! What earlier files of a source have shown. It decides where the values of new files have two readings. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Fields};
use serde::{Deserialize, Serialize};

use super::spelling::Written;

/// What a table has learned from the files that it has read; empty before the first one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceMemory {
    /// Of all those files, with the types that they were read as.
    pub columns: Fields,
    pub csv: CsvSpellings,
}

/// How CSV files write numbers and dates. Tables store it, so its JSON must stay readable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CsvSpellings {
    pub(super) delimiter: Option<char>,
    /// By name in lower case. A column is missing until its values have shown a spelling.
    columns: BTreeMap<String, Written>,
}

impl SourceMemory {
    pub(crate) fn data_type(&self, column: &str) -> Option<&DataType> {
        self.columns.iter().find(|field| field.name().eq_ignore_ascii_case(column)).map(|field| field.data_type())
    }
}

impl CsvSpellings {
    /// Files with another delimiter come from another program or locale, so the spellings do not hold for them.
    pub(super) fn set_delimiter(&mut self, delimiter: Option<char>) {
        if delimiter.is_some() && delimiter != self.delimiter {
            *self = Self { delimiter, columns: BTreeMap::new() };
        }
    }

    /// Takes in the spellings of new files. The columns `with_point` have plain numbers with a fraction.
    pub(super) fn learn(&mut self, written: &BTreeMap<String, Written>, with_point: Vec<String>) {
        self.columns
            .extend(with_point.into_iter().map(|name| (name, Written::Number { decimal: '.', thousands: None })));
        self.columns.extend(written.clone());
    }

    /// The decimal sign that the column had, else the `common` one of the new files, else that of all earlier columns.
    pub(super) fn decimal(&self, column: &str, common: Option<char>) -> Option<char> {
        self.columns.get(&column.to_lowercase()).and_then(decimal_of).or(common).or_else(|| {
            let mut signs = self.columns.values().filter_map(decimal_of);
            let first = signs.next()?;
            signs.all(|sign| sign == first).then_some(first)
        })
    }

    /// The pattern that the dates or times of the column had.
    pub(super) fn pattern(&self, column: &str) -> Option<&str> {
        match self.columns.get(&column.to_lowercase())? {
            Written::Time(pattern) => Some(pattern.as_str()),
            Written::Number { .. } => None,
        }
    }
}

fn decimal_of(written: &Written) -> Option<char> {
    match written {
        Written::Number { decimal, .. } => Some(*decimal),
        Written::Time(_) => None,
    }
}
