//! Reads and builds columns of vectors. Pure.

use std::sync::Arc;

use arrow::array::{
    Array as _, ArrayRef, Float64Builder, Int8Array, Int32Array, Int32Builder, ListArray, ListBuilder, StructArray,
};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_float64_array, as_int8_array, as_int32_array, as_list_array, as_struct_array};
use datafusion::error::Result;
use lake_engine_base::ml_vector::{fields, is_vector};
use lake_engine_base::sql_type::sql_type;

use super::{MAX_NUMBERS, too_large};
use crate::examples::refused;

/// One row of a column. Its indices ascend, are below `size`, and are as many as the values.
#[derive(Debug, Clone, Copy)]
pub(super) struct Vector<'a> {
    pub(super) size: usize,
    /// `None` for a dense vector.
    pub(super) indices: Option<&'a [i32]>,
    pub(super) values: &'a [f64],
}

impl<'a> Vector<'a> {
    fn dense(values: &'a [f64]) -> Self {
        Self { size: values.len(), indices: None, values }
    }

    /// The stored values with their indices.
    pub(super) fn entries(self) -> impl Iterator<Item = (usize, f64)> + 'a {
        let indices = self.indices.unwrap_or_default();
        self.values
            .iter()
            .enumerate()
            .map(move |(at, value)| (indices.get(at).map_or(at, |index| unsigned(*index)), *value))
    }

    pub(super) fn get(self, index: usize) -> f64 {
        let at = match self.indices {
            Some(indices) => indices.binary_search_by_key(&index, |index| unsigned(*index)).ok(),
            None => Some(index),
        };
        at.and_then(|at| self.values.get(at).copied()).unwrap_or(0.0)
    }

    /// All values, with the zeros.
    pub(super) fn items(self) -> impl Iterator<Item = f64> + 'a {
        (0..self.size).map(move |index| self.get(index))
    }

    pub(super) fn with_size(self, size: usize) -> Result<Self> {
        if self.size == size {
            return Ok(self);
        }
        let found = self.size;
        Err(refused(format!("a vector has {found} values, expected {size}: assemble the same columns for all rows"))
            .into())
    }
}

/// A column in the type that [`vectors`] reads.
pub(super) fn coerce(column: &ArrayRef) -> Result<ArrayRef> {
    match column.data_type() {
        kind if is_vector(kind) => Ok(column.clone()),
        DataType::List(_) | DataType::LargeList(_) => Ok(cast(column, &DataType::new_list(DataType::Float64, true))?),
        kind if kind.is_numeric() || kind.is_null() => Ok(cast(column, &DataType::Float64)?),
        other => {
            Err(refused(format!("expected a vector, found {}: make one with VectorAssembler", sql_type(other))).into())
        }
    }
}

/// The rows of a coerced column. A number counts as a vector of one value, and an array as a dense vector.
pub(super) fn vectors(column: &ArrayRef) -> Result<Vec<Option<Vector<'_>>>> {
    let rows = 0..column.len();
    match column.data_type() {
        DataType::Float64 => {
            let numbers: &[f64] = as_float64_array(column)?.values();
            Ok(rows.map(|row| numbers.get(row..=row).filter(|_| column.is_valid(row)).map(Vector::dense)).collect())
        }
        DataType::List(_) => {
            let lists = as_list_array(column)?;
            let numbers: &[f64] = as_float64_array(lists.values())?.values();
            Ok(rows.map(|row| list_items(lists, numbers, row).map(Vector::dense)).collect())
        }
        _ => from_structs(as_struct_array(column)?),
    }
}

fn from_structs(column: &StructArray) -> Result<Vec<Option<Vector<'_>>>> {
    let damaged =
        || refused("the indices of a vector do not fit its size or its values: make it with Vectors.sparse()");
    let [tags, sizes, indices, values] = column.columns() else { return Err(damaged().into()) };
    let (tags, sizes) = (as_int8_array(tags)?, as_int32_array(sizes)?);
    let (indices, values) = (as_list_array(indices)?, as_list_array(values)?);
    let all_indices: &[i32] = as_int32_array(indices.values())?.values();
    let all_values: &[f64] = as_float64_array(values.values())?.values();
    let mut rows = Vec::with_capacity(column.len());
    for row in 0..column.len() {
        if column.is_null(row) {
            rows.push(None);
            continue;
        }
        let mut vector = Vector::dense(list_items(values, all_values, row).ok_or_else(damaged)?);
        if tags.value(row) == 0 {
            let (size, stored) = (sizes.value(row), list_items(indices, all_indices, row).ok_or_else(damaged)?);
            let fits = stored.len() == vector.size && stored.iter().all(|index| (0..size).contains(index));
            if !fits || !stored.is_sorted_by(|one, next| one < next) || unsigned(size) > MAX_NUMBERS {
                return Err(damaged().into());
            }
            (vector.size, vector.indices) = (unsigned(size), Some(stored));
        }
        rows.push(Some(vector));
    }
    Ok(rows)
}

/// `None` when the list or one of its items is NULL.
fn list_items<'a, T>(lists: &ListArray, all: &'a [T], row: usize) -> Option<&'a [T]> {
    let offsets = lists.value_offsets();
    let range = unsigned(*offsets.get(row)?)..unsigned(*offsets.get(row + 1)?);
    let has_null = lists.values().nulls().is_some_and(|nulls| range.clone().any(|at| nulls.is_null(at)));
    all.get(range).filter(|_| lists.is_valid(row) && !has_null)
}

fn unsigned(number: i32) -> usize {
    usize::try_from(number).unwrap_or_default()
}

/// The number as an index, if it is a whole one below `end`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
pub(super) fn index_below(number: f64, end: usize) -> Option<usize> {
    ((0.0..end as f64).contains(&number) && number.fract() == 0.0).then_some(number as usize)
}

#[derive(Default)]
pub(super) struct VectorBuilder {
    /// `None` for a dense vector.
    sizes: Vec<Option<i32>>,
    indices: ListBuilder<Int32Builder>,
    values: ListBuilder<Float64Builder>,
}

impl VectorBuilder {
    pub(super) fn push_dense(&mut self, values: impl IntoIterator<Item = f64>) {
        self.sizes.push(None);
        self.indices.append(false);
        self.values.append_value(values.into_iter().map(Some));
    }

    pub(super) fn push_sparse(&mut self, size: usize, entries: impl IntoIterator<Item = (usize, f64)>) {
        self.sizes.push(Some(i32::try_from(size).unwrap_or(i32::MAX)));
        for (index, value) in entries {
            self.indices.values().append_value(i32::try_from(index).unwrap_or(i32::MAX));
            self.values.values().append_value(value);
        }
        self.indices.append(true);
        self.values.append(true);
    }

    pub(super) fn check_size(&mut self) -> Result<()> {
        if self.values.values().values_slice().len() <= MAX_NUMBERS {
            return Ok(());
        }
        Err(too_large(format!("the vectors of one batch have more than {MAX_NUMBERS} values: keep them sparse")).into())
    }

    pub(super) fn finish(mut self) -> Result<StructArray> {
        let tags = Int8Array::from_iter_values(self.sizes.iter().map(|size| i8::from(size.is_none())));
        let (indices, values) = (self.indices.finish(), self.values.finish());
        let columns: Vec<ArrayRef> =
            vec![Arc::new(tags), Arc::new(Int32Array::from(self.sizes)), Arc::new(indices), Arc::new(values)];
        Ok(StructArray::try_new(fields(), columns, None)?)
    }
}
