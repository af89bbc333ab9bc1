//! Rows of job.toml as columns. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, new_null_array};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef, TimeUnit};
use arrow::error::ArrowError;
use arrow::json::ReaderBuilder;
use arrow::json::reader::infer_json_schema_from_iterator;
use lake_engine_base::error::words;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::table_schema;
use lake_job::{ColumnType, InlineRows};
use serde_json::{Map, Value};

/// The code of rows that cannot be those of their table.
const ROWS: &str = "test-rows";

/// The columns that the rows have by their values: of a column with whole numbers and others, the type that holds all.
///
/// # Errors
/// `invalid-job` without any row, and for values that have nothing in common.
pub(super) fn columns(rows: &InlineRows) -> Result<SchemaRef> {
    if rows.columns.is_empty() {
        let message =
            "there is no row, and the job does not say the columns: add a row, or declare the `schema` of the source";
        return Err(EngineError::invalid(ROWS, message));
    }
    let values = rows.rows.iter().map(|row| Ok(Value::Object(row.clone())));
    let found = infer_json_schema_from_iterator(values).map_err(|error| refused(&error))?;
    let field = |name: &String| {
        let kind = match (rows.times.get(name), found.field_with_name(name)) {
            (Some(ColumnType::Date), _) => DataType::Date32,
            (Some(ColumnType::Timestamp), _) => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
            (Some(_), _) => DataType::Timestamp(TimeUnit::Microsecond, None),
            (None, Ok(field)) if *field.data_type() != DataType::Null => field.data_type().clone(),
            (None, _) => DataType::Utf8,
        };
        Field::new(name, kind, true)
    };
    table_schema(&Schema::new(rows.columns.iter().map(field).collect::<Vec<_>>()))
}

/// Known columns and those that only the rows have.
///
/// # Errors
/// As [`columns`].
pub(super) fn with_others(known: &SchemaRef, rows: &InlineRows) -> Result<SchemaRef> {
    if rows.columns.iter().all(|name| find(known, name).is_some()) {
        return Ok(known.clone());
    }
    let own = columns(rows)?;
    let others = own.fields().iter().filter(|field| find(known, field.name()).is_none());
    Ok(Arc::new(Schema::new(known.fields().iter().chain(others).cloned().collect::<Vec<FieldRef>>())))
}

/// The columns of the table with these names, in any case.
///
/// # Errors
/// `invalid-job` naming one that the table does not have.
pub(super) fn named(names: &[String], table: &SchemaRef) -> Result<SchemaRef> {
    let fields = names.iter().map(|name| find(table, name).cloned().ok_or_else(|| missing(name, table)));
    Ok(Arc::new(Schema::new(fields.collect::<Result<Vec<FieldRef>>>()?)))
}

/// The rows in these columns; values that are left out are NULL.
///
/// # Errors
/// `invalid-job` for a column that is not among them, and for a value that its column cannot hold.
pub(super) fn batch(rows: &InlineRows, columns: &SchemaRef) -> Result<RecordBatch> {
    let mut text = String::new();
    for row in &rows.rows {
        let mut object = Map::new();
        for (name, value) in row {
            let field = find(columns, name).ok_or_else(|| missing(name, columns))?;
            if !is_exact(value, field.data_type()) {
                let kind = sql_type(field.data_type());
                return Err(EngineError::invalid(ROWS, format!("column '{name}' is {kind}: it cannot hold {value}")));
            }
            object.insert(field.name().clone(), value.clone());
        }
        text.push_str(&Value::Object(object).to_string());
        text.push('\n');
    }
    let reader = ReaderBuilder::new(columns.clone()).with_batch_size(rows.rows.len() + 1).with_coerce_primitive(true);
    let mut reader = reader.build(text.as_bytes()).map_err(|error| refused(&error))?;
    let read = reader.next().transpose().map_err(|error| refused(&error))?;
    Ok(read.unwrap_or_else(|| RecordBatch::new_empty(columns.clone())))
}

/// Rows of a file in these columns.
///
/// # Errors
/// As [`batch`].
pub(super) fn fitted(rows: &RecordBatch, columns: &SchemaRef) -> Result<RecordBatch> {
    let schema = rows.schema();
    if let Some(other) = schema.fields().iter().find(|field| find(columns, field.name()).is_none()) {
        return Err(missing(other.name(), columns));
    }
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    let column = |field: &FieldRef| -> Result<ArrayRef> {
        let found = schema.fields().iter().position(|other| is_same(other.name(), field.name()));
        match found {
            Some(at) => {
                let cast = cast_with_options(rows.column(at), field.data_type(), &strict);
                cast.map_err(|error| refused(&error).within(format!("column '{}'", field.name())))
            }
            None => Ok(new_null_array(field.data_type(), rows.num_rows())),
        }
    };
    let built = columns.fields().iter().map(column).collect::<Result<Vec<_>>>()?;
    Ok(RecordBatch::try_new(columns.clone(), built)?)
}

fn find<'a>(columns: &'a SchemaRef, name: &str) -> Option<&'a FieldRef> {
    columns.fields().iter().find(|field| is_same(field.name(), name))
}

