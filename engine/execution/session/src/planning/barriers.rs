//! Keeps DataFusion's optimizers from making one expression of a long run of projections and filters. Pure.
//!
//! They put the value of a column in the place of its name without a limit. That takes cubic time, and exponential time where
//! each step reads the column twice. A barrier exists only while a plan is optimized.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

use datafusion::catalog::Session;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchemaRef, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{self, Expr, Extension, LogicalPlan, UserDefinedLogicalNodeCore};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_planner::{DefaultPhysicalPlanner, ExtensionPlanner, PhysicalPlanner};
use lake_engine_optimizer::barrier::BarrierKind;
use lake_engine_sql::collapse::{MAX_INLINED_NODES, count_nodes};
use lake_engine_sql::long_chains::nest_unions;
use lake_engine_unnest::{node_contains, plan_contains};
use lake_macros::async_impl;

/// Filters that may become one.
const MAX_FILTERS: usize = 32;
/// Runs with fewer nodes get no barrier.
const MIN_RUN: usize = 5;

type Plan = Arc<dyn ExecutionPlan>;

/// As [`SessionState::optimize`].
pub(super) fn optimize(state: &SessionState, query: LogicalPlan) -> Result<LogicalPlan> {
    if matches!(query, LogicalPlan::Explain(_)) {
        return nest_unions(state.optimize(&bound_copies(bound_long_runs(query)?)?)?);
    }
    // First, because the analyzer follows columns and sort keys through the steps.
    let analyzed = state.analyzer().execute_and_check(query, state.config_options(), |_, _| {})?;
    nest_unions(state.optimizer().optimize(bound_copies(bound_long_runs(analyzed)?)?, state, |_, _| {})?)
}

/// The physical plan of an optimized one.
pub(super) async fn create_physical_plan(state: &SessionState, optimized: &LogicalPlan) -> Result<Plan> {
    let planner = DefaultPhysicalPlanner::with_extension_planners(vec![Arc::new(BarrierPlanner)]);
    BarrierKind::Expressions.remove_from(planner.create_physical_plan(optimized, state).await?)
}

/// Keeps conditions above the values that read computed columns several times. A condition also moves through joins, windows and
/// unions, so sizes count across these.
///
/// Also keeps volatile values out of lambdas, which would compute them for each element.
fn bound_copies(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut sizes: HashMap<String, usize> = HashMap::new();
    let reads_column = &mut |part: &Expr| matches!(part, Expr::Lambda(_)) && part.any_column_refs();
    let has_lambda = plan_contains(&plan, &mut |node| node_contains(node, reads_column));
    // DataFusion cannot move the conditions of a correlated subquery through a barrier.
    let enter = |node: LogicalPlan| {
        let is_correlated = matches!(&node, LogicalPlan::Subquery(inner) if !inner.outer_ref_columns.is_empty());
        Ok(Transformed::new(
            node,
            false,
            if is_correlated { TreeNodeRecursion::Jump } else { TreeNodeRecursion::Continue },
        ))
    };
    let guarded = plan.transform_down_up_with_subqueries(enter, |node| {
        let LogicalPlan::Projection(projection) = &node else { return Ok(Transformed::no(node)) };
        let (mut computed, mut added) = (Vec::new(), Vec::new());
        for expr in &projection.expr {
            let Expr::Alias(alias) = expr else { continue };
            let (own, gained) = count_nodes(expr, &|name| sizes.get(name).copied());
            let once: usize =
                expr.column_refs().iter().filter_map(|column| Some(sizes.get(&column.name)? - 1)).max().unwrap_or(0);
            let is_pinned = gained > once + MAX_INLINED_NODES || (has_lambda && expr.is_volatile());
            computed.extend(is_pinned.then(|| alias.name.clone()));
            added.push((alias.name.clone(), if is_pinned { 1 } else { own + gained }));
        }
        sizes.extend(added);
        if computed.is_empty() {
            return Ok(Transformed::no(node));
        }
        let barrier = Barrier { input: Arc::new(node), computed };
        Ok(Transformed::yes(LogicalPlan::Extension(Extension { node: Arc::new(barrier) })))
    });
    guarded.data()
}

fn step_input(node: &LogicalPlan) -> Option<&LogicalPlan> {
    match node {
        LogicalPlan::Projection(projection) => Some(&projection.input),
        LogicalPlan::Filter(filter) => Some(&filter.input),
        _ => None,
    }
}

