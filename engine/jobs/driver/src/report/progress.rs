//! The steps of a run as the master and the submitter get them: where they are, when they ran, what they read, and what
//! their tables have become. Nothing is decided by it, and no step waits for it. Edge.

use std::time::Duration;

use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{Size, Snapshot, Stays, history, size_after};
use lake_engine_tables::write::Uncommitted;
use lake_job::{Pipeline, Table};
use lake_proto::host::now_ms;
use lake_proto::v1::{
    NamedFigure, StepDetails, StepProgress, StepRecord, StepRounds, TableAfter, TableColumn, TableSize,
};
use lake_proto::{ErrorClass, StepState};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::event::StepEvent;
use super::readers;

/// How long the end of a run waits for what is still being found out of its tables.
const TIME_LIMIT: Duration = Duration::from_secs(2);
/// A count reads the whole log of a table, so a job that keeps running makes one for all its commits in this time.
const COUNT_EVERY_MS: u64 = 2_000;
/// Columns of a table that are shown.
const MOST_COLUMNS: usize = 1_000;

/// All steps of a run, at any time.
pub(crate) struct Progress {
    steps: watch::Sender<Vec<StepProgress>>,
    questions: Questions,
    /// A record of the run is kept, for which more is found out than its steps need.
    is_recorded: bool,
}

impl Progress {
    /// Every step of the pipeline is still to run.
    pub(crate) fn new(pipeline: &Pipeline, steps: watch::Sender<Vec<StepProgress>>, is_recorded: bool) -> Self {
        steps.send_replace(pipeline.steps().map(pending).collect());
        Self { steps, questions: Questions::default(), is_recorded }
    }

    /// Shows what has happened to the step at `index`.
    pub(crate) fn take(&self, index: usize, event: StepEvent<'_>) {
        match event {
            StepEvent::Started => self.update(index, |step| {
                step.state = StepState::Running.to_string();
                step.details.get_or_insert_default().started_at_ms = now_ms();
            }),
            StepEvent::Opened { version } => self.detail(index, |details| details.version_before = version),
            StepEvent::Pinned(inputs) => self.update(index, |step| {
                step.details.get_or_insert_default().reads = inputs.reads();
                step.notes = inputs.notes();
            }),
            StepEvent::Noted { text, .. } => self.update(index, |step| step.notes.push(text.to_owned())),
            // By now it is known how many files its tables have.
            StepEvent::Planned { inputs, .. } => self.detail(index, |details| details.reads = inputs.reads()),
            StepEvent::Moved(stages) => self.update(index, |step| step.stages = stages.to_vec()),
            StepEvent::Violating(rows) => self.detail(index, |details| details.violating = rows.to_vec()),
            StepEvent::Committing => self.update(index, |step| step.state = StepState::Committing.to_string()),
            StepEvent::Refused(found) => self.update(index, |step| step.expectations = found.to_vec()),
            StepEvent::Committed { base, version, rows } => self.committed(index, base, version, rows),
            StepEvent::Recorded(record) | StepEvent::Ended(record) => self.update(index, |step| ended(step, record)),
            StepEvent::Staged(_) => self.update(index, |step| {
                step.state = StepState::Staged.to_string();
                end(step);
            }),
            StepEvent::Failed(error) => self.update(index, |step| failed(step, error)),
            StepEvent::Needed | StepEvent::Resolved(_) | StepEvent::Written { .. } => {}
        }
    }

    /// A round of a job that keeps running begins: what was found out in the one before is over.
    pub(crate) fn round_begins(&self) {
        let now_ms = now_ms();
        self.steps.send_modify(|steps| {
            for step in steps {
                step.stages.clear();
                step.notes.clear();
                step.expectations.clear();
                step.failure = None;
                if let Some(details) = step.details.as_mut().filter(|details| details.started_at_ms > 0) {
                    (details.started_at_ms, details.ended_at_ms) = (now_ms, 0);
                    details.violating.clear();
                }
            }
        });
    }

    /// Shows how each step has gone on, by its table.
    pub(crate) fn show_rounds(&self, rounds: impl Fn(&str) -> StepRounds) {
        self.steps.send_modify(|steps| {
            for step in steps {
                step.rounds = Some(rounds(&step.table));
            }
        });
    }

    /// Shows why a round of a job that keeps running has failed, which is done again.
    pub(crate) fn show_round_error(&self, at_ms: u64, message: &str) {
        self.steps.send_modify(|steps| {
            for rounds in steps.iter_mut().filter_map(|step| step.rounds.as_mut()) {
                (rounds.last_error_at_ms, rounds.last_error) = (at_ms, message.to_owned());
            }
        });
    }

    /// Waits for what is still being found out, not for long.
    pub(crate) async fn settled(&self) {
        self.questions.answered(TIME_LIMIT).await;
    }

