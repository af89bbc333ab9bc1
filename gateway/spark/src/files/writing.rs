//! `df.write` of plain files. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arrow::datatypes::SchemaRef;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::TryStreamExt as _;
use lake_engine_connectors::export::{FolderTarget, Found};
use lake_engine_files::spark::Format;
use lake_proto::Fault;
use lake_proto::places::Right;
use lake_spark_proto::WriteOperation;

use super::request::{engine_options, file_format};
use crate::client::Client;
use crate::options::Direction;
use crate::part::Query;

const CALL: &str = "df.write";

/// The files that a program wants to write.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FileWrite {
    format: Format,
    pub(crate) path: String,
    options: BTreeMap<String, String>,
    pub(crate) partition_by: Vec<String>,
    declared: Option<SchemaRef>,
}

impl FileWrite {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a format that is not supported.
    pub(crate) fn new(format: &str, path: &str, asked: &WriteOperation) -> Result<Self, Fault> {
        Ok(Self {
            format: file_format(format, CALL)?,
            path: path.to_owned(),
            options: asked.options.clone().into_iter().collect(),
            partition_by: asked.partitioning_columns.clone(),
            declared: None,
        })
    }

    /// Finds the metadata and the nullability of the columns of `query`, if the format stores them.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub(crate) async fn declare(&mut self, client: &Client, query: &Query) -> Result<(), Fault> {
        if self.format == Format::Parquet {
            self.declared = Some(Box::pin(client.check_query(query)).await?.reported);
        }
        Ok(())
    }

    /// The same for the engine.
    ///
    /// # Errors
    /// Those of the path and the options.
    pub(crate) async fn target(&self, client: &Client, found: Found) -> Result<FolderTarget, Fault> {
        let path = self.path.trim_end_matches('/');
        let url = match found {
            Found::Replace => client.files.locate_escaped(path, CALL)?,
            _ => Box::pin(client.files.locate_literally(path, CALL, Right::Write)).await?,
        };
        self.target_at(client, url)
    }

    /// The same for a stream, whose checkpoint may belong to files under the decoded name.
    ///
    /// # Errors
    /// As [`Self::target`].
    pub(crate) fn stream_target(&self, client: &Client) -> Result<FolderTarget, Fault> {
        self.target_at(client, client.files.locate(self.path.trim_end_matches('/'), CALL)?)
    }

    fn target_at(&self, client: &Client, url: String) -> Result<FolderTarget, Fault> {
        let options = engine_options(client, self.format, Direction::Write, &self.options)?;
        Ok(FolderTarget {
            url,
            format: self.format,
            options,
            partition_by: self.partition_by.clone(),
            replaced_folders: BTreeSet::new(),
            declared: self.declared.clone(),
        })
    }

    /// Writes the rows of `query`, which are ordered by their partitions.
    ///
    /// # Errors
    /// Those of the path, the options, the rows and the store.
    pub(crate) async fn write(
        self,
        client: &Client,
        found: Found,
        rows: SendableRecordBatchStream,
        query: &str,
    ) -> Result<(), Fault> {
        let target = self.target(client, found).await?;
        let url = target.url.clone();
        client.warehouse.record_origin(&url, query);
        let count = Arc::new(AtomicU64::new(0));
        let (schema, counter) = (rows.schema(), count.clone());
        let rows = rows.inspect_ok(move |batch| {
            counter.fetch_add(u64::try_from(batch.num_rows()).unwrap_or(0), Ordering::Relaxed);
        });
        let rows = Box::pin(RecordBatchStreamAdapter::new(schema, rows));
        client.files.write(target, found, rows, client.warehouse.cores()).await?;
        client.warehouse.record_files(&url, count.load(Ordering::Relaxed));
        Ok(())
    }
}
