//! A set of pairs of a group and a value, for millions of them. Pure.
//!
//! Such a table misses the cache for each pair. This one can load the places of many pairs before it searches them, which that of
//! `hashbrown` cannot.

use std::hash::BuildHasher;
use std::mem;

use hashbrown::DefaultHashBuilder;

use crate::prefetch::{self, CHUNK_ROWS};

/// A pair, or by default none.
pub(crate) trait Slot: Copy + Default {
    fn is_vacant(&self) -> bool;
    fn key(&self) -> (u32, u64);
}

/// Open addressing with linear probing.
#[derive(Debug, Default)]
pub(crate) struct PairTable<P> {
    hasher: DefaultHashBuilder,
    /// There are none, or a power of two.
    slots: Vec<P>,
    len: usize,
}

impl<P: Slot> PairTable<P> {
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(self.slots.as_slice())
    }

    /// In an order that differs from run to run.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &P> {
        self.slots.iter().filter(|slot| !slot.is_vacant())
    }

    /// Adds the pairs whose key is new. `visit` gets the position of each pair, and the one with its key that was there before.
    pub(crate) fn add(&mut self, pairs: &[P], mut visit: impl FnMut(usize, Option<&mut P>)) {
        let mut places = Vec::with_capacity(pairs.len().min(CHUNK_ROWS));
        for (start, chunk) in (0..).step_by(CHUNK_ROWS).zip(pairs.chunks(CHUNK_ROWS)) {
            self.reserve(chunk.len());
            places.clear();
            places.extend(chunk.iter().map(|pair| self.place(pair)));
            prefetch::load(&self.slots, places.iter().copied());
            for (position, (pair, place)) in (start..).zip(chunk.iter().zip(&places)) {
                let slot = find(&mut self.slots, *place, pair);
                if slot.is_vacant() {
                    *slot = *pair;
                    self.len += 1;
                    visit(position, None);
                } else {
                    visit(position, Some(slot));
                }
            }
        }
    }

    /// At most three of four slots are taken, so a search ends soon.
    fn reserve(&mut self, more: usize) {
        let wanted = ((self.len + more) * 4 / 3 + 1).next_power_of_two();
        if wanted > self.slots.len() {
            let old = mem::replace(&mut self.slots, vec![P::default(); wanted]);
            for pair in old.iter().filter(|slot| !slot.is_vacant()) {
                let place = self.place(pair);
                *find(&mut self.slots, place, pair) = *pair;
            }
        }
    }

    /// From the high bits of the hash, so that a table which grows is written from its start to its end.
    #[inline]
    fn place(&self, pair: &P) -> usize {
        // With some seeds, one round leaves dense keys in long runs.
        let hash = self.hasher.hash_one(self.hasher.hash_one(pair.key()));
        let scaled = u128::from(hash) * self.slots.len() as u128;
        usize::try_from(scaled >> 64).unwrap_or(0)
    }
}

/// The slot with the key of the pair, or the vacant one where it belongs.
#[inline]
fn find<'a, P: Slot>(slots: &'a mut [P], mut place: usize, pair: &P) -> &'a mut P {
    while !slots[place].is_vacant() && slots[place].key() != pair.key() {
        place = (place + 1) & (slots.len() - 1);
    }
    &mut slots[place]
}
