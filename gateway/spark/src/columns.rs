//! Types of columns: those that Spark's clients can read, as Arrow, as Spark's messages and as the JSON that clients send. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use bytes::Bytes;
pub(super) use lake_engine_base::batches::{plain, plain_columns};
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::field_metadata::{self, Metadata, take_child, take_children};
use lake_engine_base::ml_vector::{self, is_vector};
use lake_engine_delta::COLUMN_METADATA;
use lake_engine_sql::interval_units::{CALENDAR, DAY, Units, qualified_type, time_precision};
use lake_engine_sql::{Collation, variant_type};
pub(super) use lake_engine_warehouse::spark::tree;
use lake_engine_warehouse::spark::{element, spark_type};
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::DataType as SparkType;
use lake_spark_proto::data_type::{self as kinds, Kind};
use serde_json::Value;

use super::messages::encode;
use super::problem::unsupported;

/// The one user-defined type that is known.
pub(super) const VECTOR_CLASS: &str = "org.apache.spark.ml.linalg.VectorUDT";
/// In the metadata of a field in JSON: by the path of each string in it, the provider and the name of its collation.
const COLLATIONS: &str = "__COLLATIONS";

/// Columns as Spark's type of a row, in the bytes of its message.
pub(super) fn of_row(columns: &Schema) -> Bytes {
    let packed = |field: &FieldRef| {
        let json = field.metadata().get(COLUMN_METADATA);
        json.and_then(|json| serde_json::from_str(json).ok())
    };
    encode(&SparkType { kind: Some(of_fields(columns.fields(), packed)) })
}

fn of_fields(fields: &Fields, mut packed: impl FnMut(&FieldRef) -> Option<Metadata>) -> Kind {
    let field = |field: &FieldRef| {
        let mut own = packed(field);
        let children = own.as_mut().map(take_children).unwrap_or_default();
        let verbatim = field.metadata().get(COLUMN_METADATA).filter(|_| children.is_empty());
        kinds::StructField {
            name: field.name().clone(),
            data_type: Some(of_annotated_field(field, children)),
            nullable: field.is_nullable(),
            metadata: verbatim.cloned().or_else(|| own.map(|own| Value::Object(own).to_string())),
        }
    };
    Kind::Struct(kinds::Struct { fields: fields.iter().map(field).collect(), ..kinds::Struct::default() })
}

/// One type as Spark's message.
pub(super) fn of_value(kind: &DataType) -> Bytes {
    of_field(&Field::new("", kind.clone(), true))
}

/// The same with the collation of a string, or the fields of an interval.
pub(super) fn of_field(field: &Field) -> Bytes {
    of_annotated_field(field, Metadata::new())
}

