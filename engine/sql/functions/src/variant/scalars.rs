//! Columns of the types that JSON lacks, as variants. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, MapArray, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Date32Type, Field, Float32Type, Float64Type, TimeUnit, TimestampMicrosecondType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::nested::replace_values;
use lake_engine_base::variant::{TypedScalar, from_json, write_double};

/// `None` for values that JSON has.
pub(super) fn to_variants(values: &ArrayRef) -> Result<Option<ArrayRef>> {
    let texts = match values.data_type() {
        DataType::Float32 => {
            write_each(values.as_primitive::<Float32Type>(), |number| typed(TypedScalar::Float(number)))
        }
        DataType::Float64 => write_each(values.as_primitive::<Float64Type>(), double),
        DataType::Date32 => write_each(values.as_primitive::<Date32Type>(), |days| typed(TypedScalar::Date(days))),
        DataType::Timestamp(_, zone) => {
            let scalar = if zone.is_some() { TypedScalar::Timestamp } else { TypedScalar::TimestampNtz };
            let times = cast(values, &DataType::Timestamp(TimeUnit::Microsecond, zone.clone()))?;
            write_each(times.as_primitive::<TimestampMicrosecondType>(), |micros| typed(scalar(micros)))
        }
        kind if kind.is_binary() => {
            let values = cast(values, &DataType::BinaryView)?;
            write_each(values.as_binary_view(), |bytes| typed(TypedScalar::Binary(bytes.to_vec())))
        }
        DataType::Map(field, _) => return with_variant_values(values.as_map(), field).map(Some),
        _ => return Ok(None),
    };
    Ok(Some(from_json(texts?)?))
}

/// The keys stay as they are, because they become names.
fn with_variant_values(maps: &MapArray, field: &Field) -> Result<ArrayRef> {
    let sides = [("key", maps.keys().clone(), false), ("value", replace_values(maps.values(), &to_variants)?, true)];
    let side = |(name, side, is_nullable): (&str, ArrayRef, bool)| {
        (Arc::new(Field::new(name, side.data_type().clone(), is_nullable)), side)
    };
    let entries = StructArray::from(Vec::from(sides.map(side)));
    let field = Arc::new(field.clone().with_data_type(entries.data_type().clone()));
    Ok(Arc::new(MapArray::try_new(field, maps.offsets().clone(), entries, maps.nulls().cloned(), false)?))
}

fn write_each<T>(
    values: impl IntoIterator<Item = Option<T>>,
    write: impl Fn(T) -> Result<String>,
) -> Result<StringArray> {
    values.into_iter().map(|value| value.map(&write).transpose()).collect()
}

fn double(number: f64) -> Result<String> {
    if !number.is_finite() {
        return typed(TypedScalar::NonFinite(number));
    }
    let mut json = String::new();
    write_double(number, &mut json);
    Ok(json)
}

fn typed(scalar: TypedScalar) -> Result<String> {
    let mut json = String::new();
    match scalar.write(&mut json) {
        Some(()) => Ok(json),
        None => exec_err!("a variant holds no date beyond the year 262,142"),
    }
}
