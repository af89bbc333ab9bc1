//! The steps of an application, put together from what is on record, what its driver says and what was submitted. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_job::{Pipeline, Read, Table};
use lake_proto::{ErrorClass, Fault, StepState, v1};

use crate::application::ViolatingRows;
use crate::step::{ReadKind, ReadRecord, StepRecord};
use crate::table::TableRecord;

/// The three sources of what is known of an application's steps.
#[derive(Debug, Clone, Copy, Default)]
pub struct StepSources<'a> {
    /// What was submitted; `None` when that is not kept any more.
    pub pipeline: Option<&'a Pipeline>,
    /// What is in the replicated log.
    pub recorded: &'a [v1::StepRecord],
    /// The driver's last picture.
    pub progress: &'a [v1::StepProgress],
}

impl StepSources<'_> {
    /// The steps of an application that has not ended, in the order of the pipeline.
    pub fn steps(&self) -> Vec<StepRecord> {
        let recorded: BTreeMap<&str, &v1::StepRecord> =
            self.recorded.iter().map(|step| (step.table.as_str(), step)).collect();
        let progress: BTreeMap<&str, &v1::StepProgress> =
            self.progress.iter().map(|step| (step.table.as_str(), step)).collect();
        let mut steps: Vec<StepRecord> = self.pipeline.map(of_pipeline).unwrap_or_default();
        let reported = self.progress.iter().map(|step| &step.table).chain(self.recorded.iter().map(|step| &step.table));
        let mut known: BTreeSet<String> = steps.iter().map(|step| step.table.clone()).collect();
        for table in reported {
            if known.insert(table.clone()) {
                steps.push(StepRecord { table: table.clone(), state: StepState::Pending, ..StepRecord::default() });
            }
        }
        for step in &mut steps {
            if let Some(progress) = progress.get(step.table.as_str()) {
                take_progress(step, progress);
            }
            if let Some(recorded) = recorded.get(step.table.as_str()) {
                take_recorded(step, recorded);
            }
            // The record has the rounds of a job, or the writes of a program, before the one that failed.
            let has_earlier = |last: &v1::StepProgress| last.rounds.is_some() || last.record.is_some();
            if let Some(last) =
                progress.get(step.table.as_str()).filter(|last| has_earlier(last) && last.failure.is_some())
            {
                (step.state, step.failure) = (StepState::named(&last.state), last.failure.clone().map(Fault::from));
            }
        }
        steps
    }

    /// Some of the rows that violate expectations, step by step.
    pub fn violating(&self) -> Vec<ViolatingRows> {
        let mut rows = Vec::new();
        for step in self.progress {
            let found = step.details.iter().flat_map(|details| &details.violating);
            rows.extend(found.map(|found| ViolatingRows::of(&step.table, found)));
        }
        rows
    }

    /// The steps of an application that has ended with `failure`, or well. What still ran failed with it, or was killed with
    /// it: then nothing is wrong with the step. What waited never began, and never will.
    pub fn steps_at_the_end(&self, failure: Option<&Fault>, ended_at_ms: u64) -> Vec<StepRecord> {
        let is_cancelled = |fault: &Fault| fault.class == ErrorClass::Cancelled;
        let with_it = if failure.is_some_and(is_cancelled) { StepState::Killed } else { StepState::Failed };
        let mut steps = self.steps();
        for step in &mut steps {
            match step.state {
                StepState::Pending => step.state = StepState::NotRun,
                // A driver of an older release reports so what was cancelled.
                StepState::Failed if step.failure.as_ref().is_some_and(is_cancelled) => step.state = StepState::Killed,
                StepState::Running | StepState::Committing => {
                    step.state = with_it.clone();
                    if step.ended_at_ms == 0 {
                        step.ended_at_ms = ended_at_ms;
                    }
                    if step.failure.is_none() {
                        let message = "the run ended before the step reported its outcome";
                        let unknown = || Fault::new(ErrorClass::Internal, "step-end", message);
                        step.failure = Some(failure.cloned().unwrap_or_else(unknown));
                    }
                }
                StepState::Staged
                | StepState::Committed
                | StepState::Skipped
                | StepState::Unchanged
                | StepState::Failed
                | StepState::Killed
                | StepState::Fenced
                | StepState::Unknown
                | StepState::NotRun
                | StepState::Other(_) => {}
            }
        }
        steps
    }
}

