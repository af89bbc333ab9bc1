//! The owner's helpers: tasks that wait for somebody, so that the owner never does. Edge.
//!
//! Every task ends with the scheduler's token. None of them can fail on its own: each reports to the owner, or has
//! nobody left to report to.

use std::future::Future;
use std::sync::Arc;

use lake_proto::{Fault, QueryId, v1};
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

use crate::compute::Compute;
use crate::entry::Answer;
use crate::launch::LaunchBatch;
use crate::links;
use crate::message::Message;
use crate::plan::Planner;
use crate::settings::SchedulerSettings;

/// Bytes of large launch messages that are made and have not arrived. All of a wide shuffle would not fit into memory at once.
pub(crate) const MAX_UNSENT_BYTES: u32 = 256 << 20;
/// Smaller messages never wait for that.
const LARGE_MESSAGE_BYTES: u32 = 32 << 10;

pub(crate) struct Services {
    /// A permit for each of [`MAX_UNSENT_BYTES`].
    pub(crate) unsent: Arc<Semaphore>,
    pub(crate) settings: Arc<SchedulerSettings>,
    pub(crate) stop: CancellationToken,
    pub(crate) tasks: TaskTracker,
    pub(crate) compute: Compute,
    pub(crate) planner: Arc<Planner>,
    /// Weak, so that the owner ends when the last handle is gone.
    pub(crate) owner: mpsc::WeakSender<Message>,
}

impl Services {
    /// Moves messages to a worker's stream.
    pub(crate) fn forward(&self, messages: mpsc::Receiver<v1::MasterMessage>, stream: mpsc::Sender<v1::MasterMessage>) {
        self.spawn("forward", links::forward(messages, stream));
    }

    /// Cancels the query when its driver goes away before it has ended.
    pub(crate) fn cancel_when_closed(
        &self,
        query: QueryId,
        driver: mpsc::Sender<v1::QueryEvent>,
        ended: CancellationToken,
    ) {
        let owner = self.owner.clone();
        self.spawn("driver-watch", async move {
            tokio::select! {
                () = ended.cancelled() => {}
                () = driver.closed() => tell(&owner, Message::Cancel { query }).await,
            }
        });
    }

    /// Makes the messages of a batch.
    pub(crate) fn encode(&self, mut batch: LaunchBatch) {
        let (owner, compute, planner) = (self.owner.clone(), self.compute.clone(), self.planner.clone());
        let unsent = Arc::clone(&self.unsent);
        self.spawn("encode", async move {
            let bytes = u32::try_from(batch.message_bytes()).unwrap_or(u32::MAX).min(MAX_UNSENT_BYTES);
            let (all, is_large) = (std::mem::take(&mut batch.launches), bytes >= LARGE_MESSAGE_BYTES);
            for launches in all.chunks(if is_large { 1 } else { usize::MAX }) {
                let permit = if is_large { Arc::clone(&unsent).acquire_many_owned(bytes).await.ok() } else { None };
                let (part, planner) = (LaunchBatch { launches: launches.to_vec(), ..batch.clone() }, planner.clone());
                let encoded = compute.run(move || part.encode(planner.codec.as_ref())).await;
                let messages = encoded.and_then(|messages| messages.map_err(Fault::from));
                tell(&owner, Message::Encoded { launches: launches.to_vec(), messages, permit }).await;
            }
        });
    }

    /// Hands a query's answer to its driver.
    pub(crate) fn deliver(&self, query: QueryId, answer: Answer, driver: mpsc::Sender<v1::QueryEvent>) {
        let (owner, retention) = (self.owner.clone(), self.settings.result_retention);
        self.spawn("deliver", async move {
            answer.deliver(driver, retention).await;
            tell(&owner, Message::Delivered { query }).await;
        });
    }

    fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        let task = async move {
            tokio::select! {
                () = stop.cancelled() => {}
                () = task => {}
            }
        };
        self.tasks.spawn(task.instrument(tracing::debug_span!("scheduler", task = name)));
    }
}

async fn tell(owner: &mpsc::WeakSender<Message>, message: Message) {
    if let Some(owner) = owner.upgrade() {
        // Only fails after shutdown.
        let _ = owner.send(message).await;
    }
}
