//! The text of the query inside COPY or DECLARE. Pure.

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::place;

/// What the engine parses.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub(crate) text: String,
    /// Whether a line and a column in it are those of the client's text.
    pub(crate) has_places: bool,
}

impl Excerpt {
    pub(crate) fn whole(text: &str) -> Self {
        Self { text: text.to_owned(), has_places: true }
    }

    /// The part of `text` that has these tokens, behind as many blanks as keep its places. Tokens that the client has not written
    /// have no place, and are spelled out.
    pub(crate) fn from_tokens(text: &str, tokens: &[TokenWithSpan]) -> Self {
        let is_written = tokens.iter().all(|token| token.span != Span::empty());
        let first = tokens.first().and_then(|token| place::character(text, token.span.start));
        let end = tokens.last().and_then(|token| place::character(text, token.span.end));
        let (Some(first), Some(end), true) = (first, end, is_written) else {
            let words: Vec<String> = tokens.iter().map(|token| spelled(&token.token)).collect();
            return Self { text: words.join(" "), has_places: false };
        };
        let kept = |(letter, number): (char, usize)| if number >= first || letter == '\n' { letter } else { ' ' };
        Self { text: text.chars().zip(1..end).map(kept).collect(), has_places: true }
    }
}

fn spelled(token: &Token) -> String {
    match token {
        Token::Word(word) if word.quote_style.is_some() => format!("\"{}\"", word.value.replace('"', "\"\"")),
        Token::SingleQuotedString(text) => format!("'{}'", text.replace('\'', "''")),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::{cursors, tokens};

    #[test]
    fn a_query_keeps_its_places() {
        let text = "declare é\ncursor for select 'a''b' -- c\n, 2;";
        let query = cursors::declare(text, &tokens(text).unwrap()).unwrap().unwrap().query;
        let expected = Excerpt::whole("         \n           select 'a''b' -- c\n, 2");
        assert_eq!(Excerpt::from_tokens(text, &query), expected);
    }

    #[test]
    fn a_query_that_the_client_has_not_written_is_spelled_out() {
        let text = r#""a""b""#;
        let mut query = vec![TokenWithSpan::new(Token::make_keyword("TABLE"), Span::empty())];
        query.extend(tokens(text).unwrap());
        assert_eq!(Excerpt::from_tokens(text, &query), Excerpt { text: format!("TABLE {text}"), has_places: false });
    }
}
