//! How Spark reads a database through PostgreSQL's JDBC driver, where that differs from a source of a job. Pure.

use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use lake_engine_base::Result;
use lake_engine_database::filter;
use serde::{Deserialize, Serialize};
use tokio_postgres::types::Type;

use super::sql;
use super::types::{self, Column, Wire};

/// What the driver takes from its JVM and its options.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JdbcSettings {
    /// That of the JVM, in Java's spelling. The server reads times without a zone in it.
    pub time_zone: String,
    /// The option `preferTimestampNTZ`.
    pub prefers_timestamp_ntz: bool,
    /// The option `stringtype = unspecified`: the server reads a string as the type of its column.
    pub has_untyped_strings: bool,
}

impl JdbcSettings {
    /// The statement that gives a transaction the zone.
    pub fn set_time_zone(&self) -> String {
        let zone = self.time_zone.as_str();
        let offset = ["GMT", "UTC"].iter().find_map(|prefix| zone.strip_prefix(prefix)).unwrap_or(zone);
        if !offset.starts_with(['+', '-']) {
            return format!("SET LOCAL TIME ZONE {}", sql::literal(zone));
        }
        // As a name, PostgreSQL would take an offset with the sign of POSIX, which is the opposite one.
        let offset = if offset.contains(':') { offset.to_owned() } else { format!("{offset}:00") };
        format!("SET LOCAL TIME ZONE INTERVAL {} HOUR TO MINUTE", sql::literal(&offset))
    }

    /// As [`types::column`], with Spark's types.
    pub(super) fn column(&self, name: &str, found: &Type, modifier: i32, nullable: bool) -> Result<Column> {
        if *found == Type::MONEY {
            return Ok(Column { as_text: true, ..types::column(name, &Type::TEXT, -1, nullable)? });
        }
        let column = types::column(name, found, modifier, nullable)?;
        let timestamp = if self.prefers_timestamp_ntz { Wire::Timestamp } else { Wire::TimestampTz };
        Ok(match found.name() {
            "timestamp" | "time" => Column { wire: timestamp, ..column },
            "_timestamp" => Column { wire: Wire::List(Box::new(timestamp)), ..column },
            _ => column,
        })
    }
}

/// A filter on `char(n)` as a condition that the server alone decides, because it ignores the padding and the engine does not.
pub(super) fn padded_filter(filter: &Expr, columns: &[Column]) -> Option<String> {
    let has_padding = filter.column_refs().iter().any(|name| is_padded(filter::column(name, columns)));
    if has_padding { exact(filter, columns) } else { None }
}

fn exact(condition: &Expr, columns: &[Column]) -> Option<String> {
    use Operator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
    let padded = |operand: &Expr| filter::named(operand, columns).filter(|column| is_padded(Some(column)));
    match condition {
        Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
            Some(format!("({} {op} {})", exact(left, columns)?, exact(right, columns)?))
        }
        Expr::BinaryExpr(BinaryExpr { left, op: op @ (Eq | NotEq | Lt | LtEq | Gt | GtEq), right })
            if let Some(column) = padded(left) =>
        {
            Some(format!("{} {op} {}", column.expression(), string(right)?))
        }
        Expr::InList(InList { expr, list, negated }) if let Some(column) = padded(expr) => {
            let values = list.iter().map(string).collect::<Option<Vec<_>>>()?.join(", ");
            Some(format!("{} {} ({values})", column.expression(), if *negated { "NOT IN" } else { "IN" }))
        }
        Expr::BinaryExpr(_) | Expr::InList(_) | Expr::IsNull(_) | Expr::IsNotNull(_) => {
            filter::translate(condition, columns)
        }
        _ => None,
    }
}

fn is_padded(column: Option<&Column>) -> bool {
    column.is_some_and(|column| column.type_name == "bpchar")
}

fn string(operand: &Expr) -> Option<String> {
    operand.as_literal()?.try_as_str()?.filter(|text| !text.contains('\0')).map(sql::literal)
}
