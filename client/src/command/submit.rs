//! Submitting a job and following it to its end, in any of the three deploy modes. Edge.
//!
//! Standard output gets data only: the driver's id with `--no-wait`, tables with `--show`, the document with
//! `--output json`. Everything else goes to standard error.

mod branch;
mod connecting;
mod endpoints;
mod here;
mod last_word;
mod program;
mod upgrade;
mod verify;

use std::collections::BTreeMap;

use lake_job::{Language, Pipeline, TableInput};
use lake_proto::v1::{ApplicationStatus, StepProgress, SubmitOptions, SubmitRequest, SubmitResponse};
use lake_proto::written::attach;
use lake_proto::{
    ApplicationState, DEFAULT_DRIVER_MEMORY_BYTES, ErrorClass, ErrorCode, Fault, StepState, app_name, pyspark,
};
use lake_telemetry::trace;
use tracing::field::Empty;
use tracing::{Instrument, Span};
use uuid::Uuid;

use self::connecting::{Connecting, SILENCE};
use self::last_word::LastWord;
use super::{client_with_new_token, destinations, load, print, print_either, say};
use crate::client::Client;
use crate::engine;
use crate::options::{DEFAULT_MASTER, DeployMode, Options, Output, Terminal};
use crate::order::Order;
use crate::report::{Failed, FailedStep, Outcome, Reached, exit_code, fault_of};
use crate::signals::Signals;
use crate::view::{self, View};

const SHOWN_ROWS: usize = 20;
/// As a shell reports a process that was interrupted.
pub(super) const DETACHED: u8 = 130;

pub(super) async fn run(options: &Options) -> u8 {
    let last_word = LastWord::new(options.output);
    let mut run = Run {
        options,
        last_word,
        connecting: None,
        signals: Signals::default(),
        outcome: Outcome::before(options),
        order: Order::default(),
        view: None,
        last_reports: Reports::default(),
    };
    let span = tracing::info_span!("submit", app_id = Empty, driver_id = Empty);
    let failed = Box::pin(run.job()).instrument(span).await.err();
    run.end_with(failed)
}

/// The last report of each step, by table: no record has the steps that failed.
type Reports = BTreeMap<String, StepProgress>;

struct Run<'a> {
    options: &'a Options,
    last_word: LastWord,
    /// Until the job is submitted.
    connecting: Option<Connecting>,
    /// Caught when the job begins.
    signals: Signals,
    outcome: Outcome,
    /// Of the job's steps.
    order: Order,
    view: Option<Box<dyn View>>,
    last_reports: Reports,
}

impl Outcome {
    fn before(options: &Options) -> Self {
        Self {
            name: None,
            state: Reached::NotSubmitted,
            exit_code: 0,
            deploy_mode: options.deploy_mode.name(),
            submission_id: None,
            driver_id: None,
            app_id: None,
            run_number: None,
            attempt: None,
            elapsed_ms: 0,
            steps: Vec::new(),
            failed_steps: Vec::new(),
            failure: None,
        }
    }

    fn submitted(&mut self, answer: &SubmitResponse) {
        self.state = Reached::State(ApplicationState::Submitted);
        self.driver_id = Some(answer.driver_id.clone());
        self.app_id = Some(answer.app_id.clone());
        Span::current().record("app_id", answer.app_id.as_str()).record("driver_id", answer.driver_id.as_str());
    }

    fn ended(&mut self, status: &ApplicationStatus) {
        self.state = Reached::State(ApplicationState::named(&status.state));
        self.exit_code = exit_code(status);
        self.run_number = Some(status.run_number);
        self.attempt = Some(status.attempt);
        self.steps.clone_from(&status.steps);
    }
}

