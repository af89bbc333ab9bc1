//! `count_min_sketch(x, eps, confidence, seed)`: about how often each value is there, in the bytes that Spark's
//! `CountMinSketch` reads and writes. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_view_array, as_int64_array, as_list_array};
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant, gives, list};
use crate::arguments::{Kind, cast_type};
use crate::hashes::of_bytes;
use crate::java_random::Random;

const VERSION: i32 = 1;
/// Sketches with the same one can be put together.
const DEFAULT_SEED: i64 = 42;
/// How many counters one may have: 128 MiB.
const MOST_COUNTERS: f64 = 16_777_216.0;
/// The largest `int`, which is a prime number.
const MODULUS: i64 = (1 << 31) - 1;

pub(super) fn count_min_sketch() -> Arc<AggregateUDF> {
    let takes = |types: &[DataType]| -> Result<Vec<DataType>> {
        let [value, others @ ..] = types else { return plan_err!("number of arguments: expected 3 to 4, found 0") };
        if !(2..=3).contains(&others.len()) {
            return plan_err!("number of arguments: expected 3 to 4, found {}", types.len());
        }
        let value = match value {
            value if value.is_string() || value.is_binary() => value.clone(),
            value if value.is_integer() || value.is_null() => DataType::Int64,
            other => return plan_err!("it takes an integer, a string or a binary value, not {other}"),
        };
        let kinds = others.iter().zip([Kind::Double, Kind::Double, Kind::Long]);
        let others = kinds.map(|(kind, wanted)| cast_type(kind, wanted)).collect::<Result<Vec<_>>>()?;
        Ok([value].into_iter().chain(others).collect())
    };
    let state = |_: &[DataType]| vec![DataType::Int64, DataType::new_list(DataType::Int64, true)];
    let start = |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let (Some(ScalarValue::Float64(Some(error))), Some(ScalarValue::Float64(Some(confidence)))) =
            (constant(&arguments, 1), constant(&arguments, 2))
        else {
            return plan_err!("the error and the confidence of a sketch are constants");
        };
        let seed = match constant(&arguments, 3) {
            Some(ScalarValue::Int64(Some(seed))) => *seed,
            None if arguments.exprs.len() < 4 => DEFAULT_SEED,
            _ => return plan_err!("the seed of a sketch is a constant"),
        };
        Ok(Box::new(Sketch::new(*error, *confidence, seed)?))
    };
    Aggregate::new("count_min_sketch", takes, gives(DataType::Binary), state, start).build()
}

#[derive(Debug)]
struct Sketch {
    total: i64,
    width: usize,
    /// One for each row of counters.
    factors: Vec<i64>,
    counters: Vec<i64>,
}

impl Sketch {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "both are in range")]
    fn new(error: f64, confidence: f64, seed: i64) -> Result<Self> {
        if !(error.is_finite() && error > 0.0 && confidence > 0.0 && confidence < 1.0) {
            return plan_err!("a sketch has an error above 0 and a confidence between 0 and 1");
        }
        let (width, depth) = ((2.0 / error).ceil(), (-(-confidence).ln_1p() / 2_f64.ln()).ceil());
        if width * depth > MOST_COUNTERS {
            return plan_err!("a sketch with an error of {error} is too large: take a larger error");
        }
        let (width, depth) = (width as usize, depth as usize);
        // Spark takes the seed as an `int`.
        let [a, b, c, d, ..] = seed.to_le_bytes();
        let mut random = Random::new(i64::from(i32::from_le_bytes([a, b, c, d])));
        let factors = (0..depth).map(|_| random.int()).collect();
        Ok(Self { total: 0, width, factors, counters: vec![0; width * depth] })
    }

    /// Counts a value whose place in a row of counters is given by the row and its factor.
    fn count(&mut self, place: impl Fn(i32, i64) -> i64) {
        self.total += 1;
        for ((row, factor), counters) in (0..).zip(&self.factors).zip(self.counters.chunks_mut(self.width)) {
            let place = usize::try_from(place(row, *factor)).unwrap_or_default();
            if let Some(counter) = counters.get_mut(place) {
                *counter += 1;
            }
        }
    }

    fn count_number(&mut self, value: i64) {
        let width = self.width as i64;
        self.count(|_, factor| {
            let hash = factor.wrapping_mul(value);
            (hash.wrapping_add(hash >> 32) & MODULUS) % width
        });
    }

    fn count_bytes(&mut self, value: &[u8]) {
        let width = self.width as i64;
        let first = of_bytes(value, 0);
        let second = of_bytes(value, first).cast_signed();
        let first = first.cast_signed();
        self.count(|row, _| (i64::from(first.wrapping_add(row.wrapping_mul(second))) % width).abs());
    }
}

impl Accumulator for Sketch {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(values) = columns.first() else { return internal_err!("a sketch is made of values") };
        if *values.data_type() == DataType::Int64 {
            as_int64_array(values)?.iter().flatten().for_each(|value| self.count_number(value));
            return Ok(());
        }
        let values = cast(values, &DataType::BinaryView)?;
        as_binary_view_array(&values)?.iter().flatten().for_each(|value| self.count_bytes(value));
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [totals, counters] = states else { return internal_err!("its state is a total and its counters") };
        self.total += as_int64_array(totals)?.iter().flatten().sum::<i64>();
        for others in as_list_array(counters)?.iter().flatten() {
            for (counter, other) in self.counters.iter_mut().zip(as_int64_array(&others)?.iter().flatten()) {
                *counter += other;
            }
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::from(self.total), list(self.counters.iter().copied(), &DataType::Int64)])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let int = |number: usize| i32::try_from(number).unwrap_or(i32::MAX).to_be_bytes();
        let mut bytes = VERSION.to_be_bytes().to_vec();
        bytes.extend(self.total.to_be_bytes());
        bytes.extend(int(self.factors.len()));
        bytes.extend(int(self.width));
        bytes.extend(self.factors.iter().chain(&self.counters).flat_map(|number| number.to_be_bytes()));
        Ok(ScalarValue::Binary(Some(bytes)))
    }

    fn size(&self) -> usize {
        size_of_val(self) + (self.factors.capacity() + self.counters.capacity()) * size_of::<i64>()
    }
}
