//! Arithmetic without ANSI mode. Integers wrap around. Division by zero and decimals that overflow give NULL. Pure.

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray, new_null_array};
use arrow::compute::kernels::cmp::eq;
use arrow::compute::kernels::numeric::{add_wrapping, div, mul_wrapping, rem, sub_wrapping};
use arrow::compute::{cast, concat, nullif};
use arrow::datatypes::{DECIMAL256_MAX_PRECISION, DataType, Float64Type};
use arrow::error::ArrowError;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Operator;

use crate::legacy_casts;

/// The results as values of the type `to`.
pub(super) fn compute(left: &ArrayRef, operator: Operator, right: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    let divides = matches!(operator, Operator::Divide | Operator::Modulo);
    let right = if divides { without_zeros(right)? } else { right.clone() };
    if let Some(results) = unless_overflow(left, operator, &right, to)? {
        return Ok(results);
    }
    // A result may fit its type although a step on the way to it does not.
    let (left, right) = (widen(left)?, widen(&right)?);
    if let Some(results) = unless_overflow(&left, operator, &right, to)? {
        return Ok(results);
    }
    let mut rows = Vec::with_capacity(left.len());
    for row in 0..left.len() {
        let result = unless_overflow(&left.slice(row, 1), operator, &right.slice(row, 1), to)?;
        rows.push(result.unwrap_or_else(|| new_null_array(to, 1)));
    }
    let rows: Vec<&dyn Array> = rows.iter().map(AsRef::as_ref).collect();
    Ok(concat(&rows)?)
}

/// `None` when Arrow's kernel overflows in some row. Those that wrap integers around still check decimals.
fn unless_overflow(left: &ArrayRef, operator: Operator, right: &ArrayRef, to: &DataType) -> Result<Option<ArrayRef>> {
    let results = match operator {
        Operator::Plus => add_wrapping(left, right),
        Operator::Minus => sub_wrapping(left, right),
        Operator::Multiply => mul_wrapping(left, right),
        Operator::Divide => div(left, right),
        _ => rem(left, right),
    };
    match results {
        Ok(results) => legacy_casts::narrow(&results, to).map(Some),
        Err(ArrowError::ArithmeticOverflow(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn without_zeros(divisors: &ArrayRef) -> Result<ArrayRef> {
    let are_zero = match divisors.as_primitive_opt::<Float64Type>() {
        // Arrow's comparison distinguishes -0.0 from 0.0.
        Some(doubles) => BooleanArray::from_unary(doubles, |divisor| divisor == 0.0),
        None => eq(divisors, &ScalarValue::new_zero(divisors.data_type())?.to_scalar()?)?,
    };
    Ok(nullif(divisors, &are_zero)?)
}

fn widen(numbers: &ArrayRef) -> Result<ArrayRef> {
    let scale = match numbers.data_type() {
        DataType::Decimal128(_, scale) | DataType::Decimal256(_, scale) => *scale,
        _ => 0,
    };
    Ok(cast(numbers, &DataType::Decimal256(DECIMAL256_MAX_PRECISION, scale))?)
}
