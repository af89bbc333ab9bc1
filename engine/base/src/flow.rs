//! What passes through the nodes that read and write stores: rows, bytes and time, as metrics with names that a worker
//! looks for. Pure, but for the clock that `metered` looks at.

use std::task::Poll;

use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::{BaselineMetrics, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt, stream};

/// The counter of the bytes that a scan read from a store or a database. Only nodes that read have it.
pub const READ_BYTES: &str = "bytes_scanned";
/// The counter of the bytes of the files that a node wrote. Only nodes that write tables have it.
pub const WRITTEN_BYTES: &str = "bytes_written";

/// Rows and bytes that crossed the border between a node and the stores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Flow {
    /// Rows.
    pub rows: u64,
    /// Bytes: of a scan as they came, of a write those of its files.
    pub bytes: u64,
}

/// What the node read from stores; `None` of nodes that read none. Inputs of the node do not count.
pub fn read(node: &dyn ExecutionPlan) -> Option<Flow> {
    crossed(node, READ_BYTES)
}

/// What the node wrote into the files of a table so far; bytes are those of files that are closed. `None` of nodes that write
/// none. Inputs of the node do not count.
pub fn written(node: &dyn ExecutionPlan) -> Option<Flow> {
    crossed(node, WRITTEN_BYTES)
}

fn crossed(node: &dyn ExecutionPlan, counter: &str) -> Option<Flow> {
    let metrics: MetricsSet = node.metrics()?;
    let bytes = metrics.sum_by_name(counter)?.as_usize();
    let number = |figure: usize| u64::try_from(figure).unwrap_or(u64::MAX);
    Some(Flow { rows: number(metrics.output_rows().unwrap_or(0)), bytes: number(bytes) })
}

/// The rows of a scan: counted, and the time that is spent in the stream, which is that of decoding them.
pub fn metered(mut rows: SendableRecordBatchStream, metrics: BaselineMetrics) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let counted = stream::poll_fn(move |context| {
        let timer = metrics.elapsed_compute().timer();
        let polled = rows.poll_next_unpin(context);
        timer.done();
        if let Poll::Ready(Some(Ok(batch))) = &polled {
            metrics.record_output(batch.num_rows());
        }
        polled
    });
    Box::pin(RecordBatchStreamAdapter::new(schema, counted))
}
