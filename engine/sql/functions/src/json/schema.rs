//! The schema of an example of JSON. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, FieldRef};
use serde_json::value::RawValue;

use crate::formats::Options;

/// It has the type of NULL where the example has no value.
pub(super) fn infer(value: &RawValue, options: &Options) -> DataType {
    let json = value.get();
    if let Ok(members) = serde_json::from_str::<BTreeMap<String, &RawValue>>(json) {
        return DataType::Struct(
            members.into_iter().map(|(name, member)| Field::new(name, infer(member, options), true)).collect(),
        );
    }
    if let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(json) {
        return DataType::new_list(
            items.into_iter().map(|item| infer(item, options)).fold(DataType::Null, common),
            true,
        );
    }
    let (integer, fraction) = json.split_once('.').unwrap_or((json, ""));
    let precision = u8::try_from(integer.trim_start_matches(['-', '0']).len() + fraction.len());
    let is_decimal = !json.contains(['e', 'E']) && (fraction.is_empty() || options.is_set("prefersDecimal"));
    match (json, precision, i8::try_from(fraction.len())) {
        ("null", ..) => DataType::Null,
        _ if json.starts_with('"') || options.is_set("primitivesAsString") => DataType::Utf8,
        ("true" | "false", ..) => DataType::Boolean,
        _ if json.parse::<i64>().is_ok() => DataType::Int64,
        (_, Ok(precision @ ..=DECIMAL128_MAX_PRECISION), Ok(scale)) if is_decimal => {
            DataType::Decimal128(precision, scale)
        }
        _ => DataType::Float64,
    }
}

/// The type for values of both; what has nothing in common is a string.
pub(crate) fn common(left: DataType, right: DataType) -> DataType {
    match (left, right) {
        (left, right) if left == right => left,
        (DataType::Null, known) | (known, DataType::Null) => known,
        (left, right) if left.is_numeric() && right.is_numeric() => {
            crate::conditions::common_type(&left, &right).unwrap_or(DataType::Float64)
        }
        (DataType::List(left), DataType::List(right)) => {
            DataType::new_list(common(left.data_type().clone(), right.data_type().clone()), true)
        }
        (DataType::Struct(left), DataType::Struct(right)) => {
            let mut fields: BTreeMap<&String, DataType> = BTreeMap::new();
            for field in left.iter().chain(right.iter()) {
                let known = fields.remove(field.name()).unwrap_or(DataType::Null);
                fields.insert(field.name(), common(known, field.data_type().clone()));
            }
            DataType::Struct(fields.into_iter().map(|(name, data_type)| Field::new(name, data_type, true)).collect())
        }
        _ => DataType::Utf8,
    }
}

/// What has no example is a string.
pub(crate) fn settled(kind: DataType) -> DataType {
    match kind {
        DataType::Null => DataType::Utf8,
        DataType::List(item) => DataType::new_list(settled(item.data_type().clone()), true),
        DataType::Struct(fields) => {
            let settle = |field: &FieldRef| field.as_ref().clone().with_data_type(settled(field.data_type().clone()));
            DataType::Struct(fields.iter().map(settle).collect())
        }
        other => other,
    }
}
