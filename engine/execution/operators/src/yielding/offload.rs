//! Polls operators on the blocking threads where nothing can pause them. Edge.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use arrow::array::RecordBatch;
use datafusion::common::runtime::SpawnedTask;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::SortMergeJoinExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::checkpoint::cancellable;

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The same rows, whose first poll runs on a blocking thread. That poll runs to its end even when the stream is dropped.
pub(crate) fn start_blocking(mut rows: Batches) -> Batches {
    let poll_once = move || -> Batches {
        match rows.poll_next_unpin(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Some(first)) => stream::iter([first]).chain(rows).boxed(),
            Poll::Ready(None) => stream::empty().boxed(),
            // The next poll follows at once, and brings a real waker.
            Poll::Pending => rows,
        }
    };
    let started = stream::iter([poll_once]).then(SpawnedTask::spawn_blocking);
    started.map_err(|error| DataFusionError::ExecutionJoin(Box::new(error))).try_flatten().boxed()
}

/// A sort-merge join cannot go on after an error, so its filter cannot pause it. It ends when its stream is dropped.
pub(super) fn execute(
    join: &SortMergeJoinExec,
    partition: usize,
    context: Arc<TaskContext>,
) -> Result<SendableRecordBatchStream> {
    // A clone shares the metrics.
    let (mut join, dropped) = (join.clone(), CancellationToken::new());
    join.filter = join.filter.as_ref().map(|filter| cancellable(filter, dropped.clone()));
    let rows = join.execute(partition, context)?;
    let start = Offloaded { rows, wakeup: Arc::default(), guard: dropped.drop_guard() };
    Ok(Box::pin(RecordBatchStreamAdapter::new(join.schema(), stream::try_unfold(start, Offloaded::advance))))
}

struct Offloaded {
    rows: SendableRecordBatchStream,
    wakeup: Arc<Wakeup>,
    guard: DropGuard,
}

impl Offloaded {
    /// It holds no thread while it waits: its inputs need the same threads to read files.
    async fn advance(self) -> Result<Option<(RecordBatch, Self)>> {
        let Self { mut rows, wakeup, guard } = self;
        loop {
            let waker = Waker::from(Arc::clone(&wakeup));
            let polling =
                SpawnedTask::spawn_blocking(move || (rows.poll_next_unpin(&mut Context::from_waker(&waker)), rows));
            let (polled, rest) =
                polling.join_unwind().await.map_err(|error| DataFusionError::ExecutionJoin(Box::new(error)))?;
            rows = rest;
            match polled {
                Poll::Ready(Some(batch)) => return Ok(Some((batch?, Self { rows, wakeup, guard }))),
                Poll::Ready(None) => return Ok(None),
                Poll::Pending => wakeup.0.notified().await,
            }
        }
    }
}

#[derive(Default)]
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}
