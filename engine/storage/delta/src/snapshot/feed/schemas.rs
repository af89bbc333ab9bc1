//! The schemas that a table has had since one of its versions. Edge: reads the log.

use futures::TryStreamExt;
use lake_engine_base::Result;

use super::range::cleaned_up;
use super::{columns, property};
use crate::schema::columns::{Columns, Mapping};
use crate::schema::definition::MAPPING_MODE;
use crate::snapshot::entries::entries;
use crate::snapshot::table::Snapshot;
use crate::snapshot::versions::opened;

/// The schema of version `first`, and that of each later commit with metadata, in their order.
///
/// # Errors
/// `not-found` when entries were cleaned up; else the store's class.
pub async fn schemas_since(newest: &Snapshot, first: i64) -> Result<Vec<Columns>> {
    if first == newest.version() {
        return Ok(vec![newest.columns().clone()]);
    }
    let mut schemas = vec![opened(newest, first).await?.columns().clone()];
    let mut entries = entries(newest, first + 1..=newest.version());
    while let Some((_, entry)) = entries.try_next().await? {
        if let Some(metadata) = &entry.ok_or_else(|| cleaned_up(newest, first))?.metadata {
            let mapping = Mapping::parse(property(metadata, MAPPING_MODE), newest.location().as_str())?;
            schemas.push(Columns::new(&columns(newest, metadata)?.logical, &[], mapping)?);
        }
    }
    Ok(schemas)
}
