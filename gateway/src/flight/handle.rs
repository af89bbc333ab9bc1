//! A statement as its client carries it from call to call, so that any gateway can run it. Pure.

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::IpcWriteOptions;
use arrow_flight::{IpcMessage, SchemaAsIpc};
use bytes::Bytes;
use lake_engine_base::batches::stream;
use lake_engine_warehouse::Part;
use lake_job::Language;
use lake_proto::{ErrorClass, Fault};
use prost::Message as _;

use super::answers;
use super::dialect::HEADER;
use super::ingest::invalid;

/// Values of parameters in a handle, which is sent with each call.
const MOST_BYTES: usize = 1 << 20;

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Handle {
    #[prost(string, tag = "1")]
    pub(super) text: String,
    /// The columns of its rows, as Flight has them; empty when it gives none.
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) columns: Bytes,
    /// Rows of values for its parameters, as an Arrow stream; empty when there are none.
    #[prost(bytes = "bytes", tag = "3")]
    values: Bytes,
    /// The part of the rows that it stands for; without it, it stands for all of them.
    #[prost(message, optional, tag = "4")]
    part: Option<PartOfRows>,
    #[prost(bool, tag = "5")]
    is_spark: bool,
}

/// [`Part`]
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct PartOfRows {
    #[prost(int64, tag = "1")]
    version: i64,
    #[prost(uint32, tag = "2")]
    number: u32,
    #[prost(uint32, tag = "3")]
    count: u32,
}

impl Handle {
    /// # Errors
    /// `internal` when the columns cannot be written.
    pub(super) fn new(text: String, columns: &Schema, language: Language) -> Result<Self, Fault> {
        let columns = if columns.fields().is_empty() { Bytes::new() } else { encoded(&answers::plain(columns))? };
        Ok(Self { text, columns, values: Bytes::new(), part: None, is_spark: language == Language::Spark })
    }

    /// # Errors
    /// `invalid-job` (code `flight-data`) for what is no handle.
    pub(super) fn read(bytes: &Bytes, language: Language) -> Result<Self, Fault> {
        let handle =
            Self::decode(bytes.clone()).map_err(|_| invalid("the statement is not known here: prepare it again"))?;
        if handle.is_spark != (language == Language::Spark) {
            return Err(invalid(&format!(
                "the statement is in another dialect: send the header {HEADER} with each call"
            )));
        }
        Ok(handle)
    }

    pub(super) fn written(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// The same statement for a part of its rows.
    pub(super) fn with_part(&self, part: Part) -> Self {
        let Part { version, number, count } = part;
        Self { part: Some(PartOfRows { version, number, count }), ..self.clone() }
    }

    pub(super) fn part(&self) -> Option<Part> {
        self.part.map(|PartOfRows { version, number, count }| Part { version, number, count })
    }

    /// The same statement with these values.
    ///
    /// # Errors
    /// `invalid-job` (code `parameters`) for more than a handle can have.
    pub(super) fn with_values(self, batches: &[RecordBatch]) -> Result<Self, Fault> {
        let values = batches.first().map(|first| stream(&first.schema(), batches)).transpose();
        let values =
            values.map_err(|error| invalid(&format!("the values cannot be kept: {error}")))?.unwrap_or_default();
        if values.len() > MOST_BYTES {
            let message = format!(
                "the values of the parameters have {} bytes, and {MOST_BYTES} are possible: send large ones as rows to ingest",
                values.len()
            );
            return Err(Fault::new(ErrorClass::InvalidJob, "parameters", message));
        }
        Ok(Self { values, ..self })
    }

    /// The values that were bound.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub(super) fn values(&self) -> Result<Vec<RecordBatch>, Fault> {
        if self.values.is_empty() {
            return Ok(Vec::new());
        }
        let read = StreamReader::try_new(&*self.values, None).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        read.map_err(|error| invalid(&format!("the values of the statement cannot be read: {error}")))
    }
}

/// Columns as Flight has them outside of streams.
///
/// # Errors
/// `internal`.
pub(super) fn encoded(columns: &Schema) -> Result<Bytes, Fault> {
    let encoded = IpcMessage::try_from(SchemaAsIpc::new(columns, &IpcWriteOptions::default()));
    encoded.map(|IpcMessage(bytes)| bytes).map_err(|error| Fault::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array, StringArray};
    use arrow::datatypes::{DataType, Field};

    use super::*;

    fn values(text: &str) -> RecordBatch {
        let numbers: ArrayRef = Arc::new(Int64Array::from(vec![Some(1), None]));
        let texts: ArrayRef = Arc::new(StringArray::from(vec![text, "b"]));
        RecordBatch::try_from_iter([("1", numbers), ("2", texts)]).unwrap()
    }

    #[test]
    fn a_handle_has_all_that_belongs_to_its_statement() {
        let columns = Schema::new(vec![Field::new("n", DataType::Int64, true)]);
        let handle = Handle::new("select $1 as n".to_owned(), &columns, Language::DataFusion).unwrap();
        assert!(Handle::read(&handle.written(), Language::DataFusion).unwrap().values().unwrap().is_empty());
        let handle = handle.with_values(&[values("a")]).unwrap();
        let read = Handle::read(&handle.written(), Language::DataFusion).unwrap();
        assert_eq!((read.text.as_str(), read.values().unwrap()), ("select $1 as n", vec![values("a")]));
        assert_eq!(Schema::try_from(IpcMessage(read.columns.clone())).unwrap(), columns);
        let part = Part { version: 7, number: 1, count: 3 };
        let of_part = Handle::read(&read.with_part(part).written(), Language::DataFusion).unwrap();
        assert_eq!((read.part(), of_part.part(), of_part.values().unwrap()), (None, Some(part), vec![values("a")]));
    }

    #[test]
    fn what_is_no_handle_or_too_large_for_one_is_refused() {
        assert_eq!(
            Handle::read(&Bytes::from_static(b"\xff\xff"), Language::DataFusion).unwrap_err().code,
            "flight-data"
        );
        let handle = Handle::new("insert".to_owned(), &Schema::empty(), Language::DataFusion).unwrap();
        assert!(handle.columns.is_empty());
        let large = values(&"x".repeat(MOST_BYTES));
        assert_eq!(handle.with_values(&[large]).unwrap_err().code, "parameters");
    }
}
