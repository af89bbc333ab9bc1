//! `--backfill`: runs a job once for each value of a parameter. Edge.
//!
//! Each value is a submission of its own. Its id is made of all that decides its rows, so that the masters know which values
//! are done; after a failure the next id is taken. In local mode the tables know it: there each value is a job of its own,
//! by which their commits are named. Values that run at once are such jobs, too, because runs of one job wait for each other.
//! Whether the value of a program is done, its driver decides ([`BackfillRun`]).

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::Poll;
use std::time::{Duration, Instant};

use chrono::NaiveDate;
use lake_job::Pipeline;
use lake_job::backfill::{BackfillRun, ignored_parameters, parse_values, problems};
use lake_proto::quantity::duration;
use lake_proto::v1::StepRecord;
use lake_proto::visible::lines;
use lake_proto::written::{Written, attach};
use lake_proto::{ApplicationState, ErrorClass, Fault, StepState};
use serde::Serialize;
use serde_json::Value;
use tokio::sync::watch;
use uuid::Uuid;

use super::submit::{DETACHED, interrupted, request};
use super::{client, load, note, print, say};
use crate::client::has_ended;
use crate::directory::Directory;
use crate::engine;
use crate::options::{DeployMode, Options, Output};
use crate::report::{Failed, Failure, fault_of, headline};
use crate::signals::Signals;

/// Runs the job for each of `values` of the parameter `name`. The exit code is that of the first value that failed.
pub(super) async fn run(options: &Options, name: &str, values: &str) -> u8 {
    let started = Instant::now();
    let (backfill, ended) = match Backfill::new(options, name, values) {
        Ok(backfill) => {
            let ended = Box::pin(backfill.all()).await;
            (Some(backfill), ended)
        }
        Err(failed) => (None, Err(failed)),
    };
    let mut faults = Vec::new();
    let mut exit_code = 0;
    match ended {
        Ok(Ended::All) => {}
        Ok(Ended::Detached) => exit_code = DETACHED,
        Err(failed) => faults.extend(failed.faults().cloned()),
    }
    let runs = backfill.map(Backfill::into_runs).unwrap_or_default();
    faults.extend(runs.iter().filter_map(|run| run.failure.clone()));
    let failed = (!faults.is_empty()).then(|| Failed::all(faults.remove(0), faults));
    if let Some(failed) = &failed {
        exit_code = failed.first().class.exit_code();
        note(&failed.to_text());
    }
    if !runs.is_empty() {
        let count = |state: State| runs.iter().filter(|run| run.state == state).count();
        say(format_args!(
            "backfill of {name}: {} done, {} skipped, {} failed, {} not run",
            count(State::Finished),
            count(State::Skipped),
            count(State::Failed),
            count(State::NotRun)
        ));
    }
    if options.output == Output::Json {
        let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let failure = failed.as_ref().map(Failure::from);
        let document = serde_json::json!(Document { parameter: name, exit_code, elapsed_ms, runs, failure });
        // The exit code says the same when nobody reads the document.
        let _ = print(&document);
    }
    exit_code
}

/// What `--output json` prints. Fields are added, never renamed.
#[derive(Serialize)]
struct Document<'a> {
    parameter: &'a str,
    exit_code: u8,
    elapsed_ms: u64,
    runs: Vec<Run>,
    failure: Option<Failure>,
}

/// One value.
#[derive(Debug, Clone, Serialize)]
struct Run {
    value: String,
    state: State,
    failure: Option<Fault>,
}

/// What became of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum State {
    Finished,
    /// It was done before.
    Skipped,
    Failed,
    /// The backfill has ended before.
    NotRun,
}

/// How a backfill has ended that nothing has stopped.
enum Ended {
    All,
    /// A signal has ended this process, and what was submitted goes on.
    Detached,
}

struct Backfill<'a> {
    options: &'a Options,
    parameter: &'a str,
    runs: RefCell<Vec<Run>>,
    next: Cell<usize>,
    /// Why no further value is run: no master answers, or job.toml is not what it was.
    stopped: RefCell<Option<Failed>>,
}

