//! Records as rows that say all that the broker says: bytes or text, as they are. Pure.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, BinaryArray, Int32Array, Int64Array, ListArray, RecordBatch, StringArray, StructArray,
    TimestampMicrosecondArray,
};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef, TimeUnit};
use bytes::Bytes;
use lake_engine_base::malformed::Reading;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::ParseMode;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

use super::record::Record;

const UTC: &str = "UTC";

/// What keys and values are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Plain {
    Bytes,
    /// The same, with the column `timestampType`.
    SparkBytes,
    /// In UTF-8. Of what is none, the mode decides.
    Text(ParseMode),
}

impl Plain {
    pub(super) fn schema(self) -> SchemaRef {
        let content = match self {
            Self::Bytes | Self::SparkBytes => DataType::Binary,
            Self::Text(_) => DataType::Utf8,
        };
        let headers = DataType::List(Arc::new(Field::new("element", DataType::Struct(header_fields()), true)));
        let mut fields = vec![
            Field::new("key", content.clone(), true),
            Field::new("value", content, true),
            Field::new("headers", headers, true),
            Field::new("partition", DataType::Int32, true),
            Field::new("offset", DataType::Int64, true),
            Field::new("timestamp", DataType::Timestamp(TimeUnit::Microsecond, Some(UTC.into())), true),
        ];
        fields.extend((self == Self::SparkBytes).then(|| Field::new("timestampType", DataType::Int32, true)));
        Arc::new(Schema::new(fields))
    }

    /// # Errors
    /// `data-quality` (code `malformed-records`) for text that is not UTF-8 where the mode wants that.
    pub(super) fn read(self, records: &[Record], reading: &Reading) -> Result<RecordBatch> {
        let (kept, malformed): (Vec<&Record>, Vec<&Record>) = match self {
            Self::Bytes | Self::SparkBytes => (records.iter().collect(), Vec::new()),
            Self::Text(_) => records.iter().partition(|record| is_text(record)),
        };
        reading
            .add(records.len(), malformed.len(), || malformed.first().map(|record| place(record)).unwrap_or_default());
        let rows: Vec<&Record> = match (self, malformed.first()) {
            (Self::Text(ParseMode::FailFast), Some(first)) => {
                let message = format!("{}, and mode = \"fail_fast\" refuses it: read it as binary", place(first));
                return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::MalformedRecords, message));
            }
            (Self::Text(ParseMode::Permissive), Some(_)) => records.iter().collect(),
            (Self::Text(_) | Self::Bytes | Self::SparkBytes, _) => kept,
        };
        let (key, value) = (rows.iter().map(|row| row.key.as_ref()), rows.iter().map(|row| row.value.as_ref()));
        let (key, value): (ArrayRef, ArrayRef) = match self {
            Self::Bytes | Self::SparkBytes => (bytes(key), bytes(value)),
            Self::Text(_) => (text(key), text(value)),
        };
        let micros = |row: &&Record| Some(row.timestamp_ms).filter(|time| *time >= 0)?.checked_mul(1000);
        let timestamps: TimestampMicrosecondArray = rows.iter().map(micros).collect();
        let mut columns: Vec<ArrayRef> = vec![
            key,
            value,
            self.headers(&rows)?,
            Arc::new(rows.iter().map(|row| Some(row.partition)).collect::<Int32Array>()),
            Arc::new(rows.iter().map(|row| Some(row.offset)).collect::<Int64Array>()),
            Arc::new(timestamps.with_timezone(UTC)),
        ];
        if self == Self::SparkBytes {
            let kind = |row: &&Record| if row.timestamp_ms < 0 { -1 } else { i32::from(row.is_append_time) };
            columns.push(Arc::new(Int32Array::from_iter_values(rows.iter().map(kind))));
        }
        Ok(RecordBatch::try_new(self.schema(), columns)?)
    }

    fn headers(self, rows: &[&Record]) -> Result<ArrayRef> {
        let all = || rows.iter().flat_map(|row| &row.headers);
        let keys: StringArray = all().map(|(key, _)| Some(key.as_str())).collect();
        let values = bytes(all().map(|(_, value)| value.as_ref()));
        let entries = StructArray::try_new(header_fields(), vec![Arc::new(keys), values], None)?;
        let lengths = OffsetBuffer::from_lengths(rows.iter().map(|row| row.headers.len()));
        let element = Arc::new(Field::new("element", DataType::Struct(header_fields()), true));
        // Spark has NULL for a record without headers.
        let nulls = (self == Self::SparkBytes).then(|| rows.iter().map(|row| !row.headers.is_empty()).collect());
        Ok(Arc::new(ListArray::try_new(element, lengths, Arc::new(entries), nulls)?))
    }
}

