//! The rows of a block that conditions have left. Pure.

use std::ops::Range;

use arrow::buffer::{BooleanBuffer, ScalarBuffer};

use super::{Block, Form};
use crate::simd::vectorize;

/// Marks that become one word of bits.
pub(super) const WORD: usize = 64;
/// A product with it has the lowest bits of eight bytes side by side in its highest byte.
const SIDE_BY_SIDE: u64 = 0x0102_0408_1020_4080;
/// Runs of rows that are so long on average are copied whole, and not row by row.
const MIN_RUN_ROWS: usize = 64;

/// Rows of a block.
#[derive(Debug, Clone, PartialEq)]
pub enum Rows {
    /// All of so many.
    All(usize),
    /// Those at these places, in rising order.
    These(ScalarBuffer<u32>),
    /// Those in these ranges, in rising order.
    Runs(Vec<Range<usize>>),
}

impl Rows {
    /// How many they are.
    pub fn count(&self) -> usize {
        match self {
            Self::All(rows) => *rows,
            Self::These(places) => places.len(),
            Self::Runs(runs) => runs.iter().map(ExactSizeIterator::len).sum(),
        }
    }
}

/// The entries of a dictionary for which a condition is true.
#[derive(Debug)]
pub enum WantedEntries {
    /// All from the first to the last of these, and no others.
    Between(usize, usize),
    /// 1 or 0 for each entry.
    Scattered(Vec<u8>),
    /// Every entry.
    All,
    /// No entry.
    Empty,
}

impl WantedEntries {
    /// `wanted` has a bit for each entry.
    pub fn new(wanted: &BooleanBuffer) -> Self {
        let mut runs = wanted.set_slices();
        match (runs.next(), runs.next()) {
            (None, _) => Self::Empty,
            (Some((0, end)), _) if end == wanted.len() => Self::All,
            (Some((first, end)), None) => Self::Between(first, end - 1),
            (Some(_), Some(_)) => {
                let mut marks = vec![1; wanted.len().next_multiple_of(8)];
                keep_bits(&mut marks, wanted);
                Self::Scattered(marks)
            }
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
        keep_bits(self.marks(), wanted);
    }

    /// As [`Self::keep`], with a bit for each of `rows`.
    pub fn keep_among(&mut self, rows: &Rows, wanted: &BooleanBuffer) {
        let marks = self.marks();
        let mut keep = |(row, is_wanted): (usize, bool)| {
            if let Some(mark) = marks.get_mut(row) {
                *mark &= u8::from(is_wanted);
            }
        };
        match rows {
            Rows::All(_) => self.keep(wanted),
            Rows::These(places) => places.iter().map(|place| *place as usize).zip(wanted).for_each(&mut keep),
            Rows::Runs(runs) => runs.iter().cloned().flatten().zip(wanted).for_each(&mut keep),
        }
    }

    /// How many rows are left.
    pub fn count(&self) -> usize {
        if self.marks.is_empty() { self.rows } else { memchr::memchr_iter(1, &self.marks).count() }
    }

    /// Whether one of these rows is left.
    pub fn has_any(&self, rows: Range<usize>) -> bool {
        self.marks.get(rows).is_none_or(|marks| memchr::memchr(1, marks).is_some())
    }

    /// Keeps the rows whose value is from `least` to `most`, as [`Block::may_hold`] counts. False when the block's form
    /// cannot answer that.
    pub fn keep_between(&mut self, block: &Block, least: i128, most: i128) -> bool {
        let Some(numbers) = block.numbers() else { return false };
        let (from, to) = (least.max(numbers.least), most.min(numbers.most));
        if from > to {
            self.marks().fill(0);
        } else if from > numbers.least || to < numbers.most {
            numbers.codes.keep_between(from - numbers.least, to - numbers.least, self.marks());
        }
        if let Some(nulls) = &numbers.nulls {
            self.keep(nulls.inner());
        }
        true
    }

    /// Keeps the rows whose entry in [`Block::dictionary`] is wanted.
    pub fn keep_entries(&mut self, block: &Block, wanted: &WantedEntries) {
        let codes = match &block.form {
            Form::Words { codes, .. } => codes,
            Form::Numbers(numbers) => &numbers.codes,
            Form::Plain(_) | Form::Struct(..) => return,
        };
        match wanted {
            WantedEntries::Between(first, last) => codes.keep_between(*first as i128, *last as i128, self.marks()),
            WantedEntries::Scattered(wanted) => codes.keep_wanted(wanted, self.marks()),
            WantedEntries::All => {}
            WantedEntries::Empty => self.marks().fill(0),
        }
    }

    /// The rows that are left.
    pub fn to_rows(&self) -> Rows {
        let words: Vec<u64> = self.marks.as_chunks::<WORD>().0.iter().map(bits).collect();
        let count: usize = vectorize!(words.iter().map(|word| word.count_ones() as usize).sum());
        if words.is_empty() || count == self.rows {
            return Rows::All(self.rows);
        }
        let edge_count: usize = vectorize!(edges(&words).map(|word| word.count_ones() as usize).sum());
        if count > 0 && edge_count / 2 * MIN_RUN_ROWS <= count {
            return Rows::Runs(runs(&words));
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

/// The marks are whole words of eight.
fn keep_bits(marks: &mut [u8], wanted: &BooleanBuffer) {
    let bytes = wanted.sliced();
    vectorize!(for (eight, byte) in marks.as_chunks_mut::<8>().0.iter_mut().zip(bytes.iter()) {
        // Each byte keeps its own bit of eight copies, and the sum carries that to its top.
        let own_bits = (u64::from(*byte) * 0x0101_0101_0101_0101) & 0x8040_2010_0804_0201;
        *eight = (u64::from_le_bytes(*eight) & ((own_bits + 0x7f7f_7f7f_7f7f_7f7f) >> 7)).to_le_bytes();
    });
}

/// A bit for each row that differs from the one before. A further word ends a run that reaches the last row.
fn edges(words: &[u64]) -> impl Iterator<Item = u64> {
    let before = std::iter::once(&0).chain(words);
    words.iter().chain([&0]).zip(before).map(|(word, before)| word ^ ((word << 1) | (before >> (WORD - 1))))
}

fn runs(words: &[u64]) -> Vec<Range<usize>> {
    let (mut runs, mut start) = (Vec::new(), None);
    for (first, mut word) in (0..).step_by(WORD).zip(edges(words)) {
        while word != 0 {
            let place = first + word.trailing_zeros() as usize;
            match start.take() {
                Some(start) => runs.push(start..place),
                None => start = Some(place),
            }
            word &= word - 1;
        }
    }
    runs
}

pub(super) fn bits(marks: &[u8; WORD]) -> u64 {
    let eights = marks.as_chunks::<8>().0.iter().rev();
    eights.fold(0, |word, eight| (word << 8) | (u64::from_le_bytes(*eight).wrapping_mul(SIDE_BY_SIDE) >> 56))
}
