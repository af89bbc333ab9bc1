//! Error codes that one crate gives and another one decides by: written once, so that neither side can change alone. Pure.
//!
//! Never here: codes that only people read; they stand where their fault is made.

/// `resource`: a task lost as many workers as it may. Another launch of its driver would take down more, so there is
/// none.
pub const WORKER_LOSSES: &str = "worker-losses";

/// `resource`: a run passed `job.timeout`. Another launch of its driver has no time left, so there is none.
pub const TIMEOUT: &str = "timeout";

/// `unavailable`: a job that keeps running has left its draining worker. That uses up none of its attempts.
pub const WORKER_DRAINING: &str = "worker-draining";

/// `unavailable`: the master that ran a query stopped or leads no more. The driver goes on with it at the next leader.
pub const SCHEDULER_STOPPED: &str = "scheduler-stopped";

/// `conflict`: the leading master cuts a query otherwise than the one that began it. The driver sends it afresh.
pub const QUERY_CHANGED: &str = "query-changed";

/// `conflict`: the leading master is the one that ran a query, and has ended it. The driver sends it afresh.
pub const QUERY_OVER: &str = "query-over";

/// `unavailable`: the master that was asked needs an answer of another master, which does not come. The same request
/// would fail again, at any master, so callers give up at once.
pub const NO_ANSWER: &str = "no-answer";

/// `unavailable`: the rows that one task left for another could not be read. Errors of writers have the same types, and so
/// they get this code, too. Code that writes rows replaces it.
pub const SHUFFLE_FETCH: &str = "shuffle-fetch";

/// `resource`: a query has no more memory. The scheduler tries the task again with more cores and smaller batches.
pub const MEMORY: &str = "memory";

/// `resource`: a disk has no room. The scheduler excludes the worker for a while.
pub const DISK_FULL: &str = "disk-full";

/// `unavailable`: an object store does not answer. The scheduler excludes the worker when the task succeeds on another one.
pub const STORE: &str = "store";

/// The work directory of a worker cannot be used. The scheduler excludes the worker for a while.
pub const WORK_DIR: &str = "work-dir";

/// `unavailable`: the worker ends. It gets no more tasks, and the failure does not count against the task.
pub const WORKER_STOPPING: &str = "worker-stopping";
