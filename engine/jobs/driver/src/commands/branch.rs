//! The stores of a job that may be on a branch. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::branch::Branch;
use lake_engine_stores::{Stores, parse_url};
use lake_job::Pipeline;

/// What becomes of a job whose branch is not there.
#[derive(Clone, Copy)]
pub(crate) enum IfMissing {
    Create,
    /// The run has committed to it, so a new one of that name would lack rows.
    Fail,
    /// For a job that writes nothing: a new branch shows what production has.
    ReadProduction,
}

/// The job as it runs, and the stores through which it does.
///
/// # Errors
/// As [`Branch::open`].
pub(crate) async fn enter(
    pipeline: Pipeline,
    stores: Stores,
    if_missing: IfMissing,
) -> Result<(Pipeline, Arc<Stores>)> {
    let stores = Arc::new(stores);
    let Some(name) = pipeline.branch.clone() else { return Ok((pipeline, stores)) };
    let root = parse_url(&pipeline.warehouse_root)?;
    let branch = match if_missing {
        IfMissing::Create => Some(Branch::open_or_create(&stores, &root, &name).await?),
        IfMissing::Fail => Some(Branch::open(&stores, &root, &name).await?),
        IfMissing::ReadProduction => Branch::find(&stores, &root, &name).await?,
    };
    // Not every submitter may have taken the exports out.
    Ok((pipeline.on_branch(name), branch.map_or(stores, |branch| branch.stores())))
}