impl<'a> Backfill<'a> {
    fn new(options: &'a Options, parameter: &'a str, values: &str) -> Result<Self, Failed> {
        let refused = |message: String| Failed::from(Fault::new(ErrorClass::InvalidJob, "usage", message));
        if options.deploy_mode == DeployMode::Client {
            let message =
                "--backfill goes with --deploy-mode cluster or local: a run in client mode cannot wait for others";
            return Err(refused(message.to_owned()));
        }
        if options.deploy_mode == DeployMode::Local && options.parallel > 1 {
            let message = "--parallel goes with --deploy-mode cluster: a local run has all cores of this host already";
            return Err(refused(message.to_owned()));
        }
        let today = chrono::Utc::now().date_naive();
        let values =
            parse_values(values, today).map_err(|message| refused(format!("--backfill {parameter}: {message}")))?;
        let run = |value: String| Run { value, state: State::NotRun, failure: None };
        let runs = RefCell::new(values.into_iter().map(run).collect());
        let backfill = Self { options, parameter, runs, next: Cell::new(0), stopped: RefCell::new(None) };
        backfill.check()?;
        Ok(backfill)
    }

    fn into_runs(self) -> Vec<Run> {
        self.runs.into_inner()
    }

    /// Refuses tables that would not have the rows of each value once.
    fn check(&self) -> Result<(), Failed> {
        let mut pipelines = Vec::new();
        for value in self.runs.borrow().iter().take(2).map(|run| &run.value) {
            pipelines.push(self.pipeline(value)?);
        }
        let Some(first) = pipelines.first() else { return Ok(()) };
        let mut problems = problems(first, pipelines.get(1), self.parameter);
        if !problems.is_empty() {
            return Err(Failed::all(problems.remove(0), problems));
        }
        super::destinations::announce(self.options, first);
        Ok(())
    }

    fn options_with(&self, value: &str) -> Options {
        let mut options = self.options.clone();
        options.params.push((self.parameter.to_owned(), value.to_owned()));
        options
    }

    /// The job with this value.
    fn pipeline(&self, value: &str) -> Result<Pipeline, Failed> {
        let mut pipeline = load::pipeline(&self.options_with(value))?;
        // Each try of a scheduler has another one.
        pipeline.parent_run = None;
        Ok(pipeline)
    }

    async fn all(&self) -> Result<Ended, Failed> {
        let mut signals = Signals::default();
        signals.catch()?;
        let mut lanes: Vec<Lane<'_>> = Vec::new();
        for _ in 0..self.options.parallel {
            lanes.push(Box::pin(self.lane()));
        }
        let signal = tokio::select! {
            () = together(lanes) => None,
            name = signals.next() => Some(name),
        };
        let skipped = self.runs.borrow().iter().find(|run| run.state == State::Skipped).map(|run| run.value.clone());
        if skipped.is_some_and(|value| self.pipeline(&value).is_ok_and(|pipeline| pipeline.program.is_some())) {
            say(
                "note: a value stays done while one of its tables is there, also after a change of the code: undo its run, or give a new --submission-id",
            );
        }
        if let Some(failed) = self.stopped.take() {
            return Err(failed);
        }
        match (signal, self.options.deploy_mode) {
            (None, _) => Ok(Ended::All),
            (Some(_), DeployMode::Cluster) => {
                say("detached: what was submitted goes on, and the same command continues the backfill");
                Ok(Ended::Detached)
            }
            (Some(name), DeployMode::Client | DeployMode::Local) => Err(interrupted(name).into()),
        }
    }

