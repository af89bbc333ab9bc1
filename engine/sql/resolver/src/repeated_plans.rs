//! Parts that a query has twice, each time with other ids for their columns. Pure.

use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;
use std::sync::Arc;

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion, TreeNodeRewriter};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, Projection};
use lake_engine_unnest::shared_rows::as_shared;

/// Larger parts are compared by their own parts. With [`MAX_CANDIDATES`] it keeps the search linear.
const MAX_NODES: usize = 200;
/// Different parts of one shape.
const MAX_CANDIDATES: usize = 16;

/// Makes each repetition a copy of the first occurrence, below a projection that gives it its own ids. A cluster runs two stages
/// once only if they are the same to the names of their columns.
///
/// # Errors
/// `internal` only.
pub fn align_repetitions(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut tables = HashSet::new();
    let search = plan.apply_with_subqueries(|node| match node {
        LogicalPlan::TableScan(scan) if !tables.insert(scan.table_name.clone()) => Ok(TreeNodeRecursion::Stop),
        _ => Ok(TreeNodeRecursion::Continue),
    })?;
    if search != TreeNodeRecursion::Stop {
        return Ok(plan);
    }
    Ok(plan.rewrite_with_subqueries(&mut Aligner::default())?.data)
}

/// Whether two plans compute the same columns, apart from their names. It may miss that they do.
pub(crate) fn is_equivalent(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    let (fields, others) = (one.schema().fields(), other.schema().fields());
    if fields.len() != others.len()
        || fields.iter().zip(others.iter()).any(|(one, other)| one.metadata() != other.metadata())
    {
        return false;
    }
    match (without_renaming(one), without_renaming(other)) {
        // The equality of scans leaves out what they read.
        (LogicalPlan::TableScan(one), LogicalPlan::TableScan(other)) => {
            one == other && Arc::ptr_eq(&one.source, &other.source)
        }
        (one, other) if let Some((one, other)) = as_shared(one).zip(as_shared(other)) => one.id == other.id,
        (one, other) => {
            let (inputs, others) = (one.inputs(), other.inputs());
            has_same_options(one, other)
                && inputs.len() == others.len()
                && has_same_expressions(one, other)
                && inputs.into_iter().zip(others).all(|(one, other)| is_equivalent(one, other))
        }
    }
}

#[derive(Default)]
struct Aligner {
    /// For each node on the way from the root, its shape and its plan, if it is a first occurrence.
    path: Vec<Option<(u64, LogicalPlan)>>,
    /// First occurrences by their shapes, before and after their own parts were aligned.
    firsts: HashMap<u64, Vec<(LogicalPlan, LogicalPlan)>>,
}

impl TreeNodeRewriter for Aligner {
    type Node = LogicalPlan;

    fn f_down(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let shape = shape(&node);
        let mut firsts = shape.and_then(|shape| self.firsts.get(&shape)).into_iter().flatten().take(MAX_CANDIDATES);
        let Some((_, first)) = firsts.find(|(first, _)| is_equivalent(first, &node)) else {
            self.path.push(shape.map(|shape| (shape, node.clone())));
            return Ok(Transformed::no(node));
        };
        self.path.push(None);
        let mut copy = first.clone();
        let (found, wanted) = (copy.schema().columns(), node.schema().columns());
        if found != wanted {
            let items = found
                .into_iter()
                .zip(wanted)
                .map(|(found, wanted)| Expr::Column(found).alias_qualified(wanted.relation, wanted.name));
            copy = LogicalPlan::Projection(Projection::try_new(items.collect(), Arc::new(copy))?);
        }
        Ok(Transformed::new(copy, true, TreeNodeRecursion::Jump))
    }

    fn f_up(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        if let Some((shape, original)) = self.path.pop().flatten() {
            self.firsts.entry(shape).or_default().push((original, node.clone()));
        }
        Ok(Transformed::no(node))
    }
}

