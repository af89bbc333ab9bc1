//! The publisher: checks staged commits against what others have committed, prepares their tables, and decides. Edge.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{StagedLog, Stores};
use lake_proto::{ErrorClass, point};
use serde_json::Value;
use url::Url;

use super::apply::{apply, incomplete, put_or_read, put_ungated};
use super::decision::{Decision, Marker, PreparedTable, PublicationId};
use super::entries::{TABLE_ID, damaged, digest, prepare};
use super::lock::Lock;
use super::rebase::{Placement, obstacle};
use crate::commit::{CONFLICT, MayWrite};
use crate::ledger::objects;
use crate::log::{Entry, parse, read};
use crate::mentions::Mention;
use crate::position::Position;
use crate::receipts;
use crate::table::{DeltaTable, Snapshot};
use crate::versions::{NO_FILES, gone_at};

const TABLES_AT_ONCE: usize = 16;
/// Missing files that a message names.
const MAX_NAMED_FILES: usize = 5;

/// Staged commits that were found to fit their tables.
pub struct Publication {
    stores: Arc<Stores>,
    tables: Vec<StagedTable>,
}

/// A table that a publication has changed.
#[derive(Debug)]
pub struct PublishedTable {
    /// The table before it.
    pub base: Snapshot,
    /// From its first entry to its last.
    pub versions: RangeInclusive<i64>,
}

struct StagedTable {
    /// Version 0, if the table is new.
    creation: Option<String>,
    reserved_entry: String,
    entries: Vec<String>,
    parsed: Vec<Entry>,
    /// Without versions.
    placement: Placement,
    is_positioned: bool,
    /// The real table, once there is one, and what holds it.
    real: Option<(Snapshot, Lock)>,
    /// The first real version that was not read.
    next_version: i64,
}

impl Publication {
    /// Checks what `staging` has staged. Nothing is written.
    ///
    /// # Errors
    /// `conflict` (code `delta-conflict`) with each table that others have changed in a way that its commits cannot follow;
    /// `not-found` (code `files-gone`) when staged files were removed; else the store's class.
    pub async fn check(staging: &Arc<Stores>) -> Result<Self> {
        let (stores, logs) = (staging.unstaged(), staging.staged().map(|staged| staged.logs()).unwrap_or_default());
        let checks: Vec<_> = logs.into_iter().map(|log| Box::pin(StagedTable::check(&stores, log))).collect();
        let (mut tables, mut conflicts) = (Vec::new(), Vec::new());
        for outcome in stream::iter(checks).buffered(TABLES_AT_ONCE).collect::<Vec<_>>().await {
            match outcome {
                Ok(table) => tables.push(table),
                Err(error) if error.code() == CONFLICT => conflicts.push(error.0.message),
                Err(error) => return Err(error),
            }
        }
        if !conflicts.is_empty() {
            return Err(EngineError::new(ErrorClass::Conflict, CONFLICT, conflicts.join("; ")));
        }
        let publication = Self { stores, tables };
        publication.check_cursors()?;
        Ok(publication)
    }

    /// Makes all commits visible, or none. New tables are made first, and stay there without rows when it fails.
    ///
    /// # Errors
    /// As [`Self::check`], and that of `may_write`: nothing is published. `data-quality` (code `publish-incomplete`). After the
    /// store's class all of it may be published, or none.
    pub async fn publish(mut self, may_write: MayWrite<'_>) -> Result<Vec<PublishedTable>> {
        let creations: Vec<_> = self.tables.iter_mut().map(|table| table.create(&self.stores, may_write)).collect();
        stream::iter(creations).buffered(TABLES_AT_ONCE).try_collect::<Vec<()>>().await?;
        self.tables.retain(|table| !table.entries.is_empty());
        match self.tables.as_mut_slice() {
            [] => return Ok(Vec::new()),
            // One entry is atomic by itself, and no other table has noted its staged version.
            [table] if table.entries.len() == 1 && !table.is_positioned => {
                let entry = Bytes::from(table.entries.concat());
                let version = Box::pin(table.append(|_| Ok(entry.clone()), may_write)).await?;
                return Ok(Vec::from_iter(table.published(version, &[version])));
            }
            _ => {}
        }
        // A table in a bucket never names a record on this host.
        let home = self.tables.iter().map(StagedTable::location).min_by_key(|location| location.scheme() == "file");
        let location = home.cloned().ok_or_else(|| EngineError::internal("a publication has no table"))?;
        let publication = PublicationId { location, name: uuid::Uuid::new_v4().to_string() };
        let tables = match Box::pin(self.decide(&publication, may_write)).await? {
            Decision::Committed { tables } => tables,
            Decision::Incomplete { message } => return Err(incomplete(message)),
            Decision::Aborted => {
                return Err(conflict(&publication.location, "another writer has waited too long for it"));
            }
        };
        point::reached("publish-after-decision");
        let placements = Box::pin(apply(&self.stores, &publication, &tables)).await?;
        let stores = self.stores.clone();
        self.stores.beside(async move {
            if let Err(error) = publication.remove(&stores).await {
                tracing::warn!(%error, "the record of a publication was not removed");
            }
        });
        let published = self.tables.iter().zip(&tables).zip(&placements);
        Ok(published.filter_map(|((table, part), placed)| table.published(part.prepared, &placed.versions)).collect())
    }

