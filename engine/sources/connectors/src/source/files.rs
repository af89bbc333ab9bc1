//! Files as a kind of source. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use lake_engine_base::malformed::Malformed;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::{FilesProvider, provider};
use lake_engine_stores::Stores;
use lake_job::{FileFormat, FilesSource};
use lake_proto::v1::StepRead;
use lake_telemetry::lineage::{DataSetName, of_url};
use url::Url;

use crate::source::delta::table_around;
use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for FilesSource {
    async fn open(&self, name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        refuse_partition(&self.path, stores).await?;
        Ok(opened(provider(stores.clone(), name, self).await?))
    }

    fn data_set(&self, _name: &str, _stores: &Stores) -> Option<(DataSetName, String)> {
        Some((of_url(&self.path), self.path.clone()))
    }

    fn accepts(&self, found: &Malformed) -> Result<()> {
        // Of a workbook, cells with errors are counted: they are what the sheet says.
        if self.format == FileFormat::Xlsx { Ok(()) } else { found.within(self.max_malformed) }
    }
}

/// Refuses files that are a partition of a Delta table.
///
/// # Errors
/// `invalid-job` (code `source-format`).
pub(in crate::source) async fn refuse_partition(path: &str, stores: &Stores) -> Result<()> {
    let Some(table) = table_around(path, stores).await else { return Ok(()) };
    let message = format!(
        "'{path}' is a part of the Delta table '{table}': some of its files may hold rows that were deleted or replaced; \
         read the table with format = \"delta\" and a condition"
    );
    Err(EngineError::invalid("source-format", message))
}

/// The files as something that a query can read.
pub(in crate::source) fn opened(files: FilesProvider) -> Opened {
    let (count, bytes) = files.extent();
    let read = StepRead { files: Some(count), bytes: Some(bytes), ..StepRead::default() };
    let shown = Shown { read, notes: files.notes().to_vec(), newest_file_ms: files.newest_ms(), ..Shown::default() };
    Opened { position: files.pinned(), provider: Arc::new(files), shown }
}