    fn update(&self, index: usize, change: impl FnOnce(&mut StepProgress)) {
        self.steps.send_modify(|steps| {
            if let Some(step) = steps.get_mut(index) {
                change(step);
            }
        });
    }

    fn detail(&self, index: usize, change: impl FnOnce(&mut StepDetails)) {
        self.update(index, |step| change(step.details.get_or_insert_default()));
    }

    /// What the table is now is shown at once, how large it is as soon as that is known. Until then the figures of an
    /// earlier round stay.
    fn committed(&self, index: usize, base: &Snapshot, version: i64, rows: &Uncommitted) {
        if !self.is_recorded {
            return;
        }
        let TableAfter { columns, partition_by, .. } = outline(base, version);
        self.detail(index, |details| {
            let earlier = details.table_after.take().unwrap_or_default();
            details.table_after = Some(TableAfter { version, columns, partition_by, ..earlier });
        });
        let counted = Size::of_adds(rows.adds()).map(|size| size.with(&rows.change.returns));
        let (base, stays, progress) = (base.clone(), Stays::without(&rows.change.removes), self.steps.clone());
        self.questions.ask(async move {
            if !is_counted(&progress, index, version).await {
                return;
            }
            let size = async { size_after(&base, version, stays, counted?).await };
            let (said, size) = tokio::join!(history(&base, version), size);
            let said = known(&base, said).unwrap_or_default();
            let size = known(&base, size).flatten();
            progress.send_modify(|steps| {
                let details = steps.get_mut(index).and_then(|step| step.details.as_mut());
                let Some(table) = details.and_then(|details| details.table_after.as_mut()) else { return };
                table.committed_at_ms = said.committed_at_ms;
                table.operation = said.operation;
                // The names of all columns that were read would fill the masters' records.
                let figures = said.metrics.into_iter().filter(|(name, _)| name != readers::METRIC);
                let figures = figures.map(|(name, value)| NamedFigure { name, value });
                table.operation_metrics = figures.collect();
                table.size = size.map(|size| size_of(&base, &size));
            });
        });
    }
}

/// Whether the table of the step at `index` is counted at `version`. After the first round, that is the newest one at each beat,
/// which this waits for.
async fn is_counted(steps: &watch::Sender<Vec<StepProgress>>, index: usize, version: i64) -> bool {
    let has_rounds = steps.borrow().get(index).is_some_and(|step| step.rounds.is_some());
    if !has_rounds {
        return true;
    }
    tokio::time::sleep(Duration::from_millis(COUNT_EVERY_MS - now_ms() % COUNT_EVERY_MS)).await;
    let shown = |step: &StepProgress| Some(step.details.as_ref()?.table_after.as_ref()?.version);
    steps.borrow().get(index).and_then(shown) == Some(version)
}

/// What job.toml says of a step.
fn pending(table: &Table) -> StepProgress {
    let (location, mode) = (table.location.clone(), table.mode.to_string());
    StepProgress {
        table: table.name.to_string(),
        state: StepState::Pending.to_string(),
        details: Some(StepDetails { location, mode, ..StepDetails::default() }),
        ..StepProgress::default()
    }
}

fn ended(step: &mut StepProgress, record: &StepRecord) {
    step.state.clone_from(&record.outcome);
    step.record = Some(record.clone());
    if record.outcome == StepState::Unchanged.name() {
        step.notes.push(format!("unchanged since version {}", record.version));
    }
    end(step);
}

fn failed(step: &mut StepProgress, error: &EngineError) {
    // A step that ends because its run does has not failed.
    let state = if error.class() == ErrorClass::Cancelled { StepState::Killed } else { StepState::Failed };
    step.state = state.to_string();
    step.failure = Some(error.0.clone().into());
    end(step);
}

/// The step ends now, if it has begun: one that an earlier attempt has recorded has not.
fn end(step: &mut StepProgress) {
    if let Some(details) = step.details.as_mut().filter(|details| details.started_at_ms > 0) {
        details.ended_at_ms = now_ms();
    }
}

/// What is being found out while the run goes on.
#[derive(Debug, Default)]
struct Questions {
    asked: Mutex<JoinSet<()>>,
}

impl Questions {
    fn ask(&self, question: impl Future<Output = ()> + Send + 'static) {
        let mut asked = self.asked.lock();
        // Rounds do not wait for their answers, which would pile up here.
        while asked.try_join_next().is_some() {}
        asked.spawn(question);
    }

    /// Waits for the answers, so long at most. What is not answered by then stays unknown.
    async fn answered(&self, time_limit: Duration) {
        let mut asked = std::mem::take(&mut *self.asked.lock());
        let all = async { while asked.join_next().await.is_some() {} };
        if tokio::time::timeout(time_limit, all).await.is_err() {
            tracing::debug!("the run ends before all is known of its tables");
        }
    }
}

