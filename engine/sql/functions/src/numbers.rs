//! Functions of numbers. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Decimal128Type, Float64Type, Int32Type, Int64Type, TimeUnit};
use datafusion::common::cast::as_float64_array;
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use datafusion_spark::function::{bitwise, math};
use lake_kernels::java_numbers::decimal_format_digits;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::decimal_format::DecimalFormat;
use super::exponentials;
use super::function::{function, gives};
use super::last::Last;
use super::renamed::{renamed, renamed_with};
use super::rounding::{Middle, divide};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let double = || takes(1, &[Kind::Double]);
    let doubles = || takes(2, &[Kind::Double, Kind::Double]);
    vec![
        renamed_with("abs", takes(1, &[Kind::Number]), &math::abs()),
        renamed_with("negative", takes(1, &[Kind::Number]), &math::negative()),
        to_integral("ceil ceiling", math::ceil()),
        to_integral("floor", math::floor()),
        renamed("pmod", &math::pmod()),
        renamed_with("factorial", takes(1, &[Kind::Int]), &math::factorial()),
        renamed_with("hex", takes_hex, &math::hex()),
        renamed("unhex", &math::unhex()),
        renamed("bin", &math::bin()),
        function("width_bucket", takes_buckets, gives(DataType::Int64), width_bucket),
        function("pow power", doubles(), gives(DataType::Float64), |call| {
            let (bases, exponents) = (call.numbers::<Float64Type>(0)?, call.numbers::<Float64Type>(1)?);
            Ok(call.find::<Float64Type>(|row| Some(power(bases.get(row)?, exponents.get(row)?))))
        }),
        // Adding 0.0 takes the sign from -0.0, as Spark does.
        function("atan2", doubles(), gives(DataType::Float64), |call| {
            let (rises, runs) = (call.numbers::<Float64Type>(0)?, call.numbers::<Float64Type>(1)?);
            Ok(call.find::<Float64Type>(|row| Some((rises.get(row)? + 0.0).atan2(runs.get(row)? + 0.0))))
        }),
        renamed_with("hypot", doubles(), &math::hypot()),
        renamed_with("rint", double(), &math::rint()),
        renamed_with("expm1", double(), &math::expm1()),
        renamed_with("csc", double(), &math::csc()),
        renamed_with("sec", double(), &math::sec()),
        renamed("bit_count", &bitwise::bit_count()),
        renamed("bit_get getbit", &bitwise::bit_get()),
        renamed("shiftleft", &bitwise::shiftleft()),
        renamed("shiftright", &bitwise::shiftright()),
        renamed("shiftrightunsigned", &bitwise::shiftrightunsigned()),
        of_double("signum sign", |value| Some(if value == 0.0 { value } else { value.signum() })),
        of_double("exp", |value| Some(exponentials::exp(value))),
        of_double("cosh", |value| Some(exponentials::cosh(value))),
        // DataFusion's refuses what is below 0.
        of_double("sqrt", |value| Some(value.sqrt())),
        // Where a logarithm has no value, it is NULL.
        of_double("ln", |value| has_logarithm(&value).then(|| exponentials::ln(value))),
        of_double("log10", |value| has_logarithm(&value).then(|| value.log10())),
        of_double("log2", |value| has_logarithm(&value).then(|| exponentials::ln(value) / std::f64::consts::LN_2)),
        of_double("log1p", |value| (value > -1.0 || value.is_nan()).then(|| value.ln_1p())),
        function("log", takes(1, &[Kind::Double, Kind::Double]), gives(DataType::Float64), log),
        function("e", takes(0, &[]), gives(DataType::Float64), |call| {
            Ok(call.find::<Float64Type>(|_| Some(std::f64::consts::E)))
        }),
        conv("conv", None),
        function("format_number", takes_formatted, gives(DataType::Utf8), format_number),
    ]
}

fn takes_hex(types: &[DataType]) -> Result<Vec<DataType>> {
    Ok(vec![match types {
        [DataType::Dictionary(_, values)] => return takes_hex(std::slice::from_ref(values)),
        [DataType::BinaryView] => DataType::Binary,
        [own] if own.is_string() || own.is_binary() => own.clone(),
        [own] if own.is_numeric() || own.is_null() => DataType::Int64,
        [own] if !own.is_nested() => DataType::Utf8,
        _ => return plan_err!("expected one number, string or binary value"),
    }])
}

/// A number of more than 64 bits counts as `on_overflow`, and is an error without that.
pub(super) fn conv(names: &str, on_overflow: Option<u64>) -> Arc<ScalarUDF> {
    function(names, takes(3, &[Kind::Text, Kind::Int, Kind::Int]), gives(DataType::Utf8), move |call| {
        let texts = call.texts(0)?;
        let (from, to) = (call.numbers::<Int32Type>(1)?, call.numbers::<Int32Type>(2)?);
        call.write_texts(|row, text| match (texts.get(row), from.get(row), to.get(row)) {
            (Some(number), Some(from), Some(to)) => convert(number, from, to, on_overflow, text),
            _ => Ok(None),
        })
    })
}

