//! Expressions of DataFusion with the results that they have in Spark. Pure.

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::functions::core::expr_fn::{coalesce, nullif};
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{Between, BinaryExpr, Case, Cast, Expr, ExprSchemable, Operator, cast, lit, try_cast};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_optimizer::comparisons::compares;

use super::refused;

/// Digits that an `i128` always holds.
const MOST_DIGITS: i16 = 38;
/// Digits that Spark keeps of a quotient at least.
const LEAST_SCALE: i16 = 6;
/// Units of `date_trunc` that both call so.
const UNITS: [&str; 8] = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"];

/// Functions that give for the same arguments what Spark's of the same name give, by DataFusion's names.
const SAME: [&str; 21] = [
    "abs",
    "btrim",
    "ceil",
    "character_length",
    "coalesce",
    "contains",
    "current_date",
    "date_part",
    "ends_with",
    "floor",
    "get_field",
    "greatest",
    "least",
    "lower",
    "now",
    "nullif",
    "nvl",
    "octet_length",
    "regexp_like",
    "starts_with",
    "upper",
];

/// The node with the result that it has in Spark.
pub(super) fn as_spark(node: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    Ok(Transformed::yes(match node {
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => operation(*left, op, *right, schema)?,
        Expr::Between(Between { expr, negated, low, high }) => {
            let least = operation(expr.as_ref().clone(), Operator::GtEq, *low, schema)?;
            let most = operation(*expr, Operator::LtEq, *high, schema)?;
            let is_between = least.and(most);
            if negated { Expr::Not(Box::new(is_between)) } else { is_between }
        }
        Expr::InList(mut list) => {
            let kind = list.expr.get_type(schema)?;
            for value in &list.list {
                let other = value.get_type(schema)?;
                if is_text(&kind) && other.is_numeric() || kind.is_numeric() && is_text(&other) {
                    return Err(refused("IN with both texts and numbers"));
                }
            }
            if kind == DataType::Float32 {
                list.expr = Box::new(cast(*list.expr, DataType::Float64));
            }
            Expr::InList(list)
        }
        Expr::Case(Case { expr: Some(_), .. }) => return Err(refused("CASE with a value before WHEN")),
        Expr::Cast(Cast { expr, field }) => converted(*expr, field.data_type(), schema)?,
        Expr::ScalarFunction(call) => called(call, schema)?,
        Expr::HigherOrderFunction(call) => return Err(refused(&format!("the function {}", call.name()))),
        other => return Ok(Transformed::no(other)),
    }))
}

/// A text that is none of the type is NULL, or an error, by the settings of Spark; here it is NULL, which violates too.
fn converted(value: Expr, to: &DataType, schema: &DFSchema) -> Result<Expr> {
    let from = value.get_type(schema)?;
    // To Spark a time is a number of seconds. DataFusion takes only `bigint` so.
    let is_of_seconds = matches!((&from, to), (DataType::Int64, DataType::Timestamp(TimeUnit::Second, _)));
    if !is_of_seconds && (from.is_numeric() && to.is_temporal() || from.is_temporal() && to.is_numeric()) {
        return Err(refused(&format!("CAST of {} as {}", sql_type(&from), sql_type(to))));
    }
    if is_text(to) && !(is_text(&from) || from.is_integer() || matches!(from, DataType::Date32 | DataType::Null)) {
        return Err(refused(&format!("a {} as text", sql_type(&from))));
    }
    Ok(if is_text(&from) { try_cast(value, to.clone()) } else { cast(value, to.clone()) })
}

/// The call with the result that it has in Spark.
fn called(call: ScalarFunction, schema: &DFSchema) -> Result<Expr> {
    let kind = call.args.first().map(|argument| argument.get_type(schema)).transpose()?;
    let second = call.args.get(1);
    let is_same = match call.name() {
        // Of NULL it is false.
        "isnan" => return Ok(coalesce(vec![Expr::ScalarFunction(call), lit(false)])),
        // Spark rounds a floating point number by its decimal digits.
        "round" => kind.is_some_and(|kind| kind.is_integer() || kind.is_decimal()),
        // Spark counts from the end when it is negative.
        "substr" => matches!(second, Some(Expr::Literal(ScalarValue::Int64(Some(1..)), _))),
        // With two arguments Spark has them the other way round.
        "ltrim" | "rtrim" => second.is_none(),
        // As `date_format`; the pattern was written anew.
        "to_char" => kind.is_some_and(|kind| kind.is_temporal()) && is_text_with(second, |text| text.contains('%')),
        "date_trunc" => is_text_with(call.args.first(), |unit| UNITS.contains(&unit.to_lowercase().as_str())),
        name => SAME.contains(&name),
    };
    if is_same { Ok(Expr::ScalarFunction(call)) } else { Err(refused(&format!("the function {}", call.name()))) }
}

fn is_text_with(argument: Option<&Expr>, wanted: impl Fn(&str) -> bool) -> bool {
    let Some(Expr::Literal(value, _)) = argument else { return false };
    value.try_as_str().flatten().is_some_and(wanted)
}

