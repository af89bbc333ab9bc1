//! The hash table of a broadcast side, which the tasks of a stage on one worker fetch and build once. Edge.

use std::sync::Arc;

use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_plan::joins::HashJoinExec;
use tokio::sync::Mutex;

use super::joining::{Batches, BuildSide, Joining, behind};

/// Its memory is reserved until it is dropped.
#[derive(Debug, Default)]
pub struct BroadcastTable(Mutex<State>);

#[derive(Debug, Default)]
enum State {
    /// Also after a task has failed or was cancelled while it fetched the side. The next one tries for itself.
    #[default]
    Missing,
    Built {
        table: Box<HashJoinExec>,
        _memory: MemoryReservation,
    },
    /// Each task reads the side, and spills it.
    TooLarge,
}

impl BroadcastTable {
    /// The joined rows of one task.
    pub(super) async fn join(self: Arc<Self>, joining: Joining, right: SendableRecordBatchStream) -> Result<Batches> {
        let mut state = self.0.lock().await;
        if let State::Built { table, .. } = &*state {
            return joining.probe(table, right);
        }
        let left = joining.broadcast_side()?;
        if matches!(*state, State::TooLarge) {
            drop(state);
            return joining.open(left, right).await;
        }
        match joining.collect(left).await? {
            BuildSide::InMemory { table, memory, copy } => {
                let rows = joining.probe(&table, behind(copy, right))?;
                *state = State::Built { table, _memory: memory };
                Ok(rows)
            }
            BuildSide::TooLarge(left) => {
                *state = State::TooLarge;
                drop(state);
                joining.divided(left, right).await
            }
        }
    }
}
