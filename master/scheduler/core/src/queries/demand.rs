//! What queries want of the cluster, and in which order they get it. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{AppId, QueryId};

use super::{Queries, Turn};
use crate::ids::StageId;
use crate::query::{Phase, Query};
use crate::stage::Stage;

/// What a query may take when it is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Offer {
    /// One task, unless its application has one by then.
    FirstCore,
    AllCores,
}

impl<O> Queries<O> {
    /// Cores that tasks hold, or would take at once if they were free, within the caps of their applications.
    pub fn wanted_cores(&self) -> u64 {
        let mut by_app: BTreeMap<&AppId, u64> = BTreeMap::new();
        for query in self.queries.values() {
            let wanted = by_app.entry(&query.app).or_insert_with(|| u64::from(self.ledger.used_by(&query.app)));
            for stage in waiting_stages(query) {
                *wanted += stage.waiting() as u64 * u64::from(stage.cores);
            }
        }
        let cap = |app: &AppId| self.applications.get(app).and_then(|known| known.cores_cap).unwrap_or(u32::MAX);
        by_app.into_iter().map(|(app, wanted)| wanted.min(u64::from(cap(app)))).sum()
    }

    pub(super) fn resize(&mut self, id: &QueryId, stage: StageId, tasks: u32, digest: u64) {
        let query = self.turns.get(id).and_then(|turn| self.queries.get_mut(turn));
        if let Some(Query { phase: Phase::Running(graph), .. }) = query
            && let Some(stage) = graph.stages.get_mut(&stage)
        {
            stage.resize(tasks, digest);
        }
    }

    /// The line, in which a batch application without a core is asked once before the others. So a small job waits for one
    /// task of a large job, and not for its stage.
    pub(super) fn offers(&self) -> Vec<(Turn, Offer)> {
        let (mut early, mut late) = (Vec::new(), Vec::new());
        let mut may_overtake = true;
        for (turn, query) in &self.queries {
            if !turn.is_batch {
                early.push((*turn, Offer::AllCores));
                continue;
            }
            let is_starved = may_overtake && self.ledger.used_by(&query.app) == 0;
            // A task of several cores reserves a worker, which it must do once, and before those behind it take from it.
            may_overtake = may_overtake && !waits_for_several_cores(query);
            if is_starved && !may_overtake {
                early.push((*turn, Offer::AllCores));
                continue;
            }
            if is_starved {
                early.push((*turn, Offer::FirstCore));
            }
            late.push((*turn, Offer::AllCores));
        }
        early.append(&mut late);
        early
    }
}

fn waits_for_several_cores<O>(query: &Query<O>) -> bool {
    let Phase::Running(graph) = &query.phase else { return false };
    // The first look is the cheaper one, and mostly enough.
    graph.stages.values().any(|stage| stage.cores > 1) && waiting_stages(query).iter().any(|stage| stage.cores > 1)
}

/// The stages with tasks that lack nothing but cores.
fn waiting_stages<O>(query: &Query<O>) -> Vec<&Stage<O>> {
    let Phase::Running(graph) = &query.phase else { return Vec::new() };
    let stages = graph.launchable(&BTreeSet::new()).into_iter().filter_map(|id| graph.stages.get(&id));
    stages.filter(|stage| stage.waiting() > 0).collect()
}
