//! What is made of a text once, though rows name it again and again. Pure.

use datafusion::common::internal_err;
use datafusion::error::Result;

/// The last one that was made: nearly always that of all rows.
pub(super) struct Last<T>(Option<(String, T)>);

impl<T> Last<T> {
    pub(super) fn new() -> Self {
        Self(None)
    }

    /// What `make` makes of the text.
    ///
    /// # Errors
    /// That of `make`.
    pub(super) fn get(&mut self, text: &str, make: impl FnOnce(&str) -> Result<T>) -> Result<&T> {
        if self.0.as_ref().is_none_or(|(last, _)| last != text) {
            self.0 = Some((text.to_owned(), make(text)?));
        }
        match &self.0 {
            Some((_, made)) => Ok(made),
            None => internal_err!("nothing was made of '{text}'"),
        }
    }
}
