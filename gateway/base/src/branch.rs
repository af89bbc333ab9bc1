//! The branch that a client asks for. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_warehouse::{User, Warehouse};
use lake_job::BranchName;
use tonic::metadata::MetadataMap;

use crate::apart::apart;
use crate::held::Held;

/// The header by which a call of Flight SQL or Spark Connect names its branch.
const HEADER: &str = "lake-branch";

/// The branch in the headers of a call; `None` for production.
///
/// # Errors
/// As [`parse`].
pub fn from_headers(metadata: &MetadataMap) -> Result<Option<BranchName>> {
    metadata.get(HEADER).map(|name| parse(&String::from_utf8_lossy(name.as_bytes()))).transpose()
}

/// # Errors
/// `invalid-job` (code `branch`) for what is no name of a branch, also for an empty one: a variable that is not set must not lead
/// to production.
pub fn parse(name: &str) -> Result<BranchName> {
    name.parse().map_err(|why: String| EngineError::invalid(ErrorCode::Branch, why))
}

/// The warehouse for the sessions of a client.
///
/// # Errors
/// As [`Warehouse::on_branch`].
pub async fn open(
    warehouse: &Held<Arc<Warehouse>>,
    branch: Option<BranchName>,
    user: &User,
) -> Result<Held<Arc<Warehouse>>> {
    let (warehouse, user) = (warehouse.clone(), user.clone());
    let Some(name) = branch else { return Ok(warehouse) };
    apart(move || async move { Box::pin(warehouse.on_branch(&name, &user)).await.map(Held::new) }).await
}
