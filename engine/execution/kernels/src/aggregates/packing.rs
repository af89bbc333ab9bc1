//! The lanes of a row in as few words as their values need. Pure.

use super::lanes::Lane;
use crate::simd::{bounds, vectorize};

/// The values that a lane can have: `2^bits` of them, from `least` on. The last one is at most `i64::MAX`.
#[derive(Debug, Clone, Copy)]
struct Window {
    least: i64,
    bits: u32,
}

impl Window {
    /// The smallest one for the lane.
    fn around(lane: &[i64]) -> Self {
        let (least, most) = bounds(lane).unwrap_or_default();
        Self::upwards(least, bits_between(least, most))
    }

    /// One for its own values and those of the lane. It grows at least fourfold, so keys are seldom packed again.
    fn widened(self, lane: &[i64]) -> Self {
        let (least, most) = bounds(lane).unwrap_or_default();
        let own_most = self.least.saturating_add_unsigned(mask(self.bits));
        if self.least <= least && most <= own_most {
            return self;
        }
        let (least, most) = (least.min(self.least), most.max(own_most));
        let bits = (bits_between(least, most) + 1).min(u64::BITS);
        Self::upwards(if least < self.least { most.saturating_sub_unsigned(mask(bits)) } else { least }, bits)
    }

    fn upwards(least: i64, bits: u32) -> Self {
        Self { least: least.min(i64::MAX.saturating_sub_unsigned(mask(bits))), bits }
    }
}

/// Where a lane is in a key. It lies within one word.
#[derive(Debug, Clone, Copy)]
struct Place {
    window: Window,
    word: usize,
    shift: u32,
}

/// How keys are packed. Those of several rows lie one after the other.
#[derive(Debug)]
pub(super) struct Packing {
    places: Vec<Place>,
    /// The words of a key; at least one.
    pub(super) width: usize,
    /// The bits of all lanes. Up to 64 of them are the lowest bits of one word.
    pub(super) bits: u32,
}

impl Packing {
    /// The smallest one for the lanes.
    pub(super) fn around(lanes: &[Lane]) -> Self {
        Self::of(lanes.iter().map(|lane| Window::around(lane)))
    }

    /// One for its own keys and those of the lanes.
    pub(super) fn widened(&self, lanes: &[Lane]) -> Self {
        Self::of(self.places.iter().zip(lanes).map(|(place, lane)| place.window.widened(lane)))
    }

    fn of(windows: impl Iterator<Item = Window>) -> Self {
        let (mut places, mut word, mut used, mut bits) = (Vec::new(), 0, 0, 0);
        for window in windows {
            if used + window.bits > u64::BITS {
                (word, used) = (word + 1, 0);
            }
            places.push(Place { window, word, shift: if window.bits == 0 { 0 } else { used } });
            used += window.bits;
            bits += window.bits;
        }
        Self { places, width: word + 1, bits }
    }

    /// `None` when a value is outside of its window.
    pub(super) fn pack(&self, lanes: &[Lane], rows: usize) -> Option<Vec<u64>> {
        let mut keys = vec![0_u64; rows * self.width];
        if rows == 0 {
            return Some(keys);
        }
        for (place, lane) in self.places.iter().zip(lanes) {
            let Place { window, word, shift } = *place;
            let mut seen = 0_u64;
            let mut put = |key: &mut u64, value: i64| {
                let code = value.wrapping_sub(window.least).cast_unsigned();
                seen |= code;
                *key |= code << shift;
            };
            match (lane.is_empty(), self.width) {
                (true, _) if window.least == 0 => {}
                (true, width) => keys.chunks_exact_mut(width).for_each(|key| put(&mut key[word], 0)),
                (false, 1) => {
                    seen = vectorize!(keys.iter_mut().zip(lane).fold(0, |seen, (key, value)| {
                        let code = value.wrapping_sub(window.least).cast_unsigned();
                        *key |= code << shift;
                        seen | code
                    }));
                }
                (false, width) => {
                    keys.chunks_exact_mut(width).zip(lane).for_each(|(key, value)| put(&mut key[word], *value));
                }
            }
            if seen > mask(window.bits) {
                return None;
            }
        }
        Some(keys)
    }

    pub(super) fn unpack(&self, keys: &[u64]) -> Vec<Lane> {
        let lane = |place: &Place| -> Lane {
            let Place { window, word, shift } = *place;
            if window.bits == 0 && window.least == 0 {
                return Lane::new();
            }
            let own = mask(window.bits);
            let value = |key: &[u64]| window.least.wrapping_add_unsigned((key[word] >> shift) & own);
            keys.chunks_exact(self.width).map(value).collect()
        };
        self.places.iter().map(lane).collect()
    }
}

fn bits_between(least: i64, most: i64) -> u32 {
    u64::BITS - most.abs_diff(least).leading_zeros()
}

fn mask(bits: u32) -> u64 {
    u64::MAX.checked_shr(u64::BITS - bits).unwrap_or(0)
}
