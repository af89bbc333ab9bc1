//! Where tables are, by their names: [`resolved`] and [`placed`] put that into a job. `tables` has those of a warehouse by its
//! folders, which are the truth; `objects` what folders cannot say, such as views, and `stored` its way into a small table of
//! the warehouse and back, as `rows`. `overrides` are the changes of a branch to these. `grants` says who may do what, `rules` with which rows and columns, and `folder_rights` and `run_rights` what follows for runs.
//! `dependencies` keeps what rules name, and `quarantines` closes these with their tables. `dropped` removes what tables leave behind.
//! `outside` names tables by their paths, and `claims` keeps new tables out of folders with other files.
//! `file_storage` describes tables of plain files, and `metastore` adds the names of a Hive metastore.
//!
//! Never here: SQL, and what a statement does.

mod claims;
mod dependencies;
mod dropped;
mod file_storage;
mod folder_rights;
mod functions;
mod grants;
mod metastore;
mod mounts;
mod objects;
mod outside;
mod overrides;
mod quarantines;
mod relocation;
mod rows;
mod rules;
mod run_rights;
mod spark_folder;
mod stored;
mod tables;
#[cfg(test)]
mod tests;
pub mod view_options;

use std::sync::Arc;

use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use lake_engine_base::Result;
use lake_engine_stores::branch::Branch;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{Pipeline, Read, Table, TableName, location_under};
use lake_proto::ErrorClass;

pub use self::dropped::{remove_files, remove_table};
pub use self::file_storage::{FileStorage, ResolveOptions};
pub use self::functions::{FunctionEdit, SqlFunction, function_exists, no_function};
pub use self::grants::{Grant, Grantee, Grants, Groups, Right, Scope, User, denied, is_audit_table, quarantine_name};
pub use self::metastore::{Imported, Metastore, import_metastore};
pub use self::mounts::{resolve_mount, set_mounts};
pub use self::objects::{
    CreateMode, Edit, Objects, Place, SchemaOptions, View, folder_path, name_taken, schema_exists,
};
pub use self::outside::{Outside, table_url};
pub(crate) use self::overrides::NameChanges;
use self::overrides::Overrides;
pub use self::rules::{Expression, Policy, Restriction, RuleEdit, RuleKind, TableRules};
pub use self::spark_folder::check_spark_folder;
pub use self::stored::Stored;
pub use self::tables::{Found, Tables, named};

/// For what folders cannot say: some rows.
const MEMORY_BYTES: usize = 64 << 20;

/// Whether a view has this name in the warehouse of the job.
///
/// # Errors
/// As [`Stored::objects`].
pub async fn has_view(pipeline: &Pipeline, name: &TableName, stores: &Arc<Stores>) -> Result<bool> {
    Ok(stored(pipeline, stores)?.objects().await?.views.contains_key(name))
}

/// The job with the tables of its warehouse where they are by now: some were renamed or dropped, or have a `LOCATION`.
/// Nothing is written.
///
/// # Errors
/// As [`Stored::objects`].
pub async fn resolved(pipeline: Pipeline, stores: &Arc<Stores>) -> Result<Pipeline> {
    Box::pin(moved(pipeline, stores)).await.map(|(pipeline, _)| pipeline)
}

/// The same for a job that runs. A table that it writes, and whose name means none any more, gets a new place for good.
///
/// # Errors
/// As [`Stored::objects`] and [`Stored::change`].
pub async fn placed(pipeline: Pipeline, stores: &Arc<Stores>) -> Result<Pipeline> {
    let (placed, new) = Box::pin(moved(pipeline.clone(), stores)).await?;
    if new.is_empty() {
        return Ok(placed);
    }
    if let Some(Edit::Rule { table, .. }) = new.last().filter(|_| stores.branch().is_some()) {
        let message =
            format!("quarantine {table} would show what the rules of its table hide: run the job in production first");
        return Err(rules::invalid(message));
    }
    match Box::pin(stored(&placed, stores)?.change_all(&new)).await {
        Ok(()) => Ok(placed),
        // An earlier driver of the run may have placed them meanwhile.
        Err(error) => match Box::pin(moved(pipeline, stores)).await? {
            (placed, new) if new.is_empty() => Ok(placed),
            _ => Err(error),
        },
    }
}

/// The job with its tables where they are, and what makes the places of new ones known, and closes their quarantines.
async fn moved(pipeline: Pipeline, stores: &Arc<Stores>) -> Result<(Pipeline, Vec<Edit>)> {
    if !reads_names(&pipeline) {
        return Ok((pipeline, Vec::new()));
    }
    let objects = Box::pin(objects(&pipeline, stores)).await?;
    Ok(relocated(pipeline, &objects))
}