/// What could be found out. That something could not is no fault of the run.
fn known<T>(table: &Snapshot, found: Result<T>) -> Option<T> {
    let unknown = |error: &EngineError| {
        tracing::debug!(table = %table.location(), error.code = error.code(), "a table stays unknown: {error}");
    };
    found.inspect_err(unknown).ok()
}

/// What is known of the table without a look at its log. `base` has the columns that the commit leaves it with.
fn outline(base: &Snapshot, version: i64) -> TableAfter {
    let columns = base.schema().fields().iter().take(MOST_COLUMNS).map(|field| TableColumn {
        name: field.name().clone(),
        data_type: sql_type(field.data_type()),
        is_nullable: field.is_nullable(),
    });
    TableAfter {
        version,
        columns: columns.collect(),
        partition_by: base.partition_columns().to_vec(),
        ..TableAfter::default()
    }
}

fn size_of(table: &Snapshot, size: &Size) -> TableSize {
    TableSize {
        files: size.files,
        bytes: size.bytes,
        rows: size.rows(),
        file_sizes: size.by_size().to_vec(),
        partitions: size.partitions().filter(|_| !table.partition_columns().is_empty()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};
    use lake_engine_delta::{DeltaTable, NewTable};
    use lake_engine_stores::{Profiles, Stores};
    use lake_proto::v1::ViolatingRows;
    use url::Url;

    use super::*;

    #[test]
    fn a_new_round_begins_without_the_rows_that_violated_expectations_before() {
        let (steps, shown) = watch::channel(vec![StepProgress::default()]);
        let progress = Progress { steps, questions: Questions::default(), is_recorded: true };
        let rows = || shown.borrow()[0].details.as_ref().map(|details| details.violating.len());
        progress.take(0, StepEvent::Started);
        progress.take(0, StepEvent::Violating(&[ViolatingRows::default()]));
        assert_eq!(rows(), Some(1));
        progress.round_begins();
        assert_eq!(rows(), Some(0));
    }

    #[tokio::test]
    async fn a_table_is_outlined_by_its_columns_before_its_files_are_counted() {
        let directory = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::new(Profiles::default()));
        let columns = vec![Field::new("n", DataType::Int64, false), Field::new("day", DataType::Date32, true)];
        let new = NewTable {
            name: "t".to_owned(),
            schema: Arc::new(Schema::new(columns)),
            partition_by: vec!["day".to_owned()],
            properties: [].into(),
        };
        let location = Url::from_file_path(directory.path().join("t")).unwrap();
        let table = DeltaTable::create(&stores, &location, &new).await.unwrap();
        let shown = outline(&table, 7);
        let names: Vec<(&str, &str)> =
            shown.columns.iter().map(|column| (column.name.as_str(), column.data_type.as_str())).collect();
        assert_eq!(names, [("n", "bigint"), ("day", "date")]);
        assert_eq!((shown.version, shown.partition_by), (7, vec!["day".to_owned()]));
        assert_eq!(shown.size, None);
        assert_eq!(size_of(&table, &Size::default()).partitions, Some(0));
    }

    #[tokio::test]
    async fn after_the_first_round_only_the_newest_version_of_a_table_is_counted() {
        let (steps, _shown) = watch::channel(vec![StepProgress::default()]);
        let progress = Progress { steps, questions: Questions::default(), is_recorded: true };
        progress.detail(0, |details| details.table_after = Some(TableAfter { version: 8, ..TableAfter::default() }));
        assert!(is_counted(&progress.steps, 0, 7).await);
        progress.show_rounds(|_| StepRounds::default());
        let counted = tokio::join!(is_counted(&progress.steps, 0, 7), is_counted(&progress.steps, 0, 8));
        assert_eq!(counted, (false, true));
    }

    #[tokio::test]
    async fn questions_that_are_answered_are_not_kept() {
        let questions = Questions::default();
        for _ in 0..3 {
            let (answer, answered) = tokio::sync::oneshot::channel();
            questions.ask(async move { answer.send(()).unwrap() });
            answered.await.unwrap();
        }
        assert_eq!(questions.asked.lock().len(), 1);
    }

    #[tokio::test]
    async fn a_run_waits_for_answers_and_not_for_ever() {
        let questions = Questions::default();
        let (answer, mut answered) = tokio::sync::oneshot::channel();
        questions.ask(async move {
            answer.send(()).unwrap();
        });
        questions.answered(Duration::from_secs(60)).await;
        assert_eq!(answered.try_recv(), Ok(()));
        questions.ask(std::future::pending());
        questions.answered(Duration::ZERO).await;
    }
}
