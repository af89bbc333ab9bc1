//! How Spark's SQL is read: its words, numbers and texts. Pure.
//!
//! The parser has a dialect for it, which lacks types of numbers (`1.5D`), intervals of several units, codes of characters
//! in texts, and takes all that follows a `DIV` or an `IS DISTINCT FROM` for its right side.

use std::any::TypeId;

use sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident,
    Query, UnaryOperator,
};
use sqlparser::dialect::{DatabricksDialect, Dialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::literals::{interval, typed_number};
use super::{Language, Problem, expression, query, relations};

pub(super) static DIALECT: Spark = Spark;

/// The one query in `text`, in the language of Spark.
///
/// # Errors
/// What is wrong with the text, with its place.
pub fn spark_query(text: &str) -> Result<Box<Query>, ParserError> {
    let query = query(Language::Spark, text).map_err(Problem::into_error)?;
    relations(&query).map_err(Problem::into_error)?;
    Ok(query)
}

/// The expression over the columns of one row in `text`, in the language of Spark.
///
/// # Errors
/// What is wrong with the text, with its place.
pub fn spark_expression(text: &str) -> Result<Expr, ParserError> {
    expression(Language::Spark, text).map_err(Problem::into_error)
}

impl Problem {
    /// As the parser writes it: what reads its errors finds the place.
    pub(super) fn into_error(self) -> ParserError {
        ParserError::ParserError(match self.position {
            Some((line, column)) => format!("{} at Line: {line}, Column: {column}", self.message),
            None => self.message,
        })
    }
}

/// Texts as Spark reads them, of tokens that are as they were written: `\n` is a line feed, and a backslash is nothing
/// special in `r'\d'`.
pub(super) fn unescaped(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut read: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for mut token in tokens {
        let text = match &mut token.token {
            Token::SingleQuotedString(text) => Some((std::mem::take(text), '\'')),
            Token::DoubleQuotedString(text) => Some((std::mem::take(text), '"')),
            Token::Word(word) if word.quote_style == Some('`') => {
                word.value = word.value.replace("``", "`");
                None
            }
            _ => None,
        };
        if let Some((text, quote)) = text {
            // White space is a token too.
            let is_raw = read.last().is_some_and(|before| is_word(&before.token, "r"));
            if is_raw {
                read.pop();
            }
            token.token = Token::SingleQuotedString(if is_raw { text } else { unescape(&text, quote) });
        }
        read.push(token);
    }
    read
}

fn is_word(token: &Token, wanted: &str) -> bool {
    matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(wanted))
}

fn unescape(raw: &str, quote: char) -> String {
    let mut text = String::with_capacity(raw.len());
    let mut rest = raw;
    while let Some(next) = rest.chars().next() {
        rest = rest.get(next.len_utf8()..).unwrap_or_default();
        if next == quote {
            // Two quotes stand for one.
            rest = rest.strip_prefix(quote).unwrap_or(rest);
            text.push(next);
        } else if next != '\\' {
            text.push(next);
        } else if let Some((character, length)) = coded(rest) {
            text.push(character);
            rest = rest.get(length..).unwrap_or_default();
        } else if let Some(escaped) = rest.chars().next() {
            match escaped {
                '0' => text.push('\0'),
                'b' => text.push('\u{8}'),
                'n' => text.push('\n'),
                'r' => text.push('\r'),
                't' => text.push('\t'),
                'Z' => text.push('\u{1a}'),
                // For LIKE.
                '%' | '_' => text.extend(['\\', escaped]),
                other => text.push(other),
            }
            rest = rest.get(escaped.len_utf8()..).unwrap_or_default();
        } else {
            text.push('\\');
        }
    }
    text
}

/// The character whose code `text` begins with, `041`, `u0041` or `U0001F600`, and the length of the code.
fn coded(text: &str) -> Option<(char, usize)> {
    let (digits, radix, length) = match text.chars().next()? {
        'u' => (text.get(1..5)?, 16, 5),
        'U' => (text.get(1..9)?, 16, 9),
        '0' | '1' => (text.get(..3)?, 8, 3),
        _ => return None,
    };
    if !digits.chars().all(|digit| digit.is_digit(radix)) {
        return None;
    }
    let character = char::from_u32(u32::from_str_radix(digits, radix).ok()?)?;
    Some((character, length))
}

/// What the parser asks about a dialect and is true of this one.
macro_rules! yes {
    ($($question:ident,)+) => {
        $(fn $question(&self) -> bool {
            true
        })+
    };
}