    /// Runs one value after the other until there is none, or the backfill is stopped.
    async fn lane(&self) {
        while self.stopped.borrow().is_none() {
            let at = self.next.replace(self.next.get() + 1);
            let Some(value) = self.runs.borrow().get(at).map(|run| run.value.clone()) else { return };
            let started = Instant::now();
            match Box::pin(self.one(&value)).await {
                Ok((state, failure)) => self.ended(at, state, failure, started.elapsed()),
                Err(failed) => {
                    self.stopped.borrow_mut().get_or_insert(failed);
                }
            }
        }
    }

    fn ended(&self, at: usize, state: State, failure: Option<Fault>, elapsed: Duration) {
        let failure = failure.map(|fault| fault.within(format!("{}={}", self.parameter, self.value(at))));
        let time = duration(elapsed);
        match (state, &failure) {
            (State::Skipped, _) => say(format_args!("{}={}: done before", self.parameter, self.value(at))),
            (_, Some(fault)) => say(lines(&headline(fault))),
            (_, None) => say(format_args!("{}={}: done in {time}", self.parameter, self.value(at))),
        }
        if let Some(run) = self.runs.borrow_mut().get_mut(at) {
            (run.state, run.failure) = (state, failure);
        }
    }

    fn value(&self, at: usize) -> String {
        self.runs.borrow().get(at).map(|run| run.value.clone()).unwrap_or_default()
    }

    /// Runs one value, unless it is done. An error is one of the backfill, not of the run.
    async fn one(&self, value: &str) -> Result<(State, Option<Fault>), Failed> {
        let mut pipeline = self.pipeline(value)?;
        let written = load::written(&self.options_with(value), &pipeline);
        let (mut chosen, mut ignored) = (pipeline.clone(), BTreeSet::new());
        if pipeline.program.is_some() {
            let another_day = load::pipeline_on(&self.options_with(value), NaiveDate::default())?;
            ignored = ignored_parameters(value, &pipeline, &another_day);
            chosen.params.retain(|name, _| !ignored.contains(name));
        }
        let identity = identity(&chosen, self.options.submission_id)?;
        let name = self.options.name.as_ref().unwrap_or(&pipeline.name);
        let name = format!("{name} {}={value}", self.parameter);
        if let Some(program) = &mut pipeline.program {
            program.backfill = Some(BackfillRun {
                job: pipeline.name.clone(),
                parameter: self.parameter.to_owned(),
                ignored,
                id: self.options.submission_id.map(|id| id.to_string()),
            });
        }
        if self.options.deploy_mode == DeployMode::Local || self.options.parallel > 1 {
            pipeline.name = format!("{}.{:016x}", pipeline.name, identity >> 64);
        }
        let ended = match self.options.deploy_mode {
            DeployMode::Local => Box::pin(self.here(pipeline)).await?,
            DeployMode::Cluster | DeployMode::Client => {
                Box::pin(self.submitted(&pipeline, written, name, identity)).await?
            }
        };
        Ok(ended)
    }

    async fn here(&self, pipeline: Pipeline) -> Result<(State, Option<Fault>), Fault> {
        let is_program = pipeline.program.is_some();
        if !is_program && engine::is_done(&pipeline).await? {
            return Ok((State::Skipped, None));
        }
        let directory = Directory::create(self.options.local_dir.as_deref())?;
        let (sender, _steps) = watch::channel(Vec::new());
        Ok(match engine::run_local(pipeline, self.options, directory.path(), sender, &engine::Stop::default()).await {
            Ok(steps) if is_program && are_skipped(&steps) => (State::Skipped, None),
            Ok(_) => (State::Finished, None),
            Err(fault) => (State::Failed, Some(fault)),
        })
    }

