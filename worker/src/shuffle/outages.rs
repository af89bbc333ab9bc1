//! Asks the leader whether a peer that cannot be reached is worth waiting for. Edge.
//!
//! To a reader, a closed port looks like a pause of the network. The leader can tell, because only a pause stops heartbeats.

use std::time::Duration;

use lake_proto::v1::{PeerStatus, PeerUnreachable};
use tokio::sync::broadcast::{Receiver, Sender};
use tokio::time::timeout;

/// Beyond so many, the oldest are lost, and their readers ask again.
const MAX_WAITING_MESSAGES: usize = 256;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Between the fetches of a worker and its stream to the leader.
pub(crate) struct Outages {
    questions: Sender<PeerUnreachable>,
    answers: Sender<PeerStatus>,
}

impl Default for Outages {
    fn default() -> Self {
        Self { questions: Sender::new(MAX_WAITING_MESSAGES), answers: Sender::new(MAX_WAITING_MESSAGES) }
    }
}

impl Outages {
    /// Also true when no leader answers: then this worker may be the one that is cut off.
    pub(crate) async fn is_awaited(&self, worker_id: &str) -> bool {
        let mut answers = self.answers.subscribe();
        if self.questions.send(PeerUnreachable { worker_id: worker_id.to_owned() }).is_err() {
            return true;
        }
        let answer = async {
            loop {
                if let Ok(status) = answers.recv().await
                    && status.worker_id == worker_id
                {
                    return status.is_awaited;
                }
            }
        };
        timeout(ANSWER_TIMEOUT, answer).await.unwrap_or(true)
    }

    /// What is to be sent to the leader from now on.
    pub(crate) fn questions(&self) -> Receiver<PeerUnreachable> {
        self.questions.subscribe()
    }

    pub(crate) fn answer(&self, status: PeerStatus) {
        // The fetch that asked may have ended.
        let _ = self.answers.send(status);
    }
}
