//! The record that decides a publication: one object, created only where none is. Edge.

use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, if_there};
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutMode, PutOptions, PutPayload};
use serde::{Deserialize, Serialize};
use url::Url;

use crate::log::marker::PublicationId;

/// The folder of records, below the root of one table of each publication.
pub const RECORDS: &str = "_lake/publications";
/// Writes of one object whose outcome is unknown, before the error is given back.
pub(super) const MAX_DOUBTS: u32 = 4;
pub(super) const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum Decision {
    /// Each table comes after those that it has read.
    Committed {
        tables: Vec<PreparedTable>,
    },
    Aborted,
    /// It was committed, and another program has kept a table from following.
    Incomplete {
        message: String,
    },
}

/// One table's part of a publication.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct PreparedTable {
    pub(super) location: Url,
    pub(super) table_id: String,
    /// The version that its prepared entry had when it was staged, and the one that it has got.
    pub(super) reserved: i64,
    pub(super) prepared: i64,
    /// Whether the entries between them have changed rows.
    pub(super) has_foreign_rows: bool,
    /// Whether its entries have timestamps or numbers of rows that hold only for the staged versions.
    pub(super) is_positioned: bool,
    pub(super) entries: Vec<String>,
}

impl PublicationId {
    /// A new one, with its record at the table at `location`.
    pub(super) fn new(stores: &Stores, location: Url) -> Self {
        Self { location, name: format!("{}{}", prefix(stores), uuid::Uuid::new_v4()) }
    }

    /// Whether production has begun it, and these stores are those of a branch.
    pub(super) fn is_of_production(&self, stores: &Stores) -> bool {
        !self.name.starts_with(&prefix(stores))
    }

    /// `None` while nothing is decided, and when the publisher has removed the record at its end.
    pub(super) async fn read(&self, stores: &Stores) -> Result<Option<Decision>> {
        let Some(found) = if_there(stores.rooted(&self.location)?.get(&self.path()).await)? else { return Ok(None) };
        match serde_json::from_slice(&found.bytes().await?) {
            Ok(decision) => Ok(Some(decision)),
            // A power cut has kept the name and not the content. The write had not ended then, so nothing has followed it.
            Err(error) if error.is_eof() || error.is_syntax() => Ok(Some(Decision::Aborted)),
            Err(error) => Err(damaged(error)),
        }
    }

    /// Writes the record unless there is one, and returns the decision that stands.
    ///
    /// # Errors
    /// The store's class: the record may be there now, later or never.
    pub(super) async fn decide(&self, stores: &Stores, decision: Decision) -> Result<Decision> {
        let root = stores.rooted(&self.location)?;
        let body = PutPayload::from(serde_json::to_vec(&decision).map_err(damaged)?);
        let mut doubts = 0;
        loop {
            let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
            let Err(error) = root.put_opts(&self.path(), body.clone(), options).await else { return Ok(decision) };
            if let Some(found) = self.read(stores).await? {
                return Ok(found);
            }
            // S3 also answers "try again" as if the object were there.
            let is_busy = matches!(error, object_store::Error::AlreadyExists { .. });
            let error = EngineError::from(error);
            doubts += 1;
            if doubts >= MAX_DOUBTS || !(is_busy || error.is_transient()) {
                return Err(error);
            }
            tokio::time::sleep(BACKOFF * 2_u32.pow(doubts)).await;
        }
    }

    /// Ends a committed publication that cannot be finished, so that nobody tries again.
    pub(super) async fn give_up(&self, stores: &Stores, message: String) -> Result<()> {
        let body = serde_json::to_vec(&Decision::Incomplete { message }).map_err(damaged)?;
        stores.rooted(&self.location)?.put(&self.path(), body.into()).await?;
        Ok(())
    }

    /// Only for the publisher, after the last entry. Had another process removed it, the publisher could take a late abort for
    /// the decision.
    pub(super) async fn remove(&self, stores: &Stores) -> Result<()> {
        if_there(stores.rooted(&self.location)?.delete(&self.path()).await).map(drop)
    }

    /// `join` escapes the name, which comes from a log that others write.
    fn path(&self) -> Path {
        Path::from(RECORDS).join(format!("{}.json", self.name))
    }
}

fn prefix(stores: &Stores) -> String {
    stores.branch().map(|branch| format!("{}.", branch.record().id)).unwrap_or_default()
}

pub(crate) fn damaged(error: serde_json::Error) -> EngineError {
    EngineError::internal(format!("a staged commit is damaged: {error}"))
}
