//! What a step's SQL can name: its sources and tables, registered in the step's session. `streams` has those of which only
//! what is new is read, `older` the older versions of tables, `refreshed` the query that changes were applied with. Edge.

mod archive;
mod changes;
mod kept;
mod older;
mod reconcile;
mod recopy;
mod refreshed;
pub(crate) mod retract;
mod streams;
mod topics;
mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use chrono::{DateTime, Utc};
use datafusion::catalog::{MemorySchemaProvider, TableProvider};
use datafusion::common::TableReference;
use datafusion::common::utils::datafusion_strsim::levenshtein;
use datafusion::datasource::empty::EmptyTable;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::ScalarUDF;
use datafusion::prelude::{SessionConfig, SessionContext};
use futures::StreamExt as _;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::redaction::Redaction;
use lake_engine_base::switches::switched;
use lake_engine_base::{EngineError, ErrorCode, Result, new_rows, older_versions};
use lake_engine_connectors::source::stream::{Cursor, Reader, Whole};
use lake_engine_connectors::source::{self, Opened, Shown};
use lake_engine_delta::transaction::publication::SnapshotSet;
use lake_engine_delta::{Snapshot, Written, table_schema};
use lake_engine_files::with_file_names;
use lake_engine_postgres::wal;
use lake_engine_session::session;
use lake_engine_stores::{Profiles, Stores, parse_url};
use lake_engine_tables::catalog;
use lake_engine_tables::write::Staged;
use lake_job::{DeltaSource, Evolution, Pipeline, Read, SourceInput, Table, TableInput, TableName};
use lake_proto::v1::StepRead;
use sha2::{Digest, Sha256};
use url::Url;

pub(super) use self::archive::declared_archive;
pub(super) use self::changes::{followed_source, is_log_lost, slot_name};
pub(super) use self::older::is_only_older;
pub(super) use self::recopy::unlike_copy;
pub(super) use self::refreshed::{changed_query, same_query};
use self::retract::Identity;
pub(super) use self::streams::{has_news, streamed};
pub(super) use self::usage::{ChangeUsage, UsageCache, strategy};

/// Delta tables that a step opens at once.
const MAX_OPENING_TABLES: usize = 16;

/// The memory of a [`Planning`] whose plans never run.
pub(super) const PLANNING_MEMORY_BYTES: usize = 1 << 30;

/// Columns of tables that an earlier step of the same job would create, or leave with other columns than they have.
pub(super) type Planned = BTreeMap<TableName, SchemaRef>;

/// A job whose steps are planned.
#[derive(Clone, Copy)]
pub(super) struct Planning<'a> {
    pub(super) pipeline: &'a Pipeline,
    pub(super) stores: &'a Arc<Stores>,
    pub(super) runtime: &'a Arc<RuntimeEnv>,
    /// What `now()` gives.
    pub(super) moment: DateTime<Utc>,
    /// Stands in for tables that do not exist yet, or will have other columns.
    pub(super) planned: &'a Planned,
    /// What steps and rounds leave to each other of the logs of databases.
    pub(super) logs: Option<&'a wal::Kept>,
    /// Of the step whose rows are read.
    pub(super) usage: Option<&'a ChangeUsage>,
    /// What its queries may call besides the functions of their language.
    pub(super) functions: &'a [ScalarUDF],
}

impl Planning<'_> {
    /// A session for its steps, with the language of their SQL.
    ///
    /// # Errors
    /// `invalid-job` when there is no such time zone as the job's, or a switch of the engine does not take its value.
    pub(super) fn session(&self, config: SessionConfig) -> Result<SessionContext> {
        let config = EvalMode::from_ansi(self.pipeline.ansi).configure(switched(config, &self.pipeline.engine)?);
        let (language, time_zone) = (self.pipeline.language(), self.pipeline.time_zone.as_deref());
        session::session_in(language, time_zone, config, self.runtime.clone(), self.stores.clone(), self.moment)
            .map(with_file_names)
            .inspect(|session| self.functions.iter().for_each(|function| session.register_udf(function.clone())))
    }
}

