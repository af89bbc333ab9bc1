//! Live pictures of steps, as drivers report them. In memory on the leader, never in the log. Edge.

use std::collections::{BTreeMap, VecDeque};

use lake_proto::{AppId, v1};
use lake_record::Pipeline;
use lake_record::stream::{StreamRecord, job_progress};
use parking_lot::Mutex;
use tokio::sync::watch;

/// Applications that have ended and whose last picture is kept after newer ones have ended.
const KEPT: usize = 100;
/// Of one application.
const MAX_STREAMS: usize = 100;

#[derive(Default)]
struct Pictures {
    version: u64,
    of: BTreeMap<AppId, Picture>,
    /// The oldest first.
    ended: VecDeque<AppId>,
}

/// The steps of one application.
#[derive(Default)]
struct Picture {
    /// A driver has reported all of them.
    is_complete: bool,
    /// In the order of the first reports, which is that of the pipeline.
    steps: Vec<Step>,
    /// Without its streams.
    program: Option<v1::ProgramActivity>,
    streams: Vec<StreamRecord>,
}

struct Step {
    /// Version of the last change that watchers see.
    changed: u64,
    reported: v1::StepProgress,
}

/// Step progress by application.
pub(crate) struct Progress {
    pictures: Mutex<Pictures>,
    version: watch::Sender<u64>,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self { pictures: Mutex::new(Pictures::default()), version: watch::Sender::new(0) }
    }

    /// Takes a report; steps that look as before do not count as changed. Returns whether this leader still needs a
    /// report of all steps, because the driver sent its complete one to another leader.
    pub(crate) fn report(&self, app: &AppId, steps: Vec<v1::StepProgress>, is_complete: bool) -> bool {
        let mut pictures = self.pictures.lock();
        let version = pictures.version + 1;
        let picture = pictures.of.entry(app.clone()).or_default();
        picture.is_complete |= is_complete;
        let wants_all = !picture.is_complete;
        let mut has_changed = false;
        for step in steps {
            has_changed |= picture.take(step, version);
        }
        pictures.version = version;
        drop(pictures);
        if has_changed {
            self.version.send_replace(version);
        }
        wants_all
    }

    /// Takes what a PySpark program has done.
    pub(crate) fn report_program(&self, app: &AppId, mut program: v1::ProgramActivity, now_ms: u64) {
        let mut pictures = self.pictures.lock();
        let picture = pictures.of.entry(app.clone()).or_default();
        picture.take_streams(std::mem::take(&mut program.streams), now_ms);
        picture.program = Some(program);
    }

    /// Adds the last report of a job that keeps running to its series.
    pub(crate) fn sample_job(&self, app: &AppId, pipeline: &Pipeline, started_at_ms: u64, now_ms: u64) {
        let mut pictures = self.pictures.lock();
        let Some(picture) = pictures.of.get_mut(app).filter(|picture| picture.is_complete) else { return };
        let steps: Vec<&v1::StepProgress> = picture.steps.iter().map(|step| &step.reported).collect();
        if let Some(stream) = job_progress(pipeline, started_at_ms, &steps) {
            picture.take_streams(vec![stream], now_ms);
        }
    }

    /// What a program has done, and the streams of a program or a job.
    pub(crate) fn activity(&self, app: &AppId) -> (Option<v1::ProgramActivity>, Vec<StreamRecord>) {
        let pictures = self.pictures.lock();
        pictures.of.get(app).map(|picture| (picture.program.clone(), picture.streams.clone())).unwrap_or_default()
    }

    /// The steps that changed after `version`, and the version to ask with next. Without what is only for records.
    pub(crate) fn since(&self, app: &AppId, version: u64) -> (u64, Vec<v1::StepProgress>) {
        let pictures = self.pictures.lock();
        let mut steps = Vec::new();
        for step in pictures.of.get(app).into_iter().flat_map(|picture| &picture.steps) {
            if step.changed > version {
                steps.push(v1::StepProgress { details: None, ..step.reported.clone() });
            }
        }
        (pictures.version, steps)
    }

    /// All steps, with everything that was reported of them.
    pub(crate) fn steps(&self, app: &AppId) -> Vec<v1::StepProgress> {
        let pictures = self.pictures.lock();
        let picture = pictures.of.get(app);
        picture.into_iter().flat_map(|picture| &picture.steps).map(|step| step.reported.clone()).collect()
    }

    /// Applications that keep running, with the moment up to which all their tables have everything.
    pub(crate) fn caught_up_at_ms(&self) -> Vec<(AppId, u64)> {
        let pictures = self.pictures.lock();
        let mut found = Vec::new();
        for (app, picture) in &pictures.of {
            let rounds = picture.steps.iter().filter_map(|step| step.reported.rounds.as_ref());
            if let Some(at_ms) = rounds.map(|rounds| rounds.caught_up_at_ms).filter(|at_ms| *at_ms > 0).min() {
                found.push((app.clone(), at_ms));
            }
        }
        found
    }

    /// The application has ended: its last picture makes room when many have ended after it.
    pub(crate) fn ended(&self, app: &AppId) {
        let mut pictures = self.pictures.lock();
        if pictures.of.contains_key(app) && !pictures.ended.contains(app) {
            pictures.ended.push_back(app.clone());
        }
        while pictures.ended.len() > KEPT {
            if let Some(oldest) = pictures.ended.pop_front() {
                pictures.of.remove(&oldest);
            }
        }
    }

    /// Changes whenever a step changed.
    pub(crate) fn watch(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }
}

