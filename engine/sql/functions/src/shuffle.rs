//! `shuffle(items)`, and the generator with which Spark shuffles items and makes UUIDs by a seed. Pure, but for chance.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::ArrayRef;
use aws_lc_rs::rand;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{by_chance, gives_type_of};
use super::items::lists;

/// How many words the generator keeps, and from which one it mixes them.
const WORDS: usize = 624;
const MIXED: usize = 397;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![by_chance("shuffle", takes(1, &[Kind::List]), gives_type_of(0), shuffle)]
}

fn shuffle(call: &Call<'_>) -> Result<ArrayRef> {
    let arrays = call.lists(0)?;
    let mut twister = Twister::new(chance()?);
    lists(call, arrays.items(), |row, places| {
        let Some(range) = arrays.range(row) else { return Ok(false) };
        twister.shuffle(range, places);
        Ok(true)
    })
}

pub(super) fn chance() -> Result<u64> {
    let mut seed = [0; 8];
    rand::fill(&mut seed).map_err(|_| exec_datafusion_err!("the host gives no random numbers"))?;
    Ok(u64::from_le_bytes(seed))
}

/// The generator of Matsumoto and Nishimura (1998), MT19937.
#[derive(Debug)]
pub(super) struct Twister {
    words: Vec<u32>,
    next: usize,
}

impl Twister {
    /// The seed is two words, the higher one first.
    pub(super) fn new(seed: u64) -> Self {
        let [a, b, c, d, e, f, g, h] = seed.to_be_bytes();
        let key = [u32::from_be_bytes([a, b, c, d]), u32::from_be_bytes([e, f, g, h])];
        let mut words = vec![19_650_218_u32];
        for at in (1..).take(WORDS - 1) {
            let last = words.last().copied().unwrap_or_default();
            words.push(spread(last, 1_812_433_253).wrapping_add(at));
        }
        // Twice over all words but the first one, which gets the last one in between.
        for step in 0..2 * WORDS - 1 {
            let place = 1 + step % (WORDS - 1);
            if step > 0 && place == 1 {
                words[0] = words[WORDS - 1];
            }
            let (word, before) = (words[place], words[place - 1]);
            words[place] = if step < WORDS {
                let part = step % key.len();
                (word ^ spread(before, 1_664_525)).wrapping_add(key[part]).wrapping_add(short(part))
            } else {
                (word ^ spread(before, 1_566_083_941)).wrapping_sub(short(place))
            };
        }
        words[0] = 1 << 31;
        Self { words, next: WORDS }
    }

    /// Adds the places in another order.
    pub(super) fn shuffle(&mut self, range: Range<usize>, places: &mut Vec<usize>) {
        let first = places.len();
        for (at, place) in range.enumerate() {
            // Each item takes the place of one before it, which goes to the end.
            let other = first + self.below(at + 1);
            places.push(place);
            let last = places.len() - 1;
            places.swap(other, last);
        }
    }

    /// A UUID of version 4.
    pub(super) fn uuid(&mut self) -> String {
        let mut long = || (u64::from(self.word()) << 32) | u64::from(self.word());
        let (high, low) = ((long() & !0xf000) | 0x4000, (long() & !(3 << 62)) | (1 << 63));
        let (first, second, third) = (high >> 32, (high >> 16) & 0xffff, high & 0xffff);
        format!("{first:08x}-{second:04x}-{third:04x}-{:04x}-{:012x}", low >> 48, low & 0xffff_ffff_ffff)
    }

    fn word(&mut self) -> u32 {
        if self.next == WORDS {
            self.mix();
        }
        let word = self.words[self.next];
        self.next += 1;
        let word = word ^ (word >> 11);
        let word = word ^ ((word << 7) & 0x9d2c_5680);
        let word = word ^ ((word << 15) & 0xefc6_0000);
        word ^ (word >> 18)
    }

    fn mix(&mut self) {
        for at in 0..WORDS {
            let joined = (self.words[at] & (1 << 31)) | (self.words[(at + 1) % WORDS] & !(1 << 31));
            let odd = if joined % 2 == 1 { 0x9908_b0df } else { 0 };
            self.words[at] = self.words[(at + MIXED) % WORDS] ^ (joined >> 1) ^ odd;
        }
        self.next = 0;
    }

    /// A number from 0 on below this one, as Java takes it of 31 bits.
    fn below(&mut self, bound: usize) -> usize {
        let bound = u64::from(short(bound).max(1));
        loop {
            let bits = u64::from(self.word() >> 1);
            let number = if bound.is_power_of_two() { (bound * bits) >> 31 } else { bits % bound };
            // The last numbers of 31 bits would make some more likely than others.
            if bound.is_power_of_two() || bits - number + bound <= 1 << 31 {
                return usize::try_from(number).unwrap_or_default();
            }
        }
    }
}

fn spread(word: u32, factor: u32) -> u32 {
    (word ^ (word >> 30)).wrapping_mul(factor)
}

/// An array has fewer items than this type has numbers.
fn short(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_those_of_the_reference() {
        let mut twister = Twister::new(123);
        assert_eq!([(); 4].map(|()| twister.word()), [1_285_101_869, 601_263_496, 4_162_102_836, 964_763_888]);
    }

    #[test]
    fn uuids_are_those_that_sparks_documentation_prints() {
        let mut twister = Twister::new(123);
        let uuids = [twister.uuid(), twister.uuid()];
        assert_eq!(uuids, ["4c99192d-23d6-4d88-b814-a634398120f0", "af506873-3c53-41e3-8354-a24856b8de8a"]);
    }
}