fn header_fields() -> Fields {
    vec![Field::new("key", DataType::Utf8, true), Field::new("value", DataType::Binary, true)].into()
}

fn bytes<'a>(values: impl Iterator<Item = Option<&'a Bytes>>) -> ArrayRef {
    Arc::new(values.map(|value| value.map(AsRef::<[u8]>::as_ref)).collect::<BinaryArray>())
}

/// What is not UTF-8 has the sign for that.
fn text<'a>(values: impl Iterator<Item = Option<&'a Bytes>>) -> ArrayRef {
    Arc::new(values.map(|value| value.map(|value| String::from_utf8_lossy(value))).collect::<StringArray>())
}

fn is_text(record: &Record) -> bool {
    [&record.key, &record.value].into_iter().flatten().all(|bytes| std::str::from_utf8(bytes).is_ok())
}

fn place(record: &Record) -> String {
    format!("record {} of partition {} is not UTF-8", record.offset, record.partition)
}

#[cfg(test)]
mod tests {
    use arrow::array::Array;
    use arrow::util::display::array_value_to_string;

    use super::*;

    fn record(offset: i64, key: Option<&'static [u8]>, value: Option<&'static [u8]>) -> Record {
        let bytes = |value: Option<&'static [u8]>| value.map(Bytes::from_static);
        let headers = vec![("h".to_owned(), bytes(Some(b"1"))), ("h".to_owned(), None)];
        let headers = if offset == 0 { headers } else { Vec::new() };
        Record {
            partition: 3,
            offset,
            timestamp_ms: 1_500,
            is_append_time: false,
            key: bytes(key),
            value: bytes(value),
            headers,
        }
    }

    #[test]
    fn bytes_are_kept_as_they_are() {
        let records = [record(0, None, Some(b"")), record(4, Some(b"\xff"), None)];
        let found = Plain::Bytes.read(&records, &Reading::default()).unwrap();
        let shown = |column: usize, row: usize| array_value_to_string(found.column(column), row).unwrap();
        assert_eq!(
            (shown(0, 1), shown(2, 0)),
            ("ff".to_owned(), "[{key: h, value: 31}, {key: h, value: }]".to_owned())
        );
        assert_eq!((shown(2, 1), shown(3, 0), shown(4, 1)), ("[]".to_owned(), "3".to_owned(), "4".to_owned()));
        assert_eq!(shown(5, 0), "1970-01-01T00:00:01.500Z");
        assert!(found.column(0).is_null(0) && found.column(1).is_valid(0) && found.column(1).is_null(1));
    }

    #[test]
    fn text_that_is_none_is_kept_left_out_or_refused() {
        let records = [record(1, None, Some(b"a")), record(2, None, Some(b"\xff"))];
        for (mode, rows) in [(ParseMode::Permissive, Some(2)), (ParseMode::Drop, Some(1)), (ParseMode::FailFast, None)]
        {
            let reading = Reading::default();
            let found = Plain::Text(mode).read(&records, &reading);
            assert_eq!(found.as_ref().ok().map(RecordBatch::num_rows), rows, "{mode:?}");
            assert_eq!(reading.malformed(), 1);
            if let Err(error) = found {
                assert!(error.to_string().contains("record 2 of partition 3"), "{error}");
            }
        }
    }
}
