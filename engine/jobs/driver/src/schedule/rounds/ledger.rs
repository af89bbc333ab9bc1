//! What a job that keeps running has done, step by step, in little room however many rounds there were. Pure, but for the
//! calls that it passes on.
//!
//! Rounds ask the masters for the permission of each commit, as every run does. A recorded step would count as done for the
//! whole run, so steps are recorded only when the job ends: each once, with what all its rounds have done together.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_macros::async_impl;
use lake_proto::StepState;
use lake_proto::host::now_ms;
use lake_proto::v1::{StepRecord, StepRounds};
use parking_lot::Mutex;

use crate::report::record;
use crate::run::Commits;

/// The masters of a job that keeps running, as its rounds see them.
pub(super) struct Ledger {
    masters: Arc<dyn Commits>,
    steps: Mutex<BTreeMap<String, Kept>>,
}

/// What is kept of a step.
#[derive(Default)]
struct Kept {
    /// All its rounds together.
    total: Option<StepRecord>,
    /// Digest of what it had read when it committed last.
    inputs: Option<String>,
    /// The same of a commit that was permitted, and of which it is not known what became of it.
    permitted: Option<String>,
    commits: u64,
    committed_at_ms: u64,
}

impl Ledger {
    pub(super) fn new(masters: Arc<dyn Commits>) -> Self {
        Self { masters, steps: Mutex::default() }
    }

    /// How the step of a table has gone on, for people.
    pub(super) fn shown(&self, table: &str) -> StepRounds {
        let (steps, table) = (self.steps.lock(), table.to_owned());
        let Some(kept) = steps.get(&table) else { return StepRounds { table, ..StepRounds::default() } };
        StepRounds {
            commits: kept.commits,
            rows_out: kept.total.as_ref().map_or(0, |total| total.rows_out),
            committed_at_ms: kept.committed_at_ms,
            table,
            ..StepRounds::default()
        }
    }

    /// Whether this driver has committed anything.
    pub(super) fn has_committed(&self) -> bool {
        self.steps.lock().values().any(|kept| kept.commits > 0)
    }

    /// Whether the masters want the application to end.
    pub(super) async fn is_killed(&self) -> bool {
        self.masters.is_killed().await
    }

    /// Puts the steps on record: the job ends. Those of which a commit may still be on its way are left out, and another
    /// driver finds out what became of them (docs/design/commit-protocol.md#fencing).
    ///
    /// # Errors
    /// As [`Commits::record`].
    pub(super) async fn close(&self) -> Result<()> {
        let is_known = |kept: &&Kept| kept.permitted.is_none();
        let known: Vec<StepRecord> =
            self.steps.lock().values().filter(is_known).filter_map(|kept| kept.total.clone()).collect();
        for step in known {
            self.masters.record(step).await?;
        }
        Ok(())
    }

    /// Notes that a step has ended, at this moment.
    fn ended(&self, step: StepRecord, now_ms: u64) {
        let mut steps = self.steps.lock();
        let kept = steps.entry(step.table.clone()).or_default();
        let permitted = kept.permitted.take();
        if step.outcome == StepState::Committed.name() {
            kept.inputs = permitted;
            kept.commits += 1;
            kept.committed_at_ms = now_ms;
        } else if step.outcome == StepState::Skipped.name() {
            // The commit of an earlier driver got in first, and it is not known what that had read.
            kept.inputs = None;
        }
        kept.total = Some(match kept.total.take() {
            Some(total) => record::combined(total, step),
            None => step,
        });
    }
}

#[async_impl]
impl Commits for Ledger {
    async fn permit(&self, table: &str, inputs: &str) -> Result<u64> {
        // Noted first: the answer may be lost together with this round.
        self.steps.lock().entry(table.to_owned()).or_default().permitted = Some(inputs.to_owned());
        let permit = self.masters.permit(table, inputs).await;
        if permit.as_ref().is_err_and(|error| !error.is_transient()) {
            // There is none.
            self.steps.lock().entry(table.to_owned()).or_default().permitted = None;
        }
        permit
    }

