//! The last transaction of each application. Edge: reads the log.
//!
//! A step asks for several that are in one commit, and the kernel would replay the log for each.

use std::collections::BTreeMap;

use delta_kernel::actions::LOG_TXN_SCHEMA;
use delta_kernel::engine::arrow_data::EngineDataArrowExt;
use lake_engine_base::Result;
use parking_lot::Mutex;

use super::Snapshot;
use crate::log::replay;

pub(super) type TransactionCache = Mutex<Transactions>;

/// Those in the newest entries of a log.
#[derive(Default)]
pub(super) struct Transactions {
    versions: BTreeMap<String, i64>,
    /// All of the log was read.
    is_complete: bool,
}

impl Snapshot {
    /// The version of the last transaction of `app_id`, if it ever committed here. A negative one says that it has not: a table
    /// that was restored has such.
    ///
    /// # Errors
    /// The store's class.
    pub async fn txn_version(&self, app_id: &str) -> Result<Option<i64>> {
        let last = if self.properties().contains_key("delta.setTransactionRetentionDuration") {
            // The kernel knows which ones have expired.
            let app_id = app_id.to_owned();
            self.ask(move |kernel, engine| kernel.get_app_id_version(&app_id, engine)).await?
        } else {
            Box::pin(self.replay_transactions(Some(app_id.to_owned()))).await?;
            self.inner.transactions.lock().versions.get(app_id).copied()
        };
        Ok(last.filter(|version| *version >= 0))
    }

    /// The number of the last transaction of each application, by its id; those that [`Self::txn_version`] gives.
    ///
    /// # Errors
    /// The store's class.
    pub async fn transactions(&self) -> Result<BTreeMap<String, i64>> {
        self.replay_transactions(None).await?;
        let mut versions = self.inner.transactions.lock().versions.clone();
        versions.retain(|_, version| *version >= 0);
        Ok(versions)
    }

    /// Fills the cache until it has the `wanted` application, or all.
    async fn replay_transactions(&self, wanted: Option<String>) -> Result<()> {
        if self.inner.is_blank || self.inner.transactions.lock().covers(wanted.as_deref()) {
            return Ok(());
        }
        let replaying = self.ask(move |kernel, engine| {
            let mut found = Transactions::default();
            // The newest entries come first.
            for actions in kernel.log_segment().read_actions(engine, LOG_TXN_SCHEMA.clone())? {
                let versions = match replay::transactions(&actions?.actions.try_into_record_batch()?) {
                    Ok(versions) => versions,
                    Err(error) => return Ok(Err(error)),
                };
                for (id, version) in versions {
                    found.versions.entry(id).or_insert(version);
                }
                if found.covers(wanted.as_deref()) {
                    return Ok(Ok(found));
                }
            }
            Ok(Ok(Transactions { is_complete: true, ..found }))
        });
        let found = replaying.await??;
        let mut cache = self.inner.transactions.lock();
        cache.versions.extend(found.versions);
        cache.is_complete |= found.is_complete;
        Ok(())
    }
}

impl Transactions {
    fn covers(&self, wanted: Option<&str>) -> bool {
        self.is_complete || wanted.is_some_and(|id| self.versions.contains_key(id))
    }
}
