//! Columns in a compact form, in which rows are chosen before they are made Arrow's again. Pure.
//!
//! A [`Block`] has some thousand rows of one column. [`Marks`] are the rows of it that conditions have left, and [`Block::gather`]
//! makes an array of these alone.

mod codes;
mod marks;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, BooleanBufferBuilder, PrimitiveArray, StringViewArray, StructArray,
    UInt8Array, UInt16Array, UInt32Array,
};
use arrow::buffer::{BooleanBuffer, NullBuffer, ScalarBuffer};
use arrow::compute::{filter, take};
use arrow::datatypes::{
    ArrowPrimitiveType, DataType, Date32Type, Decimal128Type, Fields, Int8Type, Int16Type, Int32Type, Int64Type,
    TimeUnit, TimestampMicrosecondType,
};
use arrow::error::ArrowError;
use hashbrown::HashMap;

use self::codes::{Codes, Whole};
pub use self::marks::{Marks, Rows, WantedEntries};
use self::marks::{WORD, bits};
use crate::short_strings;
use crate::simd::{bounds, vectorize};
use crate::views::compact_column;

/// Texts get a dictionary when each stands for so many rows on average.
const ROWS_PER_WORD: usize = 4;

/// Calls a function with the Arrow type of whole numbers that `$kind` is stored as; `None` for other types.
macro_rules! for_numbers {
    ($kind:expr, $function:ident $arguments:tt) => {
        match $kind {
            DataType::Int8 => $function::<Int8Type> $arguments,
            DataType::Int16 => $function::<Int16Type> $arguments,
            DataType::Int32 => $function::<Int32Type> $arguments,
            DataType::Int64 => $function::<Int64Type> $arguments,
            DataType::Date32 => $function::<Date32Type> $arguments,
            DataType::Timestamp(TimeUnit::Microsecond, _) => $function::<TimestampMicrosecondType> $arguments,
            DataType::Decimal128(_, _) => $function::<Decimal128Type> $arguments,
            _ => None,
        }
    };
}

/// Some rows of one column.
#[derive(Debug)]
pub struct Block {
    rows: usize,
    form: Form,
}

#[derive(Debug)]
enum Form {
    Numbers(Numbers),
    /// Each code is a place in `words`, where NULL is a word like any other.
    Words {
        words: ArrayRef,
        codes: Codes,
    },
    Plain(ArrayRef),
    Struct(Fields, Vec<Block>, Option<NullBuffer>),
}

/// Integers, dates, times or decimals, as their distances from the least one.
#[derive(Debug)]
struct Numbers {
    kind: DataType,
    least: i128,
    most: i128,
    codes: Codes,
    nulls: Option<NullBuffer>,
}

impl Block {
    /// The rows of `array`. Texts and bytes are copied, so that the block holds no page of a file.
    ///
    /// # Errors
    /// Those of Arrow's `take`.
    pub fn new(array: &ArrayRef) -> Result<Self, ArrowError> {
        let form = if let Some(numbers) = for_numbers!(array.data_type(), numbers(array)) {
            Form::Numbers(numbers)
        } else if let Some(texts) = array.as_string_view_opt() {
            words(texts)?.unwrap_or_else(|| Form::Plain(Arc::new(texts.gc())))
        } else if let Some(bytes) = array.as_binary_view_opt() {
            Form::Plain(Arc::new(bytes.gc()))
        } else {
            Form::Plain(array.clone())
        };
        Ok(Self { rows: array.len(), form })
    }

    /// The rows of `array` as they are.
    pub fn from_array(array: ArrayRef) -> Self {
        Self { rows: array.len(), form: Form::Plain(array) }
    }

    /// The entries of `dictionary` at these indices, each of which it must have.
    pub fn from_indices(dictionary: ArrayRef, indices: Vec<u32>) -> Self {
        Self { rows: indices.len(), form: Form::Words { words: dictionary, codes: Codes::U32(indices.into()) } }
    }

    /// Structs of these blocks, which have so many `rows` each. All `fields` are nullable.
    pub fn from_fields(fields: Fields, blocks: Vec<Self>, nulls: Option<NullBuffer>, rows: usize) -> Self {
        Self { rows, form: Form::Struct(fields, blocks, nulls) }
    }

