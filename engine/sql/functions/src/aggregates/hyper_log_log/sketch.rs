//! The registers of one group, and their estimate. Pure.

use std::sync::LazyLock;

const MIN_PRECISION: u32 = 4;
/// A register and its rank share 32 bits.
const MAX_PRECISION: u32 = 26;
const RANK_BITS: u32 = 6;
/// Each new entry of a sparse sketch moves those behind it.
const MAX_SPARSE_ENTRIES: usize = 4_096;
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
    /// Those that are not 0, in their order. Most groups have few.
    Sparse(Vec<Entry>),
    Dense(Box<[u8]>),
}

impl Default for Registers {
    fn default() -> Self {
        Self::Sparse(Vec::new())
    }
}

impl Sketch {
    /// Gives the register of the entry its rank, if that is higher.
    pub(super) fn raise(&mut self, entry: Entry, precision: Precision) {
        let before = match &mut self.registers {
            Registers::Dense(ranks) => match ranks.get_mut(entry.register()) {
                Some(rank) if *rank < entry.rank() => std::mem::replace(rank, entry.rank()),
                _ => return,
            },
            Registers::Sparse(entries) => {
                let at = entries.partition_point(|known| known.register() < entry.register());
                match entries.get_mut(at).filter(|known| known.register() == entry.register()) {
                    Some(known) if known.rank() < entry.rank() => std::mem::replace(known, entry).rank(),
                    Some(_) => return,
                    None => {
                        entries.insert(at, entry);
                        0
                    }
                }
            }
        };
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
        match &self.registers {
            Registers::Sparse(entries) => entries.iter().flat_map(|entry| entry.to_bytes()).collect(),
            Registers::Dense(ranks) => {
                let filled = (0..).zip(ranks).filter(|(_, rank)| **rank > 0);
                filled.flat_map(|(register, rank)| Entry::new(register, u32::from(*rank)).to_bytes()).collect()
            }
        }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        match &self.registers {
            Registers::Sparse(entries) => entries.capacity() * size_of::<Entry>(),
            Registers::Dense(ranks) => ranks.len(),
        }
    }

    fn densify(&mut self, Precision(bits): Precision) {
        let registers = 1_usize << bits;
        if let Registers::Sparse(entries) = &self.registers
            && entries.len() > MAX_SPARSE_ENTRIES.min(registers / 8)
        {
            let mut ranks = vec![0; registers];
            for entry in entries {
                ranks.get_mut(entry.register()).into_iter().for_each(|rank| *rank = entry.rank());
            }
            self.registers = Registers::Dense(ranks.into());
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

    const fn register(self) -> usize {
        (self.0 >> RANK_BITS) as usize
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
