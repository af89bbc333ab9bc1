//! Joins subqueries to the rows of the query around them. Pure.
//!
//! The last steps of a subquery are computed after the join where that is possible. They then have the outer row at hand, and
//! need no domain.

use std::cell::OnceCell;
use std::mem::take;
use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::metadata::FieldMetadata;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{Aggregate, Expr, Limit, LogicalPlan, ident, lit, when};

use super::aggregates::{aggregate_by_row, join_groups, null_when_empty};
use super::builders::{
    NameGenerator, aggregate, columns, filter, join, lookup, named, named_as, project, replace, with_input,
};
use super::decorrelate::{Decorrelated, Decorrelator};
use super::determinism::is_deterministic;
use super::limits::{for_existence, is_single_row, limit_partitions, with_sort_keys};
use super::references::{localize, outer_references, reads_only, subquery};
use crate::shared_rows::SharedId;

/// DataFusion's name for the result of a mark join.
const MARK: &str = "mark";

/// The outer side of dependent joins. The subqueries must have been unnested themselves.
pub(super) struct OuterRows<'a> {
    /// The rows with what has been joined so far.
    pub(super) plan: LogicalPlan,
    /// The rows before that. A domain of `plan` would double the plan with each subquery.
    input: LogicalPlan,
    /// Set once a domain shares the rows of `input`.
    shared: OnceCell<SharedId>,
    pub(super) names: &'a NameGenerator,
}

impl<'a> OuterRows<'a> {
    pub(super) fn new(plan: LogicalPlan, names: &'a NameGenerator) -> Self {
        Self { input: plan.clone(), plan, shared: OnceCell::new(), names }
    }

    /// The rows with all that was joined.
    pub(super) fn finish(self) -> Result<LogicalPlan> {
        let Some(id) = self.shared.get() else { return Ok(self.plan) };
        // The outer rows are the left side of each join, so they come before their copies.
        let marked = self.plan.transform_down(|node| {
            if node != self.input {
                return Ok(Transformed::no(node));
            }
            Ok(Transformed::new(id.mark(node), true, TreeNodeRecursion::Stop))
        })?;
        Ok(marked.data)
    }

    /// The value of a subquery of which [`is_single_row`] holds.
    pub(super) fn scalar(&mut self, plan: &LogicalPlan) -> Result<Expr> {
        if outer_references(plan).is_empty() {
            return self.names.append(&mut self.plan, Expr::ScalarSubquery(subquery(plan.clone())));
        }
        let mut items = columns(&self.plan);
        let value = match self.join_nullable_value(plan)? {
            Some(value) => value,
            None => only_if(self.join_single_row(plan)?.as_ref(), Expr::from(plan.schema().qualified_field(0)))?,
        };
        let (column, field) = (self.names.next(), plan.schema().field(0));
        let metadata = Some(FieldMetadata::from(field.metadata())).filter(|metadata| !metadata.is_empty());
        items.push(value.alias_with_metadata(&column.name, metadata));
        self.project(items)?;
        Ok(Expr::Column(column))
    }

    /// Whether the subquery has a row that meets `on`, which reads the columns of both sides. It is never NULL.
    pub(super) fn exists(&mut self, plan: &LogicalPlan, on: Option<Expr>) -> Result<Expr> {
        let (plan, on) = simplify_existence(plan, on)?;
        let is_correlated = !outer_references(&plan).is_empty();
        if !is_correlated && on.is_none() {
            let first =
                LogicalPlan::Limit(Limit { skip: None, fetch: Some(Box::new(lit(1_i64))), input: Arc::new(plan) });
            let mut calls = Vec::new();
            let has_row = self.names.push(&mut calls, count(lit(1_i64))).gt(lit(0_i64));
            let plan = project(aggregate(first, Vec::new(), calls)?, vec![named(has_row, &self.names.next())])?;
            return Ok(self.scalar(&plan)?.is_true());
        }
        if !is_single_row(&plan) {
            return self.mark_join(&plan, on);
        }
        let mut items = columns(&self.plan);
        let has_row = self.join_single_row(&filter(plan, on)?)?;
        let has_row = self.names.push(&mut items, has_row.unwrap_or_else(|| lit(true)));
        self.project(items)?;
        Ok(has_row)
    }

