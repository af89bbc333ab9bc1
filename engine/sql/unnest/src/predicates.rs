//! Subqueries in expressions, and the NULL of IN, ANY and ALL. Pure.

use std::mem::take;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinConstraint, JoinType, NullEquality, ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::bool_or;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison, SetQuantifier};
use datafusion::logical_expr::utils::{can_hash, conjunction, disjunction};
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Join, LogicalPlan, Operator, binary_expr, lit};

use super::builders::{aggregate, columns, filter, lookup, named, project};
use super::dependent_join::OuterRows;
use super::determinism::is_deterministic;
use super::limits::is_single_row;
use super::references::{has_subquery, outer_references};
use crate::shared_rows::SharedId;

/// `values op ANY (plan)`, or its negation.
struct Quantified {
    values: Vec<Expr>,
    op: Operator,
    plan: Arc<LogicalPlan>,
    is_negated: bool,
}

impl Quantified {
    fn comparison(&self) -> Option<Expr> {
        conjunction(
            self.values.iter().zip(columns(&self.plan)).map(|(value, key)| binary_expr(value.clone(), self.op, key)),
        )
    }
}

/// A condition of WHERE or ON, with `IS TRUE` around each IN whose NULL has the effect of false. Those need fewer joins.
pub(super) fn as_condition(condition: Expr) -> Expr {
    if !has_subquery(&condition) {
        return condition;
    }
    match push_negation(condition) {
        Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
            binary_expr(as_condition(*left), op, as_condition(*right))
        }
        predicate @ (Expr::InSubquery(_) | Expr::SetComparison(_)) => predicate.is_true(),
        other => other,
    }
}

/// As values, Spark's IN and NOT IN of a subquery are false where SQL has NULL. Negations around them move inwards first.
pub(super) fn as_value(value: Expr) -> Result<Expr> {
    let rewritten = value.transform_down_up(
        |part| Ok(Transformed::yes(push_negation(part))),
        |part| Ok(Transformed::yes(if matches!(part, Expr::InSubquery(_)) { part.is_true() } else { part })),
    );
    Ok(rewritten?.data)
}

fn push_negation(expr: Expr) -> Expr {
    let operand = match expr {
        Expr::Not(operand) if has_subquery(&operand) => *operand,
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right })
            if *right == lit(false) && has_subquery(&left) =>
        {
            *left
        }
        other => return other,
    };
    match operand {
        Expr::Not(plain) => push_negation(*plain),
        Expr::Exists(exists) => Expr::Exists(Exists { negated: !exists.negated, ..exists }),
        Expr::InSubquery(lookup) => Expr::InSubquery(InSubquery { negated: !lookup.negated, ..lookup }),
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And, right }) => Expr::Not(left).or(Expr::Not(right)),
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => Expr::Not(left).and(Expr::Not(right)),
        other => Expr::Not(Box::new(other)),
    }
}

