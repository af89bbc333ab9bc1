//! Drops a branch. Edge.
//!
//! Its data files stay for the clean-up of their tables. A table that only the branch has gets no clean-up, so its files go here.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_delta::log::file_objects::objects;
use lake_engine_delta::log::mentions::{self, Mention};
use lake_engine_delta::snapshot::branching;
use lake_engine_delta::{DeltaTable, remove_objects};
use lake_engine_stores::Stores;
use lake_engine_stores::branch::{Branch, Seal, forks_at};
use lake_job::BranchName;
use lake_proto::Fault;
use url::Url;

use crate::maintain::Warehouse;

/// Drops a branch with all that it has committed. A repeat goes on where it was cut off.
///
/// # Errors
/// `not-found` (code `branch`) when there is none; else the store's class.
pub async fn drop_branch(warehouse: &Warehouse, name: &BranchName) -> Result<(), Fault> {
    let branch = super::open(warehouse, name).await?;
    let unpublished = Seal::Dropping { may_be_published: false };
    if branch.try_seal(unpublished).await? == unpublished {
        for location in branch.tables().await? {
            Box::pin(remove_own_files(&branch, &location)).await?;
        }
    } else {
        // A publisher may be about to make such a table.
        branch.force_seal(Seal::Dropping { may_be_published: true }).await?;
    }
    Ok(remove(warehouse, &branch).await?)
}

/// Removes a branch that is sealed for it.
pub(super) async fn remove(warehouse: &Warehouse, branch: &Branch) -> Result<()> {
    let tables = branch.tables().await?;
    branch.remove().await?;
    let own = warehouse.tables.at(&format!(".lake/branches/{}", branch.record().id));
    let folder = |url: &Url| url.to_file_path().ok().filter(|_| url.scheme() == "file");
    let (id, root) = (branch.record().id.to_string(), folder(warehouse.tables.root()));
    let (own, tables): (_, Vec<_>) = (own.as_ref().and_then(folder), tables.iter().filter_map(folder).collect());
    // An empty folder would count as a schema. Nothing else depends on this.
    let _ = tokio::task::spawn_blocking(move || {
        own.iter().for_each(|own| prune(own));
        for table in tables {
            prune(&table.join("_lake/branches").join(&id));
            if !table.join("_delta_log").exists() {
                prune(&table);
                let schema = table.parent().filter(|schema| schema.parent() == root.as_deref());
                let _ = schema.map(std::fs::remove_dir);
            }
        }
    })
    .await;
    Ok(())
}

/// Removes the data files of a table that production does not have.
pub(super) async fn remove_own_files(branch: &Arc<Branch>, location: &Url) -> Result<()> {
    let stores = branch.stores().production();
    let Some(fork) = branch.fork(location).await?.filter(|fork| fork.first_version == 0) else { return Ok(()) };
    // Another branch may have files of the same names, from a deep clone of the same table.
    if DeltaTable::is_at(&stores, location).await? || forks_at(&stores, location).await?.len() > 1 {
        return Ok(());
    }
    let (root, folder, mut paths) = (stores.rooted(location)?, Stores::path(location)?, Vec::new());
    for entry in branching::entry_paths(&stores, location, &fork).await? {
        let take = |mention: Mention| {
            // A shallow clone names the files of another table.
            for file in mention.add.iter().chain(&mention.cdc).filter(|file| !file.path.contains(":/")) {
                let found = objects(location, &file.path, file.deletion_vector.as_ref())?;
                paths.extend(found.into_iter().map(|(_, path)| path).filter(|path| path.prefix_matches(&folder)));
            }
            Ok(())
        };
        Box::pin(mentions::each_at(&*root, &entry, take)).await?;
    }
    remove_objects(&*stores.store(location)?, paths).await.map(drop)
}

/// Removes a folder unless there is a file somewhere below it, and the empty folders below it.
fn prune(folder: &std::path::Path) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            prune(&entry.path());
        }
    }
    let _ = std::fs::remove_dir(folder);
}
