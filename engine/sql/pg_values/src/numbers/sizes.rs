//! Numbers of bytes from and to texts such as `12 MB`. Pure.

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::numeric::decimal::Decimal;
use crate::numeric::syntax::{Digits, trim};
use crate::types::Type;
use crate::value::Value;

/// Each with its bytes.
const UNITS: [(&str, i64); 6] =
    [("bytes", 1), ("kB", 1 << 10), ("MB", 1 << 20), ("GB", 1 << 30), ("TB", 1 << 40), ("PB", 1 << 50)];
/// From here on the next unit is taken.
const MAX_AMOUNT: i64 = 10 << 10;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("pg_size_pretty(int8) -> text", |call| pretty(&call.int(0)?.into())),
        Function::new("pg_size_pretty(numeric) -> text", |call| pretty(call.numeric(0)?)),
        Function::new("pg_size_bytes(text) -> int8", bytes),
    ]
}

fn pretty(size: &Numeric) -> Result<Value> {
    let Some(size) = size.finite() else { return Ok(format!("{size} PB").into()) };
    let mut shown = (size.clone(), "bytes");
    for (unit, bytes) in UNITS.into_iter().skip(1) {
        if shown.0.abs().compare(&Decimal::from(MAX_AMOUNT)).is_lt() {
            break;
        }
        shown = (size.over_at(&bytes.into(), 0)?, unit);
    }
    Ok(format!("{} {}", shown.0, shown.1).into())
}

fn bytes(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let invalid = || {
        Error::invalid_parameter(format!("invalid size: \"{text}\": expected a number and bytes, kB, MB, GB, TB or PB"))
    };
    let (digits, unit) = Digits::read(trim(text)).ok_or_else(invalid)?;
    let amount = Numeric::from_digits(&digits)?;
    let found = UNITS.into_iter().find(|(known, _)| unit.is_empty() || known.eq_ignore_ascii_case(trim(unit)));
    let size = amount.times(&found.ok_or_else(invalid)?.1.into())?.to_scaled(0).ok();
    size.and_then(|size| i64::try_from(size).ok()).map(Value::Int).ok_or_else(|| Error::out_of_range(&Type::Int8))
}
