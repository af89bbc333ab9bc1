//! One execution: its responses are kept until the client has them, so that it can go on after its connection broke. Edge: tasks
//! that wait for each other.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::Stream;
use futures::stream::unfold;
use lake_spark_proto::ExecutePlanResponse;
use lake_spark_proto::execute_plan_response::{ResponseType, ResultComplete};
use parking_lot::Mutex;
use prost::Message as _;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::problem::unknown_handle;

/// Responses that wait for the client. Beyond it the query waits, too.
const MOST_BYTES: usize = 10 << 20;
/// Responses that were sent and not released, for a client that reattaches. Beyond it the oldest go.
const MAX_SENT_BYTES: usize = 16 << 20;
/// Without a reader for so long, an operation ends: its client is gone.
const ABANDONED: Duration = Duration::from_secs(300);

/// One execution of a client.
#[derive(Debug)]
pub(super) struct Operation {
    pub(super) id: String,
    pub(super) tags: Vec<String>,
    session_id: String,
    server_id: String,
    /// Whether the client comes back when its connection breaks.
    is_reattachable: bool,
    kept: Mutex<Kept>,
    changed: Notify,
    /// Ends the query.
    pub(super) stopped: CancellationToken,
}

#[derive(Debug)]
struct Kept {
    responses: VecDeque<ExecutePlanResponse>,
    /// Number of the first response that is kept; they count from 0.
    first: usize,
    /// Number of the first response that no reader has got.
    unsent: usize,
    unsent_bytes: usize,
    sent_bytes: usize,
    /// How it ended.
    end: Option<Result<(), Status>>,
    readers: usize,
    used: Instant,
}

/// What a reader gets: a response, the failure that ends them, or nothing any more.
type Next = Option<Result<ExecutePlanResponse, Status>>;

impl Operation {
    /// An operation of this session, which has an id on either side.
    pub(super) fn new(
        id: String,
        tags: Vec<String>,
        (session_id, server_id): (String, String),
        is_reattachable: bool,
        stopped: CancellationToken,
    ) -> Arc<Self> {
        let responses = VecDeque::new();
        let kept = Kept {
            responses,
            first: 0,
            unsent: 0,
            unsent_bytes: 0,
            sent_bytes: 0,
            end: None,
            readers: 0,
            used: Instant::now(),
        };
        let (kept, changed) = (Mutex::new(kept), Notify::new());
        Arc::new(Self { id, tags, session_id, server_id, is_reattachable, kept, changed, stopped })
    }

    /// Gives the client a response, after it has taken enough of the earlier ones.
    pub(super) async fn send(&self, response: ExecutePlanResponse) {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if self.kept.lock().unsent_bytes < MOST_BYTES {
                break;
            }
            changed.await;
        }
        self.add(response);
    }

    fn add(&self, mut response: ExecutePlanResponse) {
        let mut kept = self.kept.lock();
        // A stopped query runs until it next yields.
        if kept.end.is_some() {
            return;
        }
        response.session_id.clone_from(&self.session_id);
        response.server_side_session_id.clone_from(&self.server_id);
        response.operation_id.clone_from(&self.id);
        response.response_id = format!("{}_{}", self.id, kept.first + kept.responses.len());
        kept.unsent_bytes += response.encoded_len();
        kept.responses.push_back(response);
        drop(kept);
        self.changed.notify_waiters();
    }

    /// The last word, after which nothing is sent.
    pub(super) fn end(&self, outcome: Result<(), Status>) {
        if outcome.is_ok() {
            let complete = ResponseType::ResultComplete(ResultComplete::default());
            self.add(ExecutePlanResponse { response_type: Some(complete), ..ExecutePlanResponse::default() });
        }
        self.kept.lock().end = Some(outcome);
        self.changed.notify_waiters();
    }

    /// The responses behind the one with this id, or all.
    ///
    /// # Errors
    /// When they are not kept any more.
    pub(super) fn read(
        self: &Arc<Self>,
        last: Option<&str>,
    ) -> Result<impl Stream<Item = Result<ExecutePlanResponse, Status>> + Send + use<>, Status> {
        let next = last.map_or(Some(0), |last| self.number(last).map(|last| last + 1));
        let next = next.filter(|next| *next >= self.kept.lock().first);
        let next = next.ok_or_else(not_kept)?;
        let reader = Reader::new(self.clone());
        Ok(unfold((reader, next, false), |(reader, next, is_over)| async move {
            if is_over {
                return None;
            }
            let response = reader.0.wait(next).await?;
            let has_failed = response.is_err();
            Some((response, (reader, next + 1, has_failed)))
        }))
    }

    async fn wait(&self, number: usize) -> Next {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            match self.next(number) {
                Poll::Ready(next) => return next,
                Poll::Pending => changed.await,
            }
        }
    }

    fn next(&self, number: usize) -> Poll<Next> {
        let mut kept = self.kept.lock();
        let found = number.checked_sub(kept.first).and_then(|at| kept.responses.get(at)).cloned();
        if number < kept.first {
            return Poll::Ready(Some(Err(not_kept())));
        }
        if let Some(response) = found {
            if number == kept.unsent {
                while kept.sent_bytes > MAX_SENT_BYTES && kept.first + 1 < number {
                    let oldest = kept.first;
                    self.forget(&mut kept, oldest);
                }
                kept.unsent += 1;
                kept.unsent_bytes -= response.encoded_len();
                kept.sent_bytes += response.encoded_len();
                self.changed.notify_waiters();
            }
            if !self.is_reattachable {
                self.forget(&mut kept, number);
            }
            return Poll::Ready(Some(Ok(response)));
        }
        match &kept.end {
            Some(Err(status)) => Poll::Ready(Some(Err(status.clone()))),
            Some(Ok(())) => Poll::Ready(None),
            None => Poll::Pending,
        }
    }

    /// The client has this response and those before it.
    pub(super) fn release(&self, response_id: &str) {
        if let Some(number) = self.number(response_id) {
            self.forget(&mut self.kept.lock(), number);
        }
    }

    fn forget(&self, kept: &mut Kept, number: usize) {
        while kept.first <= number
            && let Some(response) = kept.responses.pop_front()
        {
            let bytes = if kept.first < kept.unsent { &mut kept.sent_bytes } else { &mut kept.unsent_bytes };
            *bytes -= response.encoded_len();
            kept.first += 1;
            kept.unsent = kept.unsent.max(kept.first);
        }
        self.changed.notify_waiters();
    }

    fn number(&self, response_id: &str) -> Option<usize> {
        response_id.strip_prefix(&self.id)?.strip_prefix('_')?.parse().ok()
    }

    /// Whether it still runs.
    pub(super) fn is_running(&self) -> bool {
        self.kept.lock().end.is_none()
    }

    /// Whether its client has gone without a word.
    pub(super) fn is_abandoned(&self, now: Instant) -> bool {
        let kept = self.kept.lock();
        kept.readers == 0 && now.duration_since(kept.used) > ABANDONED
    }
}

