//! `lake_ml_vector(transform, column, …)`, and the same as `lake_ml_array` and `lake_ml_number`. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, StructArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_list_array, as_string_array};
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility};
use lake_engine_base::ml_vector;
use parking_lot::Mutex;

use super::transform::Transform;
use super::vector::{VectorBuilder, coerce, vectors};
use super::{malformed_call, parse_spec, spec_bytes};
use crate::examples::refused;

/// Parsed models that this process keeps between batches.
const MAX_CACHED: usize = 8;
/// Smaller ones are parsed for each batch, so that the many stages of a pipeline do not evict its forest.
const MIN_CACHED_BYTES: usize = 4_096;

/// Every process that decodes plans must know them.
pub fn scalar_functions() -> [Arc<ScalarUDF>; 3] {
    [Output::Vector, Output::Array, Output::Number].map(|output| {
        Arc::new(ScalarUDF::from(TransformUdf { output, signature: Signature::variadic_any(Volatility::Immutable) }))
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Output {
    Vector,
    /// The values of a dense vector.
    Array,
    /// Its only value.
    Number,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct TransformUdf {
    output: Output,
    signature: Signature,
}

impl ScalarUDFImpl for TransformUdf {
    fn name(&self) -> &str {
        match self.output {
            Output::Vector => "lake_ml_vector",
            Output::Array => "lake_ml_array",
            Output::Number => "lake_ml_number",
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(match self.output {
            Output::Vector => DataType::Struct(ml_vector::fields()),
            Output::Array => DataType::new_list(DataType::Float64, true),
            Output::Number => DataType::Float64,
        })
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let Some((ColumnarValue::Scalar(spec), inputs)) = arguments.args.split_first() else {
            return Err(malformed_call().into());
        };
        let rows = arguments.number_rows;
        let inputs = inputs.iter().map(|input| input.to_array(rows)).collect::<Result<Vec<ArrayRef>>>()?;
        let result = evaluate(cached(spec_bytes(spec)?)?.as_ref(), &inputs, rows)?;
        let values = result.columns().last().cloned().ok_or_else(malformed_call)?;
        let column: ArrayRef = match self.output {
            Output::Vector => Arc::new(result),
            Output::Array => values,
            Output::Number => as_list_array(&values)?.values().clone(),
        };
        if column.len() != rows {
            return Err(malformed_call().into());
        }
        Ok(ColumnarValue::Array(column))
    }
}

fn evaluate(transform: &Transform, inputs: &[ArrayRef], rows: usize) -> Result<StructArray> {
    let mut output = VectorBuilder::default();
    if let (Transform::Index { column, labels, unseen }, [input]) = (transform, inputs) {
        let strings = cast(input, &DataType::Utf8)?;
        for label in as_string_array(&strings)? {
            let Some(index) = label.and_then(|label| labels.get(label).copied()).or(*unseen) else {
                let found = label.map_or_else(|| "NULL".to_owned(), |label| format!("the unseen label '{label}'"));
                let remedy = "set handleInvalid to \"skip\" or \"keep\"";
                return Err(refused(format!("StringIndexer has found {found} in '{column}': {remedy}")).into());
            };
            output.push_dense([index]);
        }
        return output.finish();
    }
    let inputs = inputs.iter().map(coerce).collect::<Result<Vec<ArrayRef>>>()?;
    let columns = inputs.iter().map(vectors).collect::<Result<Vec<_>>>()?;
    let mut row = Vec::with_capacity(columns.len());
    for at in 0..rows {
        row.clear();
        row.extend(columns.iter().map(|column| column.get(at).copied().flatten()));
        transform.apply(&row, &mut output)?;
    }
    output.finish()
}

fn cached(spec: &[u8]) -> Result<Arc<Transform>> {
    static CACHE: Mutex<Vec<(Vec<u8>, Arc<Transform>)>> = Mutex::new(Vec::new());
    if spec.len() < MIN_CACHED_BYTES {
        return parse_spec::<Transform>(spec).map(Arc::new);
    }
    let mut cache = CACHE.lock();
    if let Some((_, transform)) = cache.iter().find(|(bytes, _)| bytes == spec) {
        return Ok(transform.clone());
    }
    let transform = Arc::new(parse_spec::<Transform>(spec)?);
    if cache.len() == MAX_CACHED {
        cache.remove(0);
    }
    cache.push((spec.to_vec(), transform.clone()));
    Ok(transform)
}
