//! Texts, whole numbers and doubles as Parquet's data pages of version 1, with their bounds and before compression. Pure.
//!
//! A column chunk has indices into a dictionary until that is full, and plain values from then on. The engine's tests read
//! these pages with Parquet's own reader.

mod dictionary;
mod doubles;
mod hybrid;
mod levels;
mod views;

use std::borrow::Cow;
use std::mem;
use std::ops::Range;

use arrow::array::{Array, AsArray, StringViewArray};
use arrow::buffer::{Buffer, NullBuffer};
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Float64Type, Int32Type, Int64Type, TimeUnit, TimestampMicrosecondType,
};
use arrow::error::ArrowError;

use self::dictionary::Dictionary;
pub use self::doubles::double_bounds;
use self::levels::Levels;
use self::views::TextBounds;
use crate::simd::bounds;

const PAGE_ROWS: usize = 20_000;
/// A page of plain values ends at this size, because a reader unpacks all of it for one row.
const PLAIN_PAGE_BYTES: usize = 128 << 10;
const DICTIONARY_BYTES: usize = 1 << 20;
/// Rows between two looks at these limits.
const STEP_ROWS: usize = 1024;
/// Long texts make a step shorter.
const STEP_BYTES: usize = 256 << 10;

/// How a column is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Physical {
    /// `INT32`.
    Int32,
    /// `INT64`.
    Int64,
    /// `DOUBLE`.
    Double,
    /// `BYTE_ARRAY` with UTF-8.
    Text,
}

/// The least or the greatest value of a page.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound {
    /// As it is stored, or of a double what [`double_bounds`] takes.
    Number(i64),
    /// In its whole length.
    Text(String),
}

/// A data page.
#[derive(Debug)]
pub struct Page {
    /// Definition levels where the column is nullable, then the values.
    pub bytes: Vec<u8>,
    /// With those that are NULL.
    pub rows: usize,
    /// Rows that are NULL.
    pub nulls: usize,
    /// The encoding is `RLE_DICTIONARY`, and otherwise `PLAIN`.
    pub has_indices: bool,
    /// The least and the greatest value; `None` when all are NULL or NaN.
    pub bounds: Option<(Bound, Bound)>,
}

/// The page that the indices of a column chunk refer to.
#[derive(Debug)]
pub struct DictionaryPage {
    /// In the encoding `PLAIN`.
    pub bytes: Vec<u8>,
    /// How many values it has.
    pub values: usize,
}

/// Makes the pages of one column chunk.
#[derive(Debug)]
pub struct PageEncoder {
    physical: Physical,
    /// The definition level of a value: one for the column if it is nullable, and one for each nullable struct around it.
    max_level: u8,
    /// Takes the values.
    dictionary: Option<Dictionary>,
    /// Takes no more values.
    full: Option<DictionaryPage>,
    open: OpenPage,
}

#[derive(Debug, Default)]
struct OpenPage {
    rows: usize,
    nulls: usize,
    /// Of the rows up to the last step with a NULL; all rows behind them have values.
    levels: Vec<u32>,
    indices: Vec<u32>,
    plain: Vec<u8>,
    numbers: Option<(i64, i64)>,
    texts: TextBounds,
}

impl PageEncoder {
    /// An encoder that begins with a dictionary.
    pub fn new(physical: Physical, max_level: u8) -> Self {
        Self { physical, max_level, dictionary: Some(Dictionary::default()), full: None, open: OpenPage::default() }
    }

    /// The encoder, before its first value, without a dictionary.
    pub fn without_dictionary(self) -> Self {
        Self { dictionary: None, ..self }
    }

    /// Takes rows, and returns the pages that became full. `parents` has the NULLs of each nullable struct around the column, from
    /// the outermost one.
    ///
    /// # Errors
    /// The column is not of the physical type, or has a NULL that it may not have.
    pub fn append(&mut self, column: &dyn Array, parents: &[Option<&NullBuffer>]) -> Result<Vec<Page>, ArrowError> {
        let refused = || ArrowError::InvalidArgumentError(format!("cannot encode these {}", column.data_type()));
        let levels = Levels::new(column.nulls(), parents, self.max_level).ok_or_else(refused)?;
        Ok(match (self.physical, column.data_type()) {
            (Physical::Text, DataType::Utf8View) => self.texts(column.as_string_view(), &levels),
            (Physical::Text, DataType::Utf8) => self.texts(&StringViewArray::from(column.as_string::<i32>()), &levels),
            (physical, _) => self.numbers(&stored_numbers(column, physical).ok_or_else(refused)?, &levels),
        })
    }