/// `children` is the metadata of the fields within it.
fn of_annotated_field(field: &Field, mut children: Metadata) -> Bytes {
    let kind = field.data_type();
    let kind = match spark_type(field) {
        DataType::Boolean => Kind::Boolean(kinds::Boolean::default()),
        DataType::Int8 => Kind::Byte(kinds::Byte::default()),
        DataType::Int16 => Kind::Short(kinds::Short::default()),
        DataType::Int32 => Kind::Integer(kinds::Integer::default()),
        DataType::Int64 => Kind::Long(kinds::Long::default()),
        DataType::Float32 => Kind::Float(kinds::Float::default()),
        DataType::Float64 => Kind::Double(kinds::Double::default()),
        DataType::Decimal128(precision, scale) | DataType::Decimal256(precision, scale) => {
            Kind::Decimal(kinds::Decimal {
                precision: Some(precision.into()),
                scale: Some(scale.into()),
                ..kinds::Decimal::default()
            })
        }
        DataType::Utf8 => {
            let collation = field.metadata().get(COLLATION).map_or("UTF8_BINARY", String::as_str).to_owned();
            Kind::String(kinds::String { collation, ..kinds::String::default() })
        }
        DataType::Binary => Kind::Binary(kinds::Binary::default()),
        DataType::Date32 => Kind::Date(kinds::Date::default()),
        DataType::Time32(_) | DataType::Time64(_) => {
            Kind::Time(kinds::Time { precision: Some(time_precision(field).into()), ..kinds::Time::default() })
        }
        DataType::Timestamp(_, Some(_)) => Kind::Timestamp(kinds::Timestamp::default()),
        DataType::Timestamp(_, None) => Kind::TimestampNtz(kinds::TimestampNtz::default()),
        DataType::Duration(_) | DataType::Interval(_) => of_interval(field),
        plain if plain == variant_type() => Kind::Variant(kinds::Variant::default()),
        DataType::List(item) => Kind::Array(kinds::Array {
            element_type: Some(of_annotated_field(&element(field, &item), children)),
            contains_null: item.is_nullable(),
            ..kinds::Array::default()
        }),
        DataType::Struct(fields) if is_vector(kind) => Kind::Udt(kinds::Udt {
            r#type: "udt".to_owned(),
            jvm_class: Some(VECTOR_CLASS.to_owned()),
            python_class: Some("pyspark.ml.linalg.VectorUDT".to_owned()),
            serialized_python_class: None,
            sql_type: Some(encode(&SparkType { kind: Some(of_fields(&fields, |_| None)) })),
        }),
        DataType::Struct(fields) => {
            of_fields(&fields, |own| Some(take_child(&mut children, own.name())).filter(|own| !own.is_empty()))
        }
        DataType::Map(entries, _) => match entries.data_type() {
            DataType::Struct(pair) => Kind::Map(kinds::Map {
                key_type: pair.first().map(|key| of_field(key)),
                value_type: pair.get(1).map(|value| of_annotated_field(value, children)),
                value_contains_null: pair.get(1).is_some_and(|value| value.is_nullable()),
                ..kinds::Map::default()
            }),
            _ => Kind::Null(kinds::Null::default()),
        },
        _ => Kind::Null(kinds::Null::default()),
    };
    encode(&SparkType { kind: Some(kind) })
}

/// The same with the NOT NULL and the comments that a cast to the `written` type has dropped.
pub(super) fn of_written(field: &Field, written: &lake_syntax::DataType, keeps_lengths: bool) -> Bytes {
    use lake_syntax::DataType::{Array, Char, Map, Struct, Varchar};
    let part = |field: &Field, written| Some(of_written(field, written, keeps_lengths));
    let length = |length| i32::try_from(length).unwrap_or(i32::MAX);
    let kind = match (written, qualified_type(field)) {
        (Char(own), _) if keeps_lengths => Kind::Char(kinds::Char { length: length(*own), ..Default::default() }),
        (Varchar(own), _) if keeps_lengths => {
            Kind::VarChar(kinds::VarChar { length: length(*own), ..Default::default() })
        }
        (Array(own), DataType::List(item)) => Kind::Array(kinds::Array {
            element_type: part(&element(field, &item), own),
            contains_null: true,
            ..Default::default()
        }),
        (Map(key, value), DataType::Map(ref entries, _)) if let DataType::Struct(sides) = entries.data_type() => {
            let side = |at: usize, written| part(sides.get(at)?, written);
            Kind::Map(kinds::Map {
                key_type: side(0, key),
                value_type: side(1, value),
                value_contains_null: true,
                ..Default::default()
            })
        }
        (Struct(own), DataType::Struct(fields)) if own.len() == fields.len() => {
            let fields = own.iter().zip(&fields).map(|(own, field)| kinds::StructField {
                name: field.name().clone(),
                data_type: part(field, &own.data_type),
                nullable: own.is_nullable,
                metadata: own.metadata.clone(),
            });
            Kind::Struct(kinds::Struct { fields: fields.collect(), ..Default::default() })
        }
        _ => return of_field(field),
    };
    encode(&SparkType { kind: Some(kind) })
}

fn of_interval(field: &Field) -> Kind {
    let Some(units) = Units::from_field(field) else {
        return Kind::CalendarInterval(kinds::CalendarInterval::default());
    };
    let [start_field, end_field] =
        [units.first, units.last].map(|unit| i32::try_from(unit.checked_sub(DAY).unwrap_or(unit)).ok());
    if units.last < DAY {
        return Kind::YearMonthInterval(kinds::YearMonthInterval { start_field, end_field, ..Default::default() });
    }
    Kind::DayTimeInterval(kinds::DayTimeInterval { start_field, end_field, ..Default::default() })
}

