//! Long chains of `IS DISTINCT FROM`, as they find changes in wide tables. Pure.
//!
//! The parser takes all that follows such a comparison for its right side. So it nests deeper with each one, and reaches its
//! limit. A parenthesis ends that side.

use sqlparser::dialect::Dialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, TokenWithSpan};

/// A statement with no more comparisons stays as it is.
const FEW: usize = 8;
/// The parser refuses what is nested more deeply.
const MOST_LEVELS: usize = 50;

/// The operand of `AND` or `OR` that is being read, within one pair of brackets or one `CASE`.
#[derive(Default)]
struct Operand {
    /// Its first token, where an `AND` or `OR` stands before it.
    start: Option<usize>,
    has_distinct: bool,
    /// The next `AND` belongs to a `BETWEEN`.
    is_in_between: bool,
}

/// The tokens with parentheses around each such comparison that has `AND` or `OR` on both sides. The meaning stays.
pub fn unchained(dialect: &dyn Dialect, tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if tokens.iter().filter(|token| keyword(&token.token) == Keyword::DISTINCT).count() <= FEW {
        return tokens;
    }
    let mut written: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let (mut operand, mut around) = (Operand::default(), Vec::<Operand>::new());
    for token in tokens {
        match (&token.token, keyword(&token.token)) {
            (Token::LParen | Token::LBracket | Token::LBrace, _) | (_, Keyword::CASE) => {
                around.push(std::mem::take(&mut operand));
            }
            (Token::RParen | Token::RBracket | Token::RBrace, _) | (_, Keyword::END) => {
                operand = around.pop().unwrap_or_default();
            }
            (_, Keyword::DISTINCT) => operand.has_distinct = true,
            (_, Keyword::BETWEEN) => operand.is_in_between = true,
            (_, Keyword::AND) if operand.is_in_between => operand.is_in_between = false,
            (_, Keyword::AND | Keyword::OR) => {
                if let Some(start) = operand.start
                    && operand.has_distinct
                    && around.len() < MOST_LEVELS
                    && written.get(start..).is_some_and(|part| is_expression(dialect, part))
                {
                    written.insert(start, TokenWithSpan::wrap(Token::LParen));
                    written.push(TokenWithSpan::wrap(Token::RParen));
                }
                operand = Operand { start: Some(written.len() + 1), ..Operand::default() };
            }
            _ => {}
        }
        written.push(token);
    }
    written
}

/// Between two operators may also be the end of one clause and the beginning of another.
fn is_expression(dialect: &dyn Dialect, tokens: &[TokenWithSpan]) -> bool {
    let mut parser = Parser::new(dialect).with_tokens_with_locations(tokens.to_vec());
    parser.parse_expr().is_ok() && parser.peek_token().token == Token::EOF
}

pub(crate) fn keyword(token: &Token) -> Keyword {
    match token {
        Token::Word(word) => word.keyword,
        _ => Keyword::NoKeyword,
    }
}

#[cfg(test)]
mod tests {
    use super::super::parse_statement;

    fn parsed(text: &str) -> String {
        parse_statement(text).unwrap().to_string()
    }

    #[test]
    fn comparisons_of_many_columns_do_not_nest() {
        for (comparison, between) in [
            ("a IS DISTINCT FROM b", " OR "),
            ("NOT f(a, 1) IS NOT DISTINCT FROM b + 1", " AND "),
            ("a BETWEEN 1 AND 2 IS DISTINCT FROM CASE WHEN p OR q THEN b END", " OR "),
        ] {
            let inner = vec![format!("({comparison})"); 58].join(between);
            let expected = format!("SELECT {comparison}{between}{inner}{between}{comparison}");
            assert_eq!(parsed(&format!("SELECT {}", [comparison; 60].join(between))), expected);
        }
    }

    #[test]
    fn no_parentheses_reach_from_one_clause_into_another() {
        let columns = ["p OR a IS DISTINCT FROM b"; 10].join(", ");
        let text = format!("SELECT {columns} FROM t WHERE a IS DISTINCT FROM b OR q");
        assert_eq!(parsed(&text), text);
    }
}
