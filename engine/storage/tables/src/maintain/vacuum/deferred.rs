//! A clean-up that a run asks for on its branch, and that follows its publication. Edge.

use std::sync::Arc;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_stores::branch::Branch;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};
use url::Url;

use super::needed::Others;
use super::{VacuumOptions, Vacuumed, clean};
use crate::maintain::Warehouse;

const FOLDER: &str = "vacuum";

/// Refuses now what would be refused then, by a dry run in production. A table that only the branch has passes.
pub(super) async fn defer(
    warehouse: &Warehouse,
    branch: &Arc<Branch>,
    name: &str,
    options: VacuumOptions,
) -> Result<Vacuumed> {
    let location = warehouse.open(name).await?.location().clone();
    let production = Warehouse::over(Arc::new(warehouse.tables.through(warehouse.tables.stores.production())));
    let trial = Box::pin(clean_at(&production, &location, VacuumOptions { dry_run: true, ..options })).await?;
    if options.dry_run {
        return Ok(trial);
    }
    let body = serde_json::to_vec(&(&location, options)).map_err(|error| EngineError::internal(error.to_string()))?;
    branch.documents()?.put(&Path::from(FOLDER).join(format!("{}.json", uuid::Uuid::new_v4())), body.into()).await?;
    Ok(Vacuumed { location: trial.location, readable_since: trial.readable_since, ..Vacuumed::default() })
}

/// Those of a branch.
pub(in crate::maintain) async fn read(branch: &Branch) -> Result<Vec<(Url, VacuumOptions)>> {
    let (documents, mut deferred) = (branch.documents()?, Vec::new());
    let files: Vec<ObjectMeta> = documents.list(Some(&Path::from(FOLDER))).try_collect().await?;
    for file in files {
        let bytes = documents.get(&file.location).await?.bytes().await?;
        deferred.push(serde_json::from_slice(&bytes).map_err(|error| EngineError::internal(error.to_string()))?);
    }
    Ok(deferred)
}

/// Cleans the table at `location` up, if there is one.
pub(in crate::maintain) async fn clean_at(
    warehouse: &Warehouse,
    location: &Url,
    options: VacuumOptions,
) -> Result<Vacuumed> {
    let Some(table) = Box::pin(DeltaTable::open(&warehouse.tables.stores, location)).await? else {
        return Ok(Vacuumed { location: location.to_string(), dry_run: options.dry_run, ..Vacuumed::default() });
    };
    let others = Others::of(&table, warehouse).await?;
    Box::pin(clean(&table, &others, options)).await
}
