//! How the functions of the catalogue are declared, and how they read their arguments. Pure.

use std::fmt::Display;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, Int32Array, StringArray, new_null_array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ColumnarValue, ScalarUDF, Signature, SimpleScalarUDF, TypeSignature, Volatility};
use lake_engine_pg_functions::engine_error;
use lake_pg_values::Error;

type Body = Box<dyn Fn(&[ArrayRef], usize) -> Result<ArrayRef> + Send + Sync>;

/// A function that takes any arguments. `body` gets them as columns, and the number of rows.
pub(super) fn function(
    name: &'static str,
    returns: DataType,
    body: impl Fn(&[ArrayRef], usize) -> Result<ArrayRef> + Send + Sync + 'static,
) -> ScalarUDF {
    declare(name, Volatility::Stable, returns, Box::new(body))
}

/// The same for a function that must not be called while a statement is planned.
pub(super) fn volatile_function(
    name: &'static str,
    returns: DataType,
    body: impl Fn(&[ArrayRef], usize) -> Result<ArrayRef> + Send + Sync + 'static,
) -> ScalarUDF {
    declare(name, Volatility::Volatile, returns, Box::new(body))
}

pub(super) fn constant(name: &'static str, value: impl Into<ScalarValue>) -> ScalarUDF {
    let value = value.into();
    function(name, value.data_type(), move |_, rows| value.to_array_of_size(rows))
}

fn declare(name: &'static str, volatility: Volatility, returns: DataType, body: Body) -> ScalarUDF {
    let signature = Signature::one_of(vec![TypeSignature::Nullary, TypeSignature::VariadicAny], volatility);
    let of_values = move |arguments: &[ColumnarValue]| -> Result<ColumnarValue> {
        let columns = ColumnarValue::values_to_arrays(arguments)?;
        let values = body(&columns, columns.first().map_or(1, |column| column.len()))?;
        // Constants have one row, which stands for all.
        match arguments.iter().all(|argument| matches!(argument, ColumnarValue::Scalar(_))) {
            true => ScalarValue::try_from_array(&values, 0).map(ColumnarValue::Scalar),
            false => Ok(ColumnarValue::Array(values)),
        }
    };
    SimpleScalarUDF::new_with_signature(name, signature, returns, Arc::new(of_values)).into()
}

/// An argument as a value of this type; null in each row where there is none.
pub(super) fn argument(arguments: &[ArrayRef], at: usize, rows: usize, kind: &DataType) -> Result<ArrayRef> {
    match arguments.get(at) {
        Some(column) => Ok(cast(column, kind)?),
        None => Ok(new_null_array(kind, rows)),
    }
}

pub(super) fn text(arguments: &[ArrayRef], at: usize, rows: usize) -> Result<StringArray> {
    Ok(argument(arguments, at, rows, &DataType::Utf8)?.as_string::<i32>().clone())
}

pub(super) fn number(arguments: &[ArrayRef], at: usize, rows: usize) -> Result<Int32Array> {
    Ok(argument(arguments, at, rows, &DataType::Int32)?.as_primitive::<Int32Type>().clone())
}

/// An error that reaches the client with this SQLSTATE.
pub(super) fn failure(state: &'static str, message: impl Display) -> DataFusionError {
    engine_error(Error::new(state, message.to_string()))
}
