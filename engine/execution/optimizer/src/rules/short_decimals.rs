//! Sums and products of decimals, most of which have few digits. Pure.
//!
//! Arrow's kernels look for an overflow of 128 bits in each row. Here a batch of numbers that fit into 64 bits is
//! computed without that, because nothing can overflow. Any other batch is given to those kernels whole, so that values
//! and errors are theirs.

use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef, AsArray, Datum, Decimal128Array};
use arrow::buffer::NullBuffer;
use arrow::compute::kernels::numeric::{add_wrapping, mul_wrapping, sub_wrapping};
use arrow::datatypes::{DataType, Decimal128Type, Field, FieldRef};
use arrow::error::ArrowError;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, ExprSchemable, LogicalPlan, Operator, ReturnFieldArgs, ScalarFunctionArgs,
    ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use datafusion::physical_expr_common::datum::apply;
use lake_engine_base::switches::Switches;
use lake_kernels::decimals::{Side, products, sums};

/// Deeper expressions keep their operators. A long sum travels as a list, but calls are nested, which plans can be a hundred
/// times at most.
pub const MOST_NESTED: usize = 16;

static FUNCTIONS: LazyLock<[Arc<ScalarUDF>; 3]> = LazyLock::new(|| {
    [Operation::Add, Operation::Subtract, Operation::Multiply].map(|operation| {
        let signature = Signature::any(3, Volatility::Immutable);
        Arc::new(ScalarUDF::from(Arithmetic { operation, signature }))
    })
});

/// The functions; every process that decodes plans must know them.
pub fn functions() -> [Arc<ScalarUDF>; 3] {
    FUNCTIONS.clone()
}

/// Puts the functions in place of the operators, where rows are computed and not left out.
#[derive(Debug)]
pub struct ShortDecimals;

impl OptimizerRule for ShortDecimals {
    fn name(&self) -> &str {
        "short_decimals"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let computes = matches!(plan, LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_));
        if !computes || !Switches::of(&config.options()).short_decimals {
            return Ok(Transformed::no(plan));
        }
        let names = NamePreserver::new(&plan);
        let schemas: Vec<Arc<DFSchema>> = plan.inputs().into_iter().map(|input| input.schema().clone()).collect();
        let put = |expression: Expr| -> Result<Transformed<Expr>> {
            if is_deeper(&expression, MOST_NESTED)? {
                return Ok(Transformed::no(expression));
            }
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|expression| rewrite(expression, &schemas))?;
            Ok(rewritten.update_data(|expression| name.restore(expression)))
        };
        plan.map_expressions(|expression| match expression {
            // What is in it are columns of the output. It has no name itself, and cannot be given one.
            Expr::GroupingSet(_) => expression.map_children(&put),
            _ => put(expression),
        })
    }
}

