//! Avro object container files, read whole on the blocking pool. Edge.

use std::collections::BTreeSet;
use std::io::{BufReader, Read};
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, RecordBatch, RecordBatchOptions, StringViewArray, UnionArray, new_null_array,
};
use arrow::compute::{CastOptions, interleave};
use arrow::datatypes::{DataType, Field, Int64Type, Schema, SchemaRef, TimestampMillisecondType};
use arrow::error::ArrowError;
use arrow_avro::reader::{ReaderBuilder, read_header_info};
use datafusion::common::nested_struct::cast_column;
use datafusion::common::runtime::SpawnedTask;
use datafusion::error::{DataFusionError, Result as PlanResult};
use futures::stream::{self, BoxStream, StreamExt};
use lake_engine_base::error::{find_own, words};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_optimizer::workarounds::old_dates::Julian;
use lake_proto::ErrorClass;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::mpsc;
use uuid::Uuid;

use super::exact_numbers::find_rounded;
use super::input::{self, Blocks, BlocksReader, OpenFile};
use super::{schema, union};
use crate::nested_fields::{conformed, read_type};

/// Batches that wait for their consumer.
const BATCHES_AHEAD: usize = 2;
const SYNC_BYTES: usize = 16;
/// Most headers are not longer.
const HEAD_BYTES: u64 = 64 * 1024;
/// No header is looked for in more.
const LONGEST_HEAD_BYTES: usize = 4 * 1024 * 1024;
/// Where a header has the file's schema, as JSON.
const SCHEMA: &str = "avro.schema";

/// How stored values get the types that were declared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Casts {
    /// As by `CAST`.
    Job,
    /// No fraction is cut off, and a `long` that is read as a timestamp counts milliseconds.
    Spark,
}

/// The columns of a file, as they are read, from its header.
///
/// # Errors
/// `data-quality` (code `bad-file`) naming a file that is no Avro file; the store's class.
pub(super) async fn columns(file: OpenFile) -> Result<Schema> {
    let blocks = Blocks::stored(&file, 0, 0);
    let header = SpawnedTask::spawn_blocking(move || {
        let reader = BufReader::new(BlocksReader::new(blocks));
        let reader = builder().build(reader).map_err(|error| unreadable(&file, &error))?;
        let stored = arrow::array::RecordBatchReader::schema(&reader);
        Ok(readable(&stored, reader.avro_header().get(SCHEMA)))
    });
    header.await.unwrap_or_else(|error| Err(EngineError::internal(format!("reading an Avro header: {error}"))))
}

/// The columns that records are read as. `schema` is their Avro schema, and `stored` what arrow-avro makes of it.
pub fn readable(stored: &Schema, schema: Option<&[u8]>) -> Schema {
    let uuids = uuids(schema);
    let readable = |field: &Arc<Field>| {
        let is_uuid = uuids.contains(field.name());
        let data_type = if is_uuid { DataType::Utf8View } else { column_type(field.data_type()) };
        Field::new(field.name(), data_type, true)
    };
    Schema::new(stored.fields().iter().map(readable).collect::<Vec<_>>())
}

/// The type that a column is read as. That of a union has room for all its members: a number, or else text.
fn column_type(stored: &DataType) -> DataType {
    let DataType::Union(members, _) = stored else { return schema::readable(stored) };
    let members: Vec<DataType> = members.iter().map(|(_, member)| schema::readable(member.data_type())).collect();
    let common = members.iter().try_fold(DataType::Null, |common, member| union::widened(&common, member));
    match common {
        Some(common) => common,
        // Nothing has room for a record and a number: a table refuses the column.
        None if members.iter().any(DataType::is_nested) => stored.clone(),
        None => DataType::Utf8View,
    }
}

/// Texts are asked for as plain ones: arrow-avro 59 makes views of NULL texts that are empty, not NULL.
pub fn builder() -> ReaderBuilder {
    ReaderBuilder::new().with_utf8_view(false)
}

