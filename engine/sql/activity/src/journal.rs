//! Which statements run in a process that answers people, and which have run, for those who watch it. Edge: a clock.
//!
//! Each session enters its statements here, with its user. The last ones are kept in memory, and each goes to the audit when it ends.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arrow::array::RecordBatch;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use futures::{StreamExt as _, stream};
use lake_engine_base::commit_gate::{COMMIT_GRACE, CommitGate, IN_DOUBT};
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result, author};
use lake_engine_session::security_barrier::has_barrier;
use lake_engine_tables::catalog::User;
use lake_proto::{ErrorClass, Fault, QueryState};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::Answer;
use crate::audit::{Audit, Event};
use crate::queue::Place;

/// Statements that are kept, those included that run.
const MOST_KEPT: usize = 200;
/// Characters that are kept of a statement, and of its plan.
const MOST_TEXT: usize = 20_000;
const ON_PAGE: &str = "the statement was cancelled on a page of the gateway";

/// The statements of a process.
#[derive(Default)]
pub struct Journal {
    kept: Mutex<Kept>,
    audit: OnceLock<Arc<Audit>>,
}

#[derive(Default)]
struct Kept {
    last_id: u64,
    /// The oldest first.
    entries: VecDeque<Arc<Entry>>,
}

struct Entry {
    id: u64,
    /// As it was at the beginning.
    event: Event,
    audit: Option<Arc<Audit>>,
    reads: ReadSet,
    began: Instant,
    cancelled: CancellationToken,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    state: QueryState,
    rows: u64,
    duration_ms: Option<u64>,
    fault: Option<Fault>,
    /// While the statement runs. A plan holds the memory of its operators, so only its text is kept.
    plan: Option<Arc<dyn ExecutionPlan>>,
    plan_text: String,
    is_remembered: bool,
    /// In the queue; 0 when it does not wait.
    number: usize,
    waited: Duration,
    /// While it runs. Others may hold it, too.
    place: Option<Arc<Place>>,
}

/// A statement as it stands now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded {
    /// Its number in this process.
    pub id: u64,
    /// For whom it runs.
    pub user: User,
    /// As it was written, or its beginning.
    pub text: String,
    /// When it began.
    pub began_ms: u64,
    /// How long it took, or has taken, with the time in the queue.
    pub duration_ms: u64,
    /// Its number among the queries that wait for others to end; 0 when it does not wait.
    pub number: usize,
    /// How long it waited for them.
    pub waited_ms: u64,
    /// Whether it got the remembered answer of an earlier one.
    pub is_remembered: bool,
    /// Rows that it has given or changed.
    pub rows: u64,
    /// Cancelled is also what its client did not read to the end.
    pub state: QueryState,
    /// Why it failed or was cancelled.
    pub fault: Option<Fault>,
}

impl Journal {
    /// All that are kept, the newest first.
    pub fn all(&self) -> Vec<Recorded> {
        let entries = self.kept.lock().entries.clone();
        entries.iter().rev().map(|entry| entry.recorded()).collect()
    }

    /// A statement with its plan and, as far as it runs in this process, what each operator has done. There is no plan for a
    /// command.
    pub fn find(&self, id: u64) -> Option<(Recorded, String)> {
        let entry = self.entry(id)?;
        Some((entry.recorded(), entry.plan_text()))
    }

    /// Ends a statement. Nothing happens when it has ended, or is not known.
    pub fn cancel(&self, id: u64) {
        if let Some(entry) = self.entry(id) {
            entry.cancelled.cancel();
        }
    }

    /// Has statements recorded there from now on. Only the first call counts.
    pub fn set_audit(&self, audit: Arc<Audit>) {
        self.audit.get_or_init(|| audit);
    }

    /// Where statements are recorded, if they are.
    pub fn audit(&self) -> Option<&Arc<Audit>> {
        self.audit.get()
    }

    /// Records what is no statement that runs, such as a login, or a statement that was refused while it was planned.
    pub fn record(&self, event: Event) {
        if let Some(audit) = self.audit() {
            audit.record(shortened(event));
        }
    }

    /// A statement begins. `event` has its caller and its text.
    pub fn begin(&self, event: Event) -> Running {
        let mut kept = self.kept.lock();
        kept.last_id += 1;
        let entry = Arc::new(Entry {
            id: kept.last_id,
            event: shortened(event),
            audit: self.audit().cloned(),
            reads: ReadSet::default(),
            began: Instant::now(),
            cancelled: CancellationToken::new(),
            progress: Mutex::default(),
        });
        if kept.entries.len() >= MOST_KEPT
            && let Some(oldest) = kept.entries.iter().position(|entry| !entry.is_running())
        {
            kept.entries.remove(oldest);
        }
        kept.entries.push_back(entry.clone());
        Running(entry)
    }

