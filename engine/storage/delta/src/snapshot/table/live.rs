//! The live data files of a table, found and counted by replaying its log. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::physical_expr::PhysicalExpr;
use delta_kernel::Engine;
use delta_kernel::engine::arrow_data::EngineDataArrowExt;
use delta_kernel::scan::{Scan, ScanBuilder, StatsOptions};
use deltalake_core::{DeltaResult, DeltaTableError};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::Result;

use super::Snapshot;
use crate::log::files::LiveFile;
use crate::log::replay;
use crate::log::size::Size;
use crate::log::stats::sketches::Kept;

/// Files that are looked at before others on the thread get their turn.
const TAKEN_AT_ONCE: usize = 10_000;
const MAX_BATCHES_AHEAD: usize = 100;

impl Snapshot {
    /// Every live data file, read from the log once.
    ///
    /// # Errors
    /// The store's class.
    pub async fn live_files(&self) -> Result<Arc<[LiveFile]>> {
        let read = || async {
            let mut batches = self.replayed()?;
            let mut files: Vec<LiveFile> = Vec::new();
            let mut kept = Kept::default();
            loop {
                match batches.try_next().await {
                    Ok(Some(batch)) => {
                        files.extend(replay::live_files(&batch)?.into_iter().map(|file| kept.file(file)))
                    }
                    Ok(None) => return Ok(Arc::from(files)),
                    Err(error) => return Err(self.read_error(error).await),
                }
            }
        };
        self.inner.files.get_or_try_init(read).await.cloned()
    }

    /// For each of the live `files` whether `predicate`, which is not over partitions alone, may hold for one of its rows. What
    /// the log says of a column is parsed for the first query, not for each.
    ///
    /// # Errors
    /// As [`crate::log::stats::may_match`].
    pub(crate) fn may_match(&self, predicate: &Arc<dyn PhysicalExpr>, files: &[LiveFile]) -> Result<Vec<bool>> {
        // A copy has its partition values in the zone of one session.
        if self.inner.files.get().is_some_and(|own| !std::ptr::eq(own.as_ref(), files)) {
            return crate::log::stats::may_match(&self.inner.columns, predicate, files);
        }
        self.inner.statistics.may_match(&self.inner.columns, predicate, files)
    }

    /// About how many different values the column has, once [`Self::live_files`] were read.
    pub fn distinct_count(&self, column: &str) -> Option<usize> {
        let position = self.inner.columns.scan.index_of(column).ok()?;
        let whole = self.inner.statistics.whole(&self.inner.columns, self.inner.files.get()?);
        whole.column_statistics.get(position)?.distinct_count.get_value().copied()
    }

    /// What the kernel's replay of the log gives, a row for each live file. It is not asked for partition columns: their
    /// values would be parsed, and those from before a type was widened do not parse.
    fn replayed(&self) -> Result<BoxStream<'static, DeltaResult<RecordBatch>>> {
        if self.inner.is_blank {
            return Ok(futures::stream::empty::<DeltaResult<RecordBatch>>().boxed());
        }
        let (schema, partition_by) = (self.inner.kernel.schema(), self.inner.kernel.metadata().partition_columns());
        let in_files = schema.fields().map(|field| field.name()).filter(|name| !partition_by.contains(name));
        let in_files = schema.project(&in_files.collect::<Vec<_>>()).map_err(DeltaTableError::from)?;
        // The kernel makes JSON of statistics that a checkpoint has only as a struct, if it is asked for that struct.
        let lacks_json = self
            .properties()
            .get("delta.checkpoint.writeStatsAsJson")
            .is_some_and(|value| value.eq_ignore_ascii_case("false"));
        let statistics = if lacks_json { StatsOptions::all() } else { StatsOptions::json_only() };
        let scan = ScanBuilder::new(self.inner.kernel.scan_builder().build()?.snapshot().clone());
        let scan = scan.with_schema(in_files).with_stats(statistics).build().map_err(DeltaTableError::from)?;
        let (location, engine) = (self.location().clone(), self.engine());
        let replay = async move {
            let permit = super::kernel_permit(&location).await;
            run_replay(scan, engine).inspect(move |_| {
                let _held = &permit;
            })
        };
        Ok(futures::stream::once(replay).flatten().boxed())
    }

    /// Counts the live files that are `wanted` on top of `size`, without keeping them.
    ///
    /// # Errors
    /// As [`Self::live_files`].
    pub async fn count(&self, mut size: Size, wanted: impl Fn(&LiveFile) -> bool) -> Result<Size> {
        let add = |file: &LiveFile| {
            if wanted(file) {
                size.add(file);
            }
            Ok(())
        };
        self.each_file(add).await?;
        Ok(size)
    }

    /// Gives every live file to `take`, without keeping them.
    ///
    /// # Errors
    /// As [`Self::live_files`]; those of `take`.
    pub async fn each_file(&self, mut take: impl FnMut(&LiveFile) -> Result<()>) -> Result<()> {
        if let Some(files) = self.inner.files.get() {
            return files.iter().try_for_each(take);
        }
        let mut batches = self.replayed()?;
        loop {
            let batch = match batches.try_next().await {
                Ok(Some(batch)) => batch,
                Ok(None) => return Ok(()),
                Err(error) => return Err(self.read_error(error).await),
            };
            for first in (0..batch.num_rows()).step_by(TAKEN_AT_ONCE) {
                let some = batch.slice(first, TAKEN_AT_ONCE.min(batch.num_rows() - first));
                replay::live_files(&some)?.iter().try_for_each(&mut take)?;
                tokio::task::yield_now().await;
            }
        }
    }

    /// Number of live files and their bytes, when they were read for something else.
    pub fn known_size(&self) -> Option<(u64, u64)> {
        let files = self.inner.files.get()?;
        Some((files.len() as u64, files.iter().map(|file| file.size).sum()))
    }

    /// Number of live files and their bytes.
    ///
    /// # Errors
    /// As [`Self::live_files`].
    #[cfg(test)]
    pub(crate) async fn size(&self) -> Result<(usize, u64)> {
        let files = self.live_files().await?;
        Ok((files.len(), files.iter().map(|file| file.size).sum()))
    }
}

/// The kernel blocks, so it runs on a thread of its own. The stream ends with that thread's error, also after a panic.
fn run_replay(scan: Scan, engine: Arc<dyn Engine>) -> BoxStream<'static, DeltaResult<RecordBatch>> {
    let (sender, mut receiver) = tokio::sync::mpsc::channel(MAX_BATCHES_AHEAD);
    let thread = tokio::task::spawn_blocking(move || -> DeltaResult<()> {
        for files in scan.scan_metadata(engine.as_ref())? {
            let batch = files?.scan_files.apply_selection_vector()?.try_into_record_batch()?;
            if sender.blocking_send(Ok(batch)).is_err() {
                break;
            }
        }
        Ok(())
    });
    let failure = futures::stream::once(thread).filter_map(|outcome| {
        let outcome = outcome.unwrap_or_else(|panic| Err(DeltaTableError::Generic(panic.to_string())));
        std::future::ready(outcome.err().map(Err))
    });
    futures::stream::poll_fn(move |context| receiver.poll_recv(context)).chain(failure).boxed()
}