/// Flags that do not go together.
fn check_usage(options: &Options) -> Result<(), Fault> {
    let refused = |message: String| Err(Fault::new(ErrorClass::InvalidJob, "usage", message));
    match options.name.as_deref() {
        Some("") => return refused("--name (LAKE_NAME) is empty; leave it out for the job's own name".to_owned()),
        Some(name) => app_name::check(name).map_err(|fault| fault.within("--name (LAKE_NAME)"))?,
        None => {}
    }
    if options.output == Output::Json && !options.show.is_empty() {
        return refused("--show prints a table and does not go with --output json".to_owned());
    }
    if options.deploy_mode == DeployMode::Local && options.submission_id.is_some() {
        let message =
            "--submission-id needs masters that remember it, and local mode has none: a repeat would run again";
        return refused(message.to_owned());
    }
    if options.upgrade && !options.dry_run && (!options.only.is_empty() || options.from.is_some()) {
        let message = "--only and --from compare a part of the job, and --upgrade would change all of it: add --dry-run, or \
                       leave them out";
        return refused(message.to_owned());
    }
    match options.deploy_mode {
        DeployMode::Local | DeployMode::Client if options.no_wait => refused(format!(
            "--no-wait (LAKE_NO_WAIT) leaves a job to the cluster and does not go with --deploy-mode {}, in which this \
             process is its driver; leave it out, or use --deploy-mode cluster",
            options.deploy_mode.name()
        )),
        DeployMode::Local | DeployMode::Client | DeployMode::Cluster => Ok(()),
    }
}

/// Whether the job is submitted once it has been read.
fn is_for_masters(options: &Options) -> bool {
    let is_only_looked_at = options.upgrade || options.verify || options.repair || options.dry_run;
    options.deploy_mode != DeployMode::Local && !is_only_looked_at
}

/// What goes with a job that keeps running. What is read again and again is named.
fn check_rounds(options: &Options, pipeline: &Pipeline) -> Result<(), Fault> {
    if !options.show.is_empty() {
        let message =
            "--show prints a table after the run, and this job keeps running: leave it out, or add --trigger once";
        return Err(Fault::new(ErrorClass::InvalidJob, "usage", message));
    }
    for source in pipeline.sources.iter().filter(|_| options.output == Output::Text) {
        if !source.input.hides_changes() {
            continue;
        }
        let what = source.input.noun();
        say(format_args!(
            "note: source {} is a {what}, and all of it is read again in each round ({}); a longer trigger, such as 1h, \
             reads it less often",
            source.name, pipeline.trigger
        ));
    }
    Ok(())
}

/// A table to be shown is looked for before anything runs.
fn check_table(pipeline: &Pipeline, table: &str) -> Result<(), Fault> {
    let names: Vec<String> = pipeline.tables.iter().map(|step| step.name.to_string()).collect();
    let quarantines = pipeline.tables.iter().filter_map(|step| step.quarantine.as_ref());
    let mut known = names.iter().cloned().chain(quarantines.map(|quarantine| quarantine.name.to_string()));
    if known.any(|name| name.eq_ignore_ascii_case(table)) {
        return Ok(());
    }
    let message = format!("--show {table}: the job has no such table, it has {}", names.join(", "));
    Err(Fault::new(ErrorClass::NotFound, ErrorCode::Table, message))
}

/// Whether the job's queries could mean something else.
fn has_older_language(pipeline: &Pipeline) -> bool {
    let has_sql = pipeline.tables.iter().any(|table| matches!(table.input, TableInput::Sql { .. }));
    has_sql && pipeline.language() == Language::DataFusion
}

