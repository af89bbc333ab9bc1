//! Batches as rows on the wire. Pure.

use arrow::array::{Array as _, ArrayRef, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use bytes::{BufMut, BytesMut};
use lake_engine_base::EngineError;
use lake_gateway_base::problem::Problem;
use lake_pg_values::Zone;
use lake_pg_values::binary::NULL_LENGTH;
use pgwire::api::portal::Format;
use pgwire::api::results::{FieldFormat, FieldInfo};
use pgwire::messages::data::DataRow;

use super::cells::{Cells, sized};
use super::kinds;

pub(crate) const TABLE_ID: &str = "lake.postgres.table_id";
pub(crate) const COLUMN_NUMBER: &str = "lake.postgres.column_number";

/// What rows are cut off of: as large as what is sent at once.
const BUFFER_BYTES: usize = 16 << 10;

/// The formats that a client wishes, one for each column or parameter.
///
/// # Errors
/// When it names another number of them.
pub(crate) fn formats(wished: &Format, columns: usize) -> Result<Vec<FieldFormat>, Problem> {
    match wished {
        Format::UnifiedText => Ok(vec![FieldFormat::Text; columns]),
        Format::UnifiedBinary => Ok(vec![FieldFormat::Binary; columns]),
        Format::Individual(codes) if codes.len() == columns => {
            Ok(codes.iter().copied().map(FieldFormat::from).collect())
        }
        Format::Individual(codes) => {
            Err(Problem::new("08P01", format!("bind message has {} formats for {columns} values", codes.len())))
        }
    }
}

/// The columns of an answer as clients read them.
pub(crate) fn fields(columns: &Schema, formats: &[FieldFormat]) -> Vec<FieldInfo> {
    let field = columns.fields().iter().zip(formats).map(|(field, format)| {
        let kind = kinds::of_field(field);
        let size = kinds::layout(&kind.wire).size;
        let origin = |key: &str| field.metadata().get(key).map(String::as_str).unwrap_or_default();
        FieldInfo::new(
            field.name().clone(),
            origin(TABLE_ID).parse().ok(),
            origin(COLUMN_NUMBER).parse().ok(),
            kind.wire,
            *format,
        )
        .with_type_size(size)
        .with_type_modifier(kind.modifier)
    });
    field.collect()
}

/// The rows of a batch, each written when it is asked for.
#[derive(Debug)]
pub(crate) struct Rows {
    columns: Vec<(Cells, FieldFormat)>,
    next: usize,
    end: usize,
    zone: Zone,
    buffer: BytesMut,
}

impl Rows {
    /// Rows with the columns and formats that were announced to the client.
    ///
    /// # Errors
    /// As [`Cells::of`].
    pub(crate) fn of(
        batch: &RecordBatch,
        announced: &Schema,
        formats: &[FieldFormat],
        zone: Zone,
    ) -> Result<Self, Problem> {
        let columns = batch.columns().iter().zip(announced.fields()).zip(formats);
        let columns = columns.map(|((column, field), format)| Ok((cells(column, field)?, *format)));
        let columns = columns.collect::<Result<_, Problem>>()?;
        Ok(Self { columns, next: 0, end: batch.num_rows(), zone, buffer: BytesMut::with_capacity(BUFFER_BYTES) })
    }

    fn row(&mut self, row: usize) -> Result<DataRow, Problem> {
        for (cells, format) in &self.columns {
            match format {
                FieldFormat::Text if cells.is_null(row) => self.buffer.put_i32(NULL_LENGTH),
                FieldFormat::Text => sized(&mut self.buffer, |out| cells.text(row, &self.zone, out))?,
                FieldFormat::Binary => cells.sized_binary(row, &self.zone, &mut self.buffer)?,
            }
        }
        let columns = i16::try_from(self.columns.len()).map_err(|_| {
            Problem::new(
                "54011",
                format!("an answer has {} columns: expected at most {}", self.columns.len(), i16::MAX),
            )
        })?;
        Ok(DataRow::new(self.buffer.split(), columns))
    }
}

/// A column with the type that clients know. It can have another one where a parameter decides it.
fn cells(column: &ArrayRef, field: &Field) -> Result<Cells, Problem> {
    let announced = field.data_type();
    let wanted = kinds::of(announced);
    let is_array =
        matches!(column.data_type(), DataType::List(_)) && kinds::multidimensional(column.data_type()) == wanted.wire;
    if is_array || kinds::of(column.data_type()).wire == wanted.wire {
        return Ok(Cells::of(column)?.declared(kinds::of_field(field).wire));
    }
    let arrow = if *announced == DataType::Null { &DataType::Utf8 } else { &wanted.arrow };
    let shown = cast(column, arrow).map_err(|error| Problem::from(EngineError::from(error)))?;
    let is_same = || cast(&shown, column.data_type()).is_ok_and(|back| back.to_data() == column.to_data());
    if announced.is_integer() && column.data_type().is_numeric() && !is_same() {
        let message = format!("a parameter makes a value that is no {}, the type of its column", wanted.wire.name());
        return Err(Problem::new("22003", message).with_hint("cast the parameter, as in $1::numeric(18, 6)"));
    }
    Cells::of(&shown)
}

impl Iterator for Rows {
    type Item = Result<DataRow, Problem>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.next;
        self.next += 1;
        (row < self.end).then(|| self.row(row))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Float64Array, Int64Array, StringArray};
    use arrow::datatypes::Field;

    use super::*;

    fn batch() -> RecordBatch {
        let id: ArrayRef = Arc::new(Int64Array::from(vec![1, 2]));
        let name: ArrayRef = Arc::new(StringArray::from(vec![Some("ab"), None]));
        RecordBatch::try_from_iter([("id", id), ("name", name)]).unwrap()
    }

    #[test]
    fn each_value_stands_behind_its_length() {
        let formats = [FieldFormat::Binary, FieldFormat::Text];
        let rows = Rows::of(&batch(), &batch().schema(), &formats, Zone::default()).unwrap();
        let rows: Vec<_> = rows.map(Result::unwrap).collect();
        let data: Vec<&[u8]> = rows.iter().map(|row| &row.data[..]).collect();
        assert_eq!(
            data,
            [&b"\0\0\0\x08\0\0\0\0\0\0\0\x01\0\0\0\x02ab"[..], b"\0\0\0\x08\0\0\0\0\0\0\0\x02\xff\xff\xff\xff"]
        );
        assert!(rows.iter().all(|row| row.field_count == 2));
    }

    #[test]
    fn a_column_has_the_type_that_was_announced() {
        let announced = Schema::new(vec![Field::new("id", DataType::Null, true)]);
        let (batch, zone) = (batch().project(&[0]).unwrap(), Zone::default());
        let mut rows = Rows::of(&batch, &announced, &[FieldFormat::Binary], zone).unwrap();
        assert_eq!(&rows.next().unwrap().unwrap().data[..], b"\0\0\0\x011");
    }

    #[test]
    fn several_columns_may_have_one_name() {
        let formats = formats(&Format::UnifiedText, 2).unwrap();
        let columns = Schema::new(vec![Field::new("?column?", DataType::Int64, true); 2]);
        let fields = fields(&columns, &formats);
        assert!(fields.iter().all(|field| field.name() == "?column?"));
        assert_eq!(fields[0].type_size(), 8);
    }

    #[test]
    fn formats_for_other_columns_are_refused() {
        assert_eq!(formats(&Format::Individual(vec![1, 0]), 3).unwrap_err().state, "08P01");
        assert_eq!(formats(&Format::Individual(vec![1, 0]), 2).unwrap(), [FieldFormat::Binary, FieldFormat::Text]);
    }

    #[test]
    fn a_fraction_is_not_cut_off_for_a_column_of_integers() {
        let column = |value: f64| -> ArrayRef { Arc::new(Float64Array::from(vec![Some(value), None])) };
        let field = Field::new("id", DataType::Int64, true);
        assert!(cells(&column(3.0), &field).is_ok());
        assert_eq!(cells(&column(4.5), &field).unwrap_err().state, "22003");
    }
}
