//! One NaN for all. Arrow compares bits, so to it the NaN that x86 computes is less than every number. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, make_array};
use arrow::datatypes::{DataType, Float32Type, Float64Type};

use crate::simd::vectorize;

/// Whether the column may have NaN at any depth. Values under a NULL count too.
pub fn has_nan(column: &dyn Array) -> bool {
    // Without an early exit the loops are vectorized.
    match column.data_type() {
        DataType::Float32 => {
            let values = column.as_primitive::<Float32Type>().values();
            vectorize!(values.iter().fold(false, |found, value| found | value.is_nan()))
        }
        DataType::Float64 => {
            let values = column.as_primitive::<Float64Type>().values();
            vectorize!(values.iter().fold(false, |found, value| found | value.is_nan()))
        }
        kind if kind.is_nested() || matches!(kind, DataType::Dictionary(..) | DataType::RunEndEncoded(..)) => {
            column.to_data().child_data().iter().any(|child| has_nan(make_array(child.clone()).as_ref()))
        }
        _ => false,
    }
}

/// Floats with the same bits for each NaN. `None` for other types, and when there is no NaN.
pub fn canonical_nans(values: &ArrayRef) -> Option<ArrayRef> {
    if !values.data_type().is_floating() || !has_nan(values.as_ref()) {
        return None;
    }
    if let Some(floats) = values.as_primitive_opt::<Float32Type>() {
        return Some(Arc::new(floats.unary::<_, Float32Type>(|value| if value.is_nan() { f32::NAN } else { value })));
    }
    let doubles = values.as_primitive_opt::<Float64Type>()?;
    Some(Arc::new(doubles.unary::<_, Float64Type>(|value| if value.is_nan() { f64::NAN } else { value })))
}
