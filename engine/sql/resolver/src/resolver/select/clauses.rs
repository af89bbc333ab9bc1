//! One SELECT: what the names in its clauses mean, and the order of its operators. Pure.

use std::mem::take;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{Distinct, DistinctOn, Expr, LogicalPlan, Sort, SortExpr, lit};
use lake_syntax::{self as ast, ExprId, PlanId};

use super::aggregate::Source;
use super::block::{Block, column_ids};
use super::grouping::{GroupBy, first_of_each_name, written_keys};
use super::inspect::{contains, is_aggregate, is_constant, is_unnest, is_window, local_nodes, references, semantic_eq};
use super::items::columns_of;
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

/// The resolved clauses after the list.
#[derive(Default)]
struct Clauses {
    having: Option<Expr>,
    qualify: Option<Expr>,
    distinct_on: Vec<SortExpr>,
    order: Vec<SortExpr>,
}

impl Clauses {
    fn expressions(&mut self) -> Vec<&mut Expr> {
        let keys = self.distinct_on.iter_mut().chain(&mut self.order).map(|key| &mut key.expr);
        self.having.iter_mut().chain(&mut self.qualify).chain(keys).collect()
    }
}

impl Resolver<'_> {
    pub(in crate::resolver) fn select(
        &mut self,
        at: PlanId,
        select: &ast::Select,
        input: Relation,
        outer: &Scope,
    ) -> Result<Relation> {
        let (mut block, input) = (Block::new(input.plan), input.attributes);
        let no_grouping = ast::Grouping::default();
        let grouping = select.grouping.as_ref().unwrap_or(&no_grouping);
        let (keys, rows) = (written_keys(grouping), outer.with_columns(&input));
        let mut values = self.time_windows(&mut block, &[keys.as_slice(), select.items.as_slice()].concat(), &rows)?;
        if select.grouping.is_some() {
            values.push(NamedExpr::new(self.function(at.into(), "grouping_id", Vec::new())?, "grouping__id"));
        }
        // Only the window of a GROUP BY hides a column.
        let is_key = |value: &NamedExpr| !keys.is_empty() && !grouping.outputs_keys && value.name.ends_with("window");
        values.retain(|value| is_key(value) || input.iter().all(|column| !same_name(&column.name, &value.name)));

        let mut selected = Vec::new();
        if grouping.outputs_keys {
            for &id in if grouping.declared_keys.is_empty() { &keys } else { &grouping.declared_keys } {
                selected.push((id, self.select_items(&mut block, &[id], &input, &[], outer)?));
            }
        }
        let mut outputs: Vec<Attribute> = selected.iter().flat_map(|(_, columns)| columns.clone()).collect();
        let with_keys = outer.with_columns(&outputs);
        let items = self.select_items(&mut block, &select.items, &input, &values, &with_keys)?;
        outputs.extend(items);
        let group_by = match &select.grouping {
            Some(grouping) => self.group_by(at.into(), &mut block, grouping, &selected, (&input, &outputs), outer)?,
            None => self.group_by_values(&mut block, Vec::new())?.0,
        };

        let mut aliases = first_of_each_name(&outputs);
        if aliases.len() < outputs.len() {
            let is_rival = |later: &&Attribute| {
                aliases
                    .iter()
                    .any(|first| same_name(&first.name, &later.name) && self.is_rival_alias(&block, first, later))
            };
            let rivals: Vec<Attribute> = outputs.iter().filter(is_rival).cloned().collect();
            aliases.extend(rivals);
        }
        let aliases = outer.with_columns(&aliases);
        let columns = aliases.with_columns(&input);
        let mut clauses =
            self.select_clauses(select, &mut block, &group_by, (&input, &outputs), &columns.with_values(&values))?;
        let columns = columns_of(&outputs);
        if select.grouping.is_some()
            || select.having.is_some()
            || block.pending.values().any(|value| contains(value, is_aggregate))
            || clauses.expressions().iter().any(|clause| contains(clause, is_aggregate))
        {
            let order = select.order.iter().flat_map(|order| &order.keys).map(|key| key.value);
            let written: Vec<ExprId> =
                select.items.iter().copied().chain(select.having).chain(select.qualify).chain(order).collect();
            let source = Source { at: at.into(), clauses: &written, input: &input };
            self.aggregate_block(source, &mut block, group_by, &columns, clauses.expressions())?;
        }
        Ok(Relation::new(self.plan_clauses(at, select, block, columns, clauses)?, outputs))
    }

    /// In `scope` a name is a column of the input before it is an item. That holds within aggregates and windows. Elsewhere items
    /// come first, in HAVING after the keys.
    fn select_clauses(
        &mut self,
        select: &ast::Select,
        block: &mut Block,
        group_by: &GroupBy,
        (input, outputs): (&[Attribute], &[Attribute]),
        scope: &Scope,
    ) -> Result<Clauses> {
        let mut clauses = Clauses::default();
        let is_postgres = self.is_postgres();
        let is_key = |column: &&Attribute| {
            let reads_it = |key: &Expr| is_postgres && key.column_refs().contains(&column.column);
            group_by.keys.iter().any(|key| key.value.try_as_col() == Some(&column.column) || reads_it(&key.value))
        };
        if let Some(id) = select.having {
            let items = self.preferred_items(id, outputs, &input.iter().filter(is_key).cloned().collect::<Vec<_>>());
            // Unlike WHERE, HAVING casts its condition.
            let value = self.expression(id, &scope.with_values(&items).with_aggregate_scope(scope))?;
            if block.reaches(&value, is_window) {
                return Err(self.error(
                    id,
                    "UNSUPPORTED_EXPR_FOR_OPERATOR",
                    "window functions are not allowed in HAVING: write QUALIFY",
                ));
            }
            clauses.having = Some(self.explicit_cast(id.into(), value, &DataType::Boolean)?);
        }
        if let Some(id) = select.qualify {
            let columns: Vec<Attribute> =
                input.iter().filter(|column| select.grouping.is_none() || is_key(column)).cloned().collect();
            let items = self.preferred_items(id, outputs, &columns);
            clauses.qualify = Some(self.condition(id, &scope.with_values(&items).with_aggregate_scope(scope))?);
        }
        let on = select.distinct.iter().flatten().map(|&value| ast::SortKey {
            value,
            is_ascending: true,
            nulls_first: None,
        });
        let on: Vec<ast::SortKey> = on.collect();
        let order = select.order.as_ref().map(|order| order.keys.as_slice()).unwrap_or_default();
        for (keys, resolved) in [(on.as_slice(), &mut clauses.distinct_on), (order, &mut clauses.order)] {
            for key in keys {
                // In PostgreSQL only a name that stands alone means an item before a column.
                let is_name = matches!(&self.tree[key.value], ast::Expr::Column { parts, .. } if parts.len() == 1);
                let items = self.preferred_items(key.value, outputs, if is_postgres && !is_name { input } else { &[] });
                let is_all = keys.len() == 1 && self.means_all(key.value, input) && self.means_all(key.value, outputs);
                let scope = scope.with_values(&items).with_aggregate_scope(scope);
                resolved.extend(if is_all {
                    self.order_by_all(key, outputs)?
                } else {
                    vec![self.order_key(key, outputs, &scope)?]
                });
            }
        }
        for clause in clauses.expressions() {
            *clause = self.hoist_calls(block, take(clause), is_unnest)?;
        }
        Ok(clauses)
    }

    /// The items that a clause names, unless one of `rivals` fits the name. An item does not fit if it is one of several, or lacks
    /// the field or the elements that the clause takes of it.
    fn preferred_items(&mut self, clause: ExprId, items: &[Attribute], rivals: &[Attribute]) -> Vec<NamedExpr> {
        let (tree, empty) = (self.tree, Scope::empty());
        let nodes = local_nodes(tree, &[clause], &|_| false);
        let indexed: Vec<ExprId> = nodes
            .iter()
            .filter_map(|id| if let ast::Expr::Extract { value, .. } = tree[*id] { Some(value) } else { None })
            .collect();
        let mut names: Vec<&String> = Vec::new();
        for id in nodes {
            let ast::Expr::Column { parts, frame: None } = &tree[id] else { continue };
            let mut fits = |columns: &[Attribute]| match self.find_column(id, parts, None, &empty.with_columns(columns))
            {
                Ok(Some(found)) => {
                    !indexed.contains(&id) || self.data_type(&found.expr).is_ok_and(|found| found.is_nested())
                }
                _ => false,
            };
            if fits(items) && !fits(rivals) {
                names.extend(parts.first());
            }
        }
        items.iter().filter(|item| names.iter().any(|name| same_name(name, &item.name))).map(NamedExpr::from).collect()
    }

    pub(super) fn order_by_all(&mut self, key: &ast::SortKey, items: &[Attribute]) -> Result<Vec<SortExpr>> {
        items.iter().map(|item| self.directed(key, item.expr())).collect()
    }

    pub(super) fn order_key(&mut self, key: &ast::SortKey, items: &[Attribute], scope: &Scope) -> Result<SortExpr> {
        let value = match self.tree[key.value] {
            ast::Expr::Literal(ast::Literal::Int(position @ 0..)) => {
                self.item_at(key.value, "ORDER", position, items)?
            }
            _ => self.expression(key.value, scope)?,
        };
        self.directed(key, value)
    }

    fn directed(&mut self, key: &ast::SortKey, value: Expr) -> Result<SortExpr> {
        let nulls_first = key.nulls_first.unwrap_or(key.is_ascending);
        Ok(self.comparison_key(value)?.sort(key.is_ascending, nulls_first))
    }

    /// SORT BY sorts all rows, too: then those of each partition are sorted.
    pub(super) fn sorted(&self, plan: LogicalPlan, mut expr: Vec<SortExpr>) -> Result<LogicalPlan> {
        let Some((_, leading)) = expr.split_last_mut() else { return Ok(plan) };
        self.normalize_zeros(leading)?;
        Ok(LogicalPlan::Sort(Sort { expr, input: Arc::new(plan), fetch: None }))
    }

    /// For keys whose ties matter. Arrow sorts `-0.0` before `0.0`, and their sum is `0.0`.
    pub(in crate::resolver) fn normalize_zeros(&self, keys: &mut [SortExpr]) -> Result<()> {
        for key in keys {
            let data_type = self.data_type(&key.expr)?;
            if data_type.is_floating() {
                key.expr = take(&mut key.expr) + lit(ScalarValue::new_zero(&data_type)?);
            }
        }
        Ok(())
    }

    /// The operators above the aggregation.
    fn plan_clauses(
        &mut self,
        at: PlanId,
        select: &ast::Select,
        mut block: Block,
        mut columns: Vec<Column>,
        mut clauses: Clauses,
    ) -> Result<LogicalPlan> {
        if let Some(condition) = clauses.having.take() {
            self.filter_block(&mut block, condition)?;
        }
        if self.is_postgres() && select.distinct.is_none() && !clauses.order.is_empty() {
            clauses.order.extend(self.element_position(&mut block)?.map(|position| position.sort(true, false)));
        }
        self.compute_windows(&mut block, &columns, clauses.expressions())?;
        if let Some(condition) = clauses.qualify.take() {
            self.filter_block(&mut block, condition)?;
        }
        let mut further = Vec::new();
        for key in clauses.expressions() {
            *key = over_items(&block, &columns, take(key))?;
            further.extend(references(key));
        }
        let Clauses { distinct_on, order, .. } = clauses;
        let is_distinct = select.distinct.is_some() && distinct_on.is_empty();
        if is_distinct {
            let own = column_ids(&block.plan);
            if further.iter().any(|column| own.contains(&column.name) && !columns.contains(column)) {
                let message = "with SELECT DISTINCT, the keys of ORDER BY must be in the SELECT list";
                return Err(self.error(at, "UNRESOLVED_COLUMN.WITH_SUGGESTION", message));
            }
        }
        columns.extend(further);
        let plan = self.project_block(block, columns)?;
        if select.distinct.is_none() {
            return self.sorted(plan, order);
        }
        let all: Vec<Expr> = plan.schema().iter().map(Expr::from).collect();
        if !is_distinct {
            let (on, order) =
                (distinct_on.into_iter().map(|key| key.expr).collect(), Some(order).filter(|keys| !keys.is_empty()));
            return Ok(LogicalPlan::Distinct(Distinct::On(DistinctOn::try_new(on, all, order, Arc::new(plan))?)));
        }
        let keys = all.iter().map(|column| self.comparison_key(column.clone())).collect::<Result<Vec<_>>>()?;
        let distinct = if keys == all {
            Distinct::All(Arc::new(plan))
        } else {
            Distinct::On(DistinctOn::try_new(keys, all, None, Arc::new(plan))?)
        };
        self.sorted(LogicalPlan::Distinct(distinct), order)
    }
}

/// A key with the columns of the items in the place of what they compute.
fn over_items(block: &Block, items: &[Column], key: Expr) -> Result<Expr> {
    let replaced = key.transform_down(|node| {
        if node.try_as_col().is_some_and(|column| items.contains(column)) {
            return Ok(Transformed::no(node));
        }
        let computes = |item: &&Column| block.pending.get(&item.name).is_some_and(|value| semantic_eq(value, &node));
        Ok(match items.iter().find(computes).filter(|_| !is_constant(&node) && !node.is_volatile()) {
            Some(item) => Transformed::yes(Expr::Column(item.clone())),
            None => Transformed::no(node),
        })
    })?;
    Ok(replaced.data)
}