/// What a step reads, exactly: for each name the version of a table, the listing of a source's files, or the snapshot of
/// a database.
#[derive(Debug, Default)]
pub(super) struct Pinned {
    positions: BTreeMap<String, String>,
    /// The same for people, in the order of job.toml.
    pub(super) shown: Vec<Shown>,
    /// Names of those that have only what is new, as plans have them.
    pub(super) streams: BTreeSet<String>,
    /// The tables whose changes or new rows are read, by the names that plans have for those.
    pub(super) wholes: BTreeMap<String, Whole>,
    /// What the step's commit has to remember of them.
    cursors: Vec<Cursor>,
    /// How many of them have nothing new, and nothing to remember either.
    idle: usize,
    /// Rows that are there as long as this.
    staged: Vec<Staged>,
    /// What changes of tables say about old rows, by the names of their inputs in small letters.
    pub(super) identities: BTreeMap<String, Identity>,
    /// The Delta tables, which show each publication whole or not at all.
    snapshots: SnapshotSet,
    /// There when a followed table is copied again.
    pub(super) recopied: Option<reconcile::Recopied>,
}

/// What is needed of inputs that are not read by the tasks of a plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Needed {
    Rows,
    /// The step is only planned.
    Columns,
}

impl Pinned {
    /// Registers an input by a name of the query.
    fn add(&mut self, session: &SessionContext, reference: TableReference, opened: Opened) -> Result<()> {
        self.shown.push(opened.shown);
        self.name(session, reference, opened.provider, opened.position)
    }

    /// Registers rows by a name of the query.
    fn name(
        &mut self,
        session: &SessionContext,
        reference: TableReference,
        rows: Arc<dyn TableProvider>,
        position: String,
    ) -> Result<()> {
        add_schema(session, &reference)?;
        self.positions.insert(reference.to_string(), position);
        session.register_table(reference, rows)?;
        Ok(())
    }

    /// An error of writing these inputs, with what is unusual about them.
    pub(super) fn explain(&self, error: EngineError) -> EngineError {
        match &self.recopied {
            Some(copy) => copy.explain(error),
            None => error,
        }
    }

    /// Whether `table` reads only what is new, and nothing is.
    pub(super) fn are_idle(&self, table: &Table) -> bool {
        !table.streams.reads.is_empty() && self.idle == table.streams.reads.len()
    }

    /// The transactions by which the commit of the step remembers what it has read.
    ///
    /// # Errors
    /// The store's class.
    pub(super) async fn states(&self, stores: &Stores, location: &Url, run_number: i64) -> Result<Vec<(String, i64)>> {
        let mut states = Vec::new();
        for cursor in &self.cursors {
            states.extend(cursor.states(stores, location, run_number).await?);
        }
        Ok(states)
    }

    /// The same of tables alone, which need no document beside the target.
    pub(super) fn table_positions(&self) -> BTreeMap<String, i64> {
        let mut positions = BTreeMap::new();
        for cursor in &self.cursors {
            if let Cursor::Table(transactions) = cursor {
                positions.extend(transactions.iter().cloned());
            }
        }
        positions
    }

    /// What is read, as far as it is known now: the files of a table are counted when it is planned.
    pub(super) fn reads(&self) -> Vec<StepRead> {
        let read = |Shown { read, table, .. }: &Shown| {
            // What is new in a table is counted by now.
            let table = table.as_ref().filter(|_| read.files.is_none());
            match table.and_then(Snapshot::known_size) {
                Some((files, bytes)) => StepRead { files: Some(files), bytes: Some(bytes), ..read.clone() },
                None => read.clone(),
            }
        };
        self.shown.iter().map(read).collect()
    }

    /// Versions of the tables that are read at an older one only, by their names in small letters.
    pub(super) fn older(&self) -> BTreeMap<String, i64> {
        let (older, newest): (Vec<&Shown>, Vec<&Shown>) = self.shown.iter().partition(|shown| shown.is_older);
        let is_only = |found: &&Shown| newest.iter().all(|shown| shown.read.name != found.read.name);
        let version = |found: &Shown| Some((found.read.name.to_lowercase(), found.read.version?));
        older.into_iter().filter(is_only).filter_map(version).collect()
    }

