//! What is asked of the owner, by handles and by its own helpers. Pure.

use std::sync::Arc;

use lake_proto::pools::Pool;
use lake_proto::{AppId, Fault, QueryId, WorkerId, v1};
use lake_record::QueryRecord;
use lake_scheduler_core::{Launch, LossCause, Spent};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use crate::links::WorkerInfo;
use crate::overview::Overview;
use crate::pace::TaskPolicy;
use crate::plan::QueryPlan;

/// What is asked of the owner.
pub(crate) enum Message {
    WorkerAttached {
        worker: WorkerInfo,
        outbound: mpsc::Sender<v1::MasterMessage>,
    },
    WorkerSilent {
        worker: WorkerId,
    },
    WorkerAnswered {
        worker: WorkerId,
    },
    WorkerLost {
        worker: WorkerId,
        cause: LossCause,
    },
    WorkerDraining {
        worker: WorkerId,
    },
    TaskStatus {
        worker: WorkerId,
        status: v1::TaskStatus,
    },
    CopyStatus {
        worker: WorkerId,
        status: v1::CopyStatus,
    },
    /// What a worker has of queries, reported when it attaches.
    Held {
        worker: WorkerId,
        held: v1::Held,
    },
    Heartbeat {
        worker: WorkerId,
        heartbeat: v1::Heartbeat,
    },
    Submit {
        submission: Box<Submission>,
        reply: oneshot::Sender<Result<mpsc::Receiver<v1::QueryEvent>, Fault>>,
    },
    ApplicationAssigned {
        app: AppId,
        pool: Arc<Pool>,
        owner: String,
    },
    /// People wait for its queries.
    ApplicationPreferred {
        app: AppId,
    },
    /// The account of its queries is handed out.
    ApplicationEnded {
        app: AppId,
        reply: oneshot::Sender<Vec<Arc<QueryRecord>>>,
    },
    Queries {
        app: AppId,
        reply: oneshot::Sender<Vec<Arc<QueryRecord>>>,
    },
    Overview {
        reply: oneshot::Sender<Overview>,
    },
    /// Whether anything that a worker runs or holds is still needed.
    Needs {
        worker: WorkerId,
        reply: oneshot::Sender<bool>,
    },
    /// The driver is gone.
    Cancel {
        query: QueryId,
    },
    /// A batch of tasks is ready to be sent.
    Encoded {
        launches: Vec<Launch>,
        messages: Result<Vec<v1::LaunchTask>, Fault>,
        /// For the bytes of a large message, which is alone in its batch.
        permit: Option<OwnedSemaphorePermit>,
    },
    /// The driver has what it wanted.
    Delivered {
        query: QueryId,
    },
}

/// A planned query.
pub(crate) struct Submission {
    pub(crate) plan: QueryPlan,
    pub(crate) label: String,
    /// W3C trace context of the query; empty = none.
    pub(crate) traceparent: String,
    pub(crate) policy: TaskPolicy,
    /// Flight addresses from which the driver could not fetch a result.
    pub(crate) unreachable: Vec<String>,
    pub(crate) prepare: v1::PrepareQuery,
    /// For the driver.
    pub(crate) accepted: v1::QueryAccepted,
    /// For people.
    pub(crate) record: QueryRecord,
    pub(crate) start: Start,
}

/// Where a query begins.
pub(crate) enum Start {
    /// From nothing, and in the place of another one, if any.
    Fresh { replaces: Option<QueryId> },
    /// With what earlier leaders have left of it.
    Attached(Attachment),
}

/// What the driver of a query says of it to another leader.
#[derive(Debug, Clone)]
pub(crate) struct Attachment {
    /// How often it has been attached, this time included.
    pub(crate) number: u32,
    /// As an earlier leader reported it to the driver.
    pub(crate) spent: Spent,
    pub(crate) layouts: Vec<v1::StageLayout>,
}

impl Start {
    pub(crate) const fn attachment(&self) -> Option<&Attachment> {
        match self {
            Self::Fresh { .. } => None,
            Self::Attached(attachment) => Some(attachment),
        }
    }
}
