//! The rows that a Delta table gets, or its change data feed. Edge.
//!
//! A stream begins with the files of one version, unless the program names a start, and goes on with those of each commit.
//! `settings` has its options, `offset` its positions, and `columns` compares the columns of two versions.

mod columns;
mod offset;
mod settings;

use std::ops::RangeInclusive;
use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{
    Appended, ChangesProvider, DeltaTableProvider, Feed, LiveFile, Snapshot, Wanted, appended, version_of,
};
use lake_engine_warehouse::{User, Warehouse};
use lake_job::TableName;
use lake_proto::ErrorClass;
use lake_proto::v1::SourceBacklog;
use serde_json::{Value, json};

use self::columns::{column_changes, has_same_partitions};
use self::offset::{Offset, ReadBudget};
use self::settings::{OnChange, Settings, Start};
use super::{Input, ReadLimit, Source, SourceLog, position};
use crate::checkpoint::mismatch;
use crate::options::{Options, invalid};

/// Commits that are looked at in one go.
const VERSIONS_AT_ONCE: i64 = 64;
/// Entries that are asked for at once where the log has a gap.
const PARALLEL_ENTRIES: usize = 16;
const KIND: &str = "a Delta table";

/// `spark.readStream` of a Delta table.
pub struct DeltaSource {
    warehouse: Arc<Warehouse>,
    name: TableName,
    user: User,
    /// As it was when the query started.
    first: Snapshot,
    empty: Arc<dyn TableProvider>,
    settings: Settings,
    /// Where the first batch begins.
    origin: Option<Offset>,
    /// From [`Source::fix_end`] on.
    last_version: Option<i64>,
    /// Whether the columns of the version that is read next were compared with those of `first`.
    is_checked: bool,
    /// The sorted files of the version that the stream begins with.
    snapshot: Option<(Snapshot, Arc<[LiveFile]>)>,
    /// Versions that the last look has not read to their end.
    versions_behind: u64,
}

impl DeltaSource {
    /// `time_zone` is that of `startingTimestamp`.
    ///
    /// # Errors
    /// `not-found` (code `table`) without such a table; `invalid-job` (code `stream-option`); `denied`.
    pub async fn open(
        warehouse: Arc<Warehouse>,
        (name, user): (TableName, User),
        options: &Options,
        time_zone: &str,
    ) -> Result<Self> {
        let first = newest(&warehouse, &name, &user).await?;
        let settings = Settings::parse(options, time_zone)?;
        let empty: Arc<dyn TableProvider> = match settings.on_change {
            OnChange::Feed => Arc::new(ChangesProvider::with_commit_columns(&first, Feed::default())?),
            _ => Arc::new(DeltaTableProvider::over(first.clone(), Vec::new())),
        };
        let (origin, last_version, snapshot) = (None, None, None);
        Ok(Self {
            warehouse,
            name,
            user,
            first,
            empty,
            settings,
            origin,
            last_version,
            is_checked: false,
            snapshot,
            versions_behind: 0,
        })
    }