/// The steps below a node, since the last barrier.
#[derive(Default)]
struct Run {
    /// The nodes that the value of each computed column would have.
    sizes: HashMap<String, usize>,
    filters: usize,
}

impl Run {
    fn nodes(&self, expr: &Expr) -> (usize, usize) {
        count_nodes(expr, &|name| self.sizes.get(name).copied())
    }
}

/// A node with one input is visited right after that.
fn bound_long_runs(plan: LogicalPlan) -> Result<LogicalPlan> {
    if !plan.exists(|node| Ok(std::iter::successors(Some(node), |node| step_input(node)).nth(MIN_RUN).is_some()))? {
        return Ok(plan);
    }
    let (mut run, mut length, mut stops_all) = (Run::default(), 0, false);
    let guarded = plan.transform_up(|mut node| {
        let (exprs, input, is_filter) = match &mut node {
            LogicalPlan::Projection(projection) => (projection.expr.as_slice(), &mut projection.input, false),
            LogicalPlan::Filter(filter) => (std::slice::from_ref(&filter.predicate), &mut filter.input, true),
            _ => {
                (run, length, stops_all) = (Run::default(), 0, false);
                return Ok(Transformed::no(node));
            }
        };
        length += 1;
        stops_all |= length > MAX_FILTERS && run.filters > 1;
        let grows = |expr: &Expr| !matches!(expr, Expr::Column(_)) && run.nodes(expr).1 > MAX_INLINED_NODES;
        if run.filters >= MAX_FILTERS || (length >= MIN_RUN && exprs.iter().any(grows)) {
            let names = input.schema().fields().iter().map(|field| field.name());
            let computed = names.filter(|name| stops_all || run.sizes.contains_key(*name)).cloned().collect();
            let barrier = Barrier { input: Arc::clone(input), computed };
            *input = Arc::new(LogicalPlan::Extension(Extension { node: Arc::new(barrier) }));
            run = Run::default();
        }
        run.filters += usize::from(is_filter);
        for expr in exprs {
            if let Expr::Alias(alias) = expr {
                let (own, gained) = run.nodes(expr);
                run.sizes.insert(alias.name.clone(), own.saturating_add(gained));
            }
        }
        Ok(Transformed::yes(node))
    });
    guarded.data()
}

/// Unused columns are still left out below it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Hash)]
struct Barrier {
    input: Arc<LogicalPlan>,
    /// Conditions on other columns pass, so that scans leave out files.
    computed: Vec<String>,
}

impl UserDefinedLogicalNodeCore for Barrier {
    fn name(&self) -> &str {
        "Barrier"
    }

    fn inputs(&self) -> Vec<&LogicalPlan> {
        vec![&self.input]
    }

    fn schema(&self) -> &DFSchemaRef {
        self.input.schema()
    }

    fn expressions(&self) -> Vec<Expr> {
        Vec::new()
    }

    fn prevent_predicate_push_down_columns(&self) -> HashSet<String> {
        self.computed.iter().cloned().collect()
    }

    fn fmt_for_explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Barrier")
    }

    fn with_exprs_and_inputs(&self, _: Vec<Expr>, mut inputs: Vec<LogicalPlan>) -> Result<Self> {
        let input = inputs.pop().ok_or_else(|| internal_datafusion_err!("a barrier has no input"))?;
        Ok(Self { input: Arc::new(input), computed: self.computed.clone() })
    }

    fn necessary_children_exprs(&self, output_columns: &[usize]) -> Option<Vec<Vec<usize>>> {
        Some(vec![output_columns.to_vec()])
    }

    fn supports_limit_pushdown(&self) -> bool {
        true
    }
}

struct BarrierPlanner;

#[async_impl]
impl ExtensionPlanner for BarrierPlanner {
    async fn plan_extension(
        &self,
        _: &dyn PhysicalPlanner,
        node: &dyn logical_expr::UserDefinedLogicalNode,
        _: &[&LogicalPlan],
        inputs: &[Plan],
        _: &dyn Session,
        _: &PhysicalPlanningContext,
    ) -> Result<Option<Plan>> {
        let input = inputs.first().filter(|_| node.as_any().is::<Barrier>());
        Ok(input.map(|input| BarrierKind::Expressions.insert_above(Arc::clone(input))))
    }
}
