//! Makes balanced trees of long chains of AND, OR and UNION. Pure.
//!
//! The parser makes them left-deep, and DataFusion walks the left side at each link. Operands keep their order, and the tree
//! prints as before. The planner still widens the types of a union from left to right.

use std::mem;
use std::ops::ControlFlow;

use sqlparser::ast::{BinaryOperator, Expr, Query, SetExpr, SetOperator, SetQuantifier, Value, Values, VisitorMut};
use sqlparser::parser::ParserError;

use super::distinct::bind_distinct;
use super::walk::{Tree, walk_mut};

/// A chain with no more links stays as it is.
pub const MAX_UNBALANCED_LINKS: usize = 64;
/// Of the expressions of a balanced tree, which is cloned by recursion.
const MAX_DEPTH: usize = 5_000;
/// The same of its set operations, each of which counts as [`levels`] says. Queries inside each other add up.
const MAX_SET_DEPTH: usize = 6_000;
/// Of both together, since they share one stack.
const MAX_TOTAL_DEPTH: usize = 6_500;

/// Finishes a tree that the parser has just made: binds `IS DISTINCT FROM` as SQL does, and balances long chains.
///
/// # Errors
/// The tree is too deep even then.
pub fn reassociate(tree: &mut dyn Tree) -> Result<(), ParserError> {
    bind_distinct(tree);
    walk_mut(tree, &mut Balancer { depth: 0, set_depths: Vec::new() }).break_value().map_or(Ok(()), Err)
}

struct Balancer {
    depth: usize,
    /// For each open query, the depth of its deepest operand from the root.
    set_depths: Vec<usize>,
}

impl Balancer {
    fn set_depth(&self) -> usize {
        self.set_depths.last().copied().unwrap_or(0)
    }
}

impl VisitorMut for Balancer {
    type Break = ParserError;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<ParserError> {
        // The last link stays on top, where it divides the anchor of a recursive CTE from its step.
        let mut body = query.body.as_mut();
        while let SetExpr::SetOperation { left, .. } = body {
            balance_unions(left);
            body = left.as_mut();
        }
        let mut deepest = self.set_depth();
        let mut pending = vec![(query.body.as_ref(), deepest)];
        while let Some((body, depth)) = pending.pop() {
            deepest = deepest.max(depth);
            if depth > MAX_SET_DEPTH || self.depth + depth > MAX_TOTAL_DEPTH {
                return ControlFlow::Break(ParserError::RecursionLimitExceeded);
            }
            if let SetExpr::SetOperation { left, op, set_quantifier, right } = body {
                let below = depth + levels(*op, *set_quantifier);
                pending.extend([(left.as_ref(), below), (right.as_ref(), below)]);
            }
        }
        self.set_depths.push(deepest);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<ParserError> {
        self.set_depths.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<ParserError> {
        balance_conditions(expr);
        self.depth += 1;
        if self.depth > MAX_DEPTH || self.depth + self.set_depth() > MAX_TOTAL_DEPTH {
            return ControlFlow::Break(ParserError::RecursionLimitExceeded);
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<ParserError> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }
}

/// A link takes more stack to clone than an expression. One that counts equal rows also gets a subquery.
fn levels(op: SetOperator, quantifier: SetQuantifier) -> usize {
    if op != SetOperator::Union && quantifier == SetQuantifier::All { 6 } else { 4 }
}

fn balance_conditions(root: &mut Expr) {
    let Expr::BinaryOp { op: chained @ (BinaryOperator::And | BinaryOperator::Or), .. } = &*root else { return };
    let chained = chained.clone();
    let lefts = std::iter::successors(Some(&*root), |node| match *node {
        Expr::BinaryOp { left, op, .. } if *op == chained => Some(left.as_ref()),
        _ => None,
    });
    if lefts.count() <= MAX_UNBALANCED_LINKS + 1 {
        return;
    }
    let (mut rest, mut operands) = (mem::replace(root, Expr::value(Value::Null)), Vec::new());
    let first = loop {
        match rest {
            Expr::BinaryOp { left, op, right } if op == chained => {
                operands.push(right);
                rest = *left;
            }
            first => break first,
        }
    };
    let link = |left, right| Box::new(Expr::BinaryOp { left, op: chained.clone(), right });
    *root = *join(Box::new(first), operands, &link);
}

fn balance_unions(root: &mut SetExpr) {
    let SetExpr::SetOperation { set_quantifier: chained, .. } = *root else { return };
    if !matches!(chained, SetQuantifier::All | SetQuantifier::Distinct | SetQuantifier::None) {
        return;
    }
    let lefts = std::iter::successors(Some(&*root), |node| match *node {
        SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, .. } if *set_quantifier == chained => {
            Some(left.as_ref())
        }
        _ => None,
    });
    if lefts.count() <= MAX_UNBALANCED_LINKS + 1 {
        return;
    }
    let empty = SetExpr::Values(Values { explicit_row: false, value_keyword: false, rows: Vec::new() });
    let (mut rest, mut operands) = (mem::replace(root, empty), Vec::new());
    let first = loop {
        match rest {
            SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right }
                if set_quantifier == chained =>
            {
                operands.push(right);
                rest = *left;
            }
            first => break first,
        }
    };
    let link =
        |left, right| Box::new(SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier: chained, right });
    *root = *join(Box::new(first), operands, &link);
}

/// The balanced tree of `first` and the operands after it, which `reversed` has from the last one on.
fn join<T>(first: T, mut reversed: Vec<T>, link: &impl Fn(T, T) -> T) -> T {
    let earlier = reversed.split_off(reversed.len().div_ceil(2));
    match reversed.pop() {
        Some(middle) => link(join(first, earlier, link), join(middle, reversed, link)),
        None => first,
    }
}
