//! OPTIMIZE: small files, and files with many deleted rows, become fewer and full ones. Edge.
//!
//! `bins` decides which files go together, and for a table that is clustered `clusters`; `sorted` then gives their rows in order,
//! `answer` is what becomes known of it, and `on_cluster` has workers do it on request. Each group of bins is one plan of our
//! scan and write nodes, a partition for each bin, so that it runs wherever queries run; and one commit. The table has the same
//! rows after it. A commit that others have overtaken is given up, with its files: a writer never waits for this one, and no
//! deleted row comes back. `unasked` merges files after statements.

mod answer;
mod bins;
mod clusters;
mod on_cluster;
mod predicate;
mod sorted;
mod unasked;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use chrono::Utc;
use datafusion::common::DFSchema;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::union::UnionExec;
use datafusion::prelude::SessionContext;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::files::FileKey;
use lake_engine_delta::log::partition_zone::has_local_value;
use lake_engine_delta::log::stats;
use lake_engine_delta::transaction::change::COMPACTION;
use lake_engine_delta::transaction::commit::MayWrite;
use lake_engine_delta::transaction::replace::parse_predicate;
use lake_engine_delta::write::clustered::positions;
use lake_engine_delta::{
    Change, CommitOutcome, CommitRequest, DeltaTable, LiveFile, Removes, Size, Snapshot, WriteSpec, Written,
    checkpoint_if_due, commit_while, plan_write, rows_to_copy,
};
use lake_engine_session::planning::estimated_scan_bytes;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::{Query, QueryRunner, fresh_query_id};
use lake_engine_session::session::{self, Resources};
use lake_proto::{ErrorClass, Fault};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use serde_json::json;
use tokio::sync::watch;

pub use self::answer::{FileSizes, Optimized};
use self::bins::{bins, in_partitions, is_wanted, without_heavy};
use self::clusters::{ClusterBy, clusters, is_free, range_count, run_bytes, size};
pub use self::on_cluster::{Cluster, optimize_on};
pub use self::unasked::{AUTO_COMPACT, merge_unasked, wants_merge};
use super::{TRANSACTION, Warehouse, next_number};

/// Bytes that are written between two commits: what a conflict costs at most.
const COMMIT_BYTES: u64 = 4 << 30;
/// Where the bytes have a limit, the time has one, too: what is done by then is committed.
const LEAST_COMMITS: u64 = 4;
/// Samples that are read at once.
const SAMPLES_AT_ONCE: usize = 8;
/// As much as so many full files is worth being clustered, however few files it is.
const LEAST_FULL_FILES: u64 = 4;

/// Which files of a table are merged.
#[derive(Debug, Clone, Default)]
pub struct OptimizeOptions {
    /// A condition in Spark's SQL: files that cannot have a row for which it is true stay as they are.
    pub condition: Option<String>,
    /// Size of the new files; `None` = that of the table, 128 MiB by default.
    pub target_bytes: Option<u64>,
    /// The new files have rows with similar values in these columns; none = files are only merged.
    pub cluster_by: Vec<String>,
    /// As in Delta Lake, the condition has only partition columns, and files that are clustered already are clustered again.
    pub follows_delta: bool,
    /// Nothing is written.
    pub dry_run: bool,
    /// Gets how many files are done, and of how many, after each commit but the last one.
    pub report: Option<fn(u64, u64)>,
}

/// Merges the small files of a table in this process.
///
/// # Errors
/// `not-found` (code `table`) when there is no such table; `invalid-job` for a condition or columns that do not fit it, or a
/// table that may not be written; `conflict` when quarantined rows are on their way into it; those of its queries.
pub async fn optimize(
    warehouse: &Warehouse,
    name: &str,
    options: OptimizeOptions,
    resources: Resources,
) -> Result<Optimized, Fault> {
    let runtime = session::runtime(resources.memory_bytes, &resources.spill_directory)?;
    let runner = LocalRunner::new(resources.cores, runtime.clone());
    Box::pin(optimize_by(&runner, runtime, warehouse, name, options)).await
}

