//! Rows as the lines that files expect. Pure.

use anyhow::Result;
use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use serde_json::Value;

const SEPARATOR: &str = " | ";
const NULL: &str = "NULL";
const FORMAT: FormatOptions<'static> = FormatOptions::new()
    .with_null(NULL)
    .with_timestamp_tz_format(Some("%Y-%m-%d %H:%M:%S%.f"))
    .with_timestamp_format(Some("%Y-%m-%d %H:%M:%S%.f (ntz)"));

pub(crate) fn header(schema: &Schema) -> String {
    schema.fields().iter().map(|field| quote(field.name().clone())).collect::<Vec<_>>().join(SEPARATOR)
}

pub(crate) fn lines(batch: &RecordBatch) -> Result<Vec<String>> {
    let mut rows = vec![Vec::new(); batch.num_rows()];
    for column in batch.columns() {
        let (formatter, nulls) = (ArrayFormatter::try_new(column, &FORMAT)?, column.logical_nulls());
        for (index, row) in rows.iter_mut().enumerate() {
            let is_null = nulls.as_ref().is_some_and(|nulls| nulls.is_null(index));
            row.push(if is_null { NULL.to_owned() } else { quote(formatter.value(index).try_to_string()?) });
        }
    }
    Ok(rows.iter().map(|row| row.join(SEPARATOR)).collect())
}

/// The values of a line for a reader of the manual: without quotes and marks of types.
pub(crate) fn plain_values(line: &str) -> Vec<String> {
    let unquote = |value: &str| serde_json::from_str(value).unwrap_or_else(|_| value.replace(" (ntz)", ""));
    line.split(SEPARATOR).map(unquote).collect()
}

/// Writes a value as a string of JSON if it could be mistaken for another one.
fn quote(value: String) -> String {
    let is_ambiguous = value.is_empty()
        || value == NULL
        || value.trim() != value
        || value.starts_with('"')
        || value.contains(char::is_control)
        || value.split(' ').any(|word| word == "|");
    if is_ambiguous { Value::String(value).to_string().replace('|', r"\u007c") } else { value }
}
