//! Records of CSV. Pure.

mod syntax;
mod writer;

use std::borrow::Cow;

pub use self::syntax::{CsvSyntax, FieldBuffer};
pub use self::writer::CsvWriter;
use super::Options;

/// The fields that a reader takes for something else.
#[derive(Debug)]
pub struct CsvValues {
    /// The field that stands for NULL.
    pub null_value: String,
    /// What two quotes stand for.
    pub empty_value: String,
}

impl CsvValues {
    /// By the options `nullValue` and `emptyValue`.
    pub fn new(options: &Options) -> Self {
        let option = |name| options.get(name).unwrap_or_default().to_owned();
        Self { null_value: option("nullValue"), empty_value: option("emptyValue") }
    }

    /// The value of a field without its quotes; `None` is NULL.
    #[inline]
    pub fn value<'a>(&'a self, field: Cow<'a, str>) -> Option<Cow<'a, str>> {
        let value = if field.is_empty() { Cow::Borrowed(self.empty_value.as_str()) } else { field };
        (value != self.null_value.as_str()).then_some(value)
    }
}