    /// A semi join or an anti join.
    pub(super) fn semi_join(&mut self, plan: &LogicalPlan, kind: JoinType, on: Option<Expr>) -> Result<()> {
        let (plan, on) = simplify_existence(plan, on)?;
        let is_joined = if outer_references(&plan).is_empty() { on.is_some() } else { !is_single_row(&plan) };
        if is_joined {
            return self.join(self.decorrelate(&plan)?, kind, on);
        }
        let exists = self.exists(&plan, on)?;
        self.filter([if kind == JoinType::LeftSemi { exists } else { !exists }])
    }

    /// An inner lateral join without a condition. It may add further columns.
    pub(super) fn cross_join(&mut self, plan: &LogicalPlan) -> Result<()> {
        match plan {
            _ if outer_references(plan).is_empty() && !is_single_row(plan) => {
                return self.join(self.decorrelate(plan)?, JoinType::Inner, None);
            }
            LogicalPlan::Projection(node) => {
                let outer = columns(&self.plan);
                self.cross_join(&node.input)?;
                self.project([outer, self.localize(node.expr.clone())?].concat())?;
            }
            LogicalPlan::Filter(node) => {
                self.cross_join(&node.input)?;
                self.filter(self.localize(vec![node.predicate.clone()])?)?;
            }
            LogicalPlan::Unnest(node) => {
                self.cross_join(&node.input)?;
                self.plan = with_input(plan.clone(), &self.plan)?;
            }
            _ if is_single_row(plan) => {
                let has_row = self.join_single_row(plan)?;
                self.filter(has_row)?;
            }
            LogicalPlan::Limit(limit) if !is_deterministic(&self.input) && self.needs_domain(plan).unwrap_or(true) => {
                let id = self.names.append_row_number(&mut self.plan, Vec::new(), Vec::new())?;
                let (rows, mut order) = with_sort_keys(&limit.input, self.names)?;
                for key in &mut order {
                    key.expr = localize(take(&mut key.expr), self.input.schema())?;
                }
                self.cross_join(&rows)?;
                self.plan = limit_partitions(take(&mut self.plan), vec![id], order, limit, self.names)?;
            }
            _ => self.join(self.decorrelate(plan)?, JoinType::Inner, None)?,
        }
        Ok(())
    }

    /// A left lateral join. It may add further columns.
    pub(super) fn left_join(&mut self, plan: &LogicalPlan, on: Option<Expr>) -> Result<()> {
        if !is_single_row(plan) {
            return self.join(self.decorrelate(plan)?, JoinType::Left, on);
        }
        let outer = columns(&self.plan);
        let has_row = self.join_single_row(&filter(plan.clone(), on)?)?;
        let values =
            columns(plan).into_iter().map(|column| only_if(has_row.as_ref(), column)).collect::<Result<_>>()?;
        self.project([outer, named_as(values, plan.schema())].concat())
    }

    /// Whether an aggregate over the subquery would need a domain.
    pub(super) fn needs_domain(&self, plan: &LogicalPlan) -> Result<bool> {
        Ok(self.decorrelator(plan).needs_domain(&self.decorrelate(plan)?, &[]))
    }

    pub(super) fn filter(&mut self, conditions: impl IntoIterator<Item = Expr>) -> Result<()> {
        self.plan = filter(take(&mut self.plan), conditions)?;
        Ok(())
    }

    /// Computes the value before the join, if the NULL of a missing match is right. A comparison with that column then lets
    /// the optimizer make the join an inner one.
    fn join_nullable_value(&mut self, plan: &LogicalPlan) -> Result<Option<Expr>> {
        let Some((node, value)) = null_when_empty(plan) else { return Ok(None) };
        let decorrelator = self.decorrelator(plan);
        let input = decorrelator.decorrelate(&node.input)?;
        if decorrelator.needs_domain(&input, &node.aggr_expr) {
            return Ok(None);
        }
        let mut items = Vec::new();
        let value = self.names.push(&mut items, value);
        let groups = decorrelator.project(decorrelator.group(input, node)?, items)?;
        self.join(groups, JoinType::Left, None)?;
        Ok(Some(value))
    }

