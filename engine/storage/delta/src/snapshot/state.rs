//! What is remembered of a table from run to run: documents below `<table>/_lake/`, written before a commit that names them
//! by a transaction. So a version of the table always goes with exactly what was known when its rows were made. Edge.
//!
//! A document never changes, and one that no commit names means nothing.

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, if_there};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::table::Snapshot;
use crate::log::files::LiveFile;

/// Documents that attempts of one run may write.
const ATTEMPTS: i64 = 1 << 16;

/// Whether this folder below `_lake/` has documents that transactions name, `…/<folder>`. Notes for other tables are removed by
/// the steps that follow them.
pub fn is_memory(folder: &str) -> bool {
    folder == "deleted" || folder.starts_with("files.") || folder.starts_with("fingerprint.")
}

/// The folder below `_lake/` with the documents that transactions of this id name; `None` when they name none. The numbers of
/// `lake/<job>/<table>` are runs, also where the table is called `files.landing`.
pub fn folder_of(id: &str) -> Option<&str> {
    let (owner, folder) = id.rsplit_once('/')?;
    let is_owner = owner == "lake/state" || owner.split('/').count() == 3;
    (is_owner && is_memory(folder)).then_some(folder)
}

/// One thing that is remembered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Memory {
    /// Application id of the transaction that names the newest document.
    id: String,
    /// Of the documents, below `_lake/`.
    folder: String,
}

impl Memory {
    /// What belongs to the table, whichever job writes it.
    pub fn of_table(kind: &str) -> Self {
        Self { id: format!("lake/state/{kind}"), folder: kind.to_owned() }
    }

    /// What belongs to one reader: `lake/<job>/<table>`, the application id of its commits.
    pub fn of_reader(reader: &str, kind: &str) -> Self {
        Self { id: format!("{reader}/{kind}"), folder: kind.to_owned() }
    }

    /// The application id of the transactions that name its documents.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The number of the document that goes with this version of the table; `None` when there never was one.
    ///
    /// # Errors
    /// The store's class.
    pub async fn number(&self, table: &Snapshot) -> Result<Option<i64>> {
        table.txn_version(&self.id).await
    }

    /// What was remembered when this version of the table was committed; `None` when nothing ever was.
    ///
    /// # Errors
    /// `not-found` (code `state-lost`) when the document is gone; else the store's class.
    pub async fn recall<T: DeserializeOwned>(&self, table: &Snapshot) -> Result<Option<T>> {
        match self.newest(table).await? {
            Some((_, number)) => self.read(table, number).await.map(Some),
            None => Ok(None),
        }
    }

    /// The transaction that names what was remembered when this version of the table was committed: a commit that has nothing
    /// to add may repeat it.
    ///
    /// # Errors
    /// The store's class.
    pub async fn newest(&self, table: &Snapshot) -> Result<Option<(String, i64)>> {
        Ok(self.number(table).await?.map(|number| (self.id.clone(), number)))
    }

    /// The document with this number, which a transaction or another document names.
    ///
    /// # Errors
    /// As [`Self::recall`].
    pub async fn read<T: DeserializeOwned>(&self, table: &Snapshot, number: i64) -> Result<T> {
        let path = self.path(number);
        document(table, &path).await?.ok_or_else(|| {
            let message = format!(
                "table '{}' goes with the file '{path}', which is gone: run the job with --full-refresh",
                table.location()
            );
            EngineError::not_found("state-lost", message)
        })
    }

