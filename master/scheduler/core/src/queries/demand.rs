//! What queries want of the cluster. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{AppId, QueryId};

use super::{Queries, Turn};
use crate::ids::StageId;
use crate::query::{Phase, Query};
use crate::stage::Stage;

impl<O> Queries<O> {
    /// Cores that tasks hold, or would take at once if they were free, within the caps of their applications and pools.
    pub fn wanted_cores(&self) -> u64 {
        let mut by_app: BTreeMap<&AppId, u64> = BTreeMap::new();
        for query in self.queries.values() {
            let wanted = by_app.entry(&query.app).or_insert_with(|| u64::from(self.ledger.used_by(&query.app)));
            for stage in waiting_stages(query) {
                *wanted += stage.waiting() as u64 * u64::from(stage.cores);
            }
        }
        let cap = |app: &AppId| self.applications.get(app).and_then(|known| known.cores_cap).unwrap_or(u32::MAX);
        let mut by_pool: BTreeMap<&str, u64> = BTreeMap::new();
        for (app, wanted) in by_app {
            let pool = self.ledger.shares.pool(app);
            let sum = by_pool.entry(&pool.name).or_default();
            *sum = (*sum + wanted.min(u64::from(cap(app)))).min(pool.max_cores.map_or(u64::MAX, u64::from));
        }
        by_pool.values().sum()
    }

    /// The cores that tasks hold, for each pool that holds any.
    pub fn cores_by_pool(&self) -> BTreeMap<String, u32> {
        self.ledger.shares.cores_by_pool()
    }

    /// Whether the query is the next one of a job, holds no core, and waits for several at once.
    pub(super) fn needs_reservation(&self, turn: Turn, query: &Query<O>) -> bool {
        let Phase::Running(graph) = &query.phase else { return false };
        // This look is the cheapest, and mostly enough.
        if !turn.is_batch || graph.stages.values().all(|stage| stage.cores <= 1) {
            return false;
        }
        let first = Turn { query: 0, ..turn };
        self.ledger.of_query(&query.id).next().is_none()
            && waiting_stages(query).iter().any(|stage| stage.cores > 1)
            && self.queries.range(first..turn).all(|(_, earlier)| waiting_stages(earlier).is_empty())
    }

    pub(super) fn resize(&mut self, id: &QueryId, stage: StageId, tasks: u32, digest: u64) {
        let query = self.turns.get(id).and_then(|turn| self.queries.get_mut(turn));
        if let Some(Query { phase: Phase::Running(graph), .. }) = query
            && let Some(stage) = graph.stages.get_mut(&stage)
        {
            stage.resize(tasks, digest);
        }
    }
}

/// The stages with tasks that lack nothing but cores.
pub(super) fn waiting_stages<O>(query: &Query<O>) -> Vec<&Stage<O>> {
    let Phase::Running(graph) = &query.phase else { return Vec::new() };
    let stages = graph.launchable(&BTreeSet::new()).into_iter().filter_map(|id| graph.stages.get(&id));
    stages.filter(|stage| stage.waiting() > 0).collect()
}
