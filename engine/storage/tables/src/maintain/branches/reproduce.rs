//! What an earlier run began with, by the commits that it has made. Edge: reads logs, and needs no master.

use std::collections::BTreeMap;

use chrono::NaiveDateTime;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::ledger::{Description, describe_in_full, log_of};
use lake_engine_delta::{DeltaTable, Snapshot, Wanted, as_it_was, reads_of, written_since};
use lake_engine_stores::branch::{Base, Branch};
use lake_engine_stores::parse_url;
use lake_job::{BranchName, Pipeline, SourceInput};
use lake_proto::Fault;
use lake_proto::pyspark::RunLabel;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::catalog;
use crate::maintain::{Warehouse, runs};

/// Its name among the metrics of a commit.
const SETTINGS: &str = "lakeRun";
/// How far the clock of a store may be behind that of the masters.
const CLOCK_MARGIN_MS: i64 = 60_000;
/// Commits to one table since the start of a run, among which its own are looked for.
const MAX_COMMITS: usize = 5_000;
const ENTRIES_AT_ONCE: usize = 16;

/// What a run was started with. Each of its commits says it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSettings {
    /// What `now()` gave, in microseconds since the epoch.
    pub timestamp_us: i64,
    /// All parameters, also those with their defaults.
    pub params: BTreeMap<String, String>,
    /// The tables of its steps.
    pub tables: Vec<String>,
    /// `--full-refresh`
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_full_refresh: bool,
}

impl RunSettings {
    /// The metric for the commits of a run; `None` for a round, which cannot be named.
    pub fn metric(pipeline: &Pipeline, timestamp_us: i64) -> Option<(String, String)> {
        let tables = pipeline.tables.iter().map(|table| table.name.to_string()).collect();
        let settings =
            Self { timestamp_us, params: pipeline.params.clone(), tables, is_full_refresh: pipeline.runs_unchanged };
        let text = serde_json::to_string(&settings).ok().filter(|_| !pipeline.trigger.keeps_running())?;
        Some((SETTINGS.to_owned(), text))
    }
}

/// What the tables of a job say of one of its runs.
#[derive(Debug, Clone)]
pub struct EarlierRun {
    /// `None` when it has committed nothing, or is of a release that did not note them.
    pub settings: Option<RunSettings>,
    /// What `now()` gave, in microseconds since the epoch; without settings the time in its id.
    pub timestamp_us: i64,
    base: Base,
    /// What cannot be had as it was, for people.
    notes: Vec<String>,
}

/// Looks for the commits of `run` in the tables of a job.
///
/// # Errors
/// `invalid-job` (code `reproduce`) for what is no id of a run, and for a job that keeps running; else the store's class.
pub async fn find_run(warehouse: &Warehouse, pipeline: &Pipeline, run: &str) -> Result<EarlierRun, Fault> {
    if pipeline.trigger.keeps_running() {
        return Err(refused(
            "the rounds of a job that keeps running have one id: make a branch with --as-of, and add --trigger once",
        ));
    }
    let started_ms = started_ms(run).ok_or_else(|| {
        refused(&format!(
            "expected the id of a run as lake table history shows it, such as app-20260302050003-0001; found '{run}'"
        ))
    })?;
    let (stores, mut base) = (&warehouse.tables.stores, Base { run: Some(run.to_owned()), ..Base::default() });
    let (mut settings, mut reads, mut notes) = (None::<RunSettings>, Vec::new(), Vec::new());
    for location in Box::pin(candidates(warehouse, pipeline, run)).await? {
        let Some(table) = Box::pin(DeltaTable::open(stores, &location)).await? else { continue };
        for (commit, metrics) in Box::pin(commits_of(&table, run, started_ms)).await? {
            // A program may have made the table, so the time of the branch decides.
            if pipeline.program.is_none() {
                base.versions.entry(table.location().clone()).or_insert(commit.version - 1);
            }
            base.results.insert(table.location().clone(), commit.version);
            let of_program = commit.program.map(|RunLabel { timestamp_us, params, .. }| RunSettings {
                timestamp_us,
                params,
                ..RunSettings::default()
            });
            settings = settings.or(of_program).or_else(|| serde_json::from_str(metrics.get(SETTINGS)?).ok());
            reads.extend(reads_of(&metrics));
        }
    }
    if pipeline.program.is_some() {
        notes.push(
            "the program reads tables as they were at the start of the run, and files and the clock as they are now"
                .to_owned(),
        );
    }
    for (location, version) in reads {
        notes.extend(Box::pin(add_input(warehouse, &mut base, parse_url(&location)?, version)).await?);
    }
    if settings.is_none() {
        let why = if base.results.is_empty() {
            "has committed nothing to the tables of this job"
        } else {
            "has not noted its settings"
        };
        notes.push(format!(
            "run {run} {why}: the parameters are those of this command, and now() is the time in its id"
        ));
    }
    let timestamp_us = settings.as_ref().map_or(started_ms * 1000, |settings| settings.timestamp_us);
    base.timestamp_ms = (timestamp_us / 1000).max(started_ms);
    Ok(EarlierRun { settings, timestamp_us, base, notes })
}

