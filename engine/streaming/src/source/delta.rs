//! The rows that a Delta table gets, or its change data feed. Edge.
//!
//! A stream begins with the files of one version, unless the program names a start, and goes on with those of each commit.

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{
    Appended, ChangesProvider, DeltaTableProvider, Feed, LiveFile, Snapshot, Wanted, appended, version_of,
};
use lake_engine_warehouse::{User, Warehouse};
use lake_job::{AsOf, TableName};
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Input, ReadLimit, Source, SourceLog, position};
use crate::checkpoint::mismatch;
use crate::options::{Options, invalid};

/// Commits that are looked at in one go.
const VERSIONS_AT_ONCE: i64 = 64;
const KIND: &str = "a Delta table";

/// `spark.readStream` of a Delta table.
pub struct DeltaSource {
    warehouse: Arc<Warehouse>,
    name: TableName,
    user: User,
    /// As it was when the query started.
    first: Snapshot,
    empty: Arc<dyn TableProvider>,
    start: Start,
    /// Where the first batch begins.
    origin: Option<Offset>,
    /// From [`Source::fix_end`] on.
    last_version: Option<i64>,
    on_change: OnChange,
    max_files: usize,
    max_bytes: u64,
    /// Whether rows of earlier versions may be read without the values of columns that have changed since.
    allows_lost_columns: bool,
    /// Whether the columns of the version that is read next were compared with those of `first`.
    is_checked: bool,
    /// The sorted files of the version that the stream begins with.
    snapshot: Option<(Snapshot, Arc<[LiveFile]>)>,
}

#[derive(Clone, Copy)]
enum Start {
    Snapshot,
    Latest,
    Version(i64),
    Timestamp { ms: i64 },
}

/// What becomes of a commit that changes or deletes rows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnChange {
    Fail,
    IgnoreDeletes,
    /// Its files are read, with the old rows that they have.
    IgnoreChanges,
    Skip,
    Feed,
}

/// All before `reservoir_version` was read, and of that version the files up to `index`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Offset {
    source_version: i64,
    reservoir_id: String,
    reservoir_version: i64,
    index: i64,
    /// Whether the files are all of that version, by time and path, and not those of its commit.
    is_starting_version: bool,
}

impl Offset {
    fn files_read(&self) -> usize {
        usize::try_from(self.index.saturating_add(1)).unwrap_or(0)
    }

