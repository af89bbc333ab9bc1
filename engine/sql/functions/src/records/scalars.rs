//! Strings to scalar columns, by the rules of Spark's readers, which are stricter than its casts. Pure.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::str::FromStr;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanBuilder, PrimitiveBuilder, StringViewBuilder, new_null_array};
use arrow::compute::cast;
use arrow::datatypes::{
    ArrowPrimitiveType, DataType, Date32Type, Decimal128Type, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type,
    Int64Type, Time64NanosecondType, TimeUnit, TimestampMicrosecondType,
};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::time_of;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_kernels::numerals::rounded_decimal;

use super::{Options, TimeParser, types};
use crate::legacy_casts::numerals::with_ascii_digits;
use crate::times::timestamp;
use crate::written;

/// Parses values by the options of a reader.
#[derive(Debug)]
pub struct ScalarParser {
    pub times: TimeParser,
    /// How the files spell NaN and the infinities, and how Rust does.
    non_numbers: [(String, &'static str); 3],
}

impl ScalarParser {
    /// # Errors
    /// `invalid-job` for an option with an invalid value.
    pub fn new(options: &Options) -> Result<Self> {
        let non_numbers = [("nanValue", "NaN"), ("positiveInf", "Inf"), ("negativeInf", "-Inf")]
            .map(|(name, default)| (options.get(name).unwrap_or(default).to_owned(), default));
        Ok(Self { times: TimeParser::new(options)?, non_numbers })
    }

    /// The column of these cells. A cell that is no value of the type is NULL, and its row is appended to `failed`.
    ///
    /// # Errors
    /// `invalid-job` (code `file-type`) for a type that is not read from strings.
    pub fn column<'a>(
        &self,
        kind: &DataType,
        cells: impl ExactSizeIterator<Item = Option<Cow<'a, str>>>,
        failed: &mut Vec<usize>,
    ) -> Result<ArrayRef> {
        let error = OnceCell::new();
        let note_invalid = |text: &str| {
            if let Err(found) = self.times.check_invalid(text, kind) {
                error.get_or_init(|| found);
            }
        };
        let column = match kind {
            DataType::Null => new_null_array(kind, cells.len()),
            DataType::Utf8View | DataType::Utf8 | DataType::BinaryView | DataType::Binary => {
                let mut builder = StringViewBuilder::with_capacity(cells.len());
                cells.for_each(|cell| builder.append_option(cell));
                cast(&builder.finish(), kind)?
            }
            DataType::Boolean => {
                let mut builder = BooleanBuilder::with_capacity(cells.len());
                parse_each(cells, failed, |text| boolean(&text), |value| builder.append_option(value));
                Arc::new(builder.finish())
            }
            DataType::Int8 => primitives::<Int8Type, _>(kind, cells, failed, |text| integer(&text)),
            DataType::Int16 => primitives::<Int16Type, _>(kind, cells, failed, |text| integer(&text)),
            DataType::Int32 => primitives::<Int32Type, _>(kind, cells, failed, |text| integer(&text)),
            DataType::Int64 => primitives::<Int64Type, _>(kind, cells, failed, |text| integer(&text)),
            DataType::Float32 => primitives::<Float32Type, _>(kind, cells, failed, |text| self.floating(&text)),
            DataType::Float64 => primitives::<Float64Type, _>(kind, cells, failed, |text| self.floating(&text)),
            DataType::Decimal128(precision, scale) => primitives::<Decimal128Type, _>(kind, cells, failed, |text| {
                let parse = |digits: &str| rounded_decimal(digits, *precision, *scale);
                parse(&text).or_else(|| parse(&with_ascii_digits(&text).as_deref().unwrap_or(&text).replace(',', "")))
            }),
            DataType::Date32 => primitives::<Date32Type, _>(kind, cells, failed, |text| {
                self.times.date(&text).ok_or_else(|| note_invalid(&text)).ok()
            }),
            DataType::Timestamp(TimeUnit::Microsecond, Some(_)) => {
                primitives::<TimestampMicrosecondType, _>(kind, cells, failed, |text| {
                    self.times.timestamp(&text).ok_or_else(|| note_invalid(&text)).ok()
                })
            }
            DataType::Timestamp(TimeUnit::Microsecond, None) => {
                primitives::<TimestampMicrosecondType, _>(kind, cells, failed, |text| self.times.timestamp_ntz(&text))
            }
            DataType::Time64(TimeUnit::Nanosecond) => {
                primitives::<Time64NanosecondType, _>(kind, cells, failed, |text| {
                    Some(time_of(written::local(&format!("1970-01-01 {text}"))?.0) * 1_000)
                })
            }
            other => {
                let message = format!("{} is not read from text: declare a string, and cast it", sql_type(other));
                return Err(EngineError::invalid(ErrorCode::FileType, message));
            }
        };
        error.into_inner().map_or(Ok(column), |error| Err(error.into()))
    }

    /// The type that Spark infers for a field of CSV.
    pub fn infer(&self, value: &str, prefers_date: bool) -> DataType {
        match types::whole_number(with_ascii_digits(value).as_deref().unwrap_or(value)) {
            Some(kind) => kind,
            None if self.floating::<f64>(value).is_some() => DataType::Float64,
            None if prefers_date && self.is_date(value) => DataType::Date32,
            None if self.times.timestamp(value).is_some() => timestamp(),
            None if boolean(value).is_some() => DataType::Boolean,
            None => DataType::Utf8View,
        }
    }

    /// Whether inference takes it for a date: by the pattern, or else as exactly `yyyy-MM-dd`.
    pub fn is_date(&self, value: &str) -> bool {
        if self.times.has_date_pattern() { self.times.date(value) } else { written::plain_day(value.as_bytes()) }
            .is_some()
    }

    /// A floating-point number, also by the options for NaN and the infinities.
    pub fn floating<F: FromStr>(&self, text: &str) -> Option<F> {
        match self.non_numbers.iter().find(|(spelling, _)| spelling == text) {
            Some((_, name)) => name.parse().ok(),
            None => java_number(text),
        }
    }
}

/// A floating-point number as Java parses it: between blanks, with a suffix `d` or `f`, and with its own words.
pub fn java_number<F: FromStr>(text: &str) -> Option<F> {
    match text.trim_ascii().as_bytes() {
        [.., b'0'..=b'9' | b'.'] | b"NaN" | b"Infinity" | b"+Infinity" | b"-Infinity" => text.trim_ascii().parse().ok(),
        [.., b'0'..=b'9' | b'.', b'd' | b'D' | b'f' | b'F'] => {
            text.trim_ascii().trim_end_matches(char::is_alphabetic).parse().ok()
        }
        _ => None,
    }
}

fn integer<I: FromStr>(text: &str) -> Option<I> {
    text.parse().ok().or_else(|| with_ascii_digits(text)?.parse().ok())
}

fn boolean(text: &str) -> Option<bool> {
    [("true", true), ("false", false)]
        .into_iter()
        .find(|(name, _)| text.eq_ignore_ascii_case(name))
        .map(|(_, value)| value)
}

/// As [`ScalarParser::column`], for a `kind` that `T` holds.
fn primitives<T: ArrowPrimitiveType, C>(
    kind: &DataType,
    cells: impl ExactSizeIterator<Item = Option<C>>,
    failed: &mut Vec<usize>,
    parse: impl Fn(C) -> Option<T::Native>,
) -> ArrayRef {
    let mut builder = PrimitiveBuilder::<T>::with_capacity(cells.len()).with_data_type(kind.clone());
    parse_each(cells, failed, parse, |value| builder.append_option(value));
    Arc::new(builder.finish())
}

fn parse_each<C, V>(
    cells: impl Iterator<Item = Option<C>>,
    failed: &mut Vec<usize>,
    parse: impl Fn(C) -> Option<V>,
    mut append: impl FnMut(Option<V>),
) {
    for (row, cell) in cells.enumerate() {
        let value = cell.map(&parse);
        if matches!(value, Some(None)) {
            failed.push(row);
        }
        append(value.flatten());
    }
}
