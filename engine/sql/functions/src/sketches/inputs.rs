//! What functions of sketches take: keys with the bytes that Spark hashes, numbers, and settings. Pure.

use std::ops::RangeInclusive;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_view_array, as_float64_array, as_int64_array, as_list_array};
use datafusion::common::{ScalarValue, exec_err, plan_err};
use datafusion::error::Result;

use crate::arguments::{Kind, cast_type};

/// The one NaN that Java hashes.
const NAN: u64 = 0x7ff8_0000_0000_0000;

/// In the order of their numbers in stored sketches.
pub(super) const MODES: [(&str, Mode); 4] =
    [("sum", Mode::Sum), ("min", Mode::Min), ("max", Mode::Max), ("alwaysone", Mode::AlwaysOne)];

/// An argument that every call has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Input {
    Sketch,
    /// What is counted once.
    Key,
    /// It is cast to this type, but never from a fraction to an integer.
    Number(DataType),
    /// The same, or an array of them.
    Numbers(DataType),
}

/// What becomes of two summaries of one key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Mode {
    #[default]
    Sum,
    Min,
    Max,
    AlwaysOne,
}

/// The arguments that a call may leave out.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Settings {
    size: Option<i32>,
    pub(super) mode: Mode,
    pub(super) mixes_sizes: bool,
}

impl Settings {
    /// Each setting has a type of its own.
    pub(crate) fn of(values: &[ScalarValue]) -> Result<Self> {
        let mut settings = Self::default();
        for value in values {
            match value {
                ScalarValue::Int32(Some(size)) => settings.size = Some(*size),
                ScalarValue::Boolean(Some(mixes_sizes)) => settings.mixes_sizes = *mixes_sizes,
                other => settings.mode = mode(other)?,
            }
        }
        Ok(settings)
    }

    pub(super) fn has_size(self) -> bool {
        self.size.is_some()
    }

    pub(super) fn size<T: TryFrom<i32>>(self, allowed: RangeInclusive<i32>, default: i32) -> Result<T> {
        let size = self.size.unwrap_or(default);
        match T::try_from(size) {
            Ok(found) if allowed.contains(&size) => Ok(found),
            _ => exec_err!("the size of this sketch is from {} to {}, not {}", allowed.start(), allowed.end(), size),
        }
    }
}

fn mode(value: &ScalarValue) -> Result<Mode> {
    let Some(text) = value.try_as_str().flatten() else { return exec_err!("a setting of a sketch is not NULL") };
    match MODES.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)) {
        Some((_, mode)) => Ok(*mode),
        None => exec_err!("the mode of a sketch is 'sum', 'min', 'max' or 'alwaysone', not '{text}'"),
    }
}

/// All inputs, and as many settings as a call has.
pub(crate) fn takes(
    inputs: Vec<Input>,
    settings: &'static [Kind],
) -> impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static {
    move |types: &[DataType]| {
        let (least, most) = (inputs.len(), inputs.len() + settings.len());
        if !(least..=most).contains(&types.len()) {
            let wanted = if least == most { least.to_string() } else { format!("{least} to {most}") };
            return plan_err!("number of arguments: expected {wanted}, found {}", types.len());
        }
        let others = types.iter().skip(least).zip(settings).map(|(kind, wanted)| cast_type(kind, *wanted));
        types.iter().zip(&inputs).map(|(kind, wanted)| input_type(kind, wanted)).chain(others).collect()
    }
}

fn input_type(kind: &DataType, wanted: &Input) -> Result<DataType> {
    match (wanted, kind) {
        (_, DataType::Dictionary(_, values)) => input_type(values, wanted),
        (Input::Sketch, _) => cast_type(kind, Kind::Binary),
        (Input::Key, _) => key_type(kind),
        (Input::Numbers(number), DataType::List(item) | DataType::LargeList(item)) => {
            Ok(DataType::new_list(number_type(item.data_type(), number)?, true))
        }
        (Input::Number(number) | Input::Numbers(number), _) => number_type(kind, number),
    }
}

fn number_type(kind: &DataType, wanted: &DataType) -> Result<DataType> {
    if kind.is_null() || kind.is_integer() || (kind.is_numeric() && wanted.is_floating()) {
        return Ok(wanted.clone());
    }
    plan_err!("it takes {}, not {kind}", if wanted.is_floating() { "a number" } else { "an integer" })
}

fn key_type(kind: &DataType) -> Result<DataType> {
    match kind {
        _ if kind.is_string() || kind.is_binary() => Ok(kind.clone()),
        _ if kind.is_integer() || kind.is_null() => Ok(DataType::Int64),
        _ if kind.is_floating() => Ok(DataType::Float64),
        DataType::List(item) if matches!(item.data_type(), DataType::Int32 | DataType::Int64) => Ok(kind.clone()),
        _ => plan_err!("it takes an integer, a double, a string, binary or an array of integers, not {kind}"),
    }
}

/// Gives `take` each row with the bytes that are hashed for it. NULL and what has no bytes are left out.
pub(super) fn each_key(keys: &ArrayRef, take: &mut dyn FnMut(usize, &[u8])) -> Result<()> {
    let mut give = |row: usize, key: &[u8]| {
        if !key.is_empty() {
            take(row, key);
        }
    };
    match keys.data_type() {
        DataType::Int64 => {
            for (row, key) in present(as_int64_array(keys)?.iter()) {
                give(row, &key.to_le_bytes());
            }
        }
        DataType::Float64 => {
            for (row, key) in present(as_float64_array(keys)?.iter()) {
                // The sum makes 0.0 of -0.0.
                let bits = if key.is_nan() { NAN } else { (key + 0.0).to_bits() };
                give(row, &bits.to_le_bytes());
            }
        }
        DataType::List(item) => {
            let width = item.data_type().primitive_width().unwrap_or_default();
            for (row, items) in present(as_list_array(keys)?.iter()) {
                let items = cast(&items, &DataType::Int64)?;
                let numbers = as_int64_array(&items)?.iter().map(Option::unwrap_or_default);
                let key: Vec<u8> = numbers.flat_map(|number| number.to_le_bytes().into_iter().take(width)).collect();
                give(row, &key);
            }
        }
        _ => {
            let keys = cast(keys, &DataType::BinaryView)?;
            for (row, key) in present(as_binary_view_array(&keys)?.iter()) {
                give(row, key);
            }
        }
    }
    Ok(())
}

fn present<T>(values: impl Iterator<Item = Option<T>>) -> impl Iterator<Item = (usize, T)> {
    values.enumerate().filter_map(|(row, value)| value.map(|value| (row, value)))
}