impl OuterRows<'_> {
    /// Keeps the rows that meet a part of a conjunction.
    pub(super) fn retain(&mut self, condition: Expr) -> Result<()> {
        if let Expr::Exists(Exists { subquery, negated }) = &condition {
            return self.semi_join(
                &subquery.subquery,
                if *negated { JoinType::LeftAnti } else { JoinType::LeftSemi },
                None,
            );
        }
        if let Expr::IsTrue(predicate) = &condition
            && let Some(any) = self.quantified(predicate)?
        {
            return if any.is_negated {
                self.anti_join(&any)
            } else {
                self.semi_join(&any.plan, JoinType::LeftSemi, any.comparison())
            };
        }
        let condition = self.lower(condition, &mut Vec::new())?;
        self.filter([condition])
    }

    /// The expression with columns in the place of its subqueries. `joined` has those that these rows have already.
    pub(super) fn lower(&mut self, expr: Expr, joined: &mut Vec<(Expr, Expr)>) -> Result<Expr> {
        let lowered = expr.transform_down(|part| {
            if let Some(value) = lookup(joined, &part) {
                return Ok(Transformed::new(value, true, TreeNodeRecursion::Jump));
            }
            let Some(value) = self.subquery_value(&part)? else { return Ok(Transformed::no(part)) };
            joined.push((part, value.clone()));
            Ok(Transformed::new(value, true, TreeNodeRecursion::Jump))
        });
        Ok(lowered?.data)
    }

    /// `None` if the expression itself is no subquery.
    pub(super) fn subquery_value(&mut self, expr: &Expr) -> Result<Option<Expr>> {
        let (value, is_negated) = match expr {
            Expr::ScalarSubquery(subquery) => (self.scalar(&subquery.subquery)?, false),
            Expr::Exists(Exists { subquery, negated }) => (self.exists(&subquery.subquery, None)?, *negated),
            Expr::IsTrue(predicate) => {
                let Some(any) = self.quantified(predicate)? else { return Ok(None) };
                let value = match if any.is_negated { self.meets_null(&any)? } else { Some(lit(false)) } {
                    Some(meets_null) => self.exists(&any.plan, any.comparison())?.or(meets_null),
                    None => self.exists(&any.plan, any.comparison().map(Expr::is_not_false))?,
                };
                (value, any.is_negated)
            }
            _ => {
                let Some(mut any) = self.quantified(expr)? else { return Ok(None) };
                if !is_deterministic(&any.plan) && outer_references(&any.plan).is_empty() {
                    any.plan = Arc::new(SharedId::allocate().mark(Arc::unwrap_or_clone(any.plan)));
                }
                let meets_null = match self.meets_null(&any)? {
                    Some(meets_null) => meets_null,
                    None => self.exists(&any.plan, any.comparison().map(Expr::is_null))?,
                };
                let unknown = meets_null.and(lit(ScalarValue::Boolean(None)));
                (self.exists(&any.plan, any.comparison())?.or(unknown), any.is_negated)
            }
        };
        Ok(Some(if is_negated { !value } else { value }))
    }

    fn quantified(&mut self, predicate: &Expr) -> Result<Option<Quantified>> {
        let (value, op, subquery, is_negated) = match predicate {
            Expr::InSubquery(InSubquery { expr, subquery, negated }) => (expr, Operator::Eq, subquery, *negated),
            Expr::SetComparison(SetComparison { expr, subquery, op, quantifier: SetQuantifier::Any }) => {
                (expr, *op, subquery, false)
            }
            Expr::SetComparison(SetComparison { expr, subquery, op, quantifier: SetQuantifier::All }) => {
                (expr, op.negate().ok_or_else(|| internal_datafusion_err!("{op} is no comparison"))?, subquery, true)
            }
            _ => return Ok(None),
        };
        let plan = Arc::clone(&subquery.subquery);
        let mut values = match self.lower(Expr::clone(value), &mut Vec::new())? {
            Expr::ScalarFunction(row) if plan.schema().fields().len() > 1 => row.args,
            value => vec![value],
        };
        for value in values.iter_mut().filter(|value| value.is_volatile()) {
            *value = self.names.append(&mut self.plan, value.clone())?;
        }
        Ok(Some(Quantified { values, op, plan, is_negated }))
    }

    /// Keeps the rows for which every comparison is false.
    fn anti_join(&mut self, any: &Quantified) -> Result<()> {
        let key_type = any.plan.schema().field(0).data_type();
        if let [value] = any.values.as_slice()
            && any.op == Operator::Eq
            && value.any_column_refs()
            && can_hash(key_type)
            && !key_type.is_null()
            && outer_references(&any.plan).is_empty()
            && self.is_nullable(any)?
        {
            // An expression might be folded to a constant, which is no key.
            let value = if value.try_as_col().is_some() {
                value.clone()
            } else {
                self.names.append(&mut self.plan, value.clone())?
            };
            let on = vec![(value, Expr::from(any.plan.schema().qualified_field(0)))];
            let (left, right, nulls) =
                (Arc::new(take(&mut self.plan)), Arc::clone(&any.plan), NullEquality::NullEqualsNothing);
            self.plan = LogicalPlan::Join(Join::try_new(
                left,
                right,
                on,
                None,
                JoinType::LeftAnti,
                JoinConstraint::On,
                nulls,
                true,
            )?);
            return Ok(());
        }
        let Some(meets_null) = self.meets_null(any)? else {
            return self.semi_join(&any.plan, JoinType::LeftAnti, any.comparison().map(Expr::is_not_false));
        };
        self.filter([!meets_null])?;
        self.semi_join(&any.plan, JoinType::LeftAnti, any.comparison())
    }

    /// Whether the comparison with some row is NULL. It reads the subquery again, so that the equalities remain keys of a hash
    /// join. `None` where that is of no use, or may find other rows.
    fn meets_null(&mut self, any: &Quantified) -> Result<Option<Expr>> {
        let plan = any.plan.as_ref();
        if !self.is_nullable(any)? {
            return Ok(Some(lit(false)));
        }
        if any.op != Operator::Eq || is_single_row(plan) || !is_deterministic(plan) || self.needs_domain(plan)? {
            return Ok(None);
        }
        let has_null =
            |values: Vec<Expr>| disjunction(values.into_iter().map(Expr::is_null)).unwrap_or_else(|| lit(false));
        let (value_has_null, key_has_null) = (has_null(any.values.clone()), has_null(columns(plan)));
        if any.values.len() == 1 {
            let mut calls = Vec::new();
            let result = named(self.names.push(&mut calls, bool_or(key_has_null)), &self.names.next());
            // It is NULL if the subquery has no rows.
            let some_key_is_null = self.scalar(&project(aggregate(plan.clone(), Vec::new(), calls)?, vec![result])?)?;
            return Ok(Some(some_key_is_null.clone().is_true().or(value_has_null.and(some_key_is_null.is_not_null()))));
        }
        // Only the rows that have a NULL are compared with all rows of the other side.
        let is_unknown = any.comparison().map(Expr::is_null);
        let by_key = self.exists(&filter(plan.clone(), [key_has_null])?, is_unknown.clone())?;
        let mut flagged = plan.clone();
        let flag = self.names.append(&mut flagged, lit(true))?;
        let value_has_null = self.names.append(&mut self.plan, value_has_null)?;
        let by_value = self.exists(&flagged, is_unknown.map(|is_unknown| value_has_null.eq(flag).and(is_unknown)))?;
        Ok(Some(by_key.or(by_value)))
    }

    fn is_nullable(&self, any: &Quantified) -> Result<bool> {
        let mut is_nullable = any.plan.schema().fields().iter().any(|field| field.is_nullable());
        for value in &any.values {
            is_nullable |= value.nullable(self.plan.schema())?;
        }
        Ok(is_nullable)
    }
}
