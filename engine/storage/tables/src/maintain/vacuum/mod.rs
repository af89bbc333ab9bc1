//! VACUUM: removes the files that no version of a table needs any more. Edge.
//!
//! `objects` decides by age and kind, `needed` finds out what is in use. The folder is listed piece by piece, and files are
//! removed in batches, each after a look at what was committed meanwhile.

pub(super) mod deferred;
mod needed;
mod objects;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use chrono::Utc;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::listing::Log;
use lake_engine_delta::snapshot::ledger::log_of;
use lake_engine_delta::snapshot::{branching, pins};
use lake_engine_delta::transaction::publication;
use lake_engine_delta::{DeltaTable, Snapshot, readable_since, remove_objects};
use lake_engine_iceberg::properties::has_metadata;
use lake_engine_stores::Stores;
use lake_proto::Fault;
use lake_proto::quantity::{bytes, counted, period};
use lake_proto::visible::one_line;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use serde::{Deserialize, Serialize};

use self::needed::{Needed, Others};
use self::objects::{Ages, Object, YOUNG_MS, is_hidden, object};
use super::Warehouse;

/// Files that are removed with one request.
const BATCH: usize = 1000;
/// Files that an answer names.
const EXAMPLES: usize = 10;
const MAX_PATHS: usize = 1000;
/// Files that are looked at between two reports.
const REPORT_EVERY: u64 = 100_000;

/// How a table is cleaned up.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct VacuumOptions {
    /// Versions that the table has had within this time stay readable; `None` = as long as the table says, a week by default
    /// and a day at least.
    pub retain: Option<Duration>,
    /// In the place of `retain`: versions stay readable that the table has had since this timestamp, in milliseconds.
    pub retain_since_ms: Option<i64>,
    /// Nothing is removed.
    pub dry_run: bool,
    /// Versions may become unreadable that the table says it keeps.
    pub allow_loss: bool,
    /// As in Delta Lake, files that are neither hidden nor of a kind that tables have go, too.
    pub removes_strays: bool,
    /// Gets now and then how many files of the table's folder were looked at.
    #[serde(skip)]
    pub report: Option<fn(u64)>,
}

/// What a clean-up has removed, or would.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Vacuumed {
    /// The table's root.
    pub location: String,
    /// Whether everything is still there.
    pub dry_run: bool,
    /// Files that were removed.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The first of them, relative to the table's root.
    pub examples: Vec<String>,
    /// The first thousand of them, as Delta Lake lists them in a dry run.
    #[serde(skip)]
    pub paths: Vec<String>,
    /// The oldest version that can be read now.
    pub readable_since: i64,
    /// Tables of the warehouse that cannot be read, so that it is not known what they still need of this one.
    pub unread: Vec<String>,
    /// Branches that have written the table, and whose files stay.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub branches: Vec<String>,
}

/// Removes what no version of the table needs that it has had within the retention: data files, deletion vectors, change
/// files, rows of killed tasks, and what was remembered for steps. Files of pinned versions and of branches stay, and those
/// that other tables of the warehouse still have to read.
///
/// # Errors
/// `invalid-job` (code `retention`) when versions would be lost that the table says it keeps; `not-found` (code `table`) when
/// there is no such table; else the store's class.
pub async fn vacuum(warehouse: &Warehouse, name: &str, options: VacuumOptions) -> Result<Vacuumed, Fault> {
    if let Some(branch) = warehouse.tables.stores.branch().filter(|branch| branch.record().run.is_some()) {
        return Ok(Box::pin(deferred::defer(warehouse, branch, name, options)).await?);
    }
    warehouse.tables.stores.refuse_on_branch("VACUUM")?;
    let table = warehouse.open(name).await?;
    let others = Others::of(&table, warehouse).await?;
    Ok(Box::pin(clean(&table, &others, options)).await?)
}