    /// How many rows it has.
    pub fn rows(&self) -> usize {
        self.rows
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        let held = match &self.form {
            Form::Numbers(Numbers { codes, nulls, .. }) => {
                codes.bytes() + nulls.as_ref().map_or(0, |nulls| nulls.buffer().capacity())
            }
            Form::Words { words, codes } => words.get_array_memory_size() + codes.bytes(),
            Form::Plain(array) => array.get_array_memory_size(),
            Form::Struct(_, blocks, _) => blocks.iter().map(Self::bytes).sum(),
        };
        size_of::<Self>() + held
    }

    /// False only when no value is from `least` to `most`. Values count as the whole numbers that Arrow stores.
    pub fn may_hold(&self, least: i128, most: i128) -> bool {
        match &self.form {
            Form::Numbers(numbers) => least.max(numbers.least) <= most.min(numbers.most),
            Form::Words { .. } | Form::Plain(_) | Form::Struct(..) => true,
        }
    }

    /// A list that has the value of every row, if the block knows one. See [`Marks::keep_entries`].
    pub fn dictionary(&self) -> Option<ArrayRef> {
        match &self.form {
            Form::Words { words, .. } => Some(words.clone()),
            Form::Numbers(Numbers { kind, least, most, codes: Codes::U8(_), nulls: None }) => {
                let codes: Vec<u8> = (0..=u8::try_from(most - least).ok()?).collect();
                let (rows, codes) = (Rows::All(codes.len()), Codes::U8(codes.into()));
                let each = Numbers { kind: kind.clone(), least: *least, most: *most, codes, nulls: None };
                for_numbers!(kind, widened(&each, &rows))
            }
            Form::Numbers(_) | Form::Plain(_) | Form::Struct(..) => None,
        }
    }

    fn numbers(&self) -> Option<&Numbers> {
        match &self.form {
            Form::Numbers(numbers) => Some(numbers),
            Form::Words { .. } | Form::Plain(_) | Form::Struct(..) => None,
        }
    }

    /// An array of these rows, which were chosen among as many as it has. A few rows do not keep the strings of all, which
    /// joins would count.
    ///
    /// # Errors
    /// Those of Arrow's `take`.
    pub fn gather(&self, rows: &Rows) -> Result<ArrayRef, ArrowError> {
        let array = self.take(rows)?;
        if rows.count() * 2 > self.rows || array.data_type().is_primitive() {
            Ok(array)
        } else {
            compact_column(&array)
        }
    }

    /// As [`Self::gather`], for an array that is not kept.
    ///
    /// # Errors
    /// Those of Arrow's `take`.
    pub fn take(&self, rows: &Rows) -> Result<ArrayRef, ArrowError> {
        match (&self.form, rows) {
            (Form::Numbers(numbers), _) => for_numbers!(&numbers.kind, widened(numbers, rows))
                .ok_or_else(|| ArrowError::ComputeError(format!("{} is no type of whole numbers", numbers.kind))),
            (Form::Words { words, codes: Codes::U8(codes) }, Rows::All(_)) => {
                take(words.as_ref(), &UInt8Array::new(codes.clone(), None), None)
            }
            (Form::Words { words, codes: Codes::U16(codes) }, Rows::All(_)) => {
                take(words.as_ref(), &UInt16Array::new(codes.clone(), None), None)
            }
            (Form::Words { words, codes: Codes::U32(codes) }, Rows::All(_)) => look_up(words, codes.clone()),
            (Form::Words { words, codes }, _) => {
                let mut places: Vec<u32> = Vec::with_capacity(rows.count());
                codes.widen(0, rows, &mut places);
                look_up(words, places.into())
            }
            (Form::Struct(fields, blocks, nulls), _) => {
                let arrays = blocks.iter().map(|block| block.take(rows)).collect::<Result<_, _>>()?;
                let nulls = nulls.as_ref().map(|nulls| take_nulls(nulls, rows));
                Ok(Arc::new(StructArray::try_new(fields.clone(), arrays, nulls)?))
            }
            (Form::Plain(array), Rows::All(_)) => Ok(array.clone()),
            (Form::Plain(array), Rows::These(places)) => {
                take(array.as_ref(), &UInt32Array::new(places.clone(), None), None)
            }
            (Form::Plain(array), Rows::Runs(runs)) => {
                let mut wanted = BooleanBufferBuilder::new(self.rows);
                for run in runs {
                    wanted.append_n(run.start - wanted.len(), false);
                    wanted.append_n(run.len(), true);
                }
                wanted.append_n(self.rows - wanted.len(), false);
                filter(array.as_ref(), &BooleanArray::new(wanted.finish(), None))
            }
        }
    }
}

