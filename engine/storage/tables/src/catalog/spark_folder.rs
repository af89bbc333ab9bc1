//! Tables that Spark has left in a warehouse. It keeps `gold.sales` in `gold.db/sales`, where no name of ours leads. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_job::TableName;
use lake_proto::ErrorClass;
use object_store::path::Path;

use super::objects::Objects;
use super::tables::Tables;

/// Refuses to make a table that would hide Spark's table of that name.
///
/// # Errors
/// `conflict` (code `table-exists`); else the store's class.
pub async fn check_spark_folder(
    stores: &Arc<Stores>,
    tables: &Tables,
    objects: &Objects,
    name: &TableName,
) -> Result<()> {
    if name.schema.is_empty() || objects.places.contains_key(name) || tables.path(objects, name).is_none() {
        return Ok(());
    }
    let Some(folder) = tables.at(&format!("{}.db/{}", name.schema, name.table)) else { return Ok(()) };
    let log = async {
        Ok::<_, EngineError>(stores.rooted(&folder)?.list_with_delimiter(Some(&Path::from("_delta_log"))).await?)
    };
    match log.await {
        Ok(log) if log.objects.is_empty() => Ok(()),
        // Keys that are limited to the folder of the schema must still make its tables.
        Err(error) if error.0.class == ErrorClass::Denied => Ok(()),
        Err(error) => Err(error),
        Ok(_) => {
            let message = format!(
                "a new table {name} would hide the one that Spark has written: take that over with CREATE TABLE {name} USING delta \
                 LOCATION '{folder}', or choose another name"
            );
            Err(EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message))
        }
    }
}
