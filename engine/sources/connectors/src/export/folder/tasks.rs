//! The part files of a folder, written by the tasks of a query. Edge.
//!
//! Each attempt writes hidden files into a hidden folder. The planning process renames those of the attempts that have answered, and
//! removes the rest with the folder.

use std::path::PathBuf;
use std::sync::Arc;

use datafusion::execution::TaskContext;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use futures::future::BoxFuture;
use lake_engine_base::Result;
use lake_engine_base::sink::{Offload, Sink, SinkExec};
use lake_engine_stores::{ScratchFolder, Stores, parse_url};
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use url::Url;

use super::parts::{PartFiles, StagedParts};
use super::{Destination, FolderTarget, Found, write_parts};

/// Writes the part files of one partition.
#[derive(Debug, Serialize, Deserialize)]
pub struct FolderWrite {
    to: FolderTarget,
    staging: Url,
    /// The local folder of `to`, if it was not there.
    new_folder: Option<PathBuf>,
}

/// What tasks have added to a folder.
#[derive(Debug, Default)]
pub struct WrittenFiles {
    /// Of all files.
    pub rows: u64,
    /// In their store.
    pub paths: Vec<Path>,
}

/// As [`super::save`] for a plan that reads so many bytes, each of whose partitions is ordered by `to.partition_by`. With `None` the
/// workers could not do it, and the folder is as it was.
///
/// # Errors
/// As there.
pub async fn save_in_tasks(
    stores: &Arc<Stores>,
    to: &FolderTarget,
    found: Found,
    (rows, bytes): (Arc<dyn ExecutionPlan>, u64),
    offload: Offload<'_>,
) -> Result<Option<WrittenFiles>> {
    let Some(destination) = Destination::open(stores, to, found).await? else {
        return Ok(Some(WrittenFiles::default()));
    };
    if destination.is_file {
        return Ok(None);
    }
    let mut files = PartFiles::new(stores, destination.store.clone(), to, None)?;
    let new_folder = destination.local.clone().filter(|path| !path.exists());
    let staging = ScratchFolder::create(stores, &parse_url(&to.url)?).await?;
    let sink = FolderWrite { to: to.clone(), staging: staging.url().clone(), new_folder: new_folder.clone() };
    let write = async {
        let Some(answers) = offload(Arc::new(SinkExec::<FolderWrite>::new(sink, rows)), bytes).await? else {
            return Ok(None);
        };
        let tasks = SinkExec::<FolderWrite>::outputs(&answers)?;
        let count: usize = tasks.iter().map(|(rows, _)| rows).sum();
        for (number, (rows, parts)) in tasks.into_iter().enumerate() {
            // One empty file keeps the columns.
            if rows > 0 || (count, number) == (0, 0) {
                files.adopt(number, parts)?;
            }
        }
        let written = WrittenFiles { rows: count as u64, paths: files.paths.clone() };
        destination.commit(files).await.map(|()| Some(written))
    };
    let outcome = Box::pin(write).await;
    staging.remove().await;
    if let Some(path) = new_folder.filter(|_| !matches!(outcome, Ok(Some(_)))) {
        // It would make the next write fail. Another writer may have files there by now.
        let _ = std::fs::remove_dir(path);
    }
    outcome
}

impl Sink for FolderWrite {
    const KIND: u8 = 10;
    const NAME: &'static str = "FolderWriteExec";
    type Output = (usize, StagedParts);

    fn write(&self, rows: SendableRecordBatchStream, context: Arc<TaskContext>) -> BoxFuture<'_, Result<Self::Output>> {
        Box::pin(async move {
            let stores = Stores::of(&context)?;
            let mut staging = ScratchFolder::enter(&stores, &self.staging).await?;
            staging.new_parent.clone_from(&self.new_folder);
            let root = Stores::path(&parse_url(&self.to.url)?)?.to_string();
            let mut files = PartFiles::new(&stores, staging.store.clone(), &self.to, Some(staging.path.to_string()))?;
            let count = Box::pin(write_parts(&mut files, &self.to, &root, rows)).await?;
            lake_proto::point::reached("task-before-close");
            Ok((count, files.hand_over()))
        })
    }
}
