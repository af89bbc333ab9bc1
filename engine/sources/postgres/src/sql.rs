//! Parts of statements that cannot have parameters (COPY). Pure.

use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, Tokenizer};

/// `"name"` with inner quotes doubled.
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// `'text'` with inner quotes doubled; sessions have `standard_conforming_strings` on, so backslashes are plain.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// A query without the semicolon at its end and the comments behind that, so that it can stand in brackets.
pub(super) fn without_end(query: &str) -> &str {
    // What is not understood here is left to the server.
    let tokens = Tokenizer::new(&PostgreSqlDialect {}, query).tokenize_with_location().unwrap_or_default();
    let end = tokens.iter().rev().take_while(|found| matches!(found.token, Token::SemiColon | Token::Whitespace(_)));
    let Some(place) = end.filter(|found| found.token == Token::SemiColon).map(|found| found.span.start).min() else {
        return query;
    };
    let (mut line, mut column) = (1_u64, 1_u64);
    for (at, character) in query.char_indices() {
        if (line, column) == (place.line, place.column) {
            return query.get(..at).unwrap_or(query);
        }
        (line, column) = if character == '\n' { (line + 1, 1) } else { (line, column + 1) };
    }
    query
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_ends_at_its_semicolon_whatever_comments_follow() {
        for (query, expected) in [
            ("SELECT 1; -- one; two", "SELECT 1"),
            ("SELECT 'ä;'\n, 'ö' ; ;\n/* no more; */\n-- AND x", "SELECT 'ä;'\n, 'ö' "),
        ] {
            assert_eq!(without_end(query), expected);
        }
        for query in ["SELECT '; -- x'", "SELECT $$; -- x$$", "SELECT 1 -- one;", "SELECT 1; SELECT 2", "SELECT '"] {
            assert_eq!(without_end(query), query);
        }
    }

    #[test]
    fn quotes_are_doubled() {
        assert_eq!(identifier("a\"b"), "\"a\"\"b\"");
        assert_eq!(literal("it's \\ 'x'"), "'it''s \\ ''x'''");
    }
}
