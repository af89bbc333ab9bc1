//! Comparisons of numbers are made for whole batches. Pure.
//!
//! DataFusion looks at `a AND b AND c` from the left. Once a fifth of the rows are left, it copies these, with all of their
//! columns, for each further condition. That takes longer than to compare numbers in all rows. Of `a AND (b AND c)` it only
//! copies rows when `a` alone leaves so few.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, Literal};
use datafusion::physical_expr::utils::{conjunction, split_conjunction};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use lake_engine_base::switches::Switches;

use crate::rules::cheap_conditions::is_comparison;

/// Plans that travel can be nested a hundred times at most.
const MOST_NESTED: usize = 8;

/// Nests conditions in this way.
#[derive(Debug)]
pub struct PlainComparisons;

impl PhysicalOptimizerRule for PlainComparisons {
    fn name(&self) -> &'static str {
        "plain_comparisons"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        if !Switches::of(config).plain_comparisons {
            return Ok(plan);
        }
        let changed = plan.transform_up(|node| {
            let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(Transformed::no(node)) };
            let predicate = nested(filter.predicate(), &filter.input().schema());
            if &predicate == filter.predicate() {
                return Ok(Transformed::no(node));
            }
            let filter = FilterExecBuilder::from(filter).with_predicate(predicate).build()?;
            let filter: Arc<dyn ExecutionPlan> = Arc::new(filter);
            Ok(Transformed::yes(filter))
        });
        changed.data()
    }
}

/// The same condition, with its parts in the same order.
fn nested(predicate: &Arc<dyn PhysicalExpr>, schema: &Schema) -> Arc<dyn PhysicalExpr> {
    let conditions = split_conjunction(predicate);
    let runs = conditions.chunk_by(|one, next| is_plain(one, schema) && is_plain(next, schema));
    conjunction(runs.flat_map(|run| run.chunks(MOST_NESTED)).filter_map(from_the_right))
}

fn from_the_right(conditions: &[&Arc<dyn PhysicalExpr>]) -> Option<Arc<dyn PhysicalExpr>> {
    let conditions = conditions.iter().rev().copied().cloned();
    conditions.reduce(|right, left| Arc::new(BinaryExpr::new(left, Operator::And, right)))
}

/// Whether it compares columns of fixed width, with each other or with constants.
fn is_plain(condition: &Arc<dyn PhysicalExpr>, schema: &Schema) -> bool {
    let is_narrow = |side: &Arc<dyn PhysicalExpr>| {
        let is_value = side.is::<Column>() || side.is::<Literal>();
        is_value && side.data_type(schema).is_ok_and(|kind| kind.primitive_width().is_some())
    };
    let comparison = condition.downcast_ref::<BinaryExpr>().filter(|binary| is_comparison(*binary.op()));
    comparison.is_some_and(|comparison| is_narrow(comparison.left()) && is_narrow(comparison.right()))
}

#[cfg(test)]
mod tests {

    use arrow::datatypes::{DataType, Field};

    use datafusion::common::ScalarValue;

    use super::*;

    fn depth(condition: &Arc<dyn PhysicalExpr>) -> usize {
        let pair = condition.downcast_ref::<BinaryExpr>().filter(|pair| *pair.op() == Operator::And);
        pair.map_or(0, |pair| depth(pair.left()).max(1 + depth(pair.right())))
    }

    #[test]
    fn many_conditions_are_not_nested_deeply() {
        let schema = Schema::new(vec![Field::new("n", DataType::Int64, true)]);
        let least = |value: i64| -> Arc<dyn PhysicalExpr> {
            let value = Arc::new(Literal::new(ScalarValue::from(value)));
            Arc::new(BinaryExpr::new(Arc::new(Column::new("n", 0)), Operator::Gt, value))
        };
        let many = conjunction((0..200).map(least));
        let nested = nested(&many, &schema);
        assert_eq!((depth(&many), depth(&nested)), (1, MOST_NESTED));
        assert_eq!(split_conjunction(&nested).len(), 200);
    }
}
