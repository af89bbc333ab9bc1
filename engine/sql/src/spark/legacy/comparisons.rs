//! Comparisons of different types without ANSI mode. Pure.
//!
//! Beside an operator a string takes the type of the other side, so `'3.7' = 3` is true. With IN it is the other way round,
//! so `'07' IN (7)` is false.

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::logical_expr::expr::{InList, InSubquery};
use datafusion::logical_expr::expr_schema::cast_subquery;
use datafusion::logical_expr::{Between, Expr, lit};
use lake_engine_functions::legacy::promoted_type;

use super::{convert, type_of};
use crate::spark::numbers::integer_type;

/// Both sides of a comparison with the type that they are compared in.
pub(super) fn coerce(left: Expr, right: Expr, schema: &DFSchema) -> Result<(Expr, Expr)> {
    match compared_type(&left, &right, schema) {
        Some(kind) => Ok((convert(left, &kind, schema)?, convert(right, &kind, schema)?)),
        None => Ok((left, right)),
    }
}

/// `None` where the mode makes no difference.
pub(super) fn compared_type(left: &Expr, right: &Expr, schema: &DFSchema) -> Option<DataType> {
    let (left_type, right_type) = (type_of(left, schema), type_of(right, schema));
    type_beside(&left_type, right, &right_type).or_else(|| type_beside(&right_type, left, &left_type))
}

fn type_beside(kind: &DataType, other: &Expr, other_type: &DataType) -> Option<DataType> {
    match other_type {
        _ if *kind == DataType::Boolean => other_type.is_numeric().then_some(DataType::Float64),
        _ if !kind.is_string() => None,
        DataType::Boolean | DataType::Date32 | DataType::Timestamp(..) | DataType::Float32 => Some(other_type.clone()),
        _ if other_type.is_integer() => integer_type(other, other_type),
        _ => other_type.is_numeric().then_some(DataType::Float64),
    }
}

/// Each bound is a comparison of its own.
pub(super) fn between(between: Between, schema: &DFSchema) -> Result<Expr> {
    if [&between.low, &between.high].iter().all(|bound| compared_type(&between.expr, bound, schema).is_none()) {
        return Ok(Expr::Between(between));
    }
    let Between { expr, negated, low, high } = between;
    let (above, low) = coerce(Expr::clone(&expr), *low, schema)?;
    let (below, high) = coerce(*expr, *high, schema)?;
    let is_within = above.gt_eq(low).and(below.lt_eq(high));
    Ok(if negated { Expr::Not(Box::new(is_within)) } else { is_within })
}

/// The arguments of `CASE value WHEN …`, as those of `CASE WHEN value = …` where types differ.
pub(super) fn case_arguments(mut arguments: Vec<Expr>, schema: &DFSchema) -> Result<Vec<Expr>> {
    let Some((operand, rest)) = arguments.split_first_mut() else { return Ok(arguments) };
    let (branches, _) = rest.as_chunks_mut::<2>();
    if *operand != lit(true) && branches.iter().any(|[when, _]| compared_type(operand, when, schema).is_some()) {
        let value = std::mem::replace(operand, lit(true));
        for [when, _] in branches {
            let (left, right) = coerce(value.clone(), std::mem::take(when), schema)?;
            *when = left.eq(right);
        }
    }
    Ok(arguments)
}

pub(super) fn in_list(lookup: InList, schema: &DFSchema) -> Result<Expr> {
    let kind = type_of(&lookup.expr, schema);
    // A plain column lets scans leave out files.
    if lookup.list.iter().all(|item| is_canonical_string(item, &kind)) {
        return Ok(Expr::InList(lookup));
    }
    let item_types: Vec<DataType> = lookup.list.iter().map(|item| type_of(item, schema)).collect();
    let types: Vec<&DataType> = std::iter::once(&kind).chain(&item_types).collect();
    let Some(common) = promoted_type(&types) else { return Ok(Expr::InList(lookup)) };
    let InList { expr, list, negated } = lookup;
    let list = list.into_iter().map(|item| convert(item, &common, schema)).collect::<Result<Vec<Expr>>>()?;
    Ok(convert(*expr, &common, schema)?.in_list(list, negated))
}

pub(super) fn in_subquery(mut lookup: InSubquery, schema: &DFSchema) -> Result<Expr> {
    let key = lookup.subquery.subquery.schema().fields().first().map(|field| field.data_type().clone());
    if let Some(common) = key.and_then(|key| promoted_type(&[&type_of(&lookup.expr, schema), &key])) {
        lookup.subquery = cast_subquery(lookup.subquery, &common)?;
        *lookup.expr = convert(Expr::clone(&lookup.expr), &common, schema)?;
    }
    Ok(Expr::InSubquery(lookup))
}

/// Whether it is a constant that spells an integer or a date exactly as a cast to a string does.
fn is_canonical_string(item: &Expr, kind: &DataType) -> bool {
    let Expr::Literal(constant, _) = item else { return false };
    let string_type = constant.data_type();
    string_type.is_string()
        && (kind.is_integer() || *kind == DataType::Date32)
        && constant.cast_to(kind).and_then(|value| value.cast_to(&string_type)).is_ok_and(|again| again == *constant)
}
