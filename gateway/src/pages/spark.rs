//! Answers and errors of statements in Spark's SQL, as pages show them. Pure.

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::EngineError;
use lake_engine_base::sql_type::sql_type;
use lake_gateway_base::problem::Problem;
use lake_proto::Fault;
use lake_web::pages::gateway::Column;

const TIMESTAMP: Option<&str> = Some("%Y-%m-%d %H:%M:%S%.f");
const FORMAT: FormatOptions<'static> =
    FormatOptions::new().with_null("NULL").with_timestamp_format(TIMESTAMP).with_timestamp_tz_format(TIMESTAMP);

pub(super) fn columns(schema: &Schema) -> Vec<Column> {
    let column = |field: &FieldRef| Column {
        name: field.name().clone(),
        data_type: sql_type(field.data_type()),
        is_number: field.data_type().is_numeric(),
    };
    schema.fields().iter().map(column).collect()
}

pub(super) fn lines(batch: &RecordBatch) -> Result<Vec<Vec<Option<String>>>, Problem> {
    let unreadable = |error| Problem::from(EngineError::internal(format!("a value cannot be shown: {error}")));
    let mut lines = vec![Vec::with_capacity(batch.num_columns()); batch.num_rows()];
    for column in batch.columns() {
        let (values, nulls) = (ArrayFormatter::try_new(column, &FORMAT).map_err(unreadable)?, column.logical_nulls());
        for (row, line) in lines.iter_mut().enumerate() {
            let is_valid = nulls.as_ref().is_none_or(|nulls| nulls.is_valid(row));
            line.push(is_valid.then(|| values.value(row).try_to_string()).transpose().map_err(unreadable)?);
        }
    }
    Ok(lines)
}

/// The failure of `text`, with the place at the start of its message as the number of a character. So many stand `before` it.
pub(super) fn located(fault: Fault, text: &str, before: usize) -> Problem {
    let Some(((line, column), rest)) = lake_engine_warehouse::place(&fault.message) else { return fault.into() };
    let (line, column) = (line as usize, column as usize);
    let above: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(|line| line.chars().count()).sum();
    let message = rest.to_owned();
    Problem { place: Some(before + above + column), ..Fault { message, ..fault }.into() }
}