/// Makes the branch on which `pipeline` finds its tables as the run did, in the place of an earlier one for the same run. Returns
/// a sentence for each input that cannot be had as it was.
///
/// # Errors
/// `not-found` (code `reproduce`) with the tables whose versions were cleaned up; as [`Branch::create`].
pub async fn fork_at_run(
    warehouse: &Warehouse,
    pipeline: &Pipeline,
    run: EarlierRun,
    name: &BranchName,
) -> Result<Vec<String>, Fault> {
    let (EarlierRun { base, mut notes, .. }, tables) = (run, &warehouse.tables);
    let mut gone = Vec::new();
    for (location, version) in &base.versions {
        let opened = async {
            let table = DeltaTable::open(&tables.stores, location).await?;
            let table = table
                .ok_or_else(|| EngineError::not_found(ErrorCode::Table, format!("table '{location}' was removed")))?;
            as_it_was(&table, Wanted::Version(*version)).await
        };
        match Box::pin(opened).await {
            Err(error) if error.is_transient() => return Err(error.into()),
            outcome => gone.extend(outcome.err().map(|error| error.to_string())),
        }
    }
    if !gone.is_empty() {
        return Err(
            EngineError::not_found("reproduce", format!("the run cannot be reproduced: {}", gone.join("; "))).into()
        );
    }
    for source in pipeline.sources.iter().filter(|source| !matches!(source.input, SourceInput::Delta(_))) {
        notes.push(format!("source {} is no Delta table, and is read as it is now", source.name));
    }
    let earlier = Branch::find(&tables.stores, tables.root(), name).await?;
    if earlier.is_some_and(|earlier| earlier.record().base.as_ref().is_some_and(|known| known.run == base.run)) {
        Box::pin(super::remove::drop_branch(warehouse, name)).await?;
    }
    Branch::create(&tables.stores, tables.root(), name, Some(base)).await?;
    notes.sort();
    notes.dedup();
    Ok(notes)
}

/// The tables that a run of the job may have written.
async fn candidates(warehouse: &Warehouse, pipeline: &Pipeline, run: &str) -> Result<Vec<Url>> {
    if pipeline.program.is_some() {
        return Ok(runs::tables_for(warehouse, run).await?.into_values().collect());
    }
    let steps = catalog::resolved(pipeline.clone(), &warehouse.tables.stores).await?.tables;
    let locations = steps.iter().flat_map(|step| {
        std::iter::once(&step.location).chain(step.quarantine.iter().map(|quarantine| &quarantine.location))
    });
    locations.map(|location| parse_url(location)).collect()
}

/// Notes the version that a step has read of a table. Returns why the branch cannot have it.
async fn add_input(warehouse: &Warehouse, base: &mut Base, location: Url, version: i64) -> Result<Option<String>> {
    let known = match base.results.get(&location) {
        Some(result) => *result,
        None => *base.versions.entry(location.clone()).or_insert(version),
    };
    if known == version || (base.results.contains_key(&location) && version < known) {
        return Ok(None);
    }
    let Some(table) = Box::pin(DeltaTable::open(&warehouse.tables.stores, &location)).await? else { return Ok(None) };
    let changes = Box::pin(written_since(&table, known.min(version), 1)).await?;
    let note = || {
        format!("others wrote '{location}' during the run: a step has read version {version}, and reads {known} now")
    };
    Ok(changes.iter().any(|changed| *changed <= known.max(version)).then(note))
}

/// The versions that a run has made of a table, each with its metrics.
async fn commits_of(
    table: &Snapshot,
    run: &str,
    started_ms: i64,
) -> Result<Vec<(Description, BTreeMap<String, String>)>> {
    let log = log_of(table).await?;
    let since = log.times(0..table.version() + 1).filter(|(_, at_ms)| *at_ms >= started_ms - CLOCK_MARGIN_MS);
    let looks: Vec<_> = since.take(MAX_COMMITS).map(|(version, _)| describe_in_full(table, version)).collect();
    let (mut entries, mut commits) = (stream::iter(looks).buffered(ENTRIES_AT_ONCE), Vec::new());
    while let Some(entry) = entries.try_next().await? {
        let Some((description, said)) = entry else { continue };
        let named = description.program.as_ref().map(|label| &label.run).or(description.note.as_ref());
        if named.is_some_and(|named| named == run) {
            let metrics = said.get("operationMetrics").and_then(|metrics| BTreeMap::deserialize(metrics).ok());
            commits.push((description, metrics.unwrap_or_default()));
        } else if !commits.is_empty() && named.is_some() {
            break;
        }
    }
    Ok(commits)
}

/// The time in `local-<milliseconds>[-<process>]` or `app-<date and time in UTC>-<number>`.
fn started_ms(run: &str) -> Option<i64> {
    if let Some(milliseconds) = run.strip_prefix("local-").and_then(|rest| rest.split('-').next()) {
        return milliseconds.parse().ok().filter(|ms| (0..=chrono::Utc::now().timestamp_millis()).contains(ms));
    }
    let (time, _) = run.strip_prefix("app-")?.split_once('-')?;
    Some(NaiveDateTime::parse_from_str(time, "%Y%m%d%H%M%S").ok()?.and_utc().timestamp_millis())
}

fn refused(why: &str) -> Fault {
    EngineError::invalid("reproduce", format!("--reproduce: {why}")).into()
}
