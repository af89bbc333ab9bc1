//! The programs without a job.toml that have not ended. Edge.
//!
//! Their arguments and settings may have secrets as plain values, so they are in the memory of the leader and on no disk.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use lake_master_core::State;
use lake_proto::{ErrorClass, Fault, SubmissionId, quantity, v1};
use parking_lot::Mutex;

/// Of all programs together.
const MAX_BYTES: u64 = 1 << 30;
/// A program is stored before its submission is in the log, which it may never reach.
const MAX_UNCLAIMED_AGE: Duration = Duration::from_secs(120);

/// Programs by submission.
#[derive(Default)]
pub(crate) struct ProgramStore(Mutex<BTreeMap<SubmissionId, Entry>>);

struct Entry {
    program: v1::Program,
    bytes: u64,
    stored_at: Instant,
}

impl ProgramStore {
    /// Stores a program. A repeat changes nothing.
    ///
    /// # Errors
    /// As [`v1::Program::check`]; `conflict` when the submission has another one; `resource` when there is no room.
    pub(crate) fn insert(&self, id: &SubmissionId, program: v1::Program) -> Result<(), Fault> {
        program.check()?;
        let (mut entries, bytes) = (self.0.lock(), program.size_bytes());
        if let Some(entry) = entries.get(id) {
            return if entry.program == program { Ok(()) } else { Err(differs(id)) };
        }
        if entries.values().map(|entry| entry.bytes).sum::<u64>() + bytes > MAX_BYTES {
            let limit = quantity::bytes(MAX_BYTES);
            let message =
                format!("programs that wait or run would have more than {limit}: submit again when some have ended");
            return Err(Fault::new(ErrorClass::Resource, "queue-full", message));
        }
        entries.insert(id.clone(), Entry { program, bytes, stored_at: Instant::now() });
        Ok(())
    }

    /// The contents of its files are shared, not copied.
    pub(crate) fn get(&self, id: &SubmissionId) -> Option<v1::Program> {
        self.0.lock().get(id).map(|entry| entry.program.clone())
    }

    pub(crate) fn contains(&self, id: &SubmissionId) -> bool {
        self.0.lock().contains_key(id)
    }

    /// Drops the programs that no driver will ask for.
    pub(crate) fn remove_unused(&self, state: &State) {
        self.0.lock().retain(|id, entry| match state.find(id.as_str()) {
            Some(application) => application.phase.ended().is_none(),
            None => entry.stored_at.elapsed() < MAX_UNCLAIMED_AGE,
        });
    }
}

/// The refusal of a submission whose id is taken.
pub(crate) fn differs(id: &SubmissionId) -> Fault {
    let message = format!("submission {id} was accepted before with another program or token; use a new submission id");
    Fault::new(ErrorClass::Conflict, "submission-differs", message)
}
