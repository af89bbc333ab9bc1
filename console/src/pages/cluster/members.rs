//! Workers and masters. Pure.

use lake_proto::WorkerState;
use lake_proto::quantity::{bytes, count, counted, noun};
use lake_record::WorkerView;

use super::{Cluster, memory_used};
use crate::pages::html::Column::{Number, Text};
use crate::pages::html::{
    Cell, Html, ago, badge, dash, folded, link, meter, nowrap, number, optional, quantity_of_bytes, section, table,
    text, under,
};
use crate::pages::link as to;
use crate::pages::state::{GOOD, Mark, Marked, STOPPED, WAITS, WARN};

/// Workers on the page that are gone; the API has all.
const GONE_SHOWN: usize = 10;
/// Of a worker whose process has ended.
const STOPPED_NAME: &str = "STOPPED";
/// Of a worker that gets no tasks for a while.
const EXCLUDED_NAME: &str = "EXCLUDED";

impl Cluster<'_> {
    pub(super) fn workers(&self) -> Html {
        let (here, gone): (Vec<_>, Vec<_>) = self.workers.iter().partition(|worker| is_here(worker));
        let rows = here.into_iter().map(|worker| self.worker(worker)).collect();
        let mut remarks = Vec::new();
        for name in WorkerState::ALL.iter().map(WorkerState::name).chain([EXCLUDED_NAME, STOPPED_NAME]) {
            match self.workers.iter().filter(|worker| standing(worker).0 == name).count() {
                0 => {}
                some => remarks.push(format!("{some} {}", name.to_lowercase())),
            }
        }
        if gone.len() > GONE_SHOWN {
            remarks.push(format!("the last {GONE_SHOWN} that are gone are shown, all at /api/v1/workers"));
        }
        let sentence = "No worker is registered. Start one with lake worker and this master's URL. In a cluster \
                        without tokens, add --security permissive.";
        let mut body = vec![table("Workers", rows, sentence)];
        if !gone.is_empty() {
            let rows = gone.iter().take(GONE_SHOWN).map(|worker| self.worker(worker)).collect();
            body.push(folded("Workers that have left", table("Workers that have left", rows, "None.")));
        }
        section("workers", "Workers", remarks.join(" · "), &body)
    }

    fn worker(&self, worker: &WorkerView) -> Vec<Cell> {
        let (state, mark) = standing(worker);
        let mark = if self.is_replaced(worker) { STOPPED } else { mark };
        let is_here = is_here(worker);
        let now = |figure: Html| if is_here { figure } else { dash() };
        vec![
            (Text("Worker"), worker_name(worker)),
            (Text("State"), badge(state, mark)),
            (Text("Cores"), if is_here { cores(worker) } else { text(counted(worker.cores, "core")) }),
            (Text("Memory"), if is_here { memory(worker) } else { text(bytes(worker.memory_bytes)) }),
            (Number("Tasks"), now(number(worker.running_tasks))),
            (Number("Drivers"), now(number(worker.drivers))),
            (Number("Shuffle files"), now(quantity_of_bytes(worker.shuffle_bytes))),
            (Number("Disk free"), now(quantity_of_bytes(worker.disk_free_bytes))),
            (Text("Heartbeat"), text(last_sign(worker, self.now_ms))),
        ]
    }

    /// Whether another worker has registered at the address of one that is gone: then there is nothing to mend.
    fn is_replaced(&self, worker: &WorkerView) -> bool {
        let is_next = |other: &WorkerView| {
            let is_same_address = other.host == worker.host && other.grpc_port == worker.grpc_port;
            is_same_address && is_here(other) && other.registered_at_ms >= worker.gone_at_ms
        };
        !is_here(worker) && self.workers.iter().any(is_next)
    }

    /// One master without others is the page itself.
    pub(super) fn masters(&self) -> Html {
        if self.masters.len() < 2 {
            return Html::default();
        }
        let behind = |lag: u64| text(format!("{} {}", count(lag), noun(lag, "entry", "entries")));
        let mut rows = Vec::new();
        for master in self.masters {
            rows.push(vec![
                (Text("Master"), text(master.id.to_string())),
                (Text("Role"), badge(master.role, if master.lag.is_none() { GOOD } else { WAITS })),
                (Text("Address"), nowrap(&master.address)),
                (Number("Behind"), optional(master.lag, behind)),
                (Text("Seen by the leader"), text(if master.is_active { "active" } else { "silent" })),
            ]);
        }
        section("masters", "Masters", format!("term {}", self.term), &[table("Masters", rows, "None.")])
    }
}

pub(crate) fn cores(worker: &WorkerView) -> Html {
    let label = format!("{} / {}", worker.cores_used, worker.cores);
    meter(u64::from(worker.cores_used), u64::from(worker.cores), &label)
}

/// What drivers hold and tasks use, of what there is.
pub(crate) fn memory(worker: &WorkerView) -> Html {
    let used = memory_used(worker);
    let mut cell = meter(used, worker.memory_bytes, &format!("{} / {}", bytes(used), bytes(worker.memory_bytes)));
    if worker.driver_memory_bytes > 0 && worker.task_memory_bytes > 0 {
        let (drivers, tasks) = (bytes(worker.driver_memory_bytes), bytes(worker.task_memory_bytes));
        cell.push(&under("soft small nowrap", text(format!("drivers {drivers} · process {tasks}"))));
    }
    cell
}

fn worker_name(worker: &WorkerView) -> Html {
    let mut cell = link(&to::worker(&worker.worker_id), format!("{}:{}", worker.host, worker.grpc_port));
    cell.push(&under("mono soft nowrap", text(&worker.worker_id)));
    cell
}

/// The state of a worker as people read it. Who stops a worker needs no alarm.
pub(crate) fn standing(worker: &WorkerView) -> (&str, Mark) {
    if is_here(worker) && worker.exclusion_reason.is_some() {
        return (EXCLUDED_NAME, WARN);
    }
    if worker.has_stopped() { (STOPPED_NAME, STOPPED) } else { (worker.state.name(), worker.state.mark()) }
}

/// When it last sent a heartbeat, or what became of it.
pub(crate) fn last_sign(worker: &WorkerView, now_ms: u64) -> String {
    if worker.has_stopped() {
        return format!("stopped {}", ago(worker.gone_at_ms, now_ms));
    }
    match (&worker.lost_reason, worker.gone_at_ms, worker.last_heartbeat_ms) {
        (Some(reason), at_ms, _) => format!("lost {}: {reason}", ago(at_ms, now_ms)),
        (None, 0, 0) => "not attached yet".to_owned(),
        (None, 0, at_ms) => match &worker.exclusion_message {
            Some(why) => format!("{}; excluded because {why}", ago(at_ms, now_ms)),
            None => ago(at_ms, now_ms),
        },
        (None, at_ms, _) => format!("drained and left {}", ago(at_ms, now_ms)),
    }
}

pub(crate) const fn is_here(worker: &WorkerView) -> bool {
    worker.gone_at_ms == 0
}