    /// After a failure it aborts, which frees the prepared tables and settles a doubt about the record.
    async fn decide(&mut self, publication: &PublicationId, may_write: MayWrite<'_>) -> Result<Decision> {
        let error = match Box::pin(self.commit(publication, may_write)).await {
            Err(error) => error,
            decision => return decision,
        };
        match publication.decide(&self.stores, Decision::Aborted).await {
            Ok(Decision::Aborted) | Err(_) => Err(error),
            decision => decision,
        }
    }

    async fn commit(&mut self, publication: &PublicationId, may_write: MayWrite<'_>) -> Result<Decision> {
        // In one order, so that two publishers never wait for each other.
        let mut ordered: Vec<&mut StagedTable> = self.tables.iter_mut().collect();
        ordered.sort_by(|one, other| one.location().cmp(other.location()));
        for table in ordered {
            let marker = Marker { publication: publication.clone(), digest: digest(&table.entries) };
            let reserved = table.reserved_entry.clone();
            let entry = |version| prepare(&reserved, &marker, version, chrono::Utc::now().timestamp_millis());
            CommitGate::default().scope(Box::pin(table.append(entry, may_write))).await?;
            point::reached("publish-after-prepare");
        }
        self.check_cursors()?;
        let tables = self.tables.iter().map(StagedTable::prepared).collect();
        point::reached("publish-before-decision");
        may_write()?;
        let _in_flight = CommitGate::current().pass()?;
        publication.decide(&self.stores, Decision::Committed { tables }).await
    }

    fn check_cursors(&self) -> Result<()> {
        for read in self.tables.iter().filter(|table| table.placement.has_foreign_rows) {
            for reader in &self.tables {
                if let Some(obstacle) = reader.parsed.iter().find_map(|entry| read.placement.obstacle(entry)) {
                    return Err(conflict(reader.location(), &obstacle));
                }
            }
        }
        Ok(())
    }
}

impl StagedTable {
    async fn check(stores: &Arc<Stores>, log: StagedLog) -> Result<Self> {
        let mut table = Self::parse(log)?;
        table.check_files(stores).await?;
        if Box::pin(table.open(stores)).await? {
            table.follow().await?;
        }
        Ok(table)
    }

    fn parse(StagedLog { location, first_version, entries }: StagedLog) -> Result<Self> {
        let mut entries = entries.into_iter();
        let creation = if first_version == 0 { entries.next() } else { None };
        let (reserved_entry, entries): (String, Vec<String>) = (entries.next().unwrap_or_default(), entries.collect());
        let table_id = match &creation {
            Some(creation) => parse(creation.as_bytes())?.metadata.and_then(|metadata| metadata.get("id").cloned()),
            None => {
                let action: Value = serde_json::from_str(&reserved_entry).map_err(damaged)?;
                action.get("commitInfo").and_then(|info| info.get(TABLE_ID)).cloned()
            }
        };
        let (table_id, reserved) =
            (table_id.as_ref().and_then(Value::as_str).unwrap_or_default(), first_version.max(1));
        let placement = Placement {
            location,
            table_id: table_id.to_owned(),
            reserved,
            versions: Vec::new(),
            has_foreign_rows: false,
        };
        let parsed = entries.iter().map(|entry| parse(entry.as_bytes())).collect::<Result<_>>()?;
        Ok(Self {
            creation,
            reserved_entry,
            entries,
            parsed,
            placement,
            is_positioned: false,
            real: None,
            next_version: reserved,
        })
    }

    fn location(&self) -> &Url {
        &self.placement.location
    }