/// The columns that a client describes in JSON. Times without a zone of their own are in `zone`.
///
/// # Errors
/// `invalid-job` (code `spark-data`) for what is no such description.
pub(super) fn described(text: &str, zone: &str) -> Result<SchemaRef, Fault> {
    let wrong = || unreadable(format!("the types of the rows are not as Spark's clients write them: {text}"));
    let json: Value = serde_json::from_str(text).map_err(|_| wrong())?;
    match of_json(&json, zone) {
        Some(DataType::Struct(fields)) => Ok(Arc::new(Schema::new(fields))),
        _ if text.contains(r#""serializedClass""#) => Err(unsupported(
            "a user-defined type in this schema",
            "declare its sqlType(), and make the objects in a UDF",
        )),
        _ => Err(wrong()),
    }
}

/// As [`described`], with the metadata and the collations of the columns.
///
/// # Errors
/// As [`described`]; code `spark-unsupported` for a collation in a struct or a map.
pub(super) fn described_with_metadata(text: &str, zone: &str) -> Result<SchemaRef, Fault> {
    let json: Value = serde_json::from_str(text).unwrap_or_default();
    let refusal = || unsupported("a collation in a struct or a map", "use F.collate() where the strings are compared");
    let mut fields: Vec<FieldRef> = described(text, zone)?.fields().to_vec();
    for (field, sent) in fields.iter_mut().zip(json.get("fields").and_then(Value::as_array).into_iter().flatten()) {
        if sent.get("type").is_some_and(|nested| nested.to_string().contains(COLLATIONS)) {
            return Err(refusal());
        }
        let field = Arc::make_mut(field);
        let mut entries = field_metadata::pack(sent, &|_| false);
        let collations = entries.remove(COLLATIONS).unwrap_or_default();
        for (path, name) in collations.as_object().into_iter().flatten() {
            let name = name.as_str().and_then(|name| name.rsplit('.').next());
            let name = name.filter(|_| path.trim_end_matches(".element") == field.name()).ok_or_else(refusal)?;
            if Collation::parse(name).is_none() {
                return Err(unsupported(&format!("the collation {name}"), &format!("use {}", Collation::SUPPORTED)));
            }
            field.metadata_mut().insert(COLLATION.to_owned(), name.to_owned());
        }
        if !entries.is_empty() {
            field.metadata_mut().insert(COLUMN_METADATA.to_owned(), Value::Object(entries).to_string());
        }
    }
    Ok(Arc::new(Schema::new(fields)))
}

fn has_collation(data_type: &lake_syntax::DataType) -> bool {
    use lake_syntax::DataType::{Array, Map, String, Struct};
    match data_type {
        String { collation } => collation.as_ref().is_some_and(|name| !name.eq_ignore_ascii_case("utf8_binary")),
        Array(element) => has_collation(element),
        Map(key, value) => has_collation(key) || has_collation(value),
        Struct(fields) => fields.iter().any(|field| has_collation(&field.data_type)),
        _ => false,
    }
}

/// Refuses a collation in a schema or type, as JSON or in SQL, of a `place` that would drop it.
pub(super) fn refuse_collations(schema: &str, place: &str) -> Result<(), Fault> {
    let is_collated = if schema.starts_with('{') {
        schema.contains(COLLATIONS) || schema.contains("\"string collate ")
    } else {
        lake_syntax::parse_schema(schema).is_ok_and(|schema| has_collation(&schema))
    };
    if is_collated {
        Err(unsupported(&format!("a collation in {place}"), "use F.collate() on the strings"))
    } else {
        Ok(())
    }
}

pub(super) fn unreadable(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "spark-data", message)
}