impl Run<'_> {
    async fn job(&mut self) -> Result<(), Failed> {
        let options = self.options;
        check_usage(options)?;
        self.connecting = is_for_masters(options).then(|| Connecting::begin(options));
        if let Some(program) = &options.program {
            return Ok(self.program(program).await?);
        }
        let pipeline = Box::pin(branch::pipeline(options)).await?;
        for table in &options.show {
            check_table(&pipeline, table)?;
        }
        self.order = Order::of(&pipeline);
        self.outcome.name = Some(options.name.clone().unwrap_or_else(|| pipeline.name_at_masters()));
        if pipeline.program.is_some() && (options.upgrade || options.verify || options.repair) {
            let message = "--upgrade, --verify and --repair are for steps, and this job names a program";
            return Err(Fault::new(ErrorClass::InvalidJob, "usage", message).into());
        }
        if options.upgrade {
            return self.upgrade(pipeline).await;
        }
        if options.verify || options.repair {
            return self.verify(pipeline).await;
        }
        if options.output == Output::Text && has_older_language(&pipeline) {
            say(format_args!(
                "note: this job's SQL is that of version 1; with version = 2 in [job] it means what it does in Spark, and \
                 --upgrade shows what that changes"
            ));
        }
        destinations::announce(options, &pipeline);
        if options.dry_run {
            return Ok(self.dry_run(pipeline).await?);
        }
        if pipeline.trigger.keeps_running() {
            check_rounds(options, &pipeline)?;
        }
        match options.deploy_mode {
            DeployMode::Local => self.local(pipeline.clone()).await?,
            DeployMode::Client => self.attached(&pipeline).await?,
            DeployMode::Cluster => self.cluster(&pipeline).await?,
        }
        if self.outcome.state == Reached::State(ApplicationState::Finished) {
            self.close_view();
            self.show(&pipeline).await;
            Box::pin(self.check_endpoints(&pipeline)).await;
        }
        Ok(())
    }

    /// The tables are committed: a caller that repeats on a failure would write them twice, so nothing fails here.
    async fn show(&mut self, pipeline: &Pipeline) {
        for table in &self.options.show {
            let shown = tokio::select! {
                shown = show(pipeline, table) => shown,
                name = self.signals.next() => Err(interrupted(name)),
            };
            let Err(fault) = shown else { continue };
            let (class, code) = (fault.class, &fault.code);
            say(format_args!("warning[{class}/{code}]: the job has finished, but {table} is not shown: {fault}"));
            if class == ErrorClass::Cancelled {
                return;
            }
        }
    }

    async fn dry_run(&mut self, pipeline: Pipeline) -> Result<(), Fault> {
        let endpoints = load::endpoints(self.options, &pipeline);
        let plan = engine::dry_run(pipeline, &endpoints).await?;
        self.outcome.state = Reached::Planned;
        print_either(self.options.output, &plan.text, &plan.document)
    }

    async fn cluster(&mut self, pipeline: &Pipeline) -> Result<(), Fault> {
        let (client, answer) = self.submit(pipeline).await?;
        self.wait(client, answer).await
    }

    /// Follows a driver on a worker to its end, unless that is not wanted.
    async fn wait(&mut self, client: Client, answer: SubmitResponse) -> Result<(), Fault> {
        if self.options.no_wait {
            return match self.options.output {
                Output::Text => print(&answer.driver_id),
                // The document is printed in the end.
                Output::Json => Ok(()),
            };
        }
        self.signals.catch()?;
        let followed = {
            let view = self.view.insert(view_of(self.options, &self.order));
            view.note(&format!("submitted as {} ({})", answer.driver_id, answer.app_id));
            tokio::select! {
                status = follow(&client, &answer.driver_id, view.as_mut(), &mut self.last_reports) => Some(status?),
                _ = self.signals.next() => None,
            }
        };
        match followed {
            Some(status) => self.end(&status),
            None => {
                self.detach(&answer.driver_id);
                Ok(())
            }
        }
    }

    async fn submit(&mut self, pipeline: &Pipeline) -> Result<(Client, SubmitResponse), Fault> {
        let options = self.options;
        let id = options.submission_id.unwrap_or_else(Uuid::now_v7).to_string();
        let mut submission = request(options, pipeline, id)?;
        submission.pipeline = attach(&submission.pipeline, load::written(options, pipeline).as_ref()).into();
        self.send(submission).await
    }

    async fn send(&mut self, submission: SubmitRequest) -> Result<(Client, SubmitResponse), Fault> {
        let options = self.options;
        self.outcome.submission_id = Some(submission.submission_id.clone());
        let connecting = self.connecting.take().unwrap_or_else(|| Connecting::begin(options));
        let tell = move || {
            if options.output == Output::Text {
                say(format_args!("{}", waiting_note(&options.master)));
            }
        };
        let mut client = connecting.client(SILENCE, tell).await?;
        let first = client.submit(submission.clone()).await;
        let answer = match first {
            Ok(answer) => answer,
            Err(fault) => {
                client = client_with_new_token(options, fault)?;
                client.submit(submission).await?
            }
        };
        self.outcome.submitted(&answer);
        Ok((client, answer))
    }

    fn end(&mut self, status: &ApplicationStatus) -> Result<(), Fault> {
        self.outcome.ended(status);
        fault_of(status).map_or(Ok(()), Err)
    }

    fn detach(&mut self, driver_id: &str) {
        let master = &self.options.master;
        self.outcome.state = Reached::Detached;
        self.outcome.exit_code = DETACHED;
        if let Some(mut view) = self.view.take() {
            view.note(&format!("detached: {driver_id} goes on"));
            view.note(&format!("  its state:  lake submit --master {master} --status {driver_id}"));
            view.note(&format!("  its log:    lake submit --master {master} --logs {driver_id} -f"));
            view.note(&format!("  to end it:  lake submit --master {master} --kill {driver_id}"));
        }
    }

    fn close_view(&mut self) {
        if let Some(mut view) = self.view.take() {
            let name = self.outcome.name.as_deref().unwrap_or("job");
            view.close(name, self.outcome.state.name(), self.last_word.elapsed());
        }
    }

    fn end_with(mut self, failed: Option<Failed>) -> u8 {
        let begun = [ApplicationState::Submitted, ApplicationState::Running].map(Reached::State);
        if failed.is_some() && begun.contains(&self.outcome.state) {
            self.outcome.state = Reached::Unknown;
        }
        self.close_view();
        let steps = std::mem::take(&mut self.outcome.steps);
        self.outcome.steps = self.order.sorted(steps, |step| &step.table);
        let has_failed =
            |step: &&StepProgress| matches!(StepState::named(&step.state), StepState::Failed | StepState::Killed);
        let failed_steps = self.order.sorted(self.last_reports.values().filter(has_failed), |step| &step.table);
        self.outcome.failed_steps = failed_steps.into_iter().map(FailedStep::from).collect();
        self.last_word.say(self.outcome, failed.as_ref())
    }
}

