//! Calls of functions without ANSI mode: the implicit casts of their arguments, and the functions that depend on the mode. Pure.

use std::sync::{Arc, LazyLock};

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, FieldRef};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{AggregateFunction, ScalarFunction, WindowFunction};
use datafusion::logical_expr::type_coercion::functions::{UDFCoercionExt, fields_with_udf};
use datafusion::logical_expr::{AggregateUDF, Expr, WindowFunctionDefinition, cast, lit};
use lake_engine_functions::{DEFAULT_PATTERN, legacy, timestamp, try_average, try_sum, wall_clock};

use super::{comparisons, may_fail, type_of};
use crate::spark::known::Known;
use crate::spark::{numbers, planned_functions};

/// Digits that the type of a sum has more than its decimals.
const SUM_DIGITS: u8 = 10;

static FUNCTIONS: LazyLock<Known> = LazyLock::new(|| Known::new(&planned_functions().scalar));

pub(super) fn scalar(call: ScalarFunction, schema: &DFSchema) -> Result<Expr> {
    let ScalarFunction { func, mut args } = call;
    let name = func.name().strip_prefix("spark_").unwrap_or_default();
    match (name, args.as_mut_slice()) {
        ("equal_null", [left, right]) => (*left, *right) = comparisons::coerce(left.clone(), right.clone(), schema)?,
        ("hour" | "minute" | "second", [time]) if type_of(time, schema).is_string() => {
            *time = FUNCTIONS.call("legacy_with_date", vec![time.clone()])?;
        }
        ("case", _) => args = comparisons::case_arguments(args, schema)?,
        _ => {}
    }
    let count = args.len();
    for (at, argument) in args.iter_mut().enumerate() {
        if let Some(kind) = temporal_argument(name, at, count)
            && type_of(argument, schema).is_string()
            && may_fail(argument, &kind, schema)
        {
            *argument = legacy::cast(std::mem::take(argument), &kind)?;
        }
    }
    cast_arguments(func.as_ref(), &mut args, schema)?;
    Ok(replacement(name, &args, schema)?.unwrap_or(Expr::ScalarFunction(ScalarFunction { func, args })))
}

pub(super) fn aggregate(mut call: AggregateFunction, schema: &DFSchema) -> Result<Expr> {
    rewrite_aggregate(&mut call.func, &mut call.params.args, schema)?;
    Ok(Expr::AggregateFunction(call))
}

pub(super) fn window(mut call: Box<WindowFunction>, schema: &DFSchema) -> Result<Expr> {
    if let WindowFunctionDefinition::AggregateUDF(function) = &mut call.fun {
        rewrite_aggregate(function, &mut call.params.args, schema)?;
    }
    Ok(Expr::WindowFunction(call))
}

/// The least integer is its own negative.
pub(super) fn negate(integer: Expr) -> Result<Expr> {
    FUNCTIONS.call("legacy_negative", vec![integer])
}

/// The type that a function itself reads from a string, at one of `count` arguments.
fn temporal_argument(name: &str, at: usize, count: usize) -> Option<DataType> {
    Some(match (name, at) {
        ("to_date", 0) if count == 1 => DataType::Date32,
        ("to_timestamp", 0) if count == 1 => timestamp(),
        ("to_timestamp_ntz", 0) if count == 1 => wall_clock(),
        ("convert_timezone", 2) => wall_clock(),
        ("year" | "quarter" | "month" | "monthname" | "weekofyear" | "unix_date", 0)
        | ("day" | "dayname" | "dayofweek" | "dayofyear" | "weekday", 0)
        | ("add_months" | "date_add" | "date_sub" | "last_day" | "next_day" | "trunc", 0)
        | ("timestamp_at" | "timestamp_ntz_at", 0)
        | ("datediff", 0 | 1) => DataType::Date32,
        ("hour" | "minute" | "second" | "date_format" | "from_utc_timestamp" | "to_utc_timestamp", 0)
        | ("unix_micros" | "unix_millis" | "unix_seconds" | "session_window" | "window", 0)
        | ("months_between", 0 | 1)
        | ("date_part" | "date_trunc", 1)
        | ("timestampdiff", 1 | 2)
        | ("timestampadd", 2) => timestamp(),
        _ => return None,
    })
}

