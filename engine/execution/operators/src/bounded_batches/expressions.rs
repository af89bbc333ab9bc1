//! Finds the expressions of a node that can make large values, and predicts their bytes for some rows. Pure.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, CaseExpr, InListExpr, Literal};
use datafusion::physical_expr::{HigherOrderFunctionExpr, PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_plan::displayable;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use lake_engine_base::large_values::{Growth, logical_bytes, measure};

use super::Plan;
use crate::python::Called;

type Expression = Arc<dyn PhysicalExpr>;

/// A batch of copies of a smaller constant is small enough.
const MIN_LARGE_CONSTANT_BYTES: usize = 1 << 10;
/// Their time is the product of the lengths of their arguments. A step counts as a byte, so that a slice takes milliseconds.
const QUADRATIC_FUNCTIONS: [&str; 2] = ["levenshtein", "jaro_winkler_similarity"];

#[derive(Default)]
pub(super) struct LargeExpressions {
    /// Calls that every row reaches. Only their arguments are evaluated for a prediction.
    calls: Vec<(Growth, Vec<Expression>)>,
    /// Conditions and lambdas around calls. Only a trial shows what these are called with.
    trials: Vec<Expression>,
    /// The arguments of each call of [`QUADRATIC_FUNCTIONS`].
    quadratic_calls: Vec<Vec<Expression>>,
    /// Of constants that are copied for each row, such as a folded `sequence(1, 100000)`.
    constant_bytes: usize,
}

impl LargeExpressions {
    /// `None` when the node has none, or does not evaluate them for each batch of its input.
    pub(super) fn find(node: &Plan) -> Result<Option<Self>> {
        let is_aggregate = node.name() == "AggregateExec";
        let is_top_k = node.is::<SortExec>() && node.fetch().is_some();
        if !(is_aggregate || is_top_k || node.is::<ProjectionExec>() || node.is::<FilterExec>()) {
            return Ok(None);
        }
        let mut found = Self::default();
        node.apply_expressions(&mut |root| {
            found.add_calls(root)?;
            found.add_quadratic_calls(root)?;
            found.add_constants(root)
        })?;
        let is_empty = found.calls.is_empty()
            && found.quadratic_calls.is_empty()
            && found.trials.is_empty()
            && found.constant_bytes == 0;
        Ok(if is_empty || (is_aggregate && merges_states(node)) { None } else { Some(found) })
    }

    /// The errors of expressions are left to the node, which meets them again.
    pub(super) fn bytes(&self, rows: &RecordBatch) -> usize {
        let (predicted, made) = measure(|| {
            for trial in &self.trials {
                drop(trial.evaluate(rows));
            }
            let calls = self.calls.iter().filter_map(|(growth, arguments)| {
                let values: Result<Vec<_>> = arguments.iter().map(|argument| argument.evaluate(rows)).collect();
                growth.bytes(&values.ok()?, rows.num_rows()).ok()
            });
            let steps = self.quadratic_calls.iter().filter_map(|arguments| quadratic_steps(arguments, rows).ok());
            calls.chain(steps).fold(0, usize::saturating_add)
        });
        predicted.saturating_add(made).saturating_add(self.constant_bytes.saturating_mul(rows.num_rows()))
    }

    fn add_calls(&mut self, root: &Expression) -> Result<TreeNodeRecursion> {
        root.apply(|expression| {
            let own = growth(expression);
            if own.is_none() && !is_conditional(expression) {
                return Ok(TreeNodeRecursion::Continue);
            }
            if calls_python(expression)? {
                return Ok(TreeNodeRecursion::Jump);
            }
            if let Some(growth) = own {
                self.calls.push((growth, expression.children().into_iter().cloned().collect()));
            } else if expression.exists(|inner| Ok(growth(inner).is_some()))? {
                self.trials.push(Arc::clone(expression));
            }
            Ok(TreeNodeRecursion::Jump)
        })
    }

    fn add_quadratic_calls(&mut self, root: &Expression) -> Result<TreeNodeRecursion> {
        root.apply(|expression| {
            // The variables of a lambda have no values outside it.
            if expression.downcast_ref::<HigherOrderFunctionExpr>().is_some() {
                return Ok(TreeNodeRecursion::Jump);
            }
            if let Some(call) = expression.downcast_ref::<ScalarFunctionExpr>()
                && QUADRATIC_FUNCTIONS.contains(&call.fun().name().trim_start_matches("spark_"))
                && !calls_python(expression)?
            {
                self.quadratic_calls.push(call.args().to_vec());
            }
            Ok(TreeNodeRecursion::Continue)
        })
    }

    fn add_constants(&mut self, root: &Expression) -> Result<TreeNodeRecursion> {
        self.constant_bytes += large_constant_bytes(root)?;
        root.apply(|parent| {
            for child in parent.children().into_iter().filter(|child| is_copied(parent, child)) {
                self.constant_bytes += large_constant_bytes(child)?;
            }
            Ok(TreeNodeRecursion::Continue)
        })
    }
}

/// A user's function may have effects, so no prediction calls it.
fn calls_python(expression: &Expression) -> Result<bool> {
    expression.exists(|inner| Ok(ScalarFunctionExpr::try_downcast_func::<Called>(inner.as_ref()).is_some()))
}

fn quadratic_steps(arguments: &[Expression], rows: &RecordBatch) -> Result<usize> {
    let mut steps = vec![1_usize; rows.num_rows()];
    for argument in arguments {
        let values = argument.evaluate(rows)?.into_array(1)?;
        for (row, steps) in steps.iter_mut().enumerate() {
            // A constant has one value for all rows.
            let row = if values.len() == 1 { 0 } else { row };
            *steps = steps.saturating_mul(logical_bytes(values.as_ref(), row..row + 1));
        }
    }
    Ok(steps.into_iter().fold(0, usize::saturating_add))
}

fn growth(expression: &Expression) -> Option<Growth> {
    let call = expression.downcast_ref::<ScalarFunctionExpr>()?;
    let constant = |at: usize| call.args().get(at)?.downcast_ref::<Literal>().map(Literal::value);
    Growth::from_name(call.fun().name()).filter(|growth| !growth.is_modest(constant))
}

fn is_conditional(expression: &Expression) -> bool {
    expression.downcast_ref::<CaseExpr>().is_some()
        || expression.downcast_ref::<HigherOrderFunctionExpr>().is_some()
        || expression.downcast_ref::<BinaryExpr>().is_some_and(|binary| binary.op().is_logic_operator())
}

/// Whether `child` is a constant that `parent` copies for each row. Other strings are patterns, schemas or models, which are
/// parsed once for each batch.
fn is_copied(parent: &Expression, child: &Expression) -> bool {
    let Some(constant) = child.downcast_ref::<Literal>() else { return false };
    let is_constructor = |name: &str| name.contains("concat") || name.ends_with("array") || name.ends_with("struct");
    let name = parent.downcast_ref::<ScalarFunctionExpr>().map_or("", |call| call.fun().name());
    let is_lookup = parent.downcast_ref::<InListExpr>().is_some();
    (constant.value().data_type().is_nested() && !is_lookup)
        || parent.downcast_ref::<CaseExpr>().is_some()
        || parent.downcast_ref::<BinaryExpr>().is_some_and(|binary| *binary.op() == Operator::StringConcat)
        || is_constructor(name)
}

fn large_constant_bytes(expression: &Expression) -> Result<usize> {
    let Some(constant) = expression.downcast_ref::<Literal>().map(Literal::value) else { return Ok(0) };
    let is_large = |bytes: usize| bytes >= MIN_LARGE_CONSTANT_BYTES;
    let bytes = match constant.size() {
        // The size of a nested value is that of the buffers which it shares.
        size if is_large(size) && constant.data_type().is_nested() => {
            logical_bytes(constant.to_array()?.as_ref(), 0..1)
        }
        size => size,
    };
    Ok(if is_large(bytes) { bytes } else { 0 })
}

/// The arguments of such an aggregation are not about its own input. Our aggregations share only their display with DataFusion's.
fn merges_states(aggregate: &Plan) -> bool {
    let shown = displayable(aggregate.as_ref()).one_line().to_string();
    !["AggregateExec: mode=Partial,", "AggregateExec: mode=Single"].iter().any(|start| shown.starts_with(start))
}