    /// Adds the columns of a plan of which [`is_single_row`] holds. Returns the column that says whether its row is there, if it
    /// may not be.
    fn join_single_row(&mut self, plan: &LogicalPlan) -> Result<Option<Expr>> {
        if let LogicalPlan::Aggregate(node) = plan {
            self.plan = self.join_aggregate(&self.decorrelator(plan), node)?;
            return Ok(None);
        }
        let Some(input) = plan.inputs().pop() else { return Ok(None) };
        let outer = columns(&self.plan);
        let has_row = self.join_single_row(input)?;
        match plan {
            LogicalPlan::Projection(node) => {
                let values =
                    self.localize(node.expr.clone())?.into_iter().map(|item| only_if(has_row.as_ref(), item.unalias()));
                let items = named_as(values.collect::<Result<_>>()?, &node.schema);
                self.project(outer.into_iter().chain(has_row.clone()).chain(items).collect())?;
                Ok(has_row)
            }
            LogicalPlan::Filter(node) => {
                let holds = only_if(has_row.as_ref(), localize(node.predicate.clone(), self.input.schema())?)?;
                self.names.append(&mut self.plan, holds.is_true()).map(Some)
            }
            _ => Ok(has_row),
        }
    }

    fn join_aggregate(&self, decorrelator: &Decorrelator<'_>, node: &Aggregate) -> Result<LogicalPlan> {
        let input = decorrelator.decorrelate(&node.input)?;
        if !input.has_domain && decorrelator.needs_domain(&input, &node.aggr_expr) && !is_deterministic(&self.input) {
            return aggregate_by_row(self.plan.clone(), input.plan, self.localize(input.conditions)?, node, self.names);
        }
        let groups = decorrelator.group(input, node)?;
        join_groups(self.plan.clone(), groups.plan, self.localize(groups.conditions)?, node, self.names)
    }

    fn mark_join(&mut self, plan: &LogicalPlan, on: Option<Expr>) -> Result<Expr> {
        // The mark has the qualifier of the right side. New names have none, whichever of them the optimizer keeps.
        let (right, mut keys) = (self.decorrelate(plan)?, Vec::new());
        let on = self.names.carry(&mut keys, right.plan.schema(), on.into_iter().chain(right.conditions).collect())?;
        // DataFusion panics when the right side of a mark join has no column.
        if keys.is_empty() {
            self.names.push(&mut keys, lit(true));
        }
        // A column of the same name steps aside.
        let outer = Arc::clone(self.plan.schema());
        let (mut left, mut renamed) = (Vec::new(), Vec::new());
        for column in outer.columns() {
            if column.name == MARK {
                renamed.push((Expr::Column(column.clone()), self.names.push(&mut left, Expr::Column(column))));
            } else {
                left.push(Expr::Column(column));
            }
        }
        let on = self.localize(on)?.into_iter().map(|part| replace(part, &mut |part| lookup(&renamed, part)));
        let on = on.collect::<Result<_>>()?;
        let left = project(take(&mut self.plan), left)?;
        let mut items = named_as(columns(&left), &outer);
        let mark = self.names.push(&mut items, ident(MARK));
        self.plan = project(join(left, project(right.plan, keys)?, JoinType::LeftMark, on)?, items)?;
        Ok(mark)
    }

    fn join(&mut self, right: Decorrelated, kind: JoinType, on: Option<Expr>) -> Result<()> {
        let on = self.localize(on.into_iter().chain(right.conditions).collect())?;
        self.plan = join(take(&mut self.plan), right.plan, kind, on)?;
        Ok(())
    }

    fn project(&mut self, items: Vec<Expr>) -> Result<()> {
        self.plan = project(take(&mut self.plan), items)?;
        Ok(())
    }

    fn decorrelator(&self, plan: &LogicalPlan) -> Decorrelator<'_> {
        Decorrelator::new(&self.input, &self.shared, plan, self.names)
    }

    fn decorrelate(&self, plan: &LogicalPlan) -> Result<Decorrelated> {
        self.decorrelator(plan).decorrelate(plan)
    }

    fn localize(&self, exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        exprs.into_iter().map(|expr| localize(expr, self.input.schema())).collect()
    }
}

fn simplify_existence(plan: &LogicalPlan, on: Option<Expr>) -> Result<(LogicalPlan, Option<Expr>)> {
    match on {
        Some(on) if reads_only(&on, plan.schema()) && !on.is_volatile() => Ok((filter(plan.clone(), [on])?, None)),
        Some(on) => Ok((plan.clone(), Some(on))),
        None => Ok((for_existence(plan).clone(), None)),
    }
}

fn only_if(has_row: Option<&Expr>, value: Expr) -> Result<Expr> {
    match has_row {
        Some(has_row) => when(has_row.clone(), value).end(),
        None => Ok(value),
    }
}
