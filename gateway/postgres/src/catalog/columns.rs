//! Relations out of the columns that are known. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int32Array, RecordBatch, StringArray, new_null_array};
use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::datasource::{MemTable, TableProvider};
use datafusion::error::Result;
use datafusion_pg_catalog::pg_catalog::oid_field::{kind, oid_field};

/// A relation with these columns, as many rows as they have, and the rest of its columns. `definition` has all of them as
/// `name:type`, with the types of `pg_type`, and as `name:type=value` where each row has the same value. What is neither given nor
/// has a value is null; in relations of `pg_catalog`, whose numbers, flags and letters are never null, it is 0, false and an
/// empty text.
pub(super) fn relation(
    definition: &str,
    is_of_pg_catalog: bool,
    given: Vec<(&str, ArrayRef)>,
) -> Result<Arc<dyn TableProvider>> {
    let batch = batch(definition, is_of_pg_catalog, &given)?;
    Ok(Arc::new(MemTable::try_new(batch.schema(), vec![vec![batch]])?))
}

fn batch(definition: &str, is_of_pg_catalog: bool, given: &[(&str, ArrayRef)]) -> Result<RecordBatch> {
    let rows = given.first().map_or(0, |(_, values)| values.len());
    let (mut fields, mut columns) = (Vec::new(), Vec::new());
    for (name, kind) in definition.split_whitespace().filter_map(|column| column.split_once(':')) {
        let (type_name, value) = match kind.split_once('=') {
            Some((type_name, value)) => (type_name, Some(value)),
            None => (kind, empty(kind).filter(|_| is_of_pg_catalog)),
        };
        let field = field(name, type_name);
        let column = given.iter().find(|(given, _)| *given == name).map(|(_, values)| values.clone());
        columns.push(match (column, value) {
            (Some(column), _) => column,
            (None, Some(value)) => ScalarValue::from(value).cast_to(field.data_type())?.to_array_of_size(rows)?,
            (None, None) => new_null_array(field.data_type(), rows),
        });
        fields.push(field);
    }
    Ok(RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)?)
}

fn field(name: &str, type_name: &str) -> Field {
    let list = |item| DataType::new_list(item, true);
    let data_type = match type_name {
        "oid" => return oid_field(name, kind::OID, true),
        "int2" => DataType::Int16,
        "int4" | "xid" => DataType::Int32,
        "int8" => DataType::Int64,
        "float4" => DataType::Float32,
        "bool" => DataType::Boolean,
        "timestamptz" => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        "_int2" => list(DataType::Int16),
        "_oid" => list(DataType::Int32),
        "_text" | "_aclitem" => list(DataType::Utf8),
        _ => DataType::Utf8,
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

#[cfg(test)]
mod tests {
    use arrow::array::AsArray as _;
    use arrow::datatypes::Int32Type;

    use super::*;

    #[test]
    fn columns_that_are_not_given_have_their_value_or_are_empty_or_null() {
        let definition = "oid:oid=7 relname:name relhasindex:bool relkind:char relacl:_aclitem";
        let nulls = |is_of_pg_catalog| {
            let batch = batch(definition, is_of_pg_catalog, &[("relname", texts(["a", "b"]))]).unwrap();
            assert_eq!(batch.column(0).as_primitive::<Int32Type>().values().to_vec(), [7, 7]);
            batch.columns().iter().map(|column| column.null_count()).collect::<Vec<_>>()
        };
        assert_eq!(nulls(true), [0, 0, 0, 0, 2]);
        assert_eq!(nulls(false), [0, 0, 2, 2, 2]);
    }
}