    /// Records what is read in the current [`ReadSet`]: tables by their names, and sources by their locations.
    fn note_reads(&self) {
        let Some(reads) = ReadSet::current() else { return };
        for Shown { read, table, .. } in &self.shown {
            let name = if read.is_table { &read.name } else { &read.location };
            reads.add_name(name.clone(), table.as_ref().map(|table| table.location().as_str()));
        }
    }

    /// The Delta tables among what is read.
    pub(super) fn tables(&self) -> impl Iterator<Item = &Snapshot> {
        self.shown.iter().filter_map(|shown| shown.table.as_ref())
    }

    /// What was found out about the files of its sources, each with its source's name.
    pub(super) fn notes(&self) -> Vec<String> {
        let notes = |Shown { read, notes, .. }: &Shown| -> Vec<String> {
            notes.iter().map(|note| format!("source {}: {}", read.name, without_examples(note))).collect()
        };
        self.shown.iter().flat_map(notes).collect()
    }

    /// Why its sources may not have given all rows, each with its source's name.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut all = Vec::new();
        for Shown { read, warnings, .. } in &self.shown {
            all.extend(warnings.iter().map(|warning| format!("source {}: {warning}", read.name)));
        }
        all
    }

    /// What exactly is read of a source: the same text only for the same rows.
    pub(super) fn of_source(&self, name: &str) -> Option<&str> {
        self.positions.get(&name.to_lowercase()).map(String::as_str)
    }

    /// [`digest`] of all of it: equal only for equal inputs.
    pub(super) fn digest(&self) -> String {
        digest(self.positions.iter().flat_map(|(name, position)| [name.as_str(), position.as_str()]))
    }
}