fn not_kept() -> Status {
    unknown_handle("INVALID_HANDLE", "this response is not kept any more: run it again")
}

/// A connection that reads the responses.
struct Reader(Arc<Operation>);

impl Reader {
    fn new(operation: Arc<Operation>) -> Self {
        operation.kept.lock().readers += 1;
        Self(operation)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut kept = self.0.kept.lock();
        kept.readers = kept.readers.saturating_sub(1);
        kept.used = Instant::now();
        if !self.0.is_reattachable {
            self.0.stopped.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;
    use lake_spark_proto::execute_plan_response::ArrowBatch;

    use super::*;

    fn operation(is_reattachable: bool) -> Arc<Operation> {
        let ids = ("s".to_owned(), "server".to_owned());
        Operation::new("o".to_owned(), Vec::new(), ids, is_reattachable, CancellationToken::new())
    }

    fn rows(bytes: usize) -> ExecutePlanResponse {
        let batch = ArrowBatch { row_count: 1, data: vec![0_u8; bytes].into(), ..ArrowBatch::default() };
        ExecutePlanResponse { response_type: Some(ResponseType::ArrowBatch(batch)), ..ExecutePlanResponse::default() }
    }

    #[tokio::test]
    async fn a_client_that_lost_its_connection_goes_on_behind_its_last_response() {
        let operation = operation(true);
        operation.send(rows(1)).await;
        operation.send(rows(2)).await;
        operation.end(Ok(()));
        let first: Vec<_> = operation.read(None).unwrap().take(1).collect().await;
        let first = first.into_iter().next().unwrap().unwrap();
        assert_eq!((first.session_id.as_str(), first.server_side_session_id.as_str()), ("s", "server"));
        let rest: Vec<_> = operation.read(Some(&first.response_id)).unwrap().collect().await;
        let rest: Vec<_> = rest.into_iter().map(Result::unwrap).collect();
        assert_eq!(rest.len(), 2);
        assert!(matches!(rest.last().unwrap().response_type, Some(ResponseType::ResultComplete(_))));

        operation.release(&first.response_id);
        assert!(operation.read(None).is_err());
        assert!(operation.read(Some("of another operation")).is_err());
        assert_eq!(operation.read(Some(&first.response_id)).unwrap().count().await, 2);
        assert!(!operation.is_running() && !operation.stopped.is_cancelled());
    }

    #[tokio::test]
    async fn a_query_waits_for_a_client_that_does_not_read() {
        let operation = operation(true);
        operation.send(rows(MOST_BYTES)).await;
        let late = operation.send(rows(1));
        tokio::pin!(late);
        assert!(futures::poll!(late.as_mut()).is_pending());
        operation.release("o_0");
        late.await;
        operation.end(Err(Status::internal("it failed")));
        let rest: Vec<_> = operation.read(Some("o_0")).unwrap().collect().await;
        assert_eq!(rest.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false]);
    }

    #[tokio::test]
    async fn a_query_ends_with_the_connection_of_a_client_that_does_not_come_back() {
        let operation = operation(false);
        operation.send(rows(1)).await;
        let mut responses = Box::pin(operation.read(None).unwrap());
        assert!(responses.next().await.unwrap().is_ok());
        assert!(!operation.stopped.is_cancelled());
        drop(responses);
        assert!(operation.stopped.is_cancelled());
    }
}
