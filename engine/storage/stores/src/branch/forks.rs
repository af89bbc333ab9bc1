//! Where the log of each table forks for a branch. Edge.
//!
//! A fork is decided by one object in the table's folder, before the first entry, and never moves. So a clean-up finds what
//! branches need from the table alone, and the rights to a table's folder hold for its branches.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::BranchName;
use lake_proto::store_url;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use url::Url;
use uuid::Uuid;

use super::routes::{first_version_after, fork_folder, forks_folder, is_unforked};
use super::{Base, Branch, create, encode, read};
use crate::Stores;
use crate::forked_log::LOG_FOLDER;

const FORK: &str = "fork.json";
const TABLES: &str = "tables";
const READS_AT_ONCE: usize = 16;

/// A table that a branch has written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// Its name in the branch's list of tables.
    id: Uuid,
    /// The name of the branch.
    pub branch: BranchName,
    /// Its id.
    pub branch_id: Uuid,
    /// The table's root, as its first writer has spelled it.
    pub location: Url,
    /// The first version that is the branch's own; 0 for a table that it has made.
    pub first_version: i64,
    /// The id of production's table; `None` for one that the branch has made.
    pub table_id: Option<String>,
}

impl Fork {
    /// The folder of its entries, below the table's root.
    pub fn log_folder(&self) -> Path {
        fork_folder(&Path::default(), self.branch_id).join("log")
    }
}

/// A bucket, and a table's root in it.
type Key = (String, Path);

/// What never changes of the tables of a branch. That a table has *not* forked is asked anew each time.
#[derive(Default)]
pub(super) struct ForkCache {
    forks: Mutex<BTreeMap<Key, Fork>>,
    /// The first hidden versions by the branch's base.
    bases: Mutex<BTreeMap<Key, i64>>,
    listed: Mutex<BTreeSet<Url>>,
}

impl ForkCache {
    pub(super) async fn new(base: Option<&Base>) -> Result<Self> {
        let mut bases = BTreeMap::new();
        for (location, version) in base.iter().flat_map(|base| &base.versions) {
            bases.insert((bucket(location), Stores::path(location)?), version + 1);
            // Delta's kernel asks for a local table by its path without symbolic links.
            if let Some(folder) = location.to_file_path().ok().filter(|_| location.scheme() == "file")
                && let Ok(Ok(root)) = tokio::fs::canonicalize(folder).await.map(Path::from_absolute_path)
            {
                bases.insert((bucket(location), root), version + 1);
            }
        }
        Ok(Self { bases: Mutex::new(bases), ..Self::default() })
    }
}

impl Branch {
    /// The fork of the table at `location`; `None` when the branch has not written it.
    ///
    /// # Errors
    /// The store's class.
    pub async fn fork(&self, location: &Url) -> Result<Option<Fork>> {
        self.fork_in(&*self.production.store(location)?, &bucket(location), &Stores::path(location)?).await
    }

    /// The first version of production's table that the branch does not see; `None` while it sees all.
    ///
    /// # Errors
    /// `not-found` (code `table-version`) when the log does not reach back to the branch's base; else the store's class.
    pub async fn first_version(&self, location: &Url) -> Result<Option<i64>> {
        self.first_version_in(&*self.production.store(location)?, &bucket(location), &Stores::path(location)?).await
    }

