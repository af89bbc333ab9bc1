//! Values of one type as those of another: nested fields by name, casts that fail where a value would be lost. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, StructArray, new_null_array};
use arrow::buffer::NullBuffer;
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use arrow::util::display::{FormatOptions, array_value_to_string};
use lake_engine_base::nanoseconds::floor_nanoseconds;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::{self, variant_type};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use super::widening::remedy;

/// `array` as values of `to`: of structs the fields that `to` has, found by their names; NULL where there is none.
/// `path` is the column, for messages.
///
/// # Errors
/// `invalid-job` (code `write-cast`) for a value that does not fit; `data-quality` (code `constraint`) for NULL in a field
/// that is declared without.
pub(crate) fn fit(array: &ArrayRef, to: &DataType, path: &str) -> Result<ArrayRef> {
    if array.data_type() == to {
        return Ok(array.clone());
    }
    match (array.data_type(), to) {
        (DataType::Struct(_), _) if *to == variant_type() => variant::decode(array.as_struct(), path),
        (DataType::Struct(_), DataType::Struct(fields)) => fit_struct(array.as_struct(), fields, path),
        (DataType::List(_), DataType::List(item)) => {
            let list = array.as_list::<i32>();
            let values = fit(list.values(), item.data_type(), path)?;
            not_null(&values, item, None, &format!("{path}.element"))?;
            Ok(Arc::new(ListArray::try_new(item.clone(), list.offsets().clone(), values, list.nulls().cloned())?))
        }
        (DataType::LargeList(item) | DataType::FixedSizeList(item, _), DataType::List(_))
        | (DataType::ListView(item) | DataType::LargeListView(item), DataType::List(_)) => {
            let plain = cast(array, &DataType::List(item.clone()), path)?;
            fit(&plain, to, path)
        }
        (DataType::Map(_, _), DataType::Map(entries, sorted)) => fit_map(array.as_map(), entries, *sorted, path),
        (_, DataType::Timestamp(..)) => cast(&floor_nanoseconds(array)?, to, path),
        _ => cast(array, to, path),
    }
}

/// Where a struct has the field of this name, or else the only one whose name differs in case alone.
pub(crate) fn place_of(fields: &Fields, name: &str) -> Option<usize> {
    if let Some((exact, _)) = fields.find(name) {
        return Some(exact);
    }
    let mut same = fields.iter().enumerate().filter(|(_, field)| {
        field.name().chars().flat_map(char::to_lowercase).eq(name.chars().flat_map(char::to_lowercase))
    });
    let (first, _) = same.next()?;
    same.next().is_none().then_some(first)
}

fn fit_struct(array: &StructArray, fields: &Fields, path: &str) -> Result<ArrayRef> {
    let child = |field: &FieldRef| match place_of(array.fields(), field.name()).and_then(|at| array.columns().get(at)) {
        Some(column) => fit(column, field.data_type(), &format!("{path}.{}", field.name())),
        None => Ok(new_null_array(field.data_type(), array.len())),
    };
    let columns = fields.iter().map(child).collect::<Result<Vec<_>>>()?;
    for (column, field) in columns.iter().zip(fields) {
        not_null(column, field, array.nulls(), &format!("{path}.{}", field.name()))?;
    }
    Ok(Arc::new(StructArray::try_new(fields.clone(), columns, array.nulls().cloned())?))
}

fn fit_map(array: &MapArray, entries: &FieldRef, sorted: bool, path: &str) -> Result<ArrayRef> {
    let DataType::Struct(pair) = entries.data_type() else {
        return Err(EngineError::internal(format!("map column '{path}' has no entries")));
    };
    let columns = pair.iter().zip(array.entries().columns());
    let columns = columns.map(|(field, column)| fit(column, field.data_type(), path)).collect::<Result<Vec<_>>>()?;
    for (column, field) in columns.iter().zip(pair) {
        not_null(column, field, None, &format!("{path}.{}", field.name()))?;
    }
    let pairs = StructArray::try_new(pair.clone(), columns, None)?;
    let map = MapArray::try_new(entries.clone(), array.offsets().clone(), pairs, array.nulls().cloned(), sorted)?;
    Ok(Arc::new(map))
}

/// Refuses NULL in a field that is declared without, where what is around it is not NULL itself.
fn not_null(values: &ArrayRef, field: &Field, around: Option<&NullBuffer>, path: &str) -> Result<()> {
    if field.is_nullable() || values.null_count() == 0 {
        return Ok(());
    }
    let is_there = |row: &usize| around.is_none_or(|around| around.is_valid(*row));
    let violations = (0..values.len()).filter(is_there).filter(|row| values.is_null(*row)).count();
    if violations == 0 {
        return Ok(());
    }
    let values = counted(violations, "value");
    let message = format!("constraint '{path} NOT NULL' is violated by at least {values}; nothing was written");
    Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Constraint, message))
}

fn cast(array: &ArrayRef, to: &DataType, path: &str) -> Result<ArrayRef> {
    let strict = CastOptions { safe: false, format_options: FormatOptions::default() };
    cast_with_options(array, to, &strict).map_err(|_| {
        let value = unfit(array, to).map_or_else(|| "a value".to_owned(), |value| format!("the value {value}"));
        EngineError::invalid(
            ErrorCode::WriteCast,
            format!(
                "{value} of column '{path}' ({}) does not fit the table's type {}{}",
                sql_type(array.data_type()),
                sql_type(to),
                remedy(array.data_type(), to)
            ),
        )
    })
}

/// The first value that a forgiving cast makes NULL.
fn unfit(array: &ArrayRef, to: &DataType) -> Option<String> {
    let forgiving = CastOptions { safe: true, format_options: FormatOptions::default() };
    let forgiven = cast_with_options(array, to, &forgiving).ok()?;
    let row = (0..array.len()).find(|row| array.is_valid(*row) && forgiven.is_null(*row))?;
    array_value_to_string(array.as_ref(), row).ok()
}