async fn clean(table: &Snapshot, others: &Others, options: VacuumOptions) -> Result<Vacuumed> {
    table.check_writable()?;
    let safe = table.keeps_removed_files().ok_or_else(|| {
        let message = format!(
            "table '{}' has delta.deletedFileRetentionDuration = '{}': expected a duration such as interval 7 days",
            table.location(),
            table.properties().get("delta.deletedFileRetentionDuration").map_or("", String::as_str)
        );
        EngineError::invalid("delta-property", message)
    })?;
    // A job that runs may read a version of this time, whatever the table says.
    let safe = safe.max(Duration::from_millis(YOUNG_MS.unsigned_abs()));
    let now_ms = Utc::now().timestamp_millis();
    let since =
        options.retain_since_ms.map(|since_ms| Duration::from_millis((now_ms - since_ms).try_into().unwrap_or(0)));
    let retention = since.or(options.retain).unwrap_or(safe);
    let ages = |retention: Duration| Ages::new(now_ms, i64::try_from(retention.as_millis()).unwrap_or(i64::MAX));
    if !options.dry_run {
        Box::pin(publication::finish_all(table)).await?;
    }
    let log = log_of(table).await?;
    // Opened after the log was listed, so that it knows all commits there.
    let table = DeltaTable::open(table.stores(), table.location()).await?;
    let table = &table.ok_or_else(|| EngineError::not_found(ErrorCode::Table, "the table was removed"))?;
    if retention < safe && !options.allow_loss {
        let trial = VacuumOptions { dry_run: true, ..options };
        let kept = sweep(table, &log, others, ages(safe), trial).await?;
        let left = sweep(table, &log, others, ages(retention), trial).await?;
        if left.files > kept.files {
            let since = Box::pin(readable_since(table)).await?.max(kept.readable_since);
            return Err(would_lose(table, &Vacuumed { readable_since: since, ..kept }, &left, safe));
        }
    }
    let done = sweep(table, &log, others, ages(retention), options).await?;
    // An earlier clean-up may have kept less.
    let since = Box::pin(readable_since(table)).await?.max(done.readable_since);
    if done.files > 0 && !options.dry_run {
        Box::pin(pins::note_gap(table, since)).await?;
    }
    let branches = Box::pin(branching::forks(table)).await?.iter().map(|fork| fork.branch.to_string()).collect();
    Ok(Vacuumed { readable_since: since, unread: others.unread.clone(), branches, ..done })
}

async fn sweep(table: &Snapshot, log: &Log, others: &Others, ages: Ages, options: VacuumOptions) -> Result<Vacuumed> {
    let needed = Box::pin(Needed::of(table, log, others, ages)).await?;
    Box::pin(Sweep { table, needed, ages, options, folders: BTreeMap::new() }.run()).await
}

/// `kept` is what goes after the retention of the table, `left` what would go now.
fn would_lose(table: &Snapshot, kept: &Vacuumed, left: &Vacuumed, safe: Duration) -> EngineError {
    let versions = match left.readable_since - kept.readable_since {
        ..=0 => "more would be removed than that allows".to_owned(),
        1 => format!("version {} could not be read or restored any more", kept.readable_since),
        _ => {
            let last = left.readable_since - 1;
            format!("versions {} to {last} could not be read or restored any more", kept.readable_since)
        }
    };
    let message = format!(
        "table '{}' keeps what its versions of the last {} need: {versions}, because {} with {} would go, and running jobs \
         that have read or written them would fail; leave --retain out, which is RETAIN in SQL, or run lake table vacuum with \
         --allow-loss",
        table.location(),
        period(safe),
        counted(left.files - kept.files, "file"),
        bytes(left.bytes.saturating_sub(kept.bytes))
    );
    EngineError::invalid("retention", message)
}

/// One way through the folder of a table.
struct Sweep<'a> {
    table: &'a Snapshot,
    needed: Needed,
    ages: Ages,
    options: VacuumOptions,
    /// Whether folders below the table's are tables of their own.
    folders: BTreeMap<String, bool>,
}

