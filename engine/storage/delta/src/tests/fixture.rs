//! A warehouse for tests. `lake-engine-tables` includes this file too, with whole sessions, so all of ours comes from `super`.

use std::path::PathBuf;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, Schema};
use arrow::util::pretty::pretty_format_batches;
use datafusion::datasource::TableProvider;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use deltalake_core::kernel::Add;
use lake_engine_stores::{Profiles, Stores};
use tempfile::TempDir;
use url::Url;

use super::{
    Change, CommitOutcome, CommitRequest, DeltaTable, DeltaTableProvider, NewTable, Snapshot, WriteSpec, Written,
    codec, commit, decode_plan, encode_plan, exact_filter, plan_gathered_write, session,
};

/// A warehouse in a temporary directory with a session of `tasks` partitions.
pub(crate) struct Lake {
    pub(crate) directory: TempDir,
    pub(crate) stores: Arc<Stores>,
    pub(crate) session: SessionContext,
    tasks: usize,
}

pub(crate) fn lake(tasks: usize) -> Lake {
    let directory = TempDir::new().unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let runtime = session::runtime(256 << 20, directory.path()).unwrap();
    let session = session::session(session::local_config(tasks), runtime, stores.clone());
    Lake { directory, stores, session, tasks }
}

impl Lake {
    pub(crate) fn path(&self, table: &str) -> PathBuf {
        self.directory.path().join(table)
    }

    pub(crate) fn location(&self, table: &str) -> Url {
        Url::from_file_path(self.path(table)).unwrap()
    }

    pub(crate) async fn create(&self, table: &str, columns: &[(&str, DataType)], partition_by: &[&str]) -> Snapshot {
        let fields: Vec<Field> = columns.iter().map(|(name, kind)| Field::new(*name, kind.clone(), true)).collect();
        let new = NewTable {
            name: table.to_owned(),
            schema: Arc::new(Schema::new(fields)),
            partition_by: partition_by.iter().map(|name| (*name).to_owned()).collect(),
            properties: [].into(),
        };
        DeltaTable::create(&self.stores, &self.location(table), &new).await.unwrap()
    }

    pub(crate) async fn open(&self, table: &str) -> Snapshot {
        DeltaTable::open(&self.stores, &self.location(table)).await.unwrap().unwrap()
    }

    /// The plan after a trip through bytes, run to its end.
    pub(crate) async fn run(
        &self,
        plan: Arc<dyn ExecutionPlan>,
    ) -> Result<Vec<RecordBatch>, lake_engine_base::EngineError> {
        let codec = codec();
        let bytes = encode_plan(&plan, codec.as_ref()).unwrap();
        let plan = decode_plan(&bytes, &self.session.task_ctx(), codec.as_ref()).unwrap();
        let plan = exact_filter::put(plan).unwrap();
        let mut batches = Vec::new();
        for partition in 0..plan.properties().partitioning.partition_count() {
            let mut stream = plan.execute(partition, self.session.task_ctx())?;
            while let Some(batch) = futures::TryStreamExt::try_next(&mut stream).await? {
                batches.push(batch);
            }
        }
        Ok(batches)
    }

    pub(crate) async fn write(&self, snapshot: &Snapshot, sql: &str) -> Written {
        let spec = WriteSpec::new(snapshot, 128 << 20).unwrap();
        self.write_with(spec, sql).await.unwrap()
    }

    pub(crate) async fn write_with(
        &self,
        spec: WriteSpec,
        sql: &str,
    ) -> Result<Written, lake_engine_base::EngineError> {
        let rows = self.session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
        let plan = plan_gathered_write(rows, spec, self.tasks)?;
        Written::read(&self.run(plan).await?)
    }

    /// Writes and commits; the table after it.
    pub(crate) async fn put(&self, table: &str, change: Change, run: i64, sql: &str) -> Snapshot {
        let snapshot = self.open(table).await;
        let written = self.write(&snapshot, sql).await;
        let outcome = commit(&self.stores, &snapshot, request(change, written.adds, run)).await.unwrap();
        assert!(matches!(outcome, CommitOutcome::Committed(_)), "{outcome:?}");
        self.open(table).await
    }

    pub(crate) async fn append(&self, table: &str, run: i64, sql: &str) -> Snapshot {
        self.put(table, Change::append(), run, sql).await
    }

    /// The physical plan of `sql`, in which `t` is the provider.
    pub(crate) async fn plan(&self, provider: DeltaTableProvider, sql: &str) -> Arc<dyn ExecutionPlan> {
        self.session.deregister_table("t").unwrap();
        self.session.register_table("t", Arc::new(provider) as Arc<dyn TableProvider>).unwrap();
        self.session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()
    }

    /// The answer of `sql` over the snapshot as table `t`, as text lines.
    pub(crate) async fn query(&self, snapshot: &Snapshot, sql: &str) -> Vec<String> {
        let plan = self.plan(DeltaTableProvider::new(snapshot.clone()), sql).await;
        let codec = codec();
        let bytes = encode_plan(&plan, codec.as_ref()).unwrap();
        let decoded = decode_plan(&bytes, &self.session.task_ctx(), codec.as_ref()).unwrap();
        let travelled = lines(&collect(decoded, self.session.task_ctx()).await.unwrap());
        let direct = lines(&collect(plan, self.session.task_ctx()).await.unwrap());
        assert_eq!(travelled, direct, "a plan gives the same rows after its trip through bytes");
        direct
    }
}

pub(crate) fn request(change: Change, adds: Vec<Add>, run: i64) -> CommitRequest {
    let (txn, states) = (("lake/job/table".to_owned(), run), Vec::new());
    CommitRequest { change, adds, txn, states, metrics: [].into(), user_metadata: None }
}

/// Rows as text, without borders: values joined by `|`.
pub(crate) fn lines(batches: &[RecordBatch]) -> Vec<String> {
    let Some(first) = batches.first() else { return vec![] };
    let text = pretty_format_batches(batches).unwrap().to_string();
    let header = if first.num_columns() == 0 { 0 } else { 1 };
    let rows = text.lines().filter(|line| line.starts_with('|')).skip(header);
    rows.map(|line| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|")).collect()
}
