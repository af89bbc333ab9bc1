//! Arithmetic that fails where that of Spark 4 does: when a number becomes too large, and on division by zero. Pure.
//!
//! DataFusion's operators go on with what is left of such a number, and with infinity. Those that fail by themselves, as
//! all of decimals, are used as they are. PostgreSQL's language has the same operations on integers, in `crate::overflow`.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Datum};
use arrow::compute::kernels::numeric::{add, div, mul, neg, rem, sub};
use arrow::datatypes::{DataType, Field, FieldRef, Float64Type};
use arrow::error::ArrowError;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{ScalarValue, exec_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
    Volatility,
};
use datafusion::physical_expr_common::datum::apply;
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::sql_type::sql_type;

/// Shorter sums stay nested.
const MIN_ADDITIONS: usize = 16;

/// What is computed of numbers of one type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Operation {
    /// Of integers or intervals.
    Add,
    /// Of integers or intervals.
    Subtract,
    /// Of integers.
    Multiply,
    /// Of one integer or interval.
    Negate,
    /// Of doubles.
    Divide,
    /// Of doubles.
    Remainder,
}

impl Operation {
    /// Those of Spark's SQL.
    const ALL: [Self; 5] = [Self::Add, Self::Subtract, Self::Multiply, Self::Divide, Self::Remainder];

    /// The word in the function's name, and the sign in SQL.
    const fn names(self) -> (&'static str, char) {
        match self {
            Self::Add => ("add", '+'),
            Self::Subtract => ("subtract", '-'),
            Self::Multiply => ("multiply", '*'),
            Self::Negate => ("negate", '-'),
            Self::Divide => ("divide", '/'),
            Self::Remainder => ("remainder", '%'),
        }
    }

    /// The function on integers that takes the place of an operator in a plan that is made already.
    pub(crate) fn as_operator(self) -> ScalarUDF {
        ScalarUDF::from(Checked {
            name: format!("checked_{}", self.names().0),
            is_operator: true,
            ..Checked::new(self)
        })
    }

    /// The operation on two expressions of the type that it takes.
    pub(crate) fn call(self, left: Expr, right: Expr) -> Expr {
        Expr::ScalarFunction(ScalarFunction { func: Arc::new(function(self)), args: vec![left, right] })
    }
}

/// The functions; every process that decodes plans must know them.
pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    Operation::ALL.into_iter().map(|operation| Arc::new(function(operation))).collect()
}

/// Makes one call of each long `a + b + c …`, which adds from the left, too. DataFusion takes cubic time in the depth of calls.
/// Keys of groups must have been matched before, because `a + b` is no part of it any more.
pub(crate) fn flatten_sums(plan: LogicalPlan) -> Result<LogicalPlan> {
    let flatten = |sum: Expr| -> Result<Transformed<Expr>> {
        let (mut terms, mut rest) = (Vec::new(), &sum);
        while let Expr::ScalarFunction(call) = rest
            && let ("lake_add", [left, right]) = (call.name(), call.args.as_slice())
        {
            terms.push(right);
            rest = left;
        }
        if terms.len() < MIN_ADDITIONS {
            return Ok(Transformed::no(sum));
        }
        terms.push(rest);
        Ok(Transformed::yes(function(Operation::Add).call(terms.into_iter().rev().cloned().collect())))
    };
    let flat = plan.transform_up(|node| match node {
        LogicalPlan::Projection(_) | LogicalPlan::Filter(_) => {
            node.map_expressions(|expr| expr.transform_down(flatten))
        }
        other => Ok(Transformed::no(other)),
    });
    Ok(flat?.data)
}

