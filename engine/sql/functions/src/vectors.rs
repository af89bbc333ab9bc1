//! Arrays of numbers as vectors: how close they are, and how long. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, Float32Array, Float32Builder, ListArray, ListBuilder};
use arrow::datatypes::{DataType, Float32Type, Float64Type};
use datafusion::common::cast::as_float32_array;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, takes};
use super::call::{Call, Column};
use super::function::{function, gives};

/// A vector, and the degree of its norm, which may be missing.
const WITH_DEGREE: &[Kind] = &[Kind::Vector, Kind::Double];

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        of_two("vector_inner_product", |left, right| Some(product(left, right))),
        of_two("vector_l2_distance", |left, right| {
            Some(pairs(left, right).map(|(one, other)| (one - other).powi(2)).sum::<f64>().sqrt())
        }),
        // What has no length has no direction.
        of_two("vector_cosine_similarity", |left, right| {
            let lengths = (product(left, left) * product(right, right)).sqrt();
            (lengths > 0.0).then(|| product(left, right) / lengths)
        }),
        function("vector_norm", takes(1, WITH_DEGREE), gives(DataType::Float32), |call| {
            let (vectors, degrees) = (Vectors::of(call, 0)?, call.numbers_or::<Float64Type>(1, 2.0)?);
            call.compute::<Float32Type>(|row| match (vectors.get(row), degrees.get(row)) {
                (Some(vector), Some(degree)) => Ok(Some(narrow(norm(vector, degree)?))),
                _ => Ok(None),
            })
        }),
        function("vector_normalize", takes(1, WITH_DEGREE), gives(vector_type()), |call| {
            let (vectors, degrees) = (Vectors::of(call, 0)?, call.numbers_or::<Float64Type>(1, 2.0)?);
            let mut lists = ListBuilder::new(Float32Builder::new());
            for row in 0..call.rows {
                let (Some(vector), Some(degree)) = (vectors.get(row), degrees.get(row)) else {
                    lists.append(false);
                    continue;
                };
                let length = norm(vector, degree)?;
                if length > 0.0 {
                    vector.iter().for_each(|value| lists.values().append_value(narrow(f64::from(*value) / length)));
                }
                lists.append(length > 0.0);
            }
            Ok(Arc::new(lists.finish()))
        }),
    ]
}

pub(super) fn vector_type() -> DataType {
    DataType::new_list(DataType::Float32, true)
}

/// A number for two vectors of the same size.
fn of_two(names: &str, compute: fn(&[f32], &[f32]) -> Option<f64>) -> Arc<ScalarUDF> {
    function(names, takes(2, &[Kind::Vector, Kind::Vector]), gives(DataType::Float32), move |call| {
        let (left, right) = (Vectors::of(call, 0)?, Vectors::of(call, 1)?);
        call.compute::<Float32Type>(|row| {
            let (Some(left), Some(right)) = (left.get(row), right.get(row)) else { return Ok(None) };
            if left.len() != right.len() {
                return exec_err!("two vectors have {} and {} numbers, not as many", left.len(), right.len());
            }
            Ok(compute(left, right).map(narrow))
        })
    })
}

/// An argument that has vectors.
struct Vectors {
    lists: Column<ListArray>,
    numbers: Float32Array,
}

impl Vectors {
    fn of(call: &Call<'_>, at: usize) -> Result<Self> {
        let lists = call.lists(at)?;
        let numbers = as_float32_array(lists.items())?.clone();
        Ok(Self { lists, numbers })
    }

    fn get(&self, row: usize) -> Option<&[f32]> {
        vector(&self.numbers, self.lists.range(row)?)
    }
}

/// The numbers at these places. A vector with one that is NULL is NULL itself.
pub(super) fn vector(numbers: &Float32Array, range: Range<usize>) -> Option<&[f32]> {
    let is_complete = numbers.null_count() == 0 || range.clone().all(|place| numbers.is_valid(place));
    numbers.values().get(range).filter(|_| is_complete)
}

fn pairs(left: &[f32], right: &[f32]) -> impl Iterator<Item = (f64, f64)> {
    left.iter().zip(right).map(|(left, right)| (f64::from(*left), f64::from(*right)))
}

fn product(left: &[f32], right: &[f32]) -> f64 {
    pairs(left, right).map(|(left, right)| left * right).sum()
}

fn norm(vector: &[f32], degree: f64) -> Result<f64> {
    let sizes = vector.iter().map(|value| f64::from(*value).abs());
    if degree == 2.0 {
        Ok(product(vector, vector).sqrt())
    } else if degree == 1.0 {
        Ok(sizes.sum())
    } else if degree == f64::INFINITY {
        Ok(sizes.fold(0.0, f64::max))
    } else {
        exec_err!("the degree of a norm is 1, 2 or infinity, not {degree}")
    }
}

#[expect(clippy::cast_possible_truncation, reason = "vectors have numbers of this size")]
pub(super) fn narrow(number: f64) -> f32 {
    number as f32
}
