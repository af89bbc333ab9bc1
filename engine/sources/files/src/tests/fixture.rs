//! Source files for tests. `lake-engine-connectors` includes this file too, with whole sessions.

use std::path::Path;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::util::pretty::pretty_format_batches;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Profiles, Stores};
use lake_job::{FileFormat, FilesSource, ParseMode};
use tempfile::TempDir;

use super::{provider, session};

/// A directory of source files and a session that reads them.
pub(super) struct Fixture {
    pub(super) directory: TempDir,
    pub(super) stores: Arc<Stores>,
    pub(super) context: SessionContext,
}

impl Fixture {
    pub(super) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::new(Profiles::default()));
        let runtime = session::runtime(256 << 20, directory.path()).unwrap();
        let context = session::session(session::local_config(3), runtime, stores.clone());
        Self { directory, stores, context }
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn url(&self, name: &str) -> String {
        format!("file://{}/{name}", self.path().display())
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> &Self {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
        self
    }

    pub(super) fn source(&self, format: FileFormat, name: &str, mode: ParseMode) -> FilesSource {
        FilesSource::new(format, self.url(name), mode)
    }

    pub(super) async fn register(&self, source: &FilesSource) -> Result<()> {
        let table = provider(self.stores.clone(), "src", source).await?;
        self.context.deregister_table("src")?;
        self.context.register_table("src", Arc::new(table))?;
        Ok(())
    }

    pub(super) async fn plan(&self, source: &FilesSource, sql: &str) -> Result<Arc<dyn ExecutionPlan>> {
        self.register(source).await?;
        Ok(self.context.sql(sql).await?.create_physical_plan().await?)
    }

    pub(super) async fn query(&self, source: &FilesSource, sql: &str) -> Result<Vec<RecordBatch>> {
        let plan = self.plan(source, sql).await?;
        collect(plan, self.context.task_ctx()).await.map_err(EngineError::from)
    }

    /// The result as text: header, then rows, fields separated by a bar.
    pub(super) async fn rows(&self, source: &FilesSource, sql: &str) -> Result<Vec<String>> {
        Ok(rows(&self.query(source, sql).await?))
    }
}

pub(super) fn rows(batches: &[RecordBatch]) -> Vec<String> {
    let table = pretty_format_batches(batches).unwrap().to_string();
    let cells = |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|");
    table.lines().filter(|line| !line.starts_with('+')).map(cells).collect()
}
