//! What is expected of the values of a column, and which share of the rows fulfils a condition. Pure.

use arrow::datatypes::DataType;
use datafusion::common::{ColumnStatistics, ScalarValue};
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{
    BinaryExpr, Column, InListExpr, IsNotNullExpr, IsNullExpr, LikeExpr, Literal, NotExpr,
};

/// The share of rows that fulfil a condition of which nothing is known.
pub(super) const UNKNOWN_SHARE: f64 = 0.25;
/// The share of rows that have a certain text, or fit a pattern.
const MATCHING_SHARE: f64 = 0.1;
/// A table with at most so many rows is taken for a list of different names.
const ROWS_OF_LISTS: f64 = 30.0;

/// What the number of a column's values is taken from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    /// They were counted.
    Count,
    /// They are integers or dates, of which only so many fit between the bounds.
    Bounds,
    /// Each row may have another one.
    Rows,
}

/// The values of a column.
#[derive(Debug, Clone, Copy)]
pub(super) struct Values {
    /// How many different ones there are; at least one.
    pub distinct: f64,
    /// The same before any condition.
    pub domain: f64,
    pub basis: Basis,
    /// The least one, and the end of the largest one: integers and dates have a width of 1.
    pub range: Option<(f64, f64)>,
    /// The share of NULLs.
    pub nulls: f64,
}

impl Values {
    pub(super) fn unknown(rows: f64) -> Self {
        Self { distinct: rows, domain: rows, basis: Basis::Rows, range: None, nulls: MATCHING_SHARE }
    }

    /// Of a table with at least one row.
    pub(super) fn of(statistics: &ColumnStatistics, rows: f64) -> Self {
        let least = statistics.min_value.get_value().and_then(number);
        let bounds = least.zip(statistics.max_value.get_value().and_then(number));
        let range = bounds.map(|((least, _), (most, width))| (least, most + width));
        let fitting = bounds.filter(|(_, (_, width))| *width > 0.0).and(range).map(|(start, end)| end - start);
        let (distinct, basis) = match (statistics.distinct_count.get_value(), fitting) {
            // The count is of the whole table, and the bounds are of the files that are read.
            (Some(count), _) => ((*count as f64).min(fitting.unwrap_or(rows)), Basis::Count),
            (None, Some(fitting)) => (fitting, Basis::Bounds),
            (None, None) => (rows, Basis::Rows),
        };
        let distinct = distinct.min(rows).max(1.0);
        let nulls = statistics.null_count.get_value().map_or(MATCHING_SHARE, |nulls| (*nulls as f64 / rows).min(1.0));
        Self { distinct, domain: distinct, basis, range, nulls }
    }

    /// Whether the other column may refer to this one, as far as their bounds show.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let Some(((start, end), (other_start, other_end))) = self.range.zip(other.range) else { return true };
        let slack = (end - start) / 100.0;
        start - slack <= other_start && other_end <= end + slack
    }

    /// The length of the range.
    pub(super) fn span(&self) -> Option<f64> {
        self.range.map(|(start, end)| end - start)
    }

    fn share_of_one(&self) -> f64 {
        if self.basis == Basis::Rows && self.domain > ROWS_OF_LISTS { MATCHING_SHARE } else { 1.0 / self.distinct }
    }

    /// Keeps the values between these, and returns their share.
    fn narrow(&mut self, from: f64, to: f64) -> f64 {
        let Some((start, end)) = self.range.filter(|(start, end)| start < end) else { return UNKNOWN_SHARE };
        let (from, to) = (from.max(start), to.min(end));
        let share = ((to - from) / (end - start)).max(0.0);
        self.range = Some((from, to.max(from)));
        self.distinct = (self.distinct * share).max(1.0);
        share
    }
}

