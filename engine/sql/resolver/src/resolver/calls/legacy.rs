//! Scalar functions without ANSI mode, where NULL stands for an error. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_functions::{DEFAULT_PATTERN, has_zone_without_seconds, is_time, timestamp, wall_clock};
use lake_syntax::NodeId;

use super::arguments::string_literal;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// Casts the strings that a function would read itself, and fail on.
    pub(super) fn cast_legacy_strings(&mut self, at: NodeId, function: &str, arguments: &mut [Expr]) -> Result<()> {
        let count = arguments.len();
        for (index, argument) in arguments.iter_mut().enumerate() {
            let Some(wanted) = temporal_argument(function, index, count) else { continue };
            let is_valid = |string: &str| is_time(string) && !has_zone_without_seconds(string);
            if !self.data_type(argument)?.is_string() || string_literal(argument).is_some_and(is_valid) {
                continue;
            }
            if matches!(function, "hour" | "minute" | "second") {
                *argument = self.scalar_call(at, "legacy_with_date", vec![std::mem::take(argument)])?;
            }
            *argument = self.cast(at, std::mem::take(argument), &wanted)?;
        }
        Ok(())
    }

    /// What stands for a call that may fail in ANSI mode. It has the same type.
    pub(super) fn legacy_call(&mut self, at: NodeId, function: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let Some(first) = arguments.first() else { return Ok(None) };
        let first_type = self.data_type(first)?;
        let mut call = |name: &str, arguments: &[Expr]| self.scalar_call(at, name, arguments.to_vec());
        let result = match (function, arguments) {
            ("get_item", _) => call("get", arguments),
            ("element_at" | "make_interval" | "make_timestamp" | "make_timestamp_ntz" | "parse_url", _)
            | ("to_date" | "to_timestamp", [_, _]) => call(&format!("try_{function}"), arguments),
            ("ceil" | "conv" | "elt" | "floor" | "next_day" | "pmod", _) => {
                call(&format!("legacy_{function}"), arguments)
            }
            ("abs" | "negative", _) if first_type.is_signed_integer() => call(&format!("legacy_{function}"), arguments),
            ("size", _) => {
                let size = call("array_size", arguments)?;
                call("nvl", &[size, lit(-1_i32)])
            }
            ("to_timestamp_ntz", [_, _]) if first_type.is_string() => call("legacy_to_timestamp_ntz", arguments),
            ("unix_timestamp", _) if first_type.is_string() => {
                let pattern = arguments.get(1).cloned().unwrap_or_else(|| lit(DEFAULT_PATTERN));
                let parsed = call("try_to_timestamp", &[first.clone(), pattern])?;
                call(function, &[parsed])
            }
            ("make_date", _) => {
                let parts: Vec<Expr> =
                    arguments.iter().cloned().chain([lit(0_i32), lit(0_i32), lit(0.0_f64)]).collect();
                let midnight = call("try_make_timestamp_ntz", &parts)?;
                call("to_date", &[midnight])
            }
            ("round" | "bround", [_, scale @ Expr::Literal(ScalarValue::Int32(Some(..0)), _)])
                if first_type.is_signed_integer() =>
            {
                let exact = call(function, &[cast(first.clone(), DataType::Decimal128(20, 0)), scale.clone()])?;
                self.cast(at, exact, &first_type)
            }
            _ => return Ok(None),
        };
        result.map(Some)
    }
}

/// The type that a function itself reads from a string, at one of `count` arguments.
fn temporal_argument(name: &str, at: usize, count: usize) -> Option<DataType> {
    Some(match (name, at) {
        ("to_date", 0) if count == 1 => DataType::Date32,
        ("to_timestamp", 0) if count == 1 => timestamp(),
        ("to_timestamp_ntz", 0) if count == 1 => wall_clock(),
        ("convert_timezone", 2) => wall_clock(),
        ("year" | "quarter" | "month" | "monthname" | "weekofyear" | "unix_date", 0)
        | ("day" | "dayname" | "dayofweek" | "dayofyear" | "weekday", 0)
        | ("add_months" | "date_add" | "date_sub" | "last_day" | "next_day" | "trunc", 0)
        | ("timestamp_at" | "timestamp_ntz_at", 0)
        | ("datediff", 0 | 1) => DataType::Date32,
        ("hour" | "minute" | "second" | "date_format" | "from_utc_timestamp" | "to_utc_timestamp", 0)
        | ("unix_micros" | "unix_millis" | "unix_seconds" | "session_window" | "window", 0)
        | ("months_between", 0 | 1)
        | ("date_part" | "date_trunc", 1)
        | ("timestampdiff", 1 | 2)
        | ("timestampadd", 2) => timestamp(),
        _ => return None,
    })
}
