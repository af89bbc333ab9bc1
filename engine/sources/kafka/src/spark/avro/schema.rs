//! Avro's schemas and Spark's types, by "Supported types for Avro -> Spark SQL conversion" of its guide. Pure.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, ListArray, MapArray, StructArray, new_null_array};
use arrow::compute::{cast, cast_with_options};
use arrow::datatypes::{DataType, Field, FieldRef, TimeUnit};
use datafusion::common::{plan_datafusion_err, plan_err};
use datafusion::error::Result;
use lake_engine_base::batches::plain;
use lake_engine_base::sql_type::sql_type;
use serde_json::{Value, json};

/// Spark reads all others as the types below them.
const LOGICAL_TYPES: [&str; 6] =
    ["date", "decimal", "timestamp-millis", "timestamp-micros", "local-timestamp-millis", "local-timestamp-micros"];

/// A record around any schema, because arrow-avro takes only records. Its bytes are those of its field.
pub(super) fn wrap(mut schema: Value) -> String {
    drop_unknown_logical_types(&mut schema);
    json!({"type": "record", "name": "lake_top_level", "fields": [{"name": "value", "type": schema}]}).to_string()
}

pub(super) fn parse(text: &str) -> Result<Value> {
    serde_json::from_str(text).map_err(|error| plan_datafusion_err!("the Avro schema is no JSON: {error}"))
}

/// What Spark has for a type that arrow-avro reads.
pub(super) fn spark_type(read: &DataType) -> Result<DataType> {
    let field = |field: &FieldRef, is_nullable| -> Result<FieldRef> {
        Ok(Arc::new(Field::new(field.name(), spark_type(field.data_type())?, is_nullable)))
    };
    Ok(match read {
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(|one| field(one, true)).collect::<Result<_>>()?),
        DataType::List(item) => DataType::List(field(item, true)?),
        DataType::Map(entries, _) => {
            let DataType::Struct(pair) = entries.data_type() else { return plan_err!("a map has no entries") };
            let pair = pair.iter().enumerate().map(|(at, one)| field(one, at > 0)).collect::<Result<_>>()?;
            DataType::Map(Arc::new(Field::new(entries.name(), DataType::Struct(pair), false)), false)
        }
        DataType::Timestamp(_, zone) => DataType::Timestamp(TimeUnit::Microsecond, zone.as_ref().map(|_| "UTC".into())),
        DataType::Union(..) => {
            return plan_err!("a union of several Avro types is not supported: only one type with null is");
        }
        DataType::Decimal256(..) => {
            return plan_err!("an Avro decimal has more than 38 digits: remove its logicalType");
        }
        other => plain(other),
    })
}

/// The values in the type that arrow-avro writes, with fields by their names. Nothing is lost or parsed on the way.
pub(super) fn conform(values: &ArrayRef, wanted: &DataType) -> Result<ArrayRef> {
    let values = cast(values, &plain(values.data_type()))?;
    Ok(match (values.data_type(), wanted) {
        (DataType::Struct(given), DataType::Struct(fields)) => {
            if let Some(extra) = given.iter().find(|field| fields.find(field.name()).is_none()) {
                return plan_err!("the Avro schema has no field '{}': add it, or leave it out", extra.name());
            }
            let rows = values.as_struct();
            let column = |field: &FieldRef| match rows.column_by_name(field.name()) {
                Some(column) => conform(column, field.data_type()),
                None => Ok(new_null_array(field.data_type(), rows.len())),
            };
            let columns = fields.iter().map(column).collect::<Result<_>>()?;
            Arc::new(StructArray::try_new_with_length(fields.clone(), columns, rows.nulls().cloned(), rows.len())?)
        }
        (DataType::List(_), DataType::List(item)) => {
            let (_, offsets, items, nulls) = values.as_list::<i32>().clone().into_parts();
            Arc::new(ListArray::try_new(item.clone(), offsets, conform(&items, item.data_type())?, nulls)?)
        }
        (DataType::Map(..), DataType::Map(entry, _)) => {
            let (_, offsets, pairs, nulls, _) = values.as_map().clone().into_parts();
            let DataType::Struct(fields) = entry.data_type() else { return plan_err!("a map has no entries") };
            let sides = pairs.columns().iter().zip(fields).map(|(side, field)| conform(side, field.data_type()));
            let pairs = StructArray::try_new(fields.clone(), sides.collect::<Result<_>>()?, None)?;
            Arc::new(MapArray::try_new(entry.clone(), offsets, pairs, nulls, false)?)
        }
        (_, DataType::Dictionary(..)) => return plan_err!("to_avro writes no enum: write its position as an int"),
        (DataType::Null, _) => new_null_array(wanted, values.len()),
        (DataType::Int8 | DataType::Int16, DataType::Int32) => cast(&values, wanted)?,
        (DataType::Timestamp(_, one), DataType::Timestamp(_, other)) if one.is_some() == other.is_some() => {
            cast(&values, wanted)?
        }
        (given, _) if *given == plain(wanted) => cast_with_options(&values, wanted, &super::strict())?,
        (given, _) => {
            return plan_err!("the Avro schema has {} for {}: cast the value", sql_type(wanted), sql_type(given));
        }
    })
}

fn drop_unknown_logical_types(schema: &mut Value) {
    match schema {
        Value::Object(members) => {
            members.retain(|key, value| {
                key != "logicalType" || value.as_str().is_some_and(|name| LOGICAL_TYPES.contains(&name))
            });
            members
                .iter_mut()
                .filter(|(key, _)| *key != "default")
                .for_each(|(_, value)| drop_unknown_logical_types(value));
        }
        Value::Array(items) => items.iter_mut().for_each(drop_unknown_logical_types),
        _ => {}
    }
}
