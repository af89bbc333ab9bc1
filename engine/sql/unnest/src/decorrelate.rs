//! Takes the outer references out of the plan of a subquery, from the leaves up. Pure.
//!
//! Correlated conditions move up as far as they can. Past a node that looks at several rows only equalities can, which become
//! keys of that node. Where that is not enough, the rows are joined with the domain, whose columns then stand for the references.

use std::cell::OnceCell;
use std::sync::Arc;

use datafusion::common::tree_node::TreeNode;
use datafusion::common::{Column, DFSchema, JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, disjunction, split_binary, split_conjunction};
use datafusion::logical_expr::{
    Aggregate, BinaryExpr, Distinct, DistinctOn, Expr, ExprSchemable, Join, LogicalPlan, Operator, TableScan, Union,
    Window, binary_expr, lit, when,
};

use super::aggregates::join_groups;
use super::builders::{
    NameGenerator, aggregate, as_left_join, columns, filter, join, join_conditions, named_as, null_safe_eq, one_row,
    project, replace, union, values_as_union, with_input,
};
use super::domain::domain;
use super::limits::limit_as_window;
use super::references::{is_same_reference, node_contains, outer_references, refers_to};
use crate::shared_rows::SharedId;

/// For each outer row, the subquery has those rows of `plan` that meet `conditions`.
#[derive(Debug, Clone)]
pub(super) struct Decorrelated {
    /// It has the columns of the subquery and perhaps more, in any order.
    pub(super) plan: LogicalPlan,
    pub(super) conditions: Vec<Expr>,
    /// Whether the conditions are `column <=> reference`, one for each reference and in their order.
    pub(super) has_domain: bool,
}

impl Decorrelated {
    fn uncorrelated(plan: LogicalPlan) -> Self {
        Self { plan, conditions: Vec::new(), has_domain: false }
    }

    /// The two sides of each condition. With a domain, they are its columns and the references.
    pub(super) fn sides(&self) -> impl Iterator<Item = (&Expr, &Expr)> {
        self.conditions.iter().filter_map(|condition| match condition {
            Expr::BinaryExpr(BinaryExpr { left, right, .. }) => Some((left.as_ref(), right.as_ref())),
            _ => None,
        })
    }

    /// Puts the columns of the domain, if there is one, in the place of the references.
    fn substitute(&self, exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        if !self.has_domain {
            return Ok(exprs);
        }
        let mut column = |part: &Expr| {
            self.sides().find(|(_, reference)| is_same_reference(reference, part)).map(|(column, _)| column.clone())
        };
        exprs.into_iter().map(|expr| replace(expr, &mut column)).collect()
    }
}

/// Removes the references to one outer plan. Those to queries further out are constants to it.
#[derive(Clone)]
pub(super) struct Decorrelator<'a> {
    outer: &'a LogicalPlan,
    shared: &'a OnceCell<SharedId>,
    references: Vec<Expr>,
    pub(super) names: &'a NameGenerator,
    /// The work tables of the recursions around the plan, which have the columns of the domain after their own.
    pub(super) work_tables: Vec<TableScan>,
}

impl<'a> Decorrelator<'a> {
    pub(super) fn new(
        outer: &'a LogicalPlan,
        shared: &'a OnceCell<SharedId>,
        subquery: &LogicalPlan,
        names: &'a NameGenerator,
    ) -> Self {
        let mut references = outer_references(subquery);
        references.retain(|reference| refers_to(reference, outer.schema()));
        Self { outer, shared, references, names, work_tables: Vec::new() }
    }

