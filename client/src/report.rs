//! What `lake-submit` prints in the end: the outcome as one JSON document, failures as text, and the JSON-like lines
//! of spark-submit. Pure.
//!
//! Never here: writing to a stream.

use std::io;

use chrono::{DateTime, SecondsFormat};
use lake_proto::quantity::counted;
use lake_proto::remedy::remedy;
use lake_proto::v1::{ApplicationStatus, ExpectationResult, StepProgress, StepRecord, StepRounds};
use lake_proto::visible::{is_obeyed, lines};
use lake_proto::{ApplicationState, ErrorClass, Fault};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

/// Why a verb failed: at least one fault, the first decides the exit code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failed {
    first: Fault,
    others: Vec<Fault>,
}

impl Failed {
    /// Several faults at once: everything that is wrong with a job.
    pub fn all(first: Fault, others: Vec<Fault>) -> Self {
        Self { first, others }
    }

    /// The fault that decides.
    pub fn first(&self) -> &Fault {
        &self.first
    }

    /// All of them, the deciding one first.
    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        std::iter::once(&self.first).chain(&self.others)
    }

    /// `error[class/code]: message` for each fault, then what to do next.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for fault in self.faults() {
            text.push_str(&lines(&headline(fault)));
            text.push('\n');
        }
        text.push_str("  next: ");
        text.push_str(remedy(&self.first));
        text.push('\n');
        text
    }

    /// The document of a verb other than a submission: `{"exit_code": n, "failure": {…}}`.
    pub fn to_json(&self) -> Value {
        json!({ "exit_code": self.first.class.exit_code(), "failure": Failure::from(self) })
    }
}

impl From<Fault> for Failed {
    fn from(first: Fault) -> Self {
        Self { first, others: Vec::new() }
    }
}

/// `error[class/code]: message`
pub fn headline(fault: &Fault) -> String {
    format!("error[{}/{}]: {}", fault.class, fault.code, fault.message)
}

/// The class of a fault when a file cannot be read or written.
pub(crate) fn class_of(error: &io::Error) -> ErrorClass {
    match error.kind() {
        io::ErrorKind::NotFound => ErrorClass::NotFound,
        io::ErrorKind::PermissionDenied => ErrorClass::Denied,
        _ => ErrorClass::Resource,
    }
}

/// The document that `--output json` prints for a submission. Fields are added, never renamed.
#[derive(Debug, Clone, Serialize)]
pub struct Outcome {
    /// Name of the application; null when job.toml could not be read.
    pub name: Option<String>,
    /// What is known of it in the end.
    pub state: Reached,
    /// The code this process exits with.
    pub exit_code: u8,
    /// cluster, client or local.
    pub deploy_mode: &'static str,
    /// UUID of the submission; null in local mode.
    pub submission_id: Option<String>,
    /// Null in local mode and before the master has answered.
    pub driver_id: Option<String>,
    /// As `driver_id`.
    pub app_id: Option<String>,
    /// The version in the Delta transactions of this run; null when unknown.
    pub run_number: Option<u64>,
    /// Launches of the driver; null when unknown.
    pub attempt: Option<u32>,
    /// From the start of this process to now.
    pub elapsed_ms: u64,
    /// Steps that are on record, in the order of the job's pipeline.
    pub steps: Vec<StepRecord>,
    /// Steps that have failed or were killed, as far as this process knows. `steps` does not have them.
    pub failed_steps: Vec<FailedStep>,
    /// Why it failed; null after success.
    pub failure: Option<Failure>,
}

/// How far a submission has come, as this process knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reached {
    /// The job was refused before it ran.
    NotSubmitted,
    /// It was planned only: a dry run.
    Planned,
    /// This: with `--no-wait`, SUBMITTED.
    State(ApplicationState),
    /// SIGINT (Ctrl-C) or SIGTERM ended this process, and the job goes on.
    Detached,
    /// No master could say how it ended.
    Unknown,
}

impl Reached {
    /// As in the document.
    pub fn name(&self) -> &str {
        match self {
            Self::NotSubmitted => "NOT_SUBMITTED",
            Self::Planned => "PLANNED",
            Self::State(state) => state.name(),
            Self::Detached => "DETACHED",
            Self::Unknown => "UNKNOWN",
        }
    }
}

