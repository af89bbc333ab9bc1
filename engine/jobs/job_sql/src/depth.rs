//! How deep a tree of sqlparser would be, by its tokens. Pure.
//!
//! The parser limits brackets, but reads chains of operators and the `[]` of a type in loops. Each link is a level of the tree,
//! which is walked and freed by recursion.

use lake_job::MAX_TYPE_DEPTH;
use sqlparser::keywords::Keyword;
use sqlparser::parser::ParserError;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::chains::keyword;
use super::{Problem, not_sql};

/// The links of a chain of set operations, of OR, or of AND; the tokens of any other chain.
const MAX_CHAIN: usize = 10_000;
/// Of chains inside each other.
const MAX_HEIGHT: usize = 3 * MAX_CHAIN;
const MAX_BRACKETS: usize = 1_000;

/// Refuses tokens whose tree would be too deep.
///
/// # Errors
/// The limit, with the place where it is passed.
pub fn check_depth(tokens: &[TokenWithSpan]) -> Result<(), ParserError> {
    check(tokens).map_err(Problem::into_error)
}

pub(crate) fn check(tokens: &[TokenWithSpan]) -> Result<(), Problem> {
    let (mut level, mut around) = (Level::default(), Vec::<Level>::new());
    let mut previous = &Token::EOF;
    for TokenWithSpan { token, span } in tokens.iter().filter(|token| !matches!(token.token, Token::Whitespace(_))) {
        let is_name = *previous == Token::Period || keyword(previous) == Keyword::AS;
        let word = if is_name { Keyword::NoKeyword } else { keyword(token) };
        if matches!(token, Token::RParen | Token::RBracket | Token::RBrace) || (word == Keyword::END && level.is_case) {
            let inner = std::mem::replace(&mut level, around.pop().unwrap_or_default());
            level.inner_height = level.inner_height.max(inner.height());
        } else {
            level.count(previous, token, word);
        }
        if level.suffixes + level.angles > MAX_TYPE_DEPTH {
            return Err(not_sql(format!("expected a type of at most {MAX_TYPE_DEPTH} levels"), span.start));
        }
        if level.sets.max(level.ors).max(level.ands).max(level.tokens) > MAX_CHAIN {
            let message = format!("expected a chain of at most {MAX_CHAIN} operators and operands");
            return Err(not_sql(message, span.start));
        }
        if level.height() > MAX_HEIGHT || around.len() > MAX_BRACKETS {
            return Err(not_sql("expected a statement that nests less deeply", span.start));
        }
        if matches!(token, Token::LParen | Token::LBracket | Token::LBrace) || word == Keyword::CASE {
            let inner = Level { is_case: word == Keyword::CASE, ..Level::default() };
            around.push(std::mem::replace(&mut level, inner));
        }
        previous = token;
    }
    Ok(())
}

/// The open chains within one pair of brackets, or one `CASE`. An operator ends the chains that bind more tightly.
#[derive(Default)]
struct Level {
    sets: usize,
    ors: usize,
    ands: usize,
    tokens: usize,
    /// `[…]` in a row.
    suffixes: usize,
    /// `ARRAY<` and `STRUCT<` without their `>`.
    angles: usize,
    expression_height: usize,
    inner_height: usize,
    is_case: bool,
    /// The next `AND` belongs to a `BETWEEN`.
    is_in_between: bool,
}

impl Level {
    fn count(&mut self, previous: &Token, token: &Token, word: Keyword) {
        self.tokens += 1;
        self.suffixes = if *token == Token::LBracket { self.suffixes + 1 } else { 0 };
        match (token, word) {
            (_, Keyword::UNION | Keyword::EXCEPT | Keyword::INTERSECT | Keyword::MINUS) => {
                (self.sets, self.ors, self.ands, self.tokens) = (self.sets + 1, 0, 0, 0);
            }
            (Token::Comma, _) | (_, Keyword::WHEN) => (self.ors, self.ands, self.tokens) = (0, 0, 0),
            (_, Keyword::OR) => (self.ors, self.ands, self.tokens) = (self.ors + 1, 0, 0),
            (_, Keyword::BETWEEN) => self.is_in_between = true,
            (_, Keyword::AND) if self.is_in_between => self.is_in_between = false,
            (_, Keyword::AND) => (self.ands, self.tokens) = (self.ands + 1, 0),
            (Token::Lt, _) if matches!(keyword(previous), Keyword::ARRAY | Keyword::STRUCT) => self.angles += 1,
            (Token::Gt, _) => self.angles = self.angles.saturating_sub(1),
            (Token::ShiftRight, _) => self.angles = self.angles.saturating_sub(2),
            (Token::CustomBinaryOperator(signs), _) => self.angles = self.angles.saturating_sub(signs.len()),
            _ => {}
        }
        self.expression_height = self.expression_height.max(self.ors + self.ands + self.tokens);
    }

    fn height(&self) -> usize {
        self.sets + self.expression_height + self.inner_height
    }
}
