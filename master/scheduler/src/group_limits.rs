//! Puts a [`WindowGroupLimitExec`] into each stage whose only reader keeps the first few rows of each key. Pure.

use std::sync::Arc;

use ballista_core::execution_plans::{SortShuffleWriterExec, UnresolvedShuffleExec};
use datafusion::error::Result;
use datafusion::physical_plan::{ExecutionPlan, replace_children_if_necessary};
use lake_engine_session::operators::{WindowGroupLimitExec, group_limits};

use crate::fused_stages::{body, has_one_reader};
use crate::join_filters::Stages;

/// To be done last, when all readers of each stage are known.
///
/// # Errors
/// Those of writers that are made anew with another input.
pub(crate) fn put(stages: &mut Stages) -> Result<()> {
    let limits: Vec<_> = stages.values().flat_map(group_limits).collect();
    for (input, limit) in limits {
        let Some(read) = input.downcast_ref::<UnresolvedShuffleExec>() else { continue };
        let is_only_reader = has_one_reader(stages, read.stage_id);
        if let Some(writer) = stages.get_mut(&read.stage_id)
            && writer.is::<SortShuffleWriterExec>()
            && is_only_reader
        {
            let limited: Arc<dyn ExecutionPlan> = Arc::new(WindowGroupLimitExec::new(body(writer)?, limit));
            *writer = replace_children_if_necessary(Arc::clone(writer), vec![limited])?;
        }
    }
    Ok(())
}
