//! A field of a struct that is NULL is NULL. Pure.
//!
//! DataFusion gives what its array has in that place. Readers of Parquet and Avro put 0 or an empty text there when the field is
//! required, and `nullif` leaves the old value.

use std::sync::Arc;

use arrow::compute::{is_null, nullif};
use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, internal_err};
use datafusion::error::Result;
use datafusion::functions::core::get_field;
use datafusion::functions::core::getfield::GetFieldFunc;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExpressionPlacement, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};

/// The function under the name of DataFusion's; every process that decodes plans must have it in that place.
pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(FieldOrNull(get_field())))
}

/// Puts [`function`] in the place of DataFusion's.
#[derive(Debug)]
pub struct StructFields;

impl FunctionRewrite for StructFields {
    fn name(&self) -> &str {
        "struct_fields"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        Ok(replaced(expression))
    }
}

fn replaced(expression: Expr) -> Transformed<Expr> {
    match expression {
        Expr::ScalarFunction(mut call) if call.func.inner().downcast_ref::<GetFieldFunc>().is_some() => {
            call.func = function();
            Transformed::yes(Expr::ScalarFunction(call))
        }
        other => Transformed::no(other),
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct FieldOrNull(Arc<ScalarUDF>);

impl ScalarUDFImpl for FieldOrNull {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        self.0.inner().schema_name(arguments)
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.0.inner().coerce_types(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.inner().return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.0.inner().return_field_from_args(arguments)
    }

    fn simplify(&self, arguments: Vec<Expr>, context: &SimplifyContext) -> Result<ExprSimplifyResult> {
        Ok(match self.0.inner().simplify(arguments, context)? {
            // What is left of a path comes back as a call of the function of DataFusion.
            ExprSimplifyResult::Simplified(rest) => ExprSimplifyResult::Simplified(replaced(rest).data),
            original @ ExprSimplifyResult::Original(_) => original,
        })
    }

    fn placement(&self, arguments: &[ExpressionPlacement]) -> ExpressionPlacement {
        self.0.inner().placement(arguments)
    }

    /// The arguments after the first are a path of names.
    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let Some((first, names)) = arguments.args.split_first() else { return internal_err!("a field needs a struct") };
        let mut value = first.clone();
        for name in names {
            let structs = value.to_array(1)?;
            let step = ScalarFunctionArgs { args: vec![value, name.clone()], ..arguments.clone() };
            value = match self.0.inner().invoke_with_args(step)? {
                ColumnarValue::Array(fields) if structs.null_count() > 0 && has_mask(fields.data_type()) => {
                    ColumnarValue::Array(nullif(fields.as_ref(), &is_null(structs.as_ref())?)?)
                }
                fields => fields,
            };
        }
        Ok(value)
    }
}

/// Whether arrays of the type have a mask that says which values are NULL.
fn has_mask(kind: &DataType) -> bool {
    !matches!(kind, DataType::Null | DataType::Union(..) | DataType::RunEndEncoded(..))
}
