//! Spark's `approx_count_distinct`: HyperLogLog++ (Heule, Nunkesser and Hall, 2013) without its sparse form. Pure.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_array, as_int64_array};
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant, gives};
use crate::arguments::{Kind, takes};

const MIN_PRECISION: u32 = 4;
/// In a state, a register and its rank share 32 bits.
const MAX_PRECISION: u32 = 26;
const RANK_BITS: u32 = 6;
/// A bias is the mean of so many measured ones.
const NEIGHBORS: usize = 6;

/// Raw estimates and their biases, for each precision up to 18. The crates of HyperLogLog++ keep theirs private, and choose between
/// the estimators otherwise than Spark.
static BIASES: LazyLock<Vec<Vec<(f64, f64)>>> = LazyLock::new(|| {
    let pair = |pair: &str| pair.split_once(':').and_then(|(raw, bias)| raw.parse().ok().zip(bias.parse().ok()));
    let lines = include_str!("hyper_log_log/biases.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').filter_map(pair).collect()).collect()
});

/// It takes the `xxhash64` of each value, and the relative standard deviation of its estimate.
pub(super) fn count_hashes() -> Arc<AggregateUDF> {
    let arguments = takes(2, &[Kind::Long, Kind::Double]);
    Aggregate::new("hll_count", arguments, gives(DataType::Int64), |_| vec![DataType::Binary], HyperLogLog::start)
        .with_empty(|_| Ok(ScalarValue::Int64(Some(0))))
        .build()
}

#[derive(Debug)]
struct HyperLogLog {
    /// The bits of a hash that choose a register.
    precision: u32,
    /// The rank of each register that is not 0. Most groups have few.
    ranks: BTreeMap<u32, u32>,
    /// Of 2^-rank over all registers. A window asks for the estimate at each row.
    sum: f64,
}

impl HyperLogLog {
    fn start(arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let Some(ScalarValue::Float64(Some(deviation))) = constant(&arguments, 1) else {
            return plan_err!("the deviation of approx_count_distinct is a constant");
        };
        let bits = 2.0 * (1.106 / deviation).log2();
        let precision = (MIN_PRECISION..MAX_PRECISION).find(|own| f64::from(*own) >= bits).unwrap_or(MAX_PRECISION);
        Ok(Box::new(Self { precision, ranks: BTreeMap::new(), sum: f64::from(1_u32 << precision) }))
    }

    fn raise(&mut self, register: u32, rank: u32) {
        let known = self.ranks.entry(register).or_default();
        if rank > *known {
            self.sum += (-f64::from(rank)).exp2() - (-f64::from(*known)).exp2();
            *known = rank;
        }
    }

    fn estimate(&self) -> f64 {
        let registers = f64::from(1_u32 << self.precision);
        let zeros = registers - self.ranks.len() as f64;
        let alpha = match self.precision {
            4 => 0.673,
            5 => 0.697,
            6 => 0.709,
            _ => 0.7213 / (1.0 + 1.079 / registers),
        };
        let raw = alpha * registers * registers / self.sum;
        if zeros > 0.0 && raw <= 2.5 * registers {
            return registers * (registers / zeros).ln();
        }
        let measured = BIASES.get((self.precision - MIN_PRECISION) as usize).filter(|_| raw < 5.0 * registers);
        raw - measured.map_or(0.0, |measured| bias(measured, raw))
    }
}

impl Accumulator for HyperLogLog {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [hashes, _] = values else { return internal_err!("it takes a hash and a deviation") };
        for hash in as_int64_array(hashes)?.iter().flatten().map(i64::cast_unsigned) {
            let rank = ((hash << self.precision) | (1 << (self.precision - 1))).leading_zeros() + 1;
            self.raise(u32::try_from(hash >> (64 - self.precision)).unwrap_or_default(), rank);
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [states] = states else { return internal_err!("its state is one column") };
        for entry in as_binary_array(states)?.iter().flatten().flat_map(|state| state.as_chunks::<4>().0) {
            let entry = u32::from_le_bytes(*entry);
            self.raise(entry >> RANK_BITS, entry % (1 << RANK_BITS));
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let entries = self.ranks.iter().flat_map(|(register, rank)| ((register << RANK_BITS) | rank).to_le_bytes());
        Ok(vec![ScalarValue::Binary(Some(entries.collect()))])
    }

    #[expect(clippy::cast_possible_truncation, reason = "it saturates, as Java's rounding does")]
    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Int64(Some(self.estimate().round() as i64)))
    }

    fn size(&self) -> usize {
        // The nodes of the tree are at least half full.
        size_of_val(self) + (self.ranks.len() + 8) * 2 * size_of::<(u32, u32)>()
    }
}

fn bias(measured: &[(f64, f64)], raw: f64) -> f64 {
    let mut nearest = measured.to_vec();
    nearest.sort_by(|(one, _), (other, _)| (one - raw).abs().total_cmp(&(other - raw).abs()));
    nearest.iter().take(NEIGHBORS).map(|(_, bias)| bias).sum::<f64>() / NEIGHBORS as f64
}
