//! PostgreSQL's patterns of `to_char`, such as `YYYY-MM-DD`, as the engine takes them. Pure.
//!
//! The engine knows only fields with `%` and copies all other letters, so it would answer with the pattern itself.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Statement, Value, ValueWithSpan,
};
use lake_gateway_base::problem::Problem;
use lake_job::walk::each_expression_mut;

use super::rewrite::function_name;

/// Fields that are numbers, in upper or lower case. A field stands before those that it begins with.
const NUMBERS: [(&str, &str); 21] = [
    ("YYYY", "%Y"),
    ("YY", "%y"),
    ("IYYY", "%G"),
    ("IW", "%V"),
    ("Q", "%q"),
    ("MM", "%m"),
    ("DDD", "%j"),
    ("DD", "%d"),
    ("HH24", "%H"),
    ("HH12", "%I"),
    ("HH", "%I"),
    ("MI", "%M"),
    ("SS", "%S"),
    ("MS", "%3f"),
    ("US", "%6f"),
    ("FMMM", "%-m"),
    ("FMDDD", "%-j"),
    ("FMDD", "%-d"),
    ("FMHH24", "%-H"),
    ("FMHH12", "%-I"),
    ("FMHH", "%-I"),
];
/// Fields that are words, whose case is that of the answer.
const WORDS: [(&str, &str); 8] = [
    ("FMMonth", "%B"),
    ("FMDay", "%A"),
    ("Mon", "%b"),
    ("Dy", "%a"),
    ("AM", "%p"),
    ("PM", "%p"),
    ("am", "%P"),
    ("pm", "%P"),
];
/// Fields that the engine does not have, and that begin with one that it has.
const LONGER: [&str; 3] = ["Month", "SSSS", "ssss"];

/// Translates each pattern that is written out. One with `%` is the engine's own, and stays.
///
/// # Errors
/// For a field that the engine does not have.
pub(super) fn translate(statement: &mut Statement) -> Result<(), Problem> {
    let ended = each_expression_mut(statement, |node| {
        if let Some(pattern) = pattern_of(node).filter(|pattern| !pattern.contains('%')) {
            match translated(pattern) {
                Ok(known) => *pattern = known,
                Err(problem) => return ControlFlow::Break(problem),
            }
        }
        ControlFlow::Continue(())
    });
    match ended {
        ControlFlow::Break(problem) => Err(problem),
        ControlFlow::Continue(()) => Ok(()),
    }
}

fn pattern_of(node: &mut Expr) -> Option<&mut String> {
    let Expr::Function(function) = node else { return None };
    if function_name(function) != "to_char" {
        return None;
    }
    let FunctionArguments::List(arguments) = &mut function.args else { return None };
    let [_, FunctionArg::Unnamed(FunctionArgExpr::Expr(second))] = arguments.args.as_mut_slice() else { return None };
    match second {
        Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(pattern), .. }) => Some(pattern),
        _ => None,
    }
}

fn translated(pattern: &str) -> Result<String, Problem> {
    let (mut known, mut rest) = (String::new(), pattern);
    while !rest.is_empty() {
        let Some((piece, after)) = first_piece(rest) else {
            let message = format!("to_char does not support '{rest}' in the pattern '{pattern}'");
            return Err(Problem::unsupported(message).with_hint(
                "it takes dates and times with YYYY, YY, IYYY, IW, Q, MM, Mon, FMMonth, DD, DDD, Dy, FMDay, HH24, HH12, MI, \
                 SS, MS, US and AM, and other letters in double quotes",
            ));
        };
        known.push_str(piece);
        rest = after;
    }
    Ok(known)
}

/// What a pattern begins with, as the engine takes it, and the rest of the pattern.
fn first_piece(pattern: &str) -> Option<(&str, &str)> {
    if let Some(quoted) = pattern.strip_prefix('"') {
        return quoted.split_once('"').filter(|(text, _)| !text.contains('\\'));
    }
    if LONGER.iter().any(|field| pattern.starts_with(*field)) {
        return None;
    }
    for (field, known) in NUMBERS {
        if let Some(rest) = pattern.strip_prefix(field).or_else(|| pattern.strip_prefix(field.to_lowercase().as_str()))
        {
            return Some((known, rest));
        }
    }
    for (field, known) in WORDS {
        if let Some(rest) = pattern.strip_prefix(field) {
            return Some((known, rest));
        }
    }
    let first = pattern.chars().next().filter(|first| !first.is_ascii_alphabetic() && *first != '\\')?;
    pattern.split_at_checked(first.len_utf8())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::query::sql;
    use crate::statement::tokens;

    fn rewritten(pattern: &str) -> Result<String, Problem> {
        let text = format!("SELECT pg_catalog.to_char(a, '{pattern}') AS x FROM t");
        Ok(sql(&text, tokens(&text)?, &[])?.statement.to_string())
    }

    #[test]
    fn a_pattern_of_postgresql_becomes_one_of_the_engine() {
        for (pattern, expected) in [
            ("YYYY-MM", "%Y-%m"),
            ("yyyymmdd", "%Y%m%d"),
            ("YYYY-MM-DD\"T\"HH24:MI:SS.US", "%Y-%m-%dT%H:%M:%S.%6f"),
            ("Dy, FMDD FMMonth YY, HH12 am", "%a, %-d %B %y, %I %P"),
            ("IYYY–IW", "%G–%V"),
            ("%Y week %V", "%Y week %V"),
        ] {
            assert_eq!(rewritten(pattern).unwrap(), format!("SELECT to_char(a, '{expected}') AS x FROM t"));
        }
    }

    #[test]
    fn a_field_that_the_engine_lacks_is_refused() {
        for (pattern, rest) in [("DD Month", "Month"), ("SSSS", "SSSS"), ("DDth", "th"), ("HH \"h", "\"h")] {
            let problem = rewritten(pattern).unwrap_err();
            assert_eq!(problem.state, "0A000");
            assert!(problem.message.contains(&format!("support '{rest}' in")), "{problem}");
        }
    }
}
