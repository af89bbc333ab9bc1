//! What is done for a table beside the statement that has committed to it: its checkpoint, and a merge of small files. Edge.
//!
//! No statement fails with that work, and only DROP TABLE waits for its end. One that would conflict with a merge holds its table,
//! and no merge commits meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_delta::schema::protocol::is_true;
use lake_engine_delta::{Snapshot, Written, checkpoint_if_due, wants_checkpoint};
use lake_engine_tables::maintain::{AUTO_COMPACT, merge_unasked, wants_merge};
use tokio::sync::{Mutex, OwnedRwLockReadGuard, RwLock};
use url::Url;

use crate::warehouse::Warehouse;

/// The tables that are held or worked on, by their places.
#[derive(Default)]
pub(crate) struct PostCommitLocks(parking_lot::Mutex<BTreeMap<String, Locks>>);

/// Keeps merges out of the log of a table until it is dropped.
pub(crate) type Hold = Arc<OwnedRwLockReadGuard<()>>;

#[derive(Clone, Default)]
struct Locks {
    checkpoint: Arc<Mutex<()>>,
    merge: Arc<Mutex<()>>,
    /// Statements read it, and a merge writes it for its commit.
    holds: Arc<RwLock<()>>,
}

impl PostCommitLocks {
    /// To be called before the table is opened. Waits only for a merge that is being committed.
    pub(crate) async fn hold(&self, table: &Url) -> Hold {
        let locks = self.locks(table);
        Arc::new(locks.holds.read_owned().await)
    }

    /// Waits for the work that has begun for the table.
    pub(crate) async fn wait(&self, table: &Url) {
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
    pub(crate) fn after_commit(&self, base: &Snapshot, version: i64) {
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
        let may_merge = !self.policy().follows_spark || is_true(base.properties(), AUTO_COMPACT);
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
