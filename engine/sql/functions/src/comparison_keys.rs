//! Nested values in a form in which equal ones have the same bytes: maps sorted by key, and one zero and one NaN. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, StructArray, UInt64Array, make_comparator};
use arrow::compute::{SortOptions, take};
use arrow::datatypes::{DataType, Float32Type, Float64Type};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use crate::arguments::{Kind, takes};
use crate::call::range;
use crate::function::{function, gives_type_of};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![function("comparison_key", takes(1, &[Kind::Any]), gives_type_of(0), |call| normalize(&call.array(0)?))]
}

pub(super) fn normalize(values: &ArrayRef) -> Result<ArrayRef> {
    let normalized: ArrayRef = match values.data_type() {
        // -0.0 + 0.0 is 0.0.
        DataType::Float32 => {
            let plain = |value: f32| if value.is_nan() { f32::NAN } else { value + 0.0 };
            Arc::new(values.as_primitive::<Float32Type>().unary::<_, Float32Type>(plain))
        }
        DataType::Float64 => {
            let plain = |value: f64| if value.is_nan() { f64::NAN } else { value + 0.0 };
            Arc::new(values.as_primitive::<Float64Type>().unary::<_, Float64Type>(plain))
        }
        DataType::List(_) => {
            let (item, offsets, items, nulls) = values.as_list::<i32>().clone().into_parts();
            Arc::new(ListArray::try_new(item, offsets, normalize(&items)?, nulls)?)
        }
        DataType::Struct(fields) => {
            let columns = values.as_struct().columns().iter().map(normalize).collect::<Result<Vec<_>>>()?;
            Arc::new(StructArray::try_new_with_length(fields.clone(), columns, values.nulls().cloned(), values.len())?)
        }
        DataType::Map(..) => {
            let (entry, offsets, entries, nulls, is_sorted) = values.as_map().clone().into_parts();
            let entries = normalize(&(Arc::new(entries) as ArrayRef))?;
            let compare = make_comparator(entries.as_ref(), entries.as_ref(), SortOptions::default())?;
            let mut order: Vec<usize> = (0..entries.len()).collect();
            for places in (0..values.len()).filter_map(|row| range(&offsets, row)) {
                order[places].sort_by(|one, other| compare(*one, *other));
            }
            let order = UInt64Array::from_iter_values(order.into_iter().map(|place| place as u64));
            let entries = take(entries.as_ref(), &order, None)?.as_struct().clone();
            Arc::new(MapArray::try_new(entry, offsets, entries, nulls, is_sorted)?)
        }
        _ => values.clone(),
    };
    Ok(normalized)
}
