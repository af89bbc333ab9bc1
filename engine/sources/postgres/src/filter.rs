//! Columns and constants in the filters that the server applies. Pure.

use chrono::{DateTime, Datelike, Days, NaiveDate};
use datafusion::common::ScalarValue;
use lake_engine_database::filter::FilterColumn;

use super::sql;
use super::types::{Column, Wire};

impl FilterColumn for Column {
    fn name(&self) -> &str {
        &self.name
    }

    fn reference(&self) -> String {
        format!("src.{}", sql::identifier(&self.name))
    }

    /// By the expression that is selected: of a composite value, IS NULL asks about its fields.
    fn null_operand(&self) -> Option<String> {
        Some(self.expression())
    }

    fn is_boolean(&self) -> bool {
        self.wire == Wire::Bool
    }

    fn is_string(&self) -> bool {
        self.wire == Wire::Text
    }

    fn literal(&self, value: &ScalarValue) -> Option<String> {
        literal(self, value)
    }
}

/// The literal as the server must read it to mean the same.
fn literal(column: &Column, value: &ScalarValue) -> Option<String> {
    match &column.wire {
        _ if column.type_name == "time" => None,
        Wire::Bool => match value {
            ScalarValue::Boolean(Some(value)) => Some(value.to_string()),
            _ => None,
        },
        Wire::Int2 | Wire::Int4 | Wire::Int8 => match value {
            ScalarValue::Int8(Some(value)) => Some(format!("'{value}'::bigint")),
            ScalarValue::Int16(Some(value)) => Some(format!("'{value}'::bigint")),
            ScalarValue::Int32(Some(value)) => Some(format!("'{value}'::bigint")),
            ScalarValue::Int64(Some(value)) => Some(format!("'{value}'::bigint")),
            _ => None,
        },
        // Blank-padded text and enums compare by rules of their own.
        Wire::Text if matches!(column.type_name.as_str(), "text" | "varchar" | "name" | "citext") => {
            let text = value.try_as_str()??;
            (!text.contains('\0')).then(|| format!("{}::text", sql::literal(text)))
        }
        Wire::Date => match value {
            ScalarValue::Date32(Some(days)) => {
                let date = NaiveDate::from_ymd_opt(1970, 1, 1)?;
                let offset = Days::new(u64::from(days.unsigned_abs()));
                let date = if *days < 0 { date.checked_sub_days(offset) } else { date.checked_add_days(offset) }?;
                is_plain_year(date.year()).then(|| format!("'{date}'::date"))
            }
            _ => None,
        },
        Wire::Timestamp => match value {
            ScalarValue::TimestampMicrosecond(Some(micros), None) => {
                Some(format!("'{}'::timestamp", instant(*micros)?))
            }
            _ => None,
        },
        Wire::TimestampTz => match value {
            ScalarValue::TimestampMicrosecond(Some(micros), Some(_)) => {
                Some(format!("'{}+00'::timestamptz", instant(*micros)?))
            }
            _ => None,
        },
        _ => None,
    }
}

/// In UTC.
fn instant(micros: i64) -> Option<String> {
    let instant = DateTime::from_timestamp_micros(micros)?.naive_utc();
    is_plain_year(instant.year()).then(|| instant.format("%Y-%m-%d %H:%M:%S%.6f").to_string())
}

fn is_plain_year(year: i32) -> bool {
    (1..=9999).contains(&year)
}

#[cfg(test)]
mod tests {
    use datafusion::logical_expr::{col, lit, not};

    use super::*;
    use datafusion::logical_expr::Expr;
    use lake_engine_database::filter::translate;

    fn columns() -> Vec<Column> {
        let column = |name: &str, wire, type_name: &str| Column {
            name: name.to_owned(),
            wire,
            type_name: type_name.to_owned(),
            as_text: false,
            nullable: true,
        };
        vec![
            column("id", Wire::Int8, "int8"),
            column("name", Wire::Text, "text"),
            column("padded", Wire::Text, "bpchar"),
            column("day", Wire::Date, "date"),
            column("at", Wire::TimestampTz, "timestamptz"),
            column("price", Wire::Numeric { precision: 38, scale: 18 }, "numeric"),
        ]
    }

    fn sql_of(filter: &Expr) -> Option<String> {
        translate(filter, &columns())
    }

    #[test]
    fn comparisons_that_mean_the_same_are_sent() {
        assert_eq!(sql_of(&col("id").gt(lit(5_i64))).unwrap(), "src.\"id\" > '5'::bigint");
        assert_eq!(sql_of(&lit(5_i32).gt(col("id"))).unwrap(), "src.\"id\" < '5'::bigint");
        assert_eq!(sql_of(&col("name").eq(lit("it's"))).unwrap(), "src.\"name\" = 'it''s'::text");
        assert_eq!(sql_of(&col("name").is_null()).unwrap(), "src.\"name\" IS NULL");
        assert_eq!(
            sql_of(&col("id").in_list(vec![lit(1_i64), lit(2_i64)], false)).unwrap(),
            "src.\"id\" IN ('1'::bigint, '2'::bigint)"
        );
        let day = Expr::Literal(ScalarValue::Date32(Some(-1)), None);
        assert_eq!(sql_of(&col("day").lt_eq(day)).unwrap(), "src.\"day\" <= '1969-12-31'::date");
        let at = Expr::Literal(ScalarValue::TimestampMicrosecond(Some(1), Some("UTC".into())), None);
        assert_eq!(sql_of(&col("at").eq(at)).unwrap(), "src.\"at\" = '1970-01-01 00:00:00.000001+00'::timestamptz");
    }

    #[test]
    fn what_may_mean_something_else_stays_with_the_engine() {
        for filter in [
            col("name").lt(lit("m")),
            col("name").not_eq(lit("m")),
            col("padded").eq(lit("m")),
            col("price").eq(lit(1.5)),
            col("name").eq(lit("a\0b")),
            not(col("id").eq(lit(1_i64))),
            col("id").in_list(vec![lit(1_i64)], true),
            col("id").gt(lit(1.5)),
            col("other").is_null(),
        ] {
            assert_eq!(sql_of(&filter), None, "{filter}");
        }
    }

    #[test]
    fn a_conjunction_keeps_what_it_can_and_a_disjunction_needs_all() {
        let known = col("id").eq(lit(1_i64));
        let unknown = col("name").lt(lit("m"));
        assert_eq!(sql_of(&known.clone().and(unknown.clone())), sql_of(&known));
        assert_eq!(sql_of(&known.clone().or(unknown)), None);
        assert!(sql_of(&known.clone().or(known)).is_some());
    }
}
