//! The branches of a warehouse: making, listing and dropping them (docs/design/commit-protocol.md#branches). Edge.
//!
//! Rooms: `diff` (what a branch has that production has not) with `definition`, `publish` (its commits become production's),
//! `names` (tables that a publication would take from production), `remove` (what goes with it),
//! `reproduce` (a branch that begins where an earlier run began).

mod definition;
mod diff;
mod names;
mod publish;
mod remove;
mod reproduce;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::snapshot::branching;
use lake_engine_stores::branch::{Base, Branch, Seal};
use lake_job::BranchName;
use lake_proto::Fault;
use lake_proto::visible::aligned;
use serde::Serialize;
use url::Url;

pub use self::diff::{BranchDiff, BranchDiffOptions, NamedDiff, TableState, diff};
pub use self::publish::{PublishedBranch, WrittenTable, check_publication, drop_published, publish, publish_commits};
pub use self::remove::drop_branch;
pub use self::reproduce::{EarlierRun, RunSettings, find_run, fork_at_run};
use super::Warehouse;
use super::figures::{known, time};
use crate::catalog::{self, NameChanges};

/// The branches of a warehouse, in the order of their names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Branches {
    pub branches: Vec<ListedBranch>,
}

/// One of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ListedBranch {
    pub name: BranchName,
    /// In milliseconds since the epoch.
    pub created_at_ms: i64,
    /// The time at which it begins; null for one that follows production.
    pub as_of_ms: Option<i64>,
    /// How many tables it has written.
    pub tables: usize,
    pub state: BranchState,
}

/// Only an open branch takes commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum BranchState {
    Open,
    Publishing,
    Dropping,
}

impl fmt::Display for BranchState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Makes a branch. With `as_of_ms` it shows all tables as they were then.
///
/// # Errors
/// `invalid-job` (code `usage`) for a time that has not passed; as [`Branch::create`].
pub async fn create(warehouse: &Warehouse, name: &BranchName, as_of_ms: Option<i64>) -> Result<ListedBranch, Fault> {
    if let Some(future) = as_of_ms.filter(|at_ms| *at_ms > chrono::Utc::now().timestamp_millis()) {
        let message = format!("a branch cannot begin at {}: expected a time that has passed", time(future));
        return Err(EngineError::invalid("usage", message).into());
    }
    let (tables, base) = (&warehouse.tables, as_of_ms.map(|timestamp_ms| Base { timestamp_ms, ..Base::default() }));
    Ok(listed(&*Branch::create(&tables.stores, tables.root(), name, base).await?).await?)
}

/// All branches.
///
/// # Errors
/// The store's class.
pub async fn list(warehouse: &Warehouse) -> Result<Branches, Fault> {
    let mut branches = Vec::new();
    for branch in Branch::all(&warehouse.tables.stores, warehouse.tables.root()).await? {
        branches.push(listed(&branch).await?);
    }
    Ok(Branches { branches })
}

async fn listed(branch: &Branch) -> Result<ListedBranch> {
    let state = match branch.seal().await? {
        None => BranchState::Open,
        Some(Seal::Publishing) => BranchState::Publishing,
        Some(Seal::Dropping { .. }) => BranchState::Dropping,
    };
    let (record, tables) = (branch.record(), branch.tables().await?.len());
    let as_of_ms = record.base.as_ref().map(|base| base.timestamp_ms);
    Ok(ListedBranch { name: record.name.clone(), created_at_ms: record.created_at_ms, as_of_ms, tables, state })
}

async fn open(warehouse: &Warehouse, name: &BranchName) -> Result<Arc<Branch>> {
    Branch::open(&warehouse.tables.stores, warehouse.tables.root(), name).await
}

/// The tables that a branch has written and not dropped since. `warehouse` is as the branch has it.
///
/// # Errors
/// `conflict` (code `branch-conflict`) when production has dropped one of them.
async fn written_tables(warehouse: &Warehouse, branch: &Branch, changes: &NameChanges) -> Result<Vec<Url>> {
    let (objects, tables) = (catalog::follow(&warehouse.tables).await?, &warehouse.tables);
    let unnamed = |places: &mut dyn Iterator<Item = &String>| -> BTreeSet<Url> {
        places
            .filter(|place| place.contains("://") || !objects.leads_to(place))
            .filter_map(|place| tables.at_place(place))
            .collect()
    };
    let (by_branch, by_either) = (unnamed(&mut changes.dropped.iter()), unnamed(&mut objects.dropped.keys()));
    let written = Vec::from_iter(branch.tables().await?.difference(&by_branch).cloned());
    match written.iter().find(|location| by_either.contains(location)) {
        Some(location) => Err(branching::removed(branch, location)),
        None => Ok(written),
    }
}

/// What people call the table at `location`, of these by their names.
fn label(names: &BTreeMap<String, Url>, location: &Url) -> String {
    names.iter().find(|(_, known)| *known == location).map_or_else(|| location.to_string(), |(name, _)| name.clone())
}

impl fmt::Display for Branches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.branches.is_empty() {
            return writeln!(f, "there is no branch: --branch NAME makes one");
        }
        let row = |branch: &ListedBranch| {
            let (name, state, as_of) =
                (branch.name.to_string(), branch.state.to_string(), known(branch.as_of_ms, time));
            [name, state, time(branch.created_at_ms), as_of, branch.tables.to_string()]
        };
        let mut rows = vec![["BRANCH", "STATE", "CREATED", "AS OF", "TABLES"].map(str::to_owned)];
        rows.extend(self.branches.iter().map(row));
        f.write_str(&aligned(&rows))
    }
}

impl fmt::Display for ListedBranch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.as_of_ms {
            Some(at_ms) => writeln!(f, "branch {} begins at {}", self.name, time(at_ms)),
            None => writeln!(f, "branch {} follows production", self.name),
        }
    }
}
