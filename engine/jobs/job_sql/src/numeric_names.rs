//! Names that begin with a digit, among sqlparser's tokens. Pure.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

const TYPE_SUFFIXES: [&str; 6] = ["BD", "D", "F", "L", "S", "Y"];
/// Spark refuses `a = 1AND b`, but stored views may have it.
const GLUED_KEYWORDS: [&str; 8] = ["AND", "AS", "ELSE", "END", "FROM", "OR", "THEN", "WHEN"];

/// Makes one name of `30d_total`, which the tokenizer splits into a number and a word. Its own switch for such names would take
/// `1.5D` for one, too.
pub(crate) fn join_numeric_names(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut joined: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let mut tokens = tokens.into_iter().peekable();
    while let Some(token) = tokens.next() {
        let Some(name) = tokens.peek().and_then(|next| numeric_name(&joined, &token.token, &next.token)) else {
            joined.push(token);
            continue;
        };
        let mut span = tokens.next().map_or(token.span, |word| token.span.union(&word.span));
        if name.starts_with('.') {
            joined.push(TokenWithSpan::new(Token::Period, token.span));
            span.start.column += 1;
        }
        joined.push(TokenWithSpan::new(Token::make_word(name.trim_start_matches('.'), None), span));
    }
    joined
}

/// The name in two adjacent tokens. That of `t.1st` has the period before it.
fn numeric_name(before: &[TokenWithSpan], number: &Token, word: &Token) -> Option<String> {
    let (Token::Number(digits, is_long), Token::Word(word)) = (number, word) else { return None };
    let is_among = |words: &[&str]| words.iter().any(|known| known.eq_ignore_ascii_case(&word.value));
    let is_qualified =
        before.last().is_some_and(|last| matches!(last.token, Token::Word(_) | Token::RParen | Token::RBracket));
    let start = digits.strip_prefix('.').filter(|_| is_qualified).unwrap_or(digits);
    let previous = before.iter().rfind(|token| !matches!(token.token, Token::Whitespace(_) | Token::Minus));
    let is_number = word.quote_style.is_some()
        || start.contains(['.', '+', '-'])
        || (!is_long && is_among(&TYPE_SUFFIXES))
        || is_among(&GLUED_KEYWORDS)
        || previous.is_some_and(|previous| is_interval_keyword(&previous.token));
    (!is_number).then(|| format!("{number}{}", word.value))
}

fn is_interval_keyword(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.keyword == Keyword::INTERVAL)
}
