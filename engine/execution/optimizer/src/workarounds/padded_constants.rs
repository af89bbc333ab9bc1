//! Columns with one value, to which an outer join adds NULL: `a LEFT JOIN (SELECT id, 1 AS flag FROM b)`. Pure.
//!
//! DataFusion goes on taking them for constants. It then leaves them out of every order, also that of a window, and assumes that
//! the rows of each group follow each other. So they pass through a call whose result it knows nothing about. The call stays in the
//! plan, because a sort looks at its input again when it runs.
//!
//! A column with another constant in each side of a union is left out of a sort too. With a limit, the sides share one bound, so the
//! faster one would win each tie.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{JoinType, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{AcrossPartitions, PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, SortMergeJoinExec};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};

const NAME: &str = "lake_varying";

type Plan = Arc<dyn ExecutionPlan>;

/// The function; every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(Varying(Signature::variadic_any(Volatility::Immutable))))
}

/// It must come before DataFusion's rules for physical plans, which leave out sorts.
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
        let has_limit = plan.exists(|node| Ok(node.fetch().is_some()))?;
        let changed = plan.transform_up(|node| {
            if has_limit && node.is::<UnionExec>() {
                let known = node.equivalence_properties();
                return hide_columns(&node, config, &|column| {
                    known.is_expr_constant(column) == Some(AcrossPartitions::Heterogeneous)
                });
            }
            let are_padded = padded_inputs(&node);
            if !are_padded.contains(&true) {
                return Ok(Transformed::no(node));
            }
            let mut are_padded = are_padded.into_iter();
            node.map_children(|input| match are_padded.next() {
                Some(true) => hide_columns(&input, config, &|column| {
                    input.equivalence_properties().is_expr_constant(column).is_some()
                }),
                Some(false) | None => Ok(Transformed::no(input)),
            })
        });
        changed.data()
    }
}

/// For the first and the second input, whether the node makes rows with NULL in its columns.
fn padded_inputs(node: &Plan) -> [bool; 2] {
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

/// The same rows, with columns about whose values and order nothing is known.
pub(super) fn hide_columns(
    input: &Plan,
    config: &ConfigOptions,
    is_hidden: &dyn Fn(&Arc<dyn PhysicalExpr>) -> bool,
) -> Result<Transformed<Plan>> {
    let schema = input.schema();
    let mut columns: Vec<(Arc<dyn PhysicalExpr>, String)> = Vec::new();
    let mut is_changed = false;
    for (index, field) in schema.fields().iter().enumerate() {
        let mut column: Arc<dyn PhysicalExpr> = Arc::new(Column::new(field.name(), index));
        if is_hidden(&column) {
            is_changed = true;
            column = varying(column, Arc::clone(field), config);
        }
        columns.push((column, field.name().clone()));
    }
    if !is_changed {
        return Ok(Transformed::no(Arc::clone(input)));
    }
    let projection: Plan = Arc::new(ProjectionExec::try_new(columns, Arc::clone(input))?);
    Ok(Transformed::yes(projection))
}

/// A call of constants counts as a constant, and a call without arguments does not. So the second argument is such a call.
pub(super) fn varying(column: Arc<dyn PhysicalExpr>, field: FieldRef, config: &ConfigOptions) -> Arc<dyn PhysicalExpr> {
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

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        Ok(arguments
            .arg_fields
            .first()
            .cloned()
            .unwrap_or_else(|| Arc::new(Field::new(NAME, DataType::Boolean, false))))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        Ok(arguments.args.into_iter().next().unwrap_or(ColumnarValue::Scalar(ScalarValue::Boolean(Some(true)))))
    }
}