/// The same wherever `runner` runs plans.
///
/// # Errors
/// As [`optimize`].
pub async fn optimize_by(
    runner: &dyn QueryRunner,
    runtime: Arc<RuntimeEnv>,
    warehouse: &Warehouse,
    name: &str,
    options: OptimizeOptions,
) -> Result<Optimized, Fault> {
    let table = warehouse.open(name).await?;
    if !warehouse.notes_for(&table).await?.is_empty() {
        let message = format!(
            "rows of a job are on their way into table '{}', and refer to its files: run the job again first",
            table.location()
        );
        return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message).into());
    }
    let stores = table.stores().clone();
    let mut condition_text = None;
    let condition = match &options.condition {
        Some(text) => {
            let now = Utc::now();
            let session = session::spark_at(session::local_config(1), runtime.clone(), stores.clone(), now, None)?;
            let state = session::state_at(&session, now);
            let predicate = parse_predicate(&state, &table, text)?;
            if options.follows_delta {
                predicate::check_partitions_only(&predicate, table.partition_columns())?;
            }
            condition_text = Some(predicate::in_history(&predicate).unwrap_or_else(|| text.clone()));
            let schema = DFSchema::try_from(table.scan_schema().as_ref().clone()).map_err(EngineError::from)?;
            Some(state.create_physical_expr(predicate, &schema).map_err(EngineError::from)?)
        }
        None => None,
    };
    let target_bytes = options.target_bytes.unwrap_or_else(|| table.target_file_bytes());
    let OptimizeOptions { cluster_by, follows_delta: clusters_all, dry_run, report, .. } = options;
    let (least_files, most_bytes) = (1, u64::MAX);
    let wanted = Wanted {
        condition,
        condition_text,
        target_bytes,
        cluster_by,
        clusters_all,
        least_files,
        most_bytes,
        dry_run,
        report,
    };
    let session = session::session(runner.session_config(), runtime, stores);
    let place = Place { runner, session: &session, label: name.to_owned(), may_write: &|| Ok(()) };
    let considered = Box::pin(considered(&table, &wanted)).await?;
    let mut done = Box::pin(compact(table, &wanted, &place)).await?;
    done.sizes.considered = considered;
    Ok(done)
}

/// As [`OptimizeOptions`], for one table.
pub struct Wanted {
    pub condition: Option<Arc<dyn PhysicalExpr>>,
    /// The condition as the history shows it.
    pub condition_text: Option<String>,
    pub target_bytes: u64,
    pub cluster_by: Vec<String>,
    /// Files that are clustered already are written again, too.
    pub clusters_all: bool,
    /// Fewer files are not worth a new one. Above 1, a file that outweighs the smaller ones is not worth it either.
    pub least_files: usize,
    /// Bytes that are written again at most.
    pub most_bytes: u64,
    pub dry_run: bool,
    pub report: Option<fn(u64, u64)>,
}

/// Where files are merged.
pub struct Place<'a> {
    pub runner: &'a dyn QueryRunner,
    /// With the settings of the runner.
    pub session: &'a SessionContext,
    /// What its queries are called.
    pub label: String,
    /// Asked before each commit.
    pub may_write: MayWrite<'a>,
}

