//! Arithmetic that gives NULL where operators fail: out of range, or divided by zero. And `*` and `/` of intervals, which do fail. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Datum, new_null_array};
use arrow::compute::kernels::cmp::eq;
use arrow::compute::kernels::numeric::{add, div, mul, rem, sub};
use arrow::compute::{cast, concat, nullif};
use arrow::datatypes::{DataType, Date32Type, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit};
use arrow::error::ArrowError;
use datafusion::common::cast::{as_date32_array, as_float64_array, as_int64_array, as_interval_mdn_array};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::binary::BinaryTypeCoercer;
use datafusion::logical_expr::{Operator, ReturnFieldArgs, ScalarUDF};
use lake_engine_base::zone::MICROS_PER_DAY;

use super::call::Call;
use super::function::{argument_type, function, gives};

const INTERVAL: DataType = DataType::Interval(IntervalUnit::MonthDayNano);
const NANOS_PER_MICRO: i64 = 1000;

type Kernel = fn(&dyn Datum, &dyn Datum) -> std::result::Result<ArrayRef, ArrowError>;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        trying("try_add", Operator::Plus, add),
        trying("try_subtract", Operator::Minus, sub),
        trying("try_multiply", Operator::Multiply, mul),
        trying("try_divide", Operator::Divide, div),
        trying("try_mod", Operator::Modulo, rem),
        scaling(
            "multiply_interval",
            Operator::Multiply,
            "overflow: an interval is out of range; try_multiply gives NULL for it",
        ),
        scaling(
            "divide_interval",
            Operator::Divide,
            "division by zero, or overflow of an interval; try_divide gives NULL for it",
        ),
    ]
}

fn scaling(names: &str, operator: Operator, problem: &'static str) -> Arc<ScalarUDF> {
    let takes = move |types: &[DataType]| match types {
        [left, right] if is_scaled(operator, left, right) => Ok(vec![factor_type(left), factor_type(right)]),
        _ => plan_err!("it takes an interval and a number"),
    };
    function(names, takes, gives(INTERVAL), move |call| {
        call.fail_at_new_nulls(in_range(scale(call, operator)?), problem)
    })
}

fn factor_type(kind: &DataType) -> DataType {
    if is_interval(kind) { INTERVAL } else { DataType::Float64 }
}

fn trying(names: &str, operator: Operator, kernel: Kernel) -> Arc<ScalarUDF> {
    let takes = move |types: &[DataType]| {
        let [left, right] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
        if is_scaled(operator, left, right) {
            return Ok(vec![factor_type(left), factor_type(right)]);
        }
        if operator == Operator::Divide && !is_decimal(left) && !is_decimal(right) {
            return Ok(vec![DataType::Float64, DataType::Float64]);
        }
        if is_of_days(operator, left, right) {
            return Ok(vec![DataType::Date32, DataType::Int64]);
        }
        if types.iter().any(DataType::is_string) && types.iter().any(DataType::is_numeric) {
            let is_whole = types.iter().any(DataType::is_integer);
            return Ok(vec![if is_whole { DataType::Int64 } else { DataType::Float64 }; 2]);
        }
        let (left, right) = BinaryTypeCoercer::new(left, &operator, right).get_input_types()?;
        Ok(vec![left, right])
    };
    let gives = move |arguments: &ReturnFieldArgs<'_>| {
        let (left, right) = (argument_type(arguments, 0)?, argument_type(arguments, 1)?);
        if is_scaled(operator, left, right) {
            return Ok(INTERVAL);
        }
        if is_of_days(operator, left, right) {
            return Ok(DataType::Date32);
        }
        BinaryTypeCoercer::new(left, &operator, right).get_result_type()
    };
    function(names, takes, gives, move |call| compute(call, operator, kernel).map(in_range))
}

fn is_decimal(kind: &DataType) -> bool {
    matches!(kind, DataType::Decimal128(..) | DataType::Decimal256(..))
}

fn is_interval(kind: &DataType) -> bool {
    matches!(kind, DataType::Interval(_))
}

/// Whether it is an interval times a number, or divided by one.
fn is_scaled(operator: Operator, left: &DataType, right: &DataType) -> bool {
    match operator {
        Operator::Multiply => is_interval(left) != is_interval(right),
        Operator::Divide => is_interval(left) && !is_interval(right),
        _ => false,
    }
}

