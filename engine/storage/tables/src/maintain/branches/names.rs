//! Refuses a publication after which rows would have no name, although nobody who has seen them has dropped them. Edge.

use std::collections::{BTreeMap, BTreeSet};

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTable, written_since};
use lake_engine_stores::branch::Branch;
use lake_proto::ErrorClass;
use url::Url;

use super::label;
use crate::catalog::{self, NameChanges};
use crate::maintain::Warehouse;

/// `on_branch` has the tables of the branch by their names.
///
/// # Errors
/// `conflict` (code `delta-conflict`) with each such table; else the store's class.
pub(super) async fn check_no_table_is_lost(
    production: &Warehouse,
    branch: &Branch,
    changes: &NameChanges,
    on_branch: &BTreeMap<String, Url>,
) -> Result<()> {
    let (objects, tables) = (catalog::follow(&production.tables).await?, production.tables().await?);
    let dropped: BTreeSet<Url> = changes.dropped.iter().filter_map(|place| production.tables.at_place(place)).collect();
    let mut conflicts = Vec::new();
    for location in tables.values().filter(|location| dropped.contains(location)) {
        let Some(fork) = branch.fork(location).await? else { continue };
        let Some(table) = Box::pin(DeltaTable::open(&production.tables.stores, location)).await? else { continue };
        if fork.table_id.as_deref() != Some(table.id())
            || !Box::pin(written_since(&table, fork.first_version - 1, 1)).await?.is_empty()
        {
            conflicts.push(format!("the branch has dropped {}, and others have written it", label(&tables, location)));
        }
    }
    let (named, written) = (BTreeSet::from_iter(on_branch.values()), branch.tables().await?);
    for name in changes.moved.union(&changes.new_views) {
        let Some(location) = tables.get(&name.to_string()) else { continue };
        let is_behind_view =
            changes.new_views.contains(name) && !changes.moved.contains(name) && !written.contains(location);
        let is_unnamed = !named.contains(location) && !dropped.contains(location) && !objects.is_external(name);
        if is_behind_view || is_unnamed {
            conflicts.push(format!("others have made a table {name}, and the branch has used that name, too"));
        }
    }
    for location in &written {
        let name = production.tables.path_below_root(location).map(|path| catalog::named(&path.replace('/', ".")));
        let Some(name) = name.filter(|name| !changes.moved.contains(name) && !named.contains(location)) else {
            continue;
        };
        if tables.get(&name.to_string()).is_some_and(|theirs| theirs != location)
            && branch.fork(location).await?.is_some_and(|fork| fork.first_version == 0)
        {
            conflicts.push(format!("the branch has made a table {name}, and others have used that name, too"));
        }
    }
    for name in objects.views.keys().filter(|name| !changes.dropped_views.contains(*name)) {
        let is_made = |location: &Url| changes.moved.contains(name) || written.contains(location);
        if on_branch.get(&name.to_string()).is_some_and(is_made) && !tables.contains_key(&name.to_string()) {
            conflicts.push(format!("the branch has made a table {name}, and others a view"));
        }
    }
    if conflicts.is_empty() {
        Ok(())
    } else {
        Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, conflicts.join("; ")))
    }
}
