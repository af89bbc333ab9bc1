//! Conditions, AND, OR and CASE. Pure.

use std::collections::BTreeSet;
use std::rc::Rc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{ExprSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_binary;
use datafusion::logical_expr::{BinaryExpr, Case, Expr, Operator, binary_expr, lit};
use lake_engine_base::plan_limits::count_expressions;
use lake_engine_base::sql_type::sql_type;
use lake_syntax::{self as ast, BinaryOp, ExprId, NodeId};

use super::operand::Operand;
use crate::balance::balanced;
use crate::resolver::scope::{Layer, Scope};
use crate::resolver::state::Resolver;
use crate::spark::guard::{MAX_FAILING_GUARDS, guarded, is_of_one_row, may_fail};

impl Resolver<'_> {
    /// The condition of a filter or a join.
    ///
    /// Its parts are guarded so that each can still move to its table or become the key of a join. Those that stay in a filter
    /// get their guards from the optimizer.
    pub(in crate::resolver) fn condition(&mut self, id: ExprId, scope: &Scope) -> Result<Expr> {
        let mut parts = Chain::default();
        for mut part in self.chain_operands(id, BinaryOp::And, scope)? {
            if may_be_join_key(&part, scope) {
                part = part.map_children(|key| Ok(Transformed::yes(self.guard_join_key(&parts, key))))?.data;
            } else {
                let before = parts.guards().filter(|other| tables(other, scope).is_subset(&tables(&part, scope)));
                let safe = guarded(before, Operator::And, &part, &self.columns);
                self.count_expressions(safe.as_ref().map_or(0, count_expressions))?;
                part = safe.unwrap_or(part);
            }
            parts.push(part, &self.columns);
        }
        Ok(balanced(parts.operands, Operator::And))
    }

    /// The key is NULL where an earlier condition on its own columns is false.
    fn guard_join_key(&self, before: &Chain, key: Expr) -> Expr {
        let before = before.guards().filter(|condition| condition.column_refs().is_subset(&key.column_refs()));
        let safe = guarded(before, Operator::And, &key, &self.columns);
        if let Some(Expr::Case(case)) = safe { Expr::Case(Case { else_expr: None, ..case }) } else { key }
    }

    /// A condition that stays in one piece, as that of FILTER.
    pub(in crate::resolver) fn row_condition(&mut self, id: ExprId, scope: &Scope) -> Result<Expr> {
        self.logical_chain(id, BinaryOp::And, scope)
    }

    pub(super) fn logical_chain(&mut self, id: ExprId, op: BinaryOp, scope: &Scope) -> Result<Expr> {
        let operator = if op == BinaryOp::And { Operator::And } else { Operator::Or };
        let mut parts = Chain::default();
        for part in self.chain_operands(id, op, scope)? {
            let safe = guarded(parts.guards(), operator, &part, &self.columns);
            self.count_expressions(safe.as_ref().map_or(0, count_expressions))?;
            parts.push(safe.unwrap_or(part), &self.columns);
        }
        Ok(balanced(parts.operands, operator))
    }

    fn chain_operands(&mut self, id: ExprId, wanted: BinaryOp, scope: &Scope) -> Result<Vec<Expr>> {
        let (mut pending, mut operands) = (vec![id], Vec::new());
        while let Some(id) = pending.pop() {
            match self.tree[id] {
                ast::Expr::Binary { left, op, right } if op == wanted => pending.extend([right, left]),
                _ => {
                    let operand = self.expression(id, scope)?;
                    operands.push(self.boolean_operand(id.into(), operand)?);
                }
            }
        }
        Ok(operands)
    }

    pub(super) fn logical_operation(&self, at: NodeId, [left, right]: [Operand; 2], op: Operator) -> Result<Operand> {
        let (left, right) = (self.boolean_operand(at, left.value)?, self.boolean_operand(at, right.value)?);
        let safe = guarded(split_binary(&left, op).into_iter(), op, &right, &self.columns);
        Ok(Operand::new(binary_expr(left, op, safe.unwrap_or(right)), DataType::Boolean))
    }

    pub(super) fn boolean_operand(&self, at: NodeId, value: Expr) -> Result<Expr> {
        let operand = self.operand(value)?;
        if !matches!(operand.data_type, DataType::Boolean | DataType::Null) && !operand.data_type.is_string() {
            let message = format!("a condition must be a boolean, found {}", sql_type(&operand.data_type));
            return Err(self.error(at, "DATATYPE_MISMATCH.FILTER_NOT_BOOLEAN", message));
        }
        self.coerce_operand(at, operand, &DataType::Boolean)
    }

    pub(super) fn case_expression(
        &mut self,
        at: NodeId,
        operand: Option<ExprId>,
        branches: &[(ExprId, ExprId)],
        otherwise: Option<ExprId>,
        scope: &Scope,
    ) -> Result<Expr> {
        let operand = operand.map(|operand| self.expression(operand, scope)).transpose()?;
        let mut resolved = Vec::with_capacity(branches.len());
        for (when, then) in branches {
            let mut condition = self.expression(*when, scope)?;
            if let Some(operand) = &operand {
                condition = self.binary((*when).into(), operand.clone(), BinaryOp::Eq, condition)?;
            }
            resolved.push((condition, self.expression(*then, scope)?));
        }
        let otherwise = otherwise.map(|otherwise| self.expression(otherwise, scope)).transpose()?;
        let mut value = self.case(at, resolved, otherwise)?;
        if let (Some(operand), Expr::Case(case)) = (operand, &mut value)
            && (!self.is_postgres() || operand.is_volatile())
        {
            self.share_case_operand(case)?;
        }
        Ok(value)
    }

    /// Has `CASE value WHEN …` compute its value once, if all branches compare it in one type.
    fn share_case_operand(&self, case: &mut Case) -> Result<()> {
        let operand =
            |when: &Expr| if let Expr::BinaryExpr(equality) = when { Some(equality.left.clone()) } else { None };
        let Some(mut first) = case.when_then_expr.first().and_then(|(when, _)| operand(when)) else { return Ok(()) };
        let data_type = self.data_type(&first)?;
        let is_shared = case.when_then_expr.iter().all(|(when, _)| operand(when).as_ref() == Some(&first));
        if is_shared && (!data_type.is_floating() || first.is_volatile()) && !data_type.is_nested() {
            // That form compares bits, and the sum of -0.0 and 0.0 is 0.0.
            if data_type.is_floating() {
                *first = std::mem::take(&mut *first) + lit(ScalarValue::new_zero(&data_type)?);
            }
            for (when, _) in &mut case.when_then_expr {
                if let Expr::BinaryExpr(equality) = when.as_ref() {
                    *when = equality.right.clone();
                }
            }
            case.expr = Some(first);
        }
        Ok(())
    }

    pub(in crate::resolver) fn case(
        &mut self,
        at: NodeId,
        branches: Vec<(Expr, Expr)>,
        otherwise: Option<Expr>,
    ) -> Result<Expr> {
        let (conditions, mut results): (Vec<Expr>, Vec<Expr>) = branches.into_iter().unzip();
        results.extend(otherwise);
        let results = self.unify_keeping_strings(at, results)?;
        let metadata = results.first().map(|result| self.type_metadata(result)).transpose()?.flatten();
        let mark = |result| if self.is_postgres() { lake_engine_pg_functions::mark_zone(result) } else { result };
        let mut results = results.into_iter().map(mark).map(Box::new).collect::<Vec<_>>().into_iter();
        let mut when_then_expr = Vec::with_capacity(conditions.len());
        for (condition, result) in conditions.into_iter().zip(results.by_ref()) {
            when_then_expr.push((Box::new(self.cast(at, condition, &DataType::Boolean)?), result));
        }
        self.with_type_metadata(Expr::Case(Case { expr: None, when_then_expr, else_expr: results.next() }), metadata)
    }
}

