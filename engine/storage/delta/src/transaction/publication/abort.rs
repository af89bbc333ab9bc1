//! A publisher that fails, or is dropped, frees its tables. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::Stores;
use url::Url;

use super::apply::{finish, put_ungated};
use super::decision::Decision;
use super::entries::{PREPARED, release};
use crate::log::marker::PublicationId;

/// Ends a publication in the background when it is dropped, as a cancelled statement or a timeout does.
pub(super) struct AbortGuard(Option<UnderWay>);

struct UnderWay {
    stores: Arc<Stores>,
    publication: PublicationId,
    /// Tables with the versions of their prepared entries.
    prepared: Vec<(Url, i64)>,
}

impl AbortGuard {
    pub(super) fn new(stores: Arc<Stores>, publication: PublicationId) -> Self {
        Self(Some(UnderWay { stores, publication, prepared: Vec::new() }))
    }

    /// A table whose entries are not bound to their versions was prepared.
    pub(super) fn add(&mut self, location: Url, version: i64) {
        self.0.iter_mut().for_each(|under_way| under_way.prepared.push((location.clone(), version)));
    }

    /// Aborts unless it is decided, and returns the decision that stands.
    pub(super) async fn abort(&mut self) -> Result<Decision> {
        let Some(under_way) = &self.0 else { return Ok(Decision::Aborted) };
        let decision = under_way.abort().await?;
        if !matches!(decision, Decision::Committed { .. }) {
            self.disarm();
        }
        Ok(decision)
    }

    /// Nothing is left to do.
    pub(super) fn disarm(&mut self) {
        self.0 = None;
    }
}

impl Drop for AbortGuard {
    fn drop(&mut self) {
        let Some(under_way) = self.0.take() else { return };
        under_way.stores.clone().clean_up(async move {
            let ending = async {
                let Decision::Committed { tables } = under_way.abort().await? else { return Ok(()) };
                finish(&under_way.stores, &under_way.publication, tables).await
            };
            if let Err(error) = Box::pin(ending).await {
                tracing::warn!(%error, "a publication is left to the next reader or writer of its tables");
            }
        });
    }
}

impl UnderWay {
    /// Each log gets the outcome too: its readers and writers may have no access to the table with the record.
    async fn abort(&self) -> Result<Decision> {
        let decision = self.publication.decide(&self.stores, Decision::Aborted).await?;
        for (location, prepared) in self.prepared.iter().filter(|_| matches!(decision, Decision::Aborted)) {
            let root = self.stores.rooted(location)?;
            for version in prepared + 1.. {
                let found = put_ungated(root.as_ref(), version, release(chrono::Utc::now().timestamp_millis())).await?;
                if found.is_none_or(|entry| entry.txns.iter().any(|txn| txn.app_id == PREPARED)) {
                    break;
                }
            }
        }
        Ok(decision)
    }
}
