//! Which type of Arrow holds a type of PostgreSQL, and the other way round. Pure.
//!
//! A type that Arrow lacks is *wrapped*: a struct with one field, which is named after the type. Unlike the metadata of a field,
//! that survives every operator of DataFusion.

use arrow::datatypes::{DataType, Field, Fields, IntervalUnit, TimeUnit};
use lake_pg_values::Type;

/// The key of a field's metadata that says which type a column of strings has: `json`, `jsonb` or `uuid`.
pub const PG_TYPE: &str = "lake.postgres.type";
/// The key of a column's metadata that says which [`Modifier`](lake_pg_values::Modifier) its new values get.
pub const PG_MODIFIER: &str = "lake.postgres.modifier";
/// The key of a field's metadata that marks nested lists as an array of several dimensions.
pub const MULTIDIMENSIONAL: &str = "lake.postgres.multidimensional";
/// How a column that is declared `numeric` is stored. Its values are read without zeros at their end.
pub const UNCONSTRAINED_NUMERIC: DataType = DataType::Decimal128(38, 18);

const PREFIX: &str = "pg:";

/// A `numeric` is wrapped, because its scale may differ from row to row.
pub fn arrow_type(of: &Type) -> DataType {
    let wrapped = |inner| DataType::Struct(vec![Field::new(format!("{PREFIX}{}", of.name()), inner, true)].into());
    match of {
        Type::Unknown | Type::Any | Type::AnyElement => DataType::Null,
        Type::Bool => DataType::Boolean,
        Type::Int2 => DataType::Int16,
        Type::Int4 => DataType::Int32,
        Type::Int8 => DataType::Int64,
        Type::Float4 => DataType::Float32,
        Type::Float8 => DataType::Float64,
        Type::Text => DataType::Utf8,
        Type::Bytea => DataType::Binary,
        Type::Date => DataType::Date32,
        Type::Time => DataType::Time64(TimeUnit::Microsecond),
        Type::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, None),
        Type::TimestampTz => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        Type::Interval => DataType::Interval(IntervalUnit::MonthDayNano),
        Type::Numeric | Type::Char | Type::Json | Type::Jsonb | Type::Uuid => wrapped(DataType::Utf8),
        Type::Object(_) => wrapped(DataType::Int32),
        Type::Array(element) => DataType::new_list(arrow_type(element), true),
        Type::Record(fields) => {
            DataType::Struct(fields.iter().map(|(name, own)| Field::new(name, arrow_type(own), true)).collect())
        }
    }
}

/// `None` for a map, and for what has one in it.
pub fn pg_type(of: &DataType) -> Option<Type> {
    Some(match of {
        DataType::Null => Type::Unknown,
        DataType::Boolean => Type::Bool,
        DataType::Int8 | DataType::UInt8 | DataType::Int16 => Type::Int2,
        DataType::UInt16 | DataType::Int32 => Type::Int4,
        DataType::UInt32 | DataType::Int64 => Type::Int8,
        DataType::Float16 | DataType::Float32 => Type::Float4,
        DataType::Float64 => Type::Float8,
        _ if of.is_numeric() => Type::Numeric,
        _ if of.is_string() => Type::Text,
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => Type::Bytea,
        DataType::Date32 | DataType::Date64 => Type::Date,
        DataType::Time32(_) | DataType::Time64(_) => Type::Time,
        DataType::Timestamp(_, None) => Type::Timestamp,
        DataType::Timestamp(_, Some(_)) => Type::TimestampTz,
        DataType::Duration(_) | DataType::Interval(_) => Type::Interval,
        DataType::Dictionary(_, values) => pg_type(values)?,
        DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _) => {
            pg_type(item.data_type())?.array()
        }
        DataType::Struct(fields) if is_variant(fields) => Type::Jsonb,
        DataType::Struct(fields) => match wrapped_type(fields) {
            Some(wrapped) => wrapped,
            None => {
                let fields = fields.iter().map(|field| Some((field.name().clone(), pg_type(field.data_type())?)));
                Type::Record(fields.collect::<Option<_>>()?)
            }
        },
        _ => return None,
    })
}

/// Whether the type itself is one that Arrow lacks.
pub fn is_wrapped(of: &DataType) -> bool {
    matches!(of, DataType::Struct(fields) if wrapped_type(fields).is_some())
}

pub(crate) fn wrapped_type(fields: &Fields) -> Option<Type> {
    Type::from_name(fields.first()?.name().strip_prefix(PREFIX)?)
}

/// Spark's variant is its JSON beside a field without values.
pub(crate) fn is_variant(fields: &Fields) -> bool {
    matches!(&**fields, [json, mark] if json.name() == "json" && mark.name() == "variant" && mark.data_type().is_null())
}
