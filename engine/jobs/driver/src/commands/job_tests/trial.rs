//! Runs one test: its rows as tables in a folder, the step over them, and what its table has become. Edge.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use chrono::{DateTime, Utc};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::{Expr, ident};
use datafusion::physical_plan::collect;
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source;
use lake_engine_delta::{
    Change, CommitRequest, DeltaTable, DeltaTableProvider, NewTable, Snapshot, WriteSpec, Written, commit,
    plan_gathered_write, table_schema, with_changes,
};
use lake_engine_session::planning::physical_plan;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::{local_config, session};
use lake_engine_stores::{Profiles, Stores, parse_url};
use lake_engine_tables::write::target::Target;
use lake_job::{
    DeltaSource, FileFormat, FilesSource, OnChange, ParseMode, Pipeline, Read, Source, SourceInput, Start, Table, Test,
    TestRows, change, location_under,
};
use lake_proto::ErrorClass;
use lake_proto::v1::{ExpectationResult, StepProgress};
use tokio::sync::watch;
use url::Url;

use super::differences::{self, Difference};
use super::{rows, tested};
use crate::commands::local::Alone;
use crate::inputs::{Planned, Planning};
use crate::run::{Identity, Run};
use crate::step::attempts;
use crate::step::query::{self, PlannedStep};

/// Data files of a test are small.
const FILE_BYTES: u64 = 128 << 20;

/// In what the table differs from what the test expects. `folder` does not exist yet.
///
/// # Errors
/// That of the step; `invalid-job` for rows that its inputs cannot have.
pub(super) async fn run(test: &Test, runtime: &Arc<RuntimeEnv>, folder: &Path) -> Result<Vec<Difference>> {
    std::fs::create_dir_all(folder)?;
    // Every reader of the job's files knows it, and it says nothing of columns.
    let any = folder.join("any.json");
    std::fs::write(&any, "{}\n")?;
    let trial = Trial {
        test,
        root: url_of(folder)?,
        any: url_of(&any)?,
        stores: Arc::new(Stores::new(Profiles::default())),
        runtime: runtime.clone(),
        moment: test.now.unwrap_or_else(Utc::now),
    };
    let job = trial.job().await?;
    trial.run(job).await
}

fn url_of(path: &Path) -> Result<String> {
    let url = Url::from_file_path(path);
    url.map(String::from).map_err(|()| EngineError::internal(format!("{} is not an absolute path", path.display())))
}

/// One test with its folder.
struct Trial<'a> {
    test: &'a Test,
    /// Of the folder, without a trailing slash.
    root: String,
    /// A file with one record and no column.
    any: String,
    stores: Arc<Stores>,
    runtime: Arc<RuntimeEnv>,
    moment: DateTime<Utc>,
}