    /// About how large the open page and the dictionary are.
    pub fn pending_bytes(&self) -> usize {
        let indices = |dictionary: &Dictionary| self.open.indices.len() * usize::from(index_bits(dictionary)) / 8;
        self.open.plain.len()
            + self.dictionary.as_ref().map_or(0, |dictionary| dictionary.page.len() + indices(dictionary))
            + self.full.as_ref().map_or(0, |full| full.bytes.len())
    }

    /// The last data page, if any rows are left, and the dictionary.
    pub fn finish(mut self) -> (Option<Page>, Option<DictionaryPage>) {
        let last = (self.open.rows > 0).then(|| self.end_page());
        self.end_dictionary();
        (last, self.full)
    }

    fn texts(&mut self, column: &StringViewArray, levels: &Levels<'_>) -> Vec<Page> {
        let all: &[u128] = column.views();
        let buffers: &[Buffer] = column.data_buffers();
        let bytes = |rows: Range<usize>| all.get(rows).unwrap_or_default().iter().map(|view| views::length(*view));
        let (mut pages, mut start) = (Vec::new(), 0);
        while start < all.len() {
            let mut rows = STEP_ROWS.min(all.len() - start);
            while rows > 1 && !buffers.is_empty() && bytes(start..start + rows).sum::<usize>() > STEP_BYTES {
                rows /= 2;
            }
            let step = self.open.present(all, levels, start..start + rows);
            let OpenPage { indices, plain, texts, .. } = &mut self.open;
            if let Some(dictionary) = &mut self.dictionary {
                dictionary.add_strings(&step, buffers, indices, texts);
            } else {
                // The strings of sorted rows lie anywhere. The first loop only copies, so it waits for many at once.
                step.iter().for_each(|view| views::append_plain(*view, buffers, plain));
                step.iter().for_each(|view| texts.see(*view, buffers));
            }
            pages.extend(self.end_step());
            start += rows;
        }
        pages
    }

    #[expect(clippy::cast_possible_truncation, reason = "the numbers of such a column have 32 bits")]
    fn numbers(&mut self, all: &[i64], levels: &Levels<'_>) -> Vec<Page> {
        let bytes = if self.physical == Physical::Int32 { 4 } else { 8 };
        let mut pages = Vec::new();
        for start in (0..all.len()).step_by(STEP_ROWS) {
            let step = self.open.present(all, levels, start..all.len().min(start + STEP_ROWS));
            let OpenPage { indices, plain, numbers, .. } = &mut self.open;
            let found = if self.physical == Physical::Double { doubles::ordinal_bounds(&step) } else { bounds(&step) };
            if let Some((least, greatest)) = found {
                *numbers = Some(numbers.map_or((least, greatest), |known| (least.min(known.0), greatest.max(known.1))));
            }
            match &mut self.dictionary {
                Some(dictionary) => dictionary.add_numbers(&step, bytes, indices),
                None if bytes == 4 => plain.extend(step.iter().flat_map(|value| (*value as i32).to_le_bytes())),
                None => plain.extend(step.iter().flat_map(|value| value.to_le_bytes())),
            }
            pages.extend(self.end_step());
        }
        pages
    }

    /// The open page, if it is full.
    fn end_step(&mut self) -> Option<Page> {
        if self.dictionary.as_ref().is_some_and(|dictionary| dictionary.page.len() >= DICTIONARY_BYTES) {
            let page = self.end_page();
            self.end_dictionary();
            return Some(page);
        }
        (self.open.rows >= PAGE_ROWS || self.open.plain.len() >= PLAIN_PAGE_BYTES).then(|| self.end_page())
    }

    fn end_dictionary(&mut self) {
        if let Some(dictionary) = self.dictionary.take() {
            self.full = Some(DictionaryPage { values: dictionary.values(), bytes: dictionary.page });
        }
    }

