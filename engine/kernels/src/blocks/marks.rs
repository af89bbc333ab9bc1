//! The rows of a block that conditions have left. Pure.

use arrow::array::BooleanArray;
use arrow::buffer::{BooleanBuffer, ScalarBuffer};

use super::{Block, Form};
use crate::simd::vectorize;

/// Marks that become one word of bits.
const WORD: usize = 64;
/// A product with it has the lowest bits of eight bytes side by side in its highest byte.
const SIDE_BY_SIDE: u64 = 0x0102_0408_1020_4080;

/// Rows of a block.
#[derive(Debug, Clone, PartialEq)]
pub enum Rows {
    /// All of so many.
    All(usize),
    /// Those at these places, in rising order.
    These(ScalarBuffer<u32>),
}

impl Rows {
    /// How many they are.
    pub fn count(&self) -> usize {
        match self {
            Self::All(rows) => *rows,
            Self::These(places) => places.len(),
        }
    }
}

/// Which rows of a block are still wanted. A condition that a block's form cannot answer leaves all rows.
#[derive(Debug)]
pub struct Marks {
    rows: usize,
    /// 1 or 0 for each row, and then 0 up to a whole word. Empty while all rows are wanted.
    marks: Vec<u8>,
}

impl Marks {
    /// All of so many rows.
    pub fn all(rows: usize) -> Self {
        Self { rows, marks: Vec::new() }
    }

    /// Keeps the rows whose bit is set.
    pub fn keep(&mut self, wanted: &BooleanBuffer) {
        for (mark, is_wanted) in self.marks().iter_mut().zip(wanted.iter()) {
            *mark &= u8::from(is_wanted);
        }
    }

    /// Keeps the rows whose value is from `least` to `most`, as [`Block::may_hold`] counts.
    pub fn keep_between(&mut self, block: &Block, least: i128, most: i128) {
        let Some(numbers) = block.numbers() else { return };
        let (from, to) = (least.max(numbers.least), most.min(numbers.most));
        if from > to {
            self.marks().fill(0);
        } else if from > numbers.least || to < numbers.most {
            numbers.codes.keep_between(from - numbers.least, to - numbers.least, self.marks());
        }
        if let Some(nulls) = &numbers.nulls {
            self.keep(nulls.inner());
        }
    }

    /// Keeps the rows for whose entry in [`Block::dictionary`] `answers` is true.
    pub fn keep_entries(&mut self, block: &Block, answers: &BooleanArray) {
        let codes = match &block.form {
            Form::Words { codes, .. } => codes,
            Form::Numbers(numbers) => &numbers.codes,
            Form::Plain(_) => return,
        };
        let wanted: Vec<u8> = answers.iter().map(|answer| u8::from(answer == Some(true))).collect();
        if !wanted.contains(&1) {
            self.marks().fill(0);
        } else if wanted.contains(&0) {
            codes.keep_wanted(&wanted, self.marks());
        }
    }

    /// The rows that are left.
    pub fn into_rows(self) -> Rows {
        let words: Vec<u64> = self.marks.as_chunks::<WORD>().0.iter().map(bits).collect();
        let count: usize = vectorize!(words.iter().map(|word| word.count_ones() as usize).sum());
        if words.is_empty() || count == self.rows {
            return Rows::All(self.rows);
        }
        let mut places: Vec<u32> = Vec::with_capacity(count);
        vectorize!(for (first, mut word) in (0_u32..).step_by(WORD).zip(words) {
            places.extend((0..word.count_ones()).map(|_| {
                let place = first + word.trailing_zeros();
                word &= word - 1;
                place
            }));
        });
        Rows::These(places.into())
    }

    fn marks(&mut self) -> &mut [u8] {
        if self.marks.is_empty() {
            let whole_words = self.rows.next_multiple_of(WORD);
            self.marks.reserve_exact(whole_words);
            self.marks.resize(self.rows, 1);
            self.marks.resize(whole_words, 0);
        }
        &mut self.marks
    }
}

fn bits(marks: &[u8; WORD]) -> u64 {
    let eights = marks.as_chunks::<8>().0.iter().rev();
    eights.fold(0, |word, eight| (word << 8) | (u64::from_le_bytes(*eight).wrapping_mul(SIDE_BY_SIDE) >> 56))
}
