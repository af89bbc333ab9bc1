//! Answers that their clients have stopped to read. Edge: a clock, and a task for each answer.
//!
//! Rows are made as fast as they are read, so an open answer needs little memory for them. But its query keeps what its operators
//! hold, and its place in the queue, as long as the client does not read on.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use datafusion::common::runtime::SpawnedTask;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt as _, stream};
use lake_engine_base::EngineError;
use lake_proto::{ErrorClass, quantity};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

enum Rest {
    /// Nobody has asked for more since then.
    Waits(SendableRecordBatchStream, Instant),
    /// The next rows are being made, or there are none.
    Taken,
    /// Its query has ended without its client.
    Dropped,
}

type Shared = Arc<Mutex<Rest>>;

/// The same rows. Their query ends when nobody asks for more for `longest_pause`, and the client that comes back then gets an
/// error.
pub fn limited(rows: SendableRecordBatchStream, longest_pause: Duration) -> SendableRecordBatchStream {
    let columns = rows.schema();
    let rest: Shared = Arc::new(Mutex::new(Rest::Waits(rows, Instant::now())));
    let watching = SpawnedTask::spawn(watch(rest.clone(), longest_pause));
    let limited = stream::unfold((rest, watching), move |(rest, watching)| async move {
        let before = mem::replace(&mut *rest.lock(), Rest::Taken);
        let next = match before {
            Rest::Waits(mut rows, _) => {
                let next = rows.next().await?;
                *rest.lock() = Rest::Waits(rows, Instant::now());
                next
            }
            Rest::Taken => return None,
            Rest::Dropped => Err(unread(longest_pause)),
        };
        Some((next, (rest, watching)))
    });
    Box::pin(RecordBatchStreamAdapter::new(columns, limited))
}

async fn watch(rest: Shared, longest_pause: Duration) {
    while let Some(left) = time_left(&rest, longest_pause) {
        sleep(left).await;
    }
}

/// Until it is worth to look again; `None` when the query has been ended.
fn time_left(rest: &Shared, longest_pause: Duration) -> Option<Duration> {
    let mut held = rest.lock();
    let left = match &*held {
        Rest::Waits(_, since) => longest_pause.saturating_sub(since.elapsed()),
        Rest::Taken => longest_pause,
        Rest::Dropped => Duration::ZERO,
    };
    if !left.is_zero() {
        return Some(left);
    }
    let given_up = mem::replace(&mut *held, Rest::Dropped);
    // Others may look at the answer while all that it holds is freed.
    drop(held);
    drop(given_up);
    None
}

fn unread(longest_pause: Duration) -> DataFusionError {
    let pause = quantity::period(longest_pause);
    let message = format!(
        "the query was ended because nothing of its answer was read for {pause}: expected a client that reads on; fetch the \
         rows faster, or raise --read-timeout of the gateway"
    );
    EngineError::new(ErrorClass::Cancelled, "answer-unread", message).into()
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use tokio::sync::oneshot;

    use super::*;

    /// Three batches, and what ends with their query.
    fn rows() -> (SendableRecordBatchStream, oneshot::Receiver<()>) {
        let (held, ended) = oneshot::channel::<()>();
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2]));
        let batch = RecordBatch::try_from_iter([("id", ids)]).unwrap();
        let columns = batch.schema();
        let batches = stream::iter(vec![batch; 3]).map(move |batch| {
            let _held = &held;
            Ok(batch)
        });
        (Box::pin(RecordBatchStreamAdapter::new(columns, batches)), ended)
    }

    #[tokio::test]
    async fn a_query_ends_when_its_client_does_not_read_on() {
        let (rows, ended) = rows();
        let mut limited = limited(rows, Duration::from_millis(50));
        assert!(limited.next().await.unwrap().is_ok());
        // What it holds is freed while the client still has the answer open.
        assert!(ended.await.is_err());
        let error = EngineError::from(limited.next().await.unwrap().unwrap_err());
        assert_eq!((error.class(), error.code()), (ErrorClass::Cancelled, "answer-unread"));
        assert!(limited.next().await.is_none());
    }

    #[tokio::test]
    async fn an_answer_that_is_read_is_whole() {
        let (rows, ended) = rows();
        let limited = limited(rows, Duration::from_secs(60));
        assert_eq!(limited.map(|batch| batch.unwrap().num_rows()).collect::<Vec<_>>().await, [2, 2, 2]);
        assert!(ended.await.is_err());
    }
}
