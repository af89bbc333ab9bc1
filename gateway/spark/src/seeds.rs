//! The seeds of `rand`, `randn` and `uuid`, by which a data frame has the same values at each read. Pure.
//!
//! Clients of Spark 4 send a seed also where a program has none. A call with a seed is a window function in the engine, so it stays
//! only where one may stand.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

use bytes::Bytes;
use datafusion::functions_aggregate::all_default_aggregate_functions;
use lake_engine_sql::spark::planned_functions;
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

const RANDOM: [&str; 4] = ["rand", "randn", "random", "uuid"];

/// No window function can stand within a call of these.
static AGGREGATES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let mut names = BTreeSet::new();
    for function in planned_functions().aggregate.into_iter().chain(all_default_aggregate_functions()) {
        names.insert(function.name().to_owned());
        names.extend(function.aliases().iter().cloned());
    }
    names
});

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

/// Whether a text of SQL may have a random value.
pub(super) fn is_random(text: &str) -> bool {
    calls(text).any(|called| RANDOM.contains(&called.as_str()))
}

/// Whether a text of SQL gives one value for each row: it has no aggregate and makes no rows.
pub(super) fn is_row_wise(text: &str) -> bool {
    !calls(text).any(|called| AGGREGATES.contains(&called) || MAKE_ROWS.contains(&called.as_str()))
}

/// Whether a text of SQL has a call with a seed.
pub(super) fn has_one(text: &str) -> bool {
    !ends_of_calls(text).is_empty()
}

/// The text with `window` behind each of these calls.
pub(super) fn over(mut text: String, window: &str) -> String {
    for end in ends_of_calls(&text).into_iter().rev() {
        text.insert_str(end, &format!(" {window}"));
    }
    text
}

/// Whether a text of SQL has a window besides those of its random values.
pub(super) fn has_window(text: &str) -> bool {
    words(&Hoisted::default().replace(text)).iter().any(|word| word.is("OVER"))
}

/// Calls with a seed that the query below computes, because a window function cannot stand in a window or in GROUP BY.
#[derive(Default)]
pub(super) struct Hoisted(Vec<String>);

impl Hoisted {
    /// The text with a column in the place of each such call and its window.
    pub(super) fn replace(&mut self, text: &str) -> String {
        let (mut written, mut copied) = (String::new(), 0);
        for (call, end_of_window) in seeded_calls(text) {
            let end = end_of_window.unwrap_or(call.end);
            let value = text.get(call.start..end).unwrap_or_default().to_owned();
            let number = self.0.iter().position(|known| *known == value).unwrap_or(self.0.len());
            if number == self.0.len() {
                self.0.push(value);
            }
            written.push_str(&format!("{}_lake_random{number}", text.get(copied..call.start).unwrap_or_default()));
            copied = end;
        }
        written + text.get(copied..).unwrap_or_default()
    }

    /// The query that adds these columns to a table; `None` when there are none.
    pub(super) fn query(&self, table: &str) -> Option<String> {
        let columns: Vec<String> =
            self.0.iter().enumerate().map(|(at, call)| format!("{call} AS _lake_random{at}")).collect();
        (!columns.is_empty()).then(|| format!("SELECT *, {} FROM {table}", columns.join(", ")))
    }
}

/// The text with seeds from `first` on in the calls that have none, unless it is no place for a window function.
pub(super) fn fill(text: &str, first: i64) -> String {
    let (words, mut filled) = (words(text), text.to_owned());
    if words.iter().any(|word| word.is("SELECT")) || text.contains("->") || !is_row_wise(text) {
        return filled;
    }
    let mut seed = first;
    for call in words.windows(3).rev() {
        if let [called, open, close] = call
            && RANDOM.iter().any(|known| called.is(known))
            && open.is("(")
            && close.is(")")
        {
            filled.insert_str(close.start, &seed.to_string());
            seed = seed.wrapping_add(1);
        }
    }
    filled
}

