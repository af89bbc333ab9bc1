//! What may change the state. Pure.
//!
//! Commands are log entries: variants and fields are added, never renamed, and a new field has a default. The bytes
//! of old entries are test data in [`crate::codec`].

use std::collections::BTreeSet;

use lake_proto::places::Right;
use lake_proto::{AlertSettings, AppId, DriverId, Fault, SubmissionId, WorkerId};
use serde::{Deserialize, Serialize};

use crate::alert::Alert;
use crate::application::Options;
use crate::security::{Authority, Token};
use crate::step::Step;

/// Pipelines of applications that have not ended, together: they are in memory, in every snapshot of the state, and on
/// their way to a master that lags.
pub const MAX_PIPELINES_BYTES: u64 = 256 << 20;

/// A command with the time its proposer read and the place the log gave it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stamped {
    /// The proposing leader's clock.
    pub at_ms: u64,
    /// Index in the log: strictly increasing, the same on every replica.
    pub index: u64,
    /// What to do.
    pub command: Command,
}

/// Everything that can happen to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// Accept an application. A repeat with the same content answers as the first did.
    Submit(Submission),
    /// Give a waiting driver to a worker; the entry's index becomes the driver's epoch.
    AssignDriver {
        /// Which driver.
        driver: DriverId,
        /// Where to.
        worker: WorkerId,
        /// As [`crate::Attempt::excuses_worker_loss`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        excuses_worker_loss: bool,
    },
    /// The worker has started the process.
    DriverStarted {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
    },
    /// A step is about to commit. A repeat with the same inputs answers as the first did; with others it is another
    /// permission, which takes the place of the first.
    PermitCommit {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
        /// The table of the step.
        table: String,
        /// The run that the driver believes to be; 0 when it does not say.
        #[serde(default, skip_serializing_if = "is_zero")]
        run_number: u64,
        /// Digest of what the step has read; empty when the driver does not say.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        inputs: String,
    },
    /// A step has left its mark. The first record of a table stays.
    RecordStep {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
        /// The record.
        step: Step,
    },
    /// The driver said how it ended.
    DriverFinished {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
        /// `None` = success.
        failure: Option<Fault>,
    },
    /// The worker says that the process is gone.
    DriverExited {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
        /// How.
        exit: Exit,
    },
    /// The leader found that nobody has the driver any more.
    DriverLost {
        /// Which driver.
        driver: DriverId,
        /// Its attempt.
        epoch: u64,
        /// What was seen, for people.
        reason: String,
    },
    /// End an application on request.
    Kill {
        /// Which.
        app: AppId,
    },
    /// Let a job that keeps running begin no further round.
    Pause {
        /// Which.
        app: AppId,
    },
    /// Let it go on.
    Resume {
        /// Which.
        app: AppId,
    },
    /// A worker process wants to take part. A repeat by the same instance gets the same id.
    WorkerRegistered(Registration),
    /// A known worker has opened its stream again.
    WorkerBack {
        /// Which.
        worker: WorkerId,
    },
    /// A worker was not heard of for too long; its drivers are relaunched elsewhere.
    WorkerLost {
        /// Which.
        worker: WorkerId,
        /// What was seen, for people.
        reason: String,
    },
    /// A worker that drained is gone. Drivers that its time to drain was too short for are relaunched elsewhere.
    WorkerLeft {
        /// Which.
        worker: WorkerId,
    },
    /// Drop applications on request. Those that have not ended, or are not known, stay as they are.
    Forget {
        /// Which.
        apps: Vec<AppId>,
    },
    /// Give the cluster the authority that signs its certificates.
    FoundAuthority(Authority),
    /// Let another authority sign from now on. Certificates of the present one count until [`Self::DropAuthority`].
    ReplaceAuthority {
        /// The next one, of the same cluster.
        authority: Authority,
        /// Its key, signed by the present one.
        bridge: String,
        /// Certificate of the present one, as the proposer knows it.
        replaces: String,
    },
    /// Let the certificates of the former authority count no more.
    DropAuthority {
        /// Of the authorities when this was decided.
        generation: u64,
    },
    /// Let the holder of a token call.
    CreateToken(Token),
    /// Let nobody call with a token any more.
    RevokeToken {
        /// Which.
        id: String,
    },
    /// Let the jobs of tokens with this name use a place.
    Grant {
        /// Of the tokens.
        name: String,
        /// URL of a folder, as `lake_proto::places::normal` writes it.
        place: String,
        /// What they may do there; `None` takes the grant back.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        right: Option<Right>,
    },
    /// Let runs obey the grants of a warehouse.
    JoinGrants {
        /// URL of its folder; `None` for none.
        warehouse: Option<String>,
    },
    /// Give the name of a job another owner.
    TransferJob {
        /// Which.
        job: String,
        /// The name of tokens.
        owner: String,
    },
    /// Take note of what became of an alert.
    RecordAlert(Alert),
    /// Run a job by itself from now on. The plan takes the place of the one that the job had.
    PutSchedule {
        /// What and when.
        plan: Plan,
        /// Its first tick; `None` when it runs after other jobs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        next_ms: Option<u64>,
    },
    /// Do not run a job by itself any more.
    RemoveSchedule {
        /// Its name.
        job: String,
    },
    /// Leave out the ticks of a schedule until it is resumed.
    PauseSchedule {
        /// Name of its job.
        job: String,
    },
    /// Go on with a schedule.
    ResumeSchedule {
        /// Name of its job.
        job: String,
        /// Its next tick; `None` when it runs after other jobs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        next_ms: Option<u64>,
    },
    /// A schedule is due: submit its job, once for each turn.
    Tick {
        /// Name of its job.
        job: String,
        /// The schedule's turn when this was decided.
        turn: u64,
        /// The tick as clocks of its zone show it, in milliseconds as if it were UTC; `None` leaves it out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        shown_ms: Option<u64>,
        /// The tick after it; `None` when it runs after other jobs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        next_ms: Option<u64>,
    },
}

