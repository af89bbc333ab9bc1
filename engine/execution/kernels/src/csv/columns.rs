//! Builds the columns whose fields are all plain. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, NullBufferBuilder, StringViewBuilder};
use arrow::datatypes::{DataType, Date32Type, Decimal128Type, Int32Type};

use super::{OFFSET, QUOTED};
use crate::numerals::{Digits, date, decimal, integer};

/// Rows of which all columns are built before the next ones: their text and bounds stay in the cache.
const GROUP_ROWS: usize = 128;
/// Bytes of the blocks that long texts are copied to.
const VIEW_BLOCK_BYTES: u32 = 256 * 1024;

/// Records whose fields were found.
#[derive(Debug, Clone, Copy)]
pub struct Fields<'a> {
    /// The text of all records.
    pub text: &'a str,
    /// As [`plain_records`](super::plain_records) gives them.
    pub bounds: &'a [u32],
    /// Fields of each record.
    pub width: usize,
    /// Stands around a field.
    pub quote: u8,
    /// Unquoted text that means NULL, as an empty field does.
    pub null_value: Option<&'a str>,
}

/// An array for each wanted column, which is given as its field and its type. It is `None` for a type other than `Utf8View`,
/// `Int32`, `Int64`, `Date32` and `Decimal128`, and where a field has a quote within quotes or no plain value of the type.
pub fn plain_columns(fields: Fields<'_>, wanted: &[Option<(usize, &DataType)>]) -> Vec<Option<ArrayRef>> {
    let stride = fields.width + 1;
    let rows = fields.bounds.len() / stride;
    let mut columns: Vec<Option<Column>> =
        wanted.iter().map(|wanted| wanted.and_then(|(field, kind)| Column::new(field, kind, rows))).collect();
    for group in fields.bounds.chunks(GROUP_ROWS * stride) {
        for column in &mut columns {
            if column.as_mut().is_some_and(|column| column.append(Fields { bounds: group, ..fields }).is_none()) {
                *column = None;
            }
        }
    }
    columns.into_iter().map(|column| column?.finish()).collect()
}

struct Column {
    field: usize,
    values: Values,
}

enum Values {
    Texts(Box<StringViewBuilder>),
    Numbers(Number, Vec<i64>, NullBufferBuilder),
}

#[derive(Clone, Copy)]
enum Number {
    Int32,
    Int64,
    Date,
    Decimal(Digits, u8, i8),
}

impl Column {
    fn new(field: usize, kind: &DataType, rows: usize) -> Option<Self> {
        let numbers = |number| Values::Numbers(number, Vec::with_capacity(rows), NullBufferBuilder::new(rows));
        let values = match *kind {
            DataType::Utf8View => {
                Values::Texts(Box::new(StringViewBuilder::with_capacity(rows).with_fixed_block_size(VIEW_BLOCK_BYTES)))
            }
            DataType::Int32 => numbers(Number::Int32),
            DataType::Int64 => numbers(Number::Int64),
            DataType::Date32 => numbers(Number::Date),
            DataType::Decimal128(precision, scale) => {
                numbers(Number::Decimal(Digits::of(precision, scale)?, precision, scale))
            }
            _ => return None,
        };
        Some(Self { field, values })
    }

    fn append(&mut self, fields: Fields<'_>) -> Option<()> {
        let field = self.field;
        match &mut self.values {
            Values::Texts(builder) => fields.each(field, |text| {
                builder.append_option(text);
                Some(())
            }),
            Values::Numbers(Number::Int32 | Number::Int64, values, nulls) => {
                fields.parse(field, values, nulls, integer)
            }
            Values::Numbers(Number::Date, values, nulls) => fields.parse(field, values, nulls, date),
            Values::Numbers(Number::Decimal(digits, ..), values, nulls) => {
                let digits = *digits;
                fields.parse(field, values, nulls, |text| decimal(text, digits))
            }
        }
    }

    fn finish(self) -> Option<ArrayRef> {
        let (number, wide) = match self.values {
            Values::Texts(mut builder) => return Some(Arc::new(builder.finish())),
            Values::Numbers(number, values, mut nulls) => (number, Int64Array::new(values.into(), nulls.finish())),
        };
        let array: ArrayRef = match number {
            Number::Int32 => Arc::new(wide.try_unary::<_, Int32Type, _>(i32::try_from).ok()?),
            Number::Int64 => Arc::new(wide),
            Number::Date => Arc::new(wide.try_unary::<_, Date32Type, _>(i32::try_from).ok()?),
            Number::Decimal(_, precision, scale) => {
                Arc::new(wide.unary::<_, Decimal128Type>(i128::from).with_precision_and_scale(precision, scale).ok()?)
            }
        };
        Some(array)
    }
}

impl Fields<'_> {
    fn parse(
        self,
        field: usize,
        values: &mut Vec<i64>,
        nulls: &mut NullBufferBuilder,
        parse: impl Fn(&[u8]) -> Option<i64>,
    ) -> Option<()> {
        self.each(field, |text| {
            values.push(text.map_or(Some(0), |text| parse(text.as_bytes()))?);
            nulls.append(text.is_some());
            Some(())
        })
    }

    /// Gives one field of every record to `take`, and `None` for NULL. Stops at the first that is not plain.
    #[inline]
    fn each(self, field: usize, mut take: impl FnMut(Option<&str>) -> Option<()>) -> Option<()> {
        let quote = char::from(self.quote);
        for record in self.bounds.chunks_exact(self.width + 1) {
            let (start, behind) = (*record.get(field)?, *record.get(field + 1)?);
            let (start, end) = ((start & OFFSET) as usize, ((behind & OFFSET) as usize).saturating_sub(1));
            let value = if start >= end {
                None
            } else if behind & QUOTED == 0 {
                Some(self.text.get(start..end)?).filter(|text| self.null_value != Some(*text))
            } else {
                let inner = self.text.get(start..end)?.strip_prefix(quote)?.strip_suffix(quote)?;
                if memchr::memchr(self.quote, inner.as_bytes()).is_some() {
                    return None;
                }
                Some(inner)
            };
            take(value)?;
        }
        Some(())
    }
}