pub(super) fn request(options: &Options, pipeline: &Pipeline, submission_id: String) -> Result<SubmitRequest, Fault> {
    let json = pipeline.to_json()?;
    let supervise = !options.no_supervise;
    let submit_options = SubmitOptions {
        name: options.name.clone().unwrap_or_else(|| pipeline.name_at_masters()),
        job_name: match options.program {
            Some(_) => pyspark::job_name(&pipeline.name, 1),
            None => pipeline.name_at_masters(),
        },
        total_executor_cores: options.total_executor_cores.unwrap_or(0),
        driver_memory_bytes: options.driver_memory.unwrap_or(DEFAULT_DRIVER_MEMORY_BYTES),
        supervise,
        max_attempts: if supervise { pipeline.max_attempts } else { 1 },
        deploy_mode: options.deploy_mode.name().to_owned(),
        kind: String::new(),
    };
    let program = pipeline.program.as_deref().filter(|_| options.deploy_mode == DeployMode::Cluster);
    let (program, options) = (program.map(super::code::pack).transpose()?, Some(submit_options));
    Ok(SubmitRequest { submission_id, pipeline: json.into(), options, program, traceparent: trace::current() })
}

/// The rows are data, how many they are is not.
async fn show(pipeline: &Pipeline, table: &str) -> Result<(), Fault> {
    let shown = engine::show(pipeline.clone(), table, SHOWN_ROWS).await?;
    print(&shown.rows)?;
    say(format_args!("{table}: {}", shown.extent));
    Ok(())
}

async fn follow(
    client: &Client,
    id: &str,
    view: &mut dyn View,
    reports: &mut Reports,
) -> Result<ApplicationStatus, Fault> {
    client
        .follow(id, |update| {
            if let Some(status) = &update.status {
                view.application(status);
            }
            report(view, reports, &update.steps);
        })
        .await
}

fn report(view: &mut dyn View, reports: &mut Reports, steps: &[StepProgress]) {
    reports.extend(steps.iter().map(|step| (step.table.clone(), step.clone())));
    view.steps(steps);
}

