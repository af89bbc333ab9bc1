//! What a PySpark program does, by the lines that cause it, for the pages of the masters. Edge: a task-local value, a clock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use datafusion::physical_plan::ExecutionPlan;
use lake_proto::host::now_ms;
use lake_proto::quantity::counted;
use lake_proto::v1::{self, ProgramAction, StreamProgress};
use lake_proto::{ErrorCode, Fault};
use parking_lot::Mutex;

/// How the tag of an operation begins that has `file:line`, a line break and that line of the program.
const SITE_TAG: &str = "lake.site=";
const MAX_ACTIONS: usize = 200;
const MAX_QUERIES_PER_ACTION: usize = 20;
const MAX_PLAN_LINES: usize = 40;
const MAX_STREAMS: usize = 100;
const MAX_CHARACTERS: usize = 300;

tokio::task_local! {
    static CURRENT: Option<Action>;
}

/// Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ProgramActivity(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    actions: Vec<ProgramAction>,
    calls_left_out: u64,
    /// By the index of an action, the URL that its call is writing, and when that began.
    writing: BTreeMap<usize, (String, Instant)>,
    /// By the index of an action, the last plan of its call. Its metrics are complete only when that ends.
    plans: BTreeMap<usize, Arc<dyn ExecutionPlan>>,
    /// By URL, why the last write there has failed.
    failed_writes: BTreeMap<String, Fault>,
    /// By the id of the query, which outlasts a restart from its checkpoint.
    streams: BTreeMap<String, StreamProgress>,
}

/// One line of a program.
#[derive(Debug, Clone)]
pub struct Action {
    activity: ProgramActivity,
    index: usize,
}

/// A call that runs until this is dropped.
struct Call {
    action: Action,
    began: Instant,
}

impl ProgramActivity {
    /// Runs an operation as a call of the line that its `tags` name, if they name one.
    ///
    /// # Errors
    /// Those of `work`.
    pub async fn record(&self, tags: &[String], work: impl Future<Output = Result<(), Fault>>) -> Result<(), Fault> {
        let call = tags.iter().find_map(|tag| tag.strip_prefix(SITE_TAG)).and_then(|site| self.begin(site));
        let outcome = Action::scope(call.as_ref().map(|call| call.action.clone()), work).await;
        if let Some(call) = &call {
            call.action.update(|action| {
                action.failure = match &outcome {
                    Ok(()) => String::new(),
                    // The line was left out because it may have a secret, and the message may quote it.
                    Err(fault) if action.code.is_empty() => fault.code.clone(),
                    Err(fault) => cut(&without_traceback(fault)),
                };
            });
            call.action.end_write(outcome.as_ref().err());
        }
        outcome
    }

    /// Shows a streaming query from now on, in the place of an earlier run of it. When there are too many, one that has stopped
    /// makes room.
    pub fn start_stream(&self, id: &str, name: &str, interval_ms: u64) {
        let streams = &mut self.0.lock().streams;
        let stopped = streams.iter().filter(|(_, stream)| stream.is_stopped);
        let oldest = stopped.min_by_key(|(_, stream)| stream.started_at_ms).map(|(id, _)| id.clone());
        if streams.len() >= MAX_STREAMS && oldest.and_then(|oldest| streams.remove(&oldest)).is_none() {
            return;
        }
        let stream = StreamProgress { name: cut(name), started_at_ms: now_ms(), interval_ms, ..Default::default() };
        streams.insert(id.to_owned(), stream);
    }

    /// Notes a look at the sources that began at `began_ms`, with the rows of the batch that it led to.
    pub fn record_poll(&self, id: &str, began_ms: i64, rows: Option<u64>, backlog: Vec<v1::SourceBacklog>) {
        let began_ms = began_ms.unsigned_abs();
        self.update_stream(id, |stream| {
            if let Some(rows) = rows {
                stream.rounds += 1;
                stream.rows += rows;
                stream.busy_ms += now_ms().saturating_sub(began_ms);
            }
            if !backlog.iter().any(|source| source.is_pending) {
                stream.caught_up_at_ms = began_ms;
            }
            stream.backlog = backlog;
        });
    }

