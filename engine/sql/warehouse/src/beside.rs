//! What is done for a table beside the statement that has committed to it: its checkpoint, and a merge of small files. Edge.
//!
//! No statement fails with that work, and only DROP TABLE waits for its end. One that would conflict with a merge holds its table,
//! and no merge commits meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_delta::schema::protocol::is_true;
use lake_engine_delta::{Snapshot, Written, checkpoint_if_due, wants_checkpoint};
use lake_engine_tables::maintain::{AUTO_COMPACT, merge_unasked, wants_merge};
use lake_job::TableName;
use lake_syntax::Alteration;
use tokio::sync::{Mutex, OwnedRwLockReadGuard, RwLock};
use url::Url;

use super::bound::BoundStatement;
use super::session::Session;
use super::warehouse::Warehouse;
use super::writes::SaveMode;

/// The tables that are held or worked on, by their places.
#[derive(Default)]
pub(super) struct Beside(parking_lot::Mutex<BTreeMap<String, Locks>>);

/// Keeps merges out of the log of a table until it is dropped.
pub(super) type Hold = Arc<OwnedRwLockReadGuard<()>>;

#[derive(Clone, Default)]
struct Locks {
    checkpoint: Arc<Mutex<()>>,
    merge: Arc<Mutex<()>>,
    /// Statements read it, and a merge writes it for its commit.
    holds: Arc<RwLock<()>>,
}

impl Beside {
    /// To be called before the table is opened. Waits only for a merge that is being committed.
    pub(super) async fn hold(&self, table: &Url) -> Hold {
        let locks = self.locks(table);
        Arc::new(locks.holds.read_owned().await)
    }

    /// Waits for the work that has begun for the table.
    pub(super) async fn wait(&self, table: &Url) {
        let locks = self.locks(table);
        drop(locks.merge.lock().await);
        drop(locks.checkpoint.lock().await);
    }

    fn locks(&self, table: &Url) -> Locks {
        let key = lake_proto::store_url::canonical(table.as_str().trim_end_matches('/'));
        let mut tables = self.0.lock();
        tables.retain(|_, locks| locks.are_in_use());
        tables.entry(key).or_default().clone()
    }
}

impl Locks {
    fn are_in_use(&self) -> bool {
        Arc::strong_count(&self.checkpoint) > 1
            || Arc::strong_count(&self.merge) > 1
            || Arc::strong_count(&self.holds) > 1
    }
}

impl Warehouse {
    /// Begins what is due after `version` was committed on top of `base`. Work that is still under way for the table is left out.
    pub(super) fn after_commit(&self, base: &Snapshot, version: i64) {
        self.record_commit(base.location().as_str(), version, &Written::default());
        let Locks { checkpoint, merge, holds } = self.beside.locks(base.location());
        if wants_checkpoint(base, version)
            && let Ok(turn) = checkpoint.try_lock_owned()
        {
            let table = base.clone();
            self.stores.beside(async move {
                Box::pin(checkpoint_if_due(&table, version)).await;
                drop(turn);
            });
        }
        // A program counts on the numbers of its versions, and Delta Lake merges no files unless it is asked to.
        let may_merge = !self.is_private() || is_true(base.properties(), AUTO_COMPACT);
        // On a branch a merge would conflict with the next one in production.
        if may_merge
            && self.branch().is_none()
            && wants_merge(base, version)
            && let Ok(turn) = merge.try_lock_owned()
        {
            let (table, runtime) = (base.clone(), self.share());
            self.stores.beside(async move {
                let merged = Box::pin(merge_unasked(&table, runtime, &holds)).await;
                match merged {
                    Ok(0) => {}
                    Ok(files) => tracing::info!(table = %table.location(), files, "small files merged"),
                    Err(error) => tracing::warn!(table = %table.location(), %error, "small files were not merged"),
                }
                drop(turn);
            });
        }
    }
}

impl Session {
    /// Holds the table of a statement that a merge would be in the way of. A transaction holds it until its end.
    ///
    /// # Errors
    /// As [`Self::sight`].
    pub(super) async fn hold(&self, statement: &BoundStatement) -> Result<Option<Hold>> {
        let is_in_transaction = self.transaction().is_some();
        let name: &TableName = match statement {
            BoundStatement::CreateTable { name, is_temporary: false, .. } | BoundStatement::Truncate(name) => name,
            BoundStatement::Write { name, write, .. } if write.mode != SaveMode::Append => name,
            BoundStatement::ChangeRows(change) => &change.table,
            BoundStatement::Delta(command) => &command.table,
            // Later statements of the transaction change the version that the first one has seen.
            BoundStatement::Insert { insert, .. } if is_in_transaction || insert.write.mode != SaveMode::Append => {
                &insert.table
            }
            BoundStatement::AlterTable { name, alteration, .. } if is_in_transaction || may_rewrite(alteration) => name,
            BoundStatement::Relations(command) => match command.refreshed() {
                Some(name) => name,
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        let sight = self.sight().await?;
        let Some(location) = self.warehouse.tables.location_by(&sight.objects, name) else { return Ok(None) };
        let hold = self.warehouse.beside.hold(&location).await;
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.holds.insert(location.to_string(), hold.clone());
        }
        Ok(Some(hold))
    }
}

/// Whether PostgreSQL's dialect may write all rows again for it.
fn may_rewrite(alteration: &Alteration) -> bool {
    alteration.parts().iter().any(|part| {
        matches!(part, Alteration::DropColumns { .. } | Alteration::RenameColumn { .. } | Alteration::ChangeColumn(_))
    })
}