    /// Writes a document for a commit of the run, and gives the transaction that the commit names it by.
    ///
    /// # Errors
    /// The store's class.
    pub async fn keep(
        &self,
        stores: &Stores,
        location: &url::Url,
        run_number: i64,
        document: &impl Serialize,
    ) -> Result<(String, i64)> {
        let root = stores.rooted(location)?;
        let body = serde_json::to_vec(document).map_err(|error| EngineError::internal(error.to_string()))?;
        let first = run_number.saturating_mul(ATTEMPTS);
        for number in first..first.saturating_add(ATTEMPTS) {
            let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
            match root.put_opts(&self.path(number), body.clone().into(), options).await {
                Ok(_) => return Ok((self.id.clone(), number)),
                // Of an earlier attempt, or this one's after a lost answer: then it is an orphan.
                Err(object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let message = format!("run {run_number} has written '{}' too often", self.folder);
        Err(EngineError::new(ErrorClass::Resource, "state-attempts", message))
    }

    fn path(&self, number: i64) -> Path {
        Path::from(format!("_lake/{}/{number}.json", self.folder))
    }
}

/// The document at a path below the table's root; `None` when it is gone.
async fn document<T: DeserializeOwned>(table: &Snapshot, path: &Path) -> Result<Option<T>> {
    let root = table.stores().rooted(table.location())?;
    let Some(found) = if_there(root.get(path).await)? else { return Ok(None) };
    let damaged = |error| EngineError::internal(format!("'{path}' of table '{}': {error}", table.location()));
    serde_json::from_slice(&found.bytes().await?).map(Some).map_err(damaged)
}

/// What a document names besides itself.
#[derive(Debug, Default)]
pub struct Named {
    /// Numbers of further documents in its folder.
    pub documents: Vec<i64>,
    /// Paths of files, relative to the table's root and spelled as in its log.
    pub files: Vec<String>,
}

/// All keys by which documents name others. A clean-up removes what is named in no such way.
#[derive(Deserialize)]
struct Naming {
    #[serde(default)]
    older: Option<i64>,
    #[serde(default)]
    files: Vec<LiveFile>,
}

/// What the document with this number in a folder below `_lake/` names; nothing when it is gone.
///
/// # Errors
/// The store's class; `internal` when it does not parse.
pub async fn named(table: &Snapshot, folder: &str, number: i64) -> Result<Named> {
    let path = Path::from(format!("_lake/{folder}/{number}.json"));
    let Some(Naming { older, files }) = document(table, &path).await? else { return Ok(Named::default()) };
    let files = files.iter().map(|file| format!("_lake/{folder}/{}", file.path)).collect();
    Ok(Named { documents: older.into_iter().collect(), files })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};

    use super::*;
    use crate::tests::{lake, request};
    use crate::{Change, CommitRequest, DeltaTable, NewTable, commit};

    #[test]
    fn documents_are_distinguished_from_runs_and_positions() {
        for (id, expected) in [
            (Memory::of_table("deleted").id(), Some("deleted")),
            (Memory::of_reader("lake/job/silver.orders", "files.landing").id(), Some("files.landing")),
            ("lake/job/files.landing", None),
            ("lake/job/silver.orders/from/files.landing", None),
            ("lake/job/silver.orders/pending", None),
            ("deleted", None),
        ] {
            assert_eq!(folder_of(id), expected, "{id}");
        }
    }

    #[tokio::test]
    async fn what_is_remembered_outlives_the_transactions_of_runs() {
        let lake = lake(1);
        let new = NewTable {
            name: "t".to_owned(),
            schema: Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)])),
            partition_by: Vec::new(),
            properties: [("delta.setTransactionRetentionDuration".to_owned(), "interval 0 days".to_owned())].into(),
        };
        let table = DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
        let memory = Memory::of_table("colours");
        let red = memory.keep(&lake.stores, table.location(), 7, &["red"]).await.unwrap();
        let named = CommitRequest { states: vec![red], ..request(Change::append(), Vec::new(), 7) };
        let run = named.txn.0.clone();
        commit(&lake.stores, &table, named).await.unwrap();
        let after = lake.open("t").await;
        assert_eq!(after.txn_version(&run).await.unwrap(), None);
        assert_eq!(memory.recall::<Vec<String>>(&after).await.unwrap(), Some(vec!["red".to_owned()]));
    }

    #[tokio::test]
    async fn a_version_goes_with_what_its_own_commit_named() {
        let lake = lake(1);
        let table = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let memory = Memory::of_table("colours");
        assert_eq!(memory.recall::<Vec<String>>(&table).await.unwrap(), None);
        let keep = |colour: &'static str, run| {
            let (memory, stores, location) = (memory.clone(), lake.stores.clone(), table.location().clone());
            async move { memory.keep(&stores, &location, run, &[colour]).await.unwrap() }
        };
        // The first attempt of run 7 never commits.
        let (lost, red) = (keep("blue", 7).await, keep("red", 7).await);
        assert_eq!((lost.0.as_str(), red.1), ("lake/state/colours", lost.1 + 1));
        let named = CommitRequest { states: vec![red], ..request(Change::append(), Vec::new(), 7) };
        commit(&lake.stores, &table, named).await.unwrap();
        let after = lake.open("t").await;
        assert_eq!(memory.recall::<Vec<String>>(&after).await.unwrap(), Some(vec!["red".to_owned()]));
        // The next run has written its document and not committed: nobody sees it.
        keep("green", 8).await;
        assert_eq!(memory.recall::<Vec<String>>(&lake.open("t").await).await.unwrap(), Some(vec!["red".to_owned()]));
        std::fs::remove_dir_all(lake.path("t").join("_lake")).unwrap();
        let error = memory.recall::<Vec<String>>(&after).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "state-lost"), "{error}");
    }
}
