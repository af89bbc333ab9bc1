//! What happens to the machine and what it wants done. Pure.
//!
//! `O` is what a done task leaves behind: opaque here, locations and rows at the edge.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use lake_proto::pools::Pool;
use lake_proto::{AppId, ErrorClass, Fault, QueryId, WorkerId};

use crate::ids::{Attempt, AttemptRef, StageId, TaskIndex};
use crate::retry::Spent;

/// Something that was reported.
#[derive(Debug, Clone)]
pub enum Event<O> {
    /// A worker that is about to join runs no functions in Python.
    WorkerLacksPython {
        /// Which one.
        worker: WorkerId,
    },
    /// A worker can take tasks. Repeats are ignored.
    WorkerJoined {
        /// Fresh for every life of a worker process.
        worker: WorkerId,
        /// Cores it offers; at least one is assumed.
        cores: u32,
        /// It joins as one that takes no tasks, see [`Event::WorkerDraining`].
        is_draining: bool,
    },
    /// A worker takes no new tasks; what it runs goes on and what it holds stays readable.
    WorkerDraining {
        /// Which one.
        worker: WorkerId,
    },
    /// The leader does not hear from a worker. It takes no new tasks, and keeps what it runs and holds. Repeats are ignored.
    WorkerSilent {
        /// Which one.
        worker: WorkerId,
    },
    /// The leader hears from a silent worker again. Ignored for any other.
    WorkerAnswered {
        /// Which one.
        worker: WorkerId,
    },
    /// Workers are still silent. When that has lasted for a while, the map outputs that they hold are made again elsewhere.
    SilenceContinued {
        /// A query whose tasks may run twice.
        query: QueryId,
    },
    /// A heartbeat came from a worker that is [in doubt](crate::Queries::is_in_doubt). Ignored for any other.
    WorkerHeard {
        /// Which one.
        worker: WorkerId,
    },
    /// A worker is gone with all that it ran and held. Its id never comes back.
    WorkerLost {
        /// Which one.
        worker: WorkerId,
        /// Why.
        cause: LossCause,
    },
    /// A query is to be run.
    QuerySubmitted(QueryDefinition),
    /// A query is to be run in place of one whose result its driver could not fetch.
    QueryResubmitted {
        /// The query.
        definition: QueryDefinition,
        /// Workers that the driver does not reach.
        unreachable: BTreeSet<WorkerId>,
    },
    /// A query that an earlier leader has run is to be run on. It must be cut as it was cut then.
    QueryAttached {
        /// The query.
        definition: QueryDefinition,
        /// What workers still hold and run of it.
        left: Remains<O>,
    },
    /// The answer to [`Action::SizeStage`]. Ignored unless the stage is [`Sizing::Undecided`].
    StageSized {
        /// Its query.
        query: QueryId,
        /// Which stage.
        stage: StageId,
        /// Its tasks from now on; at least one is assumed.
        tasks: u32,
        /// As in [`Sizing::Decided`].
        digest: u64,
    },
    /// Nobody wants the query any more.
    QueryCancelled {
        /// Which one; unknown ones are ignored.
        query: QueryId,
    },
    /// The application belongs to a pool. Without this it is in the default pool. Ignored while it holds cores.
    ApplicationAssigned {
        /// Which one.
        app: AppId,
        /// The same for all applications of that pool.
        pool: Arc<Pool>,
        /// Who submitted it.
        owner: String,
    },
    /// People wait for the queries of the application, so they go before others of its pool. To be said before its first
    /// query; afterwards it changes nothing.
    ApplicationPreferred {
        /// Which one.
        app: AppId,
    },
    /// The application has ended: its queries are cancelled and it is forgotten.
    ApplicationEnded {
        /// Which one.
        app: AppId,
    },
    /// An attempt ended. Late, repeated and unknown reports change nothing.
    AttemptEnded {
        /// Who reports it.
        worker: WorkerId,
        /// The attempt's query.
        query: QueryId,
        /// Which attempt.
        attempt: Attempt,
        /// How it ended.
        outcome: Outcome<O>,
    },
    /// These attempts take much longer than the other tasks of their stages: each gets a second attempt beside it, on
    /// another worker, when cores are free that no waiting task wants. What gets none now is forgotten, so that this is
    /// to be said again for as long as it holds.
    Stragglers {
        /// Their query.
        query: QueryId,
        /// Attempts that do not decide about their task, or not alone, are ignored.
        attempts: Vec<Attempt>,
    },
    /// As [`Event::Stragglers`], but their second attempts take the next cores of their query, before its waiting tasks. Otherwise
    /// a slow worker is found out only when no task waits, and may by then have begun another one.
    SevereStragglers {
        /// Their query.
        query: QueryId,
        /// They replace those that were named before.
        attempts: Vec<Attempt>,
    },
    /// Another attempt has done the task in less than half the time that this one has run.
    AttemptOutrun {
        /// The attempt's query.
        query: QueryId,
        /// The slow attempt.
        attempt: Attempt,
    },
    /// An attempt runs longer than it may: it is cancelled and has failed for a while. Its cores stay booked until its
    /// end is reported or its worker is lost, but its task waits for neither.
    AttemptOverdue {
        /// The attempt's query.
        query: QueryId,
        /// Which attempt; ignored unless it decides about its task.
        attempt: Attempt,
        /// How long it was allowed to run.
        limit: Duration,
    },
    /// Nothing but that time has passed: tasks that waited for it are launched, see [`crate::Queries::due_at`].
    TimePassed,
    /// For as long as the edge wants to wait there has been no worker that could run anything of the query. Ignored
    /// when there is one, or an attempt of the query is still running.
    WorkersAwaitedInVain {
        /// Which one.
        query: QueryId,
    },
}

