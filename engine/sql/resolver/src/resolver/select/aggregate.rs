//! Plans an aggregation, and rewrites expressions over rows to expressions over groups. Pure.

use std::collections::HashSet;
use std::mem::take;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue};
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_aggregate::expr_fn::{count, first_value, grouping};
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison};
use datafusion::logical_expr::utils::{grouping_set_to_exprlist, split_binary};
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, binary_expr, cast, grouping_set, lit, not, when};
use lake_syntax::{self as ast, ExprId, NodeId};

use super::block::{Block, column_ids};
use super::grouping::{GroupBy, Key};
use super::inspect::{contains, fingerprint, is_aggregate, is_constant, is_unnest, is_window, local_nodes, references};
use crate::resolver::expressions::negate_condition;
use crate::resolver::relation::Attribute;
use crate::resolver::state::{Resolver, same_name};
use crate::spark::SESSION_WINDOW;

/// What an error about an aggregation can name and point at.
#[derive(Clone, Copy)]
pub(super) struct Source<'s> {
    pub(super) at: NodeId,
    pub(super) clauses: &'s [ExprId],
    pub(super) input: &'s [Attribute],
}

struct Groups<'s> {
    source: Source<'s>,
    /// Spark's name for the use of a column that is no key.
    condition: &'static str,
    input_ids: HashSet<String>,
    keys: Vec<PlannedKey>,
    /// Different aggregates, with their fingerprints and their columns.
    calls: Vec<(u64, Expr, Column)>,
    /// The key of a grouping set that the query lacks, whose row is dropped.
    filler: Option<Expr>,
}

struct PlannedKey {
    key: Key,
    /// Its value in a group.
    result: Expr,
    /// `grouping(key)`: an aggregate or a constant.
    is_absent: Expr,
}