fn is_deeper(expression: &Expr, levels: usize) -> Result<bool> {
    let Some(below) = levels.checked_sub(1) else { return Ok(true) };
    let walked = expression.apply_children(|part| {
        Ok(if is_deeper(part, below)? { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(walked == TreeNodeRecursion::Stop)
}

fn rewrite(expression: Expr, schemas: &[Arc<DFSchema>]) -> Result<Transformed<Expr>> {
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = &expression else { return Ok(Transformed::no(expression)) };
    // An expression whose columns are not of one input, such as an outer reference, is left alone.
    let kind = |part: &Expr| schemas.iter().find_map(|schema| part.get_type(schema.as_ref()).ok());
    let (Some(operation), Some(DataType::Decimal128(..)), Some(DataType::Decimal128(..)), Some(target)) =
        (Operation::of(*op), kind(left), kind(right), kind(&expression))
    else {
        return Ok(Transformed::no(expression));
    };
    let target = Expr::Literal(ScalarValue::try_new_null(&target)?, None);
    let args = vec![left.as_ref().clone(), right.as_ref().clone(), target];
    Ok(Transformed::yes(Expr::ScalarFunction(ScalarFunction { func: operation.function(), args })))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Operation {
    Add,
    Subtract,
    Multiply,
}

impl Operation {
    const fn of(operator: Operator) -> Option<Self> {
        match operator {
            Operator::Plus => Some(Self::Add),
            Operator::Minus => Some(Self::Subtract),
            Operator::Multiply => Some(Self::Multiply),
            _ => None,
        }
    }

    fn function(self) -> Arc<ScalarUDF> {
        let [add, subtract, multiply] = functions();
        match self {
            Self::Add => add,
            Self::Subtract => subtract,
            Self::Multiply => multiply,
        }
    }

    /// Arrow's own.
    fn kernel(self) -> fn(&dyn Datum, &dyn Datum) -> std::result::Result<ArrayRef, ArrowError> {
        match self {
            Self::Add => add_wrapping,
            Self::Subtract => sub_wrapping,
            Self::Multiply => mul_wrapping,
        }
    }
}

/// `(left, right, NULL of the type of the result)`.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Arithmetic {
    operation: Operation,
    signature: Signature,
}

impl ScalarUDFImpl for Arithmetic {
    fn name(&self) -> &str {
        match self.operation {
            Operation::Add => "lake_decimal_add",
            Operation::Subtract => "lake_decimal_subtract",
            Operation::Multiply => "lake_decimal_multiply",
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        internal_err!("the type of {} is its third argument's", self.name())
    }

    fn return_field_from_args(&self, args: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let [left, right, target] = args.arg_fields else {
            return internal_err!("{} takes 3 arguments", self.name());
        };
        let is_nullable = left.is_nullable() || right.is_nullable();
        Ok(Arc::new(Field::new(self.name(), target.data_type().clone(), is_nullable)))
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [left, right, _] = args.args.as_slice() else {
            return internal_err!("{} takes 3 arguments", self.name());
        };
        match short(self.operation, left, right, args.return_type()) {
            Some(values) => Ok(ColumnarValue::Array(Arc::new(values))),
            None => apply(left, right, self.operation.kernel()),
        }
    }
}

/// One side of an operator: its values, its NULLs, and how many digits it has after the point.
fn side(value: &ColumnarValue) -> Option<(Side<'_>, Option<&NullBuffer>, i8)> {
    match value {
        ColumnarValue::Array(values) => {
            let values = values.as_primitive_opt::<Decimal128Type>()?;
            Some((Side::Many(&values.values()[..]), values.nulls(), values.scale()))
        }
        ColumnarValue::Scalar(ScalarValue::Decimal128(Some(value), _, scale)) => {
            Some((Side::One(*value), None, *scale))
        }
        ColumnarValue::Scalar(_) => None,
    }
}

/// None when a number does not fit into 64 bits.
fn short(
    operation: Operation,
    left: &ColumnarValue,
    right: &ColumnarValue,
    target: &DataType,
) -> Option<Decimal128Array> {
    let DataType::Decimal128(precision, scale) = *target else { return None };
    let ((left, left_nulls, left_scale), (right, right_nulls, right_scale)) = (side(left)?, side(right)?);
    let values = match operation {
        Operation::Add => sums(left, factor(left_scale, scale)?, right, factor(right_scale, scale)?),
        Operation::Subtract => sums(left, factor(left_scale, scale)?, right, -factor(right_scale, scale)?),
        Operation::Multiply if left_scale.checked_add(right_scale) == Some(scale) => products(left, right),
        Operation::Multiply => None,
    };
    let nulls = NullBuffer::union(left_nulls, right_nulls);
    Decimal128Array::new(values?.into(), nulls).with_precision_and_scale(precision, scale).ok()
}

/// By what a number is multiplied to get more digits after the point.
fn factor(from: i8, to: i8) -> Option<i64> {
    10_i64.checked_pow(u32::try_from(to.checked_sub(from)?).ok()?)
}

#[cfg(test)]
mod tests {

    use super::*;

    fn column(values: &[Option<i128>], precision: u8, scale: i8) -> ColumnarValue {
        let values: Decimal128Array = values.iter().copied().collect();
        ColumnarValue::Array(Arc::new(values.with_precision_and_scale(precision, scale).unwrap()))
    }

    #[test]
    fn numbers_of_64_bits_are_computed_as_arrow_does_it_and_others_are_left_to_it() {
        let (least, most) = (i128::from(i64::MIN), i128::from(i64::MAX));
        let few = column(&[Some(0), Some(-250), None, Some(most), Some(least)], 19, 2);
        let others = column(&[Some(7), Some(12_345), Some(1), Some(least), Some(least)], 19, 4);
        let long = column(&[Some(1), Some(most + 1), None, Some(3), Some(4)], 20, 2);
        let one = ColumnarValue::Scalar(ScalarValue::Decimal128(Some(1), 20, 0));
        let null = ColumnarValue::Scalar(ScalarValue::Decimal128(None, 20, 0));
        for operation in [Operation::Add, Operation::Subtract, Operation::Multiply] {
            for (left, right, is_short) in [
                (&few, &others, true),
                (&others, &few, true),
                (&one, &few, true),
                (&others, &one, true),
                (&few, &long, false),
                (&one, &long, false),
                (&few, &null, false),
                (&one, &one, false),
            ] {
                let expected = apply(left, right, operation.kernel()).unwrap();
                let found = short(operation, left, right, &expected.data_type());
                assert_eq!(found.is_some(), is_short, "{operation:?} {left:?} {right:?}");
                if let (Some(found), ColumnarValue::Array(expected)) = (found, expected) {
                    assert_eq!(&found, expected.as_primitive::<Decimal128Type>(), "{operation:?}");
                }
            }
        }
    }
}
