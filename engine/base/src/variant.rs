//! Variants as plans have them, and as files and clients do. Pure.
//!
//! In a plan, a variant is compact JSON with sorted keys, in a struct beside a field without values, so it is never taken for a
//! string. A number with an exponent is a double there, and blanks mark a [`TypedScalar`]. Outside it has Parquet's binary encoding.

mod decoder;
mod typed;

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryBuilder, NullArray, StringArray, StringBuilder, StructArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Fields};
use arrow::error::ArrowError;
use lake_proto::ErrorClass;
use parquet_variant::{
    ObjectFieldBuilder, Variant, VariantBuilder, VariantBuilderExt, VariantDecimal4, VariantDecimal8, VariantDecimal16,
};
use serde_json::value::RawValue;

use self::decoder::ZERO_EXPONENT;
pub use self::decoder::write_double;
pub use self::typed::{TypedScalar, leading_blanks, local_time};
use crate::zone::Zone;
use crate::{EngineError, ErrorCode, Result};

/// The type of variants in plans.
pub fn variant_type() -> DataType {
    DataType::Struct(json_fields())
}

/// Their type in files and answers. Spark's client knows it by the mark on `metadata`.
pub fn encoded_type() -> DataType {
    DataType::Struct(encoded_fields())
}

/// The variants with this JSON, which must be as plans have it.
///
/// # Errors
/// Never: both fields have the same length.
pub fn from_json(texts: StringArray) -> Result<ArrayRef, ArrowError> {
    let (nulls, rows) = (texts.nulls().cloned(), texts.len());
    let columns: Vec<ArrayRef> = vec![Arc::new(texts), Arc::new(NullArray::new(rows))];
    Ok(Arc::new(StructArray::try_new_with_length(json_fields(), columns, nulls, rows)?))
}

/// The JSON of a variant as Spark prints it: without what only marks types, and with timestamps in the zone.
pub fn printed<'a>(json: &'a str, zone: &Zone) -> Cow<'a, str> {
    if !json.contains(ZERO_EXPONENT) && !json.contains(".0") && !json.contains(' ') {
        return Cow::Borrowed(json);
    }
    let (mut printed, mut rest) = (String::with_capacity(json.len()), json);
    while let Some((token, after)) = rest.split_at_checked(token_length(rest)).filter(|_| !rest.is_empty()) {
        let blanks = leading_blanks(after);
        let typed = TypedScalar::parse(token.trim_matches('"'), blanks);
        match typed {
            Some(TypedScalar::Timestamp(micros)) if let Some(time) = typed::with_offset(micros, zone) => {
                printed.extend(["\"", &time, "\""]);
            }
            Some(_) => printed.push_str(token),
            None => printed.push_str(token.strip_suffix(ZERO_EXPONENT).or(token.strip_suffix(".0")).unwrap_or(token)),
        }
        rest = after.trim_start_matches(' ');
    }
    Cow::Owned(printed)
}

/// The bytes of the string, word or punctuation that the JSON begins with.
fn token_length(json: &str) -> usize {
    let Some(content) = json.strip_prefix('"') else {
        return json.find([',', ':', '[', ']', '{', '}', ' ']).unwrap_or(json.len()).max(1);
    };
    let mut is_escaped = false;
    let is_end = |byte: u8| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    };
    content.bytes().position(is_end).map_or(json.len(), |end| end + 2)
}

/// Variants as strings of their [`printed`] JSON; `None` for other values.
pub fn to_strings(values: &ArrayRef) -> Option<ArrayRef> {
    let structs = values.as_struct_opt().filter(|_| *values.data_type() == variant_type())?;
    let texts = structs.column(0).as_string::<i32>().iter().enumerate();
    Some(Arc::new(
        texts
            .map(|(row, json)| json.filter(|_| structs.is_valid(row)).map(|json| printed(json, &Zone::UTC)))
            .collect::<StringArray>(),
    ))
}

