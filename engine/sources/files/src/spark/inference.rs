//! Finds the types in each piece of CSV and JSON files, on workers or on all cores of this process. Edge.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::sink::{Offload, Sink, SinkExec};
use lake_engine_base::{EngineError, Result, worklist};
use lake_engine_functions::records::InferredType;
use lake_engine_stores::Stores;
use serde::{Deserialize, Serialize};
use url::Url;

use super::listing::ListedFile;
use super::scan::is_ignored;
use super::{Options, csv, json, sampling, text};
use crate::input::OpenFile;
use crate::pieces::{self, Part, Piece};

/// Files or pieces that one process looks into at once.
pub(super) const MAX_CONCURRENT_READS: usize = 16;
const TASK_BYTES: u64 = 8 << 20;
const MAX_TASKS: usize = 1_000;

/// What is looked for in the pieces of a work list.
#[derive(Debug, Serialize, Deserialize)]
pub struct SchemaInference {
    pub(super) options: Options,
    /// It gives the columns. `None` for JSON.
    pub(super) csv_first_record: Option<Vec<String>>,
}

/// The types that have been seen so far. Only those of the files' format are filled.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct InferredTypes {
    pub(super) csv: Vec<DataType>,
    pub(super) json: InferredType,
}

/// A piece, the URL that picks its store, and the name of its file in messages.
type WorkItem = (Piece, Url, String);

impl SchemaInference {
    pub(super) async fn run(self, files: &[ListedFile], offload: Option<Offload<'_>>) -> Result<InferredTypes> {
        match Box::pin(sampling::sample(files, &self.options)).await {
            Ok(Some((sample, options))) => return Self { options, ..self }.read(sample, Part::Whole).await,
            Err(error) if !is_ignored(&error, &self.options) => return Err(error),
            _ => {}
        }
        let inference = Arc::new(self);
        if let Some(offload) = offload
            && let Some(types) = inference.run_on_workers(files, offload).await?
        {
            return Ok(types);
        }
        let cores = std::thread::available_parallelism().map_or(1, usize::from).min(MAX_CONCURRENT_READS);
        let (can_split, mut looks) = (text::can_split(&inference.options)?, Vec::new());
        for file in files {
            for piece in pieces::of_text(std::slice::from_ref(&file.open.file), cores, can_split) {
                let (inference, file) = (inference.clone(), file.open.clone());
                looks.push(in_own_task(async move { inference.read(file, piece.part).await }));
            }
        }
        let found: Vec<InferredTypes> = stream::iter(looks).buffered(2 * cores).try_collect().await?;
        Ok(inference.merge(found))
    }

    async fn run_on_workers(
        self: &Arc<Self>,
        files: &[ListedFile],
        offload: Offload<'_>,
    ) -> Result<Option<InferredTypes>> {
        let bytes: u64 = files.iter().map(|file| file.open.file.size).sum();
        let task_bytes = TASK_BYTES.max(bytes / MAX_TASKS as u64);
        let tasks = |bytes: u64| usize::try_from(bytes.div_ceil(task_bytes)).unwrap_or(MAX_TASKS);
        let (can_split, mut items) = (text::can_split(&self.options)?, Vec::<WorkItem>::new());
        for ListedFile { open, base, .. } in files {
            let pieces = pieces::of_text(std::slice::from_ref(&open.file), tasks(open.file.size), can_split);
            items.extend(pieces.into_iter().map(|piece| (piece, base.clone(), open.name.clone())));
        }
        let list = worklist::leaf(&worklist::split_in_order(items, tasks(bytes), |item| item.0.bytes()))?;
        let rows = offload(Arc::new(SinkExec::<Self>::new(self.clone(), list)), bytes).await?;
        // The answer about very deep JSON is beyond the depth that serde_json reads.
        Ok(rows.and_then(|rows| SinkExec::<Self>::outputs(&rows).ok()).map(|found| self.merge(found)))
    }

    async fn read(&self, file: OpenFile, part: Part) -> Result<InferredTypes> {
        let (options, mut types) = (self.options.clone(), InferredTypes::default());
        let read = match self.csv_first_record.clone() {
            Some(first) => {
                Box::pin(csv::infer::piece_types(file, part, options, first)).await.map(|csv| types.csv = csv)
            }
            None => Box::pin(json::infer::piece_type(file, part, options)).await.map(|json| types.json = json),
        };
        match read {
            Err(error) if !is_ignored(&error, &self.options) => Err(error),
            _ => Ok(types),
        }
    }

    fn merge(&self, found: Vec<InferredTypes>) -> InferredTypes {
        let csv = vec![DataType::Null; self.csv_first_record.as_ref().map_or(0, Vec::len)];
        let mut all = InferredTypes { csv, json: InferredType::default() };
        for piece in found {
            all.json.merge(piece.json);
            for (known, other) in all.csv.iter_mut().zip(&piece.csv) {
                *known = csv::infer::widen(known, other, &self.options);
            }
        }
        all
    }
}

impl Sink for SchemaInference {
    const KIND: u8 = 9;
    const NAME: &'static str = "SchemaInferenceExec";
    type Output = InferredTypes;

    fn write(
        &self,
        mut lists: SendableRecordBatchStream,
        context: Arc<TaskContext>,
    ) -> BoxFuture<'_, Result<InferredTypes>> {
        Box::pin(async move {
            let (stores, mut found) = (Stores::of(&context)?, Vec::new());
            while let Some(list) = lists.try_next().await? {
                for (Piece { file, part }, base, name) in worklist::pieces::<WorkItem>(&list)? {
                    found.push(self.read(OpenFile { store: stores.store(&base)?, name, file }, part).await?);
                }
            }
            Ok(self.merge(found))
        })
    }
}

/// The task starts when the future is first polled.
pub(super) fn in_own_task<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> BoxFuture<'static, Result<T>> {
    Box::pin(
        async move { SpawnedTask::spawn(work).join().await.map_err(|error| EngineError::internal(error.to_string()))? },
    )
}