fn of_pipeline(pipeline: &Pipeline) -> Vec<StepRecord> {
    let step = |table: &Table| StepRecord {
        table: table.name.to_string(),
        location: table.location.clone(),
        mode: table.mode.to_string(),
        state: StepState::Pending,
        reads: table.reads.iter().map(|read| planned_read(pipeline, read)).collect(),
        // Only the driver sees the values of a column.
        fresh_within_ms: table
            .fresh_within
            .as_ref()
            .filter(|limit| limit.column.is_none())
            .map(|limit| limit.within_ms),
        ..StepRecord::default()
    };
    pipeline.steps().map(step).collect()
}

/// What a step will read, as far as job.toml says it.
fn planned_read(pipeline: &Pipeline, read: &Read) -> ReadRecord {
    let (name, kind, location) = match read {
        Read::Source(name) => {
            let source = pipeline.sources.iter().find(|source| source.name == *name);
            (name.clone(), ReadKind::Source, source.map(|source| source.input.location()).unwrap_or_default())
        }
        Read::Table(name) => {
            let table = pipeline.tables.iter().find(|table| table.name == *name);
            (name.to_string(), ReadKind::Table, table.map(|table| table.location.clone()).unwrap_or_default())
        }
        Read::External(name) => (name.to_string(), ReadKind::Table, pipeline.table_location(name)),
    };
    ReadRecord { name, kind, location, ..ReadRecord::default() }
}

fn take_progress(step: &mut StepRecord, progress: &v1::StepProgress) {
    step.state = StepState::named(&progress.state);
    step.failure = progress.failure.clone().map(Fault::from);
    if let Some(record) = &progress.record {
        take_recorded(step, record);
        // The log does not keep it.
        step.commit_ms = record.commit_ms;
    }
    if step.expectations.is_empty() {
        step.expectations.clone_from(&progress.expectations);
        // Of a step that a violated expectation has failed, nothing else tells how many there were.
        let checked = progress.expectations.iter().filter_map(|found| found.checked).max();
        step.rows_in = step.rows_in.max(checked.unwrap_or(0));
    }
    step.rounds = progress.rounds.clone().map(|rounds| v1::StepRounds { table: String::new(), ..rounds });
    let Some(details) = &progress.details else { return };
    step.started_at_ms = details.started_at_ms;
    step.ended_at_ms = details.ended_at_ms;
    step.version_before = details.version_before;
    step.table_after = details.table_after.as_ref().map(TableRecord::from);
    if !details.location.is_empty() {
        step.location.clone_from(&details.location);
        step.mode.clone_from(&details.mode);
    }
    if !details.reads.is_empty() {
        step.reads = details.reads.iter().map(ReadRecord::from).collect();
    }
}

fn take_recorded(step: &mut StepRecord, recorded: &v1::StepRecord) {
    step.state = StepState::named(&recorded.outcome);
    // A step that exports leaves no version.
    let has_version = step.state != StepState::Unknown && recorded.version >= 0;
    step.version = has_version.then_some(recorded.version);
    step.rows_in = recorded.rows_in;
    step.rows_out = recorded.rows_out;
    step.bytes_out = recorded.bytes_out;
    step.files = u64::from(recorded.files);
    step.changes = recorded.changes;
    step.took_ms = recorded.elapsed_ms;
    step.failure = None;
    // The log does not say how many rows were checked; the driver may have.
    let is_known = recorded.expectations.len() == step.expectations.len();
    if !is_known || recorded.expectations.iter().any(|result| result.checked.is_some()) {
        step.expectations.clone_from(&recorded.expectations);
    }
}

#[cfg(test)]
mod tests;
