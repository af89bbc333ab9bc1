//! One table of a publisher: its staged entries, and how far its real log was read. Edge.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::{StagedLog, Stores};
use lake_proto::ErrorClass;
use serde_json::Value;
use url::Url;

use super::apply::{missing_files, put_or_read, put_ungated};
use super::decision::{PreparedTable, damaged};
use super::entries::TABLE_ID;
use super::lock::Lock;
use super::rebase::{Placement, ReadCondition, obstacle};
use crate::log::entry::{Entry, parse, read};
use crate::log::position::Position;
use crate::snapshot::branching::{self, BranchWrite};
use crate::snapshot::table::{DeltaTable, Snapshot};
use crate::transaction::checkpoint::{checkpoint_if_due, wants_checkpoint};
use crate::transaction::commit::MayWrite;
use crate::transaction::{iceberg, receipts};

/// A table that a publication has changed.
#[derive(Debug)]
pub struct PublishedTable {
    /// The table before it.
    pub base: Snapshot,
    /// From its first entry to its last.
    pub versions: RangeInclusive<i64>,
}

impl PublishedTable {
    /// Writes the checkpoint of the last of its versions that is due one.
    pub async fn checkpoint_if_due(self) {
        if let Some(version) = self.versions.rev().find(|version| wants_checkpoint(&self.base, *version)) {
            Box::pin(checkpoint_if_due(&self.base, version)).await;
        }
    }
}

pub(super) struct StagedTable {
    /// Version 0, if the table is new.
    creation: Option<String>,
    pub(super) reserved_entry: String,
    pub(super) entries: Vec<String>,
    pub(super) parsed: Vec<Entry>,
    conditions: BTreeMap<String, Arc<ReadCondition>>,
    /// Without versions.
    pub(super) placement: Placement,
    pub(super) is_positioned: bool,
    /// The real table, once there is one, and what holds it.
    real: Option<(Snapshot, Lock)>,
    /// The first real version that was not read.
    next_version: i64,
    on_branch: BranchWrite,
}

impl StagedTable {
    pub(super) async fn check(staging: &Arc<Stores>, log: StagedLog) -> Result<Self> {
        let (stores, mut table) = (&staging.unstaged(), Self::parse(log)?);
        table.on_branch = Box::pin(BranchWrite::begin(stores, table.location())).await?;
        let condition = |id: &String| Some((id.clone(), staging.staged()?.extension(id)?));
        table.conditions = table.parsed.iter().filter_map(|entry| condition(entry.commit_id.as_ref()?)).collect();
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
            conditions: BTreeMap::new(),
            placement,
            is_positioned: false,
            real: None,
            next_version: reserved,
            on_branch: BranchWrite::default(),
        })
    }

    pub(super) fn location(&self) -> &Url {
        &self.placement.location
    }

    async fn check_files(&self, stores: &Arc<Stores>) -> Result<()> {
        let missing = missing_files(stores, self.location(), &self.entries).await?;
        if missing.is_empty() {
            return Ok(());
        }
        let message = format!(
            "staged files of table '{}' are gone, as after a VACUUM, so nothing is published: {}; run it again from its start",
            self.location(),
            missing.join(", ")
        );
        Err(EngineError::not_found(ErrorCode::FilesGone, message))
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

    pub(super) async fn create(&mut self, stores: &Arc<Stores>, may_write: MayWrite<'_>) -> Result<()> {
        let Some(creation) = self.creation.take().filter(|_| self.real.is_none()) else { return Ok(()) };
        Box::pin(branching::fork_new(stores, self.location())).await?;
        may_write()?;
        put_ungated(stores.rooted(self.location())?.as_ref(), 0, creation.into()).await?;
        self.on_branch = Box::pin(BranchWrite::begin(stores, self.location())).await?;
        Box::pin(self.open(stores)).await?;
        Box::pin(self.export(stores)).await;
        Ok(())
    }

    /// Has its Iceberg metadata follow what was published, if it has any.
    pub(super) async fn export(&self, stores: &Arc<Stores>) {
        match &self.real {
            _ if iceberg::declares_metadata(&self.entries) => {
                iceberg::after_entries(stores, self.location(), &self.entries).await
            }
            Some((table, _)) => Box::pin(iceberg::after_commit(stores, table, table.version())).await,
            None => {}
        }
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
        if let Some(obstacle) = obstacle(&self.parsed, &self.conditions, theirs).or(moved) {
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
    pub(super) async fn append(
        &mut self,
        entry: impl Fn(i64) -> Result<Bytes>,
        may_write: MayWrite<'_>,
    ) -> Result<i64> {
        loop {
            let (table, lock) = self.real.as_mut().ok_or_else(|| EngineError::internal("a table was not made"))?;
            let root = table.stores().rooted(table.location())?;
            if !Box::pin(lock.wait()).await? {
                self.follow().await?;
                continue;
            }
            Box::pin(self.on_branch.before_put(self.next_version, Some(&self.placement.table_id))).await?;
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

    pub(super) fn prepared(&self) -> PreparedTable {
        let Placement { location, table_id, reserved, has_foreign_rows, .. } = self.placement.clone();
        let (prepared, is_positioned, entries) = (self.next_version, self.is_positioned, self.entries.clone());
        PreparedTable { location, table_id, reserved, prepared, has_foreign_rows, is_positioned, entries }
    }

    pub(super) fn published(&self, first_version: i64, versions: &[i64]) -> Option<PublishedTable> {
        let (base, _) = self.real.as_ref()?;
        for (entry, version) in self.parsed.iter().zip(versions) {
            receipts::issue(base, *version, 0, entry.commit_id.as_deref().unwrap_or_default());
        }
        Some(PublishedTable { base: base.clone(), versions: first_version..=*versions.last()? })
    }
}

pub(super) fn conflict(location: &Url, why: &str) -> EngineError {
    EngineError::new(
        ErrorClass::Conflict,
        ErrorCode::DeltaConflict,
        format!("table '{location}' cannot be published, because {why}"),
    )
}
