//! The hash tables of one query's broadcast joins on this worker. Edge.
//!
//! A worker does not learn when a stage ends. So a table lives while a task uses it, and then until a task of another stage
//! begins, or for a short time.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use datafusion::common::runtime::SpawnedTask;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use lake_engine_operators::spilling_joins::{self, BroadcastTable};
use parking_lot::Mutex;

use crate::shuffle::reader::FetchExec;

/// How long a table waits for the next task of its stage.
const LINGER: Duration = Duration::from_secs(2);

type Plan = Arc<dyn ExecutionPlan>;

#[derive(Debug, Default)]
pub(super) struct Broadcasts {
    tables: Mutex<BTreeMap<Key, Weak<BroadcastTable>>>,
    /// Holds the tables of the stage whose task has ended last.
    lingering: Mutex<Option<SpawnedTask<()>>>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    stage: u32,
    /// Among the hash joins of the stage.
    join: usize,
    /// Map task, partition and attempt of each file: an input that was made again may have other rows.
    files: Vec<(usize, usize, u64)>,
}

impl Broadcasts {
    /// The plan of a task of `stage`, whose broadcast joins use the tables of this worker.
    ///
    /// # Errors
    /// Those of nodes that are made anew with other inputs.
    pub(super) fn share(&self, plan: Plan, stage: u32) -> Result<Plan> {
        let (mut tables, mut join) = (self.tables.lock(), 0);
        tables.retain(|_, table| table.strong_count() > 0);
        let shared = spilling_joins::share(plan, &mut |side| {
            join += 1;
            let known = tables.entry(Key { stage, join, files: files(side)? }).or_default();
            let table = known.upgrade().unwrap_or_default();
            *known = Arc::downgrade(&table);
            Some(table)
        });
        *self.lingering.lock() = None;
        shared
    }

    /// Keeps the tables of `stage` for its next task. To be called while the plan of the last one still exists.
    pub(super) fn linger(&self, stage: u32) {
        let tables = self.tables.lock();
        let of_stage = tables.iter().filter(|(key, _)| key.stage == stage);
        let held: Vec<Arc<BroadcastTable>> = of_stage.filter_map(|(_, table)| table.upgrade()).collect();
        if !held.is_empty() {
            *self.lingering.lock() = Some(SpawnedTask::spawn(async move {
                tokio::time::sleep(LINGER).await;
                drop(held);
            }));
        }
    }
}

/// None unless the side is a broadcast with files, or some columns of one, as in a join filter.
fn files(side: &Plan) -> Option<Vec<(usize, usize, u64)>> {
    let read = side.downcast_ref::<ProjectionExec>().map_or(side, ProjectionExec::input);
    let files = read.downcast_ref::<FetchExec>()?.broadcast_blocks().filter(|files| !files.is_empty())?;
    files.iter().map(|file| Some((file.map_partition_id, file.partition_id.partition_id, file.file_id?))).collect()
}
