//! Filters in the server's SQL. Pure.
//!
//! Most columns have a collation that ignores case. Spark leaves filters to the server, so there `name = 'ann'` also finds `Ann`,
//! and programs rely on it. A job's SQL means the same for every source, so its filters are applied again here.

use arrow::array::timezone::Tz;
use arrow::datatypes::Date32Type;
use chrono::{DateTime, Datelike as _};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::{InList, Like, ScalarFunction};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, TableProviderFilterPushDown};
use lake_engine_base::Result;
use lake_engine_database::filter::{self, FilterColumn, named};

use crate::decode::Calendar;
use crate::literal;
use crate::options::{ZeroDates, parse_zone};
use crate::types::{Column, Kind, Typing};

/// The columns of a relation, for its filters.
#[derive(Debug)]
pub(crate) struct Filters {
    operands: Vec<Operand>,
    is_job: bool,
}

#[derive(Debug)]
struct Operand {
    column: Column,
    zone: Tz,
    is_job: bool,
    /// The server sees zero dates, and the job something else.
    is_converted: bool,
}

impl Filters {
    pub(crate) fn new(columns: &[Column], typing: &Typing, calendar: &Calendar) -> Result<Self> {
        let (zone, is_job) = (parse_zone(&calendar.zone)?, *typing == Typing::Job);
        let converts = is_job && calendar.zero_dates != ZeroDates::Error;
        let operand = |column: &Column| {
            let is_converted = converts && matches!(column.kind, Kind::Date | Kind::Timestamp { .. });
            Operand { column: column.clone(), zone, is_job, is_converted }
        };
        Ok(Self { operands: columns.iter().map(operand).collect(), is_job })
    }

    /// The condition for the server, and whether it alone decides.
    pub(crate) fn translate(&self, condition: &Expr) -> Option<(String, TableProviderFilterPushDown)> {
        match self.exact(condition).filter(|_| !self.is_job) {
            Some(sql) => Some((sql, TableProviderFilterPushDown::Exact)),
            None => Some((filter::translate(condition, &self.operands)?, TableProviderFilterPushDown::Inexact)),
        }
    }

    /// The conditions that Spark hands to a database.
    fn exact(&self, condition: &Expr) -> Option<String> {
        match condition {
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
                Some(format!("({} {op} {})", self.exact(left)?, self.exact(right)?))
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
                self.compare(left, *op, right).or_else(|| self.compare(right, op.swap()?, left))
            }
            Expr::Not(inner) => Some(format!("(NOT ({}))", self.exact(inner)?)),
            Expr::InList(InList { expr, list, negated }) if !list.is_empty() => {
                let operand = named(expr, &self.operands)?;
                let values = list.iter().map(|item| operand.literal(item.as_literal()?)).collect::<Option<Vec<_>>>()?;
                Some(format!(
                    "{} {} ({})",
                    operand.reference(),
                    if *negated { "NOT IN" } else { "IN" },
                    values.join(", ")
                ))
            }
            Expr::Like(Like { negated, expr, pattern, escape_char: None | Some('\\'), case_insensitive: false }) => {
                let sql = self.like(expr, &like_pattern(string(pattern)?)?)?;
                Some(if *negated { format!("(NOT ({sql}))") } else { sql })
            }
            Expr::ScalarFunction(ScalarFunction { func, args }) if let [text, part] = args.as_slice() => {
                let part = escape(string(part)?);
                match func.name().trim_start_matches("spark_") {
                    "starts_with" | "startswith" => self.like(text, &format!("{part}%")),
                    "ends_with" | "endswith" => self.like(text, &format!("%{part}")),
                    "contains" => self.like(text, &format!("%{part}%")),
                    _ => None,
                }
            }
            Expr::IsNull(_) | Expr::IsNotNull(_) | Expr::Column(_) | Expr::Between(_) => {
                filter::translate(condition, &self.operands)
            }
            _ => None,
        }
    }

    fn compare(&self, column: &Expr, operator: Operator, constant: &Expr) -> Option<String> {
        let operand = named(column, &self.operands)?;
        let (column, constant) = (operand.reference(), operand.literal(constant.as_literal()?)?);
        match operator {
            Operator::Eq | Operator::NotEq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq => {
                Some(format!("{column} {operator} {constant}"))
            }
            Operator::IsNotDistinctFrom => Some(format!("{column} <=> {constant}")),
            Operator::IsDistinctFrom => Some(format!("(NOT ({column} <=> {constant}))")),
            _ => None,
        }
    }

    fn like(&self, column: &Expr, pattern: &str) -> Option<String> {
        let operand = named(column, &self.operands)
            .filter(|operand| operand.is_string() && operand.column.is_comparable && !operand.is_padded())?;
        Some(format!("{} LIKE {} ESCAPE '!'", operand.reference(), literal(pattern)))
    }
}

