//! Values that clients read in another form than the engine has: variants, in Parquet's binary encoding, and year-month
//! intervals, for which PyArrow has no array. Pure.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray as _, BinaryBuilder, ListArray, MapArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, FieldRef};
use arrow::error::ArrowError;
use lake_engine_sql::interval_units::{CALENDAR, YEAR_MONTH};
use lake_engine_sql::variant_type;
use serde_json::value::RawValue;

// The first byte of each kind of value. All counts, ids and offsets have four bytes.
const NULL: u8 = 0;
const TRUE: u8 = 1 << 2;
const FALSE: u8 = 2 << 2;
const INT64: u8 = 6 << 2;
const DOUBLE: u8 = 7 << 2;
const DECIMAL16: u8 = 10 << 2;
const STRING: u8 = 16 << 2;
const OBJECT: u8 = 0b0111_1110;
const ARRAY: u8 = 0b0001_1111;
const METADATA: u8 = 0b1100_0001;

/// The values must have plain types.
pub(super) fn encode(values: &ArrayRef) -> Result<ArrayRef, ArrowError> {
    let retyped =
        |field: &FieldRef, values: &ArrayRef| Arc::new(Field::clone(field).with_data_type(values.data_type().clone()));
    let nulls = values.nulls().cloned();
    let encoded: ArrayRef = match values.data_type() {
        data_type if *data_type == YEAR_MONTH => cast(values, &CALENDAR)?,
        DataType::Struct(_) if *values.data_type() == variant_type() => Arc::new(variants(values.as_struct())?),
        DataType::Struct(fields) => {
            let columns = values.as_struct().columns().iter().map(encode).collect::<Result<Vec<_>, _>>()?;
            let fields = fields.iter().zip(&columns).map(|(field, column)| retyped(field, column)).collect();
            Arc::new(StructArray::try_new_with_length(fields, columns, nulls, values.len())?)
        }
        DataType::List(item) => {
            let lists = values.as_list::<i32>();
            let items = encode(lists.values())?;
            Arc::new(ListArray::try_new(retyped(item, &items), lists.offsets().clone(), items, nulls)?)
        }
        DataType::Map(entry, is_sorted) => {
            let maps = values.as_map();
            let entries = encode(&(Arc::new(maps.entries().clone()) as ArrayRef))?;
            let (entry, offsets) = (retyped(entry, &entries), maps.offsets().clone());
            Arc::new(MapArray::try_new(entry, offsets, entries.as_struct().clone(), nulls, *is_sorted)?)
        }
        _ => values.clone(),
    };
    Ok(encoded)
}

fn variants(structs: &StructArray) -> Result<StructArray, ArrowError> {
    let (mut values, mut dictionaries) = (BinaryBuilder::new(), BinaryBuilder::new());
    for (row, json) in structs.column(0).as_string::<i32>().iter().enumerate() {
        let json = json.filter(|_| structs.is_valid(row)).unwrap_or("null");
        let mut ids = HashMap::new();
        values.append_value(variant(json, &mut ids).map_err(|error| ArrowError::JsonError(error.to_string()))?);
        let mut keys: Vec<(usize, String)> = ids.into_iter().map(|(key, id)| (id, key)).collect();
        keys.sort_unstable();
        let keys: Vec<Vec<u8>> = keys.into_iter().map(|(_, key)| key.into()).collect();
        dictionaries.append_value(sequence(METADATA, &[], &keys));
    }
    let mark = HashMap::from([("variant".to_owned(), "true".to_owned())]);
    let field = |name: &str| Field::new(name, DataType::Binary, false);
    let columns: Vec<ArrayRef> = vec![Arc::new(values.finish()), Arc::new(dictionaries.finish())];
    StructArray::try_new(
        vec![field("value"), field("metadata").with_metadata(mark)].into(),
        columns,
        structs.nulls().cloned(),
    )
}

/// A tree of `serde_json` would round decimals to doubles.
fn variant(json: &str, ids: &mut HashMap<String, usize>) -> serde_json::Result<Vec<u8>> {
    Ok(match json.as_bytes().first() {
        Some(b'n') => vec![NULL],
        Some(b't') => vec![TRUE],
        Some(b'f') => vec![FALSE],
        Some(b'"') => {
            let string: String = serde_json::from_str(json)?;
            [&[STRING][..], &word(string.len()), string.as_bytes()].concat()
        }
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(json)?;
            sequence(ARRAY, &[], &items.iter().map(|item| variant(item.get(), ids)).collect::<Result<Vec<_>, _>>()?)
        }
        Some(b'{') => {
            let (mut keys, mut parts) = (Vec::new(), Vec::new());
            for (key, value) in serde_json::from_str::<BTreeMap<String, &RawValue>>(json)? {
                let next = ids.len();
                keys.extend(word(*ids.entry(key).or_insert(next)));
                parts.push(variant(value.get(), ids)?);
            }
            sequence(OBJECT, &keys, &parts)
        }
        _ => number(json),
    })
}

/// Only a number with an exponent is a double.
fn number(digits: &str) -> Vec<u8> {
    let scale = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    match (digits.parse::<i64>(), digits.replace('.', "").parse::<i128>(), u8::try_from(scale)) {
        (Ok(integer), ..) => [&[INT64][..], &integer.to_le_bytes()].concat(),
        (_, Ok(unscaled), Ok(scale)) => [&[DECIMAL16, scale][..], &unscaled.to_le_bytes()].concat(),
        _ => [&[DOUBLE][..], &digits.parse().unwrap_or(f64::NAN).to_le_bytes()].concat(),
    }
}

/// The count of the parts, their keys, their offsets, and then the parts.
fn sequence(header: u8, keys: &[u8], parts: &[Vec<u8>]) -> Vec<u8> {
    let (mut bytes, mut end) = ([&[header][..], &word(parts.len()), keys, &word(0)].concat(), 0);
    for part in parts {
        end += part.len();
        bytes.extend(word(end));
    }
    bytes.extend(parts.iter().flatten());
    bytes
}

fn word(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes()
}
