//! Some of the rows of a query, as JSON. Edge: reads the engine's stream.

use std::sync::Arc;
use std::time::Duration;

use arrow::array::{ArrayRef, RecordBatch, StructArray};
use bytes::{BufMut as _, BytesMut};
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::StreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_warehouse::with_calendar_intervals;
use lake_gateway_base::problem::Problem;
use lake_gateway_postgres::types::Zone;
use lake_gateway_postgres::types::cells::Cells;
use lake_gateway_postgres::types::json;
use lake_proto::Fault;
use tokio::time::timeout;

/// Bytes after which a page ends, whatever the number of its rows.
const MOST_BYTES: usize = 8 << 20;
/// How long a full page waits to see whether its query has ended.
const LONGEST_WAIT_FOR_END: Duration = Duration::from_millis(5);

/// A part of an answer.
pub(super) struct Page {
    pub(super) rows: usize,
    /// Whether there are more.
    pub(super) is_cut: bool,
    /// Objects between commas.
    text: BytesMut,
}

impl Page {
    /// At most `limit` rows behind the first `offset` ones, with moments in this zone. The query ends with the page.
    ///
    /// # Errors
    /// Those of the query; `internal` when a value cannot be written.
    pub(super) async fn read(
        mut stream: SendableRecordBatchStream,
        mut offset: usize,
        limit: usize,
        zone: &Zone,
    ) -> Result<Self, Fault> {
        let mut page = Self { rows: 0, is_cut: false, text: BytesMut::new() };
        // An answer that was read to its end can be remembered.
        while let Some(batch) = stream.next().await {
            let batch = batch.map_err(EngineError::from)?;
            let skipped = offset.min(batch.num_rows());
            offset -= skipped;
            let batch = batch.slice(skipped, batch.num_rows() - skipped);
            page.add(&batch, limit, zone).map_err(|problem| Fault::internal(problem.message))?;
            if page.is_cut {
                // A small answer is one batch, so the other pages of it need not run the query again.
                let _ = timeout(LONGEST_WAIT_FOR_END, stream.next()).await;
                break;
            }
        }
        Ok(page)
    }

    fn add(&mut self, batch: &RecordBatch, limit: usize, zone: &Zone) -> Result<(), Problem> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        let rows: ArrayRef = Arc::new(StructArray::from(with_calendar_intervals(batch.schema_ref(), batch)?));
        let cells = Cells::of(&rows)?;
        for row in 0..batch.num_rows() {
            if self.rows == limit || self.text.len() > MOST_BYTES {
                self.is_cut = true;
                return Ok(());
            }
            if self.rows > 0 {
                self.text.put_slice(b",\n");
            }
            json::write(&cells, row, zone, &mut self.text)?;
            self.rows += 1;
        }
        Ok(())
    }

    /// The whole answer.
    pub(super) fn with_next(self, next: Option<&str>) -> BytesMut {
        let mut answer = BytesMut::with_capacity(self.text.len() + 256);
        answer.put_slice(b"{\"rows\": [");
        answer.put_slice(&self.text);
        answer.put_slice(b"], \"next\": ");
        answer.put_slice(serde_json::Value::from(next).to_string().as_bytes());
        answer.put_slice(b"}\n");
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::Poll;

    use arrow::array::Int64Array;
    use datafusion::error::DataFusionError;
    use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
    use futures::stream;

    use super::*;

    #[tokio::test]
    async fn a_full_page_reads_the_end_of_a_small_answer_and_does_not_wait_for_a_slow_one() {
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2, 3]));
        let batch = RecordBatch::try_from_iter([("id", ids)]).unwrap();
        let zone = Zone::default();
        for is_slow in [false, true] {
            let is_asked = Arc::new(AtomicBool::new(false));
            let noted = is_asked.clone();
            let end = stream::poll_fn(move |_| -> Poll<Option<Result<RecordBatch, DataFusionError>>> {
                noted.store(true, Ordering::Relaxed);
                if is_slow { Poll::Pending } else { Poll::Ready(None) }
            });
            let batches = stream::iter([Ok::<_, DataFusionError>(batch.clone())]).chain(end);
            let rows = RecordBatchStreamAdapter::new(batch.schema(), batches);
            let page = Page::read(Box::pin(rows), 0, 2, &zone).await.unwrap();
            assert_eq!((page.rows, page.is_cut, is_asked.load(Ordering::Relaxed)), (2, true, true));
        }
    }
}
