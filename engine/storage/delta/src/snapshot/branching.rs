//! What commits and readers do besides on a branch, and what the branches of a table need of it
//! (docs/design/commit-protocol.md#branches). Edge.

use std::sync::Arc;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::branch::{Branch, Fork, forks_at};
use lake_proto::ErrorClass;
use object_store::path::Path;
use url::Url;

use super::table::{Snapshot, normal};
use crate::log::listing::{Kind, kind_of};

/// How a writer has found the log of a table. In production, and while commits are staged, its methods do nothing.
#[derive(Default)]
pub(crate) struct BranchWrite {
    /// With the table's root.
    branch: Option<(Arc<Branch>, Url)>,
    first_version: Option<i64>,
}

impl BranchWrite {
    /// To be called before the writer makes sure that its snapshot is still that of the log.
    pub(crate) async fn begin(stores: &Stores, location: &Url) -> Result<Self> {
        let Some(branch) = stores.branch().filter(|_| stores.staged().is_none()) else { return Ok(Self::default()) };
        let first_version = branch.first_version(location).await?;
        Ok(Self { branch: Some((branch.clone(), normal(location))), first_version })
    }

    /// To be called before each write of an entry. The first one forks the table.
    pub(crate) async fn before_put(&mut self, version: i64, table_id: Option<&str>) -> Result<()> {
        let Some((branch, location)) = &self.branch else { return Ok(()) };
        branch.check_writable().await?;
        let expected = *self.first_version.get_or_insert(version);
        if branch.ensure_fork(location, expected, table_id).await? == expected {
            return Ok(());
        }
        let message = format!("another writer of the branch has forked table '{location}' meanwhile; run it again");
        Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message))
    }
}

/// To be called before version 0 of a table is written.
pub(crate) async fn fork_new(stores: &Stores, location: &Url) -> Result<()> {
    let mut write = BranchWrite::begin(stores, location).await?;
    // A table that has versions before its fork is there, which the write of the entry finds out.
    if write.first_version.is_some_and(|first| first > 0) { Ok(()) } else { write.before_put(0, None).await }
}

/// To be called after an entry was written, and before that is reported: see [`Branch::check_writable`].
pub(crate) async fn confirm(stores: &Stores) -> Result<()> {
    match stores.branch().filter(|_| stores.staged().is_none()) {
        Some(branch) => branch.check_writable().await,
        None => Ok(()),
    }
}

/// Refuses a table of a branch that was dropped, and one whose entries before the fork are those of another table by now.
pub(crate) async fn check_opened(stores: &Stores, location: &Url, table: Option<&Snapshot>) -> Result<()> {
    let Some(branch) = stores.branch() else { return Ok(()) };
    branch.check_readable().await?;
    let forked_id = branch.fork(location).await?.and_then(|fork| fork.table_id);
    if forked_id.is_none_or(|id| table.is_some_and(|table| table.id() == id)) {
        return Ok(());
    }
    Err(removed(branch, location))
}

/// The error for a table that a branch has written, and of which production has removed the folder or the log.
pub fn removed(branch: &Branch, location: &Url) -> EngineError {
    let name = &branch.record().name;
    let message =
        format!("table '{location}' was removed or made anew since branch '{name}' wrote it: drop the branch");
    EngineError::new(ErrorClass::Conflict, "branch-conflict", message)
}

/// The forks of a table of production.
///
/// # Errors
/// The store's class.
pub async fn forks(table: &Snapshot) -> Result<Vec<Fork>> {
    forks_at(table.stores(), table.location()).await
}

/// The paths of the entries of a fork, below its table's root.
///
/// # Errors
/// The store's class.
pub async fn entry_paths(stores: &Stores, location: &Url, fork: &Fork) -> Result<Vec<Path>> {
    let files = stores.rooted(location)?.list(Some(&fork.log_folder()));
    let mut paths: Vec<Path> = files.map_ok(|file| file.location).try_collect().await?;
    let in_log = |path: &Path| Path::from("_delta_log").join(path.filename().unwrap_or_default());
    paths.retain(|path| matches!(kind_of(&in_log(path)), Some((_, Kind::Entry))));
    Ok(paths)
}
