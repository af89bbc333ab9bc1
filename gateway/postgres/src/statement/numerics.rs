//! Parameters that a client has declared as `numeric`, in arithmetic. Pure.
//!
//! The engine gives a parameter the type of the other operand, and so would announce `units * $1` as an integer. A cast would
//! fix the digits behind the point before the value is known. In a sum with a decimal zero, each value keeps its own.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CastKind, DataType, ExactNumberInfo, Expr, Statement, Value, ValueWithSpan,
};
use lake_job::walk::{each_expression, each_expression_mut};
use pgwire::api::Type;

use super::rewrite::string;

const ARITHMETIC: &[BinaryOperator] = &[
    BinaryOperator::Plus,
    BinaryOperator::Minus,
    BinaryOperator::Multiply,
    BinaryOperator::Divide,
    BinaryOperator::Modulo,
];

/// Makes decimals of them, at each of their places, because the engine refuses a parameter with two types.
pub(crate) fn keep_fractions(statement: &mut Statement, types: &[Option<Type>]) {
    let mut computed = BTreeSet::<usize>::new();
    let _ = each_expression(&*statement, |node| {
        if let Expr::BinaryOp { left, op, right } = node
            && ARITHMETIC.contains(op)
        {
            computed.extend(place(bare(left)));
            computed.extend(place(bare(right)));
        }
        ControlFlow::<()>::Continue(())
    });
    computed.retain(|at| types.get(*at) == Some(&Some(Type::NUMERIC)));
    let _ = each_expression_mut(statement, |node| {
        if place(node).is_some_and(|at| computed.contains(&at)) {
            let data_type = DataType::Decimal(ExactNumberInfo::PrecisionAndScale(1, 0));
            let expr = Box::new(string("0"));
            let zero = Expr::Cast { kind: CastKind::Cast, expr, data_type, array: false, format: None };
            let sum = Expr::BinaryOp { left: Box::new(node.clone()), op: BinaryOperator::Plus, right: Box::new(zero) };
            *node = Expr::Nested(Box::new(sum));
        }
        ControlFlow::<()>::Continue(())
    });
}

/// Without parentheses and signs.
fn bare(operand: &Expr) -> &Expr {
    match operand {
        Expr::Nested(inner) | Expr::UnaryOp { expr: inner, .. } => bare(inner),
        other => other,
    }
}

/// The place of `$1`, which is 0, and so on.
fn place(node: &Expr) -> Option<usize> {
    let Expr::Value(ValueWithSpan { value: Value::Placeholder(name), .. }) = node else { return None };
    name.strip_prefix('$')?.parse::<usize>().ok()?.checked_sub(1)
}
