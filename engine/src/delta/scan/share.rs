//! How many rows conditions are expected to leave, by the ranges of their columns. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::Schema;
use datafusion::common::{ScalarValue, Statistics};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};

/// For fewer rows than this share, columns are better decoded row by row than whole.
const FEW: f64 = 0.1;
/// Whole numbers that lie so far apart are taken for keys.
const WIDTH_OF_KEYS: f64 = 10_000.0;

/// Whether a condition asks for one key. `statistics` are those of the columns in `schema`.
pub(super) fn is_lookup(conditions: &[Expr], schema: &Schema, statistics: &Statistics) -> bool {
    let comparisons = conditions.iter().flat_map(split_conjunction).filter_map(comparison);
    comparisons.filter(|(_, operator, _)| *operator == Operator::Eq).any(|(column, _, _)| {
        let is_whole = schema.field_with_name(column).is_ok_and(|field| field.data_type().is_integer());
        is_whole && bounds(column, schema, statistics).is_some_and(|(least, most)| most - least >= WIDTH_OF_KEYS)
    })
}

/// Whether few rows are expected to be left. `statistics` are those of the columns in `schema`. What is no comparison of
/// a column with a constant may be true for all rows.
pub(super) fn is_small(conditions: &[Expr], schema: &Schema, statistics: &Statistics) -> bool {
    let mut ranges: BTreeMap<&str, Range> = BTreeMap::new();
    for condition in conditions.iter().flat_map(split_conjunction) {
        let Some((column, operator, constant)) = comparison(condition) else { continue };
        let Some((least, most)) = bounds(column, schema, statistics) else { continue };
        let range = ranges.entry(column).or_insert(Range { width: most - least, from: least, to: most });
        match operator {
            Operator::Gt | Operator::GtEq => range.from = range.from.max(constant),
            Operator::Lt | Operator::LtEq => range.to = range.to.min(constant),
            _ => {}
        }
    }
    ranges.values().map(Range::share).product::<f64>() < FEW
}

/// The least and the greatest value of a column.
fn bounds(column: &str, schema: &Schema, statistics: &Statistics) -> Option<(f64, f64)> {
    let found = statistics.column_statistics.get(schema.index_of(column).ok()?)?;
    Some((number(found.min_value.get_value()?)?, number(found.max_value.get_value()?)?))
}

/// What is left of the values of a column.
struct Range {
    /// Of all of them.
    width: f64,
    from: f64,
    to: f64,
}

impl Range {
    fn share(&self) -> f64 {
        if self.width > 0.0 { ((self.to - self.from) / self.width).clamp(0.0, 1.0) } else { 1.0 }
    }
}

/// The column on the left, and the constant on the right.
fn comparison(condition: &Expr) -> Option<(&str, Operator, f64)> {
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = condition else { return None };
    if !matches!(op, Operator::Eq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq) {
        return None;
    }
    match (column(left), column(right)) {
        (Some(column), None) => Some((column, *op, constant(right)?)),
        (None, Some(column)) => Some((column, op.swap()?, constant(left)?)),
        _ => None,
    }
}

fn column(expression: &Expr) -> Option<&str> {
    match expression {
        Expr::Column(column) => Some(&column.name),
        Expr::Cast(cast) => column(&cast.expr),
        _ => None,
    }
}

fn constant(expression: &Expr) -> Option<f64> {
    let Expr::Literal(value, _) = expression else { return None };
    number(value)
}

/// Only for a comparison with others of the same type: it need not be exact.
fn number(value: &ScalarValue) -> Option<f64> {
    match value {
        ScalarValue::Int32(Some(value)) | ScalarValue::Date32(Some(value)) => Some(f64::from(*value)),
        ScalarValue::Int64(Some(value)) | ScalarValue::TimestampMicrosecond(Some(value), _) => Some(*value as f64),
        ScalarValue::Float64(Some(value)) => Some(*value),
        ScalarValue::Decimal128(Some(value), _, scale) => Some(*value as f64 / 10_f64.powi(i32::from(*scale))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};
    use datafusion::common::ColumnStatistics;
    use datafusion::common::stats::Precision;
    use datafusion::logical_expr::{col, lit};

    use super::*;

    #[test]
    fn only_one_of_many_whole_numbers_is_a_key() {
        let schema = Schema::new(["id", "size"].map(|name| Field::new(name, DataType::Int64, true)).to_vec());
        let up_to = |most| ColumnStatistics {
            min_value: Precision::Inexact(ScalarValue::Int64(Some(1))),
            max_value: Precision::Inexact(ScalarValue::Int64(Some(most))),
            ..ColumnStatistics::new_unknown()
        };
        let statistics =
            Statistics { column_statistics: vec![up_to(1_000_000), up_to(50)], ..Statistics::new_unknown(&schema) };
        for (condition, expected) in [
            (col("id").eq(lit(7_i64)), true),
            (col("size").gt(lit(3_i64)).and(lit(7_i64).eq(col("id"))), true),
            (col("size").eq(lit(7_i64)), false),
            (col("id").gt(lit(7_i64)), false),
            (col("id").eq(lit(7_i64)).or(col("size").eq(lit(7_i64))), false),
        ] {
            assert_eq!(is_lookup(std::slice::from_ref(&condition), &schema, &statistics), expected, "{condition}");
        }
    }

    #[test]
    fn ranges_of_several_columns_leave_few_rows_together() {
        let schema = Schema::new(vec![
            Field::new("day", DataType::Date32, true),
            Field::new("price", DataType::Decimal128(15, 2), true),
            Field::new("name", DataType::Utf8, true),
        ]);
        let between = |least, most| ColumnStatistics {
            min_value: Precision::Inexact(least),
            max_value: Precision::Inexact(most),
            ..ColumnStatistics::new_unknown()
        };
        let price = |value| ScalarValue::Decimal128(Some(value), 15, 2);
        let day = |value| lit(ScalarValue::Date32(Some(value)));
        let statistics = Statistics {
            column_statistics: vec![
                between(ScalarValue::Date32(Some(1_000)), ScalarValue::Date32(Some(2_000))),
                between(price(0), price(10_000)),
                ColumnStatistics::new_unknown(),
            ],
            ..Statistics::new_unknown(&schema)
        };
        let year = || col("day").gt_eq(day(1_200)).and(col("day").lt(day(1_350)));
        for (conditions, expected) in [
            (vec![], false),
            (vec![year()], false),
            (vec![year(), lit(price(5_000)).gt(col("price"))], true),
            (vec![year(), col("price").gt(lit(price(1_000)))], false),
            (vec![col("day").gt(day(3_000))], true),
            (vec![col("name").gt(lit("a")), col("day").not_eq(day(1_200))], false),
        ] {
            assert_eq!(is_small(&conditions, &schema, &statistics), expected, "{conditions:?}");
        }
    }
}
