//! Names, strings and patterns as Spark has them, for statements that the parser does not know. Pure.

use std::ops::{Deref, DerefMut};

use lake_engine_sql::token_cursor::{Keyword, TokenCursor};

use crate::words::{Word, unquoted, words};

/// The words of a statement, one after the other.
pub struct Reader<'a>(pub TokenCursor<Word<'a>>);

impl<'a> Reader<'a> {
    pub fn of(text: &'a str) -> Self {
        Self(TokenCursor::new(words(text)))
    }

    /// The word that the statement begins with, out of those that matter here.
    pub fn first(&mut self) -> Option<&'static str> {
        let known = ["show", "describe", "desc", "use", "insert", "create", "alter"];
        known.into_iter().find(|known| self.take(known))
    }

    pub fn part(&mut self) -> Option<String> {
        let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '`');
        self.take_if(|word| word.text.starts_with(is_name)).map(|word| unquoted(word.text))
    }

    pub fn name(&mut self) -> Option<Vec<String>> {
        let mut parts = vec![self.part()?];
        while self.take(".") {
            parts.push(self.part()?);
        }
        Some(parts)
    }

    pub fn text(&mut self) -> Option<String> {
        let word = self.take_if(|word| word.text.starts_with(['\'', '"']))?;
        Some(unquoted(word.text))
    }

    /// The schema after IN or FROM.
    pub fn place(&mut self) -> Option<String> {
        if !self.take("in") && !self.take("from") {
            return None;
        }
        self.name()?.pop().map(|schema| schema.to_lowercase())
    }

    /// A pattern, for which LIKE is optional.
    pub fn pattern(&mut self) -> Option<String> {
        self.take("like");
        self.text()
    }
}

impl<'a> Deref for Reader<'a> {
    type Target = TokenCursor<Word<'a>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Reader<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Keyword for Word<'_> {
    fn is_keyword(self, keyword: &str) -> bool {
        self.is(keyword)
    }
}