    fn end_page(&mut self) -> Page {
        let OpenPage { rows, nulls, levels, mut indices, mut plain, numbers, texts } = mem::take(&mut self.open);
        let mut bytes = levels::encode(levels, rows, self.max_level);
        if let Some(dictionary) = &mut self.dictionary {
            let bits = index_bits(dictionary);
            bytes.push(bits);
            hybrid::encode(&indices, bits, &mut bytes);
            dictionary.seen.fill(false);
        } else {
            bytes.extend_from_slice(&plain);
        }
        // The next page uses their memory.
        indices.clear();
        plain.clear();
        (self.open.indices, self.open.plain) = (indices, plain);
        let numbers = numbers.map(|(least, greatest)| (Bound::Number(least), Bound::Number(greatest)));
        let texts = texts.finish().map(|(least, greatest)| (Bound::Text(least), Bound::Text(greatest)));
        Page { bytes, rows, nulls, has_indices: self.dictionary.is_some(), bounds: numbers.or(texts) }
    }
}

impl OpenPage {
    /// Counts these rows in, and returns the values of those that are not NULL.
    fn present<'a, T: Copy>(&mut self, all: &'a [T], levels: &Levels<'_>, rows: Range<usize>) -> Cow<'a, [T]> {
        let nulls = levels.nulls.as_ref().map(|nulls| nulls.slice(rows.start, rows.len()));
        let nulls = nulls.filter(|nulls| nulls.null_count() > 0);
        let values = all.get(rows.clone()).unwrap_or_default();
        let before = self.rows;
        self.rows += values.len();
        let Some(nulls) = nulls else { return Cow::Borrowed(values) };
        self.nulls += nulls.null_count();
        self.levels.resize(before, u32::from(levels.max));
        levels.append(rows, &mut self.levels);
        Cow::Owned(nulls.valid_indices().filter_map(|row| values.get(row).copied()).collect())
    }
}

/// The numbers of a column as they are stored; `None` when they are not of the physical type.
#[expect(clippy::cast_possible_truncation, reason = "the precision of a decimal decides how it is stored")]
fn stored_numbers(column: &dyn Array, physical: Physical) -> Option<Cow<'_, [i64]>> {
    let widened = |values: &[i32]| values.iter().map(|value| i64::from(*value)).collect::<Vec<i64>>();
    let decimals = || column.as_primitive::<Decimal128Type>().values().iter();
    Some(match (physical, column.data_type()) {
        (Physical::Int32, DataType::Int32) => Cow::Owned(widened(column.as_primitive::<Int32Type>().values())),
        (Physical::Int32, DataType::Date32) => Cow::Owned(widened(column.as_primitive::<Date32Type>().values())),
        (Physical::Int32, DataType::Decimal128(..)) => {
            Cow::Owned(decimals().map(|value| i64::from(*value as i32)).collect::<Vec<i64>>())
        }
        (Physical::Int64, DataType::Decimal128(..)) => {
            Cow::Owned(decimals().map(|value| *value as i64).collect::<Vec<i64>>())
        }
        (Physical::Int64, DataType::Int64) => Cow::Borrowed(&column.as_primitive::<Int64Type>().values()[..]),
        (Physical::Int64, DataType::Timestamp(TimeUnit::Microsecond, _)) => {
            Cow::Borrowed(&column.as_primitive::<TimestampMicrosecondType>().values()[..])
        }
        (Physical::Double, DataType::Float64) => {
            Cow::Borrowed(column.as_primitive::<Float64Type>().values().inner().typed_data())
        }
        _ => return None,
    })
}

#[expect(clippy::cast_possible_truncation, reason = "a number has at most 64 bits")]
fn index_bits(dictionary: &Dictionary) -> u8 {
    (dictionary.values().saturating_sub(1).max(1).ilog2() + 1) as u8
}

/// About how many bytes the values of a column have. Views share their buffers, which therefore do not count as a whole.
pub fn value_bytes(column: &dyn Array) -> usize {
    match column.as_string_view_opt() {
        Some(texts) => texts.views().iter().map(|view| 4 + views::length(*view)).sum(),
        None => column.get_array_memory_size(),
    }
}
