//! Names, values and syntax errors as PostgreSQL has them, for statements that are not SQL of the engine. Pure.

use std::ops::{Deref, DerefMut};

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_engine_sql::token_cursor::TokenCursor;
use lake_gateway_base::problem::Problem;

/// The tokens that are left, without white space.
#[derive(Debug, Clone)]
pub(crate) struct Words<'a> {
    text: &'a str,
    cursor: TokenCursor<&'a TokenWithSpan>,
}

impl<'a> Words<'a> {
    pub(crate) fn of(text: &'a str, tokens: &'a [TokenWithSpan]) -> Self {
        let counts =
            |token: &&TokenWithSpan| !matches!(token.token, Token::Whitespace(_) | Token::EOF | Token::SemiColon);
        Self { text, cursor: TokenCursor::new(tokens.iter().filter(counts)) }
    }

    pub(crate) fn take_mark(&mut self, mark: &Token) -> bool {
        self.take_if(|token| token.token == *mark).is_some()
    }

    /// A name, in lower case unless it is in quotes.
    pub(crate) fn name(&mut self) -> Result<String, Problem> {
        match self.peek().map(|token| &token.token) {
            Some(Token::Word(word)) => {
                let name = if word.quote_style.is_some() { word.value.clone() } else { word.value.to_lowercase() };
                self.take_next();
                Ok(name)
            }
            _ => Err(self.unexpected("a name")),
        }
    }

    /// A string, a number or a word.
    pub(crate) fn value(&mut self) -> Result<String, Problem> {
        let sign = if self.take_mark(&Token::Minus) { "-" } else { "" };
        match self.peek().map(|token| &token.token) {
            Some(Token::Number(number, _)) => {
                let number = format!("{sign}{number}");
                self.take_next();
                Ok(number)
            }
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) if sign.is_empty() => {
                let text = text.clone();
                self.take_next();
                Ok(text)
            }
            Some(Token::Word(_)) if sign.is_empty() => self.name(),
            _ => Err(self.unexpected("a value")),
        }
    }

    /// All that is left, in order.
    pub(crate) fn remaining(self) -> Vec<TokenWithSpan> {
        self.rest().iter().copied().cloned().collect()
    }

    /// # Errors
    /// When something is left.
    pub(crate) fn end(&self) -> Result<(), Problem> {
        if self.is_at_end() { Ok(()) } else { Err(self.unexpected("the end of the statement")) }
    }

    pub(crate) fn unexpected(&self, wanted: &str) -> Problem {
        let (found, place) = match self.peek() {
            Some(token) => (token.token.to_string(), super::place::character(self.text, token.span.start)),
            None => ("the end of the statement".to_owned(), Some(self.text.trim_end().chars().count() + 1)),
        };
        Problem::new("42601", format!("syntax error: expected {wanted}, found {found}")).at(place)
    }
}

impl<'a> Deref for Words<'a> {
    type Target = TokenCursor<&'a TokenWithSpan>;

    fn deref(&self) -> &Self::Target {
        &self.cursor
    }
}

impl DerefMut for Words<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.cursor
    }
}