/// The operands of AND or OR so far.
#[derive(Default)]
struct Chain {
    operands: Vec<Expr>,
    /// The positions of those that can guard a later one.
    guards: Vec<usize>,
    /// The same for those that may fail.
    failing: Vec<usize>,
}

impl Chain {
    fn push(&mut self, operand: Expr, schema: &dyn ExprSchema) {
        let positions = if may_fail(&operand, schema) { &mut self.failing } else { &mut self.guards };
        positions.extend(is_of_one_row(&operand).then_some(self.operands.len()));
        self.operands.push(operand);
    }

    fn guards(&self) -> impl Iterator<Item = &Expr> {
        self.guards
            .iter()
            .chain(self.failing.iter().rev().take(MAX_FAILING_GUARDS).rev())
            .filter_map(|position| self.operands.get(*position))
    }
}

fn may_be_join_key(condition: &Expr, scope: &Scope) -> bool {
    let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq | Operator::IsNotDistinctFrom, right }) = condition else {
        return false;
    };
    left.any_column_refs() && right.any_column_refs() && tables(left, scope).is_disjoint(&tables(right, scope))
}

/// The qualifiers of the columns that have one.
fn tables(value: &Expr, scope: &Scope) -> BTreeSet<Rc<[String]>> {
    let (columns, mut tables) = (value.column_refs(), BTreeSet::new());
    for layer in scope.layers() {
        if let Layer::Columns(attributes) = layer {
            let used = attributes.iter().filter(|attribute| columns.contains(&attribute.column));
            tables.extend(used.map(|attribute| attribute.qualifier.clone()).filter(|name| !name.is_empty()));
        }
    }
    tables
}