    /// The table as it is now, if the query can still read it.
    async fn table(&self) -> Result<Snapshot> {
        let table = newest(&self.warehouse, &self.name, &self.user).await?;
        if table.id() != self.first.id() {
            return Err(self.replaced());
        }
        let layout = |table: &Snapshot| (table.scan_schema().fields().clone(), table.partition_columns().to_vec());
        // A column that is dropped and added again differs only by its name in files.
        let (then, now) = (self.first.columns(), table.columns());
        let is_replaced = then.physical != now.physical && !column_changes(then, now).is_empty();
        if is_replaced || layout(&table) != layout(&self.first) {
            let message = format!("the columns of '{}' have changed: start the query again", table.location());
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ColumnsChanged, message));
        }
        Ok(table)
    }

    fn replaced(&self) -> EngineError {
        mismatch(&format!("is that of another table than the one that is at '{}' now", self.first.location()))
    }

    fn offset(&self, json: Option<&Value>) -> Result<Offset> {
        let offset = json.map(|json| position::<Offset>(json, KIND)).transpose()?.or_else(|| self.origin.clone());
        let offset = offset.ok_or_else(|| EngineError::internal("a source was not started"))?;
        if offset.reservoir_id != self.first.id() {
            return Err(self.replaced());
        }
        Ok(offset)
    }

    /// Where a stream begins. Spark does not store that, so `first_end` has to say it for its unfinished first batch.
    async fn find_origin(&self, first_end: Option<Offset>) -> Result<Offset> {
        let table = self.table().await?;
        let (reservoir_version, is_starting_version) = match (self.settings.start, first_end) {
            (Start::Snapshot, Some(end)) => (end.reservoir_version - i64::from(!end.is_starting_version), true),
            (Start::Snapshot, None) => (table.version(), true),
            (Start::Latest, Some(end)) => (end.reservoir_version - i64::from(end.index < 0), false),
            (Start::Latest, None) => (table.version() + 1, false),
            (Start::Version(version), _) if version <= table.version() + 1 => (version, false),
            (Start::Version(version), _) => {
                return Err(invalid(format!("startingVersion is {version}: the newest one is {}", table.version())));
            }
            (Start::Timestamp { ms }, _) if ms > chrono::Utc::now().timestamp_millis() => {
                let remedy = "name one that has passed, in the session's time zone, or set startingVersion to latest";
                return Err(invalid(format!("startingTimestamp is in the future: {remedy}")));
            }
            (Start::Timestamp { ms }, _) => match version_of(&table, Wanted::At(ms.saturating_sub(1))).await {
                Err(error) if error.class() == ErrorClass::NotFound => (0, false),
                before => (before? + 1, false),
            },
        };
        let reservoir_id = table.id().to_owned();
        Ok(Offset { source_version: 1, reservoir_id, reservoir_version, index: -1, is_starting_version })
    }

    async fn snapshot(&mut self, table: &Snapshot, version: i64) -> Result<(Snapshot, Arc<[LiveFile]>)> {
        if let Some(known) = self.snapshot.clone().filter(|(known, _)| known.version() == version) {
            return Ok(known);
        }
        let then = if version == table.version() { table.clone() } else { Box::pin(table.as_of(version)).await? };
        let mut files = then.live_files().await?.to_vec();
        files.sort_by(|one, other| (one.modified_ms, &one.path).cmp(&(other.modified_ms, &other.path)));
        Ok(self.snapshot.insert((then, files.into())).clone())
    }

    /// Refuses to read the files of a version from before the start with columns that they do not have.
    async fn check_columns(&mut self, version: i64) -> Result<()> {
        if self.is_checked || version >= self.first.version() {
            return Ok(());
        }
        let older = Box::pin(self.first.as_of(version)).await?;
        let (then, now) = (older.columns(), self.first.columns());
        let mut changes = column_changes(then, now);
        changes.retain(|(_, change)| !self.settings.allowed_changes.contains(change));
        let problem = match changes.first() {
            _ if !has_same_partitions(then, now) => "which had other partition columns:".to_owned(),
            Some((column, change)) => format!(
                "whose column '{column}' {} since: set {} to always to read its rows with today's columns, or",
                change.description(),
                change.option()
            ),
            None => {
                self.is_checked = true;
                return Ok(());
            }
        };
        let message = format!(
            "the stream has not read version {version} of '{}', {problem} begin again with a new checkpointLocation",
            self.first.location()
        );
        Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ColumnsChanged, message))
    }

    /// One for each version; `None` for one that the log has lost, if the stream may pass over it.
    async fn commits(&self, table: &Snapshot, versions: RangeInclusive<i64>) -> Result<Vec<Option<Appended>>> {
        match appended(table, versions.clone()).await {
            Err(error) if error.kind() == ErrorCode::HistoryGone && !self.settings.fails_on_loss => {}
            commits => return Ok(commits?.into_iter().map(Some).collect()),
        }
        let commit = |version: i64| async move {
            match appended(table, version..=version).await {
                Err(error) if error.kind() == ErrorCode::HistoryGone => Ok(None),
                commits => commits.map(|mut commits| commits.pop()),
            }
        };
        stream::iter(versions).map(commit).buffered(PARALLEL_ENTRIES).try_collect().await
    }

    /// The same for a batch that reads them, which reports a loss.
    async fn commits_to_read(&self, table: &Snapshot, versions: RangeInclusive<i64>) -> Result<Vec<Option<Appended>>> {
        let commits = self.commits(table, versions).await?;
        let lost = commits.iter().filter(|commit| commit.is_none()).count();
        if lost > 0 {
            tracing::warn!(
                "rows may be lost, because the log of '{}' has lost {lost} unread versions",
                table.location()
            );
        }
        Ok(commits)
    }

    /// The changes between two offsets.
    async fn changes(&mut self, table: &Snapshot, start: &Offset, end: &Offset) -> Result<Feed> {
        // A feed is read in ranges without a change of columns, because it refuses one that an option may allow. A part of a
        // commit is a range of its own, with the files that are read.
        let mut ranges: Vec<(i64, i64, Option<Vec<LiveFile>>)> = Vec::new();
        for commit in self.commits_to_read(table, start.reservoir_version..=end.last_version()).await? {
            let Some(Appended { version, files, removes_rows, has_metadata, feed_files }) = commit else {
                self.is_checked = false;
                continue;
            };
            let is_cut = [start, end].iter().any(|offset| offset.reservoir_version == version && offset.index >= 0);
            if is_cut && feed_files.is_empty() {
                return Err(mismatch(&format!(
                    "ends within version {version} of the change feed, which is only read at once"
                )));
            }
            let part = is_cut.then(|| start.files_until(end, version, &feed_files));
            if has_metadata && removes_rows {
                // The rows that it removes have the columns of the version before it.
                self.check_columns(version - 1).await?;
            }
            self.is_checked &= !has_metadata;
            if removes_rows || !files.is_empty() {
                self.check_columns(version).await?;
            }
            match ranges.last_mut() {
                Some((_, last, None)) if *last + 1 == version && !has_metadata && !is_cut => *last = version,
                _ => ranges.push((version, version, part)),
            }
        }
        let mut feed = Feed::default();
        for (first, last, part) in ranges {
            let (_, mut changes) =
                Box::pin(Feed::between(table, Wanted::Version(first), Some(Wanted::Version(last)))).await?;
            if let Some(files) = part {
                changes.retain(&files);
            }
            feed.extend(changes);
        }
        Ok(feed)
    }

    /// The files of a commit that the stream reads.
    fn files(&self, commit: Appended) -> Result<Vec<LiveFile>> {
        match self.settings.on_change {
            OnChange::Feed if !commit.feed_files.is_empty() => return Ok(commit.feed_files),
            OnChange::Skip if commit.removes_rows => return Ok(Vec::new()),
            OnChange::IgnoreDeletes if commit.files.is_empty() => {}
            OnChange::Fail | OnChange::IgnoreDeletes if commit.removes_rows => {
                let message = format!(
                    "version {} of '{}' has changed or deleted rows: pass over such commits with skipChangeCommits, read them with \
                     readChangeFeed, or begin again with a new checkpointLocation",
                    commit.version,
                    self.first.location()
                );
                return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::RowsChanged, message));
            }
            _ => {}
        }
        Ok(commit.files)
    }
}

