//! `IS DISTINCT FROM` binds more tightly than `AND` and `OR`. Pure.
//!
//! The parser takes all that follows for its right side, in every dialect: `a IS DISTINCT FROM b OR c` would compare `a` with
//! `b OR c`.

use std::mem;
use std::ops::ControlFlow;

use sqlparser::ast::{BinaryOperator, Expr, UnaryOperator, Value};

use super::walk::{Tree, each_expression_mut};

const AND_OR: &[BinaryOperator] = &[BinaryOperator::And, BinaryOperator::Or];
const OR: &[BinaryOperator] = &[BinaryOperator::Or];

/// Gives each `IS [NOT] DISTINCT FROM` the right side that it has in SQL. The tree must be as the parser has made it, with a node
/// for each pair of parentheses.
pub(crate) fn bind_distinct(tree: &mut dyn Tree) {
    let _ = each_expression_mut(tree, |node| {
        bind(node);
        ControlFlow::<()>::Continue(())
    });
}

/// Operators in the node's last operand that bind less tightly than the node move above it. So they rise through the `NOT` and
/// `AND` in front of a comparison, too.
fn bind(node: &mut Expr) {
    let (last, looser) = match &mut *node {
        Expr::IsDistinctFrom(_, last)
        | Expr::IsNotDistinctFrom(_, last)
        | Expr::UnaryOp { op: UnaryOperator::Not | UnaryOperator::BangNot, expr: last } => (last.as_mut(), AND_OR),
        Expr::BinaryOp { op: BinaryOperator::And, right, .. } => (right.as_mut(), OR),
        _ => return,
    };
    let mut risen = Vec::new();
    let mut first = taken(last);
    *last = loop {
        match first {
            Expr::BinaryOp { left, op, right } if looser.contains(&op) => {
                risen.push((op, right));
                first = *left;
            }
            operand => break operand,
        }
    };
    for (op, right) in risen.into_iter().rev() {
        let left = Box::new(taken(node));
        *node = Expr::BinaryOp { left, op, right };
    }
}

fn taken(place: &mut Expr) -> Expr {
    mem::replace(place, Expr::value(Value::Null))
}

#[cfg(test)]
mod tests {
    use sqlparser::ast::{Expr, SelectItem, SetExpr, Statement};

    use super::super::{expression, parse_statement};

    /// With brackets around each operator.
    fn shown(node: &Expr) -> String {
        match node {
            Expr::BinaryOp { left, op, right } => format!("[{} {op} {}]", shown(left), shown(right)),
            Expr::IsDistinctFrom(left, right) => format!("[{} != {}]", shown(left), shown(right)),
            Expr::IsNotDistinctFrom(left, right) => format!("[{} == {}]", shown(left), shown(right)),
            Expr::UnaryOp { op, expr } => format!("[{op} {}]", shown(expr)),
            Expr::Nested(inner) => shown(inner),
            other => other.to_string(),
        }
    }

    #[test]
    fn the_right_side_ends_before_and_and_or() {
        for (text, expected) in [
            ("a IS DISTINCT FROM b + 1 AND c", "[[a != [b + 1]] AND c]"),
            ("a IS NOT DISTINCT FROM b AND c OR d", "[[[a == b] AND c] OR d]"),
            ("a IS DISTINCT FROM b OR c AND d", "[[a != b] OR [c AND d]]"),
            ("p AND a IS DISTINCT FROM b OR c", "[[p AND [a != b]] OR c]"),
            ("p AND NOT a IS DISTINCT FROM b OR c", "[[p AND [NOT [a != b]]] OR c]"),
            ("a IS DISTINCT FROM b AND c IS DISTINCT FROM d OR e", "[[[a != b] AND [c != d]] OR e]"),
            ("a IS DISTINCT FROM (b OR c)", "[a != [b OR c]]"),
            ("p AND (a IS DISTINCT FROM b OR c)", "[p AND [[a != b] OR c]]"),
            ("NOT (a OR b) AND c", "[[NOT [a OR b]] AND c]"),
        ] {
            assert_eq!(shown(&expression(text).unwrap()), expected, "{text}");
            let statement = parse_statement(&format!("SELECT {text}")).unwrap();
            let Statement::Query(query) = statement else { panic!("{text}") };
            let SetExpr::Select(select) = *query.body else { panic!("{text}") };
            let SelectItem::UnnamedExpr(selected) = &select.projection[0] else { panic!("{text}") };
            assert_eq!(shown(selected), expected, "{text}");
        }
    }
}