    async fn submitted(
        &self,
        pipeline: &Pipeline,
        written: Option<Written>,
        name: String,
        identity: u128,
    ) -> Result<(State, Option<Fault>), Fault> {
        let (client, is_program) = (client(self.options)?, pipeline.program.is_some());
        let mut id = identity;
        let driver_id = loop {
            let submission = Uuid::from_u128(id).to_string();
            match client.status(&submission).await {
                Ok(status) if !is_program && ApplicationState::named(&status.state) == ApplicationState::Finished => {
                    return Ok((State::Skipped, None));
                }
                // The next id is that of the next try.
                Ok(status) if has_ended(&status.state) => id = id.wrapping_add(1),
                Ok(status) => break status.driver_id,
                Err(fault) if fault.class == ErrorClass::NotFound => {
                    let options = Options { name: Some(name), ..self.options.clone() };
                    let mut request = request(&options, pipeline, submission)?;
                    request.pipeline = attach(&request.pipeline, written.as_ref()).into();
                    break client.submit(request).await?.driver_id;
                }
                Err(fault) => return Err(fault),
            }
        };
        let status = client.follow(&driver_id, |_| {}).await?;
        Ok(match fault_of(&status) {
            Some(fault) => (State::Failed, Some(fault)),
            None if is_program && are_skipped(&status.steps) => (State::Skipped, None),
            None => (State::Finished, None),
        })
    }
}

fn are_skipped(steps: &[StepRecord]) -> bool {
    steps.iter().any(|step| StepState::named(&step.outcome) == StepState::Skipped)
}

type Lane<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

/// Runs them at once, on this task, to the end of the last one.
async fn together(mut lanes: Vec<Lane<'_>>) {
    let all = std::future::poll_fn(|context| {
        lanes.retain_mut(|lane| lane.as_mut().poll(context).is_pending());
        if lanes.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    });
    all.await;
}

/// A number for all that decides the rows of a run, the same in each release. With another `--submission-id` it is another
/// one, and so is everything run again.
fn identity(pipeline: &Pipeline, backfill: Option<Uuid>) -> Result<u128, Fault> {
    let mut job = serde_json::to_value(pipeline)
        .map_err(|error| Fault::new(ErrorClass::Internal, "json", format!("the job has no JSON form: {error}")))?;
    drop_places(&mut job);
    // A program may append, so a correction of it must not run beside the same value of its older code.
    if pipeline.program.is_some() {
        job = serde_json::json!([pipeline.name, pipeline.warehouse_root, pipeline.params]);
    }
    let text = format!("{} {job}", backfill.unwrap_or_default());
    // FNV-1a.
    let (basis, prime) = (0x6c62_272e_07bb_0142_62b8_2175_6295_c58d_u128, 0x0100_0000_0000_0000_0000_013b_u128);
    Ok(text.bytes().fold(basis, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(prime)))
}

