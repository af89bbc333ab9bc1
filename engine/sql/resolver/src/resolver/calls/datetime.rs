//! Functions of dates and timestamps that stand for other ones, and the fields of `extract`. Pure.

use arrow::datatypes::{DataType, IntervalUnit};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_functions::{timestamp, wall_clock};
use lake_syntax::NodeId;

use crate::resolver::expressions::OnError;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn datetime_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let mut leading = Vec::new();
        let function = match (name, arguments) {
            ("now" | "current_timestamp", []) => return self.current_timestamp(at).map(Some),
            ("localtimestamp", []) => {
                let now = self.current_timestamp(at)?;
                return self.cast(at, now, &wall_clock()).map(Some);
            }
            ("extract" | "date_part" | "datepart", [field, value]) => {
                return self.date_part(at, field, value.clone()).map(Some);
            }
            ("unix_timestamp", []) => {
                leading.push(self.current_timestamp(at)?);
                "unix_seconds"
            }
            ("convert_timezone", [_, _]) => {
                leading.push(lit(self.dialect.time_zone.to_string()));
                name
            }
            ("date_format" | "to_char" | "to_varchar", [time, pattern])
                if matches!(self.data_type(time)?, DataType::Time64(_)) =>
            {
                let written = self.constant_argument(at, "the pattern of a time", pattern)?.to_string();
                if written
                    .split('\'')
                    .step_by(2)
                    .flat_map(str::chars)
                    .any(|letter| letter.is_ascii_alphabetic() && !"ahHkKmsS".contains(letter))
                {
                    return Err(self.error(
                        at,
                        "INVALID_PARAMETER_VALUE.PATTERN",
                        format!("the pattern '{written}' has a field that a time of day lacks"),
                    ));
                }
                let on_a_day =
                    self.scalar_call(at, "timestamp_at", vec![lit(ScalarValue::Date32(Some(1))), time.clone()])?;
                return self.scalar_call(at, "date_format", vec![on_a_day, pattern.clone()]).map(Some);
            }
            ("timestamp_seconds", [value]) if !self.dialect.is_lenient && self.data_type(value)?.is_decimal() => {
                "timestamp_seconds_exact"
            }
            ("curdate", []) => "current_date",
            ("time_bucket", [size, time, origin @ ..])
                if &*self.dialect.time_zone != "UTC" && origin.len() < 2 && self.data_type(time)? == timestamp() =>
            {
                let size = self.cast(at, size.clone(), &DataType::Interval(IntervalUnit::MonthDayNano))?;
                let origin = origin.first().cloned().unwrap_or(lit(ScalarValue::Date32(Some(0))));
                return self.scalar_call(at, "zoned_bucket", vec![size, time.clone(), origin]).map(Some);
            }
            ("time_bucket" | "date_bin", [size, others @ ..]) => {
                let size = self.cast(at, size.clone(), &DataType::Interval(IntervalUnit::MonthDayNano))?;
                return self
                    .scalar_call(at, "date_bin", std::iter::once(size).chain(others.iter().cloned()).collect())
                    .map(Some);
            }
            ("to_timestamp" | "to_timestamp_ltz", [value])
                if !self.dialect.is_lenient && self.data_type(value)?.is_numeric() =>
            {
                return self.cast_function(at, value.clone(), &timestamp()).map(Some);
            }
            // Beside a pattern, Spark takes a time without a zone for one in UTC.
            ("to_date", [time, _]) if !self.dialect.is_lenient && self.data_type(time)? == wall_clock() => {
                leading.push(self.scalar_call(at, "to_timestamp", arguments.to_vec())?);
                return self.scalar_call(at, "to_date", leading).map(Some);
            }
            ("to_timestamp" | "to_timestamp_ltz" | "try_to_timestamp", [value])
                if self.data_type(value)?.is_numeric() =>
            {
                "timestamp_seconds"
            }
            ("try_to_timestamp", [value]) if self.data_type(value)?.is_string() => {
                leading.push(self.strict_timestamp_string(value.clone(), OnError::Null)?);
                return self.scalar_call(at, "try_to_timestamp", leading).map(Some);
            }
            ("make_timestamp" | "make_timestamp_ltz" | "try_make_timestamp" | "try_make_timestamp_ltz", _) => {
                match arguments {
                    [date] if !self.data_type(date)?.is_numeric() => "to_timestamp",
                    [_, _] | [_, _, _] => "timestamp_at",
                    _ => return Ok(None),
                }
            }
            ("make_timestamp_ntz" | "try_make_timestamp_ntz", [_, _]) => "timestamp_ntz_at",
            _ => return Ok(None),
        };
        leading.extend_from_slice(arguments);
        self.scalar_function(at, function, leading).map(Some)
    }

    fn current_timestamp(&mut self, at: NodeId) -> Result<Expr> {
        let now = self.scalar_call(at, "now", Vec::new())?;
        Ok(cast(now, timestamp()))
    }

    fn date_part(&mut self, at: NodeId, field: &Expr, value: Expr) -> Result<Expr> {
        let field = self.constant_argument(at, "the part of a time", field)?;
        if field.is_null() {
            return Ok(lit(ScalarValue::Float64(None)));
        }
        let function = match field.to_string().to_lowercase().as_str() {
            "year" | "y" | "years" | "yr" | "yrs" => "year",
            "yearofweek" => "yearofweek",
            "quarter" | "qtr" => "quarter",
            "month" | "mon" | "mons" | "months" => "month",
            "week" | "w" | "weeks" => "weekofyear",
            "day" | "d" | "days" => "day",
            "doy" => "dayofyear",
            "dayofweek" | "dow" => "dayofweek",
            "dayofweek_iso" | "dow_iso" => "weekday",
            "hour" | "h" | "hours" | "hr" | "hrs" => "hour",
            "minute" | "m" | "min" | "mins" | "minutes" => "minute",
            "second" | "s" | "sec" | "seconds" | "secs" => "second",
            other => {
                let message =
                    format!("'{other}' is no part that can be taken of a time: write year to minute, or second(…)");
                return Err(self.error(at, "INVALID_EXTRACT_FIELD", message));
            }
        };
        match function {
            "yearofweek" if self.data_type(&value)?.is_string() => {
                let date = self.cast(at, value, &DataType::Date32)?;
                self.scalar_function(at, "date_part", vec![lit(function), date])
            }
            // Seconds have their fraction, which `second(time)` leaves out.
            "second" | "yearofweek" => self.scalar_function(at, "date_part", vec![lit(function), value]),
            // Monday is the first day, and the function counts from 0.
            "weekday" => Ok(self.scalar_function(at, function, vec![value])? + lit(1_i32)),
            _ => self.scalar_function(at, function, vec![value]),
        }
    }
}