fn view_of(options: &Options, order: &Order) -> Box<dyn View> {
    // A program on this host prints between the lines.
    let is_shared = options.deploy_mode != DeployMode::Cluster && order.tables().is_empty();
    view::open(options.verbose, if is_shared { Terminal::Appended } else { Terminal::of_this_process() }, order.clone())
}

pub(super) fn interrupted(signal: &str) -> Fault {
    Fault::new(ErrorClass::Cancelled, "interrupted", format!("ended by {signal}"))
}

/// At the default address, the likely reason is that no cluster was started.
fn waiting_note(master: &str) -> String {
    let hint = if master == DEFAULT_MASTER {
        "; start one with 'lake master', or run the job without a cluster with --deploy-mode local"
    } else {
        ""
    };
    format!("note: waiting for a master at {master}{hint}")
}

#[cfg(test)]
mod tests {
    use lake_job_file::LoadOptions;

    use super::*;

    #[test]
    fn waiting_at_the_default_address_names_the_ways_to_run_a_job() {
        let note = waiting_note(DEFAULT_MASTER);
        assert!(note.contains("'lake master'") && note.contains("--deploy-mode local"), "{note}");
        assert_eq!(waiting_note("lake://h1:7077"), "note: waiting for a master at lake://h1:7077");
    }

    #[test]
    fn version_2_is_named_where_a_job_has_sql_of_version_1() {
        let options = LoadOptions::new(chrono::NaiveDate::default(), "/");
        let is_named = |version: &str| {
            let table = "[[table]]\nname = \"t\"\nmode = \"append\"\nsql = \"SELECT 1 AS a\"\n";
            let text = format!("[job]\nname = \"j\"\n{version}\n[warehouse]\nroot = \"/w\"\n{table}");
            has_older_language(&lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new())).unwrap())
        };
        assert_eq!(["", "version = 1", "version = 2"].map(is_named), [true, true, false]);
    }

    #[test]
    fn masters_are_left_alone_when_nothing_is_submitted() {
        let connects = |line: &str| {
            let words = ["lake-submit", "job.toml"].into_iter().chain(line.split_whitespace());
            is_for_masters(&<Options as clap::Parser>::try_parse_from(words).unwrap())
        };
        assert_eq!(["", "--no-wait", "--deploy-mode client"].map(connects), [true; 3]);
        assert_eq!(["--deploy-mode local", "--dry-run", "--upgrade", "--verify"].map(connects), [false; 4]);
    }

    #[test]
    fn flags_that_do_not_go_together_are_refused_and_said() {
        let check = |line: &str| {
            let words = ["lake-submit", "job.toml"].into_iter().chain(line.split_whitespace());
            check_usage(&<Options as clap::Parser>::try_parse_from(words).unwrap())
        };
        for line in ["", "--no-wait", "--no-wait --deploy-mode cluster", "--deploy-mode local", "--output json"] {
            assert_eq!(check(line), Ok(()), "{line}");
        }
        let id = "--submission-id 01993e6b-0000-7000-8000-000000000001";
        assert_eq!(check(&format!("{id} --deploy-mode client")), Ok(()));
        assert_eq!(check("--upgrade --dry-run --only a.b"), Ok(()));
        for (line, expected) in [
            ("--no-wait --deploy-mode local", "--no-wait"),
            ("--no-wait --deploy-mode client", "--deploy-mode client, in which this process is its driver"),
            ("--name=", "--name (LAKE_NAME) is empty"),
            ("--name=\u{200b}", "--name (LAKE_NAME): the application's name has no visible character"),
            ("--name=a\u{1b}[2J", "the control character \\u{1b}"),
            ("--show a.b --output json", "--show"),
            ("--upgrade --only a.b", "add --dry-run"),
            ("--upgrade --from a.b", "add --dry-run"),
            (&format!("{id} --deploy-mode local"), "--submission-id"),
        ] {
            let fault = check(line).unwrap_err();
            assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::InvalidJob, "usage"), "{line}");
            assert!(fault.message.contains(expected), "{line}: {fault}");
        }
    }
}