    /// No log names the staged files, so the `VACUUM` of another program takes them for rubbish.
    async fn check_files(&self, stores: &Arc<Stores>) -> Result<()> {
        let mut files = Vec::new();
        for line in self.entries.iter().flat_map(|entry| entry.lines()) {
            let mention: Mention = serde_json::from_str(line).map_err(damaged)?;
            for file in mention.add.iter().chain(&mention.cdc) {
                files.extend(objects(self.location(), &file.path, file.deletion_vector.as_ref())?);
            }
        }
        let missing = gone_at(stores, self.location(), files, MAX_NAMED_FILES).await?;
        if missing.is_empty() {
            return Ok(());
        }
        let message = format!(
            "staged files of table '{}' are gone, as after a VACUUM, so nothing is published: {}; run it again from its start",
            self.location(),
            missing.join(", ")
        );
        Err(EngineError::not_found(NO_FILES, message))
    }

    /// Whether the table is there.
    async fn open(&mut self, stores: &Arc<Stores>) -> Result<bool> {
        let table = match DeltaTable::open(stores, self.location()).await? {
            None if self.creation.is_some() => return Ok(false),
            Some(table) if table.id() == self.placement.table_id && table.version() + 1 >= self.next_version => table,
            _ => return Err(conflict(self.location(), "others have made or removed it")),
        };
        self.is_positioned = table.position().await? != Position::default();
        self.real = Some((table.clone(), Lock::find(&table).await?));
        Ok(true)
    }

    async fn create(&mut self, stores: &Arc<Stores>, may_write: MayWrite<'_>) -> Result<()> {
        let Some(creation) = self.creation.take().filter(|_| self.real.is_none()) else { return Ok(()) };
        may_write()?;
        put_ungated(stores.rooted(self.location())?.as_ref(), 0, creation.into()).await?;
        Box::pin(self.open(stores)).await.map(drop)
    }

    /// Reads what others have committed since the last look.
    async fn follow(&mut self) -> Result<()> {
        let Some((table, _)) = self.real.as_ref() else { return Ok(()) };
        let (root, known_version) = (table.stores().rooted(table.location())?, table.version());
        while let Some(entry) = read(root.as_ref(), self.next_version).await? {
            self.pass(&entry)?;
        }
        if self.next_version <= known_version {
            return Err(conflict(self.location(), "its log was cleaned up"));
        }
        Ok(())
    }

    fn pass(&mut self, theirs: &Entry) -> Result<()> {
        let moved = self.is_positioned.then(|| "others have written it, and it tracks rows or timestamps".to_owned());
        if let Some(obstacle) = obstacle(&self.parsed, theirs).or(moved) {
            return Err(conflict(self.location(), &obstacle));
        }
        // The lock was found at the end of the snapshot.
        if let Some((_, lock)) = self.real.as_mut().filter(|(table, _)| table.version() < self.next_version) {
            lock.follow(theirs);
        }
        self.placement.has_foreign_rows |= theirs.changes_rows();
        self.next_version += 1;
        Ok(())
    }

    /// Writes an entry behind all that others commit, and returns its version.
    async fn append(&mut self, entry: impl Fn(i64) -> Result<Bytes>, may_write: MayWrite<'_>) -> Result<i64> {
        loop {
            let (table, lock) = self.real.as_mut().ok_or_else(|| EngineError::internal("a table was not made"))?;
            let root = table.stores().rooted(table.location())?;
            if !Box::pin(lock.wait()).await? {
                self.follow().await?;
                continue;
            }
            may_write()?;
            let body = entry(self.next_version)?;
            let Some(found) = put_or_read(root.as_ref(), self.next_version, body.clone()).await? else { break };
            let ours = parse(&body)?;
            if (&found.commit_id, &found.marker) == (&ours.commit_id, &ours.marker) {
                break;
            }
            self.pass(&found)?;
        }
        Ok(self.next_version)
    }

    fn prepared(&self) -> PreparedTable {
        let Placement { location, table_id, reserved, has_foreign_rows, .. } = self.placement.clone();
        let (prepared, is_positioned, entries) = (self.next_version, self.is_positioned, self.entries.clone());
        PreparedTable { location, table_id, reserved, prepared, has_foreign_rows, is_positioned, entries }
    }

    fn published(&self, first_version: i64, versions: &[i64]) -> Option<PublishedTable> {
        let (base, _) = self.real.as_ref()?;
        for (entry, version) in self.parsed.iter().zip(versions) {
            receipts::issue(base, *version, 0, entry.commit_id.as_deref().unwrap_or_default());
        }
        Some(PublishedTable { base: base.clone(), versions: first_version..=*versions.last()? })
    }
}

fn conflict(location: &Url, why: &str) -> EngineError {
    EngineError::new(ErrorClass::Conflict, CONFLICT, format!("table '{location}' cannot be published, because {why}"))
}
