//! What is done with SQL before it is parsed, or without parsing it. All of it goes by the tokens of the lexer. Pure.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::error::Result;
use crate::lexer::{Kind, Token, tokenize};
use crate::{Dialect, Parser, Position, literals};

/// After these words stands one string, which no version of Spark joins with another.
const BEFORE_ONE_STRING: [&str; 3] = ["COMMENT", "IS", "LOCATION"];

/// What occurs in a text in Spark's SQL, in lower case.
#[derive(Debug, Default)]
pub struct Vocabulary {
    /// All tokens but strings.
    pub words: BTreeSet<String>,
    /// The values of strings.
    pub strings: BTreeSet<String>,
    /// The first parts of names with three parts or more.
    pub catalogs: BTreeSet<String>,
}

impl Vocabulary {
    /// The text need not be a statement.
    pub fn from_sql(text: &str) -> Self {
        let tokens = tokens(Dialect::Spark, text);
        let mut found = Self::default();
        for token in &tokens {
            match token.kind {
                Kind::String => found.strings.insert(literals::string(token.text).to_lowercase()),
                _ => found.words.insert(token.text.to_lowercase()),
            };
        }
        for name in tokens.windows(4) {
            if let [catalog, first, _, second] = name
                && first.is(".")
                && second.is(".")
            {
                found.catalogs.insert(catalog.text.trim_matches('`').to_lowercase());
            }
        }
        found
    }
}

/// The bytes between the semicolons of a message in PostgreSQL's SQL, where they have more than comments.
///
/// # Errors
/// For a string or comment without an end.
pub fn split_statements(text: &str) -> Result<Vec<Range<usize>>> {
    let mut parser = Parser::postgres(text);
    let mut statements = Vec::new();
    let mut start = 0;
    while start <= text.len() {
        let first = parser.mark();
        while !parser.ahead(0).is_any(&["", ";"]) {
            if parser.ahead(0).kind == Kind::Unclosed {
                return Err(parser.expected("a statement"));
            }
            parser.advance();
        }
        let end = if parser.is_at(";") { parser.position().offset } else { text.len() };
        statements.extend((parser.mark() > first).then_some(start..end));
        parser.advance();
        start = end + 1;
    }
    Ok(statements)
}

/// Where a text in PostgreSQL's SQL has this name first, in any case.
pub fn find_name(text: &str, name: &str) -> Option<Position> {
    let is_it = |token: &Token<'_>| token.is_name() && token.text.trim_matches('"').eq_ignore_ascii_case(name);
    tokens(Dialect::Postgres, text).into_iter().find(is_it).map(|token| token.span.start)
}

/// Whether a text in PostgreSQL's SQL has this name in double quotes, and without a qualifier.
pub fn has_quoted_name(text: &str, name: &str) -> bool {
    let quoted = format!("\"{}\"", name.replace('"', "\"\""));
    tokens(Dialect::Postgres, text)
        .windows(2)
        .any(|pair| matches!(pair, [before, token] if !before.is(".") && token.text == quoted))
}

/// Spark's SQL with constants in the place of `?` and `:name`. `value` gets the name of each, and leaves a marker with `None`.
///
/// Spark does this before it parses, too: a marker may stand wherever a literal can, as in `COMMENT :c` or `DECIMAL(:p, 2)`.
///
/// # Errors
/// Those of `value`.
pub fn substitute_parameters<E>(
    text: &str,
    mut value: impl FnMut(Option<&str>) -> std::result::Result<Option<String>, E>,
) -> std::result::Result<String, E> {
    let mut sql = String::new();
    let mut copied = 0;
    for (bytes, name) in Parser::new(text).parameter_markers() {
        let Some(value) = value(name)? else { continue };
        sql.push_str(text.get(copied..bytes.start).unwrap_or_default());
        // Without a space, the value could become a part of the token beside it: `-?` would begin a comment.
        let is_apart =
            |neighbour: Option<char>| neighbour.is_none_or(|next| next.is_whitespace() || "(),".contains(next));
        let before = if is_apart(sql.chars().next_back()) { "" } else { " " };
        let after = if is_apart(text.get(bytes.end..).and_then(|rest| rest.chars().next())) { "" } else { " " };
        sql.extend([before, &value, after]);
        copied = bytes.end;
    }
    Ok(sql + text.get(copied..).unwrap_or_default())
}

/// Spark's SQL with `'oneil'` for `'o''neil'`: until Spark 4.1, two quotes were the border between two strings that are joined.
///
/// Such a text is rewritten where it enters, so that it means the same wherever it is stored. Spaces keep all positions.
pub fn drop_doubled_quotes(text: &str) -> String {
    let mut sql = text.to_owned();
    let mut is_single = false;
    for token in tokens(Dialect::Spark, text) {
        if let (Kind::String, false, Some(quote @ ('\'' | '"'))) = (token.kind, is_single, token.text.chars().next()) {
            let mut joined = String::from(quote);
            let mut letters = token.text.chars().skip(1);
            while let Some(letter) = letters.next() {
                joined.extend((letter != quote).then_some(letter));
                if letter == '\\' {
                    joined.extend(letters.next());
                }
            }
            joined.push(quote);
            joined.push_str(&" ".repeat(token.text.len().saturating_sub(joined.len())));
            sql.replace_range(token.span.start.offset..token.span.end.offset, &joined);
        }
        is_single = token.is_any(&BEFORE_ONE_STRING);
    }
    sql
}

/// The bytes of each token, without white space and comments.
pub fn token_ranges(dialect: Dialect, text: &str) -> Vec<Range<usize>> {
    tokens(dialect, text).iter().map(|token| token.span.start.offset..token.span.end.offset).collect()
}

fn tokens(dialect: Dialect, text: &str) -> Vec<Token<'_>> {
    let mut tokens = tokenize(dialect, text, Position::START, usize::MAX);
    tokens.pop();
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_quotes_within_strings_change() {
        assert_eq!(drop_doubled_quotes("'o''neil', \"é\"\"b\""), "'oneil'  , \"éb\"  ");
        for kept in ["''", r"'a\''", "\"a''b\"", "`'a''b'`", "-- 'a''b'", "/* ' */ ''", "COMMENT 'a''b'", "'a''"] {
            assert_eq!(drop_doubled_quotes(kept), kept);
        }
    }
}
