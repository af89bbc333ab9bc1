//! Tokens one by one, for statements that are not SQL of the engine. Pure.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

/// The tokens that are left, without white space.
#[derive(Debug, Clone)]
pub(crate) struct Words<'a> {
    text: &'a str,
    rest: Vec<&'a TokenWithSpan>,
}

impl<'a> Words<'a> {
    pub(crate) fn of(text: &'a str, tokens: &'a [TokenWithSpan]) -> Self {
        let counts =
            |token: &&TokenWithSpan| !matches!(token.token, Token::Whitespace(_) | Token::EOF | Token::SemiColon);
        Self { text, rest: tokens.iter().filter(counts).rev().collect() }
    }

    /// Takes a word when it is the next one, in any case and without quotes.
    pub(crate) fn take(&mut self, word: &str) -> bool {
        let is_next = self.is_next(word);
        if is_next {
            self.rest.pop();
        }
        is_next
    }

    pub(crate) fn is_next(&self, wanted: &str) -> bool {
        let next = self.rest.last().map(|token| &token.token);
        matches!(next, Some(Token::Word(word)) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(wanted))
    }

    /// Takes all of these words, or none.
    pub(crate) fn take_all(&mut self, words: &[&str]) -> bool {
        let mut after = self.clone();
        let is_there = words.iter().all(|word| after.take(word));
        if is_there {
            *self = after;
        }
        is_there
    }

    /// Takes one of these words.
    pub(crate) fn take_any(&mut self, words: &[&str]) -> bool {
        words.iter().any(|word| self.take(word))
    }

    pub(crate) fn take_mark(&mut self, mark: &Token) -> bool {
        let is_next = self.rest.last().is_some_and(|token| token.token == *mark);
        if is_next {
            self.rest.pop();
        }
        is_next
    }

    /// A name, in lower case unless it is in quotes.
    pub(crate) fn name(&mut self) -> Result<String, Problem> {
        match self.rest.last().map(|token| &token.token) {
            Some(Token::Word(word)) => {
                let name = if word.quote_style.is_some() { word.value.clone() } else { word.value.to_lowercase() };
                self.rest.pop();
                Ok(name)
            }
            _ => Err(self.unexpected("a name")),
        }
    }

    /// A string, a number or a word.
    pub(crate) fn value(&mut self) -> Result<String, Problem> {
        let sign = if self.take_mark(&Token::Minus) { "-" } else { "" };
        match self.rest.last().map(|token| &token.token) {
            Some(Token::Number(number, _)) => {
                let number = format!("{sign}{number}");
                self.rest.pop();
                Ok(number)
            }
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) if sign.is_empty() => {
                let text = text.clone();
                self.rest.pop();
                Ok(text)
            }
            Some(Token::Word(_)) if sign.is_empty() => self.name(),
            _ => Err(self.unexpected("a value")),
        }
    }

    /// The token that is next, taken.
    pub(crate) fn take_next(&mut self) -> Option<&'a TokenWithSpan> {
        self.rest.pop()
    }

    /// All that is left, in order.
    pub(crate) fn remaining(self) -> Vec<TokenWithSpan> {
        self.rest.into_iter().rev().cloned().collect()
    }

    /// # Errors
    /// When something is left.
    pub(crate) fn end(&self) -> Result<(), Problem> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.unexpected("the end of the statement")) }
    }

    pub(crate) fn unexpected(&self, wanted: &str) -> Problem {
        let (found, place) = match self.rest.last() {
            Some(token) => (token.token.to_string(), super::place::character(self.text, token.span.start)),
            None => ("the end of the statement".to_owned(), Some(self.text.trim_end().chars().count() + 1)),
        };
        Problem::new("42601", format!("syntax error: expected {wanted}, found {found}")).at(place)
    }
}