/// Whether it is a date and days, which are added or taken away.
fn is_of_days(operator: Operator, left: &DataType, right: &DataType) -> bool {
    matches!(operator, Operator::Plus | Operator::Minus) && *left == DataType::Date32 && right.is_integer()
}

fn compute(call: &Call<'_>, operator: Operator, kernel: Kernel) -> Result<ArrayRef> {
    let (left, mut right) = (call.array(0)?, call.array(1)?);
    if is_scaled(operator, left.data_type(), right.data_type()) {
        return scale(call, operator);
    }
    if is_of_days(operator, left.data_type(), right.data_type()) {
        let (dates, days) = (as_date32_array(&left)?, as_int64_array(&right)?);
        return Ok(call.find::<Date32Type>(|row| {
            let is_there = dates.is_valid(row) && days.is_valid(row);
            is_there.then(|| moved(dates.value(row), operator, days.value(row))).flatten()
        }));
    }
    if matches!(operator, Operator::Divide | Operator::Modulo) {
        let zeros = ScalarValue::new_zero(right.data_type())?.to_array_of_size(right.len())?;
        right = nullif(&right, &eq(&right, &zeros)?)?;
    }
    let both = |left: &ArrayRef, right: &ArrayRef| cast(&kernel(left, right)?, call.gives());
    if let Ok(computed) = both(&left, &right) {
        return Ok(computed);
    }
    // Some row is out of range.
    let null = new_null_array(call.gives(), 1);
    let one = |row| both(&left.slice(row, 1), &right.slice(row, 1)).unwrap_or_else(|_| null.clone());
    let rows: Vec<ArrayRef> = (0..call.rows).map(one).collect();
    let rows: Vec<&dyn Array> = rows.iter().map(AsRef::as_ref).collect();
    Ok(concat(&rows)?)
}

fn scale(call: &Call<'_>, operator: Operator) -> Result<ArrayRef> {
    let (left, right) = (call.array(0)?, call.array(1)?);
    let (intervals, numbers) = if is_interval(left.data_type()) { (left, right) } else { (right, left) };
    let (intervals, numbers) = (as_interval_mdn_array(&intervals)?, as_float64_array(&numbers)?);
    Ok(call.find::<IntervalMonthDayNanoType>(|row| {
        let is_there = intervals.is_valid(row) && numbers.is_valid(row);
        is_there.then(|| scaled(intervals.value(row), operator, numbers.value(row))).flatten()
    }))
}

/// Makes NULL of intervals beyond Spark's range, which is 64 bits of microseconds.
fn in_range(values: ArrayRef) -> ArrayRef {
    let Some(intervals) = values.as_primitive_opt::<IntervalMonthDayNanoType>() else { return values };
    Arc::new(intervals.unary_opt::<_, IntervalMonthDayNanoType>(|interval| {
        let days = i64::from(interval.days).checked_mul(MICROS_PER_DAY)?;
        days.checked_add(interval.nanoseconds / NANOS_PER_MICRO).map(|_| interval)
    }))
}

fn moved(date: i32, operator: Operator, days: i64) -> Option<i32> {
    let days = if operator == Operator::Minus { days.checked_neg()? } else { days };
    i32::try_from(i64::from(date).checked_add(days)?).ok()
}

/// Each part of an interval by itself. What is left of its days goes to its hours. Months alone are rounded.
fn scaled(interval: IntervalMonthDayNano, operator: Operator, by: f64) -> Option<IntervalMonthDayNano> {
    if operator == Operator::Divide && by == 0.0 {
        return None;
    }
    let part = |part: f64| if operator == Operator::Divide { part / by } else { part * by };
    let (months, days) = (part(f64::from(interval.months)), part(f64::from(interval.days)));
    let months = if interval.days == 0 && interval.nanoseconds == 0 { months.round() } else { months };
    let micros = part((interval.nanoseconds / NANOS_PER_MICRO) as f64) + days.fract() * MICROS_PER_DAY as f64;
    Some(IntervalMonthDayNano::new(
        i32::try_from(whole(months)?).ok()?,
        i32::try_from(whole(days)?).ok()?,
        whole(micros.round())?.checked_mul(NANOS_PER_MICRO)?,
    ))
}

#[expect(clippy::cast_possible_truncation, reason = "it is in range")]
fn whole(number: f64) -> Option<i64> {
    (number.abs() < 9e18).then_some(number as i64)
}