fn operation(left: Expr, op: Operator, right: Expr, schema: &DFSchema) -> Result<Expr> {
    let is_arithmetic =
        matches!(op, Operator::Plus | Operator::Minus | Operator::Multiply | Operator::Divide | Operator::Modulo);
    if is_arithmetic {
        let kinds = (left.get_type(schema)?, right.get_type(schema)?);
        if is_text(&kinds.0) && (is_text(&kinds.1) || kinds.1.is_numeric()) {
            return operation(try_cast(left, DataType::Float64), op, right, schema);
        }
        if kinds.0.is_numeric() && is_text(&kinds.1) {
            return operation(left, op, try_cast(right, DataType::Float64), schema);
        }
        if kinds.0 == DataType::Float32 && kinds.1.is_decimal() {
            return operation(cast(left, DataType::Float64), op, right, schema);
        }
        if kinds.0.is_decimal() && kinds.1 == DataType::Float32 {
            return operation(left, op, cast(right, DataType::Float64), schema);
        }
    }
    let (left, right) = match op {
        Operator::Divide => return quotient(left, right, schema),
        Operator::StringConcat => (as_text(left, schema)?, as_text(right, schema)?),
        Operator::Modulo => {
            let kind = right.get_type(schema)?;
            (left, not_zero(right, &kind)?)
        }
        _ if compares(op) => comparable(left, right, schema)?,
        _ => (left, right),
    };
    Ok(binary(left, op, right))
}

fn binary(left: Expr, op: Operator, right: Expr) -> Expr {
    Expr::BinaryExpr(BinaryExpr { left: Box::new(left), op, right: Box::new(right) })
}

/// By zero Spark gives NULL, which violates a constraint, where DataFusion fails or gives infinity.
fn not_zero(divisor: Expr, kind: &DataType) -> Result<Expr> {
    Ok(if kind.is_numeric() { nullif(divisor, lit(ScalarValue::new_zero(kind)?)) } else { divisor })
}

fn is_text(kind: &DataType) -> bool {
    matches!(kind, DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View)
}

fn as_text(value: Expr, schema: &DFSchema) -> Result<Expr> {
    if is_text(&value.get_type(schema)?) { Ok(value) } else { converted(value, &DataType::Utf8, schema) }
}

/// A text that is compared with a number is a number; one that is none is NULL. Floating point numbers are compared in
/// double precision, and there is one zero.
fn comparable(left: Expr, right: Expr, schema: &DFSchema) -> Result<(Expr, Expr)> {
    let (kind, other) = (left.get_type(schema)?, right.get_type(schema)?);
    // Of a decimal a text may have more digits.
    let number = |kind: &DataType| if kind.is_decimal() { DataType::Float64 } else { kind.clone() };
    Ok(if is_text(&kind) && other.is_numeric() {
        (try_cast(left, number(&other)), right)
    } else if kind.is_numeric() && is_text(&other) {
        (left, try_cast(right, number(&kind)))
    } else if kind.is_numeric() && other.is_numeric() && (kind.is_floating() || other.is_floating()) {
        let one_zero = |value| binary(cast(value, DataType::Float64), Operator::Plus, lit(0.0));
        (one_zero(left), one_zero(right))
    } else {
        (left, right)
    })
}

/// Of integers a number with a fraction, of decimals one with as many digits as Spark gives it.
fn quotient(left: Expr, right: Expr, schema: &DFSchema) -> Result<Expr> {
    let kinds = [left.get_type(schema)?, right.get_type(schema)?];
    let [Some((digits, scale)), Some((by_digits, by_scale))] = [digits(&left, &kinds[0]), digits(&right, &kinds[1])]
    else {
        if kinds.iter().all(DataType::is_numeric) {
            return ratio(left, right);
        }
        return Ok(binary(left, Operator::Divide, right));
    };
    let wanted = LEAST_SCALE.max(scale + by_digits + 1);
    // One digit more is computed, by which the last one is rounded. DataFusion adds four to those of the left side.
    let computed = (scale + 4).max(wanted + 1);
    let is_exact = kinds.iter().any(DataType::is_decimal) && digits - scale + by_scale + computed <= MOST_DIGITS;
    if !is_exact {
        return ratio(left, right);
    }
    let decimal = |digits: i16, scale: i16| -> Result<DataType> {
        let wrong = |error: std::num::TryFromIntError| EngineError::internal(error.to_string());
        Ok(DataType::Decimal128(u8::try_from(digits).map_err(wrong)?, i8::try_from(scale).map_err(wrong)?))
    };
    let by = decimal(by_digits, by_scale)?;
    let left = cast(left, decimal(MOST_DIGITS, computed - 4)?);
    let quotient = binary(left, Operator::Divide, not_zero(cast(right, by.clone()), &by)?);
    Ok(cast(quotient, decimal(MOST_DIGITS.min(digits - scale + by_scale + wanted), wanted)?))
}

/// The quotient as a floating point number.
fn ratio(left: Expr, right: Expr) -> Result<Expr> {
    let right = not_zero(cast(right, DataType::Float64), &DataType::Float64)?;
    Ok(binary(cast(left, DataType::Float64), Operator::Divide, right))
}

/// Digits in all, and of them those after the point, that a number has when Spark computes with decimals.
fn digits(number: &Expr, kind: &DataType) -> Option<(i16, i16)> {
    if let Expr::Literal(ScalarValue::Int64(Some(value)), _) = number {
        return Some((i16::try_from(value.unsigned_abs().to_string().len()).ok()?, 0));
    }
    Some(match kind {
        DataType::Int8 => (3, 0),
        DataType::Int16 => (5, 0),
        DataType::Int32 => (10, 0),
        DataType::Int64 => (20, 0),
        DataType::Decimal128(digits, scale) => (i16::from(*digits), i16::from(*scale)),
        _ => return None,
    })
}
