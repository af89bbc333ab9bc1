//! `ASOF JOIN`: each row with the last row of another table that was there at its time. Spark has none; this is Snowflake's.
//! Pure.
//!
//! Each row of the joined table gets the time of the next one with the same keys. It counts up to there, so a row finds one at
//! most, and what is planned is an ordinary join over the keys. Late rows change nothing: times decide, not arrivals.

use datafusion::common::JoinType;
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::{lag, lead};
use datafusion::logical_expr::{Expr, ExprFunctionExt};
use lake_syntax::{self as ast, BinaryOp, ExprId};

use crate::resolver::relation::Relation;
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

const CONDITION: &str = "MATCH_CONDITION compares a time of each table: write MATCH_CONDITION (a.time >= b.time)";
const KEYS: &str = "the keys of an ASOF JOIN are equal columns: write ON a.id = b.id AND a.kind = b.kind";

impl Resolver<'_> {
    pub(super) fn as_of_join(
        &mut self,
        [left, mut right]: [Relation; 2],
        at: ExprId,
        constraint: &ast::JoinConstraint,
        outer: &Scope,
    ) -> Result<Relation> {
        let attributes = [left.attributes.as_slice(), right.attributes.as_slice()].concat();
        let scope = outer.with_columns(&attributes);
        let comparison = self.comparison_of_sides(at, &right, &scope)?;
        let (time, op, right_time) = comparison.ok_or_else(|| self.unsupported(at, CONDITION))?;
        // The next row is the one that is closer, and still not beyond.
        let (next, beyond) = match op {
            BinaryOp::GtEq => (lead(right_time.clone(), Some(1), None), BinaryOp::Lt),
            BinaryOp::Gt => (lead(right_time.clone(), Some(1), None), BinaryOp::LtEq),
            BinaryOp::LtEq => (lag(right_time.clone(), Some(1), None), BinaryOp::Gt),
            BinaryOp::Lt => (lag(right_time.clone(), Some(1), None), BinaryOp::GtEq),
            _ => return Err(self.unsupported(at, CONDITION)),
        };
        let mut pending = match constraint {
            ast::JoinConstraint::On(id) => vec![*id],
            ast::JoinConstraint::None => Vec::new(),
            ast::JoinConstraint::Using(_) | ast::JoinConstraint::Natural => return Err(self.unsupported(at, KEYS)),
        };
        let (mut keys, mut on) = (Vec::new(), self.binary(at.into(), time.clone(), op, right_time.clone())?);
        while let Some(id) = pending.pop() {
            if let ast::Expr::Binary { left, op: BinaryOp::And, right } = self.tree[id] {
                pending.extend([right, left]);
            } else if let Some((one, BinaryOp::Eq, other)) = self.comparison_of_sides(id, &right, &scope)? {
                keys.push(other.clone());
                on = on.and(one.eq(other));
            } else {
                // Any other condition would choose among rows after the last one is found.
                return Err(self.unsupported(id, KEYS));
            }
        }
        let next = next.partition_by(keys).order_by(vec![right_time.sort(true, true)]).build()?;
        let next = self.append_window(&mut right.plan, next)?;
        let is_last = next.clone().is_null().or(self.binary(at.into(), time, beyond, next)?);
        let plan = self.join_plans([left.plan, right.plan], JoinType::Left, Some(on.and(is_last)))?;
        Ok(Relation::new(plan, attributes))
    }

    /// The value of the left side, how it compares, and the value of the right side; `None` for another condition.
    fn comparison_of_sides(
        &mut self,
        id: ExprId,
        right_side: &Relation,
        scope: &Scope,
    ) -> Result<Option<(Expr, BinaryOp, Expr)>> {
        let ast::Expr::Binary { left, op, right } = self.tree[id] else { return Ok(None) };
        let (one, other) = (self.expression(left, scope)?, self.expression(right, scope)?);
        let is_right = |value: &Expr| {
            let mut sides = value.column_refs().into_iter().map(|column| right_side.plan.schema().has_column(column));
            sides.next().filter(|first| sides.all(|side| side == *first))
        };
        let (one, op, other) = match (is_right(&one), is_right(&other), op) {
            (Some(false), Some(true), _) => (one, op, other),
            (Some(true), Some(false), BinaryOp::GtEq) => (other, BinaryOp::LtEq, one),
            (Some(true), Some(false), BinaryOp::Gt) => (other, BinaryOp::Lt, one),
            (Some(true), Some(false), BinaryOp::LtEq) => (other, BinaryOp::GtEq, one),
            (Some(true), Some(false), BinaryOp::Lt) => (other, BinaryOp::Gt, one),
            (Some(true), Some(false), BinaryOp::Eq) => (other, op, one),
            _ => return Ok(None),
        };
        let (one, other) = self.comparable(id.into(), one, other)?;
        Ok(Some((one, op, other)))
    }
}
