//! The writer of one partition's data files ([design](../../../../../docs/design/table-storage.md#writing-parquet)). Edge.
//!
//! `lake_engine_parquet` makes the bytes of a file.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use chrono::Utc;
use datafusion::common::runtime::SpawnedTask;
use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result};
use lake_engine_parquet::encode::FileEncoder;
use object_store::ObjectStore;
use object_store::buffered::BufWriter;
use object_store::path::Path;
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use tokio::io::AsyncWriteExt;
use uuid::Uuid;

use super::parallel_encoding::encode_in_parallel;
use super::summary::summary;
use super::uploads::{PART_BYTES, UPLOADS_PER_FILE};

/// Rows encoded between two looks at the size of a file.
const ROWS_AT_ONCE: usize = 8192;

/// What all files of one writer have in common.
pub(super) struct Series {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) folder: Path,
    pub(super) partition_values: HashMap<String, Option<String>>,
    pub(super) schema: SchemaRef,
    pub(super) properties: WriterProperties,
    /// Such as `.snappy.parquet`.
    pub(super) extension: &'static str,
    /// A file ends at about this size.
    pub(super) file_bytes: u64,
    /// So many columns have statistics in the log.
    pub(super) indexed_columns: usize,
    /// How many may encode its columns at once.
    pub(super) threads: usize,
}

/// Writes the rows of one partition into one file after the other.
pub(super) struct DataFileWriter {
    series: Series,
    id: Uuid,
    open: Option<OpenFile>,
    /// The end of the previous file's upload, which goes on while the next file is encoded.
    ending: Option<SpawnedTask<Result<()>>>,
    adds: Vec<Add>,
}

struct OpenFile {
    path: Path,
    encoder: FileEncoder,
    upload: BufWriter,
}

impl DataFileWriter {
    pub(super) fn new(series: Series) -> Self {
        Self { series, id: Uuid::new_v4(), open: None, ending: None, adds: Vec::new() }
    }

    /// Takes rows with the columns of the files. Their texts may be views.
    pub(super) async fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        for start in (0..rows.num_rows()).step_by(ROWS_AT_ONCE) {
            if self.open.is_none() {
                self.open = Some(self.next_file()?);
            }
            let file = self.open.as_mut().ok_or_else(|| EngineError::internal("an open data file was lost"))?;
            let part = rows.slice(start, ROWS_AT_ONCE.min(rows.num_rows() - start));
            encode_in_parallel(&mut file.encoder, part, self.series.threads).await.map_err(unwritable)?;
            for bytes in file.encoder.take() {
                file.upload.put(bytes).await?;
            }
            if file.encoder.bytes() as u64 >= self.series.file_bytes {
                self.end_file().await?;
            }
        }
        Ok(())
    }

    /// The actions of all files, once these are stored.
    pub(super) async fn close(mut self) -> Result<Vec<Add>> {
        self.end_file().await?;
        self.wait().await?;
        Ok(self.adds)
    }

    /// Gives the open file up. Earlier ones stay behind as orphans.
    pub(super) async fn abort(mut self) -> Result<()> {
        let earlier = self.wait().await;
        if let Some(file) = &mut self.open {
            file.upload.abort().await?;
        }
        earlier
    }

    fn next_file(&self) -> Result<OpenFile> {
        let Series { store, folder, schema, properties, extension, .. } = &self.series;
        let path = folder.clone().join(format!("part-{:05}-{}-c000{extension}", self.adds.len(), self.id));
        let part_bytes = usize::try_from(PART_BYTES).unwrap_or(usize::MAX);
        let upload =
            BufWriter::with_capacity(store.clone(), path.clone(), part_bytes).with_max_concurrency(UPLOADS_PER_FILE);
        let encoder = FileEncoder::new(schema.clone(), properties.clone()).map_err(unwritable)?;
        Ok(OpenFile { path, encoder, upload })
    }

    async fn end_file(&mut self) -> Result<()> {
        self.wait().await?;
        let Some(file) = &mut self.open else { return Ok(()) };
        let footer = file.encoder.finish().map_err(unwritable)?;
        let Some(OpenFile { path, mut encoder, mut upload }) = self.open.take() else { return Ok(()) };
        self.adds.push(Add {
            path: path.to_string(),
            partition_values: self.series.partition_values.clone(),
            size: i64::try_from(encoder.bytes()).unwrap_or(i64::MAX),
            modification_time: Utc::now().timestamp_millis(),
            data_change: true,
            stats: Some(summary(&footer, &encoder.omitted_bounds, &self.series.schema, self.series.indexed_columns)),
            ..Add::default()
        });
        let rest = encoder.take();
        self.ending = Some(SpawnedTask::spawn(async move {
            for bytes in rest {
                upload.put(bytes).await?;
            }
            upload.shutdown().await.map_err(EngineError::from)
        }));
        Ok(())
    }

    async fn wait(&mut self) -> Result<()> {
        // The task stays here meanwhile. If it went with a dropped query, its upload would be neither completed nor aborted.
        let Some(ending) = &mut self.ending else { return Ok(()) };
        let ended = ending.await;
        self.ending = None;
        ended.map_err(|error| EngineError::internal(error.to_string()))?
    }
}

/// The usual conversion of such an error blames a file that was read.
fn unwritable(error: ParquetError) -> EngineError {
    EngineError::internal(format!("cannot encode a data file: {error}"))
}

#[cfg(test)]
mod tests;