/// `inner` gives the nearest `bigint` for a float beyond that type.
fn to_integral(names: &str, inner: Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    let typing = Arc::clone(&inner);
    let result_type = move |arguments: &ReturnFieldArgs<'_>| -> Result<DataType> {
        let arguments =
            ReturnFieldArgs { arg_fields: arguments.arg_fields, scalar_arguments: arguments.scalar_arguments };
        Ok(typing.return_field_from_args(arguments)?.data_type().clone())
    };
    function(names, takes(1, &[Kind::Number]), result_type, move |call| call.passed_as(&inner, check_bigint_range))
}

fn check_bigint_range(values: ArrayRef) -> Result<ArrayRef> {
    if values.data_type().is_floating() {
        let doubles = cast(&values, &DataType::Float64)?;
        let doubles = as_float64_array(&doubles)?;
        let is_beyond = |value: &f64| (*value < i64::MIN as f64) | (*value >= i64::MAX as f64);
        // The first search is vectorized, but also sees what lies under a NULL.
        if doubles.values().iter().fold(false, |has_one, value| has_one | is_beyond(value))
            && let Some(value) = doubles.iter().flatten().find(is_beyond)
        {
            return exec_err!("overflow: {value:E} is out of range for bigint; rint(value) gives a double");
        }
    }
    Ok(values)
}

fn of_double(names: &str, compute: fn(f64) -> Option<f64>) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::Double]), gives(DataType::Float64), move |call| {
        let numbers = call.numbers::<Float64Type>(0)?;
        Ok(call.find::<Float64Type>(|row| numbers.get(row).and_then(compute)))
    })
}

/// As in Java, where 1 to the power of NaN or infinity is not 1.
fn power(base: f64, exponent: f64) -> f64 {
    if base.abs() == 1.0 && !exponent.is_finite() { f64::NAN } else { base.powf(exponent) }
}

fn takes_buckets(types: &[DataType]) -> Result<Vec<DataType>> {
    match types.iter().take(3).find(|kind| matches!(kind, DataType::Interval(_) | DataType::Duration(_))) {
        Some(interval) if types.len() == 4 && types.iter().take(3).all(|kind| kind == interval || kind.is_null()) => {
            let is_duration = matches!(interval, DataType::Duration(_));
            let kind = if is_duration { DataType::Duration(TimeUnit::Microsecond) } else { interval.clone() };
            Ok(vec![kind.clone(), kind.clone(), kind, DataType::Int64])
        }
        _ => takes(4, &[Kind::Double, Kind::Double, Kind::Double, Kind::Long])(types),
    }
}

#[expect(clippy::cast_possible_truncation, reason = "it is at most the number of buckets")]
fn width_bucket(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.array(0)?.data_type().is_floating() {
        return call.passed_to(&math::width_bucket());
    }
    let doubles = |at| call.numbers::<Float64Type>(at);
    let (values, starts, ends, counts) = (doubles(0)?, doubles(1)?, doubles(2)?, call.numbers::<Int64Type>(3)?);
    Ok(call.find::<Int64Type>(|row| {
        let (value, start, end, count) = (values.get(row)?, starts.get(row)?, ends.get(row)?, counts.get(row)?);
        if value.is_nan() || !start.is_finite() || !end.is_finite() || start == end || !(1..i64::MAX).contains(&count) {
            return None;
        }
        let (value, start, end) = if start < end { (value, start, end) } else { (-value, -start, -end) };
        if value < start {
            return Some(0);
        }
        let before = if value >= end { count } else { (count as f64 * (value - start) / (end - start)) as i64 };
        before.checked_add(1)
    }))
}

fn has_logarithm(value: &f64) -> bool {
    *value > 0.0 || value.is_nan()
}

/// The natural logarithm, or that to the base that comes first.
fn log(call: &Call<'_>) -> Result<ArrayRef> {
    let first = call.numbers::<Float64Type>(0)?;
    let second = if call.len() > 1 { Some(call.numbers::<Float64Type>(1)?) } else { None };
    let logarithm = |row| {
        let first = first.get(row).filter(has_logarithm)?;
        let Some(second) = &second else { return Some(exponentials::ln(first)) };
        Some(exponentials::ln(second.get(row).filter(has_logarithm)?) / exponentials::ln(first))
    };
    Ok(call.find::<Float64Type>(logarithm))
}

