//! Texts that stand for bytes in the SQL of version 1: `'\x00ff'` and `'a\000'`. Arrow would take their letters. Pure.

use std::sync::Arc;

use arrow::array::{AsArray as _, BinaryArray};
use arrow::datatypes::DataType;
use datafusion::common::{DFSchema, ScalarValue, exec_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    Cast, ColumnarValue, Expr, ExprSchemable, LogicalPlan, ScalarUDF, Signature, SimpleScalarUDF, Volatility, cast, lit,
};
use lake_job::Language;

use super::doubles::{each_part, of_one_type};

/// The plan with bytes for each written text that is cast to bytes, or meets some. Its types must not have been coerced yet.
///
/// # Errors
/// For such a text that stands for no bytes.
pub fn with_bytes(plan: LogicalPlan) -> Result<LogicalPlan> {
    each_part(plan, &decode_operands)
}

/// A value as a column of this type takes it. For bytes it has a function that workers do not know; statements write without them.
pub fn stored(value: Expr, kind: &DataType, language: Language) -> Expr {
    if language != Language::DataFusion || !kind.is_binary() {
        return cast(value, kind.clone());
    }
    let signature = Signature::any(1, Volatility::Immutable);
    let function = SimpleScalarUDF::new_with_signature("as_bytes", signature, DataType::Binary, Arc::new(as_bytes));
    cast(ScalarUDF::from(function).call(vec![value]), kind.clone())
}

/// Whether an operand has changed.
fn decode_operands(part: &mut Expr, schema: &DFSchema) -> Result<bool> {
    if let Expr::Cast(Cast { expr, field }) = part {
        return Ok(field.data_type().is_binary() && decode_written(expr)?);
    }
    let operands = of_one_type(part);
    let has_text = operands.iter().any(|operand| written(operand).is_some());
    if !has_text || !operands.iter().any(|operand| operand.get_type(schema).is_ok_and(|kind| kind.is_binary())) {
        return Ok(false);
    }
    let mut is_changed = false;
    for operand in operands {
        is_changed |= decode_written(operand)?;
    }
    Ok(is_changed)
}

/// Whether it was a written text.
fn decode_written(value: &mut Expr) -> Result<bool> {
    let Some(text) = written(value) else { return Ok(false) };
    let bytes = decoded(text)?;
    *value = lit(ScalarValue::Binary(Some(bytes)));
    Ok(true)
}

fn written(value: &Expr) -> Option<&str> {
    let Expr::Literal(constant, _) = value else { return None };
    constant.try_as_str().flatten()
}

fn as_bytes(arguments: &[ColumnarValue]) -> Result<ColumnarValue> {
    let value = arguments.first().ok_or_else(|| exec_datafusion_err!("as_bytes takes one value"))?;
    if !value.data_type().is_string() {
        return value.cast_to(&DataType::Binary, None);
    }
    match value.cast_to(&DataType::Utf8, None)? {
        ColumnarValue::Scalar(text) => {
            let bytes = text.try_as_str().flatten().map(decoded).transpose()?;
            Ok(ColumnarValue::Scalar(ScalarValue::Binary(bytes)))
        }
        ColumnarValue::Array(texts) => {
            let each = texts.as_string::<i32>().iter().map(|text| text.map(decoded).transpose());
            let bytes = each.collect::<Result<BinaryArray>>()?;
            Ok(ColumnarValue::Array(Arc::new(bytes)))
        }
    }
}

fn decoded(text: &str) -> Result<Vec<u8>> {
    let bytes = text.strip_prefix("\\x").map_or_else(|| of_escapes(text), of_digits);
    bytes.ok_or_else(|| {
        exec_datafusion_err!(
            "invalid input syntax for type bytea: expected \\x and two hexadecimal digits for each byte"
        )
    })
}

/// Blanks may stand between the pairs of digits.
fn of_digits(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len() / 2);
    let mut letters = text.chars();
    while let Some(high) = letters.find(|letter| !letter.is_ascii_whitespace()) {
        let byte = high.to_digit(16)? * 16 + letters.next()?.to_digit(16)?;
        bytes.push(u8::try_from(byte).ok()?);
    }
    Some(bytes)
}

/// A backslash stands before another one, or before three octal digits.
fn of_escapes(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    loop {
        let (byte, after) = match rest {
            [] => return Some(bytes),
            [b'\\', b'\\', after @ ..] => (b'\\', after),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', after @ ..] => {
                ((*high - b'0') * 64 + (*middle - b'0') * 8 + (*low - b'0'), after)
            }
            [b'\\', ..] => return None,
            [byte, after @ ..] => (*byte, after),
        };
        bytes.push(byte);
        rest = after;
    }
}