/// Merges the small files of a table, or clusters those that are not.
///
/// # Errors
/// `invalid-job` for a table that may not be written, or not be clustered by these columns; those of the queries; the store's
/// class.
pub async fn compact(table: Snapshot, wanted: &Wanted, place: &Place<'_>) -> Result<Optimized> {
    table.check_writable()?;
    let by = cluster_by(&table, &wanted.cluster_by)?;
    let mut done = Optimized::new(&table, wanted.dry_run, by.as_ref());
    let mut open = Box::pin(chosen(&table, wanted, by.as_ref())).await?;
    if wanted.dry_run {
        done.files_added = match &by {
            Some(_) => open.iter().map(|bin| size(bin).div_ceil(wanted.target_bytes.max(1))).sum(),
            None => open.len() as u64,
        };
        done.count_removed(&open);
        return Ok(done);
    }
    done.bytes_added = Some(0);
    // All cores sort at once, and each of them once for a commit.
    let commit_bytes = match &by {
        Some(_) => sorted_bytes(wanted).saturating_mul(place.runner.cores().max(1) as u64),
        None => COMMIT_BYTES,
    };
    let commit_bytes = commit_bytes.min(wanted.most_bytes / LEAST_COMMITS).max(1);
    let (mut table, files) = (table, count(&open));
    while !open.is_empty() {
        let group = next_group(&mut open, commit_bytes);
        let written = Box::pin(write(&table, &group, wanted.target_bytes, by.as_ref(), place)).await?;
        let outcome = Box::pin(replace(&table, &group, &written, parameters(wanted, by.as_ref()), place)).await;
        match outcome {
            Ok(version) => {
                done.version = Some(version);
                done.count_removed(&group);
                done.sizes.added.extend(written.adds.iter().map(|add| add.size.unsigned_abs()));
                done.files_added += written.adds.len() as u64;
                done.bytes_added = done.bytes_added.map(|bytes| bytes + written.output_bytes);
                checkpoint_if_due(&table, version).await;
            }
            Err(error) if error.class() == ErrorClass::Conflict => {
                tracing::info!(table = %table.location(), "files stay as they are: {error}");
                discard(&table, &written).await;
                done.files_left += count(&group);
            }
            Err(error) => return Err(error),
        }
        if open.is_empty() {
            break;
        }
        let newest = DeltaTable::open(table.stores(), table.location()).await?;
        table = newest.ok_or_else(|| EngineError::not_found(ErrorCode::Table, "the table was removed"))?;
        done.files_left += keep_live(&table, &mut open).await?;
        if let Some(report) = wanted.report {
            report(files - count(&open), files);
        }
    }
    Ok(done)
}

/// The files that are written again, in bins.
async fn chosen(table: &Snapshot, wanted: &Wanted, by: Option<&ClusterBy>) -> Result<Vec<Vec<LiveFile>>> {
    let files = candidates(table, wanted, by).await?;
    let mut open = match by {
        Some(_) if wanted.clusters_all => in_partitions(files, sorted_bytes(wanted)),
        Some(by) => clusters(files, by, wanted.target_bytes, sorted_bytes(wanted)),
        None if wanted.least_files > 1 => bins(files, wanted.target_bytes).into_iter().map(without_heavy).collect(),
        None => bins(files, wanted.target_bytes),
    };
    let mut total = 0_u64;
    open.retain(|bin| {
        let bytes = size(bin);
        let is_much = by.is_some() && bytes / LEAST_FULL_FILES >= wanted.target_bytes;
        let is_taken = (bin.len() >= wanted.least_files || is_much) && total.saturating_add(bytes) <= wanted.most_bytes;
        total += if is_taken { bytes } else { 0 };
        is_taken
    });
    Ok(open)
}

/// The number of files that may have a row for which the condition is true.
async fn considered(table: &Snapshot, wanted: &Wanted) -> Result<u64> {
    let Some(condition) = &wanted.condition else { return Ok(table.count(Size::default(), |_| true).await?.files) };
    let files = table.live_files().await?;
    Ok(stats::may_match(table.columns(), condition, files.iter())?.into_iter().map(u64::from).sum())
}

/// The `operationParameters` of its commits.
fn parameters(wanted: &Wanted, by: Option<&ClusterBy>) -> Vec<(&'static str, String)> {
    let names = by.map(|by| by.names.as_slice()).unwrap_or_default();
    let predicates = wanted.condition_text.as_slice();
    let mut parameters = vec![("predicate", json!(predicates).to_string()), ("zOrderBy", json!(names).to_string())];
    parameters.extend(by.map(|by| ("clusterBy", by.names.join(", "))));
    parameters
}

/// What is sorted together.
fn sorted_bytes(wanted: &Wanted) -> u64 {
    run_bytes(wanted.target_bytes).min(wanted.most_bytes)
}