/// Writes a number of 64 bits in another base. A base below 0 is one for numbers with a sign.
fn convert(number: &str, from: i32, to: i32, on_overflow: Option<u64>, text: &mut String) -> Result<Option<()>> {
    let number = number.trim_matches(' ');
    let (Ok(from), base) = (u32::try_from(from), to.unsigned_abs()) else { return Ok(None) };
    if number.is_empty() || !(2..=36).contains(&from) || !(2..=36).contains(&base) {
        return Ok(None);
    }
    let is_negative = number.starts_with('-');
    let mut value = 0_u64;
    for digit in number.strip_prefix('-').unwrap_or(number).chars().map_while(|digit| digit.to_digit(from)) {
        let next = value.checked_mul(u64::from(from)).and_then(|value| value.checked_add(u64::from(digit)));
        let Some(next) = next.or(on_overflow) else { return exec_err!("{number} does not fit in 64 bits") };
        value = next;
    }
    if is_negative {
        // What is below the least number is that with all bits set.
        value = if to > 0 && value.cast_signed() < 0 { u64::MAX } else { value.wrapping_neg() };
    }
    if to < 0 && value.cast_signed() < 0 {
        text.push('-');
        value = value.wrapping_neg();
    }
    let start = text.len();
    while value > 0 || text.len() == start {
        let digit = u32::try_from(value % u64::from(base)).ok().and_then(|digit| char::from_digit(digit, base));
        text.insert(start, digit.unwrap_or('0').to_ascii_uppercase());
        value /= u64::from(base);
    }
    Ok(Some(()))
}

fn takes_formatted(types: &[DataType]) -> Result<Vec<DataType>> {
    let has_pattern = types.get(1).is_some_and(DataType::is_string);
    let wanted = takes(2, if has_pattern { &[Kind::Number, Kind::Text] } else { &[Kind::Number, Kind::Int] })(types)?;
    Ok(wanted
        .into_iter()
        .enumerate()
        .map(|(at, kind)| if at == 0 && kind.is_integer() { DataType::Int64 } else { kind })
        .collect())
}

/// `1,234.57`: a number with commas and so many decimals, or by a pattern.
fn format_number(call: &Call<'_>) -> Result<ArrayRef> {
    let (formats, has_pattern, mut last) = (call.texts(1)?, call.is_text(1)?, Last::new());
    let parse = |format: &str| match format.parse::<u8>() {
        Ok(scale) if !has_pattern || !format.contains('0') => Ok(Some(DecimalFormat::with_scale(scale.into()))),
        // NULL below 0, as in Spark, and for more than any number has.
        _ => has_pattern.then(|| DecimalFormat::parse(format)).transpose(),
    };
    let kind = call.array(0)?.data_type().clone();
    let write: Box<dyn Fn(usize, usize) -> Option<String>> = match kind {
        DataType::Int64 => {
            let numbers = call.numbers::<Int64Type>(0)?;
            Box::new(move |row, places| Some(decimal(i128::from(numbers.get(row)?), 0, places)))
        }
        DataType::Decimal128(_, scale) => {
            let numbers = call.numbers::<Decimal128Type>(0)?;
            let scale = usize::try_from(scale).unwrap_or_default();
            Box::new(move |row, places| Some(decimal(numbers.get(row)?, scale, places)))
        }
        _ => {
            let numbers = cast(&call.array(0)?, &DataType::Float64)?;
            let numbers = as_float64_array(&numbers)?.clone();
            Box::new(move |row, places| numbers.is_valid(row).then(|| fixed_point(numbers.value(row), places)))
        }
    };
    call.write_texts(|row, text| {
        let Some(format) = formats.get(row) else { return Ok(None) };
        let Some(format) = last.get(format, parse)? else { return Ok(None) };
        Ok(write(row, format.scale()).map(|plain| format.write(&plain, text)))
    })
}

/// Java pads the digits that it prints with zeros, and does not show those of the binary value.
fn fixed_point(value: f64, places: usize) -> String {
    let printed = match decimal_format_digits(value) {
        Some((digits, zeros @ 0..)) if digits != 0 => format!("{digits}{}", "0".repeat(zeros.unsigned_abs() as usize)),
        _ => value.to_string(),
    };
    match printed.split_once('.').unwrap_or((&printed, "")) {
        (whole, fraction) if value.is_finite() && fraction.len() <= places => format!("{whole}.{fraction:0<places$}"),
        _ => format!("{value:.places$}"),
    }
}

/// An unscaled decimal as text with so many places.
fn decimal(value: i128, scale: usize, places: usize) -> String {
    let sign = if value < 0 { "-" } else { "" };
    let dropped = u32::try_from(scale.saturating_sub(places)).unwrap_or(u32::MAX);
    let value = if dropped > 0 { divide(value, 10_i128.checked_pow(dropped), Middle::ToEven) } else { value };
    let kept = scale.min(places);
    let digits = format!("{:0>width$}", value.unsigned_abs(), width = kept + 1);
    let (whole, fraction) = digits.split_at_checked(digits.len() - kept).unwrap_or((digits.as_str(), ""));
    let point = if places > 0 { "." } else { "" };
    format!("{sign}{whole}{point}{fraction:0<places$}")
}
