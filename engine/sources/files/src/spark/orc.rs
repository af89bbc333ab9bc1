//! ORC files as Spark reads them, on the blocking pool. Edge.

use std::collections::BTreeSet;
use std::io::{self, Read as _};
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit, TimestampMicrosecondType};
use bytes::{Buf as _, Bytes};
use datafusion::common::runtime::SpawnedTask;
use futures::{StreamExt, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::error::find_own;
use lake_engine_base::nested::replace_in_batch;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_functions::timestamp;
use lake_engine_optimizer::workarounds::old_dates::Julian;
use orc_prost::Message;
use orc_rust::compression::Decompressor;
use orc_rust::projection::ProjectionMask;
use orc_rust::proto::r#type::Kind;
use orc_rust::proto::{CalendarKind, Footer, PostScript, StripeFooter, Type};
use orc_rust::reader::ChunkReader;
use orc_rust::{ArrowReaderBuilder, TimestampPrecision};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::text::{BATCH_ROWS, Batches};
use crate::avro;
use crate::input::OpenFile;
use crate::pieces::Part;
use crate::schema::{UTC, column_of, readable};

const BATCHES_AHEAD: usize = 2;
/// The attribute with the type of a column that ORC lacks, and that Spark stores as a number.
pub const ORC_SPARK_TYPE: &str = "spark.sql.catalyst.type";
/// Old releases of Hive name columns by their positions, so the names of the table count.
const POSITIONAL: &str = "_col";
/// In microseconds since 1970.
const YEAR_1900: i64 = -2_208_988_800_000_000;
const YEAR_2025: i64 = 1_735_689_600_000_000;
const HALF_YEAR: i64 = 182 * 86_400_000_000;

/// The columns of a file, as they are read.
///
/// # Errors
/// `data-quality` (code `bad-file`) naming a file that is no ORC file; `invalid-job` for a type that is not read; the store's class.
pub(super) async fn columns(file: OpenFile) -> Result<Schema> {
    let source = RangeReader { file: file.clone(), runtime: Handle::current() };
    let columns = SpawnedTask::spawn_blocking(move || Ok(OrcFile::open(source)?.columns));
    columns.await.unwrap_or_else(|_| Err(undecodable(&file)))
}

/// The rows of the stripes that begin in `part`, as the projected columns of `table`.
pub(super) fn read(file: OpenFile, part: Part, table: &SchemaRef, projection: &[usize], zone: Zone) -> Batches {
    let (sender, receiver) = mpsc::channel::<Result<Option<RecordBatch>>>(BATCHES_AHEAD);
    let (source, table, projection) =
        (RangeReader { file: file.clone(), runtime: Handle::current() }, table.clone(), projection.to_vec());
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

/// How the writer of a file has counted dates and times.
#[derive(Clone, Copy)]
struct WriterClock {
    calendar: Julian,
    /// The zone of a writer in Java.
    zone: Option<Zone>,
}

impl OrcFile {
    fn open(source: RangeReader) -> Result<Self> {
        let file = source.file.clone();
        let builder = ArrowReaderBuilder::try_new(source.clone()).map_err(|error| damaged(&file, &error))?;
        let builder = builder.with_timestamp_precision(TimestampPrecision::Microsecond).with_batch_size(BATCH_ROWS);
        let footer = source.footer(&builder).map_err(|error| damaged(&file, &error))?;
        let zone = source.java_zone(&builder, &footer).map_err(|error| damaged(&file, &error))?;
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

impl WriterClock {
    /// Dates and timestamps in today's calendar. A `timestamp` of ORC is what clocks show, which Spark takes for those of its `host`.
    fn as_in_spark(self, values: &ArrayRef, host: Zone) -> datafusion::error::Result<Option<ArrayRef>> {
        let each = |times: &ArrayRef, change: &dyn Fn(i64) -> i64| -> ArrayRef {
            let times = times.as_primitive::<TimestampMicrosecondType>();
            Arc::new(times.unary::<_, TimestampMicrosecondType>(change).with_timezone(UTC))
        };
        match values.data_type() {
            DataType::Timestamp(TimeUnit::Microsecond, None) => {
                let shown = self.calendar.converted(each(values, &|local| self.as_shown(local)))?;
                Ok(Some(each(&shown, &|local| host.instant(local))))
            }
            DataType::Date32 | DataType::Timestamp(..) => self.calendar.converted(values.clone()).map(Some),
            _ => Ok(None),
        }
    }

    /// Before 1900, Java's old classes have today's standard time where `orc-rust` has taken local mean time.
    fn as_shown(self, local: i64) -> i64 {
        let Some(zone) = self.zone.filter(|zone| local < YEAR_1900 + HALF_YEAR && zone.instant(local) < YEAR_1900)
        else {
            return local;
        };
        let standard = zone.offset(YEAR_2025).min(zone.offset(YEAR_2025 + HALF_YEAR));
        zone.instant(local).saturating_add(i64::from(standard) * 1_000_000)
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

/// Reads ranges of a file for a thread that may block.
#[derive(Clone)]
struct RangeReader {
    file: OpenFile,
    runtime: Handle,
}

impl RangeReader {
    /// `orc-rust` keeps neither the attributes of types nor the calendar.
    fn footer(&self, opened: &ArrowReaderBuilder<Self>) -> io::Result<Footer> {
        let before = |end: u64, length: u64| self.get_bytes(end.saturating_sub(length), length);
        let end = self.len().saturating_sub(1);
        let script_length = u64::from(self.get_bytes(end, 1)?.first().copied().unwrap_or(0));
        let script = PostScript::decode(before(end, script_length)?)?;
        decode_message(before(end.saturating_sub(script_length), script.footer_length())?, opened)
    }

    /// The time zone of the first stripe, if Java has written the file.
    fn java_zone(&self, opened: &ArrowReaderBuilder<Self>, footer: &Footer) -> io::Result<Option<Zone>> {
        let has_timestamps = footer.types.iter().any(|stored| stored.kind() == Kind::Timestamp);
        let stripe =
            opened.file_metadata().stripe_metadatas().first().filter(|_| has_timestamps && footer.writer() == 0);
        let Some(stripe) = stripe else { return Ok(None) };
        let footer: StripeFooter =
            decode_message(self.get_bytes(stripe.footer_offset(), stripe.footer_length())?, opened)?;
        Ok(Zone::find(footer.writer_timezone()))
    }
}

fn decode_message<M: Message + Default>(stored: Bytes, opened: &ArrowReaderBuilder<RangeReader>) -> io::Result<M> {
    let mut bytes = Vec::new();
    Decompressor::new(stored, opened.file_metadata().compression(), Vec::new()).read_to_end(&mut bytes)?;
    Ok(M::decode(bytes.as_slice())?)
}

impl ChunkReader for RangeReader {
    type T = bytes::buf::Reader<Bytes>;

    fn len(&self) -> u64 {
        self.file.file.size
    }

    fn get_read(&self, start: u64) -> io::Result<Self::T> {
        self.get_bytes(start, self.len().saturating_sub(start)).map(Bytes::reader)
    }

    fn get_bytes(&self, start: u64, length: u64) -> io::Result<Bytes> {
        match start.checked_add(length).filter(|end| *end <= self.len()) {
            Some(_) if length == 0 => Ok(Bytes::new()),
            Some(end) => self.runtime.block_on(self.file.range(start..end)).map_err(io::Error::other),
            None => Err(io::Error::other("its footer names bytes beyond its end")),
        }
    }
}

/// An error of the store keeps its class.
fn damaged(file: &OpenFile, error: &(dyn std::error::Error + 'static)) -> EngineError {
    find_own(error).unwrap_or_else(|| file.bad(format!("it is no whole ORC file: {error}")))
}

/// `orc-rust` panics at some damage.
fn undecodable(file: &OpenFile) -> EngineError {
    file.bad("it is no whole ORC file")
}