/// The rows of a file as `output` columns: by name, cast, NULL where the file has none.
pub(super) fn read(file: OpenFile, output: SchemaRef, batch_rows: usize) -> BoxStream<'static, Result<RecordBatch>> {
    read_with(file, output, batch_rows, Casts::Job)
}

/// As [`read`], with a choice of the casts.
pub(super) fn read_with(
    file: OpenFile,
    output: SchemaRef,
    batch_rows: usize,
    casts: Casts,
) -> BoxStream<'static, Result<RecordBatch>> {
    let (sender, receiver) = mpsc::channel::<Result<Option<RecordBatch>>>(BATCHES_AHEAD);
    let blocks = Blocks::stored(&file, 0, file.file.size);
    // The blocking task ends when its consumer is gone: its next send fails.
    let task = SpawnedTask::spawn_blocking(move || {
        let answer = decode(&file, blocks, &output, batch_rows.max(1), casts, &sender).map(|()| None);
        let _ = sender.blocking_send(answer);
    });
    let lost = || EngineError::internal("the task that decodes an Avro file ended without saying so");
    stream::try_unfold((receiver, task), move |(mut receiver, task)| async move {
        let batch = receiver.recv().await.unwrap_or_else(|| Err(lost()))?;
        Ok(batch.map(|batch| (batch, (receiver, task))))
    })
    .boxed()
}

fn decode(
    file: &OpenFile,
    blocks: Blocks,
    output: &SchemaRef,
    batch_rows: usize,
    casts: Casts,
    sender: &mpsc::Sender<Result<Option<RecordBatch>>>,
) -> Result<()> {
    let tail = Arc::new(Mutex::new(Vec::new()));
    let mut rest = BlocksReader::new(blocks);
    let mut next = || input::read_up_to(&mut rest, HEAD_BYTES).map_err(|error| damaged(file, &ArrowError::from(error)));
    let mut head = next()?;
    // A schema of many kinds of records is longer.
    while head.len() < LONGEST_HEAD_BYTES && read_header_info(head.as_slice()).is_err() {
        let more = next()?;
        if more.is_empty() {
            break;
        }
        head.extend(more);
    }
    // After a batch arrow-avro 59 goes on counting the values of unions, and refuses the next one: such a file is one batch.
    let has_unions = builder().build(head.as_slice()).is_ok_and(|reader| {
        let schema = reader.schema();
        schema.fields().iter().any(|field| has_union(field.data_type()))
    });
    let reader = BufReader::new(TailReader { inner: head.as_slice().chain(rest), tail: tail.clone() });
    let reader = builder().with_batch_size(if has_unions { usize::MAX } else { batch_rows }).build(reader);
    let mut reader = reader.map_err(|error| damaged(file, &error))?;
    let (uuids, place) = (uuids(reader.avro_header().get(SCHEMA)), format!("'{}'", file.name));
    let calendar =
        Julian::from_avro_header(|key| Some(String::from_utf8_lossy(reader.avro_header().get(key)?).into_owned()));
    for batch in reader.by_ref() {
        let mut batch = batch.map_err(|error| damaged(file, &error))?;
        if casts == Casts::Spark {
            batch = for_spark(&place, &batch, output)?;
        }
        let batch = shaped(&place, &batch, &uuids, output)?;
        let columns =
            batch.columns().iter().map(|column| calendar.converted(column.clone())).collect::<PlanResult<_>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        let batch = RecordBatch::try_new_with_options(output.clone(), columns, &options)?;
        for start in (0..batch.num_rows()).step_by(batch_rows) {
            let part = batch.slice(start, batch_rows.min(batch.num_rows() - start));
            if sender.blocking_send(Ok(Some(part))).is_err() {
                return Ok(());
            }
        }
    }
    // The reader takes the end of the bytes for the end of the file, also within a block.
    let tail = tail.lock();
    if tail.as_slice() != reader.avro_header().sync() {
        return Err(file.bad("it is cut off: it does not end with its sync marker"));
    }
    Ok(())
}

