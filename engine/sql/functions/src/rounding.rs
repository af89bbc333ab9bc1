//! Numbers rounded as Spark rounds them: by the digits that a number is written with, not by its binary value. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::{CastOptions, cast, cast_with_options};
use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Decimal128Type, Float64Type, Int64Type};
use arrow::util::display::FormatOptions;
use datafusion::common::cast::{as_float64_array, as_int32_array, as_int64_array};
use datafusion::common::{ScalarValue, exec_datafusion_err, plan_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_kernels::java_numbers::double_digits;

use super::arguments::{Kind, cast_type};
use super::call::Call;
use super::function::{argument_type, function};

/// More than a number has on either side of the point.
const MOST_PLACES: i32 = 400;

/// Where a number goes that is in the middle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Middle {
    AwayFromZero,
    ToEven,
}

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let rounded = |names, middle| function(names, takes, gives, move |call| round(call, middle));
    vec![
        rounded("round", Middle::AwayFromZero),
        rounded("bround", Middle::ToEven),
        // `ceil` and `floor` with places.
        function("ceil_to", takes_decimal, gives, |call| {
            cut(call, |value, unit| value.div_euclid(unit) + i128::from(value.rem_euclid(unit) > 0))
        }),
        function("floor_to", takes_decimal, gives, |call| cut(call, i128::div_euclid)),
    ]
}

/// The places stay as they are written: what a decimal becomes hangs on them.
fn takes(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [number] => Ok(vec![cast_type(number, Kind::Number)?]),
        [number, places] if places.is_integer() => Ok(vec![cast_type(number, Kind::Number)?, places.clone()]),
        _ => plan_err!("it takes a number and how many places are kept"),
    }
}

/// The same for what is counted in decimals, whatever the number was.
fn takes_decimal(types: &[DataType]) -> Result<Vec<DataType>> {
    let mut wanted = takes(types)?;
    if let Some(number) = wanted.first_mut() {
        *number = match &*number {
            DataType::Int8 => DataType::Decimal128(3, 0),
            DataType::Int16 => DataType::Decimal128(5, 0),
            DataType::Int32 => DataType::Decimal128(10, 0),
            DataType::Int64 => DataType::Decimal128(20, 0),
            DataType::Float32 => DataType::Decimal128(14, 7),
            DataType::Float64 => DataType::Decimal128(30, 15),
            other => other.clone(),
        };
    }
    Ok(wanted)
}

/// A decimal has the places that are kept, and one more digit before them.
fn gives(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let number = argument_type(arguments, 0)?;
    let DataType::Decimal128(precision, scale) = *number else { return Ok(number.clone()) };
    let places = match arguments.scalar_arguments {
        [_] => 0,
        [_, Some(places)] => constant(places)?,
        _ => return plan_err!("how many places are kept must be a constant"),
    };
    let whole = i32::from(precision) - i32::from(scale) + 1;
    let scale = places.clamp(0, i32::from(scale).max(0));
    let precision = if places < 0 { whole.max(1 - places) } else { whole + scale };
    let precision = u8::try_from(precision).unwrap_or(DECIMAL128_MAX_PRECISION).min(DECIMAL128_MAX_PRECISION);
    Ok(DataType::Decimal128(precision, i8::try_from(scale).unwrap_or_default()))
}

fn constant(places: &ScalarValue) -> Result<i32> {
    match places.cast_to(&DataType::Int32)? {
        ScalarValue::Int32(Some(places)) => Ok(places.clamp(-MOST_PLACES, MOST_PLACES)),
        _ => Ok(0),
    }
}

fn round(call: &Call<'_>, middle: Middle) -> Result<ArrayRef> {
    let numbers = call.array(0)?;
    let places = if call.len() > 1 { Some(cast(&call.array(1)?, &DataType::Int32)?) } else { None };
    let places = places.as_ref().map(|places| as_int32_array(places)).transpose()?;
    let places = |row| match places {
        Some(places) => places.is_valid(row).then(|| places.value(row).clamp(-MOST_PLACES, MOST_PLACES)),
        None => Some(0),
    };
    match numbers.data_type() {
        DataType::Decimal128(_, scale) => {
            let (values, scale) = (call.numbers::<Decimal128Type>(0)?, i32::from(*scale));
            let rounded = call.primitives::<Decimal128Type>(|row| {
                let (Some(value), Some(places)) = (values.get(row), places(row)) else { return Ok(None) };
                let dropped = scale.saturating_sub(places);
                let value = if dropped > 0 { divide(value, power(dropped), middle) } else { value };
                // What is cut before the point comes back as zeros.
                scaled(value, power(-places.min(0))).map(Some)
            })?;
            Ok(Arc::new(rounded.with_data_type(call.gives().clone())))
        }
        DataType::Float32 | DataType::Float64 => {
            let wide = cast(&numbers, &DataType::Float64)?;
            let values = as_float64_array(&wide)?;
            let rounded = call.primitives::<Float64Type>(|row| {
                let places = places(row).filter(|_| values.is_valid(row));
                Ok(places.map(|places| round_double(values.value(row), places, middle)))
            })?;
            Ok(cast(&rounded, call.gives())?)
        }
        _ => {
            let wide = cast(&numbers, &DataType::Int64)?;
            let values = as_int64_array(&wide)?;
            let rounded = call.primitives::<Int64Type>(|row| {
                let Some(places) = places(row).filter(|_| values.is_valid(row)) else { return Ok(None) };
                let unit = power(-places.min(0));
                let rounded = scaled(divide(i128::from(values.value(row)), unit, middle), unit)?;
                i64::try_from(rounded).map(Some).map_err(|_| out_of_range())
            })?;
            let options = CastOptions { safe: false, format_options: FormatOptions::default() };
            Ok(cast_with_options(&rounded, call.gives(), &options)?)
        }
    }
}