/// The share of rows that fulfil the condition, from 0 to 1. `columns` become those of these rows, so that the two halves of
/// BETWEEN count as one range.
pub(super) fn share(condition: &PhysicalExprRef, columns: &mut [Values]) -> f64 {
    if let Some(binary) = condition.downcast_ref::<BinaryExpr>() {
        let (left, right) = (binary.left(), binary.right());
        return match binary.op() {
            Operator::And => share(left, columns) * share(right, columns),
            Operator::Or => {
                let (one, other) = (share(left, &mut columns.to_vec()), share(right, &mut columns.to_vec()));
                one + other - one * other
            }
            operator if left.is::<Literal>() => compared(right, operator.swap().unwrap_or(*operator), left, columns),
            operator => compared(left, *operator, right, columns),
        };
    }
    if let Some(list) = condition.downcast_ref::<InListExpr>() {
        let one = values(list.expr(), columns).map_or(MATCHING_SHARE, |values| values.share_of_one());
        let listed = 1.0 - (1.0 - one).powf(list.list().len() as f64);
        return if list.negated() { (1.0 - listed).max(MATCHING_SHARE) } else { listed };
    }
    if let Some(like) = condition.downcast_ref::<LikeExpr>() {
        return if like.negated() { 1.0 - MATCHING_SHARE } else { MATCHING_SHARE };
    }
    if let Some(not) = condition.downcast_ref::<NotExpr>() {
        return (1.0 - share(not.arg(), &mut columns.to_vec())).max(MATCHING_SHARE);
    }
    if let Some(is_null) = condition.downcast_ref::<IsNullExpr>() {
        return values(is_null.arg(), columns).map_or(MATCHING_SHARE, |values| values.nulls);
    }
    if let Some(is_set) = condition.downcast_ref::<IsNotNullExpr>() {
        return 1.0 - values(is_set.arg(), columns).map_or(MATCHING_SHARE, |values| values.nulls);
    }
    UNKNOWN_SHARE
}

/// The position of the column, if the expression is one.
pub(super) fn position(expression: &PhysicalExprRef) -> Option<usize> {
    expression.downcast_ref::<Column>().map(Column::index)
}

fn compared(left: &PhysicalExprRef, operator: Operator, right: &PhysicalExprRef, columns: &mut [Values]) -> f64 {
    let constant = right.downcast_ref::<Literal>().map(Literal::value);
    let column = values(left, columns).filter(|_| constant.is_some());
    let one = column.as_ref().map_or(MATCHING_SHARE, |values| values.share_of_one());
    match (operator, column, constant.and_then(number)) {
        (Operator::Eq | Operator::IsNotDistinctFrom, ..) => one,
        (Operator::NotEq | Operator::IsDistinctFrom, ..) => (1.0 - one).max(MATCHING_SHARE),
        (Operator::Lt, Some(values), Some((value, _))) => values.narrow(f64::MIN, value),
        (Operator::LtEq, Some(values), Some((value, width))) => values.narrow(f64::MIN, value + width),
        (Operator::Gt, Some(values), Some((value, width))) => values.narrow(value + width, f64::MAX),
        (Operator::GtEq, Some(values), Some((value, _))) => values.narrow(value, f64::MAX),
        _ => UNKNOWN_SHARE,
    }
}

fn values<'a>(expression: &PhysicalExprRef, columns: &'a mut [Values]) -> Option<&'a mut Values> {
    columns.get_mut(position(expression)?)
}

/// The value as a number, and its width.
fn number(value: &ScalarValue) -> Option<(f64, f64)> {
    let kind = value.data_type();
    let width = if kind.is_integer() || kind == DataType::Date32 { 1.0 } else { 0.0 };
    let number = match kind {
        DataType::Date32 | DataType::Timestamp(..) => value.cast_to(&DataType::Int64).ok()?,
        kind if kind.is_numeric() => value.clone(),
        _ => return None,
    };
    match number.cast_to(&DataType::Float64).ok()? {
        ScalarValue::Float64(Some(number)) if number.is_finite() => Some((number, width)),
        _ => None,
    }
}
