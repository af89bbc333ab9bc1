//! The names of a Hive metastore, beside those of the warehouse. Edge.
//!
//! They are laid over the warehouse's own catalogue, so statements need not know where a name is from. A name of the warehouse hides
//! the same one of the metastore. Edits about the metastore's names, and new tables in its databases, go there. A branch keeps
//! them to itself.
//!
//! Rooms: `names`, `plan`, `translate`, `types` (pure); `changes`, `partitions`, `import` (edge).

mod changes;
mod import;
mod names;
mod partitions;
mod plan;
mod translate;
mod types;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_metastore::{Client, parse_uris};
use lake_engine_stores::branch::Branch;
use lake_job::TableName;
use lake_proto::ErrorClass;
use tokio::sync::Mutex;

pub use self::import::{Imported, import_metastore};
use self::names::{Entry, Names};
pub(super) use self::plan::Plan;
use super::file_storage::ResolveOptions;
use super::objects::{Edit, Objects};
use super::tables::Tables;

const CODE: &str = "metastore";
/// The names are read again when they are so many times older than reading them took. That bounds the share of the time spent on it.
const MAX_AGE_FACTOR: u32 = 20;
const MAX_AGE: Duration = Duration::from_secs(60);

/// One metastore, and what was last read of it.
pub struct Metastore {
    addresses: Vec<String>,
    user: String,
    /// With the settings of the program. Without it, only tables of Delta and Parquet are read.
    resolve_options: Option<(ResolveOptions, BTreeMap<String, String>)>,
    /// With the instant at which they expire.
    cache: Mutex<Option<(Arc<Names>, Instant)>>,
}

impl Metastore {
    /// Nothing is connected yet. `uris` is the value of `hive.metastore.uris`. The user of the process owns new tables.
    ///
    /// # Errors
    /// `invalid-job` (code `metastore`) for addresses that are not valid.
    pub fn new(uris: &str, resolve_options: Option<(ResolveOptions, BTreeMap<String, String>)>) -> Result<Self> {
        let user = ["HADOOP_USER_NAME", "USER"]
            .iter()
            .find_map(|name| std::env::var(name).ok())
            .unwrap_or_else(|| "lake".to_owned());
        Ok(Self { addresses: parse_uris(uris)?, user, resolve_options, cache: Mutex::default() })
    }

    /// Has the names read anew at their next use.
    pub async fn forget(&self) {
        *self.cache.lock().await = None;
    }

    /// Those that no folder of the warehouse hides.
    pub(super) async fn names(&self, tables: &Tables) -> Result<Arc<Names>> {
        // Others wait for this reading rather than begin their own.
        let mut cache = self.cache.lock().await;
        if let Some((names, _)) = cache.as_ref().filter(|(_, expiry)| Instant::now() < *expiry) {
            return Ok(names.clone());
        }
        let begun = Instant::now();
        let names = Arc::new(self.read(tables).await?);
        *cache = Some((names.clone(), Instant::now() + (begun.elapsed() * MAX_AGE_FACTOR).min(MAX_AGE)));
        Ok(names)
    }

    /// Refuses a name that the metastore has for something that is not read here, which must not count as free.
    pub(super) async fn check_readable(&self, objects: &Objects, name: &TableName) -> Result<()> {
        let cache = self.cache.lock().await;
        match cache.as_ref().and_then(|(names, _)| names.entry(objects, name)) {
            Some(Entry::Unreadable(why)) => Err(EngineError::invalid(CODE, format!("{name} of the metastore {why}"))),
            _ => Ok(()),
        }
    }

    /// The edit that keeps a branch from being published, if these edits are about names of the metastore. They would be published
    /// in the warehouse alone, where Spark does not find them.
    pub(super) async fn branch_mark(
        &self,
        tables: &Tables,
        branch: &Branch,
        own: &Objects,
        edits: &[Edit],
    ) -> Result<Option<Edit>> {
        let names = self.names(tables).await?;
        if !edits.iter().any(|edit| plan::is_for_metastore(&names, own, edit)) {
            return Ok(None);
        }
        if branch.record().run.is_some() {
            let message = "a run that publishes its tables together cannot change names of the metastore: create, drop and rename \
                           tables in a run of their own";
            return Err(EngineError::invalid(CODE, message));
        }
        Ok(Some(Edit::CommentOnTable { name: mark_name(), comment: Some(String::new()) }))
    }

    /// Makes the metastore's part of the edits, one call after the other.
    pub(super) async fn enter(&self, tables: &Tables, own: &Objects, edits: &[Edit]) -> Result<Plan> {
        let names = self.names(tables).await?;
        let plan = Plan::new(names, own, edits, tables.root())?;
        if !plan.changes.is_empty() {
            let applied = async { changes::apply(&mut self.connect().await?, tables, &plan.changes).await }.await;
            self.forget().await;
            applied?;
        }
        Ok(plan)
    }

    async fn connect(&self) -> Result<Client> {
        Client::connect(&self.addresses, &self.user).await
    }

    async fn read(&self, tables: &Tables) -> Result<Names> {
        let (mut client, mut names) = (self.connect().await?, Names::default());
        for database in client.databases().await? {
            let found = client.all_tables(&database.name).await?;
            let schema = translate::schema_name(&database.name);
            let Some(folder) = (if schema.is_empty() { Some(tables.root().clone()) } else { tables.at(&schema) })
            else {
                continue;
            };
            let folders =
                BTreeSet::from_iter(if found.is_empty() { Vec::new() } else { tables.folders(&folder).await? });
            for table in found {
                let name = TableName { schema: schema.clone(), table: table.name.clone() };
                let entry = translate::entry(&name, &table, self.resolve_options.as_ref());
                if let Some(own) = tables
                    .folder(&name)
                    .filter(|own| folders.contains(&name.table) && entry.location() != Some(own.as_str()))
                    && DeltaTable::is_at(&tables.stores.production(), &own).await?
                {
                    names.in_folders.insert(name.clone());
                }
                names.tables.insert(name, entry);
            }
            names.databases.insert(schema, database);
        }
        Ok(names)
    }
}

/// Refuses to publish a catalogue that has the mark of [`Metastore::branch_mark`].
pub(super) fn check_publishable(objects: &Objects) -> Result<()> {
    if !objects.comments.contains_key(&mark_name()) {
        return Ok(());
    }
    let message = "the branch has created, dropped or renamed names of a Hive metastore, which a branch never changes: repeat its \
                   work in production";
    Err(EngineError::new(ErrorClass::Conflict, "branch-conflict", message))
}

/// No table can have it.
fn mark_name() -> TableName {
    TableName { schema: ".lake".to_owned(), table: "metastore".to_owned() }
}
