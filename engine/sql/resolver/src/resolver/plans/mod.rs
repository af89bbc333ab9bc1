//! Plans other than SELECT: what stands in FROM, set operations, WITH and LIMIT. Pure.

mod as_of_joins;
mod joins;
mod projections;
mod set_operations;
mod struct_alignment;
mod tables;
mod values;
mod with;

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::TreeNode as _;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Limit, LogicalPlan, lit};
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::plan_limits::MAX_PARTS;
use lake_engine_base::sql_type::sql_type;
use lake_engine_unnest::determinism::is_deterministic;
use lake_engine_unnest::shared_rows::SharedRows;
use lake_syntax::{self as ast, ExprId, PlanId};

use super::name_index::NameIndex;
use super::provenance::FrameOccurrence;
use super::relation::Relation;
use super::scope::Scope;
use super::select::DroppedColumns;
use super::sharing::share;
use super::state::Resolver;

/// Right sides, subqueries and CTEs inside each other. Each level takes room on the stack.
const MAX_NESTING: usize = 1_000;

impl Resolver<'_> {
    /// Resolves a plan in which the names of `outer` can be used besides its own.
    pub(in crate::resolver) fn plan(&mut self, id: PlanId, outer: &Scope) -> Result<Relation> {
        self.walk.nesting += 1;
        let frame_step = self.provenance.frame_step.take();
        let dialect = self.dialect.clone();
        let resolved = self.chain(id, outer);
        // An error may have come from within a data frame that has settings of its own.
        self.dialect = dialect;
        self.provenance.frame_step = frame_step;
        self.walk.nesting -= 1;
        resolved
    }

    /// Follows the first inputs in a loop, because a data frame may have thousands of steps.
    fn chain(&mut self, mut id: PlanId, outer: &Scope) -> Result<Relation> {
        let tree = self.tree;
        let (mut above, mut outer_settings) = (Vec::new(), Vec::new());
        while let Some(input) = first_input(&tree[id]) {
            outer_settings.extend(self.enter_settings(id).map(|dialect| (id, dialect)));
            self.walk.frame_depth += usize::from(matches!(tree[id], ast::Plan::Frame { .. }));
            above.push(std::mem::replace(&mut id, input));
        }
        self.walk.nodes += above.len() + 1;
        if self.walk.nesting > MAX_NESTING || self.walk.nodes > MAX_PARTS {
            let message = format!(
                "the query has more than {MAX_PARTS} parts, or more than {MAX_NESTING} queries inside each other: write a \
                 part of it to a table"
            );
            return Err(self.too_large(id, message));
        }
        above.iter().chain([&id]).for_each(|node| self.columns.hints.enter(tree, *node));
        let mut rows = match &tree[id] {
            ast::Plan::Table { name, .. } => self.table(id, name, outer),
            ast::Plan::TableFunction(call) => self.table_function(id, call, outer),
            ast::Plan::Values(rows) => self.values(id, rows, outer),
            ast::Plan::With { ctes, is_recursive, body } => {
                self.with_ctes(id, ctes, *is_recursive, outer, &mut |resolver| resolver.plan(*body, outer))
            }
            _ => Ok(Relation::one_row()),
        }?;
        self.columns.hints.leave(id);
        let last_reader =
            above.iter().position(|id| matches!(tree[*id], ast::Plan::Filter { .. } | ast::Plan::Sort { .. }));
        let mut dropped = DroppedColumns::default();
        while let Some(next) = above.pop() {
            checkpoint()?;
            self.note_frame_step(next);
            if let Some((_, dialect)) = outer_settings.pop_if(|(frame, _)| *frame == next) {
                rows.plan = self.leave_settings(rows.plan, dialect)?;
            }
            let may_drop = matches!(tree[next], ast::Plan::Select(_) | ast::Plan::Transform { .. });
            let is_read = last_reader.is_some_and(|position| position < above.len());
            let before = if may_drop && is_read { rows.attributes.clone() } else { Vec::new() };
            let late = above.last().and_then(|at| Some((*at, self.with_late_where(next, *at)?, rows.clone())));
            rows = match (self.over_input(next, rows, &dropped, outer), late) {
                (Err(error), Some((at, select, input))) => {
                    above.pop();
                    let selected = self.select(at, &select, input, outer).map_err(|_| error)?;
                    self.columns.hints.leave(at);
                    selected
                }
                (resolved, _) => resolved?,
            };
            self.columns.hints.leave(next);
            dropped.record(&tree[next], before, &rows.attributes);
        }
        Ok(rows)
    }

    fn over_input(&mut self, at: PlanId, input: Relation, dropped: &DroppedColumns, outer: &Scope) -> Result<Relation> {
        let tree = self.tree;
        match &tree[at] {
            ast::Plan::Alias { name, columns, .. } => self.alias_relation(at, input, 0, name.as_deref(), columns),
            ast::Plan::Frame { id, columns, .. } => {
                self.walk.frame_depth -= 1;
                let input = self.with_read_columns(at, input, columns)?;
                self.record_frame(*id, &input, 0);
                let Some(&id) = self.repeated_frames.get(&at).filter(|_| !is_deterministic(&input.plan)) else {
                    return Ok(input);
                };
                Ok(Relation::new(
                    share(SharedRows { id, input: input.plan, is_materialized: false })?,
                    input.attributes,
                ))
            }
            ast::Plan::Limit { offset, limit, .. } => {
                let (skip, fetch) =
                    (self.row_count("OFFSET", *offset, outer)?, self.row_count("LIMIT", *limit, outer)?);
                let plan = LogicalPlan::Limit(Limit { skip, fetch, input: Arc::new(input.plan) });
                Ok(Relation::new(plan, input.attributes))
            }
            ast::Plan::Join(join) => self.join(at, input, join, outer),
            ast::Plan::SetOperation { op, right, is_all, columns, .. } => {
                let other = self.plan(*right, outer)?;
                let sides = self.align_sides(at, [input, other], *op, *columns)?;
                if *is_all { self.bag_operation(sides, *op) } else { self.set_operation(sides, *op) }
            }
            ast::Plan::Generate { generator, is_outer, name, columns, .. } => {
                let ast::Expr::Call(call) = &tree[*generator] else { return internal_err!("a generator is no call") };
                let kept = input.attributes.len();
                let rows = self.generate((*generator).into(), input, call, *is_outer, outer)?;
                self.alias_generated(at, rows, kept, call, (name.as_deref(), columns))
            }
            ast::Plan::Transform { transform, .. } => {
                if let ast::Transform::Repartition { keys, .. } = transform.as_ref()
                    && self.is_sql(at.into())
                {
                    // The keys change no row, but must mean something, by the rules of a sort.
                    let keys = keys.iter().filter(|key| !matches!(tree[**key], ast::Expr::Literal(_)));
                    let keys =
                        keys.map(|key| ast::SortKey { value: *key, is_ascending: true, nulls_first: None }).collect();
                    self.sort(input.clone(), dropped, &ast::Order { keys, is_global: false }, outer)?;
                }
                self.transform(at, input, transform, outer)
            }
            ast::Plan::Select(select) => self.select(at, select, input, outer),
            ast::Plan::Filter { condition, .. } => self.filter(input, dropped, *condition, outer),
            ast::Plan::Sort { order, .. } => self.sort(input, dropped, order, outer),
            ast::Plan::Pivot(pivot) => self.pivot(at, pivot, input, outer),
            ast::Plan::Unpivot(unpivot) => self.unpivot(at, unpivot, input, outer),
            _ => internal_err!("a leaf of the plan has an input"),
        }
    }

    /// Notes that the attributes from `first` on are those of a data frame.
    fn record_frame(&mut self, frame: ast::FrameId, rows: &Relation, first: usize) {
        if let Some(occurrences) = self.provenance.frames.get_mut(&frame) {
            let attributes = rows.attributes.iter().skip(first).cloned().collect();
            occurrences.push(FrameOccurrence { depth: self.walk.frame_depth, attributes, index: NameIndex::default() });
        }
    }

    /// NULL is the same as no such clause.
    fn row_count(&mut self, clause: &str, id: Option<ExprId>, outer: &Scope) -> Result<Option<Box<Expr>>> {
        let Some(id) = id else { return Ok(None) };
        let value = if self.is_postgres() { self.limit_value(id, outer) } else { self.expression(id, outer) }?;
        // Such a plan only describes its statement.
        if self.is_postgres() && value.exists(|node| Ok(matches!(node, Expr::Placeholder(_))))? {
            return Ok(Some(Box::new(value)));
        }
        let data_type = self.data_type(&value)?;
        let (reason, found) = if data_type.is_integer() || data_type.is_null() {
            let value = self.cast(id.into(), value, &DataType::Int64)?;
            match self.evaluate(&value)? {
                Some(ScalarValue::Int64(Some(count))) if count < 0 => ("IS_NEGATIVE", count.to_string()),
                Some(count) => return Ok((!count.is_null()).then(|| Box::new(lit(count)))),
                None => ("IS_UNFOLDABLE", "no constant".to_owned()),
            }
        } else {
            ("DATA_TYPE", sql_type(&data_type))
        };
        let message = format!("{clause} takes a constant integer that is not negative, found {found}");
        Err(self.error(id, &format!("INVALID_LIMIT_LIKE_EXPRESSION.{reason}"), message))
    }
}

/// The input that is resolved before all else of a node, in the same scope.
fn first_input(plan: &ast::Plan) -> Option<PlanId> {
    match plan {
        ast::Plan::OneRow
        | ast::Plan::Table { .. }
        | ast::Plan::TableFunction(_)
        | ast::Plan::Values(_)
        | ast::Plan::With { .. } => None,
        ast::Plan::Alias { input, .. }
        | ast::Plan::Frame { input, .. }
        | ast::Plan::Filter { input, .. }
        | ast::Plan::Sort { input, .. }
        | ast::Plan::Limit { input, .. }
        | ast::Plan::Generate { input, .. }
        | ast::Plan::Transform { input, .. }
        | ast::Plan::SetOperation { left: input, .. } => Some(*input),
        ast::Plan::Select(select) => Some(select.input),
        ast::Plan::Join(join) => Some(join.left),
        ast::Plan::Pivot(pivot) => Some(pivot.input),
        ast::Plan::Unpivot(unpivot) => Some(unpivot.input),
    }
}
