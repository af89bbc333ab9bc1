//! The parameters with which the program of a job has run to its end, so that a backfill doubles no rows. Edge.
//!
//! The logs of tables know that only for 30 days, and the masters for their last runs. So `.lake/completed` has
//! - `<hash of job, parameter and value>/<hash of all parameters>.json`, once for each parameter of a run;
//! - `undone/<hash of a run>`, with the run whose undo has taken its rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTable, Snapshot, history};
use lake_engine_stores::{if_there, parse_url};
use lake_job::backfill::BackfillRun;
use lake_proto::ErrorClass;
use lake_proto::store_url::canonical;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest, Sha256};
use url::Url;

use super::{UNDO, Warehouse};

const FOLDER: &str = ".lake/completed";
const UNDONE: &str = "undone";
/// Of equal parameters. Older ones would count only when all of these are undone.
const MAX_RUNS: usize = 10;
/// Commits of a table, from the newest one back, among which those of a pending run are looked for.
const MAX_COMMITS: usize = 1_000;

type Params = BTreeMap<String, String>;

/// One run whose program has ended well.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CompletedRun {
    /// As the commits name it.
    pub run: String,
    /// As [`BackfillRun::id`].
    pub backfill: Option<String>,
    /// Those that it has written.
    pub tables: Vec<CompletedTable>,
}

/// A table that a run has written.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CompletedTable {
    /// That of its step.
    pub name: String,
    /// Its URL, or the end of that below the root, so that a copy of the warehouse means its own tables.
    place: String,
    /// A table that is dropped and made again has another one. `None` before the publication: only the log can say that it has come.
    id: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Entry {
    params: Params,
    /// The newest first.
    runs: Vec<CompletedRun>,
}

impl CompletedTable {
    /// One that is about to be published. `name` is that of its step.
    pub fn pending(warehouse: &Warehouse, name: &str, location: &Url) -> Self {
        let place = warehouse.tables.path_below_root(location).unwrap_or(location.as_str());
        Self { name: name.to_owned(), place: place.to_owned(), id: None }
    }

    /// The same once it has the rows of the run.
    ///
    /// # Errors
    /// The store's class.
    pub async fn committed(self, warehouse: &Warehouse) -> Result<Self> {
        let id = self.open(warehouse).await?.map(|table| table.id().to_owned());
        Ok(Self { id, ..self })
    }

    /// The files of a dropped table may stay, so one that had a name must have one now, also another one.
    async fn open(&self, warehouse: &Warehouse) -> Result<Option<Snapshot>> {
        let root = warehouse.tables.root().as_str().trim_end_matches('/');
        let url = if self.place.contains("://") { self.place.clone() } else { format!("{root}/{}", self.place) };
        let is_here =
            |other: &Url| canonical(other.as_str().trim_end_matches('/')) == canonical(url.trim_end_matches('/'));
        let found = match Box::pin(warehouse.open(if self.name.contains('/') { &url } else { &self.name })).await {
            Err(error) if error.class() == ErrorClass::NotFound => None,
            found => Some(found?),
        };
        if found.is_some() || !warehouse.tables().await?.values().any(is_here) {
            return Ok(found);
        }
        DeltaTable::open(&warehouse.tables.stores, &parse_url(&url)?).await
    }
}

/// Notes a run, in the place of an earlier note of it.
///
/// # Errors
/// The store's class.
pub async fn record(warehouse: &Warehouse, job: &str, params: &Params, run: &CompletedRun) -> Result<()> {
    let store = store(warehouse)?;
    for (parameter, value) in params {
        let path = folder(job, parameter, value).join(format!("{}.json", hash(&json!(params))));
        let earlier = read(store.as_ref(), &path).await?.unwrap_or_default().runs;
        let earlier = earlier.into_iter().filter(|other| other.run != run.run);
        let runs = [run.clone()].into_iter().chain(earlier).take(MAX_RUNS).collect();
        store.put(&path, json!(Entry { params: params.clone(), runs }).to_string().into()).await?;
    }
    Ok(())
}