    /// Notes an error of a streaming query, which may go on.
    pub fn record_stream_error(&self, id: &str, fault: &Fault) {
        self.update_stream(id, |stream| (stream.last_error, stream.last_error_at_ms) = (cut(&fault.message), now_ms()));
    }

    /// Notes the end of a streaming query.
    pub fn stop_stream(&self, id: &str, failure: Option<&Fault>) {
        failure.into_iter().for_each(|fault| self.record_stream_error(id, fault));
        self.update_stream(id, |stream| stream.is_stopped = true);
    }

    /// The URLs whose last writes have failed. The messages are those of their actions, which may quote rows.
    pub fn failed_writes(&self) -> BTreeMap<String, Fault> {
        self.0.lock().failed_writes.clone()
    }

    /// All of it, with the URLs that the program has read.
    pub fn report(&self, inputs: Vec<String>) -> v1::ProgramActivity {
        let state = self.0.lock();
        let (actions, streams) = (state.actions.clone(), state.streams.values().cloned().collect());
        v1::ProgramActivity { actions, calls_left_out: state.calls_left_out, inputs, streams }
    }

    fn begin(&self, tag: &str) -> Option<Call> {
        let (site, code) = tag.split_once('\n').unwrap_or((tag, ""));
        let (site, mut state) = (cut(site), self.0.lock());
        let index = state.actions.iter().position(|action| action.site == site).unwrap_or(state.actions.len());
        if index == MAX_ACTIONS {
            state.calls_left_out += 1;
            return None;
        }
        if index == state.actions.len() {
            state.actions.push(ProgramAction { site, code: cut(code), started_at_ms: now_ms(), ..Default::default() });
        }
        let action = state.actions.get_mut(index)?;
        (action.calls, action.running) = (action.calls + 1, action.running + 1);
        Some(Call { action: Action { activity: self.clone(), index }, began: Instant::now() })
    }

    fn update_stream(&self, id: &str, change: impl FnOnce(&mut StreamProgress)) {
        if let Some(stream) = self.0.lock().streams.get_mut(id) {
            change(stream);
        }
    }
}

impl Action {
    /// That of the current task.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok().flatten()
    }

    /// Runs `work` for this line. What moves a query to another task must take it along.
    pub fn scope<F: Future>(action: Option<Self>, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(action, work)
    }

    /// Notes why large work of it runs on the program's host.
    pub fn set_local_reason(&self, reason: &str) {
        // The line was left out because it may have a secret, and the reason may quote it.
        self.update(|action| action.local_reason = cut(if action.code.is_empty() { "see its log" } else { reason }));
    }

    /// Notes a plan that its call is about to run.
    pub fn set_plan(&self, plan: &Arc<dyn ExecutionPlan>) {
        let mut state = self.activity.0.lock();
        // Work that outlives its call would keep the memory of the plan.
        if state.actions.get(self.index).is_some_and(|action| action.running > 0) {
            state.plans.insert(self.index, plan.clone());
        }
    }

    /// Notes that its call writes to this URL.
    pub fn begin_write(&self, url: &str) {
        let mut state = self.activity.0.lock();
        if state.writing.get(&self.index).is_none_or(|(known, _)| known != url) {
            state.writing.insert(self.index, (url.to_owned(), Instant::now()));
        }
    }

    /// How long its call has been writing.
    pub fn write_time(&self) -> Duration {
        self.activity.0.lock().writing.get(&self.index).map_or(Duration::ZERO, |(_, began)| began.elapsed())
    }

    fn end_write(&self, failure: Option<&Fault>) {
        let mut state = self.activity.0.lock();
        let Some((url, _)) = state.writing.remove(&self.index) else { return };
        state.failed_writes.remove(&url);
        if let Some(fault) = failure.filter(|_| state.failed_writes.len() < MAX_ACTIONS) {
            let message = state.actions.get(self.index).map(|action| action.failure.clone()).unwrap_or_default();
            state.failed_writes.insert(url, Fault { message, ..fault.clone() });
        }
    }

    /// Notes a query that workers run for it.
    pub fn add_query(&self, id: &str) {
        self.update(|action| {
            if action.query_ids.len() == MAX_QUERIES_PER_ACTION {
                action.query_ids.remove(0);
            }
            action.query_ids.push(id.to_owned());
        });
    }

    fn update(&self, change: impl FnOnce(&mut ProgramAction)) {
        if let Some(action) = self.activity.0.lock().actions.get_mut(self.index) {
            change(action);
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let took_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let plan = self.action.activity.0.lock().plans.remove(&self.action.index);
        let outline = plan.as_ref().map(plan_outline);
        self.action.update(|action| {
            (action.running, action.busy_ms, action.ended_at_ms) =
                (action.running - 1, action.busy_ms + took_ms, now_ms());
            outline.into_iter().for_each(|outline| action.plan = outline);
        });
    }
}

