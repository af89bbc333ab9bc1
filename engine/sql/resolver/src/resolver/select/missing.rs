//! Filters and sorts on their own. They may use columns that an earlier step has left out, and aggregates of its groups. Pure.

use std::collections::HashSet;
use std::mem::take;
use std::sync::Arc;

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction_owned};
use datafusion::logical_expr::{Distinct, DistinctOn, Expr, LogicalPlan, Unnest, Window};
use lake_syntax::{self as ast, ExprId};

use super::aggregate::Source;
use super::block::Block;
use super::inspect::{contains, is_aggregate, is_unnest, is_window, local_nodes, references};
use crate::resolver::relation::{Attribute, Relation, Visibility};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

/// What the steps since the last alias, join or set operation have left out.
#[derive(Default)]
pub(in crate::resolver) struct DroppedColumns {
    attributes: Vec<Attribute>,
    is_grouped: bool,
}

impl DroppedColumns {
    /// `before` is needed only for a step that chooses columns.
    pub(in crate::resolver) fn record(&mut self, step: &ast::Plan, mut before: Vec<Attribute>, after: &[Attribute]) {
        use ast::Plan::{Filter, Frame, Generate, Limit, Select, Sort, Transform};
        match step {
            Filter { .. } | Frame { .. } | Generate { .. } | Limit { .. } | Sort { .. } => return,
            Select(select) if select.distinct.is_none() && select.grouping.is_some() => {
                *self = Self { attributes: Vec::new(), is_grouped: true };
            }
            Select(select) if select.distinct.is_none() => {}
            Transform { .. } => {}
            _ => {
                *self = Self::default();
                return;
            }
        }
        let same = before.iter().zip(after).take_while(|(old, new)| old.column.name == new.column.name).count();
        if same == before.len() {
            return;
        }
        let kept: HashSet<&str> = after.iter().skip(same).map(|attribute| attribute.column.name.as_str()).collect();
        before.drain(..same);
        before.retain(|attribute| !kept.contains(attribute.column.name.as_str()));
        // A plain name means the column that was left out last.
        let names: HashSet<String> = before.iter().map(|attribute| attribute.name.to_lowercase()).collect();
        for earlier in &mut self.attributes {
            if earlier.is_visible() && !names.is_empty() && names.contains(&earlier.name.to_lowercase()) {
                earlier.visibility = Visibility::Qualified;
            }
        }
        self.attributes.extend(before);
    }
}

