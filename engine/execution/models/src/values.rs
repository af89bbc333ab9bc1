//! Values of columns as the numbers that models compute with. Pure.
//!
//! NaN stands for a missing value. Times count microseconds, in whatever unit a plan has them. A text is a number that is made
//! from its letters, until a model knows its texts.

use std::collections::BTreeMap;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::cast::{as_float64_array, as_string_array};
use datafusion::error::Result;

use super::chance::mix;

/// Texts by the bits of their numbers.
pub(super) type Texts = BTreeMap<u64, String>;

/// What a model can do with a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Number,
    Time,
    Text,
}

impl Kind {
    /// `None` for types that are no single value.
    pub(super) fn of(column: &DataType) -> Option<Self> {
        match column {
            DataType::Boolean | DataType::Null => Some(Self::Number),
            DataType::Date32 | DataType::Date64 | DataType::Timestamp(..) => Some(Self::Time),
            number if number.is_numeric() => Some(Self::Number),
            text if text.is_string() => Some(Self::Text),
            _ => None,
        }
    }
}

/// The numbers of a column that has no texts.
pub(super) fn numbers(column: &ArrayRef) -> Result<Vec<f64>> {
    let numbers = match Kind::of(column.data_type()) {
        Some(Kind::Time) => cast(&cast(column, &DataType::Timestamp(TimeUnit::Microsecond, None))?, &DataType::Int64)?,
        _ => column.clone(),
    };
    let numbers = cast(&numbers, &DataType::Float64)?;
    // Both zeros become one: equal values have equal bits.
    let known =
        |number: Option<f64>| number.filter(|number| number.is_finite()).map_or(f64::NAN, |number| number + 0.0);
    Ok(as_float64_array(&numbers)?.iter().map(known).collect())
}

/// The numbers of a column with texts, which `known` then has.
pub(super) fn numbers_of_texts(column: &ArrayRef, known: &mut Texts) -> Result<Vec<f64>> {
    let texts = cast(column, &DataType::Utf8)?;
    let mut numbers = Vec::with_capacity(column.len());
    for text in as_string_array(&texts)? {
        let number = text.map_or(f64::NAN, number_of);
        if let Some(text) = text
            && !known.contains_key(&number.to_bits())
        {
            known.insert(number.to_bits(), text.to_owned());
        }
        numbers.push(number);
    }
    Ok(numbers)
}

/// 52 bits of a hash, which a number holds exactly.
fn number_of(text: &str) -> f64 {
    let hash = text.as_bytes().chunks(8).fold(text.len() as u64, |hash, part| {
        let mut bytes = [0_u8; 8];
        bytes.iter_mut().zip(part).for_each(|(to, from)| *to = *from);
        mix(hash ^ u64::from_le_bytes(bytes))
    });
    (hash >> 12) as f64
}