/// Spark's dialect.
#[derive(Debug)]
pub(super) struct Spark;

impl Dialect for Spark {
    /// For what the parser knows of this one by name: `exists` and `array` are functions, too.
    fn dialect(&self) -> TypeId {
        TypeId::of::<DatabricksDialect>()
    }

    fn is_delimited_identifier_start(&self, character: char) -> bool {
        character == '`'
    }

    fn is_identifier_start(&self, character: char) -> bool {
        character.is_alphabetic() || character == '_'
    }

    fn is_identifier_part(&self, character: char) -> bool {
        character.is_alphanumeric() || character == '_'
    }

    yes! {
        supports_string_literal_backslash_escape,
        supports_string_literal_concatenation,
        supports_filter_during_aggregation,
        supports_window_clause_named_window_reference,
        supports_group_by_expr,
        supports_group_by_with_modifier,
        supports_lambda_functions,
        supports_select_wildcard_except,
        supports_select_item_multi_column_alias,
        supports_struct_literal,
        supports_map_literal_with_angle_brackets,
        supports_long_type_as_bigint,
        // `extract(D FROM time)`: short names of parts, which the planner checks.
        allow_extract_custom,
        supports_nested_comments,
        supports_comment_on,
        supports_values_as_table_factor,
        supports_cte_without_as,
        supports_from_first_select,
        supports_pipe_operator,
        supports_bang_not_operator,
        supports_bitwise_shift_operators,
    }

    /// `||` binds as `+` does, and shifts stand between `+` and `&`.
    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        match parser.peek_token_ref().token {
            Token::StringConcat => Some(Ok(self.prec_value(Precedence::PlusMinus))),
            Token::ShiftLeft | Token::ShiftRight => Some(Ok(self.prec_value(Precedence::Ampersand) + 1)),
            _ => None,
        }
    }

    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        // The parser would read `~a * b` as `~(a * b)`.
        if parser.consume_token(&Token::Tilde) {
            let operand = parser.parse_subexpr(self.prec_value(Precedence::MulDivModOp));
            return Some(
                operand.map(|operand| Expr::UnaryOp { op: UnaryOperator::BitwiseNot, expr: Box::new(operand) }),
            );
        }
        typed_number(parser).or_else(|| struct_of_all(parser).map(Ok)).or_else(|| interval(parser))
    }

    fn parse_infix(&self, parser: &mut Parser<'_>, left: &Expr, precedence: u8) -> Option<Result<Expr, ParserError>> {
        // The parser would nest deeper with each comparison of a chain, and reach its limit.
        let is_distinct = parser.parse_keywords(&[Keyword::IS, Keyword::DISTINCT, Keyword::FROM]);
        if is_distinct || parser.parse_keywords(&[Keyword::IS, Keyword::NOT, Keyword::DISTINCT, Keyword::FROM]) {
            let comparison = |right: Expr| {
                let (left, right) = (Box::new(left.clone()), Box::new(right));
                if is_distinct { Expr::IsDistinctFrom(left, right) } else { Expr::IsNotDistinctFrom(left, right) }
            };
            return Some(parser.parse_subexpr(self.prec_value(Precedence::And)).map(comparison));
        }
        if parser.consume_tokens(&[Token::ShiftRight, Token::Gt]) {
            let shift = |bits| call("shiftrightunsigned", [left.clone(), bits].map(FunctionArgExpr::Expr));
            return Some(parser.parse_subexpr(precedence).map(shift));
        }
        if !parser.parse_keyword(Keyword::DIV) {
            return None;
        }
        let operation = |right| Expr::BinaryOp {
            left: Box::new(left.clone()),
            op: BinaryOperator::MyIntegerDivide,
            right: Box::new(right),
        };
        Some(parser.parse_subexpr(precedence).map(operation))
    }
}

/// `struct(*)`, which the parser would read as a literal.
fn struct_of_all(parser: &mut Parser<'_>) -> Option<Expr> {
    let is_word = |token: &Token| matches!(token, Token::Word(word) if word.keyword == Keyword::STRUCT);
    if !is_word(&parser.peek_token_ref().token)
        || parser.peek_nth_token_ref(1).token != Token::LParen
        || parser.peek_nth_token_ref(2).token != Token::Mul
        || parser.peek_nth_token_ref(3).token != Token::RParen
    {
        return None;
    }
    (0..4).for_each(|_| parser.advance_token());
    Some(call("named_struct", [FunctionArgExpr::Wildcard]))
}

