//! Relations out of the columns that are known. Pure.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, BooleanArray, Int32Array, RecordBatch, StringArray, TimestampMicrosecondArray, new_null_array,
};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::ScalarValue;
use datafusion::datasource::{MemTable, TableProvider};
use datafusion::error::Result;
use datafusion_pg_catalog::pg_catalog::oid_field::{kind, oid_field};
use lake_engine_pg_functions::arrow_type;
use lake_pg_values::Type;

/// A relation with the given columns, as many rows as they have, and the rest of its columns. `definition` has all of them as
/// `name:type`, with the types of `pg_type`, and as `name:type=value` where each row has the same value. What is neither given nor
/// has a value is null.
pub(super) fn view(definition: &str, given: &[(&str, ArrayRef)]) -> Result<RecordBatch> {
    batch(definition, given, |_| None)
}

/// The same for a relation whose numbers, flags and letters are never null, but 0, false and an empty string.
pub(super) fn table(definition: &str, given: &[(&str, ArrayRef)]) -> Result<RecordBatch> {
    batch(definition, given, empty)
}

pub(super) fn provider(rows: RecordBatch) -> Result<Arc<dyn TableProvider>> {
    Ok(Arc::new(MemTable::try_new(rows.schema(), vec![vec![rows]])?))
}

/// The rows with the column `tableoid`, by which psql looks for comments. PostgreSQL hides it from `*`.
pub(super) fn with_table_id(rows: &RecordBatch, id: i32) -> Result<RecordBatch> {
    let fields = rows.schema_ref().fields().iter().cloned().chain([Arc::new(field("tableoid", "oid"))]);
    let ids: ArrayRef = Arc::new(Int32Array::from_value(id, rows.num_rows()));
    let columns = rows.columns().iter().cloned().chain([ids]).collect();
    Ok(RecordBatch::try_new(Arc::new(Schema::new(fields.collect::<Vec<_>>())), columns)?)
}

fn batch(
    definition: &str,
    given: &[(&str, ArrayRef)],
    default: fn(&str) -> Option<&'static str>,
) -> Result<RecordBatch> {
    let rows = given.first().map_or(0, |(_, values)| values.len());
    let (mut fields, mut columns) = (Vec::new(), Vec::new());
    for (name, kind) in definition.split_whitespace().filter_map(|column| column.split_once(':')) {
        let (type_name, value) = match kind.split_once('=') {
            Some((type_name, value)) => (type_name, Some(value)),
            None => (kind, default(kind)),
        };
        let field = field(name, type_name);
        let column = given.iter().find(|(given, _)| *given == name).map(|(_, values)| values.clone());
        columns.push(match (column, value) {
            (Some(column), _) => cast(&column, field.data_type())?,
            (None, Some(value)) => ScalarValue::from(value).cast_to(field.data_type())?.to_array_of_size(rows)?,
            (None, None) => new_null_array(field.data_type(), rows),
        });
        fields.push(field);
    }
    Ok(RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)?)
}

fn field(name: &str, type_name: &str) -> Field {
    let data_type = match (type_name, Type::from_name(type_name)) {
        ("oid", _) => return oid_field(name, kind::OID, true),
        ("xid", _) => DataType::Int32,
        ("int2vector", _) => arrow_type(&Type::Int2.array()),
        ("oidvector", _) => arrow_type(&Type::Int4.array()),
        ("_aclitem" | "anyarray", _) => arrow_type(&Type::Text.array()),
        (_, None | Some(Type::Text)) => DataType::Utf8,
        (_, Some(known)) => arrow_type(&known),
    };
    Field::new(name, data_type, true)
}

/// What a column of `pg_catalog` has instead of null.
fn empty(type_name: &str) -> Option<&'static str> {
    match type_name {
        "oid" | "int2" | "int4" | "xid" | "float4" => Some("0"),
        "bool" => Some("false"),
        "char" => Some(""),
        _ => None,
    }
}

/// The same text in each row.
pub(super) fn same(text: &str, rows: usize) -> ArrayRef {
    Arc::new(StringArray::from(vec![text; rows]))
}

pub(super) fn texts<T: AsRef<str>>(values: impl IntoIterator<Item = T>) -> ArrayRef {
    Arc::new(StringArray::from_iter_values(values))
}

pub(super) fn maybe_texts<T: AsRef<str>>(values: impl IntoIterator<Item = Option<T>>) -> ArrayRef {
    Arc::new(values.into_iter().collect::<StringArray>())
}

pub(super) fn numbers(values: impl IntoIterator<Item = i32>) -> ArrayRef {
    Arc::new(Int32Array::from_iter_values(values))
}

pub(super) fn maybe_numbers(values: impl IntoIterator<Item = Option<i32>>) -> ArrayRef {
    Arc::new(values.into_iter().collect::<Int32Array>())
}

pub(super) fn flags(values: impl IntoIterator<Item = bool>) -> ArrayRef {
    Arc::new(values.into_iter().map(Some).collect::<BooleanArray>())
}

/// Of microseconds since 1970.
pub(super) fn timestamps(values: impl IntoIterator<Item = Option<i64>>) -> ArrayRef {
    Arc::new(values.into_iter().collect::<TimestampMicrosecondArray>().with_timezone("UTC"))
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray as _;
    use arrow::datatypes::Int32Type;

    use super::*;

    #[test]
    fn columns_that_are_not_given_have_their_value_or_are_empty_or_null() {
        let definition = "oid:oid=7 relname:name relhasindex:bool relkind:char relacl:_aclitem";
        let given = [("relname", texts(["a", "b"]))];
        let nulls = |batch: RecordBatch| {
            assert_eq!(batch.column(0).as_primitive::<Int32Type>().values().to_vec(), [7, 7]);
            batch.columns().iter().map(|column| column.null_count()).collect::<Vec<_>>()
        };
        assert_eq!(nulls(table(definition, &given).unwrap()), [0, 0, 0, 0, 2]);
        assert_eq!(nulls(view(definition, &given).unwrap()), [0, 0, 2, 2, 2]);
    }
}
