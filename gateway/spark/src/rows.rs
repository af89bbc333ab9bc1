//! Rows as Spark's clients take and send them: streams of Arrow with one batch each. Pure.

use std::io::Cursor;

use arrow::array::{Array as _, ArrayRef, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{Schema, SchemaRef};
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamReader;
use bytes::Bytes;
use lake_engine_base::batches::{begins_well, shaped, stream};
use lake_engine_base::nested::replace_in_batch;
use lake_engine_base::{EngineError, variant};
use lake_engine_sql::interval_units::{CALENDAR, YEAR_MONTH};
use lake_proto::Fault;

use super::columns::{plain_columns, unreadable};

/// Clients take messages of 128 MiB; smaller ones let them begin earlier.
const MESSAGE_BYTES: usize = 4 << 20;

/// Rows that are all there.
#[derive(Debug, Clone)]
pub(super) struct Rows {
    pub(super) columns: SchemaRef,
    pub(super) batches: Vec<RecordBatch>,
}

impl Rows {
    pub(super) fn of(batch: RecordBatch) -> Self {
        Self { columns: batch.schema(), batches: vec![batch] }
    }

    pub(super) fn none() -> Self {
        Self { columns: SchemaRef::new(Schema::empty()), batches: Vec::new() }
    }

    /// What a client has sent.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-data`) for bytes that are no stream of Arrow.
    pub(super) fn decoded(bytes: Bytes) -> Result<Self, Fault> {
        if !begins_well(&bytes) {
            return Err(unreadable("the rows of the client are no stream of Arrow".to_owned()));
        }
        let wrong = |error: ArrowError| unreadable(format!("the rows of the client cannot be read: {error}"));
        let reader = StreamReader::try_new(Cursor::new(bytes), None).map_err(wrong)?;
        let columns = reader.schema();
        let batches = reader.collect::<Result<Vec<_>, _>>().map_err(wrong)?;
        Ok(Self { columns, batches })
    }

    /// The same rows with these names and types.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-data`) when there are more or fewer columns, or a value does not fit.
    pub(super) fn with_columns(self, columns: SchemaRef) -> Result<Self, Fault> {
        let wrong = |error: ArrowError| unreadable(format!("the rows of the client do not fit their types: {error}"));
        let batches = self.batches.iter().map(|batch| shaped(batch, &columns)).collect::<Result<Vec<_>, _>>();
        Ok(Self { batches: batches.map_err(wrong)?, columns })
    }

    /// The same rows with these names for their columns.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-data`) when there are more or fewer names.
    pub(super) fn with_names(self, names: &[String]) -> Result<Self, Fault> {
        let (found, expected) = (self.columns.fields().len(), names.len());
        if found != expected {
            return Err(unreadable(format!("there are {expected} names for {found} columns")));
        }
        let fields =
            self.columns.fields().iter().zip(names).map(|(field, name)| field.as_ref().clone().with_name(name));
        let columns = SchemaRef::new(Schema::new(fields.collect::<Vec<_>>()));
        self.with_columns(columns)
    }

    /// At most so many of them.
    pub(super) fn first(mut self, most: usize) -> Self {
        let mut left = most;
        for batch in &mut self.batches {
            *batch = batch.slice(0, batch.num_rows().min(left));
            left -= batch.num_rows();
        }
        self
    }

    /// All of them as one stream.
    ///
    /// # Errors
    /// `internal` when they cannot be written.
    pub(super) fn encoded(&self) -> Result<Bytes, EngineError> {
        Ok(stream(&self.columns, &self.batches)?)
    }
}

/// Rows of an answer in the types of Spark, in messages with the number of their rows.
///
/// # Errors
/// `internal` when a value does not fit into the type that Spark has for it.
pub(super) fn messages(batch: &RecordBatch) -> Result<Vec<(usize, Bytes)>, EngineError> {
    let batch =
        replace_in_batch(&shaped(batch, &plain_columns(&batch.schema()))?, &|values| match values.data_type() {
            // PyArrow has no array of these.
            data_type if *data_type == YEAR_MONTH => Ok(Some(cast(values, &CALENDAR)?)),
            _ => variant::encode(values),
        })?;
    let bytes: usize = batch.columns().iter().map(size).sum();
    let parts = bytes.div_ceil(MESSAGE_BYTES).max(1);
    let length = batch.num_rows().div_ceil(parts).max(1);
    let mut messages = Vec::with_capacity(parts);
    let mut begin = 0;
    while begin < batch.num_rows() || messages.is_empty() {
        let part = batch.slice(begin, length.min(batch.num_rows() - begin));
        messages.push((part.num_rows(), stream(&part.schema(), std::slice::from_ref(&part))?));
        begin += length;
    }
    Ok(messages)
}

/// Of the rows alone: the buffers behind them may have many more.
fn size(array: &ArrayRef) -> usize {
    array.to_data().get_slice_memory_size().unwrap_or_else(|_| array.get_array_memory_size())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Int64Array, StringArray, StringViewArray};
    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn a_large_answer_is_cut_into_messages_with_one_batch_each() {
        let text = "x".repeat(1 << 10);
        let column: StringViewArray = (0..10_000).map(|_| Some(text.as_str())).collect();
        let batch = RecordBatch::try_from_iter([("a", Arc::new(column) as ArrayRef)]).unwrap();
        let messages = messages(&batch).unwrap();
        assert_eq!(messages.len(), 3);
        for (rows, bytes) in &messages {
            assert!(bytes.len() <= MESSAGE_BYTES + (1 << 10), "{}", bytes.len());
            let found = Rows::decoded(bytes.clone()).unwrap();
            let [batch] = found.batches.as_slice() else { panic!("{} batches", found.batches.len()) };
            assert_eq!((batch.num_rows(), batch.column(0).data_type()), (*rows, &DataType::Utf8));
        }
        assert_eq!(messages.iter().map(|(rows, _)| rows).sum::<usize>(), 10_000);
    }

    #[test]
    fn an_answer_without_rows_is_one_message() {
        let none = RecordBatch::new_empty(Arc::new(Schema::new(vec![Field::new("a", DataType::Int64, true)])));
        assert_eq!(messages(&none).unwrap().iter().map(|(rows, _)| *rows).collect::<Vec<_>>(), [0]);
    }

    #[test]
    fn rows_of_a_client_get_names_and_types_or_are_refused() {
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2]));
        let sent = Rows::of(RecordBatch::try_from_iter([("_1", ids)]).unwrap()).encoded().unwrap();
        let columns = |kind| Arc::new(Schema::new(vec![Field::new("id", kind, true)]));
        let rows = Rows::decoded(sent.clone()).unwrap().with_columns(columns(DataType::Utf8)).unwrap();
        let texts: ArrayRef = Arc::new(StringArray::from(vec!["1", "2"]));
        assert_eq!(rows.batches.first().map(|batch| batch.column(0)), Some(&texts));
        let none = Arc::new(Schema::empty());
        assert_eq!(Rows::decoded(sent).unwrap().with_columns(none).unwrap_err().code, "spark-data");
        for bytes in [&b"no rows"[..], b"\xff\xff\xff\xff\xff\xff\xff\x7f", b"\xff\xff\xff\xff\x08\0\0\0no rows!"] {
            assert_eq!(Rows::decoded(Bytes::from_static(bytes)).unwrap_err().code, "spark-data");
        }
    }
}