/// A hash that equivalent plans have in common. `None` for a plan without a stage of its own, and for a join, which a projection
/// would separate from the joins around it.
fn shape(plan: &LogicalPlan) -> Option<u64> {
    if !matches!(
        plan,
        LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_) | LogicalPlan::Window(_) | LogicalPlan::Distinct(_)
    ) {
        return None;
    }
    // No projection may name this column: the analyzer takes it away when it resolves `grouping(…)`.
    if plan.schema().has_column_with_unqualified_name(Aggregate::INTERNAL_GROUPING_ID) {
        return None;
    }
    let (mut hasher, mut nodes, mut has_stage) = (DefaultHasher::new(), vec![plan], false);
    for _ in 0..MAX_NODES {
        let Some(node) = nodes.pop() else { return has_stage.then(|| hasher.finish()) };
        match node {
            LogicalPlan::Projection(_) | LogicalPlan::SubqueryAlias(_) | LogicalPlan::Filter(_) => {}
            LogicalPlan::TableScan(scan) => scan.table_name.hash(&mut hasher),
            _ => {
                discriminant(node).hash(&mut hasher);
                has_stage = true;
            }
        }
        nodes.extend(node.inputs());
    }
    None
}

fn without_renaming(plan: &LogicalPlan) -> &LogicalPlan {
    match plan {
        LogicalPlan::SubqueryAlias(alias) => without_renaming(&alias.input),
        LogicalPlan::Projection(Projection { input, expr, .. })
            if expr.iter().cloned().map(Expr::unalias).eq(input.schema().iter().map(Expr::from)) =>
        {
            without_renaming(input)
        }
        _ => plan,
    }
}

fn has_same_options(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    match (one, other) {
        (LogicalPlan::Join(one), LogicalPlan::Join(other)) => {
            (one.join_type, one.null_equality, one.null_aware)
                == (other.join_type, other.null_equality, other.null_aware)
        }
        (LogicalPlan::Sort(one), LogicalPlan::Sort(other)) => {
            let mut keys = one.expr.iter().zip(&other.expr);
            one.fetch == other.fetch
                && keys.all(|(one, other)| one.asc == other.asc && one.nulls_first == other.nulls_first)
        }
        (LogicalPlan::Limit(one), LogicalPlan::Limit(other)) => one.skip == other.skip,
        (LogicalPlan::Unnest(one), LogicalPlan::Unnest(other)) => {
            one.options.recursions.is_empty() && one.options == other.options
        }
        (LogicalPlan::EmptyRelation(_), _) => one == other,
        (LogicalPlan::Distinct(_), LogicalPlan::Distinct(_)) => one.expressions().is_empty(),
        (
            LogicalPlan::Projection(_)
            | LogicalPlan::Filter(_)
            | LogicalPlan::Aggregate(_)
            | LogicalPlan::Window(_)
            | LogicalPlan::Union(_)
            | LogicalPlan::Values(_),
            _,
        ) => discriminant(one) == discriminant(other),
        _ => false,
    }
}

/// Columns of the inputs count by their positions.
fn has_same_expressions(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    let columns = |node: &LogicalPlan| {
        node.inputs().into_iter().flat_map(|input| input.schema().columns()).collect::<Vec<Column>>()
    };
    let ids: HashMap<Column, Column> = columns(other).into_iter().zip(columns(one)).collect();
    let is_same = |(one, other): (Expr, Expr)| {
        let mut is_known = !one.is_volatile();
        let renamed = other.unalias().transform_up(|part| {
            let Expr::Column(column) = &part else { return Ok(Transformed::no(part)) };
            is_known &= ids.contains_key(column);
            Ok(Transformed::yes(Expr::Column(ids.get(column).unwrap_or(column).clone())))
        });
        is_known && renamed.is_ok_and(|renamed| renamed.data == one.unalias())
    };
    let (exprs, others) = (one.expressions(), other.expressions());
    // The two sides of a semi join may have the same names.
    ids.len() == columns(other).len()
        && exprs.len() == others.len()
        && exprs.into_iter().zip(others).all(is_same)
        && has_same_subqueries(one, other)
}

/// Equal ones may still read other tables or other outer columns.
fn has_same_subqueries(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    let plans = |node: &LogicalPlan| {
        let mut plans = Vec::new();
        let search = node.apply_subqueries(|subquery| match subquery {
            LogicalPlan::Subquery(subquery) if subquery.outer_ref_columns.is_empty() => {
                plans.push(Arc::clone(&subquery.subquery));
                Ok(TreeNodeRecursion::Continue)
            }
            _ => Ok(TreeNodeRecursion::Stop),
        });
        matches!(search, Ok(TreeNodeRecursion::Continue)).then_some(plans)
    };
    plans(one)
        .zip(plans(other))
        .is_some_and(|(plans, others)| plans.iter().zip(&others).all(|(one, other)| is_equivalent(one, other)))
}
