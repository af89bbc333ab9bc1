//! EXPLAIN. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray};
use datafusion::logical_expr::{ExplainFormat, ExplainOption, LogicalPlanBuilder};
use datafusion::physical_plan::execute_stream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt, stream};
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
        let mut placement = None;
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
        } else if !options.analyze {
            placement = Box::pin(self.placer().explain(&context, &plan)).await?;
        }
        let plan = LogicalPlanBuilder::from(plan).explain_option_format(options)?.build()?;
        let plan = Box::pin(physical_plan(&context, &plan)).await?;
        let rows = execute_stream(operators::substitute(plan)?, self.task_context(&context))?;
        let Some(placement) = placement else { return Ok(Answer::Rows(rows)) };
        let values = ["placement", &placement].map(|value| Arc::new(StringArray::from(vec![value])) as ArrayRef);
        let last = RecordBatch::try_new(rows.schema(), values.to_vec())?;
        Ok(Answer::Rows(Box::pin(RecordBatchStreamAdapter::new(rows.schema(), rows.chain(stream::iter([Ok(last)]))))))
    }
}