#[async_trait(?Send)]
impl Source for DeltaSource {
    fn description(&self) -> String {
        format!("DeltaSource[{}]", self.first.location())
    }

    fn backlog(&self, _end: Option<&Value>) -> SourceBacklog {
        SourceBacklog {
            is_pending: self.versions_behind > 0,
            versions: self.versions_behind,
            ..SourceBacklog::default()
        }
    }

    fn empty(&self) -> Arc<dyn TableProvider> {
        self.empty.clone()
    }

    async fn start(&mut self, log: SourceLog, last: Option<&Value>) -> Result<()> {
        let last = last.map(|last| self.offset(Some(last))).transpose()?;
        self.origin = Some(match log.start().await? {
            Some(start) => self.offset(Some(&start))?,
            None if last.is_some() => self.find_origin(last).await?,
            None => {
                let origin = self.find_origin(None).await?;
                log.write_start("", &json!(origin)).await.map(|()| origin)?
            }
        });
        Ok(())
    }

    async fn fix_end(&mut self) -> Result<()> {
        self.last_version = Some(self.table().await?.version());
        Ok(())
    }

    async fn next(&mut self, from: Option<&Value>, limit: ReadLimit) -> Result<Option<Value>> {
        let (table, start) = (self.table().await?, self.offset(from)?);
        if start.reservoir_version > table.version() + 1 {
            return Err(mismatch(&format!("has read versions that '{}' has lost", table.location())));
        }
        let behind = |end: &Offset| u64::try_from(table.version() + 1 - end.reservoir_version).unwrap_or(0);
        let mut budget = match limit {
            ReadLimit::Options => ReadBudget { files: self.settings.max_files, bytes: self.settings.max_bytes },
            ReadLimit::AllAvailable => ReadBudget { files: usize::MAX, bytes: u64::MAX },
        };
        if start.is_starting_version {
            // A first batch that ended later would not say which version it began with.
            let (_, files) = self.snapshot(&table, start.reservoir_version).await?;
            let end = start.after(budget.take(&files, start.files_read()), files.len());
            if limit == ReadLimit::Options {
                self.versions_behind = behind(&end);
                return Ok(Some(json!(end)));
            }
        }
        let mut end = if start.is_starting_version { start.after(0, 0) } else { start.clone() };
        let (last, mut has_rows) = (self.last_version.unwrap_or(table.version()), start.is_starting_version);
        'commits: while end.reservoir_version <= last {
            let versions = end.reservoir_version..=last.min(end.reservoir_version + VERSIONS_AT_ONCE - 1);
            for commit in self.commits(&table, versions).await? {
                let Some(commit) = commit else {
                    // A batch takes the position behind the gap, so that the gap is reported once.
                    (end, has_rows) = (end.after(0, 0), true);
                    continue;
                };
                let is_whole = self.settings.on_change == OnChange::Feed && commit.feed_files.is_empty();
                has_rows |= is_whole && commit.removes_rows;
                let files = match self.files(commit) {
                    // The rows before it are delivered first.
                    Err(_) if has_rows => break 'commits,
                    files => files?,
                };
                let count = budget.take(&files, end.files_read());
                has_rows |= count > end.files_read();
                end = end.after(if is_whole { files.len() } else { count }, files.len());
                if budget.is_used_up() {
                    break 'commits;
                }
            }
        }
        self.versions_behind = behind(&end);
        // Commits without rows, such as compactions, start no batch until there are many to look at.
        let is_far = end.reservoir_version - start.reservoir_version >= VERSIONS_AT_ONCE;
        Ok((has_rows || is_far).then(|| json!(end)))
    }

    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input> {
        let (table, mut at, end) = (self.table().await?, self.offset(from)?, self.offset(Some(to))?);
        let between = |files: &[LiveFile], at: &Offset| at.files_until(&end, at.reservoir_version, files);
        let (mut files, mut feed) = (Vec::new(), Feed::default());
        if at.is_starting_version {
            let (then, all) = self.snapshot(&table, at.reservoir_version).await?;
            files = between(&all, &at);
            self.check_columns(at.reservoir_version).await?;
            if self.settings.on_change == OnChange::Feed {
                feed = Feed::from_files(&then, std::mem::take(&mut files)).await?;
            }
            at = at.after(0, 0);
        } else {
            self.snapshot = None;
        }
        if self.settings.on_change == OnChange::Feed {
            feed.extend(Box::pin(self.changes(&table, &at, &end)).await?);
            return Ok(Input::Table(Arc::new(ChangesProvider::with_commit_columns(&table, feed)?), None));
        }
        for commit in self.commits_to_read(&table, at.reservoir_version..=end.last_version()).await? {
            let Some(commit) = commit else {
                (self.is_checked, at) = (false, at.after(0, 0));
                continue;
            };
            self.is_checked &= !commit.has_metadata;
            let (version, new) = (commit.version, between(&self.files(commit)?, &at));
            if !new.is_empty() {
                self.check_columns(version).await?;
            }
            files.extend(new);
            at = at.after(0, 0);
        }
        Ok(Input::Table(Arc::new(DeltaTableProvider::over(table, files)), None))
    }
}

async fn newest(warehouse: &Warehouse, name: &TableName, user: &User) -> Result<Snapshot> {
    Box::pin(warehouse.table(name, user)).await?.ok_or_else(|| {
        let message = format!("there is no Delta table {name}: a stream reads a table that is there, and no view");
        EngineError::not_found(ErrorCode::Table, message)
    })
}