    fn check(&self) -> Result<()> {
        self.masters.check()
    }

    async fn record(&self, step: StepRecord) -> Result<()> {
        self.ended(step, now_ms());
        Ok(())
    }

    fn read_set(&self, table: &str) -> ReadSet {
        self.masters.read_set(table)
    }

    fn keeps_records(&self) -> bool {
        self.masters.keeps_records()
    }

    /// Until this driver has ended the step for the first time, which it does with a commit then.
    fn is_unsettled(&self, table: &str) -> bool {
        self.masters.is_unsettled(table) && self.steps.lock().get(table).is_none_or(|kept| kept.total.is_none())
    }

    fn has_read(&self, table: &str, inputs: &str) -> bool {
        self.steps.lock().get(table).is_some_and(|kept| kept.inputs.as_deref() == Some(inputs))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use lake_engine_base::EngineError;
    use lake_proto::ErrorClass;

    use super::*;

    /// Masters that remember what is recorded, and refuse permissions when the application is to end.
    #[derive(Default)]
    struct Masters {
        recorded: Mutex<Vec<StepRecord>>,
        is_killed: AtomicBool,
    }

    #[async_impl]
    impl Commits for Masters {
        async fn permit(&self, _table: &str, _inputs: &str) -> Result<u64> {
            match self.is_killed.load(Ordering::Relaxed) {
                true => Err(EngineError::new(ErrorClass::Cancelled, "killed", "it is to end")),
                false => Ok(1),
            }
        }

        fn check(&self) -> Result<()> {
            Ok(())
        }

        async fn record(&self, step: StepRecord) -> Result<()> {
            self.recorded.lock().push(step);
            Ok(())
        }

        fn keeps_records(&self) -> bool {
            true
        }

        fn is_unsettled(&self, table: &str) -> bool {
            table == "a"
        }
    }

    fn step(table: &str, outcome: StepState, version: i64, rows_out: u64) -> StepRecord {
        StepRecord { table: table.to_owned(), outcome: outcome.to_string(), version, rows_out, ..StepRecord::default() }
    }

    #[tokio::test]
    async fn steps_are_recorded_once_at_the_end_with_all_their_rounds() {
        let masters = Arc::new(Masters::default());
        let ledger = Ledger::new(masters.clone());
        assert!(ledger.is_unsettled("a") && !ledger.is_unsettled("b") && !ledger.has_committed());
        ledger.permit("a", "one").await.unwrap();
        assert!(!ledger.has_read("a", "one"), "it may still fail");
        ledger.record(step("a", StepState::Committed, 1, 5)).await.unwrap();
        assert!(ledger.has_read("a", "one") && !ledger.has_read("a", "two") && !ledger.is_unsettled("a"));
        ledger.record(step("a", StepState::Unchanged, 1, 0)).await.unwrap();
        ledger.permit("a", "two").await.unwrap();
        ledger.record(step("a", StepState::Committed, 2, 3)).await.unwrap();
        assert!(masters.recorded.lock().is_empty());

        // The commit of an earlier driver got in first: the step has to run again.
        ledger.permit("c", "four").await.unwrap();
        ledger.record(step("c", StepState::Skipped, 1, 0)).await.unwrap();
        assert!(!ledger.has_read("c", "four"));

        // A commit that may be on its way, and one that was refused.
        ledger.record(step("b", StepState::Committed, 7, 1)).await.unwrap();
        ledger.permit("b", "three").await.unwrap();
        masters.is_killed.store(true, Ordering::Relaxed);
        ledger.permit("a", "three").await.unwrap_err();
        ledger.close().await.unwrap();
        let expected = [step("a", StepState::Committed, 2, 8), step("c", StepState::Skipped, 1, 0)];
        assert_eq!(*masters.recorded.lock(), expected);
        let shown = ledger.shown("a");
        assert_eq!((shown.commits, shown.rows_out, shown.committed_at_ms > 0), (2, 8, true));
    }
}