/// SHA-256 over texts, each with its length, in hexadecimal.
pub(super) fn digest<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let mut hash = Sha256::new();
    for text in texts {
        hash.update(u64::try_from(text.len()).unwrap_or(u64::MAX).to_be_bytes());
        hash.update(text.as_bytes());
    }
    hash.finalize().iter().fold(String::new(), |mut text, byte| {
        // Writing to a String cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// What a job says about stores and databases.
pub(super) fn profiles(pipeline: &Pipeline) -> Profiles {
    Profiles { storage: pipeline.storage.clone(), connections: pipeline.connections.clone() }
}

/// Registers everything `table` reads, tables at their newest version, and says what that is. `target`, the step's table, says
/// what was read before of inputs that are read only once.
pub(super) async fn register(
    planning: Planning<'_>,
    table: &Table,
    session: &SessionContext,
    target: Option<&Snapshot>,
    needed: Needed,
) -> Result<Pinned> {
    let query = Box::pin(same_query(planning.pipeline, table, target)).await?;
    let reader = reader(planning.pipeline, table, target);
    let mut pinned = Box::pin(register_for(planning, table, session, reader, needed)).await?;
    pinned.cursors.extend(query.map(|query| Cursor::Table(vec![query])));
    Ok(pinned)
}

/// As [`register`], behind what this reader has read.
pub(super) async fn register_for(
    Planning { pipeline, stores, planned, logs, usage, .. }: Planning<'_>,
    table: &Table,
    session: &SessionContext,
    reader: Reader<'_>,
    needed: Needed,
) -> Result<Pinned> {
    let mut pinned = Pinned::default();
    let target = reader.table;
    let opening = streams::Opening { pipeline, table, stores, session, planned, logs, usage, reader, needed };
    let reads: Vec<&Read> = table.reads.iter().filter(|read| !is_only_older(table, read)).collect();
    let filled = (needed == Needed::Rows).then_some(&table.name);
    let is_early = |read: &Read| streamed(table, read).is_none() && is_delta(pipeline, read);
    let mut early = Vec::new();
    for read in reads.iter().filter(|read| is_early(read)) {
        early.push(Box::pin(open(pipeline, read, stores, planned, filled)));
    }
    // Each waits for several answers of its store. Their errors come in the order of the reads.
    let mut early = futures::stream::iter(early).buffered(MAX_OPENING_TABLES).collect::<Vec<_>>().await.into_iter();
    for read in reads {
        if let Some(found) = streamed(table, read) {
            Box::pin(opening.register(read, found, &mut pinned)).await?;
            continue;
        }
        let opened = if is_early(read) {
            early.next().ok_or_else(|| EngineError::internal("a table was not opened"))??
        } else {
            Box::pin(open(pipeline, read, stores, planned, filled)).await?
        };
        let opened = opened.admitted_to(&pinned.snapshots).await?;
        let (reference, opened) = match read {
            Read::Source(name) => (TableReference::bare(name.to_lowercase()), kept::as_taken(table, target, opened)),
            Read::Table(name) | Read::External(name) => (reference(name), opened),
        };
        pinned.add(session, reference, opened)?;
    }
    Box::pin(older::register(pipeline, table, stores, session, &mut pinned)).await?;
    pinned.note_reads();
    Ok(pinned)
}

/// Where errors are redacted, a note about the guessed type of a column keeps only the name of that column.
fn without_examples(note: &str) -> String {
    let column = note.split_once("column '").and_then(|(_, rest)| rest.split_once('\''));
    match column.filter(|_| Redaction::current().is_enabled()) {
        Some((name, _)) => format!("check the type of column '{name}', or declare it (values may be sensitive)"),
        None => note.to_owned(),
    }
}

/// The step as the one that reads its inputs, run by run.
pub(super) fn reader<'a>(pipeline: &Pipeline, table: &'a Table, target: Option<&'a Snapshot>) -> Reader<'a> {
    let (id, _) = transaction(pipeline, table, 0);
    let is_whole = matches!(table.input, TableInput::From(_));
    let keeps_values = is_whole && table.mode.keyed().is_some() && table.evolve == Evolution::AddColumns;
    Reader { id, table: target, elsewhere: None, streams: &table.streams, keeps_values, takes_all: is_whole }
}

fn reference(name: &TableName) -> TableReference {
    let table = name.table.to_lowercase();
    if name.schema.is_empty() {
        TableReference::bare(table)
    } else {
        TableReference::partial(name.schema.to_lowercase(), table)
    }
}

/// The name after `from`.
pub(super) fn by_name(name: &str) -> TableReference {
    if name.contains('@') {
        return older_versions::written(name);
    }
    let name = name.to_lowercase();
    match lake_job_sql::stream_of(&name) {
        Some(stream) => new_rows::reference(&catalog::named(stream)),
        None => reference(&catalog::named(&name)),
    }
}

fn add_schema(session: &SessionContext, reference: &TableReference) -> Result<()> {
    let Some(schema) = reference.schema() else { return Ok(()) };
    let catalog_name = session.copied_config().options().catalog.default_catalog.clone();
    let catalog = session.catalog(&catalog_name);
    let catalog = catalog.ok_or_else(|| EngineError::internal("the session has no catalog"))?;
    if catalog.schema(schema).is_none() {
        catalog.register_schema(schema, Arc::new(MemorySchemaProvider::new()))?;
    }
    Ok(())
}

/// Refuses what was made of sources with more malformed records than the job allows.
///
/// # Errors
/// `data-quality` (code `malformed-records`), with the source's place.
pub(super) fn enforce(pipeline: &Pipeline, written: &Written) -> Result<()> {
    for found in &written.malformed {
        let Some(source) = pipeline.sources.iter().find(|source| source.name == found.source) else { continue };
        source::of(&source.input).accepts(found).map_err(|error| error.within(&source.origin))?;
    }
    Ok(())
}

fn is_delta(pipeline: &Pipeline, read: &Read) -> bool {
    let Read::Source(name) = read else { return true };
    pipeline.sources.iter().any(|source| source.name == *name && matches!(source.input, SourceInput::Delta(_)))
}

async fn open(
    pipeline: &Pipeline,
    read: &Read,
    stores: &Arc<Stores>,
    planned: &Planned,
    filled: Option<&TableName>,
) -> Result<Opened> {
    match read {
        Read::Source(name) => open_source(pipeline, name, stores, filled).await,
        Read::Table(name) | Read::External(name) => open_table(pipeline, name, stores, planned).await,
    }
}

/// Opens a source for the rows of the table `filled`; without one, for its columns.
async fn open_source(
    pipeline: &Pipeline,
    name: &str,
    stores: &Arc<Stores>,
    filled: Option<&TableName>,
) -> Result<Opened> {
    let source = pipeline.sources.iter().find(|source| source.name == name);
    let source = source.ok_or_else(|| EngineError::internal(format!("no source '{name}' in the job")))?;
    let filled = filled.map(|table| parse_url(&pipeline.table_location(table))).transpose()?;
    let opened = match &source.input {
        SourceInput::Delta(DeltaSource { path, as_of: Some(as_of) }) => {
            Box::pin(older::open(pipeline, path, *as_of, stores)).await
        }
        SourceInput::Iceberg(iceberg) => {
            Box::pin(source::iceberg::open_source(iceberg, pipeline.time_zone.as_deref(), stores)).await
        }
        input => source::of(input).open(name, stores, filled.as_ref()).await,
    };
    let mut opened = opened.map_err(|error| error.within(&source.origin))?;
    opened.shown.read.name = name.to_owned();
    opened.shown.read.location = source.input.location();
    Ok(opened)
}

async fn open_table(pipeline: &Pipeline, name: &TableName, stores: &Arc<Stores>, planned: &Planned) -> Result<Opened> {
    let address = pipeline.table_location(name);
    let found = source::open_table(&address, stores).await;
    let found = found.map_err(|error| error.within(format!("reading table {name}")))?;
    let is_as_planned = |found: &Opened| {
        planned
            .get(name)
            .is_none_or(|planned| table_schema(planned).ok() == table_schema(&found.provider.schema()).ok())
    };
    let mut opened = match found.filter(is_as_planned) {
        Some(opened) => opened,
        None => {
            let Some(columns) = planned.get(name) else {
                return Err(Box::pin(missing(pipeline, name, stores)).await);
            };
            let provider = Arc::new(EmptyTable::new(columns.clone()));
            Opened { provider, position: "planned".to_owned(), shown: Shown::default() }
        }
    };
    opened.shown.read.name = name.to_string();
    opened.shown.read.is_table = true;
    opened.shown.read.location = address;
    Ok(opened)
}

/// Why there is no table of this name.
async fn missing(pipeline: &Pipeline, name: &TableName, stores: &Arc<Stores>) -> EngineError {
    // What goes wrong with views is less than what is known already.
    if catalog::has_view(pipeline, name, stores).await.unwrap_or(false) {
        let message = format!(
            "{name} is a view, and jobs read only tables: write its query into the step, or make it a table with a step of its own"
        );
        return EngineError::invalid(ErrorCode::SqlUnsupported, message);
    }
    let address = pipeline.table_location(name);
    let mut message = format!("table {name} does not exist: there is no Delta table at {address}");
    let wanted = name.to_string();
    let others = pipeline.tables.iter().map(|table| table.name.to_string());
    let closest = others.map(|other| (levenshtein(&wanted, &other), other)).min();
    if let Some((1 | 2, meant)) = closest {
        let _ = write!(message, "; did you mean '{meant}'?");
    }
    EngineError::not_found(ErrorCode::Table, message)
}

/// Application id and version of the transaction with which a run commits to a table.
pub(crate) fn transaction(pipeline: &Pipeline, table: &lake_job::Table, run_number: i64) -> (String, i64) {
    (format!("lake/{}/{}", pipeline.name, table.name), run_number)
}

/// What digests of a step's definition contain for `job.ansi`. The default adds nothing, so that stored digests stay valid.
pub(crate) fn mode_marker(pipeline: &Pipeline) -> Option<&'static str> {
    (!pipeline.ansi).then_some("ansi = false")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_changes_with_every_part_of_the_inputs_and_with_nothing_else() {
        let pinned = |parts: &[(&str, &str)]| {
            let positions = parts.iter().map(|(name, what)| ((*name).to_owned(), (*what).to_owned())).collect();
            Pinned { positions, ..Pinned::default() }.digest()
        };
        let one = pinned(&[("a", "version 1"), ("b", "snapshot 2")]);
        assert_eq!(one.len(), 64);
        assert_eq!(pinned(&[("b", "snapshot 2"), ("a", "version 1")]), one);
        for other in [
            pinned(&[]),
            pinned(&[("a", "version 1")]),
            pinned(&[("a", "version 2"), ("b", "snapshot 2")]),
            pinned(&[("a", "version 1b"), ("", "snapshot 2")]),
        ] {
            assert_ne!(other, one);
        }
    }
}
