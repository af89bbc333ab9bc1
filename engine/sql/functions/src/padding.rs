//! Fills strings and binary values up to a length, or cuts them to it. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ReturnFieldArgs, ScalarUDF, lit};

use super::arguments::{Kind, takes};
use super::bytes::bytes;
use super::call::Call;
use super::function::{argument_type, function, gives};
use super::texts::{first, length};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Left,
    Right,
}

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let pad = |names, side: Side| {
        function(names, takes_padded, gives_padded, move |call| {
            if call.is_text(0)? { pad_strings(call, side) } else { pad_bytes(call, side) }
        })
    };
    vec![pad("lpad", Side::Left), pad("rpad", Side::Right), fit_blanks_function()]
}

/// The string with blanks added at its end up to `min` characters, or removed there down to `max`. Nothing else is cut.
pub fn fit_blanks(string: Expr, min: u32, max: u32) -> Expr {
    fit_blanks_function().call(vec![string, lit(i64::from(min)), lit(i64::from(max))])
}

fn fit_blanks_function() -> Arc<ScalarUDF> {
    function("fit_blanks", takes(3, &[Kind::Text, Kind::Long, Kind::Long]), gives(DataType::Utf8), |call| {
        let (strings, mins, maxes) = (call.texts(0)?, call.numbers::<Int64Type>(1)?, call.numbers::<Int64Type>(2)?);
        call.write_texts(|row, result| {
            let (Some(string), Some(min), Some(max)) = (strings.get(row), mins.get(row), maxes.get(row)) else {
                return Ok(None);
            };
            let (cut, trimmed) = (first(string, length(max)), string.trim_end_matches(' '));
            result.push_str(if cut.len() < trimmed.len() { trimmed } else { cut });
            result.extend(std::iter::repeat_n(' ', length(min).saturating_sub(string.chars().count())));
            Ok(Some(()))
        })
    })
}

fn takes_padded(types: &[DataType]) -> Result<Vec<DataType>> {
    if types.iter().step_by(2).all(DataType::is_binary) {
        return takes(2, &[Kind::Binary, Kind::Int, Kind::Binary])(types);
    }
    takes(2, &[Kind::Text, Kind::Int, Kind::Text])(types)
}

fn gives_padded(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    Ok(if argument_type(arguments, 0)?.is_binary() { DataType::Binary } else { DataType::Utf8 })
}

fn pad_strings(call: &Call<'_>, side: Side) -> Result<ArrayRef> {
    let (strings, lengths, fills) = (call.texts(0)?, call.numbers::<Int32Type>(1)?, call.texts_or(2, " ")?);
    call.write_texts(|row, result| {
        let (Some(string), Some(wanted), Some(fill)) = (strings.get(row), lengths.get(row), fills.get(row)) else {
            return Ok(None);
        };
        let wanted = length(i64::from(wanted));
        result.extend(fill.chars().cycle().take(wanted.saturating_sub(string.chars().count())));
        result.insert_str(if side == Side::Left { result.len() } else { 0 }, first(string, wanted));
        Ok(Some(()))
    })
}

fn pad_bytes(call: &Call<'_>, side: Side) -> Result<ArrayRef> {
    let (values, lengths) = (bytes(call, 0)?, call.numbers::<Int32Type>(1)?);
    let fills = if call.len() > 2 { Some(bytes(call, 2)?) } else { None };
    call.write_bytes(|row| {
        let is_null = values.is_null(row) || fills.as_ref().is_some_and(|fills| fills.is_null(row));
        let Some(wanted) = lengths.get(row).filter(|_| !is_null) else { return Ok(None) };
        let (value, wanted) = (values.value(row), length(i64::from(wanted)));
        let fill = fills.as_ref().map_or(b"\0".as_slice(), |fills| fills.value(row));
        let (kept, filling) = (value.iter().take(wanted), fill.iter().cycle().take(wanted.saturating_sub(value.len())));
        Ok(Some(if side == Side::Left {
            filling.chain(kept).copied().collect()
        } else {
            kept.chain(filling).copied().collect()
        }))
    })
}
