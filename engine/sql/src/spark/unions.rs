//! The types of a UNION's columns, where a query reads them: those that all its parts can have. Pure.
//!
//! DataFusion takes them from the first part until a plan is complete, and what is computed of them would follow that one:
//! `SELECT amount * 1.19 FROM (SELECT 0 AS amount UNION ALL SELECT total FROM orders)`.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, Union, cast};
use datafusion::optimizer::analyzer::type_coercion::TypeCoercionRewriter;
use datafusion::sql::sqlparser::ast::{Cte, Query, SetExpr, SetOperator, TableFactor, With};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::common_type;
use lake_engine_functions::legacy::promoted_type;

use super::pivots::query;
use super::union_fields::UnionTree;

/// Writes the UNIONs that a query names as subqueries, which are planned here.
///
/// # Errors
/// None that a text can cause.
pub(super) fn nest(with: &mut With) -> Result<()> {
    if with.recursive {
        return Ok(());
    }
    with.cte_tables.iter_mut().try_for_each(|Cte { query: named, .. }| nest_query(named))
}

/// The same of one query, such as that of an IN.
///
/// # Errors
/// None that a text can cause.
pub(super) fn nest_query(whole: &mut Box<Query>) -> Result<()> {
    if is_union(whole) {
        let mut table = TableFactor::Derived { lateral: false, subquery: whole.clone(), alias: None, sample: None };
        *whole = query("SELECT * FROM t", &mut table, Vec::new(), Vec::new())?;
    }
    Ok(())
}

fn is_union(query: &Query) -> bool {
    matches!(query.body.as_ref(), SetExpr::SetOperation { op: SetOperator::Union, .. })
}

/// Plans subqueries that are a UNION.
#[derive(Debug)]
pub(super) struct Unions(pub(super) EvalMode);

impl RelationPlanner for Unions {
    fn plan_relation(
        &self,
        mut relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let tree = match &relation {
            TableFactor::Derived { subquery, .. } if is_union(subquery) => UnionTree::new(&subquery.body),
            _ => return Ok(RelationPlanning::Original(Box::new(relation))),
        };
        if let TableFactor::Derived { subquery, .. } = &mut relation {
            // In parentheses it is left to DataFusion.
            let mut inner = lake_job::spark_query("SELECT 1")?;
            std::mem::swap(&mut inner.body, &mut subquery.body);
            *subquery.body = SetExpr::Query(inner);
        }
        let plan = typed(tree.rename_fields(context.plan(relation)?)?, self.0)?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// The plan with the types that its UNIONs get in the end.
///
/// # Errors
/// When the parts of one have no types in common.
pub(super) fn typed(plan: LogicalPlan, mode: EvalMode) -> Result<LogicalPlan> {
    if !has_union(&plan) {
        return Ok(plan);
    }
    match plan.map_children(|input| typed(input, mode).map(Transformed::yes))?.data {
        LogicalPlan::Union(union) => TypeCoercionRewriter::coerce_union(aligned(union, mode)?),
        other => other.recompute_schema(),
    }
}

/// Whether the plan's rows are those of a UNION.
fn has_union(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Union(_) => true,
        LogicalPlan::Distinct(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Projection(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_) => plan.inputs().into_iter().any(has_union),
        _ => false,
    }
}

/// The UNION with its parts cast where DataFusion would give a column another type than Spark: a decimal beside a double,
/// a wall-clock time beside an instant.
fn aligned(union: Union, mode: EvalMode) -> Result<Union> {
    let columns = union.schema.fields().len();
    let wanted: Vec<Option<DataType>> = (0..columns).map(|at| common_type_of(&union.inputs, at, mode)).collect();
    if wanted.iter().all(Option::is_none) {
        return Ok(union);
    }
    let inputs = union.inputs.into_iter().map(|input| cast_columns(input, &wanted)).collect::<Result<_>>()?;
    Union::try_new_with_loose_types(inputs)
}

/// The same of the sides of EXCEPT or INTERSECT.
///
/// # Errors
/// None that a text can cause.
pub(super) fn with_common_types(
    left: LogicalPlan,
    right: LogicalPlan,
    mode: EvalMode,
) -> Result<(LogicalPlan, LogicalPlan)> {
    let columns = left.schema().fields().len();
    let sides = [Arc::new(left), Arc::new(right)];
    let wanted: Vec<Option<DataType>> = (0..columns).map(|at| common_type_of(&sides, at, mode)).collect();
    let is_kept =
        wanted.iter().all(Option::is_none) || sides.iter().any(|side| side.schema().fields().len() != columns);
    let [left, right] = sides.map(|side| if is_kept { Ok(side) } else { cast_columns(side, &wanted) });
    Ok((Arc::unwrap_or_clone(left?), Arc::unwrap_or_clone(right?)))
}

/// The type of a column that has several types of numbers, or times beside dates and texts.
fn common_type_of(parts: &[Arc<LogicalPlan>], at: usize, mode: EvalMode) -> Option<DataType> {
    let kinds = parts.iter().map(|part| part.schema().fields().get(at).map(|field| field.data_type()));
    let kinds: Vec<&DataType> = kinds.collect::<Option<_>>()?;
    if mode == EvalMode::Legacy
        && let Some(promoted) = promoted_type(&kinds)
    {
        return Some(promoted);
    }
    let is_time = |kind: &&DataType| matches!(kind, DataType::Timestamp(..));
    let are_numbers = kinds.iter().all(|kind| kind.is_numeric());
    let may_be_time = |kind: &&DataType| kind.is_temporal() || kind.is_string() || kind.is_null();
    let are_times = kinds.iter().any(is_time) && kinds.iter().all(may_be_time);
    let (first, others) = kinds.split_first()?;
    if !(are_numbers || are_times) || others.iter().all(|kind| kind == first) {
        return None;
    }
    others.iter().try_fold((*first).clone(), |common, kind| common_type(&common, kind)).ok()
}

fn cast_columns(part: Arc<LogicalPlan>, wanted: &[Option<DataType>]) -> Result<Arc<LogicalPlan>> {
    let columns = part.schema().iter().zip(wanted).map(|((table, field), wanted)| {
        let column = Expr::from((table, field));
        match wanted {
            Some(kind) if kind != field.data_type() => {
                cast(column, kind.clone()).alias_qualified(table.cloned(), field.name())
            }
            _ => column,
        }
    });
    let columns: Vec<Expr> = columns.collect();
    Ok(Arc::new(LogicalPlan::Projection(Projection::try_new(columns, part)?)))
}
