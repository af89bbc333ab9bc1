//! Columns in a compact form, in which rows are chosen before they are made Arrow's again. Pure.
//!
//! A [`Block`] has some thousand rows of one column. [`Marks`] are the rows of it that conditions have left, and [`gather`]
//! makes an array of these alone.

mod codes;
mod marks;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, BooleanBufferBuilder, PrimitiveArray, StringViewArray, UInt8Array,
    UInt16Array, UInt32Array,
};
use arrow::buffer::NullBuffer;
use arrow::compute::{concat, filter, take};
use arrow::datatypes::{
    ArrowPrimitiveType, DataType, Date32Type, Decimal128Type, Int8Type, Int16Type, Int32Type, Int64Type, TimeUnit,
    TimestampMicrosecondType,
};
use arrow::error::ArrowError;
use hashbrown::HashMap;

use self::codes::{Codes, Whole};
pub use self::marks::{Marks, Rows};
use crate::simd::bounds;
use crate::views::compact_column;

/// Texts get a dictionary when each stands for so many rows on average.
const ROWS_PER_WORD: usize = 4;

/// Calls a function with the Arrow type of whole numbers that `$kind` is stored as; `None` for other types.
macro_rules! for_numbers {
    ($kind:expr, $function:ident($argument:expr)) => {
        match $kind {
            DataType::Int8 => $function::<Int8Type>($argument),
            DataType::Int16 => $function::<Int16Type>($argument),
            DataType::Int32 => $function::<Int32Type>($argument),
            DataType::Int64 => $function::<Int64Type>($argument),
            DataType::Date32 => $function::<Date32Type>($argument),
            DataType::Timestamp(TimeUnit::Microsecond, _) => $function::<TimestampMicrosecondType>($argument),
            DataType::Decimal128(_, _) => $function::<Decimal128Type>($argument),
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
        };
        size_of::<Self>() + held
    }

    /// False only when no value is from `least` to `most`. Values count as the whole numbers that Arrow stores.
    pub fn may_hold(&self, least: i128, most: i128) -> bool {
        match &self.form {
            Form::Numbers(numbers) => least.max(numbers.least) <= most.min(numbers.most),
            Form::Words { .. } | Form::Plain(_) => true,
        }
    }

    /// A short list that has the value of every row, if the block knows one. See [`Marks::keep_entries`].
    pub fn dictionary(&self) -> Option<ArrayRef> {
        match &self.form {
            Form::Words { words, .. } => Some(words.clone()),
            Form::Numbers(Numbers { kind, least, most, codes: Codes::U8(_), nulls: None }) => {
                let codes: Vec<u8> = (0..=u8::try_from(most - least).ok()?).collect();
                let (rows, codes) = (Rows::All(codes.len()), Codes::U8(codes.into()));
                let each = Numbers { kind: kind.clone(), least: *least, most: *most, codes, nulls: None };
                for_numbers!(kind, widened(&[(&each, &rows)]))
            }
            Form::Numbers(_) | Form::Plain(_) => None,
        }
    }

    fn numbers(&self) -> Option<&Numbers> {
        match &self.form {
            Form::Numbers(numbers) => Some(numbers),
            Form::Words { .. } | Form::Plain(_) => None,
        }
    }

    fn take(&self, rows: &Rows) -> Result<ArrayRef, ArrowError> {
        match (&self.form, rows) {
            (Form::Numbers(numbers), _) => for_numbers!(&numbers.kind, widened(&[(numbers, rows)]))
                .ok_or_else(|| ArrowError::ComputeError(format!("{} is no type of whole numbers", numbers.kind))),
            (Form::Words { words, codes: Codes::U8(codes) }, Rows::All(_)) => {
                take(words.as_ref(), &UInt8Array::new(codes.clone(), None), None)
            }
            (Form::Words { words, codes: Codes::U16(codes) }, Rows::All(_)) => {
                take(words.as_ref(), &UInt16Array::new(codes.clone(), None), None)
            }
            (Form::Words { words, codes }, _) => {
                let mut places: Vec<u32> = Vec::with_capacity(rows.count());
                codes.widen(0, rows, &mut places);
                take(words.as_ref(), &UInt32Array::from(places), None)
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

/// One array of some rows of each block. The blocks are of one column, and the rows were chosen among as many as each has.
///
/// # Errors
/// When there is no block.
pub fn gather(parts: &[(&Block, &Rows)]) -> Result<ArrayRef, ArrowError> {
    let numbers: Option<Vec<(&Numbers, &Rows)>> =
        parts.iter().map(|(block, rows)| Some((block.numbers()?, *rows))).collect();
    if let Some(numbers) = &numbers
        && let Some((first, _)) = numbers.first()
        && let Some(array) = for_numbers!(&first.kind, widened(numbers))
    {
        return Ok(array);
    }
    if let [(block, rows)] = parts
        && rows.count() * 2 > block.rows
    {
        return block.take(rows);
    }
    let arrays = parts.iter().map(|(block, rows)| block.take(rows)).collect::<Result<Vec<ArrayRef>, _>>()?;
    let array = concat(&arrays.iter().map(|array| array.as_ref()).collect::<Vec<&dyn Array>>())?;
    // Joins would count all buffers of the blocks.
    compact_column(&array)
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

fn widened<T>(parts: &[(&Numbers, &Rows)]) -> Option<ArrayRef>
where
    T: ArrowPrimitiveType,
    T::Native: Whole,
{
    let kind = parts.first()?.0.kind.clone();
    let mut values: Vec<T::Native> = Vec::with_capacity(parts.iter().map(|(_, rows)| rows.count()).sum());
    for (numbers, rows) in parts {
        numbers.codes.widen(numbers.least, rows, &mut values);
    }
    Some(Arc::new(PrimitiveArray::<T>::new(values.into(), nulls(parts)).with_data_type(kind)))
}

fn nulls(parts: &[(&Numbers, &Rows)]) -> Option<NullBuffer> {
    if parts.iter().all(|(numbers, _)| numbers.nulls.is_none()) {
        return None;
    }
    let mut valid = BooleanBufferBuilder::new(parts.iter().map(|(_, rows)| rows.count()).sum());
    for (numbers, rows) in parts {
        match (&numbers.nulls, rows) {
            (None, _) => valid.append_n(rows.count(), true),
            (Some(nulls), Rows::All(_)) => valid.append_buffer(nulls.inner()),
            (Some(nulls), Rows::These(places)) => {
                places.iter().for_each(|place| valid.append(nulls.is_valid(*place as usize)));
            }
            (Some(nulls), Rows::Runs(runs)) => {
                runs.iter().for_each(|run| valid.append_buffer(&nulls.inner().slice(run.start, run.len())));
            }
        }
    }
    Some(NullBuffer::new(valid.finish()))
}