/// Why a worker is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossCause {
    /// Its process ended without notice.
    Died,
    /// It stayed silent for longer than the grace time.
    GraceOver,
    /// It left after a notice, whether or not its tasks had ended.
    Drained,
}

/// How an attempt ended.
#[derive(Debug, Clone)]
pub enum Outcome<O> {
    /// It did its work.
    Done {
        /// What it left.
        output: O,
        /// Where that is.
        kept: Kept,
    },
    /// It failed and would fail again: the query ends with this fault.
    Failed(Fault),
    /// It failed and may succeed elsewhere or later.
    FailedTransiently(Fault),
    /// It could not read what `producer` left on `holder`.
    FetchFailed {
        /// The input stage.
        producer: StageId,
        /// The worker that should have served it.
        holder: WorkerId,
        /// The reader's own words. Of class `not-found` when the holder has answered that the output is gone.
        fault: Fault,
    },
    /// It ended after a stop request.
    Cancelled,
}

impl<O> Outcome<O> {
    /// Whether a fetch by `reader` has failed for another reason than the network.
    pub(crate) fn is_input_missing(&self, reader: &WorkerId) -> bool {
        matches!(self, Self::FetchFailed { holder, fault, .. } if holder == reader || fault.class == ErrorClass::NotFound)
    }
}

/// Where the output of a task is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kept {
    /// On the worker that ran it, and lost with that worker.
    OnWorker,
    /// Inside the report itself.
    InReport,
}

/// What earlier leaders have left of a query, as its workers report it.
#[derive(Debug, Clone)]
pub struct Remains<O> {
    /// How often the query has been attached, this time included. Attempts that are launched from now on have numbers
    /// from `attachment << 32`, which no earlier leader has given.
    pub attachment: u32,
    /// Outputs that are still there. Several of one task are possible: only one of them counts.
    pub outputs: Vec<HeldOutput<O>>,
    /// Attempts that still run.
    pub attempts: Vec<HeldAttempt>,
    /// As [`crate::Queries::spent`] was at an earlier leader, the later the better.
    pub spent: Spent,
}

/// An output that a worker holds.
#[derive(Debug, Clone)]
pub struct HeldOutput<O> {
    /// Whose it is.
    pub origin: Origin,
    /// The output.
    pub output: O,
    /// Where it is.
    pub kept: Kept,
}

/// An attempt that a worker runs.
#[derive(Debug, Clone)]
pub struct HeldAttempt {
    /// Which one.
    pub origin: Origin,
    /// Cores it was given; at least one is assumed.
    pub cores: u32,
}

/// An attempt of an earlier leader.
#[derive(Debug, Clone)]
pub struct Origin {
    /// Its stage.
    pub stage: StageId,
    /// Its task.
    pub task: TaskIndex,
    /// The attempt itself.
    pub attempt: Attempt,
    /// Who ran it, or runs it.
    pub worker: WorkerId,
    /// As [`crate::Queries::lineage`] was when it was launched.
    pub lineage: u64,
}