impl Picture {
    /// A stream that is started again under its name goes on with its series.
    fn take_streams(&mut self, reported: Vec<v1::StreamProgress>, now_ms: u64) {
        let mut before = std::mem::take(&mut self.streams);
        for progress in reported.into_iter().take(MAX_STREAMS) {
            let known = before.iter().position(|stream| stream.progress.name == progress.name);
            self.streams.push(match known.map(|index| before.remove(index)) {
                Some(mut stream) => {
                    stream.add_report(progress, now_ms);
                    stream
                }
                None => StreamRecord::new(progress, now_ms),
            });
        }
    }

    /// Whether the step looks otherwise than before.
    fn take(&mut self, mut reported: v1::StepProgress, version: u64) -> bool {
        let Some(step) = self.steps.iter_mut().find(|step| step.reported.table == reported.table) else {
            self.steps.push(Step { changed: version, reported });
            return true;
        };
        keep_details(&step.reported, &mut reported);
        let is_new = !looks_the_same(&step.reported, &reported);
        if is_new {
            step.changed = version;
        }
        step.reported = reported;
        is_new
    }
}

/// Keeps the details of a step on record when a later launch of the driver reports it without them. That launch only
/// knows that the step is on record.
fn keep_details(before: &v1::StepProgress, now: &mut v1::StepProgress) {
    let has_run = |step: &v1::StepProgress| step.details.as_ref().is_some_and(|details| details.started_at_ms > 0);
    if now.record.is_some() && !has_run(now) && has_run(before) {
        now.details.clone_from(&before.details);
        if before.record.is_some() {
            now.record.clone_from(&before.record);
        }
    }
}