/// Where NULL is the last word, its rows are found by their codes. Arrow would look up a bit for each row.
///
/// Their codes then lie beyond the words, which `take` allows for an index that is NULL.
fn look_up(words: &ArrayRef, codes: ScalarBuffer<u32>) -> Result<ArrayRef, ArrowError> {
    let last = u32::try_from(words.len().saturating_sub(1)).unwrap_or(0);
    if last == 0 || words.null_count() != 1 || words.is_valid(last as usize) {
        return take_words(words, codes, None);
    }
    let mut marks = vec![0; codes.len().next_multiple_of(WORD)];
    vectorize!(for (mark, code) in marks.iter_mut().zip(codes.iter()) {
        *mark = u8::from(*code != last);
    });
    let valid: Vec<u64> = marks.as_chunks::<WORD>().0.iter().map(|marks| bits(marks).to_le()).collect();
    let nulls = NullBuffer::new(BooleanBuffer::new(valid.into(), 0, codes.len()));
    take_words(&words.slice(0, last as usize), codes, Some(nulls))
}

fn take_words(words: &ArrayRef, codes: ScalarBuffer<u32>, nulls: Option<NullBuffer>) -> Result<ArrayRef, ArrowError> {
    match words.as_string_opt::<i32>().and_then(|strings| short_strings::take(strings, &codes, nulls.clone())) {
        Some(strings) => Ok(Arc::new(strings)),
        None => take(words.as_ref(), &UInt32Array::new(codes, nulls), None),
    }
}

/// `None` when the values lie further apart than 64 bits can say.
fn numbers<T>(array: &ArrayRef) -> Option<Numbers>
where
    T: ArrowPrimitiveType,
    T::Native: Whole,
{
    let array = array.as_primitive_opt::<T>()?;
    let nulls = array.nulls().filter(|nulls| nulls.null_count() > 0).cloned();
    let filled: Vec<T::Native>;
    let values: &[T::Native] = if nulls.is_some() {
        // What stands below a NULL must not widen the range.
        let any = array.iter().flatten().next().unwrap_or_default();
        filled = array.iter().map(|value| value.unwrap_or(any)).collect();
        &filled
    } else {
        array.values()
    };
    let (least, most) = bounds(values)?;
    let (least, most) = (least.wide(), most.wide());
    let span = u64::try_from(most.checked_sub(least)?).ok()?;
    Some(Numbers { kind: array.data_type().clone(), least, most, codes: Codes::new(values, least, span), nulls })
}

/// `None` when there are too many different texts.
fn words(texts: &StringViewArray) -> Result<Option<Form>, ArrowError> {
    let mut known: HashMap<Option<&str>, u32> = HashMap::new();
    let mut first_rows: Vec<u32> = Vec::new();
    let mut codes: Vec<u32> = Vec::with_capacity(texts.len());
    let mut count = 0_u32;
    for (row, text) in (0_u32..).zip(texts.iter()) {
        codes.push(*known.entry(text).or_insert_with(|| {
            first_rows.push(row);
            count += 1;
            count - 1
        }));
        if first_rows.len() > texts.len() / ROWS_PER_WORD {
            return Ok(None);
        }
    }
    let words = take(texts, &UInt32Array::from(first_rows), None)?;
    let codes = Codes::new(&codes, 0, u64::from(count.saturating_sub(1)));
    Ok(Some(Form::Words { words: Arc::new(words.as_string_view().gc()), codes }))
}

fn widened<T>(numbers: &Numbers, rows: &Rows) -> Option<ArrayRef>
where
    T: ArrowPrimitiveType,
    T::Native: Whole,
{
    let mut values: Vec<T::Native> = Vec::with_capacity(rows.count());
    numbers.codes.widen(numbers.least, rows, &mut values);
    let nulls = numbers.nulls.as_ref().map(|nulls| take_nulls(nulls, rows));
    Some(Arc::new(PrimitiveArray::<T>::new(values.into(), nulls).with_data_type(numbers.kind.clone())))
}

fn take_nulls(nulls: &NullBuffer, rows: &Rows) -> NullBuffer {
    match rows {
        Rows::All(_) => nulls.clone(),
        Rows::These(places) => places.iter().map(|place| nulls.is_valid(*place as usize)).collect(),
        Rows::Runs(runs) => {
            let mut valid = BooleanBufferBuilder::new(rows.count());
            runs.iter().for_each(|run| valid.append_buffer(&nulls.inner().slice(run.start, run.len())));
            NullBuffer::new(valid.finish())
        }
    }
}
