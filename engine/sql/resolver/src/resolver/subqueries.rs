//! Subqueries in expressions, and lateral joins, in the form that `unnest` takes. Pure.

use std::sync::Arc;

use datafusion::common::{DFSchema, JoinConstraint, JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::r#struct;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison, SetQuantifier};
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::{Expr, Join, LogicalPlan, Operator, Projection, Subquery, lit};
use lake_engine_unnest::{mentions, subquery, unnest};
use lake_syntax as ast;
use lake_syntax::{ExprId, PlanId};

use super::relation::{Attribute, Relation};
use super::scope::{Layer, Scope};
use super::state::Resolver;
use crate::repeated_plans::is_equivalent;

const TOO_MANY_ROWS: &str = "a subquery that stands for one value has several rows [SCALAR_SUBQUERY_TOO_MANY_ROWS]";

impl Resolver<'_> {
    pub(in crate::resolver) fn subquery(
        &mut self,
        at: ExprId,
        kind: &ast::SubqueryKind,
        plan: PlanId,
        scope: &Scope,
    ) -> Result<Expr> {
        let rows = self.plan(plan, &scope.for_subquery())?;
        let value = self.subquery_expression(at, kind, rows, scope)?;
        for layer in scope.layers() {
            if let Layer::Values(parameters) = layer
                && let Some(used) = parameters
                    .iter()
                    .find(|used| matches!(used.expr, Expr::LambdaVariable(_)) && mentions(&value, &used.expr))
            {
                let message =
                    format!("a subquery cannot use '{}' of a lambda function: explode the array first", used.name);
                return Err(self.error(at, "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.HIGHER_ORDER_FUNCTION", message));
            }
        }
        Ok(value)
    }

    fn subquery_expression(
        &mut self,
        at: ExprId,
        kind: &ast::SubqueryKind,
        rows: Relation,
        scope: &Scope,
    ) -> Result<Expr> {
        let (value, op, quantifier) = match kind {
            ast::SubqueryKind::Scalar => return self.scalar_subquery(at, rows),
            ast::SubqueryKind::Exists => return Ok(Expr::Exists(Exists::new(self.intern_subquery(rows.plan), false))),
            ast::SubqueryKind::Array => return Err(self.error(at, "UNSUPPORTED_FEATURE", "ARRAY takes no query")),
            ast::SubqueryKind::In(values) => {
                let (value, _, keys) = self.subquery_operands(at, values, ast::BinaryOp::Eq, rows, scope)?;
                return Ok(Expr::InSubquery(InSubquery::new(Box::new(value), keys, false)));
            }
            ast::SubqueryKind::Any { value, op } => (*value, *op, SetQuantifier::Any),
            ast::SubqueryKind::All { value, op } => (*value, *op, SetQuantifier::All),
        };
        let (value, op, subquery) = self.subquery_operands(at, &[value], op, rows, scope)?;
        Ok(Expr::SetComparison(SetComparison { expr: Box::new(value), subquery, op, quantifier }))
    }

    pub(in crate::resolver) fn lateral_join(
        &mut self,
        at: PlanId,
        left: LogicalPlan,
        right: LogicalPlan,
        kind: JoinType,
        on: Option<Expr>,
    ) -> Result<LogicalPlan> {
        let right = subquery(right);
        let reads_left = |reference: &Expr| matches!(reference, Expr::OuterReferenceColumn(_, column) if left.schema().has_column(column));
        let right = if matches!(kind, JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti) {
            Arc::new(LogicalPlan::Subquery(right))
        } else if right.outer_ref_columns.iter().any(reads_left) {
            return Err(self.error(at, "INVALID_LATERAL_JOIN_TYPE", "LATERAL needs an inner, a cross or a left join"));
        } else {
            right.subquery
        };
        let on = on.or_else(|| (kind != JoinType::Inner).then(|| lit(true)));
        let nulls = NullEquality::NullEqualsNothing;
        let join = Join::try_new(Arc::new(left), right, Vec::new(), on, kind, JoinConstraint::On, nulls, false)?;
        self.columns.update(&join.schema);
        Ok(LogicalPlan::Join(join))
    }

    pub(in crate::resolver) fn unnest_subqueries(&mut self, plan: LogicalPlan) -> Result<LogicalPlan> {
        unnest(plan, self.session.udf("raise_error")?.call(vec![lit(TOO_MANY_ROWS)]), self.is_postgres())
    }

    pub(super) fn scalar_subquery(&mut self, at: ExprId, rows: Relation) -> Result<Expr> {
        let values: Vec<Expr> = rows.visible().map(Attribute::expr).collect();
        if values.len() != 1 {
            let message = format!("a subquery that stands for one value must have one column, not {}", values.len());
            return Err(self.error(
                at,
                "INVALID_SUBQUERY_EXPRESSION.SCALAR_SUBQUERY_RETURN_MORE_THAN_ONE_OUTPUT_COLUMN",
                message,
            ));
        }
        // DataFusion gives the expression the field of this column, but it is NULL where there is no row.
        let mut output = self.subquery_output(rows.plan, values)?;
        let fields = output.schema.fields().iter().map(|field| field.as_ref().clone().with_nullable(true)).collect();
        output.schema = Arc::new(DFSchema::from_unqualified_fields(fields, output.schema.metadata().clone())?);
        Ok(Expr::ScalarSubquery(self.intern_subquery(LogicalPlan::Projection(output))))
    }

    /// The two sides of IN, ANY or ALL, with types that the plain operator compares.
    fn subquery_operands(
        &mut self,
        at: ExprId,
        ids: &[ExprId],
        op: ast::BinaryOp,
        rows: Relation,
        scope: &Scope,
    ) -> Result<(Expr, Operator, Subquery)> {
        let operator = match op {
            ast::BinaryOp::Eq => Operator::Eq,
            ast::BinaryOp::NotEq => Operator::NotEq,
            ast::BinaryOp::Lt => Operator::Lt,
            ast::BinaryOp::LtEq => Operator::LtEq,
            ast::BinaryOp::Gt => Operator::Gt,
            ast::BinaryOp::GtEq => Operator::GtEq,
            ast::BinaryOp::NullSafeEq => Operator::IsNotDistinctFrom,
            _ => return Err(self.unsupported(at, "ANY and ALL need a comparison before them")),
        };
        let columns: Vec<Expr> = rows.visible().map(Attribute::expr).collect();
        if columns.len() != ids.len() {
            let message = format!(
                "the subquery must have one column for each value: expected {}, found {}",
                ids.len(),
                columns.len()
            );
            return Err(self.error(at, "DATATYPE_MISMATCH.IN_SUBQUERY_LENGTH_MISMATCH", message));
        }
        let (mut values, mut keys) = (Vec::new(), Vec::new());
        for (id, mut key) in ids.iter().zip(columns) {
            let mut value = self.expression(*id, scope)?;
            if let Some(common) =
                self.common_type(&[self.data_type(&value)?, self.data_type(&key)?]).filter(|_| !self.is_postgres())
            {
                (value, key) = (self.cast(at.into(), value, &common)?, self.cast(at.into(), key, &common)?);
            }
            let (value, key) = self.comparable(at.into(), value, key)?;
            values.push(value);
            keys.push(key);
        }
        let value = if values.len() == 1 { values.swap_remove(0) } else { r#struct(values) };
        let output = self.subquery_output(rows.plan, keys)?;
        Ok((value, operator, self.intern_subquery(LogicalPlan::Projection(output))))
    }

    /// A subquery that is written twice gives equal expressions, so that GROUP BY finds it in the SELECT list.
    fn intern_subquery(&mut self, plan: LogicalPlan) -> Subquery {
        let is_nullable = |plan: &LogicalPlan| plan.schema().fields().iter().all(|field| field.is_nullable());
        let is_same = |known: &LogicalPlan| is_nullable(known) == is_nullable(&plan) && is_equivalent(known, &plan);
        if let Some(known) = self.subqueries.iter().find(|known| is_same(&known.subquery)) {
            return known.clone();
        }
        let new = subquery(plan);
        self.subqueries.push(new.clone());
        new
    }

    fn subquery_output(&mut self, input: LogicalPlan, values: Vec<Expr>) -> Result<Projection> {
        let mut items = Vec::new();
        for value in values {
            let field = self.field(&value)?;
            items.push(value.alias(self.columns.add("subquery", &field).name));
        }
        Projection::try_new(items, Arc::new(input))
    }
}
