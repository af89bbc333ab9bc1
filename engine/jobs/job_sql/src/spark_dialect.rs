//! Spark's words and strings for sqlparser, which reads the statements that have no queries. Pure.
//!
//! Stored digests of queries are made of its tokens, so the rules of the tokenizer must stay.

use std::any::TypeId;

use sqlparser::dialect::{DatabricksDialect, Dialect};
use sqlparser::tokenizer::{Token, TokenWithSpan};

pub(crate) static DIALECT: Spark = Spark;

/// Texts as Spark reads them, of tokens that are as they were written: `\n` is a line feed, and a backslash is nothing
/// special in `r'\d'`.
pub(crate) fn unescaped(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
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
    lake_syntax::Parser::new(&format!("{quote}{raw}{quote}")).string().unwrap_or_else(|_| raw.to_owned())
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
pub(crate) struct Spark;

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
}