/// What the table is to be clustered by; `None` when its files are only merged.
fn cluster_by(table: &Snapshot, names: &[String]) -> Result<Option<ClusterBy>> {
    if names.is_empty() {
        return Ok(None);
    }
    let schema = &table.columns().scan;
    let positions = positions(names, schema, table.partition_columns())?;
    let names = positions.iter().map(|position| schema.field(*position).name().clone()).collect();
    Ok(Some(ClusterBy { names, positions }))
}

async fn candidates(table: &Snapshot, wanted: &Wanted, by: Option<&ClusterBy>) -> Result<Vec<LiveFile>> {
    let mut files = Vec::new();
    let take = |file: &LiveFile| {
        let is_candidate = if by.is_some() { is_free(file) } else { is_wanted(file, wanted.target_bytes) };
        if is_candidate {
            files.push(file.clone());
        }
        Ok(())
    };
    table.each_file(take).await?;
    if let Some(condition) = &wanted.condition {
        let mut matches = stats::may_match(table.columns(), condition, &files)?.into_iter();
        files.retain(|_| matches.next().unwrap_or(true));
    }
    Ok(files)
}

/// Takes so many bins as one commit has.
fn next_group(open: &mut Vec<Vec<LiveFile>>, commit_bytes: u64) -> Vec<Vec<LiveFile>> {
    let (mut group, mut bytes) = (Vec::new(), 0);
    while bytes < commit_bytes
        && let Some(bin) = open.pop()
    {
        bytes += size(&bin);
        group.push(bin);
    }
    group
}

/// Drops bins with files that the table has not any more; how many files that are.
async fn keep_live(table: &Snapshot, open: &mut Vec<Vec<LiveFile>>) -> Result<u64> {
    let mut gone: HashSet<FileKey> = open.iter().flatten().map(LiveFile::key).collect();
    let take = |file: &LiveFile| {
        gone.remove(&file.key());
        Ok(())
    };
    table.each_file(take).await?;
    let before = count(open);
    open.retain(|bin| !bin.iter().any(|file| gone.contains(&file.key())));
    Ok(before - count(open))
}

fn count(bins: &[Vec<LiveFile>]) -> u64 {
    bins.iter().map(|bin| bin.len() as u64).sum()
}

/// Writes the rows of each bin into files of its own, as many bins at once as there are cores. On a cluster, several tasks
/// share a large bin that is sorted.
pub(super) async fn write(
    table: &Snapshot,
    group: &[Vec<LiveFile>],
    target_bytes: u64,
    by: Option<&ClusterBy>,
    place: &Place<'_>,
) -> Result<Written> {
    let names = by.map(|by| by.names.as_slice()).unwrap_or_default();
    let spec = WriteSpec::new(table, target_bytes)?.clustered_by(names)?.keeping_row_ids(table);
    let (mut answers, mut local_values) = (Vec::new(), BTreeMap::new());
    let (cores, all_bytes) = (place.runner.cores().max(1), group.iter().map(|bin| size(bin)).sum::<u64>());
    let has_ranges = by.is_some() && session::is_for_cluster(&place.session.copied_config());
    let (mut queries, mut undivided) = (Vec::new(), Vec::new());
    for bin in group {
        match range_count(size(bin), all_bytes, target_bytes, cores) {
            ranges @ 2.. if has_ranges => queries.push((std::slice::from_ref(bin), ranges)),
            _ if local_partition(table, bin).is_some() => queries.push((std::slice::from_ref(bin), 1)),
            _ => undivided.push(bin.clone()),
        }
    }
    queries.extend(undivided.chunks(cores).map(|bins| (bins, 1)));
    for (bins, ranges) in queries {
        let plan = Box::pin(plan(table, bins, by, ranges, place.session)).await?;
        let estimated_scan_bytes = estimated_scan_bytes(&plan);
        let plan = plan_write(plan, spec.clone())?;
        let (label, config) = (place.label.clone(), place.session.copied_config());
        let query = Query { id: fresh_query_id()?, label, plan, config, estimated_scan_bytes };
        let (progress, _unseen) = watch::channel(Vec::new());
        let answer = place.runner.run(query, progress).await?;
        if let Some(file) = bins.first().and_then(|bin| local_partition(table, bin)) {
            local_values.extend(Written::read(&answer)?.adds.into_iter().map(|add| (add.path, &file.partition_values)));
        }
        answers.extend(answer);
    }
    let mut written = Written::read(&answers)?;
    for add in &mut written.adds {
        add.data_change = false;
        add.partition_values.extend(local_values.remove(&add.path).cloned().unwrap_or_default());
    }
    if let Some(by) = by {
        let tags = by.tags(uuid::Uuid::new_v4().to_string());
        written.adds.iter_mut().for_each(|add| add.tags.get_or_insert_default().extend(tags.clone()));
    }
    let expected: Option<u64> = group.iter().flatten().map(stats::live_rows).sum();
    if let Some(expected) = expected.filter(|expected| *expected != written.output_rows) {
        discard(table, &written).await;
        let message = format!(
            "files of table '{}' have {expected} rows by the log, and {} were read: nothing was committed",
            table.location(),
            written.output_rows
        );
        return Err(EngineError::internal(message));
    }
    Ok(written)
}

