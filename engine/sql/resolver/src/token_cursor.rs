//! Reads a statement token by token, where the SQL parser does not know it: `OPTIMIZE`, `SHOW`, `DECLARE` and others. Pure.
//!
//! Never here: quoting and case folding of names, which differ by dialect.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};

/// A token that can be compared with a keyword.
pub trait Keyword: Copy {
    /// Whether it is this keyword, in any case and without quotes.
    fn is_keyword(self, keyword: &str) -> bool;
}

/// A token as it is written, with its quotes.
impl Keyword for &str {
    fn is_keyword(self, keyword: &str) -> bool {
        self.eq_ignore_ascii_case(keyword)
    }
}

impl Keyword for &TokenWithSpan {
    fn is_keyword(self, keyword: &str) -> bool {
        matches!(&self.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(keyword))
    }
}

/// A position among the tokens of a statement.
#[derive(Debug, Clone)]
pub struct TokenCursor<T> {
    /// All tokens but white space and comments.
    pub tokens: Vec<T>,
    /// The index of the next one.
    pub at: usize,
}

impl<T: Keyword> TokenCursor<T> {
    /// Begins before the first token.
    pub fn new(tokens: impl IntoIterator<Item = T>) -> Self {
        Self { tokens: tokens.into_iter().collect(), at: 0 }
    }

    /// The tokens that are left.
    pub fn rest(&self) -> &[T] {
        self.tokens.get(self.at..).unwrap_or_default()
    }

    /// The next token, which stays the next one.
    pub fn peek(&self) -> Option<T> {
        self.rest().first().copied()
    }

    /// Whether no token is left.
    pub fn is_at_end(&self) -> bool {
        self.rest().is_empty()
    }

    /// Whether the next token is this keyword.
    pub fn is_next(&self, keyword: &str) -> bool {
        self.peek().is_some_and(|token| token.is_keyword(keyword))
    }

    /// Takes the next token.
    pub fn take_next(&mut self) -> Option<T> {
        self.take_if(|_| true)
    }

    /// Takes the next token if `accepts` says so.
    pub fn take_if(&mut self, accepts: impl FnOnce(&T) -> bool) -> Option<T> {
        let token = self.peek().filter(accepts)?;
        self.at += 1;
        Some(token)
    }

    /// Takes the next token if it is this keyword.
    pub fn take(&mut self, keyword: &str) -> bool {
        self.take_if(|token| token.is_keyword(keyword)).is_some()
    }

    /// Takes one of these keywords.
    pub fn take_any(&mut self, keywords: &[&str]) -> bool {
        keywords.iter().any(|keyword| self.take(keyword))
    }

    /// Takes all of these keywords, or none.
    pub fn take_all(&mut self, keywords: &[&str]) -> bool {
        let start = self.at;
        let are_next = keywords.iter().all(|keyword| self.take(keyword));
        if !are_next {
            self.at = start;
        }
        are_next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_are_taken_together_or_not_at_all_and_never_in_quotes() {
        let mut cursor = TokenCursor::new(["dry", "Run", "`now`"]);
        assert!(!cursor.take_all(&["DRY", "RUN", "NOW"]));
        assert!(cursor.take_all(&["DRY", "RUN"]));
        assert_eq!((cursor.take_next(), cursor.take_next()), (Some("`now`"), None));
    }
}