/// Decimals with fewer places: `cut` says how many units of them a number has.
fn cut(call: &Call<'_>, cut: fn(i128, i128) -> i128) -> Result<ArrayRef> {
    let values = call.numbers::<Decimal128Type>(0)?;
    let DataType::Decimal128(_, scale) = *values.values().data_type() else { return plan_err!("it takes a decimal") };
    let places = cast(&call.array(1)?, &DataType::Int32)?;
    let places = as_int32_array(&places)?;
    let numbers = call.primitives::<Decimal128Type>(|row| {
        let Some(value) = values.get(row).filter(|_| places.is_valid(row)) else { return Ok(None) };
        let places = places.value(row).clamp(-MOST_PLACES, MOST_PLACES);
        let unit = power(i32::from(scale).saturating_sub(places).max(0)).ok_or_else(out_of_range)?;
        scaled(cut(value, unit), power(-places.min(0))).map(Some)
    })?;
    Ok(Arc::new(numbers.with_data_type(call.gives().clone())))
}

/// So many units.
fn scaled(count: i128, unit: Option<i128>) -> Result<i128> {
    count.checked_mul(unit.unwrap_or_default()).ok_or_else(out_of_range)
}

fn out_of_range() -> DataFusionError {
    exec_datafusion_err!("a number is out of range when it is rounded")
}

/// A power of ten. `None` when it is larger than every decimal.
fn power(exponent: i32) -> Option<i128> {
    10_i128.checked_pow(exponent.unsigned_abs())
}

/// The nearest whole number of units.
pub(super) fn divide(value: i128, unit: Option<i128>, middle: Middle) -> i128 {
    let Some(unit) = unit else { return 0 };
    let (whole, rest) = (value / unit, (value % unit).abs());
    let is_up = match rest.cmp(&(unit - rest)) {
        std::cmp::Ordering::Greater => true,
        std::cmp::Ordering::Equal => middle == Middle::AwayFromZero || whole % 2 != 0,
        std::cmp::Ordering::Less => false,
    };
    if is_up { whole + value.signum() } else { whole }
}

/// 2.675 is 2.68 with two places, though its binary value is a little less than 2.675.
pub(super) fn round_double(value: f64, places: i32, middle: Middle) -> f64 {
    if !value.is_finite() {
        return value;
    }
    let rounded = match round_clear(value, places) {
        // Both are exact, so that their quotient is the number nearest to the decimal.
        Some(units) => units / 10_f64.powi(places),
        None => round_written(value, places, middle).unwrap_or(value),
    };
    // Spark rounds a decimal, which has no negative zero.
    rounded + 0.0
}

/// The digits of the decimal with so many places that a number is rounded to. `None` when there is no room for them.
#[expect(clippy::cast_possible_truncation, reason = "it is whole and in range")]
pub(super) fn unscaled(value: f64, places: i32) -> Option<i128> {
    if let Some(units) = round_clear(value, places) {
        return Some(units as i128);
    }
    let (digits, exponent) = double_digits(value)?;
    let dropped = -exponent - places;
    if dropped > 0 || digits == 0 {
        return Some(divide(digits, power(dropped), Middle::AwayFromZero));
    }
    digits.checked_mul(power(dropped)?)
}

/// How many units of the last place a number has. Most are so far from a middle that their binary value decides.
fn round_clear(value: f64, places: i32) -> Option<f64> {
    if !(0..=15).contains(&places) {
        return None;
    }
    let scaled = value * 10_f64.powi(places);
    let is_clear = scaled.abs() < 1e11 && (scaled.abs().fract() - 0.5).abs() > 1e-4;
    is_clear.then(|| scaled.round())
}

fn round_written(value: f64, places: i32, middle: Middle) -> Option<f64> {
    let (digits, exponent) = double_digits(value)?;
    let dropped = -exponent - places;
    if dropped <= 0 {
        return Some(value);
    }
    let rounded = divide(digits, power(dropped), middle);
    format!("{rounded}e{}", -places).parse().ok()
}
