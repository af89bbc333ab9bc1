//! The registers of one group, and their estimate. Pure.

use std::collections::BTreeMap;
use std::sync::LazyLock;

const MIN_PRECISION: u32 = 4;
/// A register and its rank share 32 bits.
const MAX_PRECISION: u32 = 26;
const RANK_BITS: u32 = 6;
/// About what a register takes in a tree, whose nodes are at least half full.
const SPARSE_BYTES: usize = 16;
/// A bias is the mean of so many measured ones.
const NEIGHBORS: usize = 6;

/// Raw estimates and their biases, for each precision up to 18. The crates of HyperLogLog++ keep theirs private, and choose between
/// the estimators otherwise than Spark.
static BIASES: LazyLock<Vec<Vec<(f64, f64)>>> = LazyLock::new(|| {
    let pair = |pair: &str| pair.split_once(':').and_then(|(raw, bias)| raw.parse().ok().zip(bias.parse().ok()));
    let lines = include_str!("biases.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').filter_map(pair).collect()).collect()
});

#[derive(Debug, Clone, Default)]
pub(super) struct Sketch {
    registers: Registers,
    /// How many registers are not 0.
    filled: u32,
    /// Of 2^-rank over those, in units of 2^-64, so that the order of rows cannot change it. A window asks for it at each row.
    sum: u128,
}

#[derive(Debug, Clone)]
enum Registers {
    /// The ranks that are not 0. Most groups have few.
    Sparse(BTreeMap<u32, u8>),
    Dense(Box<[u8]>),
}

impl Default for Registers {
    fn default() -> Self {
        Self::Sparse(BTreeMap::new())
    }
}

impl Sketch {
    /// Gives the register of the entry its rank, if that is higher.
    pub(super) fn raise(&mut self, entry: Entry, precision: Precision) {
        let rank = match &mut self.registers {
            Registers::Dense(ranks) => ranks.get_mut(entry.register() as usize),
            Registers::Sparse(ranks) => Some(ranks.entry(entry.register()).or_default()),
        };
        let Some(rank) = rank.filter(|rank| **rank < entry.rank()) else { return };
        let before = std::mem::replace(rank, entry.rank());
        let weight = |rank: u8| if rank == 0 { 0 } else { 1_u128 << (64 - rank) };
        self.sum = self.sum - weight(before) + weight(entry.rank());
        self.filled += u32::from(before == 0);
        self.densify(precision);
    }

    #[expect(clippy::cast_possible_truncation, reason = "it saturates, as Java's rounding does")]
    pub(super) fn estimate(&self, Precision(bits): Precision) -> i64 {
        let registers = f64::from(1_u32 << bits);
        let zeros = registers - f64::from(self.filled);
        let alpha = match bits {
            4 => 0.673,
            5 => 0.697,
            6 => 0.709,
            _ => 0.7213 / (1.0 + 1.079 / registers),
        };
        let raw = alpha * registers * registers / (zeros + self.sum as f64 / (1_u128 << 64) as f64);
        if zeros > 0.0 && raw <= 2.5 * registers {
            return (registers * (registers / zeros).ln()).round() as i64;
        }
        let measured = BIASES.get((bits - MIN_PRECISION) as usize).filter(|_| raw < 5.0 * registers);
        (raw - measured.map_or(0.0, |measured| bias(measured, raw))).round() as i64
    }

    /// Its entries, one after the other.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let bytes = |(register, rank): (u32, &u8)| Entry::new(register, u32::from(*rank)).to_bytes();
        match &self.registers {
            Registers::Sparse(ranks) => ranks.iter().flat_map(|(register, rank)| bytes((*register, rank))).collect(),
            Registers::Dense(ranks) => (0..).zip(ranks).filter(|(_, rank)| **rank > 0).flat_map(bytes).collect(),
        }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        match &self.registers {
            Registers::Sparse(ranks) => ranks.len().next_multiple_of(5) * SPARSE_BYTES,
            Registers::Dense(ranks) => ranks.len(),
        }
    }

    /// Once an array takes no more memory than the tree.
    fn densify(&mut self, Precision(bits): Precision) {
        if let Registers::Sparse(sparse) = &self.registers
            && sparse.len() * SPARSE_BYTES >= 1 << bits
        {
            let rank = |register: u32| sparse.get(&register).copied().unwrap_or(0);
            self.registers = Registers::Dense((0..1 << bits).map(rank).collect());
        }
    }
}

/// The bits of a hash that choose a register.
#[derive(Debug, Clone, Copy)]
pub(super) struct Precision(u32);

impl Precision {
    pub(super) fn from_deviation(deviation: f64) -> Self {
        let bits = 2.0 * (1.106 / deviation).log2();
        Self((MIN_PRECISION..MAX_PRECISION).find(|own| f64::from(*own) >= bits).unwrap_or(MAX_PRECISION))
    }
}

/// A register and its rank.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry(u32);

impl Entry {
    pub(super) fn from_hash(hash: u64, Precision(bits): Precision) -> Self {
        let rank = ((hash << bits) | (1 << (bits - 1))).leading_zeros() + 1;
        Self::new(u32::try_from(hash >> (64 - bits)).unwrap_or_default(), rank)
    }

    pub(super) const fn from_bytes(bytes: [u8; 4]) -> Self {
        Self(u32::from_le_bytes(bytes))
    }

    pub(super) const fn to_bytes(self) -> [u8; 4] {
        self.0.to_le_bytes()
    }

    const fn new(register: u32, rank: u32) -> Self {
        Self((register << RANK_BITS) | rank)
    }

    const fn register(self) -> u32 {
        self.0 >> RANK_BITS
    }

    const fn rank(self) -> u8 {
        self.0.to_le_bytes()[0] % (1 << RANK_BITS)
    }
}

/// `measured` is nearly sorted, so the nearest estimates are among the neighbors of the place where `raw` belongs.
fn bias(measured: &[(f64, f64)], raw: f64) -> f64 {
    let start = measured.partition_point(|(estimate, _)| *estimate < raw).saturating_sub(2 * NEIGHBORS);
    let mut nearest: Vec<&(f64, f64)> = measured.iter().skip(start).take(4 * NEIGHBORS).collect();
    nearest.sort_by(|(one, _), (other, _)| (one - raw).abs().total_cmp(&(other - raw).abs()));
    nearest.iter().take(NEIGHBORS).map(|(_, bias)| bias).sum::<f64>() / NEIGHBORS as f64
}
