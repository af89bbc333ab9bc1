//! Items of arrays and maps by their place, so that whole columns are put together at once. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, ListArray, MapArray, NullBufferBuilder, StructArray, UInt64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::take;
use arrow::datatypes::DataType;
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::internal_err;
use datafusion::error::Result;

use super::call::Call;
use super::comparison_keys::normalize;

/// Places that were picked for each row.
struct Picked {
    places: UInt64Array,
    lengths: Vec<usize>,
    nulls: Option<NullBuffer>,
}

/// `pick` adds the places of a row's items, and says whether the row has a value at all.
fn pick(call: &Call<'_>, mut pick: impl FnMut(usize, &mut Vec<usize>) -> Result<bool>) -> Result<Picked> {
    let mut places = Vec::new();
    let mut lengths = Vec::with_capacity(call.rows);
    let mut nulls = NullBufferBuilder::new(call.rows);
    for row in 0..call.rows {
        let start = places.len();
        let is_there = pick(row, &mut places)?;
        if !is_there {
            places.truncate(start);
        }
        nulls.append(is_there);
        lengths.push(places.len() - start);
    }
    let places = places.into_iter().map(|place| place as u64).collect();
    Ok(Picked { places, lengths, nulls: nulls.finish() })
}

/// Arrays of the promised type with items of `values`.
pub(super) fn lists(
    call: &Call<'_>,
    values: &ArrayRef,
    choose: impl FnMut(usize, &mut Vec<usize>) -> Result<bool>,
) -> Result<ArrayRef> {
    let picked = pick(call, choose)?;
    list_of(call.gives(), picked.lengths, take(values, &picked.places, None)?, picked.nulls)
}

/// Arrays of a type with these items one after the other.
pub(super) fn list_of(
    kind: &DataType,
    lengths: Vec<usize>,
    items: ArrayRef,
    nulls: Option<NullBuffer>,
) -> Result<ArrayRef> {
    let DataType::List(item) = kind else { return internal_err!("{kind} is no array") };
    Ok(Arc::new(ListArray::try_new(item.clone(), OffsetBuffer::from_lengths(lengths), items, nulls)?))
}

/// Maps of the promised type with entries of `keys` and `values`.
pub(super) fn maps(
    call: &Call<'_>,
    keys: &ArrayRef,
    values: &ArrayRef,
    choose: impl FnMut(usize, &mut Vec<usize>) -> Result<bool>,
) -> Result<ArrayRef> {
    let picked = pick(call, choose)?;
    let sides = [take(keys, &picked.places, None)?, take(values, &picked.places, None)?];
    map_of(call.gives(), picked.lengths, sides, picked.nulls)
}

/// Maps of a type with these keys and values one after the other.
pub(super) fn map_of(
    kind: &DataType,
    lengths: Vec<usize>,
    sides: [ArrayRef; 2],
    nulls: Option<NullBuffer>,
) -> Result<ArrayRef> {
    let DataType::Map(entries, is_sorted) = kind else { return internal_err!("{kind} is no map") };
    let DataType::Struct(fields) = entries.data_type() else { return internal_err!("a map has no entries") };
    let structs = StructArray::try_new(fields.clone(), Vec::from(sides), None)?;
    let offsets = OffsetBuffer::from_lengths(lengths);
    Ok(Arc::new(MapArray::try_new(entries.clone(), offsets, structs, nulls, *is_sorted)?))
}

/// Single values; `place` says where that of a row is.
pub(super) fn values(
    call: &Call<'_>,
    values: &ArrayRef,
    place: impl FnMut(usize) -> Result<Option<usize>>,
) -> Result<ArrayRef> {
    let places = (0..call.rows).map(place).collect::<Result<Vec<_>>>()?;
    let places: UInt64Array = places.into_iter().map(|place| place.map(|place| place as u64)).collect();
    Ok(take(values, &places, None)?)
}

/// Values of two columns of one type, so that they can be compared.
pub(super) fn comparable(left: &ArrayRef, right: &ArrayRef) -> Result<(Rows, Rows)> {
    let converter = RowConverter::new(vec![SortField::new(left.data_type().clone())])?;
    Ok((converter.convert_columns(&[normalize(left)?])?, converter.convert_columns(&[normalize(right)?])?))
}