/// To watchers, who get no details. Of rounds, those count in which the step has committed.
fn looks_the_same(one: &v1::StepProgress, other: &v1::StepProgress) -> bool {
    let commits = |step: &v1::StepProgress| step.rounds.as_ref().map(|rounds| rounds.commits);
    (&one.state, &one.stages, &one.record, &one.failure) == (&other.state, &other.stages, &other.record, &other.failure)
        && commits(one) == commits(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(table: &str, state: &str) -> v1::StepProgress {
        v1::StepProgress { table: table.to_owned(), state: state.to_owned(), ..Default::default() }
    }

    fn with_details(started_at_ms: u64, step: v1::StepProgress) -> v1::StepProgress {
        let details = v1::StepDetails { started_at_ms, ..v1::StepDetails::default() };
        v1::StepProgress { details: Some(details), ..step }
    }

    #[test]
    fn a_job_has_caught_up_as_far_as_its_slowest_step() {
        let progress = Progress::new();
        let (endless, single): (AppId, AppId) = ("app-1".parse().unwrap(), "app-2".parse().unwrap());
        let at = |table: &str, caught_up_at_ms: u64| {
            let rounds = v1::StepRounds { caught_up_at_ms, ..v1::StepRounds::default() };
            v1::StepProgress { rounds: Some(rounds), ..step(table, "RUNNING") }
        };
        progress.report(&endless, vec![at("a", 9), at("b", 7)], true);
        progress.report(&single, vec![step("a", "RUNNING")], true);
        assert_eq!(progress.caught_up_at_ms(), [(endless, 7)]);
    }

    #[test]
    fn watchers_get_only_what_changed_since_they_looked() {
        let progress = Progress::new();
        let app: AppId = "app-1".parse().unwrap();
        assert!(!progress.report(&app, vec![step("b", "RUNNING"), step("a", "PENDING")], true));
        let (version, all) = progress.since(&app, 0);
        assert_eq!(all, [step("b", "RUNNING"), step("a", "PENDING")], "in the driver's order");
        progress.report(&app, vec![step("b", "RUNNING"), step("a", "RUNNING")], false);
        let (version, changed) = progress.since(&app, version);
        assert_eq!(changed, [step("a", "RUNNING")]);
        progress.report(&app, vec![with_details(5, step("a", "RUNNING"))], false);
        assert_eq!(progress.since(&app, version).1, [], "details are not for watchers");
        assert_eq!(progress.steps(&app)[1], with_details(5, step("a", "RUNNING")));
    }

    #[test]
    fn a_leader_that_has_not_had_all_steps_asks_for_them() {
        let progress = Progress::new();
        let app: AppId = "app-1".parse().unwrap();
        assert!(progress.report(&app, vec![step("a", "RUNNING")], false));
        assert!(!progress.report(&app, vec![step("a", "RUNNING"), step("b", "PENDING")], true));
        assert!(!progress.report(&app, vec![step("a", "COMMITTED")], false));
    }

    #[test]
    fn a_step_on_record_keeps_its_details_when_the_next_driver_has_none() {
        let progress = Progress::new();
        let app: AppId = "app-1".parse().unwrap();
        let record = |rows_in| Some(v1::StepRecord { rows_in, ..v1::StepRecord::default() });
        let first = v1::StepProgress { record: record(7), ..with_details(5, step("a", "COMMITTED")) };
        progress.report(&app, vec![first.clone(), with_details(6, step("b", "RUNNING"))], true);
        let again = v1::StepProgress { record: record(8), ..with_details(0, step("a", "COMMITTED")) };
        progress.report(&app, vec![again, with_details(0, step("b", "PENDING"))], true);
        assert_eq!(progress.steps(&app), [first, with_details(0, step("b", "PENDING"))]);
    }

    #[test]
    fn old_pictures_of_applications_that_have_ended_make_room() {
        let progress = Progress::new();
        let app = |number: usize| -> AppId { format!("app-{number}").parse().unwrap() };
        for number in 0..KEPT + 9 {
            progress.report(&app(number), vec![step("a", "RUNNING")], true);
        }
        assert_eq!(progress.since(&app(0), 0).1.len(), 1, "none has ended");
        for number in 0..=KEPT {
            progress.ended(&app(number));
            progress.ended(&app(number));
        }
        assert_eq!(progress.since(&app(0), 0).1, []);
        assert_eq!((progress.since(&app(1), 0).1.len(), progress.since(&app(KEPT + 1), 0).1.len()), (1, 1));
    }
}