    /// Behind so many of the `total` files of its version.
    fn after(&self, count: usize, total: usize) -> Self {
        if count >= total {
            let reservoir_version = self.reservoir_version + 1;
            return Self { reservoir_version, index: -1, is_starting_version: false, ..self.clone() };
        }
        Self { index: i64::try_from(count).unwrap_or(i64::MAX) - 1, ..self.clone() }
    }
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
        let flags = [
            ("readChangeFeed", OnChange::Feed),
            ("readChangeData", OnChange::Feed),
            ("skipChangeCommits", OnChange::Skip),
            ("ignoreChanges", OnChange::IgnoreChanges),
            ("ignoreFileDeletion", OnChange::IgnoreChanges),
            ("ignoreDeletes", OnChange::IgnoreDeletes),
        ];
        let mut on_change = OnChange::Fail;
        for (flag, choice) in flags.into_iter().rev() {
            on_change = if options.flag(flag, false)? { choice } else { on_change };
        }
        let empty: Arc<dyn TableProvider> = match on_change {
            OnChange::Feed => Arc::new(ChangesProvider::with_commit_columns(&first, Feed::default())?),
            _ => Arc::new(DeltaTableProvider::over(first.clone(), Vec::new())),
        };
        let max_bytes = options.size("maxBytesPerTrigger")?;
        let max_files = options.positive("maxFilesPerTrigger")?;
        let max_files = max_files.unwrap_or(if max_bytes.is_some() { usize::MAX } else { 1_000 });
        let (start, max_bytes) = (start(options, time_zone)?, max_bytes.unwrap_or(u64::MAX));
        let (origin, last_version, snapshot) = (None, None, None);
        Ok(Self {
            warehouse,
            name,
            user,
            first,
            empty,
            start,
            origin,
            last_version,
            on_change,
            max_files,
            max_bytes,
            allows_lost_columns: ["Drop", "Rename", "TypeChange"]
                .iter()
                .any(|change| options.get(&format!("allowSourceColumn{change}")).is_some()),
            is_checked: false,
            snapshot,
        })
    }

    /// The table as it is now, if the query can still read it.
    async fn table(&self) -> Result<Snapshot> {
        let table = newest(&self.warehouse, &self.name, &self.user).await?;
        if table.id() != self.first.id() {
            return Err(self.replaced());
        }
        let layout = |table: &Snapshot| (table.scan_schema().fields().clone(), table.partition_columns().to_vec());
        if layout(&table) != layout(&self.first) {
            let message = format!("the columns of '{}' have changed: start the query again", table.location());
            return Err(EngineError::new(ErrorClass::Conflict, "columns-changed", message));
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
        if self.on_change == OnChange::Feed && offset.index >= 0 && !offset.is_starting_version {
            let problem =
                "ends within a commit of the change feed (Spark can finish that with trigger(availableNow=True))";
            return Err(mismatch(problem));
        }
        Ok(offset)
    }

    /// Where a stream begins. Spark does not store that, so `first_end` has to say it for its unfinished first batch.
    async fn find_origin(&self, first_end: Option<Offset>) -> Result<Offset> {
        let table = self.table().await?;
        let (reservoir_version, is_starting_version) = match (self.start, first_end) {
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
        if self.is_checked || self.allows_lost_columns || version >= self.first.version() {
            return Ok(());
        }
        if let Some(column) = Box::pin(self.first.as_of(version)).await?.lost_column(&self.first) {
            let message = format!(
                "the stream has not read version {version} of '{}', whose column '{column}' was dropped, renamed or changed \
                 since: set allowSourceColumnDrop to always to read its rows with today's columns, or begin again with a new \
                 checkpointLocation",
                self.first.location()
            );
            return Err(EngineError::new(ErrorClass::Conflict, "columns-changed", message));
        }
        self.is_checked = true;
        Ok(())
    }

    /// The files of a commit that the stream reads.
    fn files(&self, commit: Appended) -> Result<Vec<LiveFile>> {
        match self.on_change {
            OnChange::Skip if commit.removes_rows => return Ok(Vec::new()),
            OnChange::IgnoreDeletes if commit.files.is_empty() => {}
            OnChange::Fail | OnChange::IgnoreDeletes if commit.removes_rows => {
                let message = format!(
                    "version {} of '{}' has changed or deleted rows: pass over such commits with skipChangeCommits, read them with \
                     readChangeFeed, or begin again with a new checkpointLocation",
                    commit.version,
                    self.first.location()
                );
                return Err(EngineError::new(ErrorClass::DataQuality, "rows-changed", message));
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
        let mut budget = match limit {
            ReadLimit::Options => ReadBudget { files: self.max_files, bytes: self.max_bytes },
            ReadLimit::AllAvailable => ReadBudget { files: usize::MAX, bytes: u64::MAX },
        };
        if start.is_starting_version {
            // A first batch that ended later would not say which version it began with.
            let (_, files) = self.snapshot(&table, start.reservoir_version).await?;
            let end = start.after(budget.take(&files, start.files_read()), files.len());
            if limit == ReadLimit::Options {
                return Ok(Some(json!(end)));
            }
        }
        let mut end = if start.is_starting_version { start.after(0, 0) } else { start.clone() };
        let (last, mut has_rows) = (self.last_version.unwrap_or(table.version()), start.is_starting_version);
        'commits: while end.reservoir_version <= last {
            let versions = end.reservoir_version..=last.min(end.reservoir_version + VERSIONS_AT_ONCE - 1);
            for commit in appended(&table, versions).await? {
                has_rows |= self.on_change == OnChange::Feed && commit.removes_rows;
                let files = match self.files(commit) {
                    // The rows before it are delivered first.
                    Err(_) if has_rows => break 'commits,
                    files => files?,
                };
                let count = budget.take(&files, end.files_read());
                has_rows |= count > end.files_read();
                end = end.after(if self.on_change == OnChange::Feed { files.len() } else { count }, files.len());
                if budget.is_used_up() {
                    break 'commits;
                }
            }
        }
        // Commits without rows, such as compactions, start no batch until there are many to look at.
        let is_far = end.reservoir_version - start.reservoir_version >= VERSIONS_AT_ONCE;
        Ok((has_rows || is_far).then(|| json!(end)))
    }

    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input> {
        let (table, mut at, end) = (self.table().await?, self.offset(from)?, self.offset(Some(to))?);
        let between = |files: &[LiveFile], at: &Offset| {
            let until = if at.reservoir_version == end.reservoir_version { end.files_read() } else { usize::MAX };
            files.iter().take(until).skip(at.files_read()).cloned().collect::<Vec<_>>()
        };
        let (mut files, mut feed) = (Vec::new(), Feed::default());
        if at.is_starting_version {
            let (then, all) = self.snapshot(&table, at.reservoir_version).await?;
            files = between(&all, &at);
            self.check_columns(at.reservoir_version).await?;
            if self.on_change == OnChange::Feed {
                feed = Feed::from_files(&then, std::mem::take(&mut files)).await?;
            }
            at = at.after(0, 0);
        } else {
            self.snapshot = None;
        }
        let last = end.reservoir_version - i64::from(end.index < 0);
        if self.on_change == OnChange::Feed {
            if at.reservoir_version <= last {
                let (first, last) = (Wanted::Version(at.reservoir_version), Wanted::Version(last));
                feed.extend(Box::pin(Feed::between(&table, first, Some(last))).await?.1);
            }
            return Ok(Input::Table(Arc::new(ChangesProvider::with_commit_columns(&table, feed)?), None));
        }
        for commit in appended(&table, at.reservoir_version..=last).await? {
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

/// What a batch may still take. The file that fills it is taken whole.
struct ReadBudget {
    files: usize,
    bytes: u64,
}

impl ReadBudget {
    const fn is_used_up(&self) -> bool {
        self.files == 0 || self.bytes == 0
    }

    /// Takes files behind the first `read` ones, and gives how many are read then.
    fn take(&mut self, files: &[LiveFile], mut read: usize) -> usize {
        while let Some(file) = files.get(read).filter(|_| !self.is_used_up()) {
            (self.files, self.bytes, read) = (self.files - 1, self.bytes.saturating_sub(file.size), read + 1);
        }
        read
    }
}

async fn newest(warehouse: &Warehouse, name: &TableName, user: &User) -> Result<Snapshot> {
    Box::pin(warehouse.table(name, user)).await?.ok_or_else(|| {
        let message = format!("there is no Delta table {name}: a stream reads a table that is there, and no view");
        EngineError::not_found("table", message)
    })
}

fn start(options: &Options, time_zone: &str) -> Result<Start> {
    match (options.get("startingVersion"), options.get("startingTimestamp")) {
        (None, None) => Ok(Start::Snapshot),
        (Some(version), None) if version.eq_ignore_ascii_case("latest") => Ok(Start::Latest),
        (Some(version), None) => {
            let version = version.trim().parse().ok().filter(|version| *version >= 0);
            version
                .map(Start::Version)
                .ok_or_else(|| options.invalid_value("startingVersion", "a number from 0 on, or latest"))
        }
        (None, Some(text)) => {
            match text.parse::<AsOf>().ok().map(|then| Wanted::of(then, Some(time_zone))).transpose()? {
                Some(Wanted::At(ms)) => Ok(Start::Timestamp { ms }),
                _ => Err(options.invalid_value("startingTimestamp", "one such as 2026-12-01 08:00:00")),
            }
        }
        (Some(_), Some(_)) => Err(invalid("both startingVersion and startingTimestamp are set: leave one out".into())),
    }
}