pub(super) fn of_json(json: &Value, zone: &str) -> Option<DataType> {
    if let Some(name) = json.as_str() {
        return named(name, zone);
    }
    let nested = |key: &str| json.get(key).and_then(|kind| of_json(kind, zone));
    let flag = |json: &Value, key: &str| json.get(key).and_then(Value::as_bool).unwrap_or(true);
    match json.get("type")?.as_str()? {
        "struct" => {
            let field = |field: &Value| {
                let name = field.get("name")?.as_str()?;
                Some(Field::new(name, of_json(field.get("type")?, zone)?, flag(field, "nullable")))
            };
            let fields: Option<Vec<Field>> = json.get("fields")?.as_array()?.iter().map(field).collect();
            fields.map(|fields| DataType::Struct(fields.into()))
        }
        "udt" if json.get("class")?.as_str()? == VECTOR_CLASS => Some(DataType::Struct(ml_vector::fields())),
        "array" => Some(DataType::new_list(nested("elementType")?, flag(json, "containsNull"))),
        "map" => {
            let key = Field::new("key", nested("keyType")?, false);
            let value = Field::new("value", nested("valueType")?, flag(json, "valueContainsNull"));
            let entries = Field::new("entries", DataType::Struct(vec![key, value].into()), false);
            Some(DataType::Map(Arc::new(entries), false))
        }
        _ => None,
    }
}

fn named(name: &str, zone: &str) -> Option<DataType> {
    Some(match name {
        "void" | "null" => DataType::Null,
        "boolean" => DataType::Boolean,
        "byte" => DataType::Int8,
        "short" => DataType::Int16,
        "integer" => DataType::Int32,
        "long" => DataType::Int64,
        "float" => DataType::Float32,
        "double" => DataType::Float64,
        "string" => DataType::Utf8,
        "binary" => DataType::Binary,
        "date" => DataType::Date32,
        "timestamp" => DataType::Timestamp(TimeUnit::Microsecond, Some(zone.into())),
        "timestamp_ntz" => DataType::Timestamp(TimeUnit::Microsecond, None),
        "interval" => CALENDAR,
        _ if name.starts_with("interval ") => Units::read(&name.strip_prefix("interval ")?.to_uppercase())?.data_type(),
        _ if name.starts_with("time(") => DataType::Time64(TimeUnit::Nanosecond),
        _ => {
            let (precision, scale) = name.strip_prefix("decimal(")?.strip_suffix(')')?.split_once(',')?;
            DataType::Decimal128(precision.trim().parse().ok()?, scale.trim().parse().ok()?)
        }
    })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    /// As `StructType.json()` writes it.
    const JSON: &str = r#"{"fields":[{"metadata":{},"name":"a","nullable":true,"type":"long"},
        {"metadata":{},"name":"b","nullable":false,"type":"decimal(10,2)"},
        {"metadata":{},"name":"c","nullable":true,"type":{"containsNull":true,"elementType":"string","type":"array"}},
        {"metadata":{},"name":"d","nullable":true,"type":{"keyType":"string","type":"map","valueContainsNull":true,
        "valueType":"timestamp"}}],"type":"struct"}"#;

    #[test]
    fn columns_that_a_client_describes_are_shown_as_spark_shows_them() {
        let columns = described(JSON, "UTC").unwrap();
        let expected = "root\n |-- a: long (nullable = true)\n |-- b: decimal(10,2) (nullable = false)\n \
                        |-- c: array (nullable = true)\n |    |-- element: string (containsNull = true)\n \
                        |-- d: map (nullable = true)\n |    |-- key: string\n |    |-- value: timestamp \
                        (valueContainsNull = true)\n";
        assert_eq!(tree(&columns), expected);
        for text in ["a INT", "{}", r#""long""#, r#"{"type":"struct","fields":[{"name":"a","type":"what"}]}"#] {
            assert_eq!(described(text, "UTC").unwrap_err().code, "spark-data", "{text}");
        }
    }

    #[test]
    fn types_that_spark_lacks_become_wider_ones() {
        for (kind, expected) in [
            (DataType::Utf8View, DataType::Utf8),
            (DataType::UInt64, DataType::Decimal128(20, 0)),
            (DataType::Timestamp(TimeUnit::Nanosecond, None), DataType::Timestamp(TimeUnit::Microsecond, None)),
            (DataType::new_large_list(DataType::UInt8, true), DataType::new_list(DataType::Int16, true)),
        ] {
            assert_eq!(plain(&kind), expected);
        }
        let row = of_row(&described(JSON, "UTC").unwrap());
        let Some(Kind::Struct(row)) = SparkType::decode(row).unwrap().kind else { panic!("no row") };
        assert_eq!(row.fields.iter().map(|field| field.name.as_str()).collect::<Vec<_>>(), ["a", "b", "c", "d"]);
    }
}
