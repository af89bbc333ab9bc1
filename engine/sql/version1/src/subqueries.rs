//! `IN (SELECT …)` and `EXISTS` as values. Pure.
//!
//! DataFusion plans the first two in WHERE alone. And unless IN is the whole condition, it is false there where SQL has NULL,
//! so that `id NOT IN (SELECT …) OR …` keeps rows that it must not. Here each becomes a join that marks the rows.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchemaRef, ScalarValue};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    Aggregate, BinaryExpr, Expr, ExprSchemable, Filter, LogicalPlan, LogicalPlanBuilder, Operator, Projection, exists,
    in_subquery, lit, scalar_subquery,
};
use datafusion::optimizer::decorrelate_predicate_subquery::DecorrelatePredicateSubquery;
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

/// It has to come before DataFusion's own rules.
#[derive(Debug)]
pub struct MarkedRows;

impl OptimizerRule for MarkedRows {
    fn name(&self) -> &str {
        "marked_rows"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let input = match &plan {
            LogicalPlan::Filter(filter)
                if !split_conjunction(&filter.predicate)
                    .into_iter()
                    .all(|part| is_planned(part, filter.input.schema())) =>
            {
                &filter.input
            }
            LogicalPlan::Projection(Projection { input, expr, .. }) if expr.iter().any(has_subquery) => input,
            LogicalPlan::Aggregate(Aggregate { input, group_expr, aggr_expr, .. })
                if group_expr.iter().chain(aggr_expr).any(has_subquery) =>
            {
                input
            }
            _ => return Ok(Transformed::no(plan)),
        };
        let is_filter = matches!(plan, LogicalPlan::Filter(_));
        let mut marking = Marking { rows: input.as_ref().clone(), config };
        let (names, columns) = (NamePreserver::new(&plan), plan.schema().columns());
        let marked = plan.map_expressions(|expression| {
            let name = names.save(&expression);
            Ok(expression.transform_down(|node| marking.value(node))?.update_data(|found| name.restore(found)))
        })?;
        let rows =
            LogicalPlanBuilder::from(marked.data.map_children(|_| Ok(Transformed::yes(marking.rows.clone())))?.data);
        let rows = if is_filter { rows.project(columns.into_iter().map(Expr::Column))? } else { rows };
        rows.build().map(Transformed::yes)
    }
}

fn has_subquery(value: &Expr) -> bool {
    value.exists(|node| Ok(matches!(node, Expr::InSubquery(_) | Expr::Exists(_)))).unwrap_or(false)
}

/// Whether DataFusion is right about a whole condition of WHERE.
fn is_planned(condition: &Expr, schema: &DFSchemaRef) -> bool {
    let plain = if let Expr::Not(inner) = condition { inner.as_ref() } else { condition };
    match plain {
        Expr::InSubquery(found)
            if found.subquery.outer_ref_columns.is_empty() && is_null_aware(&found.expr, schema) =>
        {
            true
        }
        _ => is_false_as_null(condition),
    }
}

/// Only a join with a key looks out for NULL, and only when a column of the key is nullable. A constant makes no key.
fn is_null_aware(value: &Expr, schema: &DFSchemaRef) -> bool {
    // The join is made after constants were folded.
    let simplifier = ExprSimplifier::new(SimplifyContext::builder().with_schema(Arc::clone(schema)).build());
    let Ok(value) = &simplifier.simplify(value.clone()) else { return false };
    let is_nullable = |value: &Expr| value.nullable(schema).unwrap_or(true);
    let has_nullable_column = value.column_refs().into_iter().any(|column| is_nullable(&Expr::Column(column.clone())));
    value.any_column_refs() && (has_nullable_column || !is_nullable(value))
}

/// Whether the same rows are kept where each IN is false in the place of NULL.
fn is_false_as_null(condition: &Expr) -> bool {
    match condition {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And | Operator::Or, right }) => {
            is_false_as_null(left) && is_false_as_null(right)
        }
        Expr::InSubquery(found) => !found.negated,
        other => !other.exists(|node| Ok(matches!(node, Expr::InSubquery(_)))).unwrap_or(false),
    }
}

