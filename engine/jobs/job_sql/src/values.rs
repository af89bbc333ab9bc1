//! `:name` in a query, for values that come with a request. Pure.

use std::ops::Range;

use lake_job::Language;
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer};

use super::dialect;

/// The bytes of each `:name` and its name, in the order of the text. None in a text that the language cannot read.
pub fn named_values(language: Language, text: &str) -> Vec<(Range<usize>, String)> {
    let tokens = Tokenizer::new(dialect(language), text).with_unescape(false).tokenize_with_location();
    let tokens = tokens.unwrap_or_default();
    let (mut found, mut before): (Vec<_>, Option<&Token>) = (Vec::new(), None);
    let mut tokens = tokens.iter().peekable();
    while let Some(colon) = tokens.next() {
        let begins = colon.token == Token::Colon && !before.is_some_and(ends_value);
        before = Some(&colon.token);
        if let Some(TokenWithSpan { token: Token::Word(word), span }) = tokens.peek()
            && begins
        {
            let range = offset(text, colon.span.start)..offset(text, span.end);
            found.push((range, word.value.clone()));
        }
    }
    found
}

/// Whether a colon right behind it is an operator: `document:field`, `list[1:n]`.
fn ends_value(token: &Token) -> bool {
    matches!(token, Token::Word(_) | Token::Number(..) | Token::RParen | Token::RBracket)
}

fn offset(text: &str, location: Location) -> usize {
    let number = |number: u64| usize::try_from(number.saturating_sub(1)).unwrap_or(usize::MAX);
    let line: usize = text.split_inclusive('\n').take(number(location.line)).map(str::len).sum();
    let rest = text.get(line..).unwrap_or_default();
    rest.char_indices().nth(number(location.column)).map_or(text.len(), |(at, _)| line + at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_a_name_behind_a_colon_that_follows_no_value() {
        let text = "SELECT 'ü:no', a::date, b:c, d[1:e] -- :no\nFROM t WHERE id = :id AND ds>=:ds";
        for language in [Language::DataFusion, Language::Spark] {
            let found = named_values(language, text);
            let found: Vec<(&str, &str)> =
                found.iter().map(|(range, name)| (text.get(range.clone()).unwrap(), name.as_str())).collect();
            assert_eq!(found, [(":id", "id"), (":ds", "ds")], "{language:?}");
        }
    }
}
