//! What happens to a step, said once: `log`, `progress` and `lineage` each take from it what they show. Edge.
//!
//! A further listener is a file and a line in `Run::report`. Never here: anything that a step waits for, or is decided by.

use std::sync::Arc;

use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::EngineError;
use lake_engine_base::malformed::Malformed;
use lake_engine_delta::{Snapshot, Written};
use lake_engine_tables::write::Uncommitted;
use lake_proto::v1::{ExpectationResult, StageProgress, StepRecord, ViolatingRows};

use crate::inputs::Pinned;

/// What happens to a step, in this order.
#[derive(Clone, Copy)]
pub(crate) enum StepEvent<'a> {
    /// An earlier driver of the run has recorded it: it does not run again.
    Recorded(&'a StepRecord),
    /// It begins.
    Started,
    /// Its table was opened at this version; `None` = it is not there yet.
    Opened { version: Option<i64> },
    /// No earlier attempt of the run has committed it, so it is run.
    Needed,
    /// What it reads is pinned.
    Pinned(&'a Pinned),
    /// Something about it that people should know, such as columns that have changed.
    Noted { text: &'a str, is_warning: bool },
    /// Its query has columns.
    Resolved(&'a LogicalPlan),
    /// Its query can run.
    Planned { inputs: &'a Pinned, plan: &'a Arc<dyn ExecutionPlan> },
    /// A query of it has moved on.
    Moved(&'a [StageProgress]),
    /// A query of it has put rows into files that no log names yet. Sources in `scanned` may have malformed records.
    Written { scanned: &'a [Malformed], written: &'a Written },
    /// Some of its rows violate expectations.
    Violating(&'a [ViolatingRows]),
    /// Its rows are checked and committed.
    Committing,
    /// Its rows must not be committed, because of these expectations or of malformed records.
    Refused(&'a [ExpectationResult]),
    /// Its rows are in the table, as `version`, which was made on top of `base`.
    Committed { base: &'a Snapshot, version: i64, rows: &'a Uncommitted },
    /// It has ended well, and its commit waits for those of the other steps.
    Staged(&'a StepRecord),
    /// It has ended well, and that is on record.
    Ended(&'a StepRecord),
    /// It has failed, or was killed.
    Failed(&'a EngineError),
}