/// DataFusion's join that marks rows takes a column without a table twice, as that of a UNION, and fails.
fn with_table_name(query: Arc<LogicalPlan>) -> Result<Arc<LogicalPlan>> {
    let (table, _) = query.schema().qualified_field(0);
    if table.is_some() || !query.all_out_ref_exprs().is_empty() {
        return Ok(query);
    }
    let named = LogicalPlanBuilder::from(query).alias("__listed")?;
    let key = Expr::Column(Column::from(named.schema().qualified_field(0)));
    Ok(Arc::new(named.project([key])?.build()?))
}

/// Rows that get a column for each question about a subquery.
struct Marking<'a> {
    rows: LogicalPlan,
    config: &'a dyn OptimizerConfig,
}

impl Marking<'_> {
    fn value(&mut self, node: Expr) -> Result<Transformed<Expr>> {
        let (found, negated) = match node {
            Expr::Not(inner) => match *inner {
                Expr::InSubquery(InSubquery { expr, subquery, negated }) => {
                    (self.has(*expr, subquery.subquery)?, !negated)
                }
                Expr::Not(plain) if has_subquery(&plain) => return self.value(*plain),
                Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right })
                    if has_subquery(&left) || has_subquery(&right) =>
                {
                    let (left, right) = (Expr::Not(left), Expr::Not(right));
                    return Ok(Transformed::yes(if op == Operator::And { left.or(right) } else { left.and(right) }));
                }
                other => return Ok(Transformed::no(Expr::Not(Box::new(other)))),
            },
            Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right })
                if *right == lit(false) && has_subquery(&left) =>
            {
                return self.value(Expr::Not(left));
            }
            Expr::Exists(Exists { subquery, negated }) => (self.has_rows(subquery.subquery)?, negated),
            Expr::InSubquery(InSubquery { expr, subquery, negated }) => (self.has(*expr, subquery.subquery)?, negated),
            other => return Ok(Transformed::no(other)),
        };
        let found = if negated { !found } else { found };
        Ok(Transformed::new(found, true, TreeNodeRecursion::Jump))
    }

    /// Without a match it is NULL where the query has a NULL, or has rows and the value is NULL.
    fn has(&mut self, value: Expr, query: Arc<LogicalPlan>) -> Result<Expr> {
        let key = Expr::Column(Column::from(query.schema().qualified_field(0)));
        let mut is_open = lit(false);
        if key.nullable(query.schema())? {
            let nulls = LogicalPlanBuilder::from(query.clone()).filter(key.is_null())?.build()?;
            is_open = self.has_rows(Arc::new(nulls))?;
        }
        if value.nullable(self.rows.schema())? {
            is_open = is_open.or(value.clone().is_null().and(self.has_rows(query.clone())?));
        }
        Ok(self.mark(in_subquery(value, with_table_name(query)?))?.or(is_open.and(lit(ScalarValue::Boolean(None)))))
    }

    fn has_rows(&mut self, query: Arc<LogicalPlan>) -> Result<Expr> {
        if !query.all_out_ref_exprs().is_empty() {
            return self.mark(exists(query));
        }
        let counted = LogicalPlanBuilder::from(query).aggregate(Vec::<Expr>::new(), [count(lit(1_i64))])?;
        Ok(scalar_subquery(Arc::new(counted.build()?)).gt(lit(0_i64)))
    }

    /// The column that says whether a row has a match. DataFusion makes that join for a part of a condition.
    fn mark(&mut self, question: Expr) -> Result<Expr> {
        let asking = LogicalPlan::Filter(Filter::try_new(question.clone().is_true(), Arc::new(self.rows.clone()))?);
        let planned = DecorrelatePredicateSubquery::new().rewrite(asking, self.config)?.data;
        let mut found = None;
        planned.apply(|node| {
            let LogicalPlan::Filter(filter) = node else { return Ok(TreeNodeRecursion::Continue) };
            found = Some(filter.clone()).filter(|filter| !has_subquery(&filter.predicate));
            Ok(TreeNodeRecursion::Stop)
        })?;
        // What it cannot join is an error later, unless no column needs it.
        let Some(Filter { predicate, input, .. }) = found else { return Ok(question) };
        self.rows = Arc::unwrap_or_clone(input);
        Ok(predicate)
    }
}