impl Trial<'_> {
    /// The job with everything that the step reads, and its table, in the folder.
    async fn job(&self) -> Result<Pipeline> {
        let mut job = self.test.pipeline.clone();
        job.warehouse_root = format!("{}/tables", self.root);
        (job.storage, job.connections, job.external_locations) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for table in &mut job.tables {
            table.location = location_under(&job.warehouse_root, &table.name);
            if let Some(quarantine) = &mut table.quarantine {
                quarantine.location = location_under(&job.warehouse_root, &quarantine.name);
            }
            // Of inputs that are read only once, the rows of the test are the new ones.
            table.streams.start = Start::Beginning;
            // They are as old as the test.
            table.fresh_within = None;
            table.older.iter_mut().for_each(|older| older.is_replaced = true);
        }
        for source in &mut job.sources {
            source.fresh_within = None;
            let input = Box::pin(self.source(source)).await;
            source.input = input.map_err(|error| error.within(format!("rows of {}", source.name)))?;
        }
        let planned = self.planned(&job).await;
        for (read, rows) in &self.test.given {
            let (Read::Table(name) | Read::External(name)) = read else { continue };
            let changes =
                changes_in(rows, planned.get(name)).map_err(|error| error.within(format!("rows of {name}")))?;
            if changes.is_some()
                && let Some(step) = job.tables.get_mut(self.test.step)
            {
                // They are read as they are.
                step.streams.on_change = OnChange::Fail;
            }
            let given = async {
                let rows = self.batch(rows, changes.as_ref().or(planned.get(name))).await?;
                Box::pin(self.put(&job.table_location(name), &new_table(rows.schema()), &rows)).await
            };
            Box::pin(given).await.map_err(|error| error.within(format!("rows of {name}")))?;
        }
        if let Some(rows) = &self.test.existing {
            Box::pin(self.existing(&job, rows)).await?;
        }
        Ok(job)
    }

    /// A source with the rows of the test; without any, one that only says its columns, for steps that read it.
    async fn source(&self, source: &Source) -> Result<SourceInput> {
        let is_it = |read: &Read| matches!(read, Read::Source(name) if *name == source.name);
        let rows = self.test.given.iter().find(|(read, _)| is_it(read)).map(|(_, rows)| rows);
        let path = format!("{}/sources/{}", self.root, source.name);
        let known = match &source.input {
            SourceInput::Files(files) => {
                // A file like those of the source is read as they are.
                if let Some(TestRows::File { url, format }) = rows
                    && format.is_none_or(|format| format == files.format)
                {
                    return Ok(SourceInput::Files(FilesSource { path: url.clone(), ..files.clone() }));
                }
                self.declared(source, files, rows).await?
            }
            SourceInput::Http(http) => self.declared(source, &http.rows, rows).await?,
            // The rows of the test decide the columns of all other kinds.
            _ => None,
        };
        let rows = match (rows, known) {
            (Some(rows), known) => Some(self.batch(rows, known.as_ref()).await?),
            (None, Some(known)) => Some(RecordBatch::new_empty(known)),
            (None, None) => None,
        };
        if let Some(rows) = rows {
            Box::pin(self.put(&path, &new_table(rows.schema()), &rows)).await?;
        }
        Ok(SourceInput::Delta(DeltaSource { path, as_of: None }))
    }

    /// The columns that a source declares, as its files would give them.
    async fn declared(
        &self,
        source: &Source,
        files: &FilesSource,
        rows: Option<&TestRows>,
    ) -> Result<Option<SchemaRef>> {
        if files.schema.is_none() {
            return Ok(None);
        }
        let mut any = FilesSource::new(FileFormat::Json, self.any.clone(), files.mode);
        any.schema.clone_from(&files.schema);
        let opened = source::of(&SourceInput::Files(any)).open(&source.name, &self.stores, None).await?;
        let columns = table_schema(&opened.provider.schema())?;
        match rows {
            Some(TestRows::Inline(rows)) if has_named_folders(&files.path) => {
                rows::with_others(&columns, rows).map(Some)
            }
            _ => Ok(Some(columns)),
        }
    }

    /// The columns of the tables that the step reads, as far as the queries before it can be planned.
    async fn planned(&self, job: &Pipeline) -> Planned {
        let mut planned = Planned::new();
        for table in before(job, self.test.step) {
            match Box::pin(self.plan(job, table, &planned)).await {
                Ok(step) => drop(planned.insert(table.name.clone(), step.columns)),
                // A source does not declare its columns: they are those of the rows.
                Err(error) => tracing::debug!(table = %table.name, "its columns are unknown: {error}"),
            }
        }
        planned
    }

    async fn plan(&self, job: &Pipeline, table: &Table, planned: &Planned) -> Result<PlannedStep> {
        let Self { stores, runtime, moment, .. } = self;
        let planning = Planning {
            pipeline: job,
            stores,
            runtime,
            moment: *moment,
            planned,
            logs: None,
            functions: &[],
            usage: None,
        };
        query::plan(planning, table, &planning.session(local_config(1))?).await
    }

    /// Makes the table as the step would, with these rows.
    async fn existing(&self, job: &Pipeline, rows: &TestRows) -> Result<()> {
        let table = job.tables.get(self.test.step).ok_or_else(|| EngineError::internal("a test of no step"))?;
        let step = self.plan(job, table, &Planned::new()).await?;
        let Target::New(new) = step.destination.target else {
            return Err(EngineError::internal("a test began with a table"));
        };
        let existing = async {
            let rows = self.batch(rows, Some(&table_schema(&new.schema)?)).await?;
            Box::pin(self.put(&table.location, &new, &rows)).await
        };
        Box::pin(existing).await.map_err(|error| error.within("existing rows"))
    }

    /// The rows in these columns; without any, in their own.
    async fn batch(&self, rows: &TestRows, columns: Option<&SchemaRef>) -> Result<RecordBatch> {
        let (url, format) = match rows {
            TestRows::Inline(rows) => {
                let columns = columns.cloned().map_or_else(|| rows::columns(rows), Ok)?;
                return rows::batch(rows, &columns);
            }
            TestRows::File { url, format } => (url, *format),
        };
        let format = format.ok_or_else(|| {
            let message = format!("{url} has no name of a csv, json, parquet, avro or xlsx file");
            EngineError::invalid("test-rows", message)
        })?;
        let files = SourceInput::Files(FilesSource::new(format, url.clone(), ParseMode::FailFast));
        let opened = source::of(&files).open("rows", &self.stores, None).await?;
        let frame = self.session().read_table(opened.provider)?;
        let found = Arc::new(frame.schema().as_arrow().clone());
        let found = concat_batches(&found, &frame.collect().await?)?;
        let columns = columns.cloned().map_or_else(|| table_schema(&found.schema()), Ok)?;
        rows::fitted(&found, &columns)
    }

    fn session(&self) -> SessionContext {
        session(local_config(1), self.runtime.clone(), self.stores.clone())
    }

    /// Makes a table with these rows.
    async fn put(&self, location: &str, new: &NewTable, rows: &RecordBatch) -> Result<()> {
        let location = parse_url(location)?;
        let table = Box::pin(DeltaTable::create(&self.stores, &location, new)).await?;
        if rows.num_rows() == 0 {
            return Ok(());
        }
        let session = self.session();
        let frame = session.read_batch(rows.clone())?;
        let plan = physical_plan(&session, frame.logical_plan()).await?;
        let plan = plan_gathered_write(plan, WriteSpec::new(&table, FILE_BYTES)?, 1)?;
        let written = Written::read(&collect(plan, session.task_ctx()).await?)?;
        let request = CommitRequest {
            change: Change::append(),
            adds: written.adds,
            txn: ("lake/given".to_owned(), 1),
            states: Vec::new(),
            metrics: BTreeMap::new(),
            user_metadata: None,
        };
        Box::pin(commit(&self.stores, &table, request)).await.map(drop)
    }

    /// Runs the step and compares.
    async fn run(&self, job: Pipeline) -> Result<Vec<Difference>> {
        let (index, test) = (self.test.step, self.test);
        let location = parse_url(&job.table_location(&tested(test)?.name))?;
        let identity = Identity { run_id: "test".to_owned(), run_number: 1, moment: self.moment };
        let (stores, runtime) = (self.stores.clone(), self.runtime.clone());
        let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
        let (sender, progress) = watch::channel::<Vec<StepProgress>>(Vec::new());
        let run = Run::new(job, identity, stores, runtime, runner, Arc::new(Alone), sender);
        let results: Vec<ExpectationResult> = match Box::pin(attempts::execute(&run, index)).await {
            Ok(record) => record.expectations,
            // To be refused by an expectation is what a test may expect, too.
            Err(error) if is_refusal(&error) && !test.violations.is_empty() => {
                progress.borrow().get(index).map(|step| step.expectations.clone()).unwrap_or_default()
            }
            Err(error) => return Err(error),
        };
        let mut differences = Vec::new();
        if let Some(expected) = &test.expect {
            let table = DeltaTable::open(&self.stores, &location).await?;
            differences = Box::pin(self.compared(expected, table)).await.map_err(|error| error.within("expect"))?;
        }
        differences.extend(differences::of_violations(&test.violations, &results));
        Ok(differences)
    }

    /// How the rows of the table differ from the expected ones, in the columns that those name.
    async fn compared(&self, expected: &TestRows, table: Option<Snapshot>) -> Result<Vec<Difference>> {
        let expected = match (expected, &table) {
            (TestRows::Inline(rows), None) if rows.rows.is_empty() => return Ok(Vec::new()),
            // Whichever rows there are, there are too many.
            (TestRows::Inline(rows), Some(table)) if rows.rows.is_empty() => {
                RecordBatch::new_empty(table.schema().clone())
            }
            (TestRows::Inline(rows), Some(table)) => rows::batch(rows, &rows::named(&rows.columns, table.schema())?)?,
            (TestRows::File { .. }, Some(table)) => {
                let rows = self.batch(expected, None).await?;
                let names: Vec<String> = rows.schema().fields().iter().map(|field| field.name().clone()).collect();
                rows::fitted(&rows, &rows::named(&names, table.schema())?)?
            }
            (_, None) => self.batch(expected, None).await?,
        };
        let found = match table {
            Some(table) => {
                let frame = self.session().read_table(Arc::new(DeltaTableProvider::new(table)))?;
                let columns: Vec<Expr> =
                    expected.schema().fields().iter().map(|field| ident(field.name().clone())).collect();
                frame.select(columns)?.collect().await?
            }
            None => Vec::new(),
        };
        differences::of_rows(&expected, &found)
    }
}