    /// Forks a table at `first_version` unless it has forked, and returns the version that stands.
    ///
    /// # Errors
    /// The store's class.
    pub async fn ensure_fork(&self, location: &Url, first_version: i64, table_id: Option<&str>) -> Result<i64> {
        let root = Stores::path(location)?;
        if is_unforked(&root) {
            return Ok(first_version);
        }
        let fork = match self.fork(location).await? {
            Some(fork) => fork,
            None => {
                let (branch, branch_id) = (self.record.name.clone(), self.record.id);
                let table_id = table_id.map(str::to_owned).filter(|_| first_version > 0);
                let ours =
                    Fork { id: Uuid::new_v4(), branch, branch_id, location: location.clone(), first_version, table_id };
                create(&*self.production.store(location)?, &fork_folder(&root, branch_id).join(FORK), &ours).await?;
                self.fork(location).await?.ok_or_else(|| EngineError::internal("a fork was made and is not there"))?
            }
        };
        // Each process does it, because the one that has forked the table may have died here.
        if !self.forks.listed.lock().contains(&fork.location) {
            let path = Path::from(TABLES).join(format!("{}.json", fork.id));
            self.documents()?.put(&path, encode(&fork.location)?.into()).await?;
            self.forks.listed.lock().insert(fork.location);
        }
        Ok(fork.first_version)
    }

    /// The roots of the tables that it has written.
    ///
    /// # Errors
    /// The store's class.
    pub async fn tables(&self) -> Result<BTreeSet<Url>> {
        let documents = self.documents()?;
        let files: Vec<ObjectMeta> = documents.list(Some(&Path::from(TABLES))).try_collect().await?;
        let reads: Vec<_> = files.iter().map(|file| read::<Url>(&*documents, &file.location)).collect();
        let found: Vec<Option<Url>> = stream::iter(reads).buffered(READS_AT_ONCE).try_collect().await?;
        Box::pin(self.relocate(found.into_iter().flatten().collect())).await
    }

    pub(super) async fn fork_in(&self, store: &dyn ObjectStore, bucket: &str, root: &Path) -> Result<Option<Fork>> {
        let key = (bucket.to_owned(), root.clone());
        if let Some(fork) = self.forks.forks.lock().get(&key) {
            return Ok(Some(fork.clone()));
        }
        let found = read::<Fork>(store, &fork_folder(root, self.record.id).join(FORK)).await?;
        self.forks.forks.lock().extend(found.clone().map(|fork| (key, fork)));
        Ok(found)
    }

    pub(super) async fn first_version_in(
        &self,
        store: &dyn ObjectStore,
        bucket: &str,
        root: &Path,
    ) -> Result<Option<i64>> {
        if is_unforked(root) {
            return Ok(None);
        }
        if let Some(fork) = self.fork_in(store, bucket, root).await? {
            return Ok(Some(fork.first_version));
        }
        let (Some(base), key) = (&self.record.base, (bucket.to_owned(), root.clone())) else { return Ok(None) };
        if let Some(version) = self.forks.bases.lock().get(&key) {
            return Ok(Some(*version));
        }
        let files: Vec<ObjectMeta> = store.list(Some(&root.clone().join(LOG_FOLDER))).try_collect().await?;
        let files = files.iter().filter(|file| file.location.parts().count() == root.parts().count() + 2);
        let times = files.filter_map(|file| Some((file.location.filename()?, file.last_modified.timestamp_millis())));
        let version = first_version_after(times, base.timestamp_ms).ok_or_else(|| {
            let name = &self.record.name;
            let message = format!(
                "the log of table '{bucket}/{root}' does not reach back to the beginning of branch '{name}': make a branch that \
                 begins later"
            );
            EngineError::not_found(ErrorCode::TableVersion, message)
        })?;
        Ok(Some(*self.forks.bases.lock().entry(key).or_insert(version)))
    }
}

/// The forks of all branches of the table at `location`.
///
/// # Errors
/// The store's class.
pub async fn forks_at(stores: &Stores, location: &Url) -> Result<Vec<Fork>> {
    let (root, mut forks) = (stores.rooted(location)?, Vec::new());
    for folder in root.list_with_delimiter(Some(&forks_folder(&Path::default()))).await?.common_prefixes {
        forks.extend(read::<Fork>(&*root, &folder.join(FORK)).await?);
    }
    Ok(forks)
}

pub(super) fn bucket(url: &Url) -> String {
    store_url::root(url.as_str())
}
