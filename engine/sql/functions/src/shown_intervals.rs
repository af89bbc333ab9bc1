//! The intervals in the rows of an answer, in the forms that people read. Pure.

use std::sync::Arc;

use arrow::array::{Array as _, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use lake_engine_base::Result;

use crate::converted::convert_intervals;
use crate::interval_units::{CALENDAR, is_qualified};

/// Rows whose intervals are strings, as Spark shows them, with their columns.
///
/// # Errors
/// `internal` when the rows have other columns.
pub fn show_intervals(columns: &SchemaRef, batches: &[RecordBatch]) -> Result<(SchemaRef, Vec<RecordBatch>)> {
    let show = |batch: &RecordBatch| convert_columns(columns, batch, &DataType::Utf8, |_| true);
    let shown = show(&RecordBatch::new_empty(columns.clone()))?.schema();
    Ok((shown, batches.iter().map(show).collect::<Result<_>>()?))
}

/// Rows whose intervals Arrow writes as `14 mons` or `1 days`. A difference of timestamps stays `PT86400S`.
///
/// # Errors
/// As [`show_intervals`].
pub fn with_calendar_intervals(columns: &Schema, batch: &RecordBatch) -> Result<RecordBatch> {
    if !columns.fields().iter().any(|column| is_qualified(column)) {
        return Ok(batch.clone());
    }
    convert_columns(columns, batch, &CALENDAR, is_qualified)
}

fn convert_columns(
    columns: &Schema,
    batch: &RecordBatch,
    to: &DataType,
    is_chosen: fn(&Field) -> bool,
) -> Result<RecordBatch> {
    let (mut fields, mut arrays) = (Vec::new(), batch.columns().to_vec());
    for (field, values) in columns.fields().iter().zip(&mut arrays) {
        if is_chosen(field) {
            *values = convert_intervals(values, field, to)?;
        }
        fields.push(Field::clone(field).with_data_type(values.data_type().clone()).with_nullable(true));
    }
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), arrays, &options)?)
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, AsArray, IntervalYearMonthArray};

    use super::*;
    use crate::interval_units::Units;

    #[test]
    fn intervals_of_a_column_are_shown_with_its_units() {
        let units = Units::read("YEAR").unwrap().metadata();
        let years: ArrayRef = Arc::new(IntervalYearMonthArray::from(vec![36]));
        let field = |name: &str| Field::new(name, years.data_type().clone(), true);
        let columns = Arc::new(Schema::new(vec![units.add_to_field(field("a")), field("b")]));
        let batch = RecordBatch::try_new(columns.clone(), vec![years.clone(), years.clone()]).unwrap();
        let (shown, rows) = show_intervals(&columns, &[batch]).unwrap();
        assert_eq!(shown.field(0).data_type(), &DataType::Utf8);
        let texts: Vec<&str> = rows[0].columns().iter().map(|column| column.as_string::<i32>().value(0)).collect();
        assert_eq!(texts, ["INTERVAL '3' YEAR", "INTERVAL '3-0' YEAR TO MONTH"]);
    }
}
