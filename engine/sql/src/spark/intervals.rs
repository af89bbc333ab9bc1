//! Intervals with their units: `INTERVAL 1 YEAR` is one of years, and has them where it becomes a text. Pure.
//!
//! DataFusion's have no units. So those of an interval that is written in a query are found there, and stand beside it
//! where a text or a column is made of it.

use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, DataType as SqlType, Expr as Sql, FunctionArg, FunctionArgExpr, FunctionArguments, Interval,
    Spanned, UnaryOperator, Value,
};
use lake_engine_functions::interval_units::{DAY, NAMES, SECOND, Units};

use super::expressions::{arguments, cast, name, text};
use super::syntax::refused;

/// The operator between an interval and its units, which no one can write.
const WITH_UNITS: &str = "interval with units";

/// How many of a unit the next larger one has, where it is not the first one.
const BELOW: [u64; 6] = [u64::MAX, 12, u64::MAX, 24, 60, 60];

/// Writes an interval as DataFusion reads it.
///
/// # Errors
/// For one without a unit, and for a text that does not have the units that are named.
pub(super) fn respell(interval: &mut Interval) -> Result<()> {
    let place = interval.value.span();
    let Sql::Value(constant) = interval.value.as_mut() else { return Ok(()) };
    // The frame of a window takes no number.
    if let Value::Number(digits, _) = &constant.value {
        constant.value = Value::SingleQuotedString(digits.clone());
    }
    let Value::SingleQuotedString(written) = &mut constant.value else { return Ok(()) };
    *written = without_nanos(written);
    let Some(first) = &interval.leading_field else {
        if written.trim().parse::<f64>().is_ok() {
            return Err(refused(place, format!("an interval has a unit: write INTERVAL '{}' DAY", written.trim())));
        }
        return Ok(());
    };
    let Some(last) = &interval.last_field else { return Ok(()) };
    let named = format!("{first} TO {last}").to_uppercase();
    let Some(parts) = Units::read(&named).and_then(|units| apart(written, units)) else {
        let examples = "INTERVAL '1-2' YEAR TO MONTH or INTERVAL '1 02:03:04' DAY TO SECOND";
        return Err(refused(place, format!("'{written}' is no interval of {named}: write one as in {examples}")));
    };
    *written = parts;
    interval.leading_field = None;
    interval.last_field = None;
    interval.fractional_seconds_precision = None;
    Ok(())
}

/// Spark cuts a fraction to microseconds.
fn without_nanos(text: &str) -> String {
    let mut places = None;
    let is_kept = |character: &char| {
        places = if character.is_ascii_digit() {
            places.map(|places: usize| places + 1)
        } else {
            (*character == '.').then_some(0)
        };
        places.is_none_or(|places| places <= 6)
    };
    text.chars().filter(is_kept).collect()
}

/// `1 YEAR 2 MONTH` for `1-2`.
fn apart(text: &str, units: Units) -> Option<String> {
    let text = text.trim();
    let (sign, mut rest) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let mut parts = Vec::new();
    for unit in units.first..=units.last {
        let after = match unit {
            0 => '-',
            DAY => ' ',
            _ => ':',
        };
        let (digits, others) = if unit == units.last { (rest, "") } else { rest.split_once(after)? };
        let (whole, fraction) =
            if unit == SECOND { digits.split_once('.').unwrap_or((digits, "0")) } else { (digits, "0") };
        let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
        if !is_number(whole) || !is_number(fraction) {
            return None;
        }
        let count: u64 = whole.parse().ok()?;
        if unit > units.first && count >= BELOW[unit] {
            return None;
        }
        let point = if unit == SECOND { format!(".{fraction}") } else { String::new() };
        parts.push(format!("{sign}{count}{point} {}", NAMES[unit]));
        rest = others;
    }
    Some(parts.join(" "))
}

/// Writes the intervals in an expression that makes a text of them as Spark shows them.
pub(super) fn show(node: &mut Sql) {
    match node {
        Sql::Cast {
            expr,
            data_type: SqlType::String(_) | SqlType::Text | SqlType::Varchar(_) | SqlType::Char(_),
            ..
        } => {
            mark(expr);
        }
        Sql::BinaryOp { left, op: BinaryOperator::StringConcat, right } => {
            to_text(left);
            to_text(right);
        }
        Sql::Function(function) if matches!(name(function).as_str(), "concat" | "concat_ws") => {
            let FunctionArguments::List(list) = &mut function.args else { return };
            for argument in &mut list.args {
                if let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = argument {
                    to_text(value);
                }
            }
        }
        _ => {}
    }
}

