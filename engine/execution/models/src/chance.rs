//! Numbers that look like chance and are the same each time (SplitMix64, Steele, Lea and Flood 2014). Pure.

const STEP: u64 = 0x9E37_79B9_7F4A_7C15;

pub(super) struct Chance(u64);

impl Chance {
    /// One sequence of many that `seed` has.
    pub(super) fn new(seed: u64, sequence: u64) -> Self {
        Self(mix(seed ^ mix(sequence)))
    }

    /// A number below `end`, which is above zero.
    pub(super) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(STEP);
        // The high half of the product: no division, and no bias that would count here.
        let product = u128::from(mix(self.0)) * end as u128;
        usize::try_from(product >> 64).unwrap_or_default()
    }

    /// A number from 0 on and below 1.
    pub(super) fn share(&mut self) -> f64 {
        const PARTS: usize = 1 << 32;
        self.below(PARTS) as f64 / PARTS as f64
    }
}

/// A number of which each bit depends on every bit of `number`.
pub(super) const fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(STEP);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
