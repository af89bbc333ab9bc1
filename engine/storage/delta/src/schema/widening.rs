//! Which types a column may get in place of its own while files keep the older values: the protocol's "Type Widening". Pure.

use arrow::datatypes::{DataType, TimeUnit};
use serde_json::{Value, json};

/// The property of tables whose columns may get wider types.
pub const ENABLED: &str = "delta.enableTypeWidening";
/// What the log says of a column that got one.
pub(crate) const CHANGES: &str = "delta.typeChanges";

/// Digits of a decimal that takes every whole number of up to 32 bits, by the protocol.
const INT_DIGITS: u8 = 10;
/// The same for those of 64 bits.
const LONG_DIGITS: u8 = 20;

/// Whether a column of type `from` can become one of type `to`, another type without fields.
pub fn is_widening(from: &DataType, to: &DataType) -> bool {
    use DataType::{Date32, Decimal128, Float32, Float64, Int8, Int16, Int32, Int64, Timestamp};
    match (from, to) {
        (Int8, Int16 | Int32 | Int64 | Float64)
        | (Int16, Int32 | Int64 | Float64)
        | (Int32, Int64 | Float64)
        | (Float32, Float64)
        | (Date32, Timestamp(TimeUnit::Microsecond, None)) => true,
        (Int8 | Int16 | Int32, Decimal128(precision, scale)) => has_room((INT_DIGITS, 0), (*precision, *scale)),
        (Int64, Decimal128(precision, scale)) => has_room((LONG_DIGITS, 0), (*precision, *scale)),
        (Decimal128(digits, places), Decimal128(precision, scale)) => {
            (digits, places) != (precision, scale) && has_room((*digits, *places), (*precision, *scale))
        }
        _ => false,
    }
}

/// Notes in a field of the log which type files may still have. `element` leads into its arrays and maps, as in `value.element`.
pub(crate) fn record_change(field: &mut Value, from: &Value, to: &Value, element: &str) {
    let change = match element {
        "" => json!({ "fromType": from, "toType": to }),
        _ => json!({ "fromType": from, "toType": to, "fieldPath": element }),
    };
    let metadata = field.as_object_mut().map(|field| field.entry("metadata").or_insert_with(|| json!({})));
    let changes =
        metadata.and_then(Value::as_object_mut).map(|known| known.entry(CHANGES).or_insert_with(|| json!([])));
    if let Some(changes) = changes.and_then(Value::as_array_mut) {
        changes.push(change);
    }
}

/// Whether a decimal has neither fewer digits before the point than another one nor fewer behind it.
fn has_room((from, from_scale): (u8, i8), (to, to_scale): (u8, i8)) -> bool {
    let further_places = i16::from(to_scale) - i16::from(from_scale);
    further_places >= 0 && i16::from(to) - i16::from(from) >= further_places
}

/// What to do about values of type `from` that do not go into a column of type `to`, as the end of a message.
pub(crate) fn remedy(from: &DataType, to: &DataType) -> &'static str {
    match is_widening(to, from) {
        true => {
            "; evolve = \"add_columns\" gives the column this type when the table has delta.enableTypeWidening = \"true\""
        }
        false if matches!((from, to), (DataType::Float64, DataType::Int64)) => {
            "; evolve = \"add_columns\" can widen a type that was guessed from files"
        }
        false => "",
    }
}

/// Whether values of type `from` in older files are read as values of type `to`: they are of that type, or it is a wider one,
/// also inside other types. Fields come and go.
pub(crate) fn is_read_as(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::Struct(from), DataType::Struct(to)) => to.iter().all(|field| {
            let older = from.find(field.name()).map(|(_, older)| older.data_type());
            older.is_none_or(|older| is_read_as(older, field.data_type()))
        }),
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            is_read_as(from.data_type(), to.data_type())
        }
        (from, to) => from == to || is_widening(from, to),
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Field;

    use super::*;

    #[test]
    fn only_what_the_protocol_lists_is_a_widening() {
        let decimal = DataType::Decimal128;
        let wall_clock = DataType::Timestamp(TimeUnit::Microsecond, None);
        for (from, to) in [
            (DataType::Int8, DataType::Int64),
            (DataType::Int32, DataType::Int64),
            (DataType::Int32, DataType::Float64),
            (DataType::Float32, DataType::Float64),
            (DataType::Date32, wall_clock.clone()),
            (DataType::Int16, decimal(10, 0)),
            (DataType::Int32, decimal(12, 2)),
            (DataType::Int64, decimal(20, 0)),
            (decimal(10, 2), decimal(12, 4)),
            (decimal(10, 2), decimal(11, 2)),
        ] {
            assert!(is_widening(&from, &to), "{from} to {to}");
            assert!(!is_widening(&to, &from), "{to} to {from}");
        }
        for (from, to) in [
            (DataType::Int64, DataType::Float64),
            (DataType::Int32, DataType::Float32),
            (DataType::Int16, decimal(6, 1)),
            (DataType::Int32, decimal(10, 1)),
            (DataType::Int64, decimal(19, 0)),
            (decimal(10, 1), decimal(11, 3)),
            (decimal(10, 2), decimal(10, 2)),
            (DataType::Int32, DataType::Utf8),
            (DataType::Date32, DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()))),
        ] {
            assert!(!is_widening(&from, &to), "{from} to {to}");
        }
    }

    #[test]
    fn fields_come_and_go_and_keep_or_widen_their_types() {
        let pair = |fields: &[(&str, DataType)]| {
            DataType::Struct(fields.iter().map(|(name, kind)| Field::new(*name, kind.clone(), true)).collect())
        };
        let older = pair(&[("a", DataType::Int32), ("gone", DataType::Utf8)]);
        assert!(is_read_as(&older, &pair(&[("a", DataType::Int64), ("new", DataType::Utf8)])));
        assert!(!is_read_as(&older, &pair(&[("a", DataType::Utf8)])));
    }
}
