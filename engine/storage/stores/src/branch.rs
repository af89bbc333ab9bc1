//! Branches: stores through which tables are read as in production, and written beside it (docs/design/commit-protocol.md#branches). Edge.
//!
//! ```text
//! <warehouse>/.lake/branches/<name>.json     the record
//! <warehouse>/.lake/branches/<id>/           its seal, the list of its tables, its changes to the catalogue
//! <table>/_lake/branches/<id>/fork.json      the version from which on the table's log is the branch's own
//! <table>/_lake/branches/<id>/log/           these entries
//! ```
//!
//! Rooms: `forks` (where the log of each table forks), `overlay` (the store), `relocation` (copied warehouses),
//! `run` (the branch of a program's run), `routes` (what becomes of each path; pure).
//! Never here: what an entry says, and how it gets into production.

mod forks;
mod overlay;
mod relocation;
mod routes;
mod run;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::BranchName;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use url::Url;
use uuid::Uuid;

use self::forks::ForkCache;
pub use self::forks::{Fork, forks_at};
use self::overlay::Overlay;
pub use self::run::StagedRun;
use super::{Stores, if_there};

const SEAL: &str = "seal.json";

/// What is stored of a branch when it is made. It never changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BranchRecord {
    /// Unique in its warehouse.
    pub name: BranchName,
    /// What tells it from an earlier branch of that name.
    pub id: Uuid,
    /// In milliseconds since the epoch.
    pub created_at_ms: i64,
    /// `None` for a branch that shows each table as it is in production, until it writes the table.
    pub base: Option<Base>,
    /// The root of the warehouse in which it was made; `None` in format 3.
    pub warehouse: Option<Url>,
    /// Set when it holds the commits of a program until its run is published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<StagedRun>,
}

/// Where a branch begins that begins in the past.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// Tables are as they were then, by the clock of their store.
    pub timestamp_ms: i64,
    /// Tables that begin at this version instead.
    pub versions: BTreeMap<Url, i64>,
    /// The run that is reproduced.
    pub run: Option<String>,
    /// The versions that this run has made.
    pub results: BTreeMap<Url, i64>,
}

/// Why a branch takes no commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum Seal {
    /// It is being published, or its publisher has died.
    Publishing,
    /// It is being dropped, or is gone.
    Dropping {
        /// Production may have got its data files.
        may_be_published: bool,
    },
}

/// An open branch.
pub struct Branch {
    record: BranchRecord,
    production: Arc<Stores>,
    /// Of the warehouse in which it was opened.
    root: Url,
    /// The folder with all records of the warehouse.
    folder: Url,
    forks: ForkCache,
}

impl fmt::Debug for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Branch({})", self.record.name)
    }
}

impl Branch {
    /// The branch of this name in the warehouse at `root`; `None` when there is none.
    ///
    /// # Errors
    /// The store's class; `internal` for a damaged record.
    pub async fn find(stores: &Arc<Stores>, root: &Url, name: &BranchName) -> Result<Option<Arc<Self>>> {
        let (production, folder) = (stores.production(), records_folder(root)?);
        let Some(record) = read::<BranchRecord>(&*production.rooted(&folder)?, &record_path(name)).await? else {
            return Ok(None);
        };
        let record = record.relocated(root)?;
        let forks = ForkCache::new(record.base.as_ref()).await?;
        Ok(Some(Arc::new(Self {
            record: BranchRecord { name: name.clone(), ..record },
            production,
            root: root.clone(),
            folder,
            forks,
        })))
    }

    /// As [`Self::find`], for one that must be there.
    ///
    /// # Errors
    /// `not-found` (code `branch`) when it is not.
    pub async fn open(stores: &Arc<Stores>, root: &Url, name: &BranchName) -> Result<Arc<Self>> {
        Self::find(stores, root, name).await?.ok_or_else(|| {
            EngineError::not_found(
                ErrorCode::Branch,
                format!("'{root}' has no branch '{name}': lake branch list shows them"),
            )
        })
    }