/// The functions that a text calls, in lower case.
fn calls(text: &str) -> impl Iterator<Item = String> {
    let words = words(text);
    let pairs = words.clone().into_iter().zip(words.into_iter().skip(1));
    pairs.filter(|(_, next)| next.is("(")).map(|(called, _)| called.text.to_lowercase())
}

/// A text of SQL as an expression.
pub(super) fn of_text(expression: String) -> Bytes {
    of_kind(ExprType::ExpressionString(ExpressionString { expression }))
}

/// The SQL of an expression with the seeds that it has.
///
/// # Errors
/// As [`sql`].
pub(super) fn with_seeds(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    sql(kept(expression, scope)?.as_ref().unwrap_or(expression), scope)
}

/// The bytes behind calls such as `rand(7)` that have no window.
fn ends_of_calls(text: &str) -> Vec<usize> {
    seeded_calls(text).into_iter().filter(|(_, window)| window.is_none()).map(|(call, _)| call.end).collect()
}

/// The places of calls with a seed, and the ends of their windows. A text with a query has none, because that has other rows.
fn seeded_calls(text: &str) -> Vec<(Range<usize>, Option<usize>)> {
    let words: Vec<Word<'_>> = words(text).into_iter().filter(|word| !word.is("-")).collect();
    if words.iter().any(|word| word.is("SELECT")) {
        return Vec::new();
    }
    let mut places = Vec::new();
    for (at, call) in words.windows(4).enumerate() {
        if let [called, open, seed, close] = call
            && RANDOM.iter().any(|known| called.is(known))
            && open.is("(")
            && seed.text.parse::<u64>().is_ok()
            && close.is(")")
        {
            let mut open = 0_i32;
            let closes = |word: &&Word<'_>| {
                open += i32::from(word.is("(")) - i32::from(word.is(")"));
                open == 0
            };
            let over = words.get(at + 4).filter(|next| next.is("OVER"));
            let last = over.and_then(|_| words.iter().skip(at + 5).find(closes));
            places.push((called.start..close.end(), last.map(Word::end)));
        }
    }
    places
}

/// The expression with texts of SQL for its calls with a seed; nothing if it has none.
fn kept(expression: &Bytes, scope: Scope<'_>) -> Result<Option<Bytes>, Fault> {
    kept_within(expression, scope, false)
}

/// Within a window an aggregate keeps its rows, and so its seeds.
fn kept_within(expression: &Bytes, scope: Scope<'_>, is_in_window: bool) -> Result<Option<Bytes>, Fault> {
    let (mut opened, below) = scope.open::<Expression>(expression)?;
    let is_in_window = is_in_window || matches!(opened.expr_type, Some(ExprType::Window(_)));
    let parts: Vec<&mut Bytes> = match &mut opened.expr_type {
        Some(ExprType::Alias(alias)) => alias.expr.iter_mut().collect(),
        Some(ExprType::Cast(cast)) => cast.expr.iter_mut().collect(),
        Some(ExprType::UnresolvedExtractValue(value)) => value.child.iter_mut().chain(&mut value.extraction).collect(),
        Some(ExprType::Window(window)) => {
            let keys = window.order_spec.iter_mut().filter_map(|key| key.child.as_mut());
            window.window_function.iter_mut().chain(&mut window.partition_spec).chain(keys).collect()
        }
        Some(ExprType::UnresolvedFunction(function)) => {
            let called = function.function_name.to_lowercase();
            if RANDOM.contains(&called.as_str()) {
                return with_seed(function, below);
            }
            if !is_in_window && AGGREGATES.contains(&called) {
                return Ok(None);
            }
            function.arguments.iter_mut().collect()
        }
        _ => return Ok(None),
    };
    let mut is_changed = false;
    for part in parts {
        if let Some(changed) = kept_within(part, below, is_in_window)? {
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
    let seed = match scope.open::<Literal>(&seed)?.0.literal_type {
        Some(LiteralType::Integer(seed)) => i64::from(seed),
        Some(LiteralType::Long(seed)) => seed,
        _ => return Ok(None),
    };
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
