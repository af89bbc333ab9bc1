//! Rows as an ORC file. Edge: the writer cannot move between threads, so it has one of its own.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::compute::min;
use arrow::datatypes::{DataType, Date32Type, SchemaRef, TimestampMicrosecondType};
use lake_engine_base::nested::replace_in_batch;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::{Zone, day_of};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::{Options, jvm_zone};
use orc_rust::ArrowWriterBuilder;
use orc_rust::compression::CompressionType;
use tokio::sync::{mpsc, oneshot};

use crate::export::shared_buffer::SharedBuffer;

/// 1582-10-15. Spark would take earlier days for those of the Julian calendar.
const FIRST_GREGORIAN_DAY: i32 = -141_427;

pub(super) struct OrcEncoder {
    pub(super) extension: &'static str,
    zone: Zone,
    /// The thread ends the file when this is gone.
    batches: Option<mpsc::Sender<RecordBatch>>,
    outcome: oneshot::Receiver<Result<()>>,
    buffer: SharedBuffer,
}

impl OrcEncoder {
    pub(super) fn new(columns: &SchemaRef, options: &Options) -> Result<Self> {
        if let Some(field) = columns.fields().iter().find(|field| !is_written(field.data_type())) {
            return Err(unwritable(format!("column '{}' has the type {}", field.name(), sql_type(field.data_type()))));
        }
        let ((codec, extension), zone, buffer) = (codec(options)?, jvm_zone(options)?, SharedBuffer::default());
        let stored = with_wall_clock_times(&RecordBatch::new_empty(columns.clone()), zone)?.schema();
        let (batches, mut waiting) = mpsc::channel(1);
        let (report, outcome) = oneshot::channel();
        let out = buffer.clone();
        let mut encode = move || {
            let builder = ArrowWriterBuilder::new(out.clone(), stored.clone());
            let mut writer = codec.into_iter().fold(builder, ArrowWriterBuilder::with_compression).try_build()?;
            while let Some(batch) = waiting.blocking_recv() {
                writer.write(&batch)?;
            }
            writer.close()
        };
        std::thread::Builder::new()
            .name("orc-writer".to_owned())
            .spawn(move || report.send(encode().map_err(unwritable)).is_ok())?;
        Ok(Self { extension, zone, batches: Some(batches), outcome, buffer })
    }

    pub(super) async fn write(&mut self, rows: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        let rows = with_wall_clock_times(rows, self.zone)?;
        if let Some(batches) = &self.batches
            && batches.send(rows).await.is_err()
        {
            return self.finish(out).await;
        }
        self.buffer.drain_into(out);
        Ok(())
    }

    pub(super) async fn finish(&mut self, out: &mut Vec<u8>) -> Result<()> {
        self.batches = None;
        (&mut self.outcome).await.map_err(|_| EngineError::internal("the writer of an ORC file has failed"))??;
        self.buffer.drain_into(out);
        Ok(())
    }
}

/// `orc-rust` writes no others.
fn is_written(data_type: &DataType) -> bool {
    use DataType::{Binary, Boolean, Date32, Float32, Float64, Timestamp, Utf8};
    data_type.is_signed_integer()
        || matches!(data_type, Boolean | Float32 | Float64 | Utf8 | Binary | Date32 | Timestamp(_, Some(_)))
}

fn with_wall_clock_times(rows: &RecordBatch, zone: Zone) -> Result<RecordBatch> {
    Ok(replace_in_batch(rows, &|values| {
        let (first_day, stored): (_, ArrayRef) =
            if let Some(instants) = values.as_primitive_opt::<TimestampMicrosecondType>() {
                let shown = instants.unary::<_, TimestampMicrosecondType>(|instant| zone.local(instant));
                (min(&shown).map(day_of), Arc::new(shown))
            } else {
                (values.as_primitive_opt::<Date32Type>().and_then(min), values.clone())
            };
        if first_day.is_some_and(|day| day < FIRST_GREGORIAN_DAY) {
            return Err(unwritable("a date is before 1582-10-15").into());
        }
        Ok(Some(stored))
    })?)
}

fn codec(options: &Options) -> Result<(Option<CompressionType>, &'static str)> {
    let name = if options.get("compression").is_some() { "compression" } else { "orc.compress" };
    match options.get(name).unwrap_or("snappy").to_lowercase().as_str() {
        "none" | "uncompressed" => Ok((None, "orc")),
        "snappy" => Ok((Some(CompressionType::Snappy), "snappy.orc")),
        "zlib" => Ok((Some(CompressionType::Zlib), "zlib.orc")),
        "zstd" => Ok((Some(CompressionType::Zstd), "zstd.orc")),
        "lz4" => Ok((Some(CompressionType::Lz4), "lz4.orc")),
        _ => Err(options.invalid_value(name, "none, snappy, zlib, zstd or lz4")),
    }
}

fn unwritable(reason: impl std::fmt::Display) -> EngineError {
    EngineError::invalid(
        ErrorCode::FileType,
        format!("these rows are not written as ORC, because {reason}: write Parquet"),
    )
}
