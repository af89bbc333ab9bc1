//! Columns that DataFusion takes for unique, because rows were grouped by them further down. Pure.
//!
//! It leaves out `DISTINCT`, joins, and keys of `GROUP BY` and `ORDER BY` for them. But it goes on believing in such a key after
//! `explode`, and after a join whose rows are grouped by more keys. And it takes a cast of a key for the key, because both have
//! one name. So SQL is planned without this knowledge, and the optimizer loses it in plans where it may be wrong.

use std::cell::Cell;
use std::sync::Arc;

use datafusion::common::FunctionalDependencies;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::{Optimizer, OptimizerConfig, OptimizerRule};
use datafusion::sql::sqlparser::ast::TableFactor;

/// DataFusion's rules that rely on unique keys.
const RELYING: [&str; 4] =
    ["replace_distinct_aggregate", "eliminate_join", "eliminate_duplicated_expr", "optimize_projections"];

thread_local! {
    /// Whether the next table is the one that [`KeylessTables`] has handed on. The way to other planners leads through it again.
    static IS_HANDED_ON: Cell<bool> = const { Cell::new(false) };
}

/// Plans what stands in `FROM` without unique keys. With them, DataFusion would add all other columns to a `GROUP BY`, and
/// would assume that the order of a window has no ties. It must be the first planner of a session.
#[derive(Debug)]
pub struct KeylessTables;

impl RelationPlanner for KeylessTables {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        if IS_HANDED_ON.replace(false) {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        }
        IS_HANDED_ON.set(true);
        let mut plan = context.plan(relation)?;
        if has_keys(&plan) {
            plan = plan.transform_up(without_keys)?.data;
        }
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// Whether the error may be about a column that is neither grouped nor aggregated. DataFusion has no type for that.
pub fn may_need_keys(error: &DataFusionError) -> bool {
    error.to_string().contains("GROUP BY")
}

/// The state without [`KeylessTables`]. Version 1 may select a column beside a key of `GROUP BY` that is unique.
pub fn with_keys(state: &SessionState) -> Box<SessionState> {
    let mut builder = SessionStateBuilder::new_from_existing(state.clone());
    let planners = builder.relation_planners().take().unwrap_or_default();
    *builder.relation_planners() = Some(planners.into_iter().skip(1).collect());
    Box::new(builder.build())
}

/// Puts a check before each rule that relies on unique keys. Every rule that changes a plan derives them anew.
pub fn guard(optimizer: &mut Optimizer) {
    for rule in std::mem::take(&mut optimizer.rules) {
        if RELYING.contains(&rule.name()) {
            optimizer.rules.push(Arc::new(DoubtfulKeys));
        }
        optimizer.rules.push(rule);
    }
}

#[derive(Debug)]
struct DoubtfulKeys;

impl OptimizerRule for DoubtfulKeys {
    fn name(&self) -> &str {
        "doubtful_keys"
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let search = plan.apply_with_subqueries(|node| {
            Ok(if is_doubtful(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        })?;
        if search == TreeNodeRecursion::Stop {
            plan.transform_up_with_subqueries(without_keys)
        } else {
            Ok(Transformed::no(plan))
        }
    }
}

/// Whether DataFusion may conclude something wrong from the keys of the node's input.
fn is_doubtful(node: &LogicalPlan) -> bool {
    match node {
        LogicalPlan::Unnest(unnest) => has_keys(node) || has_keys(&unnest.input),
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.len() > 1 && has_keys(&aggregate.input),
        LogicalPlan::Sort(sort) => has_keys(node) && sort.expr.iter().any(|key| !matches!(key.expr, Expr::Column(_))),
        _ => false,
    }
}

fn has_keys(plan: &LogicalPlan) -> bool {
    !plan.schema().functional_dependencies().is_empty()
}

fn without_keys(mut node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !has_keys(&node) {
        return Ok(Transformed::no(node));
    }
    let schema = match &mut node {
        LogicalPlan::Aggregate(aggregate) => &mut aggregate.schema,
        LogicalPlan::Join(join) => &mut join.schema,
        LogicalPlan::Projection(projection) => &mut projection.schema,
        LogicalPlan::SubqueryAlias(alias) => &mut alias.schema,
        LogicalPlan::Unnest(unnest) => &mut unnest.schema,
        LogicalPlan::Window(window) => &mut window.schema,
        // The others have the schema of their input, or one without keys.
        _ => return Ok(Transformed::no(node)),
    };
    let keyless = schema.as_ref().clone().with_functional_dependencies(FunctionalDependencies::empty())?;
    *schema = Arc::new(keyless);
    Ok(Transformed::yes(node))
}