fn call(name: &str, arguments: impl IntoIterator<Item = FunctionArgExpr>) -> Expr {
    let args = arguments.into_iter().map(FunctionArg::Unnamed).collect();
    Expr::Function(Function {
        name: Ident::new(name).into(),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() }),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_numbers_and_operators_are_read_as_spark_reads_them() {
        for (text, read) in [
            (r"'it''s' 'one'", "'it''sone'"),
            (r#""a\"b" "#, "'a\"b'"),
            (r"'a\nb\d\u0041\101\%'", "'a\nbdAA\\%'"),
            (r"r'\d+\.'", r"'\d+\.'"),
            ("`a``b`.c", "`a``b`.c"),
            ("1.5D", "CAST('1.5' AS DOUBLE)"),
            ("1e3", "CAST('1e3' AS DOUBLE)"),
            ("12S + 3Y", "CAST('12' AS SMALLINT) + CAST('3' AS TINYINT)"),
            ("7L + 8l", "CAST('7' AS BIGINT) + CAST('8' AS BIGINT)"),
            ("0.50BD", "CAST('0.50' AS DECIMAL(2,2))"),
            ("7 DIV 2 * 3 + 1", "7 DIV 2 * 3 + 1"),
            ("INTERVAL 1 MONTH 2 DAYS", "(INTERVAL 1 MONTH + INTERVAL 2 DAYS)"),
            ("INTERVAL '1 day 2 hours'", "INTERVAL '1 day 2 hours'"),
            ("exists(a, x -> x > 1)", "exists(a, x -> x > 1)"),
            ("array(1, 2)[0]", "array(1, 2)[0]"),
            ("struct(*)", "named_struct(*)"),
            ("struct(a, b)", "STRUCT(a, b)"),
            ("a <=> b", "a <=> b"),
        ] {
            let found = spark_expression(text).map(|expression| expression.to_string());
            assert_eq!(found.as_deref(), Ok(read), "{text}");
        }
    }

    #[test]
    fn operators_bind_as_in_spark() {
        let shown = |text: &str| match spark_expression(text).unwrap() {
            Expr::BinaryOp { left, op, right } => format!("({left}) {op} ({right})"),
            other => other.to_string(),
        };
        assert_eq!(shown("a DIV b + c"), "(a DIV b) + (c)");
        assert_eq!(shown("a DIV b DIV c"), "(a DIV b) DIV (c)");
        assert_eq!(shown("a + b || c"), "(a + b) || (c)");
    }

    #[test]
    fn comparisons_of_many_columns_do_not_nest() {
        for (comparison, between) in [("a IS DISTINCT FROM b", " OR "), ("a IS NOT DISTINCT FROM b", " AND ")] {
            let mut chain = spark_expression(&[comparison; 100].join(between)).unwrap();
            for _ in 1..100 {
                let Expr::BinaryOp { left, right, .. } = chain else { panic!("{comparison}") };
                assert_eq!(right.to_string(), comparison);
                chain = *left;
            }
            assert_eq!(chain.to_string(), comparison);
        }
    }

    #[test]
    fn queries_have_the_clauses_of_spark() {
        for text in [
            "SELECT a FROM t LATERAL VIEW OUTER explode(b) v AS c WHERE c > 1",
            "SELECT * FROM VALUES (1, 'a'), (2, 'b') AS t(id, name)",
            "SELECT * EXCEPT (a) FROM t LEFT ANTI JOIN u ON t.a = u.a",
            "SELECT a, sum(b) AS s FROM t GROUP BY ALL HAVING s > 1",
            "SELECT * FROM t QUALIFY row_number() OVER (PARTITION BY a ORDER BY b) = 1",
            "SELECT * FROM t PIVOT (sum(a) FOR b IN ('x' AS x, 'y'))",
            "SELECT * FROM t UNPIVOT (value FOR name IN (a, b))",
            "SELECT posexplode(a) AS (p, c) FROM t",
            "FROM t SELECT a",
            "SELECT CAST(a AS MAP<STRING, ARRAY<STRUCT<b: INT>>>) FROM t",
        ] {
            spark_query(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        }
        let error = spark_query("SELECT a\nFROM t TABLESAMPLE (10 PERCENT)").unwrap_err().to_string();
        assert!(error.contains("TABLESAMPLE") && error.ends_with(" at Line: 2, Column: 6"), "{error}");
    }
}
