//! `from_csv`, `to_csv` and `schema_of_csv`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, StructArray, new_null_array};
use arrow::datatypes::{DataType, Field};
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::sql_type::sql_type;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::ddl;
use super::formats::{call_error, call_options, report_malformed};
use super::function::{function, gives};
use super::json::{gives_schema, takes_schema};
use super::records::scalars::ScalarParser;
use super::records::{CsvSyntax, CsvValues, CsvWriter, FieldBuffer, Options, TimeWriter, csv_values};

/// As in Spark, all three functions take the same options, and `header` means nothing to a single record.
const OPTIONS: &str = "columnNameOfCorruptRecord dateFormat delimiter emptyValue escape escapeQuotes header \
                       ignoreLeadingWhiteSpace ignoreTrailingWhiteSpace mode nanValue negativeInf nullValue positiveInf \
                       preferDate quote quoteAll sep timestampFormat";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("from_csv", takes_schema, gives_schema, from_csv),
        function("to_csv", takes(1, &[Kind::Any, Kind::Any]), gives(DataType::Utf8), to_csv),
        function("schema_of_csv", takes(1, &[Kind::Text, Kind::Any]), gives(DataType::Utf8), schema_of_csv),
    ]
}

/// What a type does not hold is NULL, and so is a field that a line does not have.
fn from_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.gives() else {
        return exec_err!("the schema of from_csv has columns, as in 'a INT, b STRING'");
    };
    let options = csv_options(call, 2)?;
    let syntax = CsvSyntax::new(&options)?;
    let lines = call.texts(0)?;
    let mut buffer = FieldBuffer::default();
    let mut records = Vec::with_capacity(call.rows);
    for row in 0..call.rows {
        let first = buffer.ranges.len();
        syntax.fields(lines.get(row).unwrap_or_default().as_bytes(), &mut buffer);
        records.push(first..buffer.ranges.len());
    }
    let scalars = ScalarParser::new(&options)?;
    let values = CsvValues::new(&options);
    let mut columns = Vec::with_capacity(fields.len());
    let mut malformed = Vec::new();
    let mut width = 0;
    for field in fields {
        if field.name() == options.corrupt_column() {
            columns.push(new_null_array(field.data_type(), call.rows));
            continue;
        }
        let cells = records.iter().map(|record| values.value(buffer.get(record.clone().nth(width)?)?.into()));
        columns.push(scalars.column(field.data_type(), cells, &mut malformed).map_err(call_error)?);
        width += 1;
    }
    malformed.extend(records.iter().enumerate().filter(|(_, record)| record.len() != width).map(|(row, _)| row));
    let nulls = (0..call.rows).map(|row| lines.get(row).is_some()).collect();
    let rows: ArrayRef = Arc::new(StructArray::try_new_with_length(fields.clone(), columns, Some(nulls), call.rows)?);
    report_malformed(call, &options, &rows, malformed)
}

fn schema_of_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let options = csv_options(call, 1)?;
    let syntax = CsvSyntax::new(&options)?;
    let scalars = ScalarParser::new(&options)?;
    let values = CsvValues::new(&options);
    let prefers_date = options.flag("preferDate", true)?;
    let lines = call.texts(0)?;
    call.write_texts(|row, schema| {
        let Some(line) = lines.get(row) else { return Ok(None) };
        let mut buffer = FieldBuffer::default();
        syntax.fields(line.as_bytes(), &mut buffer);
        let infer = |index| Some(scalars.infer(&values.value(buffer.get(index)?.into())?, prefers_date));
        let field = |index| Field::new(format!("_c{index}"), infer(index).unwrap_or(DataType::Utf8), true);
        schema.push_str(&ddl::write(&DataType::Struct((0..buffer.ranges.len()).map(field).collect())));
        Ok(Some(()))
    })
}

/// A record that would be an empty line is NULL.
fn to_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let rows = call.array(0)?;
    let Some(rows) = rows.as_struct_opt() else {
        return exec_err!("to_csv takes a struct, not {}", sql_type(rows.data_type()));
    };
    let options = csv_options(call, 1)?;
    let times = TimeWriter::new(&options)?;
    let writer = CsvWriter::new(&options)?;
    let columns = rows.columns().iter().map(|column| csv_values(column, &times)).collect::<Result<Vec<_>>>()?;
    call.write_texts(|row, line| {
        let start = line.len();
        if rows.is_valid(row) {
            writer.write_fields(columns.iter().map(|column| column.is_valid(row).then(|| column.value(row))), line);
        }
        Ok((line.len() > start).then_some(()))
    })
}

/// Readers refuse a separator with an unknown escape. Calls take it as it is written, because docs/compatibility.md
/// keeps it accepted.
fn csv_options(call: &Call<'_>, index: usize) -> Result<Options> {
    let mut options = call_options(call, index, OPTIONS)?;
    if let (Err(_), Some(separator)) = (options.delimiter(), options.get("sep").or(options.get("delimiter"))) {
        if separator.is_empty() {
            return exec_err!("the separator of CSV is empty");
        }
        let escaped = separator.replace('\\', "\\\\");
        options.set("sep", &escaped);
    }
    Ok(options)
}

pub(super) fn double(text: &str) -> Option<f64> {
    match text.trim() {
        "NaN" => Some(f64::NAN),
        "Inf" | "Infinity" => Some(f64::INFINITY),
        "-Inf" | "-Infinity" => Some(f64::NEG_INFINITY),
        // Rust knows more names, as `nan`.
        number => number.parse().ok().filter(|_| number.ends_with(|last: char| !last.is_alphabetic())),
    }
}
