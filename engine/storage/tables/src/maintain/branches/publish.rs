//! Publishes a branch: its commits and its changes of names become production's at once, and it is dropped. Edge.

use std::fmt;
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::transaction::commit::MayWrite;
use lake_engine_delta::transaction::publication::{Publication, has_reached_production, is_published, stage_branch};
use lake_engine_stores::branch::{Branch, Seal};
use lake_job::BranchName;
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, Fault, point};
use serde::Serialize;
use url::Url;

use super::names::check_no_table_is_lost;
use super::remove::{remove, remove_own_files};
use super::{label, written_tables};
use crate::maintain::Warehouse;
use crate::maintain::vacuum::deferred;
use crate::{catalog, pending_commits};

/// What the publication of a branch has changed, or would.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PublishedBranch {
    pub branch: BranchName,
    /// Whether nothing was written.
    pub dry_run: bool,
    /// By their names, or else by their roots.
    pub tables: Vec<String>,
    /// Views, names and comments.
    pub objects: Vec<String>,
    /// The same tables.
    #[serde(skip)]
    pub written: Vec<WrittenTable>,
}

/// A table that a branch has written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrittenTable {
    /// Or else its root.
    pub name: String,
    pub location: Url,
    /// Its last version of this publication; `None` in a dry run, and when another publisher has made it.
    pub version: Option<i64>,
}

/// Publishes a branch, and drops it. No row is read or written. A repeat after a failure publishes nothing twice.
///
/// # Errors
/// `not-found` (code `branch`) when there is none, and (code `files-gone`) when its files were removed; `conflict` (code
/// `branch-conflict`) with all that production has changed in a way that the branch cannot follow; as [`Publication::publish`].
pub async fn publish(warehouse: &Warehouse, name: &BranchName) -> Result<PublishedBranch, Fault> {
    let branch = super::open(warehouse, name).await?;
    let published = Box::pin(publish_commits(warehouse, &branch, &|| Ok(()))).await?;
    Box::pin(drop_published(warehouse, &branch)).await?;
    Ok(published)
}

/// As [`publish`], as long as it may write. The branch stays, sealed, so that a repeat finds out that it is published.
///
/// # Errors
/// As there.
pub async fn publish_commits(
    warehouse: &Warehouse,
    branch: &Arc<Branch>,
    may_write: MayWrite<'_>,
) -> Result<PublishedBranch> {
    let was_open = branch.seal().await?.is_none();
    if was_open {
        Box::pin(finish_notes(branch)).await?;
    }
    if branch.try_seal(Seal::Publishing).await? != Seal::Publishing {
        branch.check_readable().await?;
    }
    let published = match Box::pin(publish_sealed(warehouse, branch, may_write)).await {
        Ok(published) => published,
        // Production may have the commits, so the branch must not get further ones.
        Err(error) if may_have_published(&error) => return Err(error),
        // Another publisher was faster.
        Err(_) if Box::pin(has_reached_production(branch)).await? => {
            Box::pin(publish_sealed(warehouse, branch, may_write)).await?
        }
        // Another publisher may have the right that this one lacks.
        Err(error) if !was_open && error.class() == ErrorClass::Denied => return Err(error),
        Err(error) => {
            branch.unseal().await?;
            return Err(refusal(error));
        }
    };
    point::reached("branch-after-publish");
    Ok(published)
}

/// Drops a branch after [`publish_commits`], and then does the clean-ups that its run has asked for.
///
/// # Errors
/// The store's class.
pub async fn drop_published(warehouse: &Warehouse, branch: &Branch) -> Result<()> {
    let vacuums = if branch.record().run.is_some() { deferred::read(branch).await? } else { Vec::new() };
    branch.force_seal(Seal::Dropping { may_be_published: true }).await?;
    remove(warehouse, branch).await?;
    for (location, options) in vacuums {
        if let Err(error) = Box::pin(deferred::clean_at(warehouse, &location, options)).await {
            tracing::warn!(table = %location, "the run is published, but its VACUUM has failed: {error}");
        }
    }
    Ok(())
}

