//! The publisher: checks staged commits against what others have committed, prepares their tables, and decides. Edge.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::{ErrorClass, point};
use parking_lot::Mutex;

use super::abort::AbortGuard;
use super::apply::{Applier, apply, incomplete};
use super::decision::Decision;
use super::entries::{digest, prepare, restamped};
use super::relocation::relative_path;
use super::staged_table::{PublishedTable, StagedTable, conflict};
use crate::log::marker::{Marker, PublicationId};
use crate::snapshot::branching;
use crate::transaction::commit::MayWrite;

const TABLES_AT_ONCE: usize = 16;

/// Staged commits that were found to fit their tables.
pub struct Publication {
    stores: Arc<Stores>,
    tables: Vec<StagedTable>,
}

impl Publication {
    /// Checks what `staging` has staged. Nothing is written.
    ///
    /// # Errors
    /// `conflict` (code `delta-conflict`) with each table that others have changed in a way that its commits cannot follow;
    /// `not-found` (code `files-gone`) when staged files were removed; else the store's class.
    pub async fn check(staging: &Arc<Stores>) -> Result<Self> {
        let (stores, logs) = (staging.unstaged(), staging.staged().map(|staged| staged.logs()).unwrap_or_default());
        let checks: Vec<_> = logs.into_iter().map(|log| Box::pin(StagedTable::check(staging, log))).collect();
        let (mut tables, mut conflicts) = (Vec::new(), Vec::new());
        for outcome in stream::iter(checks).buffered(TABLES_AT_ONCE).collect::<Vec<_>>().await {
            match outcome {
                Ok(table) => tables.push(table),
                Err(error) if error.kind() == ErrorCode::DeltaConflict => conflicts.push(error.0.message),
                Err(error) => return Err(error),
            }
        }
        if !conflicts.is_empty() {
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, conflicts.join("; ")));
        }
        let publication = Self { stores, tables };
        publication.check_cursors()?;
        Ok(publication)
    }

    /// Makes the tables that are new, without rows. A repeat does nothing.
    ///
    /// # Errors
    /// `conflict` when others have made one first; that of `may_write`; else the store's class.
    pub async fn create_tables(&mut self, may_write: MayWrite<'_>) -> Result<()> {
        let creations: Vec<_> = self.tables.iter_mut().map(|table| table.create(&self.stores, may_write)).collect();
        stream::iter(creations).buffered(TABLES_AT_ONCE).try_collect().await
    }

    /// Makes all commits visible, or none. New tables are made first, and stay when it fails.
    ///
    /// # Errors
    /// As [`Self::check`], and that of `may_write`: nothing is published. `unavailable` (code `publish-pending`): all of it is.
    /// `data-quality` (code `publish-incomplete`). After the store's class all of it may be published, or none.
    pub async fn publish(mut self, may_write: MayWrite<'_>) -> Result<Vec<PublishedTable>> {
        let published = Box::pin(self.publish_entries(may_write)).await?;
        for table in &self.tables {
            Box::pin(table.export(&self.stores)).await;
        }
        Ok(published)
    }

    async fn publish_entries(&mut self, may_write: MayWrite<'_>) -> Result<Vec<PublishedTable>> {
        Box::pin(self.create_tables(may_write)).await?;
        self.tables.retain(|table| !table.entries.is_empty());
        match self.tables.as_mut_slice() {
            [] => return Ok(Vec::new()),
            // One entry is atomic by itself, and no other table has noted its staged version.
            [table] if table.entries.len() == 1 && !table.is_positioned => {
                let staged = table.entries.concat();
                let entry = |_| restamped(&staged, chrono::Utc::now().timestamp_millis()).map(Bytes::from);
                let version = Box::pin(table.append(entry, may_write)).await?;
                Box::pin(branching::confirm(&self.stores)).await?;
                return Ok(Vec::from_iter(table.published(version, &[version])));
            }
            _ => {}
        }
        // A table in a bucket never names a record on this host.
        let home = self.tables.iter().map(StagedTable::location).min_by_key(|location| location.scheme() == "file");
        let location = home.cloned().ok_or_else(|| EngineError::internal("a publication has no table"))?;
        let publication = PublicationId::new(&self.stores, location);
        let mut guard = AbortGuard::new(self.stores.clone(), publication.clone());
        let committed = Box::pin(self.commit(&publication, &mut guard, may_write)).await;
        let decision = match committed {
            Ok(decision @ Decision::Committed { .. }) => decision,
            Ok(_) => Box::pin(guard.abort()).await?,
            // The abort also settles a doubt about the record.
            Err(error) => {
                Box::pin(guard.abort()).await.ok().filter(|found| !matches!(found, Decision::Aborted)).ok_or(error)?
            }
        };
        let tables = match decision {
            Decision::Committed { tables } => tables,
            Decision::Incomplete { message } => return Err(incomplete(message)),
            Decision::Aborted => {
                return Err(conflict(&publication.location, "another writer has waited too long for it"));
            }
        };
        point::reached("publish-after-decision");
        let applied = Box::pin(apply(&self.stores, &publication, &tables, Applier::Publisher)).await;
        let placements = applied
            .map_err(|error| if error.kind() == ErrorCode::PublishIncomplete { error } else { pending(&error) })?;
        guard.disarm();
        let stores = self.stores.clone();
        self.stores.beside(async move {
            if let Err(error) = publication.remove(&stores).await {
                tracing::warn!(%error, "the record of a publication was not removed");
            }
        });
        let published = self.tables.iter().zip(&tables).zip(&placements);
        Ok(published.filter_map(|((table, part), placed)| table.published(part.prepared, &placed.versions)).collect())
    }

    async fn commit(
        &mut self,
        publication: &PublicationId,
        guard: &mut AbortGuard,
        may_write: MayWrite<'_>,
    ) -> Result<Decision> {
        // In one order, so that two publishers never wait for each other.
        let mut ordered: Vec<&mut StagedTable> = self.tables.iter_mut().collect();
        ordered.sort_by(|one, other| one.location().cmp(other.location()));
        for table in ordered {
            let reserved = table.reserved_entry.clone();
            let entries = Mutex::new(table.entries.clone());
            let record_path = relative_path(table.location(), &publication.location);
            // Each try has its own timestamp: others abort a publication whose prepared entry looks old.
            let entry = |version| {
                let now_ms = chrono::Utc::now().timestamp_millis();
                let mut entries = entries.lock();
                *entries = entries.iter().map(|entry| restamped(entry, now_ms)).collect::<Result<_>>()?;
                prepare(
                    &reserved,
                    &Marker {
                        publication: publication.clone(),
                        digest: digest(&entries),
                        record_path: record_path.clone(),
                    },
                    version,
                    now_ms,
                )
            };
            let version = CommitGate::default().scope(Box::pin(table.append(entry, may_write))).await?;
            table.entries = entries.into_inner();
            if !table.is_positioned {
                guard.add(table.location().clone(), version);
            }
            point::reached("publish-after-prepare");
        }
        self.check_cursors()?;
        let tables = self.tables.iter().map(StagedTable::prepared).collect();
        // From here on the publisher of a branch finds the tables prepared, and waits.
        Box::pin(branching::confirm(&self.stores)).await?;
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

fn pending(cause: &EngineError) -> EngineError {
    let message = format!(
        "all tables are committed, so do not write their rows again; other programs see some of them only after Lake has read these, \
         because their logs cannot be written now: {cause}"
    );
    EngineError::unavailable(ErrorCode::PublishPending, message)
}
