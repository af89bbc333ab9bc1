//! Sends rows with the columns `value`, `key`, `topic`, `partition` and `headers` as records. Edge.

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, new_null_array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type, Schema};
use bytes::Bytes;
use datafusion::execution::SendableRecordBatchStream;
use futures::TryStreamExt as _;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};

use super::Connection;
use crate::client::{Message, Producer, ProducerOptions};

/// Sends rows.
pub struct Writer {
    producer: Producer,
    /// It wins over the column.
    topic: Option<String>,
}

impl Writer {
    pub fn new(connection: Connection, topic: Option<String>, options: ProducerOptions) -> Self {
        Self { producer: Producer::new(connection.0, options), topic }
    }

    /// Sends rows that [`check_columns`] takes, and gives their number. After a failure some may have been sent.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-query`) for a row without a topic; those of the rows; see [`Connection`].
    pub async fn write(&self, mut rows: SendableRecordBatchStream) -> Result<u64> {
        let mut count = 0;
        while let Some(batch) = rows.try_next().await? {
            count += batch.num_rows() as u64;
            Box::pin(self.producer.send(self.messages(&batch)?)).await?;
        }
        Ok(count)
    }

    fn messages(&self, batch: &RecordBatch) -> Result<Vec<Message>> {
        let found = |name: &str| position(&batch.schema(), name).map(|at| batch.column(at));
        let column = |name: &str, kind: DataType| match found(name) {
            Some(column) => cast(column, &kind),
            None => Ok(new_null_array(&kind, batch.num_rows())),
        };
        let (keys, values) = (column("key", DataType::Binary)?, column("value", DataType::Binary)?);
        let (topics, partitions) = (column("topic", DataType::Utf8)?, column("partition", DataType::Int32)?);
        let places = topics.as_string::<i32>().iter().zip(partitions.as_primitive::<Int32Type>());
        let mut messages = Vec::with_capacity(batch.num_rows());
        for (row, (topic, partition)) in places.enumerate() {
            let topic = self.topic.as_deref().or(topic).ok_or_else(|| invalid("the topic of a row is NULL".into()))?;
            let headers = found("headers").map(|lists| headers(lists, row)).transpose()?.unwrap_or_default();
            let (key, value) = (bytes(&keys, row), bytes(&values, row));
            messages.push(Message { topic: topic.to_owned(), partition, key, value, headers });
        }
        Ok(messages)
    }
}

/// Refuses rows that are no records. Other columns are not sent.
///
/// # Errors
/// `invalid-job` (code `stream-query`).
pub fn check_columns(columns: &Schema, has_topic_option: bool) -> Result<()> {
    let types: [(&str, bool, &[&str]); 5] = [
        ("value", true, &["string", "binary"]),
        ("key", false, &["string", "binary"]),
        ("topic", !has_topic_option, &["string"]),
        ("partition", false, &["int"]),
        ("headers", false, &["array<struct<key string, value binary>>"]),
    ];
    for (name, is_required, accepted) in types {
        let found = position(columns, name).map(|at| sql_type(columns.field(at).data_type()).to_lowercase());
        match found {
            None if is_required => return Err(invalid(format!("there is no column '{name}'"))),
            Some(found) if !accepted.contains(&found.as_str()) => {
                return Err(invalid(format!("the column '{name}' is {found}, and not {}", accepted.join(" or "))));
            }
            _ => {}
        }
    }
    Ok(())
}

fn headers(lists: &ArrayRef, row: usize) -> Result<Vec<(String, Option<Bytes>)>> {
    let Some(list) = lists.as_list_opt::<i32>().filter(|lists| lists.is_valid(row)) else { return Ok(Vec::new()) };
    let list = list.value(row);
    let Some([names, values]) = list.as_struct_opt().map(|pairs| pairs.columns()) else { return Ok(Vec::new()) };
    let (names, values) = (cast(names, &DataType::Utf8)?, cast(values, &DataType::Binary)?);
    let header = |(at, name): (usize, Option<&str>)| {
        Ok((name.ok_or_else(|| invalid("the key of a header is NULL".into()))?.to_owned(), bytes(&values, at)))
    };
    names.as_string::<i32>().iter().enumerate().map(header).collect()
}

fn bytes(column: &ArrayRef, row: usize) -> Option<Bytes> {
    column.is_valid(row).then(|| Bytes::copy_from_slice(column.as_binary::<i32>().value(row)))
}

fn position(columns: &Schema, name: &str) -> Option<usize> {
    columns.fields().iter().position(|field| field.name().eq_ignore_ascii_case(name))
}

fn invalid(problem: String) -> EngineError {
    let remedy = "select a value, such as to_json(struct(*)), and set the option topic or select one";
    EngineError::invalid("stream-query", format!("rows cannot be sent to Kafka, because {problem}: {remedy}"))
}
