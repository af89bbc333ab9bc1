//! Puts checkpoints of cancellation into DataFusion's SQL planner, analyzer and optimizers. Edge.

use std::sync::Arc;

use datafusion::common::DFSchema;
use datafusion::common::tree_node::Transformed;
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::LogicalPlan;
use datafusion::logical_expr::planner::{
    ExprPlanner, PlannerResult, RawBinaryExpr, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::optimizer::{AnalyzerRule, ApplyOrder, OptimizerConfig, OptimizerRule};
use datafusion::physical_optimizer::{PhysicalOptimizerContext, PhysicalOptimizerRule};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::sql::sqlparser::ast::TableFactor;
use lake_engine_base::cancellation::checkpoint;

/// Adds a checkpoint before each rule that the builder has. Most logical rules get one for each node.
pub(crate) fn install(builder: &mut SessionStateBuilder) {
    // The first place belongs to `KeylessTables`.
    builder.relation_planners().get_or_insert_default().push(Arc::new(Checkpoint));
    builder.expr_planners().get_or_insert_default().insert(0, Arc::new(Checkpoint));
    for rule in builder.analyzer().iter_mut().flat_map(|analyzer| &mut analyzer.rules) {
        *rule = Arc::new(Cancellable(Arc::clone(rule)));
    }
    for rule in builder.optimizer().iter_mut().flat_map(|optimizer| &mut optimizer.rules) {
        *rule = Arc::new(Cancellable(Arc::clone(rule)));
    }
    for rule in builder.optimizer_rules().iter_mut().flatten() {
        *rule = Arc::new(Cancellable(Arc::clone(rule)));
    }
    for rule in builder.physical_optimizers().iter_mut().flat_map(|optimizer| &mut optimizer.rules) {
        *rule = Arc::new(Cancellable(Arc::clone(rule)));
    }
}

#[derive(Debug)]
struct Checkpoint;

impl RelationPlanner for Checkpoint {
    fn plan_relation(&self, relation: TableFactor, _: &mut dyn RelationPlannerContext) -> Result<RelationPlanning> {
        checkpoint()?;
        Ok(RelationPlanning::Original(Box::new(relation)))
    }
}

impl ExprPlanner for Checkpoint {
    fn plan_binary_op(&self, expr: RawBinaryExpr, _: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        checkpoint()?;
        Ok(PlannerResult::Original(expr))
    }
}

/// A rule under its own name, by which others find it.
#[derive(Debug)]
struct Cancellable<Rule: ?Sized>(Arc<Rule>);

impl AnalyzerRule for Cancellable<dyn AnalyzerRule + Send + Sync> {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn analyze(&self, plan: LogicalPlan, config: &ConfigOptions) -> Result<LogicalPlan> {
        checkpoint()?;
        self.0.analyze(plan, config)
    }
}

impl OptimizerRule for Cancellable<dyn OptimizerRule + Send + Sync> {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        checkpoint()?;
        self.0.rewrite(plan, config)
    }
}

impl PhysicalOptimizerRule for Cancellable<dyn PhysicalOptimizerRule + Send + Sync> {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        checkpoint()?;
        self.0.optimize(plan, config)
    }

    fn optimize_with_context(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        context: &dyn PhysicalOptimizerContext,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        checkpoint()?;
        self.0.optimize_with_context(plan, context)
    }
}