    fn entry(&self, id: u64) -> Option<Arc<Entry>> {
        self.kept.lock().entries.iter().find(|entry| entry.id == id).cloned()
    }
}

impl Entry {
    fn is_running(&self) -> bool {
        self.progress.lock().state == QueryState::Running
    }

    fn recorded(&self) -> Recorded {
        let progress = self.progress.lock();
        Recorded {
            id: self.id,
            user: self.event.caller.as_ref().map_or(User::Unknown, |caller| caller.user.clone()),
            text: self.event.statement.clone().unwrap_or_default(),
            began_ms: self.event.time.timestamp_millis().try_into().unwrap_or_default(),
            duration_ms: progress.duration_ms.unwrap_or_else(|| self.elapsed_ms()),
            number: progress.number,
            waited_ms: progress.waited.as_millis().try_into().unwrap_or(u64::MAX),
            is_remembered: progress.is_remembered,
            rows: progress.rows,
            state: progress.state,
            fault: progress.fault.clone(),
        }
    }

    fn plan_text(&self) -> String {
        let progress = self.progress.lock();
        progress.plan.as_ref().map_or_else(|| progress.plan_text.clone(), written)
    }

    fn elapsed_ms(&self) -> u64 {
        self.began.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
    }
}

/// Looks at the plan of a statement.
pub struct Watch(Arc<Entry>);

impl Watch {
    /// Shows this plan from now on, unless it would say something about rows that a view hides.
    pub fn follow(&self, plan: &Arc<dyn ExecutionPlan>) {
        self.0.progress.lock().plan = Some(plan.clone()).filter(|plan| !has_barrier(plan));
    }

    /// Shows that it gets a remembered answer.
    pub fn remember(&self) {
        self.0.progress.lock().is_remembered = true;
    }

    /// Shows its number in the queue.
    pub fn wait(&self, number: usize) {
        self.0.progress.lock().number = number;
    }

    pub fn has_place(&self) -> bool {
        self.0.progress.lock().place.is_some()
    }

    /// Holds a place that it has waited for until the statement ends.
    pub fn hold(&self, place: Arc<Place>, waited: Duration) {
        let mut progress = self.0.progress.lock();
        progress.place = Some(place);
        progress.waited = waited;
    }
}

/// A statement that runs, until this is dropped.
pub struct Running(Arc<Entry>);

impl Running {
    pub fn watch(&self) -> Watch {
        Watch(self.0.clone())
    }

    /// The answer, whose rows are counted. `start` is dropped when the statement is cancelled, but not within a commit.
    ///
    /// # Errors
    /// Those of `start`; `cancelled` (code `query-cancelled`).
    pub async fn answer(self, start: impl Future<Output = Result<Answer>>) -> Result<Answer> {
        let gate = CommitGate::current();
        let user = self.0.event.caller.as_ref().and_then(|caller| caller.author());
        let start = author::scope(user, self.0.reads.clone().scope(Box::pin(start)));
        let mut start = Box::pin(gate.clone().scope(start));
        let ended = tokio::select! {
            biased;
            () = self.0.cancelled.cancelled() => None,
            outcome = &mut start => Some(outcome),
        };
        let outcome = match ended {
            Some(outcome) => outcome,
            None if gate.try_close() => Err(cancelled(ON_PAGE)),
            None => gate
                .finish(start, COMMIT_GRACE)
                .await
                .unwrap_or_else(|| Err(cancelled(&format!("{ON_PAGE}; {IN_DOUBT}")))),
        };
        match outcome {
            Ok(Answer::Rows(rows)) => Ok(Answer::Rows(self.counted(rows))),
            Ok(Answer::Done { command, rows, changes }) => {
                self.0.progress.lock().rows = rows.unwrap_or_default();
                self.end(QueryState::Finished, None);
                Ok(Answer::Done { command, rows, changes })
            }
            Err(error) => {
                self.fail(&error);
                Err(error)
            }
        }
    }

