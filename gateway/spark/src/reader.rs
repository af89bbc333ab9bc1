//! Reads statements word by word. Pure.

use super::words::{Word, unquoted, words};

/// The words of a statement, one after the other.
pub(super) struct Reader<'a> {
    pub(super) words: Vec<Word<'a>>,
    pub(super) at: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn of(text: &'a str) -> Self {
        Self { words: words(text), at: 0 }
    }

    /// The word that the statement begins with, out of those that matter here.
    pub(super) fn first(&mut self) -> Option<&'static str> {
        let known = ["show", "describe", "desc", "set", "use", "insert", "create", "alter"];
        let word = self.words.get(self.at)?;
        let found = known.into_iter().find(|known| word.is(known));
        self.at += usize::from(found.is_some());
        found
    }

    pub(super) fn takes(&mut self, word: &str) -> bool {
        let is_next = self.words.get(self.at).is_some_and(|next| next.is(word));
        self.at += usize::from(is_next);
        is_next
    }

    pub(super) fn is_over(&self) -> bool {
        self.at >= self.words.len()
    }

    pub(super) fn part(&mut self) -> Option<String> {
        let word = self.words.get(self.at)?;
        let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '`');
        let part = word.text.chars().next().is_some_and(is_name).then(|| unquoted(word.text))?;
        self.at += 1;
        Some(part)
    }

    pub(super) fn name(&mut self) -> Option<Vec<String>> {
        let mut parts = vec![self.part()?];
        while self.takes(".") {
            parts.push(self.part()?);
        }
        Some(parts)
    }

    pub(super) fn text(&mut self) -> Option<String> {
        let word = self.words.get(self.at).filter(|word| word.text.starts_with(['\'', '"']))?;
        self.at += 1;
        Some(unquoted(word.text))
    }

    /// The schema after IN or FROM.
    pub(super) fn place(&mut self) -> Option<String> {
        if !self.takes("in") && !self.takes("from") {
            return None;
        }
        self.name()?.pop().map(|schema| schema.to_lowercase())
    }

    /// A pattern, for which LIKE is optional.
    pub(super) fn pattern(&mut self) -> Option<String> {
        self.takes("like");
        self.text()
    }
}
