//! Arrays, maps and structs as texts, as Spark writes them: `[1, null]`, `{a -> 1}`, `{7, x}`. Pure.

use std::ops::Range;

use arrow::array::{Array, ArrayRef, AsArray, StringArray};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use lake_engine_base::ml_vector;
use lake_engine_base::zone::Zone;

use crate::string_casts;
use crate::user_types::unwrap_user_type;
use crate::variant::{Variants, variant_type};

/// Whether values of this type are written here.
pub(super) fn is_nested(kind: &DataType) -> bool {
    matches!(kind, DataType::List(_) | DataType::Map(..) | DataType::Struct(_))
}

/// The values; `None` when they are of another type. Moments are those of clocks in a zone.
pub(super) fn written(values: &ArrayRef, zone: &str) -> Result<Option<StringArray>> {
    let parts = |values: &ArrayRef| -> Result<StringArray> {
        Ok(string_casts::written(values, zone)?.as_string::<i32>().clone())
    };
    let texts: StringArray = match values.data_type() {
        DataType::List(_) => {
            let lists = values.as_list::<i32>();
            let items = parts(lists.values())?;
            let list = |places: Range<usize>| format!("[{}]", joined(places.map(|place| part(&items, place))));
            each(values, rows(lists.offsets()).map(list))
        }
        DataType::Map(..) => {
            let maps = values.as_map();
            let (keys, items) = (parts(maps.keys())?, parts(maps.values())?);
            let entry = |place| format!("{} -> {}", part(&keys, place), part(&items, place));
            each(values, rows(maps.offsets()).map(|places| format!("{{{}}}", joined(places.map(entry)))))
        }
        DataType::Struct(_) if *values.data_type() == variant_type() => {
            let variants = Variants::new(values.as_ref())?;
            (0..values.len()).map(|row| variants.json(row, &Zone::UTC)).collect()
        }
        _ if let Some(inner) = unwrap_user_type(values.as_ref()) => {
            let texts = parts(inner)?;
            each(values, (0..values.len()).map(|row| part(&texts, row).to_owned()))
        }
        DataType::Struct(_) => {
            let fields: Vec<StringArray> = values.as_struct().columns().iter().map(parts).collect::<Result<_>>()?;
            let is_vector = ml_vector::is_vector(values.data_type());
            let row = |row: usize| {
                let texts = fields.iter().map(|field| part(field, row));
                if is_vector {
                    ml_vector::format(&texts.collect::<Vec<&str>>())
                } else {
                    format!("{{{}}}", joined(texts))
                }
            };
            each(values, (0..values.len()).map(row))
        }
        _ => return Ok(None),
    };
    Ok(Some(texts))
}

/// The texts of the rows that are there.
fn each(values: &ArrayRef, texts: impl Iterator<Item = String>) -> StringArray {
    texts.enumerate().map(|(row, text)| values.is_valid(row).then_some(text)).collect()
}

/// Where the items of each row are.
fn rows(offsets: &OffsetBuffer<i32>) -> impl Iterator<Item = Range<usize>> {
    let place = |offset: &i32| usize::try_from(*offset).unwrap_or_default();
    offsets.iter().zip(offsets.iter().skip(1)).map(move |(start, end)| place(start)..place(end))
}

fn part(texts: &StringArray, row: usize) -> &str {
    if texts.is_valid(row) { texts.value(row) } else { "null" }
}

fn joined(parts: impl Iterator<Item = impl AsRef<str>>) -> String {
    let mut text = String::new();
    for (at, part) in parts.enumerate() {
        if at > 0 {
            text.push_str(", ");
        }
        text.push_str(part.as_ref());
    }
    text
}