/// What a client sends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submission {
    /// UUIDv7 made by the client.
    pub id: SubmissionId,
    /// JSON of the pipeline, not looked into.
    pub pipeline: String,
    /// What the submitter chose.
    pub options: Options,
    /// What the queue may hold, by the settings of the proposing leader; `None` in log entries that are older than this
    /// limit. Ignored when submissions are compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<QueueBound>,
    /// W3C trace context that the work for it belongs to; empty = none. Ignored when submissions are compared.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub traceparent: String,
    /// Id of the token that it came with; `None` without one. Ignored when submissions are compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitter: Option<String>,
    /// What its pipeline says of alerts; `None` when it says nothing. Ignored when submissions are compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<AlertSettings>,
}

/// What people register to have a job run by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The job, with marks for the day of a run; its id has no meaning.
    pub job: Submission,
    /// When it runs.
    pub when: When,
    /// IANA name of the zone whose clocks count.
    pub time_zone: String,
    /// A tick that is late is left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_missed: bool,
}

/// When a job runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum When {
    /// At the ticks of this line.
    Cron(String),
    /// Each time when all of these jobs have finished.
    After(BTreeSet<String>),
    /// So early each day that its tables are fresh at this time, such as `07:00`.
    FreshBy(String),
    /// Each time when another job has changed one of these tables.
    Changed(BTreeSet<String>),
}

/// How much the masters take before something has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueBound {
    /// Applications that wait for a driver, at most.
    pub applications: u64,
    /// Pipelines of the applications that have not ended, together at most.
    pub pipelines_bytes: u64,
}

/// What a worker says of itself when it registers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// Fresh per process start and per registration after a rejection.
    pub instance: String,
    /// Where others reach it.
    pub host: String,
    /// Its gRPC port.
    pub grpc_port: u16,
    /// Its Arrow Flight port.
    pub flight_port: u16,
    /// Its page.
    pub http_port: u16,
    /// Cores it offers to tasks.
    pub cores: u32,
    /// Memory it offers to drivers.
    pub memory_bytes: u64,
}

/// How a driver process ended.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Exit {
    /// `None` when a signal ended it or it never ran.
    pub code: Option<i32>,
    /// 0 = none.
    pub signal: i32,
    /// The worker's finding: it could not be started, or was ended by its memory limit.
    pub fault: Option<Fault>,
}

impl QueueBound {
    /// This many applications, and the bytes that every master can bear.
    pub const fn of(applications: u64) -> Self {
        Self { applications, pipelines_bytes: MAX_PIPELINES_BYTES }
    }
}

/// Serde asks with a reference.
const fn is_zero(number: &u64) -> bool {
    *number == 0
}