impl Serialize for Reached {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// A step that ended without a commit.
#[derive(Debug, Clone, Serialize)]
pub struct FailedStep {
    /// Its table.
    pub table: String,
    /// FAILED or KILLED.
    pub state: String,
    /// Why; null when that is not known.
    pub failure: Option<Fault>,
    /// What its expectations found, when they are why.
    pub expectations: Vec<ExpectationResult>,
}

/// A failure in the document.
#[derive(Debug, Clone, Serialize)]
pub struct Failure {
    /// One of the closed list of classes.
    pub class: ErrorClass,
    /// Stable short name.
    pub code: String,
    /// What was expected and what was found.
    pub message: String,
    /// The next thing to do.
    pub remedy: &'static str,
    /// Everything that is wrong, the failure itself first, when a job was refused.
    pub errors: Vec<Fault>,
}

impl From<&Failed> for Failure {
    fn from(failed: &Failed) -> Self {
        let fault = failed.first().clone();
        let remedy = remedy(&fault);
        let errors = failed.faults().cloned().collect();
        Self { class: fault.class, code: fault.code, message: fault.message, remedy, errors }
    }
}

impl From<&StepProgress> for FailedStep {
    fn from(step: &StepProgress) -> Self {
        Self {
            table: step.table.clone(),
            state: step.state.clone(),
            failure: step.failure.clone().map(Fault::from),
            expectations: step.expectations.clone(),
        }
    }
}

/// The exit code of a submission in its last state.
pub fn exit_code(status: &ApplicationStatus) -> u8 {
    match (ApplicationState::named(&status.state), &status.failure) {
        (ApplicationState::Finished, _) => 0,
        (ApplicationState::Killed, _) => ErrorClass::Cancelled.exit_code(),
        (_, Some(failure)) => Fault::from(failure.clone()).class.exit_code(),
        (_, None) => ErrorClass::Internal.exit_code(),
    }
}

/// Why a submission in its last state has failed; `None` when it has not.
pub fn fault_of(status: &ApplicationStatus) -> Option<Fault> {
    let id = &status.driver_id;
    match (ApplicationState::named(&status.state), &status.failure) {
        (ApplicationState::Finished, _) => None,
        (ApplicationState::Killed, _) => {
            Some(Fault::new(ErrorClass::Cancelled, "killed", format!("{id} was killed on request")))
        }
        (_, Some(failure)) => Some(failure.clone().into()),
        (state, None) => {
            let message = format!("{id} ended as {state} without a reason");
            Some(Fault::new(ErrorClass::Internal, "no-reason", message))
        }
    }
}

/// Why the attempt before ended, while another one is waited for or runs.
pub fn relaunch(status: &ApplicationStatus) -> Option<String> {
    let fault = Fault::from(status.relaunch_reason.clone()?);
    // One that is waited for is not counted yet.
    let is_running = ApplicationState::named(&status.state) == ApplicationState::Running;
    let ended = status.attempt.saturating_sub(u32::from(is_running));
    Some(format!("attempt {ended} ended with {}", headline(&fault)))
}

/// How a step of a job that keeps running has gone on.
pub fn rounds(step: &StepRounds) -> String {
    let done = match step.commits {
        0 => format!("nothing new in {}", counted(step.rounds, "round")),
        commits => format!(
            "{} in {}, the last at {}",
            counted(step.rows_out, "row"),
            counted(commits, "commit"),
            time(step.committed_at_ms)
        ),
    };
    match step.caught_up_at_ms {
        0 => format!("{done}; has not caught up yet"),
        at_ms => format!("{done}; has all that there was at {}", time(at_ms)),
    }
}

/// A moment in seconds; a dash for 0.
pub(crate) fn time(at_ms: u64) -> String {
    let at = i64::try_from(at_ms).ok().filter(|at_ms| *at_ms > 0).and_then(DateTime::from_timestamp_millis);
    at.map_or_else(|| "-".to_owned(), |at| at.to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// A submission's state as JSON, for `--output json`.
pub fn status_json(status: &ApplicationStatus) -> Value {
    json!(status)
}

/// A submission's state in the form of `spark-submit --status`, which Airflow's operator takes apart.
pub fn spark_status(status: &ApplicationStatus) -> String {
    let failure = status.failure.clone().map(Fault::from);
    let mut fields = vec![
        ("action", json!("SubmissionStatusResponse")),
        ("driverState", json!(status.state)),
        ("serverSparkVersion", json!(concat!("lake-", env!("CARGO_PKG_VERSION")))),
        ("submissionId", json!(status.driver_id)),
        ("success", json!(true)),
        ("workerHostPort", json!(status.worker_address)),
        ("workerId", json!(status.worker_id)),
    ];
    if let Some(message) = relaunch(status).or_else(|| failure.as_ref().map(headline)) {
        fields.insert(2, ("message", json!(message)));
    }
    if status.is_paused {
        fields.push(("paused", json!(true)));
    }
    if !status.rounds.is_empty() {
        let tables = status.rounds.iter().map(|step| format!("{}: {}", step.table, rounds(step)));
        fields.push(("rounds", json!(tables.collect::<Vec<String>>())));
    }
    spark_lines(&fields)
}

/// Whether a request to kill has had an effect, and the same in words.
pub(crate) fn kill_outcome(status: &ApplicationStatus) -> (bool, String) {
    let id = &status.driver_id;
    match ApplicationState::named(&status.state) {
        ApplicationState::Finished | ApplicationState::Failed | ApplicationState::Error => {
            (false, format!("{id} has already ended as {}", status.state))
        }
        ApplicationState::Killed => (true, format!("{id} is killed")),
        ApplicationState::Submitted
        | ApplicationState::Running
        | ApplicationState::Relaunching
        | ApplicationState::Other(_) => (true, format!("kill request for {id} submitted")),
    }
}

/// The answer to `spark-submit --kill`.
pub fn spark_kill(status: &ApplicationStatus) -> String {
    let id = &status.driver_id;
    let (success, message) = kill_outcome(status);
    spark_lines(&[
        ("action", json!("KillSubmissionResponse")),
        ("message", json!(message)),
        ("serverSparkVersion", json!(concat!("lake-", env!("CARGO_PKG_VERSION")))),
        ("submissionId", json!(id)),
        ("success", json!(success)),
    ])
}

/// An object with ` : ` between name and value, one field a line: scripts split there.
fn spark_lines(fields: &[(&str, Value)]) -> String {
    let lines: Vec<String> = fields.iter().map(|(name, value)| format!("  \"{name}\" : {}", visible(value))).collect();
    format!("{{\n{}\n}}", lines.join(",\n"))
}

/// A value as JSON, with escapes also for what JSON would leave to the terminal.
fn visible(value: &Value) -> String {
    let mut text = String::new();
    for c in value.to_string().chars() {
        // Only strings have such characters, and all of them are in the first plane.
        if is_obeyed(c) { text.push_str(&format!("\\u{:04x}", u32::from(c))) } else { text.push(c) }
    }
    text
}

#[cfg(test)]
mod tests {
    use lake_proto::v1;

    use super::*;

    fn status(state: &str, failure: Option<Fault>) -> ApplicationStatus {
        ApplicationStatus {
            driver_id: "driver-20261121093012-0001".to_owned(),
            state: state.to_owned(),
            failure: failure.map(v1::Failure::from),
            ..ApplicationStatus::default()
        }
    }

    #[test]
    fn airflows_way_to_read_a_status_works() {
        let text = spark_status(&status("RUNNING", None));
        assert!(text.lines().any(|line| line.contains("submissionId")));
        let line = text.lines().find(|line| line.contains("driverState")).unwrap();
        let state = line.split(" : ").nth(1).unwrap().replace([',', '"'], "");
        assert_eq!(state.trim(), "RUNNING");
        assert!(serde_json::from_str::<Value>(&text).is_ok());
    }

    #[test]
    fn what_a_terminal_would_obey_is_shown_in_errors_and_in_a_status_that_is_still_json() {
        let message = "no 'a\u{1b}[2J\u{202e}b\u{9b}'\nsecond line";
        let fault = Fault::new(ErrorClass::NotFound, "table", message);
        let text = Failed::from(fault.clone()).to_text();
        assert!(text.contains("no 'a\\u{1b}[2J\\u{202e}b\\u{9b}'\nsecond line"), "{text}");
        let status = spark_status(&status("FAILED", Some(fault)));
        assert!(!status.chars().any(|c| c != '\n' && is_obeyed(c)), "{status}");
        let document: Value = serde_json::from_str(&status).unwrap();
        let said = document.get("message").and_then(Value::as_str).unwrap();
        assert!(said.ends_with(message), "{said}");
    }

    #[test]
    fn a_status_says_how_far_the_tables_of_a_job_that_keeps_running_are() {
        let idle = StepRounds { table: "a.b".to_owned(), rounds: 7, caught_up_at_ms: 2_000, ..StepRounds::default() };
        let busy = StepRounds { commits: 1, rows_out: 5, committed_at_ms: 1_000, ..idle.clone() };
        assert!(rounds(&StepRounds { caught_up_at_ms: 0, ..busy.clone() }).ends_with("; has not caught up yet"));
        let status = ApplicationStatus { rounds: vec![idle, busy], ..status("RUNNING", None) };
        let document: Value = serde_json::from_str(&spark_status(&status)).unwrap();
        let read = "has all that there was at 1970-01-01T00:00:02Z";
        let expected = json!([
            format!("a.b: nothing new in 7 rounds; {read}"),
            format!("a.b: 5 rows in 1 commit, the last at 1970-01-01T00:00:01Z; {read}"),
        ]);
        assert_eq!(document.get("rounds"), Some(&expected));
        assert_eq!(status_json(&status).pointer("/rounds/1/commits"), Some(&json!(1)));
    }

    #[test]
    fn a_status_says_why_the_driver_is_launched_again() {
        let reason = Fault::new(ErrorClass::Unavailable, "driver-lost", "it was lost");
        for (state, attempt, failure) in [("RELAUNCHING", 1, Some(reason.clone())), ("RUNNING", 2, None)] {
            let relaunch_reason = Some(reason.clone().into());
            let status = ApplicationStatus { attempt, relaunch_reason, ..status(state, failure) };
            let words = "attempt 1 ended with error[unavailable/driver-lost]: it was lost";
            assert_eq!(relaunch(&status).as_deref(), Some(words));
            let document: Value = serde_json::from_str(&spark_status(&status)).unwrap();
            assert_eq!(document.get("message"), Some(&json!(words)), "{state}");
            assert_eq!(status_json(&status).pointer("/relaunch_reason/code"), Some(&json!("driver-lost")));
        }
        let first = status("RUNNING", None);
        assert_eq!((relaunch(&first), status_json(&first).get("relaunch_reason")), (None, Some(&Value::Null)));
    }

    #[test]
    fn the_document_of_a_status_has_the_fields_of_its_message() {
        let reason = Fault::new(ErrorClass::DataQuality, "expectation", "3 rows");
        let step = StepRecord { commit_ms: 7, expectations: vec![ExpectationResult::default()], ..Default::default() };
        let document = status_json(&ApplicationStatus { steps: vec![step], ..status("FAILED", Some(reason)) });
        let step = json!({
            "table": "",
            "outcome": "",
            "version": 0,
            "rows_in": 0,
            "rows_out": 0,
            "bytes_out": 0,
            "files": 0,
            "elapsed_ms": 0,
            "expectations": [{ "name": "", "action": "", "violations": 0, "checked": null }],
        });
        let expected = json!({
            "name": "",
            "state": "FAILED",
            "submission_id": "",
            "driver_id": "driver-20261121093012-0001",
            "app_id": "",
            "deploy_mode": "",
            "worker_id": "",
            "worker_address": "",
            "attempt": 0,
            "run_number": 0,
            "submitted_at_ms": 0,
            "started_at_ms": 0,
            "ended_at_ms": 0,
            "waits_for": "",
            "is_paused": false,
            "relaunch_reason": null,
            "steps": [step],
            "failure": { "class": "data-quality", "code": "expectation", "message": "3 rows" },
        });
        assert_eq!(document, expected);
    }

    #[test]
    fn the_document_has_what_became_of_the_rows_of_a_merge() {
        let changes = v1::RowChanges { updated: 12, late: 2, ..v1::RowChanges::default() };
        let step = StepRecord { changes: Some(changes), ..StepRecord::default() };
        let document = status_json(&ApplicationStatus { steps: vec![step], ..status("FINISHED", None) });
        let expected = json!({
            "inserted": 0,
            "updated": 12,
            "deleted": 0,
            "unchanged": 0,
            "late": 2,
            "ties": 0,
            "unmatched_deletes": 0,
            "quarantined": 0,
        });
        assert_eq!(document.pointer("/steps/0/changes"), Some(&expected));
    }

    #[test]
    fn a_class_of_another_release_is_internal_in_the_document_and_in_the_exit_code() {
        let failure = Some(v1::Failure { class: "quota".to_owned(), ..v1::Failure::default() });
        let status = ApplicationStatus { failure, ..status("FAILED", None) };
        assert_eq!(status_json(&status).pointer("/failure/class"), Some(&json!("internal")));
        assert_eq!(exit_code(&status), ErrorClass::Internal.exit_code());
    }

    #[test]
    fn the_exit_code_tells_the_class_of_the_failure() {
        assert_eq!(exit_code(&status("FINISHED", None)), 0);
        assert_eq!(exit_code(&status("KILLED", None)), 7);
        assert_eq!(exit_code(&status("ERROR", None)), 70);
        for class in ErrorClass::ALL {
            assert_eq!(exit_code(&status("FAILED", Some(Fault::new(class, "c", "m")))), class.exit_code());
        }
    }

    #[test]
    fn a_failure_names_class_code_message_and_the_next_thing_to_do() {
        let first = Fault::new(ErrorClass::InvalidJob, "unknown-key", "job.toml:3:1: unknown key 'x'");
        let other = Fault::new(ErrorClass::InvalidJob, "cycle", "job.toml:9:1: a reads a");
        let text = Failed::all(first, vec![other]).to_text();
        let expected = "error[invalid-job/unknown-key]: job.toml:3:1: unknown key 'x'\n\
                        error[invalid-job/cycle]: job.toml:9:1: a reads a\n  next: ";
        assert!(text.starts_with(expected), "{text}");
    }
}