fn is_same(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

fn missing(name: &str, columns: &SchemaRef) -> EngineError {
    let known: Vec<&str> = columns.fields().iter().map(|field| field.name().as_str()).collect();
    EngineError::invalid(ROWS, format!("there is no column '{name}': expected some of {}", known.join(", ")))
}

fn refused(error: &ArrowError) -> EngineError {
    EngineError::invalid(ROWS, words::of_arrow(error))
}

/// Whether the column holds the number as it is written. Otherwise it would be cut, and then equal to another one.
fn is_exact(value: &Value, kind: &DataType) -> bool {
    let Value::Number(number) = value else { return true };
    match kind {
        kind if kind.is_integer() => number.is_i64(),
        DataType::Decimal128(_, scale) => {
            let text = number.to_string();
            let decimals = text.split_once('.').map_or(0, |(_, decimals)| decimals.trim_end_matches('0').len());
            i8::try_from(decimals).is_ok_and(|decimals| decimals <= *scale)
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::Array;
    use arrow::util::pretty::pretty_format_batches;

    use super::*;

    fn rows(rows: Value, times: &[(&str, ColumnType)]) -> InlineRows {
        let rows: Vec<Map<String, Value>> = serde_json::from_value(rows).unwrap();
        let mut columns: Vec<String> = Vec::new();
        for name in rows.iter().flat_map(Map::keys) {
            if !columns.contains(name) {
                columns.push(name.clone());
            }
        }
        let times = times.iter().map(|(name, kind)| ((*name).to_owned(), *kind)).collect();
        InlineRows { columns, times, rows }
    }

    fn types(columns: &Schema) -> Vec<String> {
        columns.fields().iter().map(|field| format!("{} {}", field.name(), sql_type(field.data_type()))).collect()
    }

    #[test]
    fn types_come_from_all_values_of_a_column() {
        let given = serde_json::json!([
            { "a": 1, "b": "x", "c": true, "d": "2026-01-31", "e": { "f": 1 } },
            { "a": 1.5, "b": 2, "g": ["x"], "t": "2026-01-31T08:00:00Z" },
        ]);
        let given = rows(given, &[("d", ColumnType::Date), ("t", ColumnType::Timestamp)]);
        let columns = columns(&given).unwrap();
        let expected =
            ["a double", "b string", "c boolean", "d date", "e struct<f bigint>", "g array<string>", "t timestamp"];
        assert_eq!(types(&columns), expected);
        let text = pretty_format_batches(&[batch(&given, &columns).unwrap()]).unwrap().to_string();
        let last = text.lines().nth(4).unwrap();
        for value in ["1.5", "| 2 ", "[x]", "2026-01-31T08:00:00Z"] {
            assert!(last.contains(value), "no {value} in\n{text}");
        }
        assert_eq!(super::columns(&rows(serde_json::json!([]), &[])).unwrap_err().code(), ROWS);
    }

    #[test]
    fn values_are_those_of_known_columns_or_refused() {
        let known = Schema::new(vec![
            Field::new("Id", DataType::Int32, true),
            Field::new("price", DataType::Decimal128(10, 2), true),
            Field::new("day", DataType::Date32, true),
        ]);
        let known: SchemaRef = Arc::new(known);
        let given = rows(serde_json::json!([{ "id": 1, "price": 12.5 }, { "day": "2026-01-31", "price": "7" }]), &[]);
        let found = batch(&given, &known).unwrap();
        assert_eq!((found.num_rows(), found.column(0).null_count(), found.column(2).null_count()), (2, 1, 1));
        let text = pretty_format_batches(&[found]).unwrap().to_string();
        assert!(text.contains("12.50") && text.contains("7.00") && text.contains("2026-01-31"), "{text}");
        for (row, words) in [
            (serde_json::json!({ "id": 1.5 }), "column 'id' is int: it cannot hold 1.5"),
            (serde_json::json!({ "price": 0.125 }), "column 'price' is decimal(10,2): it cannot hold 0.125"),
            (serde_json::json!({ "id": "x" }), "\"x\""),
            (serde_json::json!({ "prise": 1 }), "no column 'prise': expected some of Id, price, day"),
        ] {
            let error = batch(&rows(Value::Array(vec![row]), &[]), &known).unwrap_err();
            assert!(error.code() == ROWS && error.to_string().contains(words), "{error}");
        }
    }

    #[test]
    fn rows_of_a_file_are_cast_to_known_columns() {
        let given = rows(serde_json::json!([{ "ID": 1, "day": "2026-01-31" }]), &[]);
        let found = batch(&given, &columns(&given).unwrap()).unwrap();
        let known = |name: &str| -> SchemaRef {
            let fields = vec![
                Field::new("id", DataType::Int16, true),
                Field::new("none", DataType::Utf8, true),
                Field::new(name, DataType::Date32, true),
            ];
            Arc::new(Schema::new(fields))
        };
        let fitted_rows = fitted(&found, &known("day")).unwrap();
        assert_eq!(types(&fitted_rows.schema()), ["id smallint", "none string", "day date"]);
        assert!(fitted(&found, &known("other")).unwrap_err().to_string().contains("no column 'day'"));
    }
}
