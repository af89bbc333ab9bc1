//! Where in a client's text something stands, as psql shows it: `LINE 1: … ^`. Pure.

use datafusion::sql::sqlparser::tokenizer::{Location, Token, TokenWithSpan};

/// The number of the character at a line and column, the first being 1.
pub(crate) fn character(text: &str, at: Location) -> Option<usize> {
    let (mut line, mut column) = (1, 1);
    for (number, letter) in text.chars().chain(['\0']).enumerate() {
        if (line, column) == (at.line, at.column) {
            return Some(number + 1);
        }
        (line, column) = if letter == '\n' { (line + 1, 1) } else { (line, column + 1) };
    }
    None
}

/// `Expected: ), found: FROM` as a part of a sentence.
pub(crate) fn sentence(message: &str) -> String {
    let message = message.replace("Expected: ", "expected ").replace(", found: ", ", found ");
    let message = message.replace("found EOF", "found the end of the statement");
    let mut letters = message.chars();
    let first = letters.next().map(|first| first.to_ascii_lowercase()).into_iter();
    format!("syntax error: {}", first.chain(letters).collect::<String>())
}

/// The parser's `expected …, found …` in PostgreSQL's words, which programs look for.
pub(crate) fn syntax_error(message: &str) -> String {
    match message.split_once(", found ") {
        Some((expected, "the end of the text")) => format!("syntax error at end of input: {expected}"),
        Some((expected, found)) => format!("syntax error at or near \"{found}\": {expected}"),
        None => format!("syntax error: {message}"),
    }
}

/// The place that a message of the engine begins with, as in `2:17: there is no column 'a'`, and the rest of it.
pub(crate) fn leading(message: &str) -> (Option<Location>, &str) {
    let place = |message: &str| {
        let (line, rest) = message.split_once(':')?;
        let (column, _) = rest.split_once(": ")?;
        Some(Location { line: line.parse().ok()?, column: column.parse().ok()? })
    };
    match place(message) {
        Some(place) => (Some(place), message.split_once(": ").map_or(message, |(_, rest)| rest)),
        None => (None, message),
    }
}

/// The place of the first name that a message has between quotes and the statement has, too.
pub(crate) fn mentioned(text: &str, tokens: &[TokenWithSpan], message: &str) -> Option<usize> {
    let quoted = message.split('\'').skip(1).step_by(2);
    let names = quoted.filter_map(|name| name.rsplit('.').next()).map(|name| name.trim_matches('"'));
    let mut found = names.filter_map(|name| {
        let is_it =
            |token: &&TokenWithSpan| matches!(&token.token, Token::Word(word) if word.value.eq_ignore_ascii_case(name));
        tokens.iter().find(is_it)
    });
    found.next().and_then(|token| character(text, token.span.start))
}

/// The column that a message misses, when the statement has it between double quotes and without a table: it may be meant as a text.
pub(crate) fn double_quoted<'a>(tokens: &[TokenWithSpan], message: &'a str) -> Option<&'a str> {
    let name = message.strip_prefix("there is no column '")?.strip_suffix('\'')?;
    let is_it =
        |token: &Token| matches!(token, Token::Word(word) if word.quote_style == Some('"') && word.value == name);
    let mut pairs = tokens.iter().zip(tokens.iter().skip(1));
    pairs.any(|(before, next)| before.token != Token::Period && is_it(&next.token)).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::tokens;

    #[test]
    fn a_place_counts_characters_over_lines() {
        let at = |line, column| character("sélect 1,\n  amuont", Location { line, column });
        assert_eq!((at(1, 1), at(1, 8), at(2, 3), at(2, 9), at(3, 1)), (Some(1), Some(8), Some(13), Some(19), None));
    }

    #[test]
    fn a_message_may_begin_with_its_place() {
        let (place, rest) = leading("2:17: there is no column 'a': expected b");
        assert_eq!(
            (place.map(|place| (place.line, place.column)), rest),
            (Some((2, 17)), "there is no column 'a': expected b")
        );
        assert_eq!(leading("there is no table a: b"), (None, "there is no table a: b"));
    }

    #[test]
    fn a_name_in_a_message_is_found_in_the_statement() {
        let text = "SELECT t.id, Amuont FROM gold.t";
        let place = |message| mentioned(text, &tokens(text).unwrap(), message);
        assert_eq!(place("there is no column 'amuont'"), Some(14));
        assert_eq!(place("there is no table 'gold.t'"), Some(8));
        assert_eq!(place("it isn't there"), None);
    }
}
