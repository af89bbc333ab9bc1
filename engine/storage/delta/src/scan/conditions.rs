//! Divides a scan's predicate into ranges, which skip blocks, and conditions on their rows. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{
    BinaryExpr, CastExpr, Column, DynamicFilterPhysicalExpr, InListExpr, IsNotNullExpr, IsNullExpr, LikeExpr, Literal,
    NotExpr,
};
use datafusion::physical_expr::utils::{collect_columns, conjunction, split_conjunction};
use lake_engine_optimizer::comparisons::is_comparison;
use lake_engine_parquet::selection::RowCondition;

use crate::schema::widening::is_widening;

/// The least and the greatest value that a wanted row may have, by the place of a column among those that are read.
pub(super) type Ranges = BTreeMap<usize, (i128, i128)>;

/// A filter that only the scan applies. It may be a row policy.
#[derive(Debug, Clone)]
pub(super) struct ExactFilter {
    /// It cannot fail. Its columns have the names of the files, and the positions of the scan's output.
    pub(super) predicate: Arc<dyn PhysicalExpr>,
    /// The positions that are read above it; `None` for all.
    pub(super) output: Option<Arc<[usize]>>,
}

/// The ranges of a predicate, with what its dynamic filters know by now.
pub(super) fn ranges(predicate: Option<&Arc<dyn PhysicalExpr>>, columns: &Schema) -> Ranges {
    let mut ranges = Ranges::new();
    for part in predicate.map(split_conjunction).unwrap_or_default() {
        let current = part.downcast_ref::<DynamicFilterPhysicalExpr>().and_then(|filter| filter.current().ok());
        for part in split_conjunction(current.as_ref().unwrap_or(part)) {
            if let Some(range) = compared(part, columns).or_else(|| listed(part, columns)) {
                narrow(&mut ranges, range);
            }
        }
    }
    ranges
}

/// The conditions for these parts of a conjunction, none of which can fail: the cheap ones, and the others.
pub(super) fn row_conditions(parts: Vec<&Arc<dyn PhysicalExpr>>, columns: &Schema) -> Result<[Vec<RowCondition>; 2]> {
    let (mut ranges, mut comparisons) = (Ranges::new(), BTreeMap::<usize, Vec<_>>::new());
    let (mut cheap, mut costly) = (Vec::new(), Vec::new());
    for part in parts {
        if let Some(range) = compared(part, columns) {
            narrow(&mut ranges, range);
            comparisons.entry(range.0).or_default().push(part.clone());
        } else if collect_columns(part).len() == 1 && !part.is::<LikeExpr>() {
            cheap.push(RowCondition::new(part.clone(), columns)?);
        } else {
            costly.push(RowCondition::new(part.clone(), columns)?);
        }
    }
    for ((least, most), parts) in ranges.into_values().zip(comparisons.into_values()) {
        cheap.insert(0, RowCondition::new(conjunction(parts), columns)?.with_range(least, most));
    }
    Ok([cheap, costly])
}

/// The place of a column, and its least and greatest wanted value.
type Range = (usize, i128, i128);

fn narrow(ranges: &mut Ranges, (place, least, most): Range) {
    let known = ranges.entry(place).or_insert((least, most));
    *known = (known.0.max(least), known.1.min(most));
}

/// The range for which a comparison of a column with a constant is true.
fn compared(condition: &Arc<dyn PhysicalExpr>, columns: &Schema) -> Option<Range> {
    let binary = condition.downcast_ref::<BinaryExpr>()?;
    let (operator, (place, value)) = match operands(binary.left(), binary.right(), columns) {
        Some(found) => (*binary.op(), found),
        None => (binary.op().swap()?, operands(binary.right(), binary.left(), columns)?),
    };
    match operator {
        Operator::Eq => Some((place, value, value)),
        Operator::Lt => Some((place, i128::MIN, value.checked_sub(1)?)),
        Operator::LtEq => Some((place, i128::MIN, value)),
        Operator::Gt => Some((place, value.checked_add(1)?, i128::MAX)),
        Operator::GtEq => Some((place, value, i128::MAX)),
        _ => None,
    }
}

/// The range around the constants of `IN`.
fn listed(condition: &Arc<dyn PhysicalExpr>, columns: &Schema) -> Option<Range> {
    let list = condition.downcast_ref::<InListExpr>().filter(|list| !list.negated())?;
    let found: Vec<(usize, i128)> =
        list.list().iter().map(|value| operands(list.expr(), value, columns)).collect::<Option<_>>()?;
    let (least, most) = (found.iter().min()?, found.iter().max()?);
    Some((least.0, least.1, most.1))
}

/// The place of a column, and the whole number that Arrow stores for a constant of the very same type.
fn operands(
    column: &Arc<dyn PhysicalExpr>,
    constant: &Arc<dyn PhysicalExpr>,
    columns: &Schema,
) -> Option<(usize, i128)> {
    let (place, field) = columns.fields().find(column.downcast_ref::<Column>()?.name())?;
    let value = constant.downcast_ref::<Literal>()?.value();
    let whole = match value {
        ScalarValue::Int8(Some(value)) => i128::from(*value),
        ScalarValue::Int16(Some(value)) => i128::from(*value),
        ScalarValue::Int32(Some(value)) | ScalarValue::Date32(Some(value)) => i128::from(*value),
        ScalarValue::Int64(Some(value)) | ScalarValue::TimestampMicrosecond(Some(value), _) => i128::from(*value),
        ScalarValue::Decimal128(Some(value), _, _) => *value,
        _ => return None,
    };
    (value.data_type() == *field.data_type()).then_some((place, whole))
}

/// Whether it can neither fail nor depend on chance.
pub(super) fn cannot_fail(part: &Arc<dyn PhysicalExpr>, columns: &Schema) -> bool {
    if let Some(cast) = part.downcast_ref::<CastExpr>() {
        // Numbers are widened to be compared with those of another type. A far date would not fit into a time.
        let found = cast.expr().downcast_ref::<Column>().and_then(|column| columns.fields().find(column.name()));
        let from = found.map(|(_, field)| field.data_type());
        return from.is_some_and(|from| from.is_numeric() && is_widening(from, cast.cast_type()));
    }
    let is_plain = match part.downcast_ref::<BinaryExpr>() {
        Some(binary) => is_comparison(*binary.op()) || matches!(binary.op(), Operator::And | Operator::Or),
        None => {
            let is_test = part.is::<NotExpr>() || part.is::<IsNullExpr>() || part.is::<IsNotNullExpr>();
            is_test || part.is::<Column>() || part.is::<Literal>() || part.is::<LikeExpr>() || part.is::<InListExpr>()
        }
    };
    is_plain && part.children().into_iter().all(|child| cannot_fail(child, columns))
}