/// A query as a graph of stages.
#[derive(Debug, Clone)]
pub struct QueryDefinition {
    /// Fresh for every run.
    pub id: QueryId,
    /// Who runs it.
    pub app: AppId,
    /// Cores the application may use at once; none or zero for no limit.
    pub cores_cap: Option<u32>,
    /// Producers before consumers; the last one is the result.
    pub stages: Vec<StageDefinition>,
}

/// A stage: the same work over slices of its input.
#[derive(Debug, Clone)]
pub struct StageDefinition {
    /// Greater than the number of every input.
    pub id: StageId,
    /// The stages it reads, each of them whole before it starts.
    pub inputs: BTreeSet<StageId>,
    /// Number of slices, at least one.
    pub tasks: u32,
    /// Whether that number is final.
    pub sizing: Sizing,
    /// Cores each attempt wants; it gets less when no worker is that large or the application's cap is lower.
    pub cores: u32,
    /// A further attempt of a task gives the same rows, in whatever order. Where it may not, what has read an output
    /// that is made again reads it again. Says nothing about the result stage: nobody reads that one.
    pub is_repeatable: bool,
    /// It goes to a worker without Python only when there is no other, and fails there.
    pub needs_python: bool,
    /// What it does, for messages: the names of its operators, without anything of the user's.
    pub operators: String,
}

/// Whether it is known what each task of a stage reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sizing {
    /// It follows the input and the cores that are there when the first task could start.
    Undecided,
    /// For the rest of the query.
    Decided {
        /// Stands for the decision in the lineage, so that tasks of two decisions never mix. Zero for that of the plan.
        digest: u64,
    },
}

impl Sizing {
    /// The stage runs as it was planned.
    pub const PLANNED: Self = Self::Decided { digest: 0 };
}

/// Something that must be done now.
#[derive(Debug, Clone)]
pub enum Action<O> {
    /// A task is done as it was before, because its silent holder has answered before the output was made again.
    Restored {
        /// Its query.
        query: QueryId,
        /// Its stage.
        stage: StageId,
        /// Which one.
        task: TaskIndex,
    },
    /// Start an attempt; it reads what [`crate::Queries::inputs`] shows at this moment.
    Launch(Launch),
    /// Divide a stage whose inputs are complete into tasks, and answer with [`Event::StageSized`] at once: the free cores wait
    /// for that. Other events before the answer repeat the request.
    SizeStage {
        /// Its query.
        query: QueryId,
        /// Which stage.
        stage: StageId,
    },
    /// Tell a worker to end an attempt, of a query that has ended, of a task that another attempt has done or that will be
    /// run again; its cores stay booked until the end is reported.
    Cancel {
        /// Where it runs.
        worker: WorkerId,
        /// Which one.
        attempt: AttemptRef,
    },
    /// A query was attached, and these outputs and attempts of earlier leaders count. Any other attempt of it that runs
    /// is to be cancelled.
    Adopted {
        /// Which query.
        query: QueryId,
        /// Whose outputs are taken for their tasks'.
        outputs: Vec<AttemptRef>,
        /// The attempts that are waited for; their cores are booked.
        attempts: Vec<AttemptRef>,
    },
    /// The query has its answer: tell its driver. Attempts of it may still be running.
    Ended {
        /// Which one.
        query: QueryId,
        /// The answer.
        end: QueryEnd<O>,
    },
    /// The query has ended, no attempt of it runs any more and nothing of it is left here: delete its files.
    Retired {
        /// Which one.
        query: QueryId,
    },
    /// The query was not taken up.
    Refused {
        /// Which one.
        query: QueryId,
        /// Why.
        fault: Fault,
    },
}

/// An attempt to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// Which one.
    pub attempt: AttemptRef,
    /// Where.
    pub worker: WorkerId,
    /// Cores booked for it.
    pub cores: u32,
}

/// How a query ended: with the output of every task of the result stage, exactly one each, in the order of the tasks. Or it
/// failed, or was cancelled (class `cancelled`).
pub type QueryEnd<O> = Result<Vec<ResultPiece<O>>, Fault>;

/// The output of one task of the result stage.
#[derive(Debug, Clone)]
pub struct ResultPiece<O> {
    /// Its task.
    pub task: TaskIndex,
    /// Who made it, and holds it unless it was kept in the report.
    pub worker: WorkerId,
    /// The output.
    pub output: O,
}
