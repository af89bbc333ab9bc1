//! How often a sample with replacement has each row, as in Spark's first partition. Pure.
//!
//! The method is Knuth's, and the generator WELL19937c (Panneton, L'Ecuyer and Matsumoto, 2006).

use std::collections::VecDeque;

const WORDS: u32 = 624;

#[derive(Debug)]
pub(super) struct Poisson {
    /// The newest word first.
    state: VecDeque<u32>,
}

impl Poisson {
    /// The state grows from the first long that Java's linear congruential generator gives for the seed.
    pub(super) fn new(seed: i64) -> Self {
        const MULTIPLIER: i64 = 0x5_deec_e66d;
        let step = |state: i64| state.wrapping_mul(MULTIPLIER).wrapping_add(11);
        let first = step(seed ^ MULTIPLIER);
        let [high, low] = [first, step(first)].map(|state| u32::try_from((state >> 16) & 0xffff_ffff).unwrap_or(0));
        // The low half is added with its sign.
        let (mut word, mut next, mut state) = (high.wrapping_sub(low >> 31), low, VecDeque::new());
        for index in 2..WORDS + 2 {
            state.push_back(word);
            let mixed = word ^ (word.cast_signed() >> 30).cast_unsigned();
            (word, next) = (next, mixed.wrapping_mul(1_812_433_253).wrapping_add(index));
        }
        Self { state }
    }

    pub(super) fn draw(&mut self, mean: f64) -> i32 {
        let (limit, mut product, mut count) = ((-mean).exp(), self.double(), 0);
        while product > limit {
            product *= self.double();
            count += 1;
        }
        count
    }

    fn double(&mut self) -> f64 {
        let (high, low, unit) = (self.word() >> 6, self.word() >> 6, f64::from(1_u32 << 26));
        (f64::from(high) + f64::from(low) / unit) / unit
    }

    fn word(&mut self) -> u32 {
        let at = |index: usize| self.state.get(index).copied().unwrap_or(0);
        let oldest = (at(623) & 0x8000_0000) | (at(622) & 0x7fff_ffff);
        let near = at(0) ^ (at(0) << 25) ^ at(70) ^ (at(70) >> 27);
        let far = (at(179) >> 9) ^ at(449) ^ (at(449) >> 1);
        let word = oldest ^ (near << 9) ^ (far << 21) ^ ((near ^ far) >> 21);
        self.state.pop_back();
        self.state.pop_front();
        self.state.push_front(near ^ far);
        self.state.push_front(word);
        let tempered = word ^ ((word << 7) & 0xe46e_1700);
        tempered ^ ((tempered << 15) & 0x9b86_8000)
    }
}
