//! The sessions at databases that hold locks for this application while they are idle. Pure.
//!
//! A session that waits for one of them waits for this process, which no database can know: it sees no deadlock when this process
//! in turn waits for a lock of theirs.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

/// A session: when its server was started, which tells servers apart, and its process there.
type Session = (String, i32);

/// The sessions of one application; cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Holders(Arc<Mutex<BTreeSet<Session>>>);

impl Holders {
    /// Counts a session for as long as the entry lives.
    pub fn enter(&self, server_started: &str, process: i32) -> Entry {
        let session = (server_started.to_owned(), process);
        self.0.lock().insert(session.clone());
        Entry { holders: self.clone(), session }
    }

    /// Their processes at one server.
    pub fn at(&self, server_started: &str) -> Vec<i32> {
        let sessions = self.0.lock();
        sessions.iter().filter(|(started, _)| started == server_started).map(|(_, process)| *process).collect()
    }
}

/// A session that counts.
#[derive(Debug)]
pub struct Entry {
    holders: Holders,
    session: Session,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.holders.0.lock().remove(&self.session);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_count_at_their_server_and_until_they_end() {
        let holders = Holders::default();
        let (first, _other) = (holders.enter("monday", 7), holders.enter("tuesday", 8));
        let second = holders.clone().enter("monday", 9);
        assert_eq!(holders.at("monday"), [7, 9]);
        drop(first);
        assert_eq!(holders.at("monday"), [9]);
        drop(second);
        assert!(holders.at("monday").is_empty());
    }
}
