//! Columns with one value, to which an outer join or `ROLLUP` adds NULL: `a LEFT JOIN (SELECT id, 1 AS flag FROM b)`. Pure.
//!
//! DataFusion goes on taking them for constants. It then leaves them out of every order, also that of a window, and assumes that
//! the rows of each group follow each other. So they pass through a call whose result it knows nothing about. The call stays in the
//! plan, because a sort looks at its input again when it runs.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{JoinType, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, SortMergeJoinExec};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};

const NAME: &str = "lake_varying";

type Plan = Arc<dyn ExecutionPlan>;

/// The function; every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(Varying(Signature::variadic_any(Volatility::Immutable))))
}

/// It must be the first rule for physical plans: later ones leave out sorts.
#[derive(Debug)]
pub struct PaddedConstants;

impl PhysicalOptimizerRule for PaddedConstants {
    fn name(&self) -> &'static str {
        "padded_constants"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let changed = plan.transform_up(|node| {
            let are_padded = padded_inputs(&node);
            if !are_padded.contains(&true) {
                return Ok(Transformed::no(node));
            }
            let mut are_padded = are_padded.into_iter();
            node.map_children(|input| match are_padded.next() {
                Some(true) => without_constants(input, config),
                Some(false) | None => Ok(Transformed::no(input)),
            })
        });
        changed.data()
    }
}

/// For the first and the second input, whether the node makes rows with NULL in its columns.
fn padded_inputs(node: &Plan) -> [bool; 2] {
    if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        return [!aggregate.group_expr().is_single(), false];
    }
    let hashed = node.downcast_ref::<HashJoinExec>().map(|join| *join.join_type());
    let looped = node.downcast_ref::<NestedLoopJoinExec>().map(|join| *join.join_type());
    let merged = node.downcast_ref::<SortMergeJoinExec>().map(SortMergeJoinExec::join_type);
    match hashed.or(looped).or(merged) {
        Some(JoinType::Left) => [false, true],
        Some(JoinType::Right) => [true, false],
        Some(JoinType::Full) => [true, true],
        _ => [false, false],
    }
}

fn without_constants(input: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    let schema = input.schema();
    let mut columns: Vec<(Arc<dyn PhysicalExpr>, String)> = Vec::new();
    let mut has_constants = false;
    for (index, field) in schema.fields().iter().enumerate() {
        let mut column: Arc<dyn PhysicalExpr> = Arc::new(Column::new(field.name(), index));
        if input.equivalence_properties().is_expr_constant(&column).is_some() {
            has_constants = true;
            column = varying(column, Arc::clone(field), config);
        }
        columns.push((column, field.name().clone()));
    }
    if !has_constants {
        return Ok(Transformed::no(input));
    }
    let projection: Plan = Arc::new(ProjectionExec::try_new(columns, input)?);
    Ok(Transformed::yes(projection))
}

/// A call of constants counts as a constant, and a call without arguments does not. So the second argument is such a call.
fn varying(column: Arc<dyn PhysicalExpr>, field: FieldRef, config: &ConfigOptions) -> Arc<dyn PhysicalExpr> {
    let config = Arc::new(config.clone());
    let flag = Arc::new(Field::new(NAME, DataType::Boolean, false));
    let unknown: Arc<dyn PhysicalExpr> =
        Arc::new(ScalarFunctionExpr::new(NAME, function(), Vec::new(), flag, Arc::clone(&config)));
    Arc::new(ScalarFunctionExpr::new(NAME, function(), vec![column, unknown], field, config))
}

/// Gives its first argument, or true without one.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Varying(Signature);

impl ScalarUDFImpl for Varying {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().cloned().unwrap_or(DataType::Boolean))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        Ok(arguments.args.into_iter().next().unwrap_or(ColumnarValue::Scalar(ScalarValue::Boolean(Some(true)))))
    }
}