    /// As [`Self::find`], and makes it when it is not there.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn open_or_create(stores: &Arc<Stores>, root: &Url, name: &BranchName) -> Result<Arc<Self>> {
        match Self::find(stores, root, name).await? {
            Some(branch) => Ok(branch),
            None => Ok(Self::put_record(stores, root, name, None, None).await?.0),
        }
    }

    /// Makes a branch with one write, whatever the warehouse holds.
    ///
    /// # Errors
    /// `conflict` (code `branch`) when the name is taken; else the store's class.
    pub async fn create(stores: &Arc<Stores>, root: &Url, name: &BranchName, base: Option<Base>) -> Result<Arc<Self>> {
        Self::create_with(stores, root, name, base, None).await
    }

    async fn create_with(
        stores: &Arc<Stores>,
        root: &Url,
        name: &BranchName,
        base: Option<Base>,
        run: Option<StagedRun>,
    ) -> Result<Arc<Self>> {
        let (branch, is_new) = Self::put_record(stores, root, name, base, run).await?;
        let message = || format!("'{root}' has a branch '{name}' already: take another name, or run lake branch drop");
        if is_new { Ok(branch) } else { Err(EngineError::new(ErrorClass::Conflict, ErrorCode::Branch, message())) }
    }

    async fn put_record(
        stores: &Arc<Stores>,
        root: &Url,
        name: &BranchName,
        base: Option<Base>,
        run: Option<StagedRun>,
    ) -> Result<(Arc<Self>, bool)> {
        let (id, created_at_ms) = (Uuid::new_v4(), chrono::Utc::now().timestamp_millis());
        let record = BranchRecord { name: name.clone(), id, created_at_ms, base, warehouse: Some(root.clone()), run };
        stores.probe(root).await?;
        create(&*stores.production().rooted(&records_folder(root)?)?, &record_path(name), &record).await?;
        let branch = Self::open(stores, root, name).await?;
        let is_new = branch.record.id == id;
        Ok((branch, is_new))
    }

    /// All branches of a warehouse, in the order of their names.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub async fn all(stores: &Arc<Stores>, root: &Url) -> Result<Vec<Arc<Self>>> {
        let listed = stores.production().rooted(&records_folder(root)?)?.list_with_delimiter(None).await?;
        let name = |file: &object_store::ObjectMeta| file.location.filename()?.strip_suffix(".json")?.parse().ok();
        let mut names: Vec<BranchName> = listed.objects.iter().filter_map(name).collect();
        names.sort();
        let mut branches = Vec::with_capacity(names.len());
        for name in names {
            branches.extend(Self::find(stores, root, &name).await?);
        }
        Ok(branches)
    }

    /// Its name, id and base.
    pub fn record(&self) -> &BranchRecord {
        &self.record
    }

    /// The stores through which it is read and written.
    pub fn stores(self: &Arc<Self>) -> Arc<Stores> {
        Arc::new(Stores { branch: Some(self.clone()), ..self.production.with_staged(None) })
    }

    pub(super) fn production(&self) -> &Arc<Stores> {
        &self.production
    }

    pub(super) fn overlay(self: &Arc<Self>, url: &Url, store: Arc<dyn ObjectStore>) -> Arc<dyn ObjectStore> {
        Arc::new(Overlay::new(self.clone(), url, store))
    }

    /// Its own folder in the warehouse, which goes with it.
    ///
    /// # Errors
    /// As [`Stores::store`].
    pub fn documents(&self) -> Result<Arc<dyn ObjectStore>> {
        Ok(Arc::new(PrefixStore::new(self.production.rooted(&self.folder)?, self.record.id.to_string())))
    }

    /// `None` while it takes commits.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub async fn seal(&self) -> Result<Option<Seal>> {
        // The seal is removed after the record, so it is read first.
        let seal = read(&*self.documents()?, &Path::from(SEAL)).await?;
        Ok(if self.has_record_in(&self.root).await? { seal } else { Some(Seal::Dropping { may_be_published: true }) })
    }

    /// Refuses to read a branch that was dropped: its tables would seem to have lost its commits.
    ///
    /// # Errors
    /// `conflict` (code `branch-closed`); else as [`Self::find`].
    pub async fn check_readable(&self) -> Result<()> {
        match self.seal().await? {
            Some(seal @ Seal::Dropping { .. }) => Err(self.closed(seal)),
            Some(Seal::Publishing) | None => Ok(()),
        }
    }

    /// Writers ask before and after each commit. A publisher seals first and reads then, so no commit that succeeds is left out.
    ///
    /// # Errors
    /// As [`Self::check_readable`].
    pub async fn check_writable(&self) -> Result<()> {
        self.seal().await?.map_or(Ok(()), |seal| Err(self.closed(seal)))
    }

    /// Seals it unless it is sealed, and returns the seal that stands.
    ///
    /// # Errors
    /// The store's class.
    pub async fn try_seal(&self, seal: Seal) -> Result<Seal> {
        create(&*self.documents()?, &Path::from(SEAL), &seal).await?;
        Ok(self.seal().await?.unwrap_or(seal))
    }

    /// Takes the place of any other seal.
    ///
    /// # Errors
    /// The store's class.
    pub async fn force_seal(&self, seal: Seal) -> Result<()> {
        self.documents()?.put(&Path::from(SEAL), encode(&seal)?.into()).await?;
        Ok(())
    }

    /// Lets it take commits again after a publication that was refused.
    ///
    /// # Errors
    /// The store's class.
    pub async fn unseal(&self) -> Result<()> {
        if self.seal().await? == Some(Seal::Publishing) {
            if_there(self.documents()?.delete(&Path::from(SEAL)).await)?;
        }
        Ok(())
    }

    /// Removes a sealed branch with its entries, and no data file. A repeat goes on where it was cut off.
    ///
    /// # Errors
    /// The store's class.
    pub async fn remove(&self) -> Result<()> {
        for location in self.tables().await? {
            let folder = routes::fork_folder(&Path::default(), self.record.id);
            remove_all(&*self.production.rooted(&location)?, Some(&folder)).await?;
        }
        if self.has_record_in(&self.root).await? {
            if_there(self.production.rooted(&self.folder)?.delete(&record_path(&self.record.name)).await)?;
        }
        remove_all(&*self.documents()?, None).await
    }

    pub(super) fn refusal(&self, what: &str) -> EngineError {
        let name = &self.record.name;
        let message = match self.record.run {
            Some(_) => format!("{what} cannot wait until the run is published: leave it out, or publish each write"),
            None => format!("{what} would change production: leave it out on branch '{name}'"),
        };
        EngineError::invalid("branch-refused", message)
    }

    fn closed(&self, seal: Seal) -> EngineError {
        let name = &self.record.name;
        let message = match seal {
            Seal::Publishing => format!(
                "branch '{name}' is being published, and a commit that was under way may be left out: wait for lake branch publish, \
                 or repeat it if it was cut off"
            ),
            Seal::Dropping { .. } => format!(
                "branch '{name}' was published or dropped: connect again; if lake branch list still shows it, run lake branch drop"
            ),
        };
        EngineError::new(ErrorClass::Conflict, "branch-closed", message)
    }
}