/// Variants in the [`encoded_type`]; `None` for other values.
///
/// # Errors
/// For JSON that no variant has.
pub fn encode(values: &ArrayRef) -> datafusion::error::Result<Option<ArrayRef>> {
    let Some(structs) = values.as_struct_opt().filter(|_| *values.data_type() == variant_type()) else {
        return Ok(None);
    };
    let (mut encoded, mut dictionaries) = (BinaryBuilder::new(), BinaryBuilder::new());
    for (row, json) in structs.column(0).as_string::<i32>().iter().enumerate() {
        let mut builder = VariantBuilder::new();
        let json = json.filter(|_| structs.is_valid(row)).unwrap_or("null");
        append(json, json.trim_end(), &mut builder)?;
        let (dictionary, value) = builder.finish();
        encoded.append_value(value);
        dictionaries.append_value(dictionary);
    }
    let columns: Vec<ArrayRef> = vec![Arc::new(encoded.finish()), Arc::new(dictionaries.finish())];
    Ok(Some(Arc::new(StructArray::try_new(encoded_fields(), columns, structs.nulls().cloned())?)))
}

/// The variants of a column of a file, which has the fields `value` and `metadata`.
///
/// # Errors
/// `data-quality` (code `bad-record`) for damage, and for a value of a type that Spark does not write.
pub fn decode(stored: &StructArray, column: &str) -> Result<ArrayRef> {
    let refusal = |reason: String| {
        EngineError::new(
            ErrorClass::DataQuality,
            ErrorCode::BadRecord,
            format!("a variant in column '{column}' {reason}"),
        )
    };
    let (Some(values), Some(dictionaries), 2) =
        (stored.column_by_name("value"), stored.column_by_name("metadata"), stored.num_columns())
    else {
        return Err(refusal("is shredded: write the table without delta.enableVariantShredding".to_owned()));
    };
    let (values, dictionaries) = (cast(values, &DataType::Binary)?, cast(dictionaries, &DataType::Binary)?);
    let (mut texts, mut json) = (StringBuilder::new(), String::new());
    for (row, parts) in dictionaries.as_binary::<i32>().iter().zip(values.as_binary::<i32>()).enumerate() {
        let ((Some(dictionary), Some(value)), true) = (parts, stored.is_valid(row)) else {
            texts.append_null();
            continue;
        };
        json.clear();
        decoder::write_json(dictionary, value, &mut json).map_err(|reason| refusal(reason.to_owned()))?;
        texts.append_value(&json);
    }
    Ok(from_json(texts.finish())?)
}

fn json_fields() -> Fields {
    Fields::from(vec![Field::new("json", DataType::Utf8, true), Field::new("variant", DataType::Null, true)])
}

fn encoded_fields() -> Fields {
    let field = |name: &str| Field::new(name, DataType::Binary, false);
    let mark = HashMap::from([("variant".to_owned(), "true".to_owned())]);
    Fields::from(vec![field("value"), field("metadata").with_metadata(mark)])
}

/// `json` is a part of `whole`. A tree of `serde_json` would round decimals to doubles.
fn append(whole: &str, json: &str, builder: &mut impl VariantBuilderExt) -> Result<(), ArrowError> {
    let end = json.as_ptr().addr().saturating_sub(whole.as_ptr().addr()) + json.len();
    let typed = TypedScalar::parse(json.trim_matches('"'), leading_blanks(whole.get(end..).unwrap_or_default()));
    if let Some(value) = typed.as_ref().and_then(TypedScalar::to_variant) {
        builder.append_value(value);
        return Ok(());
    }
    let invalid = |error: serde_json::Error| ArrowError::JsonError(error.to_string());
    match json.as_bytes().first() {
        Some(b'n') => builder.append_value(Variant::Null),
        Some(first @ (b't' | b'f')) => builder.append_value(*first == b't'),
        Some(b'"') => builder.append_value(serde_json::from_str::<String>(json).map_err(invalid)?.as_str()),
        Some(b'[') => {
            let mut list = builder.try_new_list()?;
            for element in serde_json::from_str::<Vec<&RawValue>>(json).map_err(invalid)? {
                append(whole, element.get(), &mut list)?;
            }
            list.finish();
        }
        Some(b'{') => {
            let mut object = builder.try_new_object()?;
            for (key, value) in serde_json::from_str::<BTreeMap<String, &RawValue>>(json).map_err(invalid)? {
                append(whole, value.get(), &mut ObjectFieldBuilder::new(&key, &mut object))?;
            }
            object.finish();
        }
        _ => builder.append_value(number(json)),
    }
    Ok(())
}

