//! `sum(addend(n))` has the type of PostgreSQL's `sum(n)`: a `bigint` is added up as a decimal, which does not overflow. Pure.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, FieldRef};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, cast,
};

/// The function that makes a decimal of a `bigint`, and leaves any other value as it is.
pub const ADDEND: &str = "addend";
const WIDE: DataType = DataType::Decimal128(DECIMAL128_MAX_PRECISION, 0);

pub(super) fn function() -> ScalarUDF {
    ScalarUDF::from(Addend(Signature::any(1, Volatility::Immutable)))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Addend(Signature);

impl ScalarUDFImpl for Addend {
    fn name(&self) -> &str {
        ADDEND
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        match types {
            [DataType::Int64] => Ok(WIDE),
            [other] => Ok(other.clone()),
            _ => internal_err!("{ADDEND} takes 1 argument"),
        }
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let [value] = arguments.arg_fields else { return internal_err!("{ADDEND} takes 1 argument") };
        let kind = self.return_type(std::slice::from_ref(value.data_type()))?;
        Ok(Arc::new(Field::new(ADDEND, kind, value.is_nullable())))
    }

    fn simplify(&self, mut arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        let Some(value) = arguments.pop() else { return internal_err!("{ADDEND} takes 1 argument") };
        let is_bigint = context.get_data_type(&value)? == DataType::Int64;
        Ok(ExprSimplifyResult::Simplified(if is_bigint { cast(value, WIDE) } else { value }))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [value] = arguments.args.as_slice() else { return internal_err!("{ADDEND} takes 1 argument") };
        value.cast_to(arguments.return_type(), None)
    }
}
