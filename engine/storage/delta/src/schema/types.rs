//! The arrow types of a Delta table's columns. Pure.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use lake_engine_base::batches::plain_value;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::variant_type;
use lake_engine_base::{EngineError, Result};

/// The columns a new table gets for rows of `schema`: text as `Utf8`, instants in microseconds, unsigned numbers in
/// the next wider signed type. Metadata is dropped, and every column may be NULL, as in Spark:
/// that a query happens to give no NULL today is no promise of the table.
///
/// # Errors
/// `invalid-job` (code `delta-type`) naming a column whose type Delta does not have.
pub fn table_schema(schema: &Schema) -> Result<SchemaRef> {
    let mut fields = Vec::with_capacity(schema.fields().len());
    let mut names = BTreeSet::new();
    for field in schema.fields() {
        if !names.insert(field.name().to_ascii_lowercase()) {
            return Err(EngineError::invalid(
                "delta-column",
                format!(
                    "column '{}' appears twice: Delta column names are unique without regard to case",
                    field.name()
                ),
            ));
        }
        fields.push(table_field(field, field.name())?);
    }
    Ok(Arc::new(Schema::new(fields)))
}

fn table_field(field: &Field, path: &str) -> Result<FieldRef> {
    Ok(Arc::new(
        Field::new(field.name(), table_type(field.data_type(), path)?, true).with_metadata(collation_of(field)),
    ))
}

/// The only metadata that is a part of a column's type.
pub(crate) fn collation_of(field: &Field) -> HashMap<String, String> {
    field.metadata().get(COLLATION).map(|name| (COLLATION.to_owned(), name.clone())).into_iter().collect()
}

fn is_stored_as_it_is(kind: &DataType) -> bool {
    kind.is_signed_integer()
        || matches!(kind, DataType::Float32 | DataType::Float64)
        || matches!(kind, DataType::Boolean | DataType::Date32 | DataType::Utf8 | DataType::Binary)
}

fn table_type(kind: &DataType, path: &str) -> Result<DataType> {
    let plain = plain_value(kind);
    Ok(match kind {
        _ if is_stored_as_it_is(&plain) => plain,
        DataType::UInt64 => plain,
        _ if *kind == variant_type() => plain,
        DataType::Timestamp(_, None) => DataType::Timestamp(TimeUnit::Microsecond, None),
        DataType::Timestamp(_, Some(_)) => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        DataType::Decimal32(precision, scale)
        | DataType::Decimal64(precision, scale)
        | DataType::Decimal128(precision, scale)
        | DataType::Decimal256(precision, scale)
            if *precision <= 38 && *scale >= 0 =>
        {
            DataType::Decimal128(*precision, *scale)
        }
        DataType::Dictionary(_, value) => table_type(value, path)?,
        DataType::Struct(children) => {
            check_names(children, path)?;
            let children = children.iter().map(|child| table_field(child, &format!("{path}.{}", child.name())));
            DataType::Struct(children.collect::<Result<Fields>>()?)
        }
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => {
            let kind = table_type(item.data_type(), &format!("{path}.element"))?;
            DataType::List(Arc::new(Field::new("element", kind, true)))
        }
        DataType::Map(entries, _) => map_type(entries, path)?,
        other => {
            return Err(EngineError::invalid(
                "delta-type",
                format!(
                    "column '{path}' has type {}, which a Delta table cannot hold; CAST it to another type",
                    sql_type(other)
                ),
            ));
        }
    })
}

/// JSON may have both `name` and `Name` in its objects.
fn check_names(fields: &Fields, path: &str) -> Result<()> {
    let mut seen = HashMap::new();
    for name in fields.iter().map(|field| field.name()) {
        if let Some(other) = seen.insert(name.to_lowercase(), name) {
            let message = format!(
                "column '{path}' has the fields '{other}' and '{name}', and Delta names are unique without regard to case: \
                 keep the column as text, with to_json or as a string in the schema of its source"
            );
            return Err(EngineError::invalid("delta-column", message));
        }
    }
    Ok(())
}

fn map_type(entries: &Field, path: &str) -> Result<DataType> {
    let DataType::Struct(pair) = entries.data_type() else {
        return Err(EngineError::internal(format!("map column '{path}' has no entries")));
    };
    let [key, value] = pair.as_ref() else {
        return Err(EngineError::internal(format!("map column '{path}' does not have a key and a value")));
    };
    let key = Field::new("key", table_type(key.data_type(), &format!("{path}.key"))?, false);
    let value = Field::new("value", table_type(value.data_type(), &format!("{path}.value"))?, true);
    let entries = Field::new("key_value", DataType::Struct(vec![key, value].into()), false);
    Ok(DataType::Map(Arc::new(entries), false))
}

/// The type a column is read in: text and bytes as views, which the Parquet reader fills without copying.
pub(crate) fn scan_type(kind: &DataType) -> DataType {
    match kind {
        DataType::Utf8 | DataType::LargeUtf8 => DataType::Utf8View,
        DataType::Binary | DataType::LargeBinary => DataType::BinaryView,
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plan_type_has_a_table_type_or_a_clear_refusal() {
        let of = |kind| table_schema(&Schema::new(vec![Field::new("c", kind, true)]));
        let kind = |kind| of(kind).unwrap().field(0).data_type().clone();
        assert_eq!(kind(DataType::Utf8View), DataType::Utf8);
        assert_eq!(kind(DataType::UInt64), DataType::Decimal128(20, 0));
        assert_eq!(
            kind(DataType::Timestamp(TimeUnit::Nanosecond, Some("+01:00".into()))),
            DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()))
        );
        let error = of(DataType::Time64(TimeUnit::Microsecond)).unwrap_err();
        assert_eq!(error.code(), "delta-type");
        assert!(error.to_string().contains("'c'"));
        assert_eq!(of(DataType::Null).unwrap_err().code(), "delta-type");
    }

    #[test]
    fn names_that_differ_only_in_case_are_refused() {
        let fields = vec![Field::new("a", DataType::Int8, true), Field::new("A", DataType::Int8, true)];
        assert_eq!(table_schema(&Schema::new(fields.clone())).unwrap_err().code(), "delta-column");
        let items = DataType::new_list(DataType::Struct(fields.into()), true);
        let error = table_schema(&Schema::new(vec![Field::new("items", items, true)])).unwrap_err();
        assert_eq!(error.code(), "delta-column");
        assert!(error.to_string().contains("'items.element' has the fields 'a' and 'A'"), "{error}");
    }
}