fn records_folder(root: &Url) -> Result<Url> {
    super::parse_url(&format!("{}/.lake/branches", root.as_str().trim_end_matches('/')))
}

fn record_path(name: &BranchName) -> Path {
    Path::from(format!("{name}.json"))
}

async fn read<T: DeserializeOwned>(store: &dyn ObjectStore, path: &Path) -> Result<Option<T>> {
    let Some(found) = if_there(store.get(path).await)? else { return Ok(None) };
    let damaged = |error| EngineError::internal(format!("the file '{path}' of a branch is damaged: {error}"));
    serde_json::from_slice(&found.bytes().await?).map(Some).map_err(damaged)
}

/// Writes a document unless there is one.
async fn create(store: &dyn ObjectStore, path: &Path, document: &impl Serialize) -> Result<()> {
    let Err(error) = store.put_opts(path, encode(document)?.into(), PutMode::Create.into()).await else {
        return Ok(());
    };
    if if_there(store.head(path).await)?.is_some() { Ok(()) } else { Err(error.into()) }
}

fn encode(document: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(document).map_err(|error| EngineError::internal(error.to_string()))
}

async fn remove_all(store: &dyn ObjectStore, folder: Option<&Path>) -> Result<()> {
    let paths: Vec<Path> = store.list(folder).map_ok(|file| file.location).try_collect().await?;
    let mut removed = store.delete_stream(futures::stream::iter(paths).map(Ok).boxed());
    while let Some(outcome) = removed.next().await {
        if_there(outcome)?;
    }
    Ok(())
}