/// What [`publish`] would do. Nothing is written.
///
/// # Errors
/// As there.
pub async fn check_publication(warehouse: &Warehouse, name: &BranchName) -> Result<PublishedBranch, Fault> {
    let branch = super::open(warehouse, name).await?;
    Ok(Box::pin(check(warehouse, &branch)).await.map_err(refusal)?.0)
}

/// What is to be published; `None` in the place of a publication that production has already.
async fn check(warehouse: &Warehouse, branch: &Arc<Branch>) -> Result<(PublishedBranch, Option<Publication>)> {
    let (on_branch, staging) = (warehouse.on(branch), warehouse.tables.stores.production().staging());
    let changes = catalog::changes_of(branch).await?;
    let (written, names) = (written_tables(&on_branch, branch, &changes).await?, on_branch.tables().await?);
    let mut tables: Vec<String> = written.iter().map(|location| label(&names, location)).collect();
    tables.sort();
    let objects = changes.labels.clone();
    let table =
        |location: &Url| WrittenTable { name: label(&names, location), location: location.clone(), version: None };
    let (name, parts) = (branch.record().name.clone(), written.iter().map(table).collect());
    let summary = PublishedBranch { branch: name, dry_run: true, tables, objects, written: parts };
    Box::pin(stage_branch(branch, &written, &staging)).await?;
    if Box::pin(is_published(branch, &staging)).await? {
        return Ok((summary, None));
    }
    Box::pin(catalog::merge(branch, warehouse.tables.through(staging.clone()))).await?;
    Box::pin(check_no_table_is_lost(warehouse, branch, &changes, &names)).await?;
    let with_names = |mut error: EngineError| {
        for (name, location) in &names {
            error.0.message = error.0.message.replace(&format!("'{location}'"), name);
        }
        error
    };
    Ok((summary, Some(Box::pin(Publication::check(&staging)).await.map_err(with_names)?)))
}

async fn publish_sealed(
    warehouse: &Warehouse,
    branch: &Arc<Branch>,
    may_write: MayWrite<'_>,
) -> Result<PublishedBranch> {
    let (mut summary, publication) = Box::pin(check(warehouse, branch)).await?;
    if let Some(publication) = publication {
        // A branch that is being dropped has lost entries.
        branch.check_readable().await?;
        for table in Box::pin(publication.publish(may_write)).await? {
            if let Some(written) = summary.written.iter_mut().find(|written| written.location == *table.base.location())
            {
                written.version = Some(*table.versions.end());
            }
            Box::pin(table.checkpoint_if_due()).await;
        }
    }
    // Those that it has made and dropped again.
    for location in branch.tables().await? {
        if let Err(error) = Box::pin(remove_own_files(branch, &location)).await {
            tracing::warn!(table = %location, "files of a table that a branch has dropped stay: {error}");
        }
    }
    Ok(PublishedBranch { dry_run: false, ..summary })
}

/// Brings quarantines up to date on both sides: a table names only its last note.
async fn finish_notes(branch: &Arc<Branch>) -> Result<()> {
    let stores = branch.stores();
    for location in branch.tables().await? {
        for stores in [&stores, &stores.production()] {
            Box::pin(pending_commits::finish(stores, &location, "", &|| Ok(()))).await?;
        }
    }
    Ok(())
}

fn may_have_published(error: &EngineError) -> bool {
    matches!(error.class(), ErrorClass::Unavailable | ErrorClass::Internal)
        || matches!(error.kind(), ErrorCode::PublishIncomplete | ErrorCode::PublishPending)
}

fn refusal(error: EngineError) -> EngineError {
    if error.kind() != ErrorCode::DeltaConflict {
        return error;
    }
    let message = format!("nothing was published: {error}; repeat the work on a new branch, or in production");
    EngineError::new(ErrorClass::Conflict, "branch-conflict", message)
}

impl fmt::Display for PublishedBranch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let done = if self.dry_run { "can be published" } else { "is published, and dropped" };
        writeln!(f, "branch {} {done}", self.branch)?;
        self.tables.iter().chain(&self.objects).try_for_each(|name| writeln!(f, "  {}", one_line(name)))
    }
}