fn function(operation: Operation) -> ScalarUDF {
    ScalarUDF::from(Checked::new(operation))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Checked {
    operation: Operation,
    name: String,
    /// An operator may give NULL only where an argument may, and its error names the type. In Spark's SQL any result may be NULL.
    is_operator: bool,
    signature: Signature,
}

impl Checked {
    fn new(operation: Operation) -> Self {
        let signature = match operation {
            Operation::Add => Signature::variadic_any(Volatility::Immutable),
            Operation::Negate => Signature::any(1, Volatility::Immutable),
            _ => Signature::any(2, Volatility::Immutable),
        };
        Self { operation, name: format!("lake_{}", operation.names().0), is_operator: false, signature }
    }
}

impl ScalarUDFImpl for Checked {
    fn name(&self) -> &str {
        &self.name
    }

    /// As that of an operator.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let sign = self.operation.names().1;
        match arguments {
            [value] => Ok(format!("({sign} {})", value.schema_name())),
            [left, right] => Ok(format!("{} {sign} {}", left.schema_name(), right.schema_name())),
            terms => Ok(terms.iter().map(|term| term.schema_name().to_string()).collect::<Vec<_>>().join(" + ")),
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        match types {
            [first, others @ ..] if self.is_operator || others.iter().all(|other| other == first) => Ok(first.clone()),
            _ => internal_err!("{} takes numbers of one type", self.name()),
        }
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        // One rule asks this at each level of a long chain, for all levels below.
        checkpoint()?;
        let types: Vec<DataType> = arguments.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let is_nullable = !self.is_operator || arguments.arg_fields.iter().any(|field| field.is_nullable());
        Ok(Arc::new(Field::new(self.name(), self.return_type(&types)?, is_nullable)))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let result = match (self.operation, arguments.args.as_slice()) {
            (Operation::Add, [first, terms @ ..]) => {
                terms.iter().try_fold(first.clone(), |sum, term| apply(&sum, term, add))
            }
            (Operation::Subtract, [left, right]) => apply(left, right, sub),
            (Operation::Multiply, [left, right]) => apply(left, right, mul),
            (Operation::Negate, [ColumnarValue::Scalar(value)]) => match neg(value.to_array()?.as_ref()) {
                Ok(negated) => ScalarValue::try_from_array(&negated, 0).map(ColumnarValue::Scalar),
                Err(error) => Err(error.into()),
            },
            (Operation::Negate, [ColumnarValue::Array(values)]) => {
                neg(values.as_ref()).map(ColumnarValue::Array).map_err(Into::into)
            }
            (Operation::Divide, [left, right]) => apply(left, right, |left, right| divided(left, right, div)),
            (Operation::Remainder, [left, right]) => apply(left, right, |left, right| divided(left, right, rem)),
            _ => return internal_err!("{} has other arguments than it takes", self.name()),
        };
        if !self.is_operator {
            return result;
        }
        // On integers of one type the kernels fail for nothing else.
        result.map_err(|_| {
            let (sign, kind) = (self.operation.names().1, sql_type(arguments.return_type()));
            exec_datafusion_err!(
                "overflow: a result of '{sign}' is out of range for {kind}; cast to a wider type first"
            )
        })
    }
}

/// What one of Arrow's kernels computes, which goes on with infinity.
fn divided(
    left: &dyn Datum,
    right: &dyn Datum,
    kernel: fn(&dyn Datum, &dyn Datum) -> Result<ArrayRef, ArrowError>,
) -> Result<ArrayRef, ArrowError> {
    // Under a NULL may be a zero, too, so that only a column that has one is looked at row by row.
    let has_zero = right.get().0.as_primitive::<Float64Type>().values().contains(&0.0);
    if has_zero && is_by_zero(left, right) { Err(ArrowError::DivideByZero) } else { kernel(left, right) }
}

/// Whether a number is divided by zero. Where one side is a single value, it stands for all of the other.
fn is_by_zero(left: &dyn Datum, right: &dyn Datum) -> bool {
    let ((dividends, is_one), (divisors, is_same)) = (left.get(), right.get());
    let divisors = divisors.as_primitive::<Float64Type>();
    let rows = if is_one { divisors.len() } else { dividends.len() };
    (0..rows).any(|row| {
        let (dividend, divisor) = (if is_one { 0 } else { row }, if is_same { 0 } else { row });
        dividends.is_valid(dividend) && divisors.is_valid(divisor) && divisors.value(divisor) == 0.0
    })
}
