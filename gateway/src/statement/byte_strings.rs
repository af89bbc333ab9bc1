//! Bytes as PostgreSQL writes them in a statement: `'\x00ff'::bytea`. The engine would take the letters for the bytes. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Statement, Value};
use lake_job::walk::each_expression_mut;

use super::rewrite::type_name;

/// Writes each text that is cast to `bytea` as the bytes that it stands for.
pub(crate) fn decode(statement: &mut Statement) {
    let _ = each_expression_mut(statement, |node| {
        if let Expr::Cast { expr, data_type, .. } = node
            && type_name(data_type) == "bytea"
            && let Expr::Value(written) = expr.as_mut()
            && let Some(digits) = digits_of(&written.value)
        {
            written.value = Value::HexStringLiteral(digits);
        }
        ControlFlow::<()>::Continue(())
    });
}

/// Two hexadecimal digits for each byte of a text. The engine refuses other letters.
fn digits_of(value: &Value) -> Option<String> {
    let (Value::SingleQuotedString(text) | Value::EscapedStringLiteral(text)) = value else { return None };
    if let Some(digits) = text.strip_prefix("\\x") {
        return Some(digits.split_whitespace().collect());
    }
    let mut digits = String::new();
    let mut rest = text.as_bytes();
    loop {
        let (byte, after) = match rest {
            [] => return Some(digits),
            [b'\\', b'\\', after @ ..] => (b'\\', after),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', after @ ..] => {
                ((*high - b'0') * 64 + (*middle - b'0') * 8 + (*low - b'0'), after)
            }
            [byte, after @ ..] => (*byte, after),
        };
        digits.push_str(&format!("{byte:02x}"));
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use crate::statement::query::sql;
    use crate::statement::tokens;

    #[test]
    fn a_text_that_is_cast_to_bytes_is_decoded() {
        for (written, expected) in [
            (r"'\x00ff'::bytea", "X'00ff'"),
            (r"CAST('\x' AS bytea)", "X''"),
            (r"E'\\x01'::bytea", "X'01'"),
            (r"'a\\\000\377'::bytea", "X'615c00ff'"),
            (r"'\x00'::text", r"'\x00'"),
        ] {
            let text = format!("INSERT INTO t VALUES ({written})");
            let rewritten = sql(&text, tokens(&text).unwrap(), &[]).unwrap().statement.to_string();
            assert!(rewritten.contains(expected), "{written}: {rewritten}");
        }
    }
}
