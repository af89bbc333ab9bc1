//! Rows that several queries on a cluster read: a cache, the batch of a stream, local data. Edge.
//!
//! They are files of Arrow's stream format in a [`ScratchFolder`], so they have any type, and outlive the worker that wrote them.

mod scan;

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use arrow::ipc::CompressionType;
use arrow::ipc::writer::{IpcWriteOptions, StreamWriter};
use datafusion::catalog::{Session, TableProvider};
use datafusion::execution::TaskContext;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::batches::split;
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::sink::Sink;
use lake_engine_base::{Result, worklist};
use lake_engine_stores::{ScratchFolder, Stores};
use lake_macros::async_impl;
use object_store::ObjectStoreExt;
use serde::{Deserialize, Serialize};
use url::Url;

pub use self::scan::RowFilesScanExec;

/// A task has one whole file in memory, where no pool counts it.
const FILE_BYTES: usize = 16 << 20;

/// One file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RowFile {
    name: String,
    rows: usize,
    bytes: usize,
}

/// Writes each partition into files of the [`ScratchFolder`] at this URL.
#[derive(Debug, Serialize, Deserialize)]
pub struct RowFilesWrite(pub Url);

/// The files as a table. They are removed with it and its last scan.
#[derive(Debug)]
pub struct RowFiles {
    /// Where they are.
    pub folder: Arc<ScratchFolder>,
    /// Its names, and types that the written columns can be cast to.
    pub schema: SchemaRef,
    /// The outputs of [`RowFilesWrite`].
    pub partitions: Vec<Vec<RowFile>>,
}

impl RowFiles {
    /// The number of all rows.
    pub fn rows(&self) -> u64 {
        self.partitions.iter().flatten().map(|file| file.rows as u64).sum()
    }

    /// A scan with the partitions that were written.
    pub(crate) fn scan_all(&self) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(RowFilesScanExec::new(self, None, worklist::leaf(&self.partitions)?)?))
    }
}

#[async_impl]
impl TableProvider for RowFiles {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    /// Partitions and files always have one order, in which programs expect the rows of a cache.
    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let (cores, bytes) = (session.config().target_partitions(), |file: &RowFile| file.bytes as u64);
        let list = match self.partitions.as_slice() {
            all if cores == 1 || limit.is_some() || !is_for_cluster(session.config()) => {
                worklist::sized_leaf(&[all.concat()], bytes)?
            }
            [only] => worklist::leaf(&worklist::split_in_order(only.clone(), cores, bytes))?,
            all => worklist::leaf(all)?,
        };
        Ok(Arc::new(RowFilesScanExec::new(self, projection, list)?))
    }
}

impl Sink for RowFilesWrite {
    const KIND: u8 = 12;
    const NAME: &'static str = "RowFilesWriteExec";
    type Output = Vec<RowFile>;

    fn write(
        &self,
        input: SendableRecordBatchStream,
        context: Arc<TaskContext>,
    ) -> BoxFuture<'_, Result<Vec<RowFile>>> {
        Box::pin(async move {
            let folder = ScratchFolder::enter(&Stores::of(&context)?, &self.0).await?;
            let compression = (self.0.scheme() != "file").then_some(CompressionType::LZ4_FRAME);
            let options = IpcWriteOptions::default().try_with_compression(compression)?;
            let (schema, mut input, mut files) = (input.schema(), input.fuse(), Vec::new());
            while !input.is_done() {
                let (mut writer, mut rows) =
                    (StreamWriter::try_new_with_options(Vec::new(), &schema, options.clone())?, 0);
                while writer.get_ref().len() < FILE_BYTES {
                    let Some(batch) = input.try_next().await? else { break };
                    rows += batch.num_rows();
                    split(&batch, FILE_BYTES)?.iter().try_for_each(|part| writer.write(part))?;
                }
                if rows > 0 {
                    let (content, name) = (writer.into_inner()?, format!("{}.arrows", uuid::Uuid::new_v4().simple()));
                    files.push(RowFile { name: name.clone(), rows, bytes: content.len() });
                    folder.store.put(&folder.path.clone().join(name), content.into()).await?;
                    lake_proto::point::reached("task-before-close");
                }
            }
            Ok(files)
        })
    }
}
