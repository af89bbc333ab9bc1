//! `extract(year FROM day)` and `date_part('year', day)` as calls of the functions for each part. Pure.

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::{BinaryOperator, Expr as Sql};
use datafusion::sql::sqlparser::tokenizer::Span as Place;

use super::expressions::{call, number, operation, text};
use super::syntax::refused;

/// Names of parts, each with the function that gives it.
const PARTS: [(&str, &[&str]); 10] = [
    ("year", &["year", "y", "years", "yr", "yrs"]),
    ("quarter", &["quarter", "qtr"]),
    ("month", &["month", "mon", "mons", "months"]),
    ("weekofyear", &["week", "w", "weeks"]),
    ("day", &["day", "d", "days"]),
    ("dayofyear", &["doy"]),
    ("dayofweek", &["dayofweek", "dow"]),
    ("weekday", &["dayofweek_iso", "dow_iso"]),
    ("hour", &["hour", "h", "hours", "hr", "hrs"]),
    ("minute", &["minute", "m", "min", "mins", "minutes"]),
];

const SECONDS: [&str; 5] = ["second", "s", "sec", "seconds", "secs"];

/// The part of `time` that has this name.
///
/// # Errors
/// For parts that have no function.
pub(super) fn part(name: &str, time: Sql, place: Place) -> Result<Sql> {
    let name = name.to_lowercase();
    match PARTS.iter().find(|(_, names)| names.contains(&name.as_str())) {
        // Monday is the first day, and the function counts from 0.
        Some(("weekday", _)) => Ok(operation(call("weekday", vec![time]), BinaryOperator::Plus, number("1"))),
        Some((function, _)) => Ok(call(function, vec![time])),
        // With their fraction, which `second(time)` leaves out.
        None if SECONDS.contains(&name.as_str()) => Ok(call("date_part", vec![text("second"), time])),
        None if name == "yearofweek" => Ok(call("date_part", vec![text("yearofweek"), time])),
        None => {
            let message =
                format!("'{name}' is no part that can be taken of a time: write year to minute, or second({time})");
            Err(refused(place, message))
        }
    }
}
