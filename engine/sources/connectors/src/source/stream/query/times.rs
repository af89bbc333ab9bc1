//! How far from each other rows of one group may be, where a query groups by time. Pure.

use datafusion::logical_expr::Expr;
use lake_engine_sql::spark;

/// Clocks may be set back within a group.
const HOUR: i64 = 3_600_000_000;
const DAY: i64 = 24 * HOUR;

/// The column of times that rows are grouped by, and more than the longest time between two of them in one group, in
/// microseconds. `None` for groups of which this is not known.
pub(super) fn reach(group: &Expr) -> Option<(&str, i64)> {
    let Expr::ScalarFunction(call) = group else { return column(group).map(|name| (name, 0)) };
    let (time, length) = match (call.name(), call.args.as_slice()) {
        (spark::WINDOW, [time, length, ..]) => (time, lake_engine_functions::length_of_time(text(length)?)?),
        ("date_trunc" | "spark_date_trunc", [unit, time]) => (time, longest(text(unit)?)?),
        _ => return None,
    };
    Some((column(time)?, length.saturating_add(HOUR)))
}

fn column(expression: &Expr) -> Option<&str> {
    if let Expr::Column(column) = expression { Some(&column.name) } else { None }
}

fn text(expression: &Expr) -> Option<&str> {
    if let Expr::Literal(value, _) = expression { value.try_as_str().flatten() } else { None }
}

fn longest(unit: &str) -> Option<i64> {
    Some(match unit.to_lowercase().as_str() {
        "microsecond" | "millisecond" | "second" | "minute" | "hour" => HOUR,
        "day" | "dd" => DAY,
        "week" => 7 * DAY,
        "month" | "mon" | "mm" => 31 * DAY,
        "quarter" => 92 * DAY,
        "year" | "yyyy" | "yy" => 366 * DAY,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use datafusion::functions::datetime::expr_fn::date_trunc;
    use datafusion::logical_expr::{col, lit};

    use super::*;

    #[test]
    fn rows_of_one_group_are_as_near_as_its_unit_is_long() {
        assert_eq!(reach(&col("at")), Some(("at", 0)));
        assert_eq!(reach(&date_trunc(lit("minute"), col("at"))), Some(("at", 2 * HOUR)));
        assert_eq!(reach(&date_trunc(lit("Month"), col("at"))), Some(("at", 31 * DAY + HOUR)));
        for unknown in [date_trunc(lit("era"), col("at")), date_trunc(col("unit"), col("at")), col("at") + lit(1)] {
            assert_eq!(reach(&unknown), None, "{unknown}");
        }
    }
}
