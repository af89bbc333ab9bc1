//! Stages get their tasks when they start, or those that an earlier leader has given them. Edge.

use std::sync::Arc;

use lake_proto::{QueryId, v1};
use lake_scheduler_core::{Event, QueryDefinition, Sizing, StageId};

use super::Owner;
use crate::choice::{Cluster, cap};
use crate::layout::{Capacity, Layout};
use crate::status::TaskOutput;

impl Owner {
    /// The answer to the machine. It always gets one, because free cores wait for it.
    pub(super) fn size_stage(&mut self, query: QueryId, stage: StageId) -> Event<TaskOutput> {
        let Some(layout) = self.decide_layout(&query, stage) else {
            debug_assert!(false, "stage {stage} of query {query} is to be sized and is not adaptive");
            return Event::QueryCancelled { query };
        };
        tracing::debug!(query_id = %query, stage_id = %stage, tasks = layout.tasks, "stage sized");
        self.account.stage_sized(&query, stage.0, layout.tasks);
        Event::StageSized { query, stage, tasks: layout.tasks, digest: layout.digest }
    }

    /// A stage without a valid layout is sized anew.
    pub(super) fn restore_layouts(&mut self, definition: &mut QueryDefinition, layouts: &[v1::StageLayout]) {
        let Some(entry) = self.entries.get_mut(&definition.id) else { return };
        for stage in &mut definition.stages {
            let message = layouts.iter().find(|layout| layout.stage_id == stage.id.0);
            let Some(layout) = message.and_then(|message| entry.adaptive.get(&stage.id)?.layout(message)) else {
                continue;
            };
            stage.tasks = layout.tasks;
            stage.sizing = Sizing::Decided { digest: layout.digest };
            self.account.stage_sized(&definition.id, stage.id.0, layout.tasks);
            entry.layouts.insert(stage.id, Arc::new(layout));
        }
    }

    fn decide_layout(&mut self, query: &QueryId, stage: StageId) -> Option<Arc<Layout>> {
        // The stage may start because a worker has just joined.
        self.publish();
        let cluster = *self.cluster.borrow();
        let excluded = self.machine.workers().filter(|worker| worker.exclusion.is_some());
        let excluded_cores: u32 = excluded.map(|worker| self.machine.shared_cores(worker.cores)).sum();
        // What is wrong with the inputs fails the first launch.
        let inputs = self.inputs(query, stage).ok();
        let entry = self.entries.get_mut(query)?;
        if let Some(layout) = entry.layouts.get(&stage) {
            return Some(Arc::clone(layout));
        }
        let adaptive = entry.adaptive.get(&stage)?;
        let cluster = Cluster { total: cluster.total.min(cap(entry.cores_cap)), ..cluster };
        let capacity = Capacity { cluster, excluded_cores, has_several_hosts: self.has_several_hosts };
        let message = inputs.map(|inputs| adaptive.decide(&inputs.shuffles, capacity));
        let layout = message.as_ref().and_then(|message| adaptive.layout(message));
        let layout = Arc::new(layout.unwrap_or_else(|| adaptive.plain_layout()));
        entry.layouts.insert(stage, Arc::clone(&layout));
        entry.unsent_layouts.extend(message);
        entry.send_layouts();
        Some(layout)
    }
}