/// A file of the bin, if its partition is a timestamp without an offset. New files keep that spelling, because its zone is unknown.
fn local_partition<'a>(table: &Snapshot, bin: &'a [LiveFile]) -> Option<&'a LiveFile> {
    bin.first().filter(|file| has_local_value(file, table.columns()))
}

/// A plan that gives the rows of each bin as a partition of its own. With several `ranges` there is one bin.
async fn plan(
    table: &Snapshot,
    bins: &[Vec<LiveFile>],
    by: Option<&ClusterBy>,
    ranges: usize,
    session: &SessionContext,
) -> Result<Arc<dyn ExecutionPlan>> {
    let mut state = session.state();
    state.config_mut().options_mut().execution.target_partitions = ranges;
    if let Some(by) = by {
        let state = Arc::new(state);
        let scan = |files| sorted::scan(table.clone(), files, by.positions.clone(), state.clone());
        let scans = stream::iter(bins.to_vec()).map(scan).buffered(SAMPLES_AT_ONCE);
        let rows = UnionExec::try_new(scans.try_collect().await?)?;
        return if ranges > 1 { sorted::merge(rows) } else { Ok(rows) };
    }
    let mut scans = Vec::with_capacity(bins.len());
    for files in bins {
        scans.push(rows_to_copy(table, files.clone())?.scan(&state, None, &[], None).await?);
    }
    Ok(UnionExec::try_new(scans)?)
}

/// Commits the new files in the place of the old ones; the version that has them.
pub(super) async fn replace(
    table: &Snapshot,
    group: &[Vec<LiveFile>],
    written: &Written,
    parameters: Vec<(&'static str, String)>,
    place: &Place<'_>,
) -> Result<i64> {
    let request = CommitRequest {
        change: Change {
            removes: Removes::Files(group.concat()),
            operation: COMPACTION,
            parameters,
            ..Change::append()
        },
        adds: written.adds.clone(),
        txn: (TRANSACTION.to_owned(), next_number(table).await?),
        states: Vec::new(),
        metrics: answer::commit_metrics(written),
        user_metadata: None,
    };
    match commit_while(table.stores(), table, request, place.may_write).await? {
        CommitOutcome::Committed(version) | CommitOutcome::AlreadyCommitted(version) => Ok(version),
    }
}

/// Removes files that no commit will name.
async fn discard(table: &Snapshot, written: &Written) {
    let Ok(root) = table.stores().rooted(table.location()) else { return };
    for add in &written.adds {
        // Parsed: a path that is made of a text has its `%` encoded once more.
        let Ok(path) = Path::parse(&add.path) else { continue };
        if let Err(error) = root.delete(&path).await {
            tracing::debug!(%path, "an uncommitted file could not be removed: {error}");
        }
    }
}

#[cfg(test)]
mod tests;
