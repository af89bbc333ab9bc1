//! ORC files as Spark reads them, on the blocking pool. Edge.

mod ranges;
mod times;

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use datafusion::common::runtime::SpawnedTask;
use futures::{StreamExt, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::error::find_own;
use lake_engine_base::nested::replace_in_batch;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_functions::timestamp;
use lake_engine_optimizer::workarounds::old_dates::Julian;
use orc_rust::projection::ProjectionMask;
use orc_rust::proto::{CalendarKind, Type};
use orc_rust::{ArrowReaderBuilder, TimestampPrecision};
use tokio::sync::mpsc;

use self::ranges::RangeReader;
use self::times::WriterClock;
use super::text::{BATCH_ROWS, Batches};
use crate::avro;
use crate::input::OpenFile;
use crate::pieces::Part;
use crate::schema::{column_of, readable};

const BATCHES_AHEAD: usize = 2;
/// The attribute with the type of a column that ORC lacks, and that Spark stores as a number.
pub const ORC_SPARK_TYPE: &str = "spark.sql.catalyst.type";
/// Old releases of Hive name columns by their positions, so the names of the table count.
const POSITIONAL: &str = "_col";

/// The columns of a file, as they are read.
///
/// # Errors
/// `data-quality` (code `bad-file`) naming a file that is no ORC file; `invalid-job` for a type that is not read; the store's class.
pub(super) async fn columns(file: OpenFile) -> Result<Schema> {
    let source = RangeReader::new(file.clone());
    let columns = SpawnedTask::spawn_blocking(move || Ok(OrcFile::open(source)?.columns));
    columns.await.unwrap_or_else(|_| Err(undecodable(&file)))
}

/// The rows of the stripes that begin in `part`, as the projected columns of `table`.
pub(super) fn read(file: OpenFile, part: Part, table: &SchemaRef, projection: &[usize], zone: Zone) -> Batches {
    let (sender, receiver) = mpsc::channel::<Result<Option<RecordBatch>>>(BATCHES_AHEAD);
    let (source, table, projection) = (RangeReader::new(file.clone()), table.clone(), projection.to_vec());
    // The blocking task ends when its consumer is gone: its next send fails.
    let task = SpawnedTask::spawn_blocking(move || {
        let emit = |batch| sender.blocking_send(Ok(Some(batch))).is_ok();
        let outcome = OrcFile::open(source).and_then(|opened| opened.decode(&part, &table, &projection, zone, &emit));
        let _ = sender.blocking_send(outcome.map(|()| None));
    });
    stream::try_unfold((receiver, task, file), |(mut receiver, task, file)| async move {
        let batch = receiver.recv().await.unwrap_or_else(|| Err(undecodable(&file)))?;
        Ok(batch.map(|batch| (batch, (receiver, task, file))))
    })
    .boxed()
}

struct OrcFile {
    file: OpenFile,
    builder: ArrowReaderBuilder<RangeReader>,
    columns: Schema,
    clock: WriterClock,
}

impl OrcFile {
    fn open(source: RangeReader) -> Result<Self> {
        let file = source.file.clone();
        let builder = ArrowReaderBuilder::try_new(source.clone()).map_err(|error| damaged(&file, &error))?;
        let builder = builder.with_timestamp_precision(TimestampPrecision::Microsecond).with_batch_size(BATCH_ROWS);
        let footer = source.footer(&builder).map_err(|error| damaged(&file, &error))?;
        let zone = source.take_java_zone(&builder, &footer).map_err(|error| damaged(&file, &error))?;
        let fields = spark_fields(builder.schema().fields(), footer.types.first(), &footer.types);
        let fields = fields.map_err(|kind| {
            let message =
                format!("'{}' has a column of type {kind}, which is not read from ORC: write it as Parquet", file.name);
            EngineError::invalid(ErrorCode::FileType, message)
        })?;
        let columns = fields.iter().map(|field| Field::new(field.name(), readable(field.data_type()), true));
        let calendar =
            if footer.calendar() == CalendarKind::ProlepticGregorian { Julian::Nothing } else { Julian::DatesAndTimes };
        Ok(Self {
            file,
            builder,
            columns: Schema::new(columns.collect::<Fields>()),
            clock: WriterClock { calendar, zone },
        })
    }

    /// `emit` says whether more rows are wanted.
    fn decode(
        self,
        part: &Part,
        table: &Schema,
        projection: &[usize],
        zone: Zone,
        emit: &dyn Fn(RecordBatch) -> bool,
    ) -> Result<()> {
        let Self { file, mut builder, columns, clock } = self;
        let is_positional = columns.fields().iter().all(|field| field.name().starts_with(POSITIONAL));
        let mut wanted = Vec::new();
        for (index, field) in table.fields().iter().enumerate().filter(|(index, _)| projection.contains(index)) {
            let stored = column_of(&columns, field.name()).or(is_positional.then_some(index));
            wanted.extend(stored.and_then(|at| Some((at, columns.fields().get(at)?, field.name()))));
        }
        wanted.sort_by_key(|(at, _, _)| *at);
        let names: Vec<&String> = wanted.iter().map(|(_, stored, _)| stored.name()).collect();
        let mask = ProjectionMask::named_roots(builder.file_metadata().root_data_type(), &names);
        let renamed = wanted.iter().map(|(_, stored, name)| stored.as_ref().clone().with_name(*name));
        let (renamed, output) =
            (Arc::new(Schema::new(renamed.collect::<Fields>())), Arc::new(table.project(projection)?));
        if let Part::Lines { start, end } = part {
            let offset = |bytes: &u64| usize::try_from(*bytes).unwrap_or(usize::MAX);
            builder = builder.with_file_byte_range(offset(start)..offset(end));
        }
        let place = format!("'{}'", file.name);
        for batch in builder.with_projection(mask).build() {
            let batch = batch.map_err(|error| damaged(&file, &error))?;
            let batch = shaped(&replace_in_batch(&batch, &|values| clock.as_in_spark(values, zone))?, &renamed)?;
            if !emit(avro::shaped(&place, &batch, &BTreeSet::new(), &output)?) {
                break;
            }
        }
        Ok(())
    }
}

/// The decoded `fields` of `parent` with Spark's types; else the name of one that is not read.
fn spark_fields(fields: &Fields, parent: Option<&Type>, types: &[Type]) -> Result<Fields, String> {
    let stored = parent.into_iter().flat_map(|parent| &parent.subtypes).map(|id| types.get(usize::try_from(*id).ok()?));
    let field = |(field, stored): (&FieldRef, Option<&Type>)| {
        let children = |fields: &Fields| spark_fields(fields, stored, types);
        let attribute = stored.and_then(|stored| stored.attributes.iter().find(|pair| pair.key() == ORC_SPARK_TYPE));
        let data_type = match (field.data_type(), attribute.map_or("", |pair| pair.value())) {
            (DataType::Int64, "timestamp_ntz") => DataType::Timestamp(TimeUnit::Microsecond, None),
            (DataType::Int32 | DataType::Int64, kind) if kind.starts_with("interval") || kind.starts_with("time") => {
                return Err(kind.to_owned());
            }
            (DataType::Union(..), _) => return Err("uniontype".to_owned()),
            (DataType::Timestamp(..), _) => timestamp(),
            (DataType::Struct(fields), _) => DataType::Struct(children(fields)?),
            (DataType::List(item), _) => {
                DataType::List(children(&[item.clone()].into())?.first().unwrap_or(item).clone())
            }
            (DataType::Map(entries, is_sorted), _) if let DataType::Struct(sides) = entries.data_type() => {
                DataType::Map(
                    Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(children(sides)?))),
                    *is_sorted,
                )
            }
            (other, _) => other.clone(),
        };
        Ok(field.as_ref().clone().with_data_type(data_type))
    };
    fields.iter().zip(stored).map(field).collect()
}

/// An error of the store keeps its class.
fn damaged(file: &OpenFile, error: &(dyn std::error::Error + 'static)) -> EngineError {
    find_own(error).unwrap_or_else(|| file.bad(format!("it is no whole ORC file: {error}")))
}

/// `orc-rust` panics at some damage.
fn undecodable(file: &OpenFile) -> EngineError {
    file.bad("it is no whole ORC file")
}
