//! Arithmetic on integers in PostgreSQL's language: it fails where a result has no room in its type. Pure.
//!
//! DataFusion's operators wrap around. Functions take their place once types are coerced. Each has the name, the type and the
//! nullability of its operator, so no schema of the plan changes. Those of Spark's SQL may always give NULL, and do not fit here.

use std::sync::Arc;

use arrow::compute::kernels::numeric::{add, mul, neg, sub};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, exec_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    BinaryExpr, Cast, ColumnarValue, Expr, ExprSchemable, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, TryCast, Volatility, cast, try_cast,
};
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::physical_expr_common::datum::apply;

use crate::spark::Sums;
use crate::sql_type::sql_type;

/// The session with operators and sums that fail on overflow.
pub(crate) fn checked(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    if let Some(analyzer) = builder.analyzer() {
        analyzer.add_function_rewrite(Arc::new(SmallNumbers));
        analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(Operators)])));
    }
    builder.with_optimizer_rule(Arc::new(Sums))
}

/// Every process that decodes plans must know them.
pub(crate) fn functions() -> [Arc<ScalarUDF>; 4] {
    [Operation::Add, Operation::Subtract, Operation::Multiply, Operation::Negate]
        .map(|operation| Arc::new(operation.function()))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Operation {
    Add,
    Subtract,
    Multiply,
    Negate,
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

    /// The name in plans, and the sign in SQL.
    const fn names(self) -> (&'static str, char) {
        match self {
            Self::Add => ("checked_add", '+'),
            Self::Subtract => ("checked_subtract", '-'),
            Self::Multiply => ("checked_multiply", '*'),
            Self::Negate => ("checked_negate", '-'),
        }
    }

    fn function(self) -> ScalarUDF {
        let arguments = if self == Self::Negate { 1 } else { 2 };
        ScalarUDF::from(Checked { operation: self, signature: Signature::any(arguments, Volatility::Immutable) })
    }
}

/// Marks the number in `n + 1` where `n` is an `integer`, by a TRY_CAST that changes nothing. PostgreSQL computes that in 32 bits,
/// and after coercion it looks like `n::bigint + 1`.
#[derive(Debug)]
struct SmallNumbers;

impl FunctionRewrite for SmallNumbers {
    fn name(&self) -> &'static str {
        "small_numbers"
    }

    fn rewrite(&self, mut expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        // Functions such as `extract` have wider types in PostgreSQL than here.
        let is_integer = |value: &Expr| {
            matches!(value, Expr::Column(_) | Expr::Cast(_)) && matches!(value.get_type(schema), Ok(DataType::Int32))
        };
        if let Expr::BinaryExpr(BinaryExpr { left, op, right }) = &mut expression
            && Operation::of(*op).is_some()
        {
            let (value, number) = if is_small(left) { (right, left) } else { (left, right) };
            if is_small(number) && is_integer(value) {
                **number = try_cast(Expr::clone(number), DataType::Int64);
                return Ok(Transformed::yes(expression));
            }
        }
        Ok(Transformed::no(expression))
    }
}

fn is_small(value: &Expr) -> bool {
    matches!(value, Expr::Literal(ScalarValue::Int64(Some(number)), _) if i32::try_from(*number).is_ok())
}

/// Puts the functions in the place of operators whose types are coerced.
#[derive(Debug)]
struct Operators;

impl FunctionRewrite for Operators {
    fn name(&self) -> &'static str {
        "checked_operators"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        Ok(match call(&expression, schema) {
            Some(checked) => Transformed::yes(checked),
            None => Transformed::no(expression),
        })
    }
}

/// The call for an operator on integers; `None` for any other expression.
fn call(expression: &Expr, schema: &DFSchema) -> Option<Expr> {
    let integer = |value: &Expr| value.get_type(schema).ok().filter(DataType::is_signed_integer);
    match expression {
        Expr::Negative(value) if integer(value).is_some() => {
            Some(Operation::Negate.function().call(vec![Expr::clone(value)]))
        }
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
            let operation = Operation::of(*op)?;
            if integer(left)? != integer(right)? {
                return None;
            }
            let is_marked = matches!(**left, Expr::TryCast(_)) != matches!(**right, Expr::TryCast(_));
            Some(match (narrow(left, schema), narrow(right, schema)) {
                (Some(left), Some(right)) if is_marked => {
                    cast(operation.function().call(vec![left, right]), DataType::Int64)
                }
                _ => operation.function().call(vec![Expr::clone(left), Expr::clone(right)]),
            })
        }
        _ => None,
    }
}

/// A marked number, or an `integer` that was widened, in 32 bits.
fn narrow(value: &Expr, schema: &DFSchema) -> Option<Expr> {
    if !matches!(value.get_type(schema), Ok(DataType::Int64)) {
        return None;
    }
    match value {
        Expr::TryCast(TryCast { expr, .. }) if is_small(expr) => Some(cast(Expr::clone(expr), DataType::Int32)),
        Expr::Cast(Cast { expr, .. }) if matches!(expr.get_type(schema), Ok(DataType::Int32)) => {
            Some(Expr::clone(expr))
        }
        _ => None,
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Checked {
    operation: Operation,
    signature: Signature,
}

impl ScalarUDFImpl for Checked {
    fn name(&self) -> &str {
        self.operation.names().0
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let sign = self.operation.names().1;
        match arguments {
            [value] => Ok(format!("({sign} {})", value.schema_name())),
            [left, right] => Ok(format!("{} {sign} {}", left.schema_name(), right.schema_name())),
            _ => internal_err!("{} takes 1 or 2 integers", self.name()),
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        let Some(kind) = types.first() else { return internal_err!("{} takes integers", self.name()) };
        Ok(kind.clone())
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let types: Vec<DataType> = arguments.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let is_nullable = arguments.arg_fields.iter().any(|field| field.is_nullable());
        Ok(Arc::new(Field::new(self.name(), self.return_type(&types)?, is_nullable)))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let result = match (self.operation, arguments.args.as_slice()) {
            (Operation::Add, [left, right]) => apply(left, right, add),
            (Operation::Subtract, [left, right]) => apply(left, right, sub),
            (Operation::Multiply, [left, right]) => apply(left, right, mul),
            (Operation::Negate, [ColumnarValue::Scalar(value)]) => value.arithmetic_negate().map(ColumnarValue::Scalar),
            (Operation::Negate, [ColumnarValue::Array(values)]) => {
                neg(values.as_ref()).map(ColumnarValue::Array).map_err(Into::into)
            }
            _ => return internal_err!("{} has other arguments than it takes", self.name()),
        };
        // On integers of one type the kernels fail for nothing else.
        result.map_err(|_| {
            let (sign, kind) = (self.operation.names().1, sql_type(arguments.return_type()));
            exec_datafusion_err!(
                "overflow: a result of '{sign}' is out of range for {kind}; cast to a wider type first"
            )
        })
    }
}