/// What stands for a call that fails in ANSI mode. It has the same type.
fn replacement(name: &str, arguments: &[Expr], schema: &DFSchema) -> Result<Option<Expr>> {
    let call = |name: &str, arguments: Vec<Expr>| FUNCTIONS.call(name, arguments);
    let rename = |name: &str| call(name, arguments.to_vec());
    let first_type = || arguments.first().map_or(DataType::Null, |first| type_of(first, schema));
    let replaced = match (name, arguments) {
        ("get_item", _) => rename("get")?,
        ("element_at" | "make_interval" | "make_timestamp" | "make_timestamp_ntz" | "parse_url", _)
        | ("to_date" | "to_timestamp", [_, _]) => rename(&format!("try_{name}"))?,
        ("conv" | "elt" | "next_day" | "pmod", _) => rename(&format!("legacy_{name}"))?,
        ("abs" | "negative", _) if first_type().is_signed_integer() => rename(&format!("legacy_{name}"))?,
        ("size", _) => call("nvl", vec![rename("array_size")?, lit(-1_i32)])?,
        ("unix_timestamp" | "to_timestamp_ntz", [_, _]) if first_type().is_string() => {
            call(name, vec![rename("try_to_timestamp")?])?
        }
        ("unix_timestamp", [string]) if first_type().is_string() => {
            call(name, vec![call("try_to_timestamp", vec![string.clone(), lit(DEFAULT_PATTERN)])?])?
        }
        ("make_date", _) => {
            let midnight = arguments.iter().cloned().chain([lit(0_i32), lit(0_i32), lit(0.0_f64)]);
            call("to_date", vec![call("try_make_timestamp_ntz", midnight.collect())?])?
        }
        ("round" | "bround", [number, places])
            if first_type().is_signed_integer() && numbers::integer(places).is_some_and(i64::is_negative) =>
        {
            let exact = cast(number.clone(), DataType::Decimal128(20, 0));
            legacy::cast(call(name, vec![exact, places.clone()])?, &first_type())?
        }
        ("nullif", [value, other]) if comparisons::compared_type(value, other, schema).is_some() => {
            let (left, right) = comparisons::coerce(value.clone(), other.clone(), schema)?;
            call("case", vec![lit(true), left.eq(right), lit(ScalarValue::try_from(&first_type())?), value.clone()])?
        }
        _ => return Ok(None),
    };
    Ok(Some(replaced))
}

/// Sums and averages of decimals are NULL when they overflow.
fn rewrite_aggregate(function: &mut Arc<AggregateUDF>, arguments: &mut [Expr], schema: &DFSchema) -> Result<()> {
    cast_arguments::<AggregateUDF>(function, arguments, schema)?;
    if let [value] = arguments
        && let DataType::Decimal128(precision, _) = type_of(value, schema)
        && precision > DECIMAL128_MAX_PRECISION - SUM_DIGITS
    {
        match function.name() {
            "sum" => *function = try_sum(),
            "avg" => *function = try_average(),
            _ => {}
        }
    }
    Ok(())
}

/// Makes the implicit casts that may fail. The analyzer makes the others, and reports arguments that do not fit.
fn cast_arguments<F: UDFCoercionExt>(function: &F, arguments: &mut [Expr], schema: &DFSchema) -> Result<()> {
    let field = |argument: &Expr| Arc::new(Field::new("", type_of(argument, schema), true));
    let given: Vec<FieldRef> = arguments.iter().map(field).collect();
    let Ok(wanted) = fields_with_udf(&given, function) else { return Ok(()) };
    for ((argument, given), wanted) in arguments.iter_mut().zip(given).zip(wanted) {
        let kind = wanted.data_type();
        if given.data_type() != kind && !kind.is_nested() && may_fail(argument, kind, schema) {
            *argument = legacy::cast(std::mem::take(argument), kind)?;
        }
    }
    Ok(())
}
