//! Whether conditions look up one key, by the ranges of their columns. Pure.

use arrow::datatypes::Schema;
use datafusion::common::{ScalarValue, Statistics};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};

/// Whole numbers that lie so far apart are taken for keys.
const WIDTH_OF_KEYS: f64 = 10_000.0;

/// Whether a condition asks for one key. `statistics` are those of the columns in `schema`.
pub(super) fn is_lookup(conditions: &[Expr], schema: &Schema, statistics: &Statistics) -> bool {
    let mut columns = conditions.iter().flat_map(split_conjunction).filter_map(compared_column);
    columns.any(|column| {
        let is_whole = schema.field_with_name(column).is_ok_and(|field| field.data_type().is_integer());
        is_whole && bounds(column, schema, statistics).is_some_and(|(least, most)| most - least >= WIDTH_OF_KEYS)
    })
}

/// The least and the greatest value of a column.
fn bounds(column: &str, schema: &Schema, statistics: &Statistics) -> Option<(f64, f64)> {
    let found = statistics.column_statistics.get(schema.index_of(column).ok()?)?;
    Some((number(found.min_value.get_value()?)?, number(found.max_value.get_value()?)?))
}

/// The column of `column = constant` or `constant = column`.
fn compared_column(condition: &Expr) -> Option<&str> {
    let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = condition else { return None };
    match (column(left), column(right)) {
        (Some(column), None) => constant(right).map(|_| column),
        (None, Some(column)) => constant(left).map(|_| column),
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
}
