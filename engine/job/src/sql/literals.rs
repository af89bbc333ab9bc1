//! Numbers and intervals in Spark's grammar, and names that begin with a digit. Pure.

use sqlparser::ast::{BinaryOperator, CastKind, DataType, ExactNumberInfo, Expr, Interval, UnaryOperator, Value};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

const TYPE_SUFFIXES: [&str; 6] = ["BD", "D", "F", "L", "S", "Y"];
/// Spark refuses `a = 1AND b`, but stored views may have it.
const GLUED_KEYWORDS: [&str; 8] = ["AND", "AS", "ELSE", "END", "FROM", "OR", "THEN", "WHEN"];

/// Makes one name of `30d_total`, which the tokenizer splits into a number and a word. Its own switch for such names would take
/// `1.5D` for one, too.
pub(super) fn join_numeric_names(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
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

/// A number with the letter of its type right behind it, or with an exponent, which makes it a double. The minus is a part of it,
/// because `128Y` is out of range and `-128Y` is not.
pub(super) fn typed_number(parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
    let sign = if parser.peek_token_ref().token == Token::Minus { "-" } else { "" };
    let number = parser.peek_nth_token_ref(sign.len());
    let Token::Number(digits, is_long) = &number.token else { return None };
    let (next, span, mut digits) = (parser.peek_nth_token_ref(sign.len() + 1), number.span, digits.clone());
    let suffix = match &next.token {
        Token::Word(word) if word.quote_style.is_none() && !is_long && next.span.start == span.end => {
            TYPE_SUFFIXES.into_iter().find(|suffix| suffix.eq_ignore_ascii_case(&word.value))
        }
        _ => None,
    };
    let data_type = match suffix {
        Some("D") => DataType::Double(ExactNumberInfo::None),
        Some("F") => DataType::Real,
        Some("L") => DataType::BigInt(None),
        Some("S") => DataType::SmallInt(None),
        Some("Y") => DataType::TinyInt(None),
        Some(_) => {
            let Some(plain) = without_exponent(&digits) else {
                return Some(parser.expected("a decimal of at most 38 digits", number.clone()));
            };
            digits = plain;
            decimal_type(&digits)
        }
        None if digits.contains(['e', 'E']) => DataType::Double(ExactNumberInfo::None),
        // A capital L is in the number's token.
        None if *is_long => DataType::BigInt(None),
        None => return None,
    };
    (0..=sign.len() + usize::from(suffix.is_some())).for_each(|_| parser.advance_token());
    // Read from its text, a number is the nearest one of its type.
    let expr = Box::new(Expr::Value(Value::SingleQuotedString(format!("{sign}{digits}")).with_span(span)));
    Some(Ok(Expr::Cast { kind: CastKind::Cast, expr, data_type, array: false, format: None }))
}

/// `0.015` for `1.5E-2`. `None` for an exponent far beyond any decimal.
fn without_exponent(number: &str) -> Option<String> {
    let Some((mantissa, exponent)) = number.split_once(['e', 'E']) else { return Some(number.to_owned()) };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let scale = isize::try_from(fraction.len()).ok()? - isize::from(exponent.parse::<i8>().ok()?);
    let (digits, places) = (format!("{whole}{fraction}"), scale.unsigned_abs());
    if scale <= 0 {
        return Some(digits + &"0".repeat(places));
    }
    let mut digits = "0".repeat((places + 1).saturating_sub(digits.len())) + &digits;
    digits.insert(digits.len() - places, '.');
    Some(digits)
}

/// The smallest decimal type that holds the digits.
fn decimal_type(digits: &str) -> DataType {
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let scale = fraction.len();
    let precision = (whole.trim_start_matches('0').len() + scale).max(1);
    let scale = i64::try_from(scale).unwrap_or(i64::MAX);
    DataType::Decimal(ExactNumberInfo::PrecisionAndScale(u64::try_from(precision).unwrap_or(u64::MAX), scale))
}

/// `INTERVAL 1 MONTH -2 DAYS`, perhaps with a minus before it.
pub(super) fn interval(parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
    let at = usize::from(parser.peek_token_ref().token == Token::Minus);
    if !is_interval_keyword(&parser.peek_nth_token_ref(at).token) || !is_quantity(parser, at + 1) {
        return None;
    }
    // `interval - 1` computes with a column.
    if is_sign(&parser.peek_nth_token_ref(at + 1).token) {
        return parser.maybe_parse(sum_of_quantities).transpose();
    }
    Some(sum_of_quantities(parser))
}

fn sum_of_quantities(parser: &mut Parser<'_>) -> Result<Expr, ParserError> {
    let is_negated = parser.consume_token(&Token::Minus);
    parser.advance_token();
    // A string may have the units inside.
    let is_string = matches!(parser.peek_token_ref().token, Token::SingleQuotedString(_));
    let mut sum = if is_string { parser.parse_interval()? } else { quantity(parser)? };
    while is_quantity(parser, 0) {
        let Some(next) = parser.maybe_parse(quantity)? else { break };
        let (left, right) = (Box::new(sum), Box::new(next));
        sum = Expr::Nested(Box::new(Expr::BinaryOp { left, op: BinaryOperator::Plus, right }));
    }
    Ok(if is_negated { negate(sum) } else { sum })
}

/// `-2 DAYS` or `-'1-6' YEAR TO MONTH`.
fn quantity(parser: &mut Parser<'_>) -> Result<Expr, ParserError> {
    let is_signed_string = is_sign(&parser.peek_token_ref().token)
        && matches!(parser.peek_nth_token_ref(1).token, Token::SingleQuotedString(_));
    let is_negated = is_signed_string && parser.next_token().token == Token::Minus;
    let quantity = parser.parse_interval()?;
    if !matches!(quantity, Expr::Interval(Interval { leading_field: Some(_), .. })) {
        return parser.expected("a unit after the number of an interval", parser.peek_token());
    }
    Ok(if is_negated { negate(quantity) } else { quantity })
}

/// Without the parentheses, DataFusion gives the sign to the first field only.
fn negate(interval: Expr) -> Expr {
    Expr::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(Expr::Nested(Box::new(interval))) }
}

fn is_quantity(parser: &Parser<'_>, at: usize) -> bool {
    let at = at + usize::from(is_sign(&parser.peek_nth_token_ref(at).token));
    matches!(parser.peek_nth_token_ref(at).token, Token::Number(..) | Token::SingleQuotedString(_))
}

fn is_sign(token: &Token) -> bool {
    matches!(token, Token::Plus | Token::Minus)
}

fn is_interval_keyword(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.keyword == Keyword::INTERVAL)
}