/// Places in job.toml move with each line that is written before them.
fn drop_places(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.retain(|key, _| !["origin", "column"].contains(&key.as_str()));
            members.values_mut().for_each(drop_places);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_places),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use clap::Parser;

    use super::*;

    const JOB: &str = "[job]\nname = \"j\"\n[params]\nds = { type = \"date\" }\n[warehouse]\nroot = \"lake\"\n\
                       [[table]]\nname = \"a.b\"\nsql = \"SELECT DATE '${ds}' AS ds\"\n";
    const REPLACED: &str = "mode = \"replace_where\"\nreplace_where = \"ds = DATE '${ds}'\"\n";

    fn options(folder: &Path, job: &str, line: &str) -> Options {
        let path = folder.join("job.toml");
        std::fs::write(&path, job).unwrap();
        let words = ["lake-submit", path.to_str().unwrap(), "--backfill", "ds=2026-01-01..2026-01-03"];
        Options::parse_from(words.into_iter().chain(line.split_whitespace()))
    }

    fn refusal(folder: &Path, job: &str, line: &str) -> String {
        let options = options(folder, job, line);
        let (name, values) = options.backfill.clone().unwrap();
        Backfill::new(&options, &name, &values).err().map(|failed| failed.to_text()).unwrap_or_default()
    }

    #[test]
    fn only_tables_that_are_filled_value_by_value_are_backfilled() {
        let folder = Directory::create(None).unwrap();
        let refusal = |keys: &str, line: &str| refusal(folder.path(), &format!("{JOB}{keys}"), line);
        let merged = "mode = \"merge\"\nkeys = [\"ds\"]\n";
        for keys in [REPLACED, &format!("{merged}sequence_by = \"ds\"\n")] {
            assert_eq!(refusal(keys, ""), "", "{keys}");
        }
        for (keys, words) in [
            (REPLACED.replace("'${ds}'", "'2026-01-01'").as_str(), "name the parameter in replace_where"),
            (merged, "without 'sequence_by'"),
            ("mode = \"append\"\n", "job.toml:7: table a.b has mode = \"append\""),
            ("mode = \"overwrite\"\n", "leave it out with --only"),
        ] {
            let refused = refusal(keys, "");
            assert!(refused.starts_with("error[invalid-job/backfill]: ") && refused.contains(words), "{refused}");
        }
        let exported = |path: &str| format!("{REPLACED}[[export]]\nname = \"e\"\nfrom = \"a.b\"\npath = \"{path}\"\n");
        assert_eq!(refusal(&exported("${ds}.csv"), ""), "");
        assert!(refusal(&exported("all.csv"), "").contains("step export.e writes the same files for each value"));
        let new = "[[export]]\nname = \"e\"\nfrom = \"stream(a.b)\"\nconnection = \"crm\"\ntable = \"b\"\nmode = \"append\"\n\
                   [connection.crm]\nkind = \"postgres\"\nurl = \"postgres://ann@db/crm\"\n";
        assert!(refusal(&format!("{REPLACED}{new}"), "").contains("step export.e sends only what is new"));
        for line in ["--deploy-mode client", "--deploy-mode local --parallel 2"] {
            assert!(refusal(REPLACED, line).starts_with("error[invalid-job/usage]: "), "{line}");
        }
    }

    #[test]
    fn a_value_has_the_same_identity_until_the_job_means_something_else() {
        let folder = Directory::create(None).unwrap();
        let identity = |job: &str, value: &str, id: Option<Uuid>| {
            let options = options(folder.path(), job, "");
            let backfill = Backfill::new(&options, "ds", "2026-01-01").unwrap();
            super::identity(&backfill.pipeline(value).unwrap(), id).unwrap()
        };
        let job = format!("{JOB}{REPLACED}");
        let first = identity(&job, "2026-01-01", None);
        assert_eq!(identity(&format!("# A comment.\n{job}"), "2026-01-01", None), first);
        assert_ne!(identity(&job, "2026-01-02", None), first);
        assert_ne!(identity(&job.replace("AS ds", "AS ds, 1 AS n"), "2026-01-01", None), first);
        assert_ne!(identity(&job, "2026-01-01", Some(Uuid::from_u128(1))), first);
    }

    #[cfg(feature = "local")]
    #[tokio::test]
    async fn a_failed_value_stops_no_other_and_what_is_done_is_left_out() {
        let folder = Directory::create(None).unwrap();
        let job = format!(
            "{JOB}{REPLACED}[[table.expect]]\nname = \"e\"\ncheck = \"ds <> DATE '2026-01-02'\"\naction = \"fail\"\n"
        );
        let run = async |job: &str| {
            let options = options(folder.path(), job, "--deploy-mode local --total-executor-cores 1");
            let (name, values) = options.backfill.clone().unwrap();
            let backfill = Backfill::new(&options, &name, &values).unwrap();
            assert!(matches!(backfill.all().await, Ok(Ended::All)));
            backfill.into_runs()
        };
        let states = |runs: &[Run]| runs.iter().map(|run| run.state).collect::<Vec<_>>();
        let first = run(&job).await;
        assert_eq!(states(&first), [State::Finished, State::Failed, State::Finished]);
        let fault = first[1].failure.as_ref().unwrap();
        assert_eq!(fault.class, ErrorClass::DataQuality);
        assert!(fault.message.starts_with("ds=2026-01-02: "), "{fault}");
        assert_eq!(states(&run(&job).await), [State::Skipped, State::Failed, State::Skipped]);
    }
}
