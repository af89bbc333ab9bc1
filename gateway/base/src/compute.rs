//! The threads that run queries: apart from those that serve ports, so that a busy gateway still answers and cancels. Edge.

use std::sync::OnceLock;

use datafusion::arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt as _, stream};
use lake_engine_base::EngineError;
use lake_proto::Fault;
use lake_proto::program::STACK_BYTES;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::task::AbortOnDropHandle;

/// Beyond one for each core: a merge that polls a spill's reader within one turn must leave a thread to that reader.
const SPARE_THREADS: usize = 2;

/// It is never shut down: what still runs must not hold up the end of the process.
static RUNTIME: OnceLock<Runtime> = OnceLock::new();

/// Starts the threads, once in a process and outside of any runtime. Until then queries run on the threads of their caller.
///
/// # Errors
/// `internal` when the operating system gives no threads, or they were started before.
pub fn start(cores: usize, file_threads: usize) -> Result<(), Fault> {
    let runtime = Builder::new_multi_thread()
        .worker_threads(cores.saturating_add(SPARE_THREADS))
        .max_blocking_threads(file_threads)
        .thread_name("compute")
        .thread_stack_size(STACK_BYTES)
        .enable_all()
        .build()
        .map_err(|error| Fault::internal(format!("cannot start compute threads: {error}")))?;
    RUNTIME.set(runtime).map_err(|_| Fault::internal("the compute threads were started twice"))
}

pub(crate) fn handle() -> Handle {
    RUNTIME.get().map_or_else(Handle::current, |runtime| runtime.handle().clone())
}

/// The same rows, each batch made on `runtime` when it is asked for. Dropping the stream ends the query.
pub(crate) fn offload(rows: SendableRecordBatchStream, runtime: Handle) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let batches = stream::try_unfold(rows, move |rows| next_batch(rows, runtime.clone()));
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

async fn next_batch(
    mut rows: SendableRecordBatchStream,
    runtime: Handle,
) -> Result<Option<(RecordBatch, SendableRecordBatchStream)>> {
    let polling = AbortOnDropHandle::new(runtime.spawn(async move {
        let batch = rows.next().await;
        batch.map(|batch| batch.map(|batch| (batch, rows))).transpose()
    }));
    polling.await.map_err(|error| EngineError::internal(format!("a query panicked: {error}")))?
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use datafusion::arrow::datatypes::Schema;
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn rows_are_made_on_other_threads_until_their_stream_is_dropped() {
        let runtime = Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let (sender, mut threads) = mpsc::channel(1);
        let endless = stream::once(async move {
            sender.send(std::thread::current().id()).await.unwrap();
            std::future::pending::<Result<RecordBatch>>().await
        });
        let endless = Box::pin(RecordBatchStreamAdapter::new(Arc::new(Schema::empty()), endless));
        tokio::select! {
            _ = offload(endless, runtime.handle().clone()).count() => panic!("it never ends by itself"),
            thread = threads.recv() => assert_ne!(thread.unwrap(), std::thread::current().id()),
        }
        assert_eq!(threads.recv().await, None);
        runtime.shutdown_background();
    }
}