fn relocated(mut pipeline: Pipeline, objects: &Objects) -> (Pipeline, Vec<Edit>) {
    let (root, mut new) = (pipeline.warehouse_root.clone(), Vec::new());
    let closing = quarantines::job_edits(&pipeline, objects);
    for (name, place) in &objects.places {
        let is_elsewhere = pipeline.external_locations.contains_key(&name.to_string());
        let written = written(&mut pipeline.tables, name);
        // The job says itself where some are.
        if written.as_ref().map_or(is_elsewhere, |location| **location != location_under(&root, name)) {
            continue;
        }
        let location = match (place, &written) {
            (Place::At(path), _) => format!("{root}/{path}"),
            (Place::Located { url, .. }, _) => url.clone(),
            (Place::Gone, Some(_)) => {
                let path = tables::fresh_path(name);
                new.push(Edit::PlaceTable { name: name.clone(), path: path.clone() });
                format!("{root}/{path}")
            }
            // The folder of the name may have the files of another table.
            (Place::Gone, None) => format!("{root}/.lake/dropped/{}", objects::folder_path(name)),
        };
        if let Some(written) = written {
            written.clone_from(&location);
        }
        pipeline.external_locations.insert(name.to_string(), location);
    }
    new.extend(closing);
    (pipeline, new)
}

/// What the folders of the warehouse cannot say, as far as the job may read it: most have nothing, which one request shows.
async fn objects(pipeline: &Pipeline, stores: &Arc<Stores>) -> Result<Arc<Objects>> {
    // What is wrong with the root is said where the job uses it.
    let Ok(stored) = stored(pipeline, stores) else { return Ok(Arc::default()) };
    let found = match stored.is_there().await {
        Ok(true) => Box::pin(stored.objects()).await,
        Ok(false) => return Ok(Arc::default()),
        Err(error) => Err(error),
    };
    match found {
        // Then the job finds tables by their folders, as other programs do.
        Err(error) if error.class() == ErrorClass::Denied => {
            tracing::debug!("the job may not read the catalog of its warehouse: {error}");
            Ok(Arc::default())
        }
        found => {
            found.map_err(|error| error.within(format!("cannot read the warehouse '{}'", pipeline.warehouse_root)))
        }
    }
}

/// Where the job writes the table of this name, or the quarantine.
fn written<'a>(tables: &'a mut [Table], name: &TableName) -> Option<&'a mut String> {
    for table in tables {
        if table.name == *name {
            return Some(&mut table.location);
        }
        if let Some(quarantine) = table.quarantine.as_mut().filter(|quarantine| quarantine.name == *name) {
            return Some(&mut quarantine.location);
        }
    }
    None
}

fn stored(pipeline: &Pipeline, stores: &Arc<Stores>) -> Result<Stored> {
    let tables = Tables::below(stores.clone(), parse_url(&pipeline.warehouse_root)?);
    Ok(Stored::new(runtime()?, Arc::new(tables)))
}

/// For reading and writing some rows. It makes no folder before it needs one, which is never.
fn runtime() -> Result<Arc<RuntimeEnv>> {
    Ok(RuntimeEnvBuilder::new().with_memory_limit(MEMORY_BYTES, 1.0).build_arc()?)
}

/// Whether a table of the job is where its name says, or it reads one by its name.
fn reads_names(pipeline: &Pipeline) -> bool {
    let is_named = |name: &TableName| !pipeline.external_locations.contains_key(&name.to_string());
    let root = &pipeline.warehouse_root;
    pipeline.steps().any(|step| {
        step.location == location_under(root, &step.name)
            || step.reads.iter().any(|read| matches!(read, Read::External(name) if is_named(name)))
    })
}

/// Lets `tables` find those that were renamed.
///
/// # Errors
/// As [`Stored::objects`].
pub async fn follow(tables: &Arc<Tables>) -> Result<Arc<Objects>> {
    Stored::new(runtime()?, tables.clone()).objects().await
}

/// The views, names and comments that a branch has changed.
///
/// # Errors
/// The store's class.
pub(crate) async fn changes_of(branch: &Branch) -> Result<NameChanges> {
    Overrides::read(branch).await?.changes()
}

/// Commits these changes to the catalogue of `tables`.
///
/// # Errors
/// `conflict` (code `branch-conflict`) when production has changed the same objects; as [`Stored::change`].
pub(crate) async fn merge(branch: &Branch, tables: Tables) -> Result<()> {
    let (overrides, now_ms) = (Overrides::read(branch).await?, chrono::Utc::now().timestamp_millis());
    Box::pin(Stored::new(runtime()?, Arc::new(tables)).replace(&|objects| overrides.merge(objects, now_ms))).await
}