impl Resolver<'_> {
    /// Aggregates the rows of the block. Its pending columns and `clauses` are about groups afterwards.
    pub(super) fn aggregate_block(
        &mut self,
        source: Source,
        block: &mut Block,
        mut group_by: GroupBy,
        outputs: &[Column],
        clauses: Vec<&mut Expr>,
    ) -> Result<()> {
        let condition = match (group_by.keys.is_empty(), group_by.is_all) {
            (true, true) => "UNRESOLVED_ALL_IN_GROUP_BY",
            (true, false) => "MISSING_GROUP_BY",
            (false, _) => "MISSING_AGGREGATION",
        };
        let mut groups = Groups {
            source,
            condition,
            input_ids: column_ids(&block.plan),
            keys: Vec::new(),
            calls: Vec::new(),
            filler: None,
        };
        let mut rows = Block::new(take(&mut block.plan));
        let group_expr = self.plan_keys(&mut groups, &mut rows, &mut group_by)?;
        let mut rewritten = Vec::new();
        for (id, value) in &block.pending {
            rewritten.push((id.clone(), self.over_groups(&mut groups, block, value.clone())?));
        }
        for column in outputs {
            // An item that is a column of the input keeps its id, also where the group has only a stand-in for it.
            let value = self.over_groups(&mut groups, block, Expr::Column(column.clone()))?;
            if groups.input_ids.contains(&column.name) && value.try_as_col() != Some(column) {
                rewritten.push((column.name.clone(), value));
            }
        }
        for clause in clauses {
            *clause = self.over_groups(&mut groups, block, take(clause))?;
        }
        // Spark has no row of totals over no rows.
        let has_totals =
            !self.is_postgres() && group_by.sets.len() > 1 && group_by.sets.iter().any(|set| set.is_empty());
        let needs_count = has_totals || (group_expr.is_empty() && groups.calls.is_empty());
        let row_count = if needs_count { Some(self.aggregate_column(&mut groups, count(lit(1_i64)))?) } else { None };
        let mut aggr_expr = Vec::with_capacity(groups.calls.len());
        for (_, call, column) in groups.calls {
            aggr_expr.push(self.hoist_windows(&mut rows, call)?.alias(column.name));
        }
        self.compute_columns(&mut rows, group_expr.iter().chain(&aggr_expr).flat_map(references).collect())?;
        block.plan = LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(rows.plan), group_expr, aggr_expr)?);
        block.pending = rewritten.into_iter().collect();
        block.hoisted.clear();
        self.columns.update(block.plan.schema());
        if group_by.sets.len() > 1 {
            // The analyzer takes this column away again.
            let kept = block.plan.schema().iter().filter(|(_, field)| field.name() != Aggregate::INTERNAL_GROUPING_ID);
            let kept = kept.map(Expr::from).collect();
            block.plan = self.projection(take(&mut block.plan), kept)?;
        }
        if let Some(filler) = groups.filler {
            self.filter_block(block, filler.is_null())?;
        }
        match row_count.filter(|_| has_totals) {
            Some(row_count) => self.filter_block(block, row_count.gt(lit(0_i64))),
            None => Ok(()),
        }
    }

    /// An aggregation with the further aggregates of `clause`, which is about its groups afterwards.
    pub(super) fn extend_aggregate(
        &mut self,
        source: Source,
        aggregate: Aggregate,
        clause: &mut Expr,
    ) -> Result<LogicalPlan> {
        let mut keys = Vec::new();
        for (key, column) in
            grouping_set_to_exprlist(&aggregate.group_expr)?.into_iter().zip(aggregate.schema.columns())
        {
            let (value, is_absent) = (key.clone().unalias(), grouping(key.clone()));
            let spellings = Vec::from_iter(self.provenance.unzoned_keys.get(&column.name).cloned());
            keys.push(PlannedKey { key: Key { value, spellings }, result: Expr::Column(column), is_absent });
        }
        let (condition, input_ids) = ("UNRESOLVED_COLUMN.WITH_SUGGESTION", column_ids(&aggregate.input));
        let mut groups = Groups { source, condition, input_ids, keys, calls: Vec::new(), filler: None };
        *clause = self.over_groups(&mut groups, &Block::default(), take(clause))?;
        let mut aggr_expr = aggregate.aggr_expr;
        aggr_expr.extend(groups.calls.into_iter().map(|(_, call, column)| call.alias(column.name)));
        Aggregate::try_new(aggregate.input, aggregate.group_expr, aggr_expr).map(LogicalPlan::Aggregate)
    }

    /// What the operator groups by. Keys of grouping sets are columns, because DataFusion finds them again by their text.
    fn plan_keys(&mut self, groups: &mut Groups, rows: &mut Block, group_by: &mut GroupBy) -> Result<Vec<Expr>> {
        let has_sets = group_by.sets.len() > 1;
        let mut planned = Vec::with_capacity(group_by.keys.len());
        for (position, key) in take(&mut group_by.keys).into_iter().enumerate() {
            if !group_by.sets.iter().any(|set| set.contains(&position)) {
                let result = lit(ScalarValue::try_from(&self.data_type(&key.value)?)?);
                groups.keys.push(PlannedKey { key, result, is_absent: lit(1_i32) });
                planned.push(None);
                continue;
            }
            if has_sets
                && contains(
                    &key.value,
                    |node| matches!(node, Expr::ScalarFunction(call) if call.name() == SESSION_WINDOW),
                )
            {
                return Err(
                    self.unsupported(groups.source.at, "session_window cannot be in ROLLUP, CUBE or GROUPING SETS")
                );
            }
            let compared = self.comparison_key(key.value.clone())?;
            let is_itself = compared == key.value;
            let compared = self.hoist_windows(rows, compared)?;
            let (expr, column) = if has_sets || matches!(compared, Expr::Column(_)) {
                let column = self.define_once(rows, compared)?;
                (Expr::Column(column.clone()), column)
            } else {
                let column = self.column_for("group_key", &compared)?;
                (compared.alias(&column.name), column)
            };
            let is_absent = if has_sets { grouping(expr.clone()) } else { lit(0_i32) };
            let mut result = Expr::Column(column);
            if !is_itself {
                result = self.aggregate_column(groups, first_value(key.value.clone(), Vec::new()))?;
                if has_sets {
                    result = when(self.aggregate_column(groups, is_absent.clone())?.eq(lit(0_i32)), result).end()?;
                }
            }
            groups.keys.push(PlannedKey { key, result, is_absent });
            planned.push(Some(expr));
        }
        if !has_sets {
            return Ok(planned.into_iter().flatten().collect());
        }
        let mut sets: Vec<Vec<Expr>> = group_by
            .sets
            .iter()
            .map(|set| set.iter().filter_map(|position| planned.get(*position)?.clone()).collect())
            .collect();
        // Without any key DataFusion would make one row for all sets.
        if sets.iter().all(Vec::is_empty) {
            let filler = Expr::Column(self.define_once(rows, lit(true))?);
            if self.is_postgres() {
                // Only a set without keys has a row for no rows.
                sets.push(vec![filler.clone()]);
                groups.filler = Some(filler);
            } else {
                sets.fill(vec![filler]);
            }
        }
        Ok(vec![grouping_set(sets)])
    }

    fn over_groups(&mut self, groups: &mut Groups, block: &Block, expr: Expr) -> Result<Expr> {
        if let Some(planned) = groups.keys.iter().find(|planned| planned.key.matches(&expr)) {
            return Ok(planned.result.clone());
        }
        let rewritten = expr.transform_down(|node| match self.group_value(groups, block, &node)? {
            Some(value) => Ok(Transformed::new(value, true, TreeNodeRecursion::Jump)),
            None => self.subquery_over_groups(groups, block, node),
        })?;
        Ok(rewritten.data)
    }

    /// What a group has for a key or an aggregate. `None` for what is computed from its parts.
    fn group_value(&mut self, groups: &mut Groups, block: &Block, node: &Expr) -> Result<Option<Expr>> {
        // Constants stay, because many functions need them.
        if let Some(planned) = groups.keys.iter().find(|planned| planned.key.matches(node) && !is_constant(node)) {
            return Ok(Some(planned.result.clone()));
        }
        match node {
            Expr::Column(column) if groups.input_ids.contains(&column.name) => Err(self.not_grouped(groups, column)),
            Expr::AggregateFunction(call) if call.func.name() == "grouping" => {
                self.grouping_bits(groups, block, &call.params.args).map(Some)
            }
            _ if is_aggregate(node) => {
                let call = block.inline(node)?;
                call.apply_children(|argument| {
                    let is_foreign = |column: &&Column| !groups.input_ids.contains(&column.name);
                    if contains(argument, |part| is_aggregate(part) || is_window(part) || is_unnest(part)) || argument.column_refs().iter().any(is_foreign) {
                        let message = "an aggregate cannot have an aggregate, a window function or a generator in it: compute that in a subquery";
                        return Err(self.error(groups.source.at, "NESTED_AGGREGATE_FUNCTION", message));
                    }
                    Ok(TreeNodeRecursion::Continue)
                })?;
                self.aggregate_column(groups, call).map(Some)
            }
            // These take a NOT into themselves.
            Expr::InList(_) | Expr::Between(_) | Expr::Like(_) | Expr::InSubquery(_) | Expr::Exists(_) => {
                let opposite = negate_condition(node.clone());
                Ok(groups
                    .keys
                    .iter()
                    .find(|planned| planned.key.matches(&opposite))
                    .map(|planned| not(planned.result.clone())))
            }
            // Chains have lost their brackets.
            Expr::BinaryExpr(chain) if chain.op.is_logic_operator() => {
                let operands = split_binary(node, chain.op);
                let found = groups.keys.iter().find_map(|planned| {
                    let key = split_binary(&planned.key.value, chain.op);
                    let start = operands.windows(key.len()).position(|part| key.len() > 1 && part == key.as_slice())?;
                    Some((start..start + key.len(), planned.result.clone()))
                });
                let Some((range, result)) = found else { return Ok(None) };
                let mut operands: Vec<Expr> = operands.into_iter().cloned().collect();
                operands.splice(range, [result]);
                let rest = operands.into_iter().reduce(|left, right| binary_expr(left, chain.op, right));
                rest.map(|rest| self.over_groups(groups, block, rest)).transpose()
            }
            _ => Ok(None),
        }
    }

    /// If the node is a subquery, its references to the rows become references to the groups.
    fn subquery_over_groups(
        &mut self,
        groups: &mut Groups,
        block: &Block,
        mut node: Expr,
    ) -> Result<Transformed<Expr>> {
        let (Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. })) = &mut node
        else {
            return Ok(Transformed::no(node));
        };
        if subquery.outer_ref_columns.is_empty() {
            return Ok(Transformed::no(node));
        }
        let mut rewrite = |part: Expr| -> Result<Transformed<Expr>> {
            let is_ours =
                |column: &Column| groups.input_ids.contains(&column.name) || block.pending.contains_key(&column.name);
            let Some(local) = as_local(&part, &is_ours)? else { return self.subquery_over_groups(groups, block, part) };
            let Some(value) = self.group_value(groups, block, &local)? else {
                return self.subquery_over_groups(groups, block, part);
            };

            Ok(Transformed::new(self.as_outer_reference(value)?, true, TreeNodeRecursion::Jump))
        };
        let plan = subquery.subquery.as_ref().clone().transform_up(|operator| {
            operator
                .map_expressions(|expr| expr.transform_down(&mut rewrite))
                .map(|mapped| Transformed::yes(mapped.data))
        })?;
        *subquery = lake_engine_unnest::subquery(plan.data);
        Ok(Transformed::yes(node))
    }

    /// `grouping` and `grouping_id`: a bit for each argument, or for each key if the argument is NULL.
    fn grouping_bits(&mut self, groups: &mut Groups, block: &Block, arguments: &[Expr]) -> Result<Expr> {
        let arguments = if matches!(arguments, [Expr::Literal(ScalarValue::Null, _)]) { &[] } else { arguments };
        let mut bits = Vec::new();
        for argument in arguments {
            let value = block.inline(argument)?;
            let Some(planned) = groups.keys.iter().find(|planned| planned.key.matches(&value)) else {
                return Err(self.error(
                    groups.source.at,
                    "GROUPING_COLUMN_MISMATCH",
                    "grouping and grouping_id take only keys of GROUP BY",
                ));
            };
            bits.push(planned.is_absent.clone());
        }
        if arguments.is_empty() {
            bits.extend(groups.keys.iter().map(|planned| planned.is_absent.clone()));
        }
        let bits = bits
            .into_iter()
            .map(|bit| Ok(cast(self.aggregate_column(groups, bit)?, DataType::Int64)))
            .collect::<Result<Vec<_>>>()?;
        Ok(bits.into_iter().reduce(|higher, bit| higher * lit(2_i64) + bit).unwrap_or(lit(0_i64)))
    }

    /// The column of an aggregate. Anything else stays as it is.
    fn aggregate_column(&mut self, groups: &mut Groups, call: Expr) -> Result<Expr> {
        let Expr::AggregateFunction(function) = &call else { return Ok(call) };
        let hash = fingerprint(&call);
        if let Some((.., column)) =
            groups.calls.iter().find(|known| known.0 == hash && known.1 == call && !call.is_volatile())
        {
            return Ok(Expr::Column(column.clone()));
        }
        let column = self.column_for(function.func.name(), &call)?;
        groups.calls.push((hash, call, column.clone()));
        Ok(Expr::Column(column))
    }

    fn not_grouped(&self, groups: &Groups, column: &Column) -> DataFusionError {
        let Source { at, clauses, input } = groups.source;
        let attribute = input.iter().find(|attribute| attribute.column.name == column.name);
        let name =
            attribute.map_or_else(|| column.name.split('#').next().unwrap_or_default(), |attribute| &*attribute.name);
        let nodes =
            local_nodes(self.tree, clauses, &|node| matches!(node, ast::Expr::Call(call) if self.is_aggregate(call)));
        let names_it = |id: &ExprId| matches!(&self.tree[*id], ast::Expr::Column { parts, .. } if parts.iter().any(|part| same_name(part, name)));
        let message = format!("the column '{name}' must be in GROUP BY or in an aggregate, such as any_value({name})");
        self.error(nodes.into_iter().find(names_it).map_or(at, NodeId::from), groups.condition, message)
    }
}

/// A part of a subquery as the query around it would have it, if it reads only columns of that query.
fn as_local(part: &Expr, is_ours: &dyn Fn(&Column) -> bool) -> Result<Option<Expr>> {
    if part.any_column_refs() || !part.contains_outer() {
        return Ok(None);
    }
    let local = part.clone().transform_up(|leaf| match leaf {
        Expr::OuterReferenceColumn(_, column) if is_ours(&column) => Ok(Transformed::yes(Expr::Column(column))),
        other => Ok(Transformed::no(other)),
    })?;
    Ok(local.transformed.then_some(local.data))
}