impl Operand {
    const fn is_padded(&self) -> bool {
        matches!(self.column.kind, Kind::String { padded_to: 1.. })
    }
}

impl FilterColumn for Operand {
    fn name(&self) -> &str {
        &self.column.name
    }

    /// Spark compares `char(n)` itself: by its bytes, and without the padding.
    fn reference(&self) -> String {
        let column = self.column.reference();
        if self.is_padded() { format!("CONVERT({column} USING utf8mb4) COLLATE utf8mb4_bin") } else { column }
    }

    fn null_operand(&self) -> Option<String> {
        (!self.is_converted).then(|| self.reference())
    }

    fn is_boolean(&self) -> bool {
        matches!(self.column.kind, Kind::Boolean | Kind::Bit)
    }

    fn is_string(&self) -> bool {
        matches!(self.column.kind, Kind::String { .. })
    }

    fn literal(&self, value: &ScalarValue) -> Option<String> {
        if !self.column.is_comparable || self.is_converted || value.is_null() {
            return None;
        }
        let is_plain_year = |year: i32| (1..=9999).contains(&year);
        match (self.column.kind, value) {
            (Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64, _) if value.data_type().is_integer() => {
                Some(value.to_string())
            }
            (Kind::Decimal { .. }, ScalarValue::Decimal128(Some(number), _, scale @ 0..)) => {
                Some(crate::encode::decimal(*number, scale.unsigned_abs()))
            }
            // The server refuses to compare a column with characters that its character set lacks.
            (Kind::String { .. }, _) => value.try_as_str()?.filter(|text| !self.is_job || text.is_ascii()).map(literal),
            (Kind::Date, ScalarValue::Date32(Some(days))) => {
                let date = Date32Type::to_naive_date_opt(*days).filter(|date| is_plain_year(date.year()))?;
                Some(format!("'{date}'"))
            }
            (Kind::Timestamp { .. }, ScalarValue::TimestampMicrosecond(Some(micros), _)) => {
                let local = DateTime::from_timestamp_micros(*micros)?.with_timezone(&self.zone).naive_local();
                is_plain_year(local.year()).then(|| format!("'{local}'"))
            }
            _ => None,
        }
    }
}

fn string(constant: &Expr) -> Option<&str> {
    constant.as_literal()?.try_as_str()?
}

/// A pattern that asks for a beginning, an end or a part, with `!` as its escape. Spark evaluates the others itself.
fn like_pattern(pattern: &str) -> Option<String> {
    let (mut converted, mut characters) = (String::new(), pattern.chars().peekable());
    while let Some(character) = characters.next() {
        match character {
            '%' if converted.is_empty() || characters.peek().is_none() => converted.push('%'),
            '%' | '_' => return None,
            '\\' => converted.push_str(&escape(&characters.next()?.to_string())),
            plain => converted.push_str(&escape(&plain.to_string())),
        }
    }
    Some(converted)
}

fn escape(text: &str) -> String {
    text.replace('!', "!!").replace('%', "!%").replace('_', "!_")
}