/// The stored rows, prepared for [`shaped`] as [`Casts::Spark`] describes.
fn for_spark(place: &str, batch: &RecordBatch, output: &Schema) -> Result<RecordBatch> {
    let (stored, mut columns) = (batch.schema(), batch.columns().to_vec());
    for field in output.fields() {
        let Some(column) = schema::column_of(&stored, field.name()).and_then(|at| columns.get_mut(at)) else {
            continue;
        };
        match (column.data_type().clone(), field.data_type()) {
            (DataType::Int64, DataType::Timestamp(_, zone)) => {
                let millis = column.as_primitive::<Int64Type>().reinterpret_cast::<TimestampMillisecondType>();
                *column = Arc::new(millis.with_timezone_opt(zone.clone()));
            }
            // Spark rounds these, too.
            (DataType::Decimal128(..), DataType::Decimal128(..)) => {}
            (_, wanted) => {
                if let Some((value, wanted)) = find_rounded(column, wanted)? {
                    let message = format!(
                        "{place} column '{}' has {value}, which {} cannot hold: declare a type that holds it, and cast in the query",
                        field.name(),
                        sql_type(&wanted)
                    );
                    return Err(EngineError::invalid("schema-conflict", message));
                }
            }
        }
    }
    let fields = stored.fields().iter().zip(&columns);
    let fields: Vec<Field> =
        fields.map(|(field, column)| Field::new(field.name(), column.data_type().clone(), true)).collect();
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), columns, &options)?)
}

fn has_union(data_type: &DataType) -> bool {
    match data_type {
        DataType::Union(..) => true,
        DataType::List(inner) | DataType::Map(inner, _) => has_union(inner.data_type()),
        DataType::Struct(members) => members.iter().any(|member| has_union(member.data_type())),
        _ => false,
    }
}

/// The rows as `output` columns: by name, cast, NULL where they have none. `place` says for messages where they stand.
///
/// # Errors
/// `data-quality` (code `bad-record`) for a value that its column cannot hold.
pub fn shaped(place: &str, batch: &RecordBatch, uuids: &BTreeSet<String>, output: &SchemaRef) -> Result<RecordBatch> {
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    let mut columns: Vec<ArrayRef> = Vec::with_capacity(output.fields().len());
    for field in output.fields() {
        let stored = schema::column_of(&batch.schema(), field.name());
        let uuid = stored.filter(|at| uuids.contains(batch.schema().field(*at).name()));
        let texts = uuid.and_then(|at| uuid_texts(batch.column(at)));
        let stored = stored.map(|at| texts.as_ref().unwrap_or(batch.column(at)));
        let column = match stored {
            None => new_null_array(field.data_type(), batch.num_rows()),
            // By name also within structs, which may have fewer members here than elsewhere.
            Some(column) => cast(column, field.data_type(), &strict).map_err(|error| {
                EngineError::new(
                    ErrorClass::DataQuality,
                    ErrorCode::BadRecord,
                    format!(
                        "{place} column '{}' cannot be read as {}: {}",
                        field.name(),
                        sql_type(field.data_type()),
                        reason(&error)
                    ),
                )
            })?,
        };
        columns.push(column);
    }
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(output.clone(), columns, &options)?)
}

/// Of a union Arrow's own cast takes the values of one member, and makes the others NULL.
fn cast(column: &ArrayRef, data_type: &DataType, options: &CastOptions<'_>) -> PlanResult<ArrayRef> {
    let values = column.as_any().downcast_ref::<UnionArray>();
    let Some(values) = values.filter(|_| !matches!(data_type, DataType::Union(..))) else {
        return cast_member(column, data_type, options);
    };
    let ids: Vec<i8> = values.fields().iter().map(|(id, _)| id).collect();
    let members: Vec<ArrayRef> =
        ids.iter().map(|id| cast_member(values.child(*id), data_type, options)).collect::<PlanResult<_>>()?;
    let member = |row: usize| ids.iter().position(|id| *id == values.type_id(row)).unwrap_or_default();
    let places: Vec<(usize, usize)> = (0..values.len()).map(|row| (member(row), values.value_offset(row))).collect();
    Ok(interleave(&members.iter().map(AsRef::as_ref).collect::<Vec<_>>(), &places)?)
}