    fn counted(self, rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
        let columns = rows.schema();
        let counted = stream::unfold(Some((self, rows)), |state| async move {
            let (running, mut rows) = state?;
            let next: Option<Result<RecordBatch>> = tokio::select! {
                biased;
                () = running.0.cancelled.cancelled() => Some(Err(cancelled(ON_PAGE))),
                next = rows.next() => next.map(|batch| batch.map_err(EngineError::from)),
            };
            match next {
                Some(Ok(batch)) => {
                    let more = u64::try_from(batch.num_rows()).unwrap_or_default();
                    running.0.progress.lock().rows += more;
                    Some((Ok(batch), Some((running, rows))))
                }
                Some(Err(error)) => {
                    running.fail(&error);
                    Some((Err(DataFusionError::from(error)), None))
                }
                None => {
                    running.end(QueryState::Finished, None);
                    None
                }
            }
        });
        Box::pin(RecordBatchStreamAdapter::new(columns, counted))
    }

    fn fail(&self, error: &EngineError) {
        let fault = Fault::from(error.clone());
        let state = if fault.class == ErrorClass::Cancelled { QueryState::Cancelled } else { QueryState::Failed };
        self.end(state, Some(fault));
    }

    /// Only the first end counts.
    fn end(&self, state: QueryState, fault: Option<Fault>) {
        let mut progress = self.0.progress.lock();
        if progress.state == QueryState::Running {
            progress.state = state;
            progress.fault = fault;
            progress.duration_ms = Some(self.0.elapsed_ms());
            progress.plan_text = progress.plan.take().as_ref().map(written).unwrap_or_default();
            progress.number = 0;
            progress.place = None;
            if let Some(audit) = &self.0.audit {
                let (tables, columns) = (self.0.reads.names(), self.0.reads.columns());
                let (rows, duration_ms) = (Some(progress.rows), progress.duration_ms);
                audit.record(
                    Event { tables, columns, rows, duration_ms, ..self.0.event.clone() }
                        .with_fault(progress.fault.as_ref()),
                );
            }
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.fail(&cancelled("its client has cancelled it, or did not read to the end"));
    }
}

fn shortened(mut event: Event) -> Event {
    if let Some(text) = event.statement.as_mut().filter(|text| text.len() > MOST_TEXT) {
        *text = text.chars().take(MOST_TEXT).collect();
    }
    event
}

fn written(plan: &Arc<dyn ExecutionPlan>) -> String {
    let text = DisplayableExecutionPlan::with_metrics(plan.as_ref()).indent(false).to_string();
    text.chars().take(MOST_TEXT).collect()
}

fn cancelled(why: &str) -> EngineError {
    EngineError::new(ErrorClass::Cancelled, "query-cancelled", why)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;
    use crate::Caller;
    use crate::audit::Kind;

    fn statement(user: &User, text: &str) -> Event {
        let caller = Arc::new(Caller::new(user.clone(), "ann", None, "test"));
        Event { statement: Some(text.to_owned()), ..Event::by(Kind::Statement, caller) }
    }

    #[tokio::test]
    async fn a_statement_that_is_cancelled_ends_and_says_so() {
        let journal = Journal::default();
        let ann = User::Named("ann".to_owned());
        let running = journal.begin(statement(&ann, "select 1"));
        let answer = running.answer(pending());
        journal.cancel(1);
        journal.cancel(7);
        let Err(error) = answer.await else { panic!("it never ends by itself") };
        assert_eq!((error.class(), error.code()), (ErrorClass::Cancelled, "query-cancelled"));
        let (recorded, plan) = journal.find(1).unwrap();
        assert_eq!((recorded.user, recorded.state, plan.as_str()), (ann, QueryState::Cancelled, ""));
    }

    #[tokio::test]
    async fn the_last_statements_are_kept_and_all_that_run() {
        let journal = Journal::default();
        let first = journal.begin(statement(&User::Unknown, "the first one"));
        for _ in 0..MOST_KEPT {
            let done = Answer::Done { command: "INSERT 0".to_owned(), rows: Some(3), changes: None };
            journal.begin(statement(&User::Administrator, "insert")).answer(async { Ok(done) }).await.unwrap();
        }
        let all = journal.all();
        assert_eq!((all.len(), all.last().map(|recorded| recorded.id)), (MOST_KEPT, Some(1)));
        assert_eq!(all.first().map(|recorded| (recorded.rows, recorded.state)), Some((3, QueryState::Finished)));
        drop(first);
        assert_eq!(journal.find(1).unwrap().0.state, QueryState::Cancelled);
    }
}