/// A table as it is made of given rows.
fn new_table(schema: SchemaRef) -> NewTable {
    NewTable { name: "given".to_owned(), schema, partition_by: Vec::new(), properties: BTreeMap::new() }
}

/// The columns of rows that say themselves how they were changed; `None` for others.
fn changes_in(rows: &TestRows, known: Option<&SchemaRef>) -> Result<Option<SchemaRef>> {
    let TestRows::Inline(rows) = rows else { return Ok(None) };
    if !rows.columns.iter().any(|name| name.eq_ignore_ascii_case(change::OP)) {
        return Ok(None);
    }
    let known = known.map_or_else(|| rows::columns(rows), |known| rows::with_others(known, rows))?;
    Ok(Some(with_changes(&known)))
}

/// The steps whose tables the one at `index` reads, directly or through others, in order.
fn before(job: &Pipeline, index: usize) -> Vec<&Table> {
    let dependencies = job.dependencies();
    let mut wanted = vec![index];
    let mut found = Vec::new();
    for at in (0..=index).rev() {
        if wanted.contains(&at) {
            wanted.extend(dependencies.get(at).into_iter().flatten());
            found.extend(job.tables.get(at).filter(|_| at != index));
        }
    }
    found.reverse();
    found
}

/// Whether folders may name columns of the files, besides those that are declared.
fn has_named_folders(path: &str) -> bool {
    path.ends_with('/') || path.contains(['=', '*', '{'])
}

fn is_refusal(error: &EngineError) -> bool {
    error.class() == ErrorClass::DataQuality && error.kind() == ErrorCode::Expectation
}
