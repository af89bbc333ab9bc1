//! Spark's `approx_count_distinct`: HyperLogLog++ (Heule, Nunkesser and Hall, 2013) without its sparse form. Pure.
//!
//! A plan has `hll_estimate(collect_set(hll_entry(xxhash64(x), p)), p)`. An entry is a register and a rank, so a set has a few
//! entries for each of the 2^p registers, however many values there are.

use std::sync::{Arc, LazyLock};

use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use crate::arguments::{Kind, takes};
use crate::call::Call;
use crate::function::{function, gives};

const RANK_BITS: u32 = 6;
const MIN_PRECISION: u8 = 4;
/// An entry is an `int`.
const MAX_PRECISION: u8 = 25;
/// A bias is the mean of so many measured ones.
const NEIGHBORS: usize = 6;

/// Raw estimates and their biases, for each precision up to 18. The crates of HyperLogLog++ keep theirs private, and choose between
/// the estimators otherwise than Spark.
static BIASES: LazyLock<Vec<Vec<(f64, f64)>>> = LazyLock::new(|| {
    let pair = |pair: &str| pair.split_once(':').and_then(|(raw, bias)| raw.parse().ok().zip(bias.parse().ok()));
    let lines = include_str!("hyper_log_log/biases.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').filter_map(pair).collect()).collect()
});

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("hll_entry", takes(2, &[Kind::Long, Kind::Int]), gives(DataType::Int32), |call| {
            let (hashes, precision) = (call.numbers::<Int64Type>(0)?, precision_argument(call)?);
            Ok(call.find::<Int32Type>(|row| i32::try_from(entry(hashes.get(row)?.cast_unsigned(), precision)).ok()))
        }),
        function("hll_estimate", takes(2, &[Kind::Any, Kind::Int]), gives(DataType::Int64), estimates),
    ]
}

/// The bits of a hash that choose a register, for a relative standard deviation.
pub fn hll_precision(deviation: f64) -> u8 {
    let bits = 2.0 * (1.106 / deviation).log2();
    (MIN_PRECISION..MAX_PRECISION).find(|precision| f64::from(*precision) >= bits).unwrap_or(MAX_PRECISION)
}

fn precision_argument(call: &Call<'_>) -> Result<u8> {
    match call.numbers_or::<Int32Type>(1, 0)?.get(0).map_or(Ok(MIN_PRECISION), u8::try_from) {
        Ok(precision @ MIN_PRECISION..=MAX_PRECISION) => Ok(precision),
        _ => exec_err!("a HyperLogLog has {MIN_PRECISION} to {MAX_PRECISION} bits of precision"),
    }
}

fn entry(hash: u64, precision: u8) -> u64 {
    let rank = ((hash << precision) | (1 << (precision - 1))).leading_zeros() + 1;
    ((hash >> (64 - precision)) << RANK_BITS) | u64::from(rank)
}

fn estimates(call: &Call<'_>) -> Result<ArrayRef> {
    let (sets, precision) = (call.lists(0)?, precision_argument(call)?);
    let Some(entries) = sets.items().as_primitive_opt::<Int32Type>() else {
        return exec_err!("a HyperLogLog is an array of entries");
    };
    Ok(call.find::<Int64Type>(|row| {
        let own = entries.values().get(sets.range(row).unwrap_or_default())?;
        let mut registers: Vec<(u32, u32)> =
            own.iter().map(|entry| entry.cast_unsigned()).map(|entry| (entry >> RANK_BITS, entry % 64)).collect();
        registers.sort_unstable_by_key(|(register, rank)| (*register, std::cmp::Reverse(*rank)));
        registers.dedup_by_key(|(register, _)| *register);
        Some(round(estimate(&registers, precision)))
    }))
}

/// `registers` has the index and the rank of each that is not 0.
fn estimate(registers: &[(u32, u32)], precision: u8) -> f64 {
    let count = f64::from(1_u32 << precision);
    let zeros = count - registers.len() as f64;
    let alpha = match precision {
        4 => 0.673,
        5 => 0.697,
        6 => 0.709,
        _ => 0.7213 / (1.0 + 1.079 / count),
    };
    let sum = zeros + registers.iter().map(|(_, rank)| (-f64::from(*rank)).exp2()).sum::<f64>();
    let raw = alpha * count * count / sum;
    if zeros > 0.0 && raw <= 2.5 * count {
        return count * (count / zeros).ln();
    }
    let Some(measured) = BIASES.get(usize::from(precision - MIN_PRECISION)).filter(|_| raw < 5.0 * count) else {
        return raw;
    };
    let mut nearest = measured.clone();
    nearest.sort_by(|(one, _), (other, _)| (one - raw).abs().total_cmp(&(other - raw).abs()));
    raw - nearest.iter().take(NEIGHBORS).map(|(_, bias)| bias).sum::<f64>() / NEIGHBORS as f64
}

#[expect(clippy::cast_possible_truncation, reason = "it saturates, as Java's rounding does")]
fn round(estimate: f64) -> i64 {
    estimate.round() as i64
}
