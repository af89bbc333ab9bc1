//! Reads the rows of a finished query's tasks, over pauses of the network. Edge.

use std::time::{Duration, Instant};

use arrow::array::RecordBatch;
use arrow::ipc::reader::StreamReader;
use arrow_flight::decode::FlightRecordBatchStream;
use arrow_flight::error::FlightError;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::EngineError;
use lake_proto::ErrorClass;
use lake_proto::v1::{ResultLocation, TaskResult};

use super::route::Route;

/// Tries of one fetch without a new row. A dead worker refuses them at once, while each waits for a silent one.
const MAX_TRIES: u32 = 12;
const PAUSE: Duration = Duration::from_millis(250);

/// Rows of one task, as they come.
pub(super) type Rows = BoxStream<'static, Result<RecordBatch, FetchError>>;

#[derive(Debug)]
pub(super) struct FetchError {
    pub(super) error: EngineError,
    /// The Flight address of the worker, when another worker could make the rows again.
    pub(super) holder: Option<String>,
}

/// Opens the rows of a task. A fetch that fails is continued, unless it has failed for longer than `patience`.
pub(super) async fn rows(result: TaskResult, route: Route, patience: Duration) -> Result<Rows, FetchError> {
    let Some(location) = result.location else {
        let batches = decode(&result.inline_ipc).map_err(|error| FetchError { error, holder: None })?;
        return Ok(stream::iter(batches).map(Ok).boxed());
    };
    let mut fetch = Box::new(Fetch { location, route, patience, batches: None, received: 0, delivered: 0 });
    let Some(first) = fetch.next_batch().await? else { return Ok(stream::empty().boxed()) };
    let rest = stream::try_unfold(fetch, |mut fetch| async move {
        let batch = fetch.next_batch().await?;
        Ok::<_, FetchError>(batch.map(|batch| (batch, fetch)))
    });
    Ok(stream::iter([Ok(first)]).chain(rest).boxed())
}

pub(super) async fn collect(
    result: TaskResult,
    route: Route,
    patience: Duration,
) -> Result<Vec<RecordBatch>, FetchError> {
    rows(result, route, patience).await?.try_collect().await
}

pub(super) fn address(location: &ResultLocation) -> String {
    format!("{}:{}", location.host, location.flight_port)
}

struct Fetch {
    location: ResultLocation,
    route: Route,
    patience: Duration,
    batches: Option<FlightRecordBatchStream>,
    /// Rows of the current stream. Each stream begins at the start of the same file.
    received: usize,
    delivered: usize,
}

impl Fetch {
    async fn next_batch(&mut self) -> Result<Option<RecordBatch>, FetchError> {
        let (began, mut tries) = (Instant::now(), 0);
        loop {
            let error = match Box::pin(self.read()).await {
                Ok(batch) => return Ok(batch),
                Err(error) => error,
            };
            tries += 1;
            match error.class() {
                ErrorClass::Unavailable if tries < MAX_TRIES && began.elapsed() < self.patience => {
                    tokio::time::sleep(PAUSE).await;
                }
                ErrorClass::Unavailable | ErrorClass::NotFound => {
                    let holder = address(&self.location);
                    let message =
                        format!("the driver cannot fetch the rows of a task from the worker at {holder}: {error}");
                    let error = EngineError::unavailable("result-fetch", message);
                    return Err(FetchError { error, holder: Some(holder) });
                }
                _ => return Err(FetchError { error, holder: None }),
            }
        }
    }

    async fn read(&mut self) -> Result<Option<RecordBatch>, EngineError> {
        let mut batches = match self.batches.take() {
            Some(batches) => batches,
            None => {
                self.received = 0;
                self.route.open(&address(&self.location), &self.location).await?
            }
        };
        let broken = |error: FlightError| EngineError::unavailable("result-fetch", error.to_string());
        while let Some(batch) = batches.try_next().await.map_err(broken)? {
            self.received += batch.num_rows();
            let new = self.received.saturating_sub(self.delivered);
            if new > 0 {
                self.delivered = self.received;
                self.batches = Some(batches);
                return Ok(Some(batch.slice(batch.num_rows() - new, new)));
            }
        }
        Ok(None)
    }
}

fn decode(ipc: &[u8]) -> Result<Vec<RecordBatch>, EngineError> {
    if ipc.is_empty() {
        return Ok(Vec::new());
    }
    Ok(StreamReader::try_new(ipc, None)?.collect::<Result<Vec<_>, _>>()?)
}
