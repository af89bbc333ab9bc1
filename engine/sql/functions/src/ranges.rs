//! Conditions on a day or year as conditions on the column that it is taken from, by which files are left out:
//! `year(at) = 2026` is `at >= '2026-01-01' AND at < '2027-01-01'`. Pure.

use arrow::datatypes::{DataType, TimeUnit};
use chrono::NaiveDate;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::interval_arithmetic::Interval;
use datafusion::logical_expr::preimage::PreimageResult;
use datafusion::logical_expr::simplify::SimplifyContext;
use lake_engine_base::zone::{MICROS_PER_DAY, Zone};

/// The first day for which a function has a result, and the first one after it for which it has another. Later days never have
/// a lesser result.
pub(super) type DaysOf = fn(&ScalarValue) -> Option<(i32, i32)>;

/// The values of the only argument for which a function has the result.
///
/// # Errors
/// When the argument has no type.
pub(super) fn preimage(
    days_of: DaysOf,
    arguments: &[Expr],
    result: &Expr,
    context: &SimplifyContext,
) -> Result<PreimageResult> {
    let ([argument], Expr::Literal(result, _)) = (arguments, result) else { return Ok(PreimageResult::None) };
    let Some((first, after)) = days_of(result) else { return Ok(PreimageResult::None) };
    let kind = context.get_data_type(argument)?;
    // Where clocks are set back at midnight, a day may begin twice.
    let is_utc = Zone::of(context.config_options()).is_ok_and(|zone| zone.is_utc());
    match (start(first, &kind, is_utc), start(after, &kind, is_utc)) {
        (Some(first), Some(after)) => {
            let interval = Box::new(Interval::try_new(first, after)?);
            Ok(PreimageResult::Range { expr: argument.clone(), interval })
        }
        _ => Ok(PreimageResult::None),
    }
}

/// The least value of a column that is on this day or after it. `None` where its values are in another order than their days.
fn start(day: i32, kind: &DataType, is_utc: bool) -> Option<ScalarValue> {
    match kind {
        DataType::Date32 => Some(ScalarValue::Date32(Some(day))),
        DataType::Timestamp(TimeUnit::Microsecond, zone) if zone.is_none() || is_utc => {
            let midnight = i64::from(day).checked_mul(MICROS_PER_DAY)?;
            Some(ScalarValue::TimestampMicrosecond(Some(midnight), zone.clone()))
        }
        _ => None,
    }
}

/// Of `to_date`.
pub(super) fn day(result: &ScalarValue) -> Option<(i32, i32)> {
    let ScalarValue::Date32(Some(day)) = result else { return None };
    Some((*day, day.checked_add(1)?))
}

/// Of `year`.
pub(super) fn year(result: &ScalarValue) -> Option<(i32, i32)> {
    let ScalarValue::Int32(Some(year)) = result else { return None };
    let first = |year| NaiveDate::from_ymd_opt(year, 1, 1).map(|day| day.to_epoch_days());
    first(*year).zip(first(year.checked_add(1)?))
}