impl Resolver<'_> {
    pub(in crate::resolver) fn filter(
        &mut self,
        input: Relation,
        dropped: &DroppedColumns,
        id: ExprId,
        outer: &Scope,
    ) -> Result<Relation> {
        let mut condition =
            self.in_step_scope(&input, dropped, id, outer, |resolver, scope| resolver.condition(id, scope))?;
        if contains(&condition, |node| is_window(node) || is_unnest(node)) {
            let message =
                "window functions and generators are not allowed in WHERE: write QUALIFY, or make a column of it first";
            return Err(self.error(id, "INVALID_WHERE_CONDITION", message));
        }
        if !dropped.is_grouped && contains(&condition, is_aggregate) {
            return Err(self.error(
                id,
                "INVALID_WHERE_CONDITION",
                "aggregate functions are not allowed in WHERE: write HAVING",
            ));
        }
        let mut block = Block::new(self.with_missing_columns(id, &input, dropped, &mut condition)?);
        let is_seeded = |part: &Expr| contains(part, |node| matches!(node, Expr::WindowFunction(_)));
        if is_seeded(&condition) {
            // Only the rows that meet the conditions before it draw a number.
            let mut parts = split_conjunction_owned(condition);
            let rest = parts.split_off(parts.iter().position(is_seeded).unwrap_or_default());
            for part in conjunction(parts).into_iter().chain(rest) {
                self.filter_block(&mut block, part)?;
            }
        } else {
            self.filter_block(&mut block, condition)?;
        }
        Ok(Relation::new(block.plan, input.attributes))
    }

    pub(in crate::resolver) fn sort(
        &mut self,
        mut input: Relation,
        dropped: &DroppedColumns,
        order: &ast::Order,
        outer: &Scope,
    ) -> Result<Relation> {
        let visible: Vec<Attribute> = input.visible().cloned().collect();
        if let [key] = order.keys.as_slice()
            && self.means_all(key.value, &visible)
            && self.means_all(key.value, &dropped.attributes)
        {
            let keys = self.order_by_all(key, &visible)?;
            return Ok(Relation::new(self.sorted(input.plan, keys)?, input.attributes));
        }
        let mut keys = Vec::with_capacity(order.keys.len());
        for key in &order.keys {
            let mut resolved = self.in_step_scope(&input, dropped, key.value, outer, |resolver, scope| {
                resolver.order_key(key, &visible, scope)
            })?;
            input.plan = self.with_missing_columns(key.value, &input, dropped, &mut resolved.expr)?;
            keys.push(resolved);
        }
        let mut block = Block::new(input.plan);
        self.compute_windows(&mut block, &[], keys.iter_mut().map(|key| &mut key.expr).collect())?;
        Ok(Relation::new(self.sorted(block.plan, keys)?, input.attributes))
    }

    /// Columns that were left out come last, and within an aggregate first.
    fn in_step_scope<T>(
        &mut self,
        input: &Relation,
        dropped: &DroppedColumns,
        id: ExprId,
        outer: &Scope,
        resolve: impl FnOnce(&mut Self, &Scope) -> Result<T>,
    ) -> Result<T> {
        let below = outer.with_columns(&dropped.attributes);
        let scope = below.with_columns(&input.attributes);
        let aggregates = |node: &ExprId| matches!(&self.tree[*node], ast::Expr::Call(call) if self.is_aggregate(call));
        if dropped.is_grouped && local_nodes(self.tree, &[id], &|_| false).iter().any(aggregates) {
            return resolve(
                self,
                &scope.with_values(&[]).with_aggregate_scope(&scope.with_columns(&dropped.attributes)),
            );
        }
        resolve(self, &scope)
    }

    /// The plan of the input with all that `clause` reads.
    fn with_missing_columns(
        &mut self,
        at: ExprId,
        input: &Relation,
        dropped: &DroppedColumns,
        clause: &mut Expr,
    ) -> Result<LogicalPlan> {
        let (mut plan, mut above) = (input.plan.clone(), Vec::new());
        let (used, has_aggregate) = (references(clause), contains(clause, is_aggregate));
        let mut missing: Vec<&Attribute> =
            dropped.attributes.iter().filter(|known| used.contains(&known.column)).collect();
        loop {
            missing.retain(|attribute| !plan.schema().has_column(&attribute.column));
            if missing.is_empty() && !has_aggregate {
                break;
            }
            if dropped.is_grouped
                && let LogicalPlan::Aggregate(aggregate) = &plan
            {
                let source = Source { at: at.into(), clauses: &[at], input: &dropped.attributes };
                plan = self.extend_aggregate(source, aggregate.clone(), clause)?;
                break;
            }
            let below = match (&plan, plan.inputs().as_slice()) {
                (LogicalPlan::Aggregate(_) | LogicalPlan::SubqueryAlias(_), _) | (_, [] | [_, _, ..]) => None,
                (_, [only]) => Some((*only).clone()),
            };
            let Some(below) = below else {
                return Err(match missing.first() {
                    Some(column) => self.unresolved_column(at.into(), &[column.name.to_string()], &input.attributes),
                    None => self.error(
                        at,
                        "UNSUPPORTED_EXPR_FOR_OPERATOR",
                        "an aggregate needs rows that were just grouped",
                    ),
                });
            };
            above.push(std::mem::replace(&mut plan, below));
        }
        let mut wanted = references(clause);
        wanted.sort();
        wanted.dedup();
        while let Some(operator) = above.pop() {
            plan = self.passing_columns(operator, plan, &wanted)?;
        }
        Ok(plan)
    }

    /// The operator over a wider input, of which it passes on the wanted columns.
    fn passing_columns(&self, operator: LogicalPlan, mut input: LogicalPlan, wanted: &[Column]) -> Result<LogicalPlan> {
        let is_new = |column: &&Column| input.schema().has_column(column) && !operator.schema().has_column(column);
        let added: Vec<Expr> = wanted.iter().filter(is_new).cloned().map(Expr::Column).collect();
        Ok(match operator {
            LogicalPlan::Projection(projection) => self.projection(input, [projection.expr, added].concat())?,
            LogicalPlan::Window(window) => LogicalPlan::Window(Window::try_new(window.window_expr, Arc::new(input))?),
            LogicalPlan::Unnest(unnest) => {
                LogicalPlan::Unnest(Unnest::try_new(Arc::new(input), unnest.exec_columns, unnest.options)?)
            }
            // The other readers of shared rows lack these columns, so this one computes its own.
            LogicalPlan::Extension(_) => input,
            // Further columns must not make rows different.
            LogicalPlan::Distinct(distinct) => {
                let (keys, items) = match distinct {
                    Distinct::On(on) => (on.on_expr, on.select_expr),
                    Distinct::All(rows) => {
                        rows.schema().iter().map(|column| (Expr::from(column), Expr::from(column))).unzip()
                    }
                };
                LogicalPlan::Distinct(Distinct::On(DistinctOn::try_new(
                    keys,
                    [items, added].concat(),
                    None,
                    Arc::new(input),
                )?))
            }
            other => other.map_children(|_| Ok(Transformed::yes(take(&mut input))))?.data,
        })
    }
}