impl Sweep<'_> {
    async fn run(mut self) -> Result<Vacuumed> {
        let location = self.table.location();
        let (store, root) = (self.table.stores().store(location)?, Stores::path(location)?);
        let mut found = Vacuumed {
            location: location.to_string(),
            dry_run: self.options.dry_run,
            readable_since: self.needed.since,
            ..Vacuumed::default()
        };
        let mut listed = store.list(Some(&root));
        let (mut batch, mut looked_at) = (Vec::new(), 0_u64);
        while let Some(file) = listed.try_next().await? {
            looked_at += 1;
            if let Some(report) = self.options.report.filter(|_| looked_at.is_multiple_of(REPORT_EVERY)) {
                report(looked_at);
            }
            let Some(path) = relative(&root, &file.location) else { continue };
            if !self.is_rubbish(&path, &file) || Box::pin(self.is_of_other_table(&path)).await? {
                continue;
            }
            if found.examples.len() < EXAMPLES {
                found.examples.push(path.clone());
            }
            if found.paths.len() < MAX_PATHS {
                found.paths.push(path);
            }
            batch.push(file);
            if batch.len() >= BATCH {
                self.remove(store.as_ref(), std::mem::take(&mut batch), &mut found).await?;
            }
        }
        self.remove(store.as_ref(), batch, &mut found).await?;
        Ok(found)
    }

    fn is_rubbish(&self, path: &str, file: &ObjectMeta) -> bool {
        let (object, written_ms) = (object(path), file.last_modified.timestamp_millis());
        let is_needed = self.needed.contains(object, &file.location, written_ms);
        let is_iceberg = path.starts_with("metadata/") && has_metadata(self.table.properties());
        if self.options.removes_strays && object == Object::Other && !is_iceberg && !path.split('/').any(is_hidden) {
            return !is_needed && written_ms < self.ages.kept_ms;
        }
        self.ages.is_rubbish(object, written_ms, is_needed, self.needed.was_removed(&file.location))
    }

    /// Whether a folder above the file, and below the table's, has a log: `sales` may be a table, and `sales.orders` another one.
    async fn is_of_other_table(&mut self, path: &str) -> Result<bool> {
        let columns = self.table.partition_columns();
        let is_partition =
            |folder: &str| folder.split_once('=').is_some_and(|(name, _)| columns.iter().any(|column| column == name));
        for (end, _) in path.match_indices('/') {
            let folder = path.get(..end).unwrap_or_default();
            let name = folder.rsplit('/').next().unwrap_or_default();
            if is_partition(name) || name == "_lake" || name == "_change_data" {
                continue;
            }
            let is_table = match self.folders.get(folder).copied() {
                Some(known) => known,
                None => {
                    let root = self.table.stores().rooted(self.table.location())?;
                    let mut is_table = false;
                    for log in ["_delta_log", "_lake/branches"] {
                        let log = Path::parse(format!("{folder}/{log}"))
                            .map_err(|error| EngineError::invalid("object-path", error.to_string()))?;
                        is_table = is_table || root.list(Some(&log)).next().await.transpose()?.is_some();
                    }
                    self.folders.insert(folder.to_owned(), is_table);
                    is_table
                }
            };
            if is_table {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes files that are still rubbish, and counts them.
    async fn remove(
        &mut self,
        store: &dyn ObjectStore,
        mut batch: Vec<ObjectMeta>,
        found: &mut Vacuumed,
    ) -> Result<()> {
        if !self.options.dry_run && !batch.is_empty() {
            self.needed.catch_up(self.table).await?;
            batch.retain(|file| !self.needed.contains(Object::Data, &file.location, 0));
            remove_objects(store, batch.iter().map(|file| file.location.clone()).collect()).await?;
        }
        found.files += batch.len() as u64;
        found.bytes += batch.iter().map(|file| file.size).sum::<u64>();
        Ok(())
    }
}

/// The path of an object below `root`, as text.
fn relative(root: &Path, path: &Path) -> Option<String> {
    let parts: Vec<_> = path.prefix_match(root)?.collect();
    let parts: Vec<&str> = parts.iter().map(AsRef::as_ref).collect();
    Some(parts.join("/"))
}

impl fmt::Display for Vacuumed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let done = if self.dry_run { "would remove" } else { "removed" };
        writeln!(f, "{done} {}, {}", counted(self.files, "file"), bytes(self.bytes))?;
        for path in &self.examples {
            writeln!(f, "  {}", one_line(path))?;
        }
        if self.files > self.examples.len() as u64 {
            writeln!(f, "  and others")?;
        }
        writeln!(f, "versions from {} on can be read", self.readable_since)?;
        for branch in &self.branches {
            writeln!(f, "what branch {branch} needs stays until it is dropped")?;
        }
        for table in &self.unread {
            writeln!(f, "{} cannot be read: what it still needs of this table is not known", one_line(table))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
