//! EXPLAIN. Edge.

use datafusion::logical_expr::{ExplainFormat, ExplainOption, LogicalPlanBuilder};
use datafusion::physical_plan::execute_stream;
use lake_engine_base::{EngineError, Result};
use lake_engine_session::operators;
use lake_engine_session::planning::physical_plan;
use lake_proto::ErrorClass;

use super::Session;
use crate::Answer;
use crate::planner::view::{Planned, PlannedView, reads_view};

impl Session {
    /// A query over a security barrier gets its logical plan only. The physical one follows the statistics of hidden rows.
    pub(crate) async fn explain(&self, planned: Planned, mut options: ExplainOption) -> Result<Answer> {
        let Planned { context, plan, .. } = planned;
        if reads_view(&plan, &PlannedView::is_barrier)? {
            if options.analyze {
                let message =
                    "EXPLAIN ANALYZE would count rows that a view or policy hides from you: leave out ANALYZE";
                return Err(EngineError::new(ErrorClass::Denied, "no-right", message));
            }
            context.state_ref().write().config_mut().options_mut().explain.logical_plan_only = true;
            if options.format == ExplainFormat::Tree {
                options.format = ExplainFormat::Indent;
            }
        }
        let plan = LogicalPlanBuilder::from(plan).explain_option_format(options)?.build()?;
        let plan = Box::pin(physical_plan(&context, &plan)).await?;
        Ok(Answer::Rows(execute_stream(operators::substitute(plan)?, self.task_context(&context))?))
    }
}
