//! Filters that the server can apply first. Pure.
//!
//! The engine filters again, so a translation may let more rows through, never fewer: strings are compared for equality
//! only (order depends on collations), and there is no negation.

use datafusion::common::{Column as ColumnName, ScalarValue};
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::{Between, BinaryExpr, Expr, Operator};

/// Longer lists are left to the engine.
const MAX_LIST: usize = 1_000;

/// A column of the relation `src`, in the SQL of its server.
pub trait FilterColumn {
    /// Its name in the plan.
    fn name(&self) -> &str;
    /// What is compared.
    fn reference(&self) -> String;
    /// What is NULL at the server when the value is NULL here; `None` when nothing is.
    fn null_operand(&self) -> Option<String>;
    /// Whether it can stand as a condition.
    fn is_boolean(&self) -> bool;
    /// Whether a collation decides its comparisons.
    fn is_string(&self) -> bool;
    /// The constant as the server must read it to mean the same; `None` when it cannot.
    fn literal(&self, value: &ScalarValue) -> Option<String>;
}

/// A condition over the relation `src` that holds wherever `filter` does; `None` when there is none.
pub fn translate(filter: &Expr, columns: &[impl FilterColumn]) -> Option<String> {
    match filter {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And, right }) => {
            match (translate(left, columns), translate(right, columns)) {
                (Some(left), Some(right)) => Some(format!("({left} AND {right})")),
                (one, other) => one.or(other),
            }
        }
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
            Some(format!("({} OR {})", translate(left, columns)?, translate(right, columns)?))
        }
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => match (left.as_ref(), right.as_ref()) {
            (Expr::Column(name), Expr::Literal(value, _)) => compare(column(name, columns)?, *op, value),
            (Expr::Literal(value, _), Expr::Column(name)) => compare(column(name, columns)?, op.swap()?, value),
            _ => None,
        },
        Expr::Between(Between { expr, negated: false, low, high }) => {
            match (expr.as_ref(), low.as_ref(), high.as_ref()) {
                (Expr::Column(name), Expr::Literal(low, _), Expr::Literal(high, _)) => {
                    let column = column(name, columns)?;
                    let low = compare(column, Operator::GtEq, low)?;
                    Some(format!("({low} AND {})", compare(column, Operator::LtEq, high)?))
                }
                _ => None,
            }
        }
        Expr::InList(InList { expr, list, negated: false }) => in_list(expr, list, columns),
        Expr::IsNull(inner) => Some(format!("{} IS NULL", named(inner, columns)?.null_operand()?)),
        Expr::IsNotNull(inner) => Some(format!("{} IS NOT NULL", named(inner, columns)?.null_operand()?)),
        Expr::Column(name) => {
            let column = column(name, columns)?;
            column.is_boolean().then(|| column.reference())
        }
        _ => None,
    }
}

fn in_list(expr: &Expr, list: &[Expr], columns: &[impl FilterColumn]) -> Option<String> {
    let column = named(expr, columns)?;
    if list.is_empty() || list.len() > MAX_LIST {
        return None;
    }
    let values = list.iter().map(|item| match item {
        Expr::Literal(value, _) => column.literal(value),
        _ => None,
    });
    Some(format!("{} IN ({})", column.reference(), values.collect::<Option<Vec<_>>>()?.join(", ")))
}

fn compare(column: &impl FilterColumn, operator: Operator, value: &ScalarValue) -> Option<String> {
    let symbol = match operator {
        Operator::Eq => "=",
        // What is unequal here may be equal there, under a collation that ignores case.
        _ if column.is_string() => return None,
        Operator::NotEq => "<>",
        Operator::Lt => "<",
        Operator::LtEq => "<=",
        Operator::Gt => ">",
        Operator::GtEq => ">=",
        _ => return None,
    };
    Some(format!("{} {symbol} {}", column.reference(), column.literal(value)?))
}

/// The column that an expression is, if it is one.
pub fn named<'a, C: FilterColumn>(expr: &Expr, columns: &'a [C]) -> Option<&'a C> {
    match expr {
        Expr::Column(name) => column(name, columns),
        _ => None,
    }
}

/// The column of this name.
pub fn column<'a, C: FilterColumn>(name: &ColumnName, columns: &'a [C]) -> Option<&'a C> {
    columns.iter().find(|column| column.name() == name.name)
}