/// Puts the units of an interval that is written here beside it. What is none, or may be any, stays as it is.
pub(super) fn mark(value: &mut Sql) {
    if let Some(units) = units(value) {
        mark_with(value, units);
    }
}

/// The same of a column of `VALUES`, whose rows have one type.
pub(super) fn mark_column<'a>(values: impl Iterator<Item = &'a mut Sql>) {
    let mut values: Vec<&mut Sql> = values.collect();
    let mut all = values.iter().map(|value| units(value));
    let Some(first) = all.next().flatten() else { return };
    if let Some(units) = all.try_fold(first, |units, other| units.with(other?)) {
        values.iter_mut().for_each(|value| mark_with(value, units));
    }
}

fn mark_with(value: &mut Sql, units: Units) {
    let interval = Box::new(std::mem::replace(value, Sql::Tuple(Vec::new())));
    let op = BinaryOperator::Custom(WITH_UNITS.to_owned());
    *value = Sql::BinaryOp { left: interval, op, right: Box::new(text(&units.to_string())) };
}

/// The text of an interval that is written here.
fn to_text(value: &mut Sql) {
    if units(value).is_some() {
        mark(value);
        let interval = std::mem::replace(value, Sql::Tuple(Vec::new()));
        *value = cast(interval, SqlType::String(None));
    }
}

/// Whether it is an interval whose units the text has.
pub(super) fn is_written(value: &Sql) -> bool {
    units(value).is_some()
}

fn units(value: &Sql) -> Option<Units> {
    match value {
        Sql::Nested(inner) | Sql::UnaryOp { op: UnaryOperator::Minus | UnaryOperator::Plus, expr: inner } => {
            units(inner)
        }
        Sql::BinaryOp { left, op: BinaryOperator::Plus | BinaryOperator::Minus, right } => {
            units(left)?.with(units(right)?)
        }
        Sql::Function(function) => match (name(function).as_str(), arguments(function).as_slice()) {
            ("try_add" | "try_subtract", [left, right]) => units(left)?.with(units(right)?),
            ("try_multiply" | "try_divide", [left, right]) => Some(units(left).or_else(|| units(right))?.all()),
            _ => None,
        },
        Sql::Interval(interval) => {
            if let Some(first) = &interval.leading_field {
                return match &interval.last_field {
                    Some(last) => Units::read(&format!("{first} TO {last}").to_uppercase()),
                    None => Units::named(&first.to_string()),
                };
            }
            let Sql::Value(constant) = interval.value.as_ref() else { return None };
            let Value::SingleQuotedString(written) = &constant.value else { return None };
            let is_word = |word: &&str| word.chars().all(char::is_alphabetic) && !word.eq_ignore_ascii_case("interval");
            let mut words = written.split_whitespace().filter(is_word).map(Units::named);
            let first = words.next()??;
            words.try_fold(first, |units, other| units.with(other?))
        }
        _ => None,
    }
}

/// Whether the operator puts units beside an interval.
pub(super) fn has_units(op: &BinaryOperator) -> bool {
    matches!(op, BinaryOperator::Custom(name) if name == WITH_UNITS)
}

/// The interval as an expression that carries its units and has the name that it has without them.
pub(super) fn marked(interval: Expr, units: &Expr) -> Expr {
    let Expr::Literal(units, _) = units else { return interval };
    let Some(units) = units.try_as_str().flatten().and_then(Units::read) else { return interval };
    let name = interval.schema_name().to_string();
    interval.alias_with_metadata(name, Some(units.metadata()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_of_several_units_is_taken_apart() {
        for (units, text, parts) in [
            ("YEAR TO MONTH", "-1-2", Some("-1 YEAR -2 MONTH")),
            ("DAY TO SECOND", "1 2:03:04.5", Some("1 DAY 2 HOUR 3 MINUTE 4.5 SECOND")),
            ("HOUR TO MINUTE", "15:40", Some("15 HOUR 40 MINUTE")),
            ("YEAR TO MONTH", "1-12", None),
            ("DAY TO HOUR", "20 15:40", None),
            ("HOUR TO SECOND", "15:40", None),
        ] {
            assert_eq!(apart(text, Units::read(units).unwrap()).as_deref(), parts, "{text}");
        }
    }
}