fn cast_member(values: &ArrayRef, data_type: &DataType, options: &CastOptions<'_>) -> PlanResult<ArrayRef> {
    Ok(conformed(&cast_column(values, &read_type(data_type, values.data_type()), options)?, data_type)?)
}

/// Names of the columns whose texts are UUIDs: arrow-avro gives their 16 bytes, and does not say what they were.
pub fn uuids(schema: Option<&[u8]>) -> BTreeSet<String> {
    let schema: Option<Value> = schema.and_then(|schema| serde_json::from_slice(schema).ok());
    let fields = schema.as_ref().and_then(|schema| schema.get("fields")?.as_array());
    let is_uuid = |kind: &Value| {
        let has = |key: &str, value: &str| kind.get(key).and_then(Value::as_str) == Some(value);
        has("type", "string") && has("logicalType", "uuid")
    };
    let of_uuids = |field: &&Value| match field.get("type") {
        Some(Value::Array(kinds)) => kinds.iter().any(is_uuid),
        kind => kind.is_some_and(is_uuid),
    };
    let names = fields.into_iter().flatten().filter(of_uuids).filter_map(|field| field.get("name")?.as_str());
    names.map(str::to_owned).collect()
}

fn uuid_texts(column: &ArrayRef) -> Option<ArrayRef> {
    let text = |bytes: &[u8]| Uuid::from_slice(bytes).ok().map(|uuid| uuid.hyphenated().to_string());
    let texts: StringViewArray = column.as_fixed_size_binary_opt()?.iter().map(|bytes| bytes.and_then(text)).collect();
    Some(Arc::new(texts))
}

/// Why a file gives no columns: where its header is whole, it is what the header says.
fn unreadable(file: &OpenFile, error: &ArrowError) -> EngineError {
    let header = BufReader::new(BlocksReader::new(Blocks::stored(file, 0, 0)));
    if read_header_info(header).is_err() {
        return damaged(file, error);
    }
    let message = format!(
        "the schema of '{}' has no columns that can be read: {}; records that contain themselves have none",
        file.name,
        words::of_arrow(error)
    );
    EngineError::invalid(ErrorCode::SourceSchema, message)
}

fn reason(error: &DataFusionError) -> String {
    match error.find_root() {
        DataFusionError::ArrowError(error, _) => words::of_arrow(error).to_string(),
        other => other.strip_backtrace(),
    }
}

fn damaged(file: &OpenFile, error: &ArrowError) -> EngineError {
    let own = match error {
        ArrowError::ExternalError(inner) => find_own(inner.as_ref()),
        ArrowError::IoError(_, inner) => find_own(inner),
        _ => None,
    };
    own.unwrap_or_else(|| file.bad(words::of_arrow(error)))
}

/// Remembers the last bytes that passed.
struct TailReader<R> {
    inner: R,
    tail: Arc<Mutex<Vec<u8>>>,
}

impl<R: Read> Read for TailReader<R> {
    fn read(&mut self, target: &mut [u8]) -> std::io::Result<usize> {
        let length = self.inner.read(target)?;
        let read = target.get(..length).unwrap_or_default();
        let mut tail = self.tail.lock();
        tail.extend_from_slice(read.get(length.saturating_sub(SYNC_BYTES)..).unwrap_or_default());
        let surplus = tail.len().saturating_sub(SYNC_BYTES);
        tail.drain(..surplus);
        Ok(length)
    }
}
