//! The operator above a view that hides rows from its reader. No expression of the reader that can fail gets below it. Pure.
//!
//! While the plan around it is optimized it is a leaf, so that no rule can move anything through it, whatever rules there are
//! (docs/design/access-control.md#security-barriers). `join_filters` has the one thing that it takes in by itself.

mod join_filters;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use datafusion::common::Statistics;
use datafusion::common::config::ConfigOptions;
use datafusion::common::stats::Precision;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::filter_pushdown::{
    ChildPushdownResult, FilterPushdownPhase, FilterPushdownPropagation, PushedDown,
};
use datafusion::physical_plan::statistics::StatisticsContext;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, StatisticsArgs};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input};
use lake_engine_operators::python::PythonMapExec;
use lake_engine_operators::spilling_joins::SECURITY_BARRIER as NAME;

type Plan = Arc<dyn ExecutionPlan>;

/// The finished plan of a view behind a barrier.
pub fn protect(plan: Plan) -> Plan {
    Arc::new(SecurityBarrierExec { input: plan, is_open: false })
}

/// Whether a finished plan has a barrier. Then its shape and its metrics say something about hidden rows.
pub fn has_barrier(plan: &Plan) -> bool {
    let hidden_input = plan.downcast_ref::<PythonMapExec>().map(PythonMapExec::input);
    plan.is::<SecurityBarrierExec>()
        || hidden_input.is_some_and(has_barrier)
        || plan.children().into_iter().any(has_barrier)
}

#[derive(Debug, Clone)]
pub(crate) struct SecurityBarrierExec {
    input: Plan,
    /// An open one shows its input, for the cut into stages and the choice of operators.
    is_open: bool,
}

impl SecurityBarrierExec {
    pub(crate) fn opened(&self) -> Plan {
        Arc::new(Self { is_open: true, ..self.clone() })
    }

    pub(crate) const fn input(&self) -> &Plan {
        &self.input
    }

    pub(crate) fn closed(&self) -> Plan {
        protect(self.input.clone())
    }
}

impl DisplayAs for SecurityBarrierExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)
    }
}

impl ExecutionPlan for SecurityBarrierExec {
    plan_methods!(input: properties);
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        NAME
    }

    fn children(&self) -> Vec<&Plan> {
        if self.is_open { vec![&self.input] } else { Vec::new() }
    }

    fn maintains_input_order(&self) -> Vec<bool> {
        vec![true; self.children().len()]
    }

    fn benefits_from_input_partitioning(&self) -> Vec<bool> {
        vec![false; self.children().len()]
    }

    /// Bounds may be values of hidden rows, and the estimate of a filter evaluates its expression on them.
    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], args: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let mut statistics = Arc::unwrap_or_clone(StatisticsContext::new().compute(self.input.as_ref(), args)?);
        for column in &mut statistics.column_statistics {
            column.min_value = Precision::Absent;
            column.max_value = Precision::Absent;
            column.sum_value = Precision::Absent;
        }
        Ok(Arc::new(statistics))
    }

    fn handle_child_pushdown_result(
        &self,
        _: FilterPushdownPhase,
        child: ChildPushdownResult,
        config: &ConfigOptions,
    ) -> Result<FilterPushdownPropagation<Plan>> {
        let mut input = self.input.clone();
        for parent in &child.parent_filters {
            input = join_filters::with_filter(&input, &parent.filter, config)?.unwrap_or(input);
        }
        let result =
            FilterPushdownPropagation::with_parent_pushdown_result(vec![PushedDown::No; child.parent_filters.len()]);
        if Arc::ptr_eq(&input, &self.input) {
            return Ok(result);
        }
        Ok(result.with_updated_node(Arc::new(Self { input, is_open: self.is_open })))
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(input) = children.pop() else { return Ok(self) };
        Ok(Arc::new(Self { input, is_open: self.is_open }))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.input.execute(partition, context)
    }
}

impl WireNode for SecurityBarrierExec {
    const KIND: u8 = 22;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        Ok(Vec::new())
    }

    fn from_bytes(_: &[u8], inputs: &[Plan], _: &Expressions<'_>) -> Result<Self> {
        Ok(Self { input: only_input(NAME, inputs)?, is_open: true })
    }
}
