//! What is answered of an application. Pure.

use lake_proto::v1::StageProgress;
use lake_proto::{ApplicationState, Fault};
use lake_record::{ApplicationSummary, Step};
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::date::Date;

/// An application, as lists show it.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Application {
    /// Spark's: the application's id.
    pub id: String,
    /// Spark's: cores it may use at most; not there without a cap.
    #[serde(rename = "maxCores", skip_serializing_if = "Option::is_none")]
    pub max_cores: Option<u32>,
    /// Spark's: launches of its driver, the last one first. Lists have the last one only.
    pub attempts: Vec<Attempt>,
    /// As pages and history files have it, with the names of this API.
    #[serde(flatten, with = "Listed")]
    pub summary: ApplicationSummary,
    /// What its steps left behind.
    pub steps: Vec<Step>,
}

/// The fields of a summary that an application has in this API.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "ApplicationSummary")]
struct Listed {
    /// What its driver has, too.
    #[serde(flatten, with = "Run", getter = "whole")]
    run: ApplicationSummary,
    /// Run numbers are counted per job name.
    job_name: String,
    /// The version in the Delta transaction id.
    run_number: u64,
    /// Memory its driver holds.
    driver_memory_bytes: u64,
    /// Cores it may use at most; 0 = no cap.
    total_executor_cores: u32,
    /// Why it waits, when it does.
    #[serde(getter = "waits_for")]
    waits_for: Option<String>,
    /// Why the attempt before ended, while another one is waited for or runs.
    #[serde(getter = "relaunch_reason")]
    relaunch_reason: Option<Fault>,
}

/// The fields of a summary that an application and its driver have in common.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "ApplicationSummary")]
pub(crate) struct Run {
    /// Made by the submitter.
    submission_id: String,
    /// `app-…`.
    app_id: String,
    /// `driver-…`; `submissionId` on the REST port.
    driver_id: String,
    /// Shown to people.
    name: String,
    /// SUBMITTED RUNNING RELAUNCHING FINISHED FAILED KILLED ERROR.
    #[schemars(with = "String")]
    state: ApplicationState,
    /// It was asked to end and has not ended yet.
    is_killing: bool,
    /// A job that keeps running begins no further round.
    is_paused: bool,
    /// `cluster` or `client`.
    deploy_mode: String,
    /// `job`, or `session` for a process that runs queries of people: it has queries and no steps.
    #[serde(getter = "kind")]
    kind: String,
    /// Worker of the current or last attempt; empty before placement and in client mode.
    worker_id: String,
    /// `host:port` of that worker.
    worker_address: String,
    /// Driver launches so far.
    attempt: u32,
    /// Driver launches at most.
    max_attempts: u32,
    /// When it was submitted.
    submitted_at_ms: u64,
    /// When a driver of it ran first; 0 = not yet.
    started_at_ms: u64,
    /// When it ended; 0 = not yet.
    ended_at_ms: u64,
    /// Why the last attempt ended, when it was not success.
    failure: Option<Fault>,
}

/// A launch of a driver. Spark's fields; what is not there in Spark comes last.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    /// From 1; not there before the first launch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempt_id: Option<String>,
    /// When it began; of an application that waits, when that was submitted.
    pub start_time: Date,
    /// When it ended; before 1970 while it has not.
    pub end_time: Date,
    /// When this was true.
    pub last_updated: Date,
    /// Milliseconds that it took, or has taken.
    pub duration: u64,
    /// Nobody is known here.
    pub spark_user: String,
    /// Whether it has ended.
    pub completed: bool,
    /// The release of Spark whose shapes these are.
    pub app_spark_version: String,
    /// As `startTime`, in milliseconds.
    pub start_time_epoch: i64,
    /// As `endTime`, in milliseconds; -1 while it has not ended.
    pub end_time_epoch: i64,
    /// As `lastUpdated`, in milliseconds.
    pub last_updated_epoch: i64,
    /// Where it ran; empty in client mode.
    pub worker_id: String,
    /// How its process ended, when it ended by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// What ended its process; 0 = no signal.
    pub signal: i32,
    /// Why it ended, when it was not success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Fault>,
}

/// An application with what its driver said last, what runs now, and every launch.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Detail {
    /// As in lists.
    #[serde(flatten)]
    pub application: Application,
    /// Live, as its driver reported it last; empty once the application is over, and after a change of the leading master
    /// until the driver reports again.
    pub progress: Vec<StepPicture>,
    /// Running now.
    pub queries: Vec<QueryPicture>,
    /// `live`, `history`, or `damaged` when only a part of its history file could be read.
    pub origin: &'static str,
    /// Another master led while it ran: queries of that time are not known.
    pub is_partial: bool,
}

/// A step while it runs.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct StepPicture {
    /// The table it writes.
    pub table: String,
    /// PENDING RUNNING COMMITTING COMMITTED SKIPPED UNCHANGED FAILED KILLED.
    pub state: String,
    /// Its query's stages.
    pub stages: Vec<StageProgress>,
    /// Why it failed.
    pub failure: Option<Fault>,
}

/// A query that runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct QueryPicture {
    /// Unique.
    pub query_id: String,
    /// The table whose step it belongs to.
    pub label: String,
    /// How far it is.
    pub stages: Vec<StageProgress>,
}

/// Whether a job that keeps running is paused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Paused {
    /// `app-…`.
    pub app_id: String,
    /// `driver-…`.
    pub driver_id: String,
    /// It begins no further round.
    pub is_paused: bool,
}

/// What came of asking an application to end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Killed {
    /// `app-…`.
    pub app_id: String,
    /// `driver-…`.
    pub driver_id: String,
    /// Its state now: KILLED, another last one if it had ended before, or where it was while its driver ends.
    pub state: String,
}

const fn whole(summary: &ApplicationSummary) -> &ApplicationSummary {
    summary
}

fn kind(summary: &ApplicationSummary) -> String {
    if summary.kind.is_empty() { "job".to_owned() } else { summary.kind.clone() }
}

fn waits_for(summary: &ApplicationSummary) -> Option<String> {
    Some(summary.waits_for.clone()).filter(|reason| !reason.is_empty())
}

fn relaunch_reason(summary: &ApplicationSummary) -> Option<Fault> {
    summary.failure.clone().filter(|_| !summary.is_over())
}
