//! `lake table import`: the tables of a metastore get the same names in a warehouse. Neither the metastore nor a file changes. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_stores::parse_url;
use lake_job::TableName;
use lake_proto::quantity::counted;
use serde::Serialize;

use super::names::Entry;
use super::{CODE, Metastore};
use crate::catalog::file_storage::FileStorage;
use crate::catalog::objects::{CreateMode, Edit, View};
use crate::catalog::stored::Stored;
use crate::catalog::tables::Tables;
use crate::catalog::{User, runtime};

/// What became of each name.
#[derive(Debug, Default, Serialize)]
pub struct Imported {
    /// With their locations.
    pub entered: BTreeMap<String, String>,
    /// With the reasons.
    pub skipped: BTreeMap<String, String>,
    /// Nothing was written.
    pub dry_run: bool,
}

/// All in one commit, and as external tables, so that DROP TABLE leaves the files that Spark still uses. A repeat enters what is new.
///
/// # Errors
/// That of the metastore or the store.
pub async fn import_metastore(tables: Arc<Tables>, metastore: &Metastore, dry_run: bool) -> Result<Imported> {
    tables.stores.refuse_on_branch("an import from a metastore")?;
    tables.allow_all_locations();
    let stored = Stored::new(runtime()?, tables.clone());
    let (names, own) = (metastore.names(&tables).await?, stored.in_table().await?);
    let (mut imported, mut edits) = (Imported { dry_run, ..Imported::default() }, Vec::new());
    for (name, entry) in &names.tables {
        let edit = match entry {
            _ if names.is_in_warehouse(&own, name) => {
                Err(EngineError::invalid(CODE, "the warehouse has this name already"))
            }
            Entry::Unreadable(why) => Err(EngineError::invalid(CODE, format!("it {why}"))),
            Entry::Delta { url, .. } => of_delta(&tables, name, url).await,
            Entry::Files(storage, view) => Box::pin(of_files(&tables, metastore, name, storage, view)).await,
        };
        match edit {
            Ok(edit) => {
                imported.entered.insert(name.to_string(), entry.location().unwrap_or_default().to_owned());
                edits.push(edit);
            }
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => _ = imported.skipped.insert(name.to_string(), error.0.message),
        }
    }
    if !dry_run {
        Box::pin(stored.change_all(&edits)).await?;
    }
    Ok(imported)
}

async fn of_delta(tables: &Tables, name: &TableName, url: &str) -> Result<Edit> {
    let location = parse_url(url)?;
    if !DeltaTable::is_at(&tables.stores, &location).await? {
        return Err(EngineError::invalid(CODE, format!("there is no Delta table at '{url}'")));
    }
    let path = tables.path_below_root(&location).map(str::to_owned);
    Ok(Edit::RegisterTable { name: name.clone(), url: url.to_owned(), is_managed: false, path })
}

async fn of_files(
    tables: &Tables,
    metastore: &Metastore,
    name: &TableName,
    storage: &FileStorage,
    view: &View,
) -> Result<Edit> {
    metastore.check_all_listed(tables, storage, &view.columns).await?;
    let definition = FileStorage { is_managed: false, partitions_in: None, ..storage.clone() }.definition()?;
    Ok(Edit::CreateView {
        name: name.clone(),
        view: View { definition, ..view.clone() },
        mode: CreateMode::Create,
        owner: User::Administrator,
    })
}

impl fmt::Display for Imported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, location) in &self.entered {
            writeln!(f, "{name}  {location}")?;
        }
        for (name, why) in &self.skipped {
            writeln!(f, "{name}  skipped: {why}")?;
        }
        let verb = if self.dry_run { "would enter" } else { "entered" };
        writeln!(f, "{verb} {}, and skipped {}", counted(self.entered.len(), "table"), self.skipped.len())
    }
}
