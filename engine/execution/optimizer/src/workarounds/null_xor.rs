//! `x ^ x` is NULL where `x` is. Pure.
//!
//! DataFusion takes both out of a chain of `^`. So the operator becomes a call, which it leaves alone.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl,
    Signature, Volatility,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{BinaryExpr, Column};

const NAME: &str = "lake_xor";

/// The function; every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(Xor(Signature::any(2, Volatility::Immutable))))
}

/// It must come before the rule that simplifies expressions.
#[derive(Debug)]
pub struct NullXor;

impl OptimizerRule for NullXor {
    fn name(&self) -> &str {
        "null_xor"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let mut is_needed = false;
        plan.apply_expressions(|expression| {
            is_needed |= expression.exists(|node| Ok(is_at_risk(node)))?;
            Ok(TreeNodeRecursion::Continue)
        })?;
        if !is_needed {
            return Ok(Transformed::no(plan));
        }
        let names = NamePreserver::new(&plan);
        plan.map_expressions(|expression| match expression {
            sets @ Expr::GroupingSet(_) => sets.map_children(|key| with_calls(key, &names)),
            other => with_calls(other, &names),
        })
    }
}

fn with_calls(expression: Expr, names: &NamePreserver) -> Result<Transformed<Expr>> {
    let name = names.save(&expression);
    let rewritten = expression.transform_up(|node| {
        let is_replaced = is_at_risk(&node);
        Ok(match node {
            Expr::BinaryExpr(both) if is_replaced => Transformed::yes(function().call(vec![*both.left, *both.right])),
            other => Transformed::no(other),
        })
    })?;
    Ok(rewritten.update_data(|expression| name.restore(expression)))
}

fn is_at_risk(node: &Expr) -> bool {
    matches!(node, Expr::BinaryExpr(both)
        if both.op == Operator::BitwiseXor && both.left.any_column_refs() && both.right.any_column_refs())
}

/// Its arguments have one type.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Xor(Signature);

impl ScalarUDFImpl for Xor {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().cloned().unwrap_or(DataType::Null))
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let [left, right] = arguments.arg_fields else { return internal_err!("^ takes 2 values") };
        Ok(Arc::new(Field::new(NAME, left.data_type().clone(), left.is_nullable() || right.is_nullable())))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [left, right] = arguments.args.as_slice() else { return internal_err!("^ takes 2 values") };
        let rows = arguments.number_rows;
        let batch = RecordBatch::try_from_iter([("left", left.to_array(rows)?), ("right", right.to_array(rows)?)])?;
        let (left, right) = (Arc::new(Column::new("left", 0)), Arc::new(Column::new("right", 1)));
        BinaryExpr::new(left, Operator::BitwiseXor, right).evaluate(&batch)
    }
}
