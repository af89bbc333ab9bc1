//! Timestamps with nanoseconds, which Spark and Delta Lake lack. Pure.
//!
//! Arrow's cast divides toward 1970, so it moves an earlier time forward, perhaps into the next day.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, make_array};
use arrow::datatypes::{DataType, TimeUnit, TimestampNanosecondType};
use datafusion::error::Result;

/// Whether the type has timestamps of this unit at any depth, in any layout that a file may have.
pub fn has_timestamps(data_type: &DataType, unit: TimeUnit) -> bool {
    match data_type {
        DataType::Timestamp(own, _) => *own == unit,
        DataType::Dictionary(_, values) => has_timestamps(values, unit),
        DataType::Struct(fields) => fields.iter().any(|field| has_timestamps(field.data_type(), unit)),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::FixedSizeList(item, _)
        | DataType::Map(item, _) => has_timestamps(item.data_type(), unit),
        _ => false,
    }
}

/// The values in their own type, with each timestamp at the start of its microsecond.
///
/// # Errors
/// Never for valid arrays.
pub fn floor_nanoseconds(values: &ArrayRef) -> Result<ArrayRef> {
    if !has_timestamps(values.data_type(), TimeUnit::Nanosecond) {
        return Ok(Arc::clone(values));
    }
    if let Some(times) = values.as_primitive_opt::<TimestampNanosecondType>() {
        let floored = times.unary::<_, TimestampNanosecondType>(|time| time.saturating_sub(time.rem_euclid(1000)));
        return Ok(Arc::new(floored.with_data_type(values.data_type().clone())));
    }
    let (data, mut parts) = (values.to_data(), Vec::new());
    for part in data.child_data() {
        parts.push(floor_nanoseconds(&make_array(part.clone()))?.to_data());
    }
    Ok(make_array(data.into_builder().child_data(parts).build()?))
}