    pub(super) fn decorrelate(&self, plan: &LogicalPlan) -> Result<Decorrelated> {
        if !self.is_correlated_plan(plan)? {
            return Ok(Decorrelated::uncorrelated(plan.clone()));
        }
        match plan {
            LogicalPlan::Filter(node) => self.filter(self.decorrelate(&node.input)?, factored(&node.predicate)),
            LogicalPlan::Projection(node) => self.project(self.decorrelate(&node.input)?, node.expr.clone()),
            LogicalPlan::Aggregate(node) => self.aggregate(node),
            LogicalPlan::Window(node) => self.window(node),
            LogicalPlan::Join(node) => self.join(node),
            LogicalPlan::Limit(node) => self.decorrelate(&limit_as_window(node, self.names)?),
            LogicalPlan::Values(node) => self.decorrelate(&values_as_union(node)?),
            LogicalPlan::Repartition(node) => self.decorrelate(&node.input),
            LogicalPlan::Distinct(Distinct::On(node)) => self.distinct_on(node),
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let (rows, _) = self.partition(self.decorrelate(input)?, &[])?;
                let rows = self.project(rows, columns(input))?;
                Ok(Decorrelated { plan: with_input(plan.clone(), &rows.plan)?, ..rows })
            }
            // A join with the domain further up would lose the order.
            LogicalPlan::Sort(node) if node.fetch.is_none() => {
                let (rows, _) = self.partition(self.decorrelate(&node.input)?, &plan.expressions())?;
                let sorted = plan.with_new_exprs(rows.substitute(plan.expressions())?, vec![rows.plan])?;
                Ok(Decorrelated { plan: sorted, ..rows })
            }
            // The projection copies the columns of the conditions, which the node might replace.
            LogicalPlan::Unnest(node) => {
                let rows = self.project(self.decorrelate(&node.input)?, columns(&node.input))?;
                Ok(Decorrelated { plan: with_input(plan.clone(), &rows.plan)?, ..rows })
            }
            LogicalPlan::Union(node) => self.union(node),
            LogicalPlan::RecursiveQuery(node) => self.recursion(node),
            LogicalPlan::TableScan(scan) if let Some(wider) = self.work_table(scan) => {
                self.scan_work_table(scan, wider)
            }
            _ => not_impl_err!("a table function that uses the query around it: write a JOIN"),
        }
    }

    pub(super) fn project(&self, mut rows: Decorrelated, items: Vec<Expr>) -> Result<Decorrelated> {
        if items.iter().any(|item| self.is_correlated(item)) {
            rows = self.join_domain(rows)?;
        }
        let mut items = rows.substitute(items)?;
        let conditions = self.names.carry(&mut items, rows.plan.schema(), rows.conditions)?;
        Ok(Decorrelated { plan: project(rows.plan, items)?, conditions, has_domain: rows.has_domain })
    }

    /// The groups that `node` makes of `input`. An outer row without matches has none.
    pub(super) fn group(&self, input: Decorrelated, node: &Aggregate) -> Result<Decorrelated> {
        let (rows, mut keys) =
            self.partition(input, &[node.group_expr.as_slice(), node.aggr_expr.as_slice()].concat())?;
        keys.extend(rows.substitute(node.group_expr.clone())?);
        let calls = rows.substitute(node.aggr_expr.clone())?;
        // The constructor adds plain keys to each grouping set.
        Ok(Decorrelated { plan: aggregate(rows.plan, keys, calls)?, ..rows })
    }

    /// Whether a node that computes `exprs` from several of these rows needs the domain.
    pub(super) fn needs_domain(&self, rows: &Decorrelated, exprs: &[Expr]) -> bool {
        let takes_whole_partitions = |condition: &Expr| {
            !condition.is_volatile()
                && (!condition.any_column_refs() || self.as_key(condition, rows.plan.schema()).is_some())
        };
        rows.has_domain
            || exprs.iter().any(|expr| self.is_correlated(expr))
            || !rows.conditions.iter().all(takes_whole_partitions)
    }

    /// The rows with keys that divide them so that each outer row matches one whole partition, or none.
    fn partition(&self, mut rows: Decorrelated, exprs: &[Expr]) -> Result<(Decorrelated, Vec<Expr>)> {
        if self.needs_domain(&rows, exprs) {
            let rows = self.join_domain(rows)?;
            let keys = rows.sides().map(|(column, _)| column.clone()).collect();
            return Ok((rows, keys));
        }
        let (mut items, mut keys) = (columns(&rows.plan), Vec::new());
        for condition in &mut rows.conditions {
            if let Some((inner, op, outer)) = self.as_key(condition, rows.plan.schema()) {
                let key = self.names.push(&mut items, inner);
                *condition = binary_expr(key.clone(), op, outer);
                keys.push(key);
            }
        }
        Ok((Decorrelated { plan: project(rows.plan, items)?, ..rows }, keys))
    }

    /// The inner side, the operator and the outer side of an equality.
    fn as_key(&self, condition: &Expr, schema: &DFSchema) -> Option<(Expr, Operator, Expr)> {
        let Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::Eq | Operator::IsNotDistinctFrom), right }) =
            condition
        else {
            return None;
        };
        let (inner, outer) = if self.is_correlated(left) { (right, left) } else { (left, right) };
        // A cast that the analyzer adds later could make two keys equal.
        let (one, other) = (inner.get_type(schema).ok()?, outer.get_type(schema).ok()?);
        let is_exact =
            one == other || (one.is_string() && other.is_string()) || (one.is_integer() && other.is_integer());
        (is_exact && inner.any_column_refs() && !self.is_correlated(inner) && !outer.any_column_refs())
            .then(|| (Expr::clone(inner), *op, Expr::clone(outer)))
    }

    pub(super) fn join_domain(&self, rows: Decorrelated) -> Result<Decorrelated> {
        if rows.has_domain {
            return Ok(rows);
        }
        let domain = self.domain()?;
        let on = domain.substitute(rows.conditions)?;
        let plan = if rows.plan == one_row() {
            filter(domain.plan, on)?
        } else {
            join(domain.plan, rows.plan, JoinType::Inner, on)?
        };
        Ok(Decorrelated { plan, ..domain })
    }

    fn domain(&self) -> Result<Decorrelated> {
        let column = |reference: &Expr| match reference {
            Expr::OuterReferenceColumn(_, column) => Some(column.clone()),
            _ => None,
        };
        let wanted: Vec<Column> = self.references.iter().filter_map(column).collect();
        let plan = domain(self.outer, self.shared, &wanted, self.names)?;
        Ok(self.with_domain(columns(&plan), plan))
    }

    pub(super) fn with_domain(&self, keys: Vec<Expr>, plan: LogicalPlan) -> Decorrelated {
        let conditions =
            keys.into_iter().zip(&self.references).map(|(key, reference)| null_safe_eq(key, reference.clone()));
        Decorrelated { plan, conditions: conditions.collect(), has_domain: true }
    }

    fn filter(&self, mut rows: Decorrelated, conditions: Vec<Expr>) -> Result<Decorrelated> {
        let (correlated, plain): (Vec<Expr>, Vec<Expr>) =
            rows.substitute(conditions)?.into_iter().partition(|condition| self.is_correlated(condition));
        rows.conditions.extend(correlated);
        Ok(Decorrelated { plan: filter(rows.plan, plain)?, ..rows })
    }

    fn aggregate(&self, node: &Aggregate) -> Result<Decorrelated> {
        let groups = self.group(self.decorrelate(&node.input)?, node)?;
        // In Spark, not even the empty grouping set has a row for an empty input.
        if !node.group_expr.is_empty() {
            return Ok(groups);
        }
        let domain = self.domain()?;
        let on = domain.substitute(groups.conditions)?;
        Ok(Decorrelated { plan: join_groups(domain.plan, groups.plan, on, node, self.names)?, ..domain })
    }

    fn window(&self, node: &Window) -> Result<Decorrelated> {
        let (rows, keys) = self.partition(self.decorrelate(&node.input)?, &node.window_expr)?;
        let mut partitioned = |part: &Expr| {
            let Expr::WindowFunction(call) = part else { return None };
            let mut call = call.clone();
            call.params.partition_by.splice(..0, keys.iter().cloned());
            Some(Expr::WindowFunction(call))
        };
        let calls = rows.substitute(node.window_expr.clone())?.into_iter().map(|call| replace(call, &mut partitioned));
        let window = Window::try_new(calls.collect::<Result<_>>()?, Arc::new(rows.plan))?;
        Ok(Decorrelated { plan: LogicalPlan::Window(window), ..rows })
    }

    fn distinct_on(&self, node: &DistinctOn) -> Result<Decorrelated> {
        let mut rows = node.input.as_ref().clone();
        let number = self.names.append_row_number(
            &mut rows,
            node.on_expr.clone(),
            node.sort_expr.clone().unwrap_or_default(),
        )?;
        self.decorrelate(&project(filter(rows, [number.eq(lit(1_u64))])?, node.select_expr.clone())?)
    }

    fn union(&self, node: &Union) -> Result<Decorrelated> {
        let (schema, mut plans) = (&node.schema, Vec::new());
        let output: Vec<Column> =
            (0..schema.fields().len() + self.references.len()).map(|_| self.names.next()).collect();
        for input in &node.inputs {
            let (rows, mut items) = (self.join_domain(self.decorrelate(input)?)?, columns(input));
            items.extend(rows.sides().map(|(column, _)| column.clone()));
            plans.push(project(
                rows.plan,
                items.into_iter().zip(&output).map(|(item, column)| item.alias(&column.name)).collect(),
            )?);
        }
        let mut values: Vec<Expr> = output.into_iter().map(Expr::Column).collect();
        let keys = values.split_off(schema.fields().len());
        self.project(self.with_domain(keys, union(plans)?), named_as(values, schema))
    }

    fn join(&self, node: &Join) -> Result<Decorrelated> {
        let (left, right, kind) = as_left_join(node);
        let (mut left, mut right) = (self.decorrelate(left)?, self.decorrelate(right)?);
        let mut on = join_conditions(node);
        if node.null_aware {
            // NOT IN makes such a join only if nothing but its left side can be correlated.
            let plan = LogicalPlan::Join(Join { left: Arc::new(left.plan), ..node.clone() }).recompute_schema()?;
            return Ok(Decorrelated { plan, ..left });
        }
        match kind {
            JoinType::Full => return self.full_join(self.join_domain(left)?, self.join_domain(right)?, on),
            JoinType::Inner if right.has_domain => std::mem::swap(&mut left, &mut right),
            _ => {}
        }
        on.extend(right.conditions);
        if kind != JoinType::Inner && on.iter().any(|condition| self.is_correlated(condition)) {
            left = self.join_domain(left)?;
        }
        let (correlated, on): (Vec<Expr>, Vec<Expr>) =
            left.substitute(on)?.into_iter().partition(|condition| self.is_correlated(condition));
        left.conditions.extend(correlated);
        Ok(Decorrelated { plan: join(left.plan, right.plan, kind, on)?, ..left })
    }

    fn full_join(&self, left: Decorrelated, right: Decorrelated, mut on: Vec<Expr>) -> Result<Decorrelated> {
        on.extend(right.conditions.iter().cloned());
        let plan = join(left.plan.clone(), right.plan.clone(), JoinType::Full, left.substitute(on)?)?;
        let (mut items, mut keys) = (columns(&plan), Vec::new());
        for ((one, _), (other, _)) in left.sides().zip(right.sides()) {
            keys.push(self.names.push(&mut items, when(one.clone().is_null(), other.clone()).otherwise(one.clone())?));
        }
        Ok(self.with_domain(keys, project(plan, items)?))
    }

    fn is_correlated(&self, expr: &Expr) -> bool {
        refers_to(expr, self.outer.schema())
    }

    fn is_correlated_plan(&self, plan: &LogicalPlan) -> Result<bool> {
        let mut is_reference = |part: &Expr| self.references.iter().any(|reference| is_same_reference(reference, part));
        let is_work_table =
            |node: &LogicalPlan| matches!(node, LogicalPlan::TableScan(scan) if self.work_table(scan).is_some());
        plan.exists(|node| Ok(is_work_table(node) || node_contains(node, &mut is_reference)))
    }
}

/// The parts of a conjunction. `(k = o.k AND a) OR (k = o.k AND b)` gives `k = o.k`, which can be a key, and `a OR b`.
fn factored(condition: &Expr) -> Vec<Expr> {
    let mut parts = Vec::new();
    for part in split_conjunction(condition) {
        let branches: Vec<Vec<&Expr>> = split_binary(part, Operator::Or).into_iter().map(split_conjunction).collect();
        let mut common = branches.first().cloned().unwrap_or_default();
        common.retain(|term| {
            term.contains_outer() && !term.is_volatile() && branches.iter().all(|branch| branch.contains(term))
        });
        let rest = branches
            .into_iter()
            .map(|branch| conjunction(branch.into_iter().filter(|term| !common.contains(term)).cloned()));
        let rest = rest.collect::<Option<Vec<Expr>>>().and_then(disjunction);
        parts.extend(common.into_iter().cloned().chain(rest));
    }
    parts
}
