//! The methods of `ExecutionPlan` that a wrapper of a plan node does not write itself. Pure.

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::Result;

/// The result of `apply_expressions`.
pub type Visited = Result<TreeNodeRecursion>;

/// `plan_methods!(node: name, fetch)` passes these methods on to the field `node`. `plan_methods!(no_expressions)` is
/// `apply_expressions` of a node without any.
///
/// Each method is named, because what a wrapper passes on decides how the optimizer treats it.
#[macro_export]
macro_rules! plan_methods {
    (no_expressions) => {
        fn apply_expressions(
            &self,
            _: &mut dyn FnMut(&datafusion::physical_expr::PhysicalExprRef) -> $crate::plan_wrapper::Visited,
        ) -> $crate::plan_wrapper::Visited {
            Ok(datafusion::common::tree_node::TreeNodeRecursion::Continue)
        }
    };
    ($node:tt: $($method:ident),+) => {
        $($crate::plan_methods!(@$node $method);)+
    };
    (@$node:tt name) => {
        fn name(&self) -> &str {
            self.$node.name()
        }
    };
    (@$node:tt properties) => {
        fn properties(&self) -> &std::sync::Arc<datafusion::physical_plan::PlanProperties> {
            self.$node.properties()
        }
    };
    (@$node:tt children) => {
        fn children(&self) -> Vec<&std::sync::Arc<dyn datafusion::physical_plan::ExecutionPlan>> {
            self.$node.children()
        }
    };
    (@$node:tt fetch) => {
        fn fetch(&self) -> Option<usize> {
            self.$node.fetch()
        }
    };
    (@$node:tt metrics) => {
        fn metrics(&self) -> Option<datafusion::physical_plan::metrics::MetricsSet> {
            self.$node.metrics()
        }
    };
    (@$node:tt apply_expressions) => {
        fn apply_expressions(
            &self,
            visit: &mut dyn FnMut(&datafusion::physical_expr::PhysicalExprRef) -> $crate::plan_wrapper::Visited,
        ) -> $crate::plan_wrapper::Visited {
            self.$node.apply_expressions(visit)
        }
    };
    (@$node:tt child_stats_requests) => {
        fn child_stats_requests(&self, partition: Option<usize>) -> Vec<datafusion::physical_plan::ChildStats> {
            self.$node.child_stats_requests(partition)
        }
    };
    (@$node:tt statistics_from_inputs) => {
        fn statistics_from_inputs(
            &self,
            inputs: &[std::sync::Arc<datafusion::common::Statistics>],
            args: &datafusion::physical_plan::StatisticsArgs,
        ) -> datafusion::error::Result<std::sync::Arc<datafusion::common::Statistics>> {
            self.$node.statistics_from_inputs(inputs, args)
        }
    };
}