/// The message of a Python function ends with its exception, which must not be cut off.
fn without_traceback(fault: &Fault) -> String {
    let parts = fault.message.split_once(" failed: ").zip(fault.message.lines().last());
    match parts.filter(|((_, traceback), _)| fault.kind() == ErrorCode::PythonException && traceback.contains('\n')) {
        Some(((function, _), exception)) => format!("{function} failed: {exception}"),
        None => fault.message.clone(),
    }
}

fn plan_outline(plan: &Arc<dyn ExecutionPlan>) -> String {
    let (mut lines, mut open) = (Vec::new(), vec![(0, plan)]);
    while let Some((depth, operator)) = open.pop() {
        if lines.len() == MAX_PLAN_LINES {
            lines.push("…".to_owned());
            break;
        }
        let metrics = operator.metrics().unwrap_or_default();
        let rows = metrics.output_rows().map(|rows| format!(": {}", counted(rows, "row"))).unwrap_or_default();
        let time = metrics.elapsed_compute().map(|nanoseconds| nanoseconds / 1_000_000).filter(|ms| *ms > 0);
        let time = time.map(|ms| format!(", {ms} ms")).unwrap_or_default();
        lines.push(format!("{}{}{rows}{time}", " ".repeat(depth), operator.name().trim_end_matches("Exec")));
        open.extend(operator.children().into_iter().rev().map(|child| (depth + 1, child)));
    }
    lines.join("\n")
}

fn cut(string: &str) -> String {
    string.chars().take(MAX_CHARACTERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_of_a_line_are_one_action_and_the_report_stays_small() {
        let activity = ProgramActivity::default();
        let tags = |line: usize| vec!["mine".to_owned(), format!("{SITE_TAG}job.py:{line}\ndf.count()")];
        for query in 0..50 {
            let work = async {
                Action::current().unwrap().add_query(&query.to_string());
                Err(Fault::internal("broken"))
            };
            activity.record(&tags(0), work).await.unwrap_err();
        }
        for line in 1..MAX_ACTIONS + 3 {
            activity.record(&tags(line), async { Ok(()) }).await.unwrap();
        }
        let report = activity.report(Vec::new());
        assert_eq!((report.actions.len(), report.calls_left_out), (MAX_ACTIONS, 3));
        let first = &report.actions[0];
        assert_eq!((&*first.site, &*first.code, &*first.failure), ("job.py:0", "df.count()", "broken"));
        assert_eq!((first.calls, first.running, first.query_ids.len()), (50, 0, MAX_QUERIES_PER_ACTION));
    }

    #[test]
    fn a_stream_has_caught_up_only_when_no_source_has_more() {
        let activity = ProgramActivity::default();
        activity.start_stream("id", "orders", 0);
        let backlog = |is_pending| vec![v1::SourceBacklog { is_pending, ..Default::default() }];
        activity.record_poll("id", 1_000, Some(5), backlog(false));
        activity.record_poll("id", 2_000, Some(7), backlog(true));
        let stream = activity.report(Vec::new()).streams.remove(0);
        assert_eq!((stream.rounds, stream.rows, stream.caught_up_at_ms), (2, 12, 1_000));
    }
}