/// A run that has done this value of a backfill, and whose rows the tables still have.
///
/// # Errors
/// The store's class; `internal` for a note that is damaged.
pub async fn find(warehouse: &Warehouse, backfill: &BackfillRun, params: &Params) -> Result<Option<CompletedRun>> {
    let Some(value) = params.get(&backfill.parameter) else { return Ok(None) };
    let (store, folder) = (store(warehouse)?, folder(&backfill.job, &backfill.parameter, value));
    let files: Vec<ObjectMeta> = store.list(Some(&folder)).try_collect().await?;
    for file in files {
        let damaged = || EngineError::internal(format!("{FOLDER}/{} is damaged: remove it", file.location));
        let entry = read(store.as_ref(), &file.location).await?.ok_or_else(damaged)?;
        // A parameter that the job has got or lost since then makes no difference.
        let differs = |(name, then): (&String, &String)| {
            !backfill.ignored.contains(name) && params.get(name).is_some_and(|now| now != then)
        };
        if entry.params.iter().any(differs) {
            continue;
        }
        for run in entry.runs.into_iter().filter(|run| backfill.id.is_none() || run.backfill == backfill.id) {
            let is_undone = if_there(store.head(&undone_path(&run.run)).await)?.is_some();
            if !is_undone && Box::pin(has_rows(warehouse, &run)).await? {
                return Ok(Some(run));
            }
        }
    }
    Ok(None)
}

/// Notes that `run` was taken back, and that the rows of the `lost` runs have gone with it. `run` may be an undo itself.
pub(super) async fn record_undo(warehouse: &Warehouse, run: &str, lost: &[&str]) -> Result<()> {
    let store = store(warehouse)?;
    if store.list(None).try_next().await?.is_none() {
        return Ok(());
    }
    if let Some(restored) = run.strip_prefix(UNDO) {
        let files: Vec<ObjectMeta> = store.list(Some(&Path::from(UNDONE))).try_collect().await?;
        for file in files {
            if store.get(&file.location).await?.bytes().await? == restored.as_bytes() {
                store.delete(&file.location).await?;
            }
        }
    }
    for gone in lost.iter().chain([&run]) {
        store.put(&undone_path(gone), run.to_owned().into()).await?;
    }
    Ok(())
}

/// A program may drop and make some of its tables in each run, so one that is left is enough.
async fn has_rows(warehouse: &Warehouse, run: &CompletedRun) -> Result<bool> {
    for written in &run.tables {
        let Some(table) = written.open(warehouse).await? else { continue };
        let has_rows = match &written.id {
            Some(id) => table.id() == id,
            None => has_commit(&table, &run.run).await?,
        };
        if has_rows {
            return Ok(true);
        }
    }
    Ok(run.tables.is_empty())
}

async fn has_commit(table: &Snapshot, run: &str) -> Result<bool> {
    for version in (0..=table.version()).rev().take(MAX_COMMITS) {
        match history(table, version).await {
            Ok(commit) if commit.program.as_ref().is_some_and(|label| label.run == run) => return Ok(true),
            Err(error) if error.class() == ErrorClass::NotFound => break,
            // The entry of another writer may not begin with its history.
            Err(error) if error.class() != ErrorClass::Internal => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(false)
}

/// `None` when it is damaged.
async fn read(store: &dyn ObjectStore, path: &Path) -> Result<Option<Entry>> {
    let Some(found) = if_there(store.get(path).await)? else { return Ok(Some(Entry::default())) };
    Ok(serde_json::from_slice(&found.bytes().await?).ok())
}

fn store(warehouse: &Warehouse) -> Result<Arc<dyn ObjectStore>> {
    let folder = warehouse.tables.at(FOLDER).ok_or_else(|| EngineError::internal("the warehouse has no folder"))?;
    warehouse.tables.stores.production().rooted(&folder)
}

fn folder(job: &str, parameter: &str, value: &str) -> Path {
    Path::from(hash(&json!([job, parameter, value])))
}

fn undone_path(run: &str) -> Path {
    Path::from(UNDONE).join(hash(&json!(run)))
}

fn hash(value: &serde_json::Value) -> String {
    Sha256::digest(value.to_string()).iter().take(16).map(|byte| format!("{byte:02x}")).collect()
}