/// In the narrowest type that holds it.
fn number(digits: &str) -> Variant<'static, 'static> {
    if let Ok(integer) = digits.parse::<i64>() {
        let narrow = i8::try_from(integer).map(Variant::Int8).or_else(|_| i16::try_from(integer).map(Variant::Int16));
        return narrow.or_else(|_| i32::try_from(integer).map(Variant::Int32)).unwrap_or(Variant::Int64(integer));
    }
    let decimal = || {
        let scale = u8::try_from(digits.split_once('.').map_or(0, |(_, fraction)| fraction.len())).ok()?;
        let wide = VariantDecimal16::try_new(digits.replace('.', "").parse().ok()?, scale).ok()?;
        let narrow = VariantDecimal4::try_from(wide).map(Variant::Decimal4);
        Some(
            narrow
                .or_else(|_| VariantDecimal8::try_from(wide).map(Variant::Decimal8))
                .unwrap_or(Variant::Decimal16(wide)),
        )
    };
    decimal().unwrap_or_else(|| Variant::Double(digits.parse().unwrap_or(f64::NAN)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_value_survives_the_binary_encoding() {
        let json = r#"{"":[1,-300,70000,5000000000,123456789012345678901,1.0,-0.05,1.5e0,1.0E-7,null,true],"é":{"a\"":"1e0"}}"#;
        let variants = from_json(StringArray::from(vec![Some(json), None, Some("null")])).unwrap();
        let encoded = encode(&variants).unwrap().unwrap();
        assert_eq!(decode(encoded.as_struct(), "v").unwrap().to_data(), variants.to_data());
        assert_eq!(printed(json, &Zone::UTC), json.replace("1.0,", "1,").replace("1.5e0", "1.5"));
    }

    #[test]
    fn scalars_that_json_lacks_keep_their_types() {
        use TypedScalar::{Binary, Date, Float, NonFinite, Timestamp, TimestampNtz};
        let scalars =
            [Date(-800_000), Timestamp(-880_000), TimestampNtz(0), Binary(vec![255]), Float(2.0), NonFinite(f64::NAN)];
        let mut json = r#"["a\" ","#.to_owned();
        for scalar in scalars {
            scalar.write(&mut json).unwrap();
            json.push(',');
        }
        json.push_str("0]");
        let variants = from_json(StringArray::from(vec![json.as_str()])).unwrap();
        let encoded = encode(&variants).unwrap().unwrap();
        assert_eq!(decode(encoded.as_struct(), "v").unwrap().to_data(), variants.to_data());
        let expected =
            r#"["a\" ","-0221-09-04","1970-01-01 00:59:59.12+01:00","1970-01-01 00:00:00","/w==",2.0,"NaN",0]"#;
        assert_eq!(printed(&json, &Zone::named("Europe/Vienna").unwrap()), expected);
    }

    #[test]
    fn damaged_bytes_are_refused_and_never_panic() {
        // Spark's encoding of {"b":true,"":[1]}, whose keys are not sorted in the dictionary.
        let (dictionary, value) = ([1, 2, 0, 1, 1, b'b'], [2, 2, 1, 0, 1, 0, 7, 4, 3, 1, 0, 2, 12, 1]);
        let json = |dictionary: &[u8], value: &[u8]| {
            let mut json = String::new();
            decoder::write_json(dictionary, value, &mut json).map(|()| json)
        };
        assert_eq!(json(&dictionary, &value).unwrap(), r#"{"":[1],"b":true}"#);
        for at in 0..value.len() {
            assert!(json(&dictionary, &value[..at]).is_err());
            for byte in 0..=u8::MAX {
                let mut changed = value;
                changed[at] = byte;
                assert!(
                    json(&dictionary, &changed).is_err()
                        || json(&dictionary, &changed)
                            .is_ok_and(|json| serde_json::from_str::<&RawValue>(&json).is_ok())
                );
            }
        }
    }
}
