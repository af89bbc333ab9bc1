//! Why large work runs on one host, and what this process has learnt about its workers. Edge.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use parking_lot::Mutex;

pub(super) const UNAVAILABLE: &str = "the cluster is unavailable";
pub(super) const NO_PYTHON: &str =
    "it has a Python function, and workers have no --python or the user may run no program there";
pub(super) const LARGE_FUNCTION: &str = "a Python function has more than 32 MiB of broadcasts and files, or is the key of a window (make it a column first)";
pub(super) const NO_PASSWORDS: &str =
    "passwords of databases reach workers only over TLS, or with spark.lake.sendKeysInClear=true";
pub(super) const OWN_OPERATOR: &str = "it has functions or tables that only this process has";
pub(super) const LOCAL_SOURCE: &str =
    "workers do not read range(), or the plain files of a shared gateway: write these rows into a table first";
pub(super) const TOPIC_READ: &str = "the program itself reads the records of a topic";
pub(super) const NO_SCRATCH: &str = "workers cannot use the warehouse for caches and local rows: set spark.sql.warehouse.dir to a place that all hosts share";
pub(super) const UNSHARED: &str = "workers wrote files that this host does not have: use a path that all hosts share, and remove the table's folder from the workers";
/// A cluster that was unavailable is left alone for so long, because each try waits for it.
const UNAVAILABLE_PAUSE: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(crate) struct Fallback {
    reported: Mutex<BTreeSet<String>>,
    /// Stores in which workers have written files that this process does not find. Each further try would leave more of them.
    pub(super) unshared: Mutex<BTreeSet<String>>,
    unavailable_at: Mutex<Option<Instant>>,
}

impl Fallback {
    pub(super) fn is_first_report(&self, kind: &str) -> bool {
        self.reported.lock().insert(kind.to_owned())
    }

    pub(super) fn note_failure(&self, error: &EngineError) {
        if error.class() == ErrorClass::Unavailable && error.kind() != ErrorCode::Storage {
            *self.unavailable_at.lock() = Some(Instant::now());
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.unavailable_at.lock().is_some_and(|since| since.elapsed() < UNAVAILABLE_PAUSE)
    }
}

/// A program names paths, keys and modules that workers may not have. What all workers lack memory for, one host cannot do either.
pub(super) fn depends_on_place(error: &EngineError) -> bool {
    match error.class() {
        ErrorClass::Cancelled | ErrorClass::DataQuality | ErrorClass::Resource => false,
        ErrorClass::InvalidJob => {
            matches!(
                error.kind(),
                ErrorCode::Storage | ErrorCode::StorageKey | ErrorCode::NotShared | ErrorCode::PythonWorker
            )
        }
        _ => true,
    }
}

/// On a worker, the address of a database may lead nowhere, or to another server.
pub(super) fn may_be_of_database(error: &EngineError) -> bool {
    matches!(error.class(), ErrorClass::Unavailable | ErrorClass::InvalidJob) && error.code().starts_with("source-")
}

pub(super) fn reason(error: &EngineError) -> String {
    let hint = match error.kind() {
        ErrorCode::Secret | ErrorCode::SecretDenied => {
            "; a program's keys reach workers only over TLS, or with spark.lake.sendKeysInClear=true"
        }
        _ => "",
    };
    format!("the workers could not run it: {error}{hint}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_one_host_may_do_better_runs_there_again() {
        for (class, code, runs_again) in [
            (ErrorClass::Resource, "memory", false),
            (ErrorClass::Resource, "python-lost", false),
            (ErrorClass::InvalidJob, "python-exception", false),
            (ErrorClass::InvalidJob, "not-shared", true),
            (ErrorClass::Denied, "local-denied", true),
        ] {
            assert_eq!(depends_on_place(&EngineError::new(class, code, "")), runs_again, "{code}");
        }
    }
}
