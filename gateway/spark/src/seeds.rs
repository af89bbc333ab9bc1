//! The seeds of `rand`, `randn` and `uuid` that a program has chosen. Pure.
//!
//! Python sends a seed also where a program has none: a random one of 63 bits. With a seed the engine makes all values in one
//! task, so those are left out. One that fits into 32 bits is the program's own. A call with a seed is a window function in the
//! engine, so it stays only where one may stand.

use bytes::Bytes;
use lake_job::MAKE_ROWS;
use lake_proto::Fault;
use lake_spark_proto::Expression;
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{Alias, ExprType, ExpressionString, Literal, UnresolvedFunction};

use super::depth::closed;
use super::expressions::sql;
use super::names::Scope;
use super::titles::title;
use super::words::{Word, words};

/// Functions of one row that programs put around random values. Any other may be an aggregate.
const OF_ONE_ROW: [&str; 22] = [
    "+", "-", "*", "/", "%", "<", ">", "<=", ">=", "==", "and", "or", "not", "abs", "ceil", "concat", "exp", "floor",
    "negative", "power", "round", "when",
];

/// Keeps the seeds in what a data frame selects.
///
/// # Errors
/// As [`title`].
pub(super) fn keep_in_all(expressions: &mut [Bytes], scope: Scope<'_>) -> Result<(), Fault> {
    for expression in &*expressions {
        // A window comes before these rows are made: they would share one value.
        if makes_rows(expression, scope)? {
            return Ok(());
        }
    }
    for expression in expressions {
        let Some(changed) = kept(expression, scope)? else { continue };
        *expression = if matches!(scope.open::<Expression>(expression)?.0.expr_type, Some(ExprType::Alias(_))) {
            changed
        } else {
            of_kind(ExprType::Alias(Alias {
                expr: Some(changed),
                name: vec![title(expression, scope)?],
                metadata: None,
            }))
        };
    }
    Ok(())
}

/// The same in the new columns of `withColumn`.
///
/// # Errors
/// As [`Scope::open`].
pub(super) fn keep_in_columns(columns: &mut [Alias], scope: Scope<'_>) -> Result<(), Fault> {
    for value in columns.iter_mut().filter_map(|column| column.expr.as_mut()) {
        if let Some(changed) = kept(value, scope)? {
            *value = changed;
        }
    }
    Ok(())
}

/// Whether one of these columns has a row for each item of a value.
///
/// # Errors
/// As [`Scope::open`].
pub(super) fn have_rows(columns: &[Alias], scope: Scope<'_>) -> Result<bool, Fault> {
    for value in columns.iter().filter_map(|column| column.expr.as_ref()) {
        if makes_rows(value, scope)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a condition or a key has a call with a seed.
///
/// # Errors
/// As [`sql`].
pub(super) fn has_one(expression: &Bytes, scope: Scope<'_>) -> Result<bool, Fault> {
    Ok(!ends_of_calls(&with_seeds(expression, scope)?).is_empty())
}

/// The SQL of such an expression, with `window` behind each of these calls.
///
/// # Errors
/// As [`sql`].
pub(super) fn sql_over(expression: &Bytes, window: &str, scope: Scope<'_>) -> Result<String, Fault> {
    let mut text = with_seeds(expression, scope)?;
    for end in ends_of_calls(&text).into_iter().rev() {
        text.insert_str(end, &format!(" {window}"));
    }
    Ok(text)
}

/// A text of SQL as an expression.
pub(super) fn of_text(expression: String) -> Bytes {
    of_kind(ExprType::ExpressionString(ExpressionString { expression }))
}

fn with_seeds(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    sql(kept(expression, scope)?.as_ref().unwrap_or(expression), scope)
}

/// The bytes behind calls such as `rand(7)` that have no window. A text with a query has none, because that has other rows.
fn ends_of_calls(text: &str) -> Vec<usize> {
    let words: Vec<Word<'_>> = words(text).into_iter().filter(|word| !word.is("-")).collect();
    if words.iter().any(|word| word.is("SELECT")) {
        return Vec::new();
    }
    let mut ends = Vec::new();
    for (at, call) in words.windows(4).enumerate() {
        if let [called, open, seed, close] = call
            && ["rand", "randn", "random", "uuid"].iter().any(|known| called.is(known))
            && open.is("(")
            && seed.text.parse::<u64>().is_ok()
            && close.is(")")
            && !words.get(at + 4).is_some_and(|next| next.is("OVER"))
        {
            ends.push(close.end());
        }
    }
    ends
}

/// The expression with texts of SQL for its calls with a seed; nothing if it has none.
fn kept(expression: &Bytes, scope: Scope<'_>) -> Result<Option<Bytes>, Fault> {
    let (mut opened, below) = scope.open::<Expression>(expression)?;
    let parts: Vec<&mut Bytes> = match &mut opened.expr_type {
        Some(ExprType::Alias(alias)) => alias.expr.iter_mut().collect(),
        Some(ExprType::Cast(cast)) => cast.expr.iter_mut().collect(),
        Some(ExprType::UnresolvedFunction(function)) => {
            if !OF_ONE_ROW.contains(&function.function_name.as_str()) {
                return with_seed(function, below);
            }
            function.arguments.iter_mut().collect()
        }
        _ => return Ok(None),
    };
    let mut is_changed = false;
    for part in parts {
        if let Some(changed) = kept(part, below)? {
            *part = changed;
            is_changed = true;
        }
    }
    Ok(is_changed.then(|| closed(&opened)))
}

fn with_seed(function: &UnresolvedFunction, scope: Scope<'_>) -> Result<Option<Bytes>, Fault> {
    let (called @ ("rand" | "randn" | "uuid"), [seed]) =
        (function.function_name.as_str(), function.arguments.as_slice())
    else {
        return Ok(None);
    };
    let Some(ExprType::Literal(seed)) = scope.open::<Expression>(seed)?.0.expr_type else { return Ok(None) };
    let Some(LiteralType::Integer(seed)) = scope.open::<Literal>(&seed)?.0.literal_type else { return Ok(None) };
    Ok(Some(of_text(format!("{called}({seed})"))))
}

fn makes_rows(expression: &Bytes, scope: Scope<'_>) -> Result<bool, Fault> {
    let (opened, below) = scope.open::<Expression>(expression)?;
    let is_one = |called: &str| MAKE_ROWS.iter().any(|known| known.eq_ignore_ascii_case(called));
    match opened.expr_type {
        Some(ExprType::Alias(Alias { expr: Some(value), .. })) => makes_rows(&value, below),
        Some(ExprType::UnresolvedFunction(function)) => Ok(is_one(&function.function_name)),
        Some(ExprType::ExpressionString(text)) => Ok(words(&text.expression).iter().any(|word| is_one(word.text))),
        _ => Ok(false),
    }
}

fn of_kind(kind: ExprType) -> Bytes {
    closed(&Expression { expr_type: Some(kind), ..Expression::default() })
}
