//! One message may have several statements. Pure.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

use super::tokens;

/// A statement, where it stands in its message.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece<'a> {
    pub text: &'a str,
    /// Characters before it.
    pub begin: usize,
}

/// The statements of a message, without empty ones.
///
/// # Errors
/// As [`tokens`].
pub fn pieces(text: &str) -> Result<Vec<Piece<'_>>, Problem> {
    let tokens = tokens(text)?;
    let mut ends =
        tokens.iter().filter(|token| token.token == Token::SemiColon).map(|token| token.span.start).peekable();
    let mut contents = tokens.split(|token| token.token == Token::SemiColon);
    let mut pieces = Vec::new();
    let (mut line, mut column) = (1, 1);
    let (mut begin_byte, mut begin) = (0, 0);
    let mut keep = |piece, begin| {
        if let (Some(text), Some(true)) = (piece, contents.next().map(has_content)) {
            pieces.push(Piece { text, begin });
        }
    };
    for (number, (byte, letter)) in text.char_indices().enumerate() {
        if ends.next_if(|end| (end.line, end.column) == (line, column)).is_some() {
            keep(text.get(begin_byte..byte), begin);
            (begin_byte, begin) = (byte + 1, number + 1);
        }
        (line, column) = if letter == '\n' { (line + 1, 1) } else { (line, column + 1) };
    }
    keep(text.get(begin_byte..), begin);
    Ok(pieces)
}

fn has_content(tokens: &[TokenWithSpan]) -> bool {
    tokens.iter().any(|token| !matches!(token.token, Token::Whitespace(_) | Token::EOF))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semicolons_separate_statements_but_not_in_strings_and_comments() {
        let text = "select ';'; -- a;\n select 'é' ;; /* ; */ ;commit";
        let found = pieces(text).unwrap();
        let texts: Vec<&str> = found.iter().map(|piece| piece.text).collect();
        assert_eq!(texts, ["select ';'", " -- a;\n select 'é' ", "commit"]);
        for piece in &found {
            let rest: String = text.chars().skip(piece.begin).collect();
            assert!(rest.starts_with(piece.text));
        }
        assert!(pieces(" ; ;").unwrap().is_empty());
        assert_eq!(pieces("select 'a").unwrap_err().state, "42601");
    }
}
