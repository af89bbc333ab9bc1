//! `rand(7)` and its like: what a seed gives goes from row to row, so that these are window functions here. Pure.

use std::ops::ControlFlow;

use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, Function, GroupByExpr, Ident, Query, Select, Spanned, UnaryOperator, Value, Visitor, WindowSpec,
    WindowType,
};
use lake_job::walk::walk;

use super::expressions::{arguments, call, name, number};
use super::syntax::refused;

/// How the functions with a seed are called in sessions, after the name that SQL has for them.
pub(super) const BY_SEED: &str = "_by_seed";

/// The call of a function with a seed, its last argument; `None` for any other one.
///
/// # Errors
/// For a seed that is no whole number.
pub(super) fn respell(name: &str, function: &Function) -> Result<Option<Sql>> {
    let mut arguments = arguments(function);
    let name = match (name, arguments.len()) {
        ("rand" | "random", 1) => "rand",
        ("randn" | "uuid", 1) | ("randstr" | "shuffle", 2) => name,
        _ => return Ok(None),
    };
    let Some(seed) = arguments.pop() else { return Ok(None) };
    arguments.push(read(name, function, &seed)?);
    Ok(Some(with_seed(name, function, arguments)))
}

/// A number from 0 on that is less than 1, by the last argument of a function.
///
/// # Errors
/// As [`respell`].
pub(super) fn random(name: &str, function: &Function, seed: &Sql) -> Result<Sql> {
    Ok(with_seed("rand", function, vec![read(name, function, seed)?]))
}

fn read(name: &str, function: &Function, seed: &Sql) -> Result<Sql> {
    let wrong =
        || refused(function.name.span(), format!("the seed of {name} is a number such as 7, the same for all rows"));
    constant(seed).map(long).ok_or_else(wrong)
}

/// Over all rows, unless the query gives them an order.
fn with_seed(name: &str, function: &Function, arguments: Vec<Sql>) -> Sql {
    let mut made = call(name, arguments);
    if let Sql::Function(made) = &mut made {
        made.name = Ident::with_span(function.name.span(), format!("{name}{BY_SEED}")).into();
        let all =
            || WindowSpec { window_name: None, partition_by: Vec::new(), order_by: Vec::new(), window_frame: None };
        made.over = Some(function.over.clone().unwrap_or_else(|| WindowType::WindowSpec(all())));
    }
    made
}

/// NULL is a seed of 0.
fn constant(seed: &Sql) -> Option<i64> {
    match seed {
        Sql::Nested(inner) | Sql::Cast { expr: inner, .. } => constant(inner),
        Sql::UnaryOp { op: UnaryOperator::Minus, expr } => constant(expr)?.checked_neg(),
        Sql::Value(constant) => match &constant.value {
            Value::Null => Some(0),
            Value::Number(digits, _) | Value::SingleQuotedString(digits) => digits.parse().ok(),
            _ => None,
        },
        _ => None,
    }
}

fn long(value: i64) -> Sql {
    let digits = number(&value.unsigned_abs().to_string());
    if value < 0 { Sql::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(digits) } } else { digits }
}

/// Refuses a seed where rows are chosen or grouped: only the rows that are left are numbered.
///
/// # Errors
/// With the way to write it.
pub(super) fn check(select: &Select) -> Result<()> {
    if let Some(condition) = &select.selection {
        refuse(condition, |name| format!("{name} takes no seed in WHERE: write QUALIFY {name}(…) < 0.1"))?;
    }
    let GroupByExpr::Expressions(keys, _) = &select.group_by else { return Ok(()) };
    let instead = |name: &str| format!("{name} takes no seed in GROUP BY: make it a column of a query in FROM");
    keys.iter().try_for_each(|key| refuse(key, instead))
}

/// Refuses a seed in an expression about one row.
///
/// # Errors
/// With the way to write it.
pub(super) fn check_row(expression: &Sql) -> Result<()> {
    refuse(expression, |name| format!("{name} takes no seed here, where each row stands for itself: leave it out"))
}

fn refuse(expression: &Sql, message: impl Fn(&str) -> String) -> Result<()> {
    match walk(expression, &mut Seeded { depth: 0, message }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(*error),
    }
}

/// Finds a function with a seed that is not in a query of its own.
struct Seeded<F> {
    depth: usize,
    message: F,
}

impl<F: Fn(&str) -> String> Visitor for Seeded<F> {
    type Break = Box<DataFusionError>;

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<Self::Break> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<Self::Break> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &Sql) -> ControlFlow<Self::Break> {
        if self.depth == 0
            && let Sql::Function(function) = node
            && let Some(name) = name(function).strip_suffix(BY_SEED)
        {
            return ControlFlow::Break(Box::new(refused(function.name.span(), (self.message)(name))));
        }
        ControlFlow::Continue(())
    }
}
