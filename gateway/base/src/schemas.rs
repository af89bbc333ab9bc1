//! The schemas of a warehouse, as every protocol lists them. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_warehouse::Warehouse;

use crate::apart;
use crate::held::Held;

/// Where tables without a schema are.
pub const PUBLIC: &str = "public";

/// The schemas of a warehouse. The last one is that of tables without a schema.
///
/// # Errors
/// As [`Warehouse::schemas`].
pub async fn schemas(warehouse: &Held<Arc<Warehouse>>) -> Result<Vec<String>> {
    let warehouse = warehouse.clone();
    let found = apart::apart(move || async move { warehouse.schemas().await }).await?;
    let named = found.iter().filter(|name| !name.is_empty() && *name != PUBLIC).cloned();
    Ok(named.chain([PUBLIC.to_owned()]).collect())
}
