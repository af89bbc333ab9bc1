//! The numbers that `java.util.Random` gives for a seed: Spark's sketches are made with them. Pure.

const MULTIPLIER: u64 = 0x0005_deec_e66d;
const STATE: u64 = (1 << 48) - 1;

#[derive(Debug, Clone)]
pub(super) struct Random(u64);

impl Random {
    pub(super) fn new(seed: i64) -> Self {
        Self((seed.cast_unsigned() ^ MULTIPLIER) & STATE)
    }

    /// So many random bits, as the last ones of a number.
    fn bits(&mut self, count: u32) -> u64 {
        self.0 = self.0.wrapping_mul(MULTIPLIER).wrapping_add(11) & STATE;
        self.0 >> (48 - count)
    }

    /// A number from 0 on that is less than 1.
    pub(super) fn double(&mut self) -> f64 {
        let (high, low) = (self.bits(26), self.bits(27));
        ((high << 27) + low) as f64 / (1_u64 << 53) as f64
    }

    /// A number from 0 on that is less than the largest `int`.
    pub(super) fn int(&mut self) -> i64 {
        let largest = i64::from(i32::MAX);
        loop {
            let number = self.bits(31).cast_signed();
            if number < largest {
                return number;
            }
        }
    }
}
