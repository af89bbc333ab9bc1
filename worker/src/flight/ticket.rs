//! What a driver may ask for. Every id in it is checked, every path is built from numbers, and nothing outside the
//! canonical shuffle directory is ever opened. Pure but for the look at the file.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use lake_proto::{ErrorClass, Fault, QueryId};

use crate::workdir;

const RESULT_PREFIX: &str = "lake-result/1/";

/// Names the rows of one result attempt on the worker that gave it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResultTicket {
    query: QueryId,
    stage: u32,
    attempt: u64,
}

impl ResultTicket {
    /// The ticket of an attempt's rows.
    pub fn new(query: QueryId, stage: u32, attempt: u64) -> Self {
        Self { query, stage, attempt }
    }

    /// The bytes a reader sends.
    pub fn to_bytes(&self) -> Bytes {
        Bytes::from(format!("{RESULT_PREFIX}{}/{}/{}", self.query, self.stage, self.attempt))
    }

    /// The ticket in bytes.
    ///
    /// # Errors
    /// `invalid-job` (code `request`) when they are none.
    pub fn parse(bytes: &[u8]) -> Result<Self, Fault> {
        let ticket = bytes.strip_prefix(RESULT_PREFIX.as_bytes()).and_then(Self::parse_rest);
        ticket.ok_or_else(|| Fault::new(ErrorClass::InvalidJob, "request", "the result ticket is not valid"))
    }

    fn parse_rest(rest: &[u8]) -> Option<Self> {
        let mut parts = std::str::from_utf8(rest).ok()?.split('/');
        let ticket = Self {
            query: parts.next()?.parse().ok()?,
            stage: parts.next()?.parse().ok()?,
            attempt: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(ticket)
    }

    /// The query whose rows they are.
    pub fn query(&self) -> &QueryId {
        &self.query
    }

    /// The file it names, which exists below `shuffle`.
    ///
    /// # Errors
    /// `not-found` (code `result-fetch`) otherwise.
    pub fn file(&self, shuffle: &Path) -> Result<PathBuf, Fault> {
        let file = workdir::result_file(shuffle, &self.query, self.stage, self.attempt);
        workdir::beneath(shuffle, &file)
            .ok_or_else(|| Fault::new(ErrorClass::NotFound, "result-fetch", "no such result file on this worker"))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn result_tickets_survive_the_wire_and_nothing_else_passes_for_one() {
        let directory = tempfile::tempdir().unwrap();
        let shuffle = directory.path().canonicalize().unwrap();
        let ticket = ResultTicket::new("q1".parse().unwrap(), 4, 11);
        assert_eq!(ResultTicket::parse(&ticket.to_bytes()).unwrap(), ticket);
        let missing = ticket.file(&shuffle).unwrap_err();
        assert_eq!((missing.class, missing.code.as_str()), (ErrorClass::NotFound, "result-fetch"));
        let file = workdir::result_file(&shuffle, &"q1".parse().unwrap(), 4, 11);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, b"x").unwrap();
        assert_eq!(ticket.file(&shuffle).unwrap(), file);
        for rest in ["", "q1", "q1/4", "q1/4/11/", "../1/1", "q1/-1/1", "/etc/1/1", "q1\0/1/1", "q1/4/x"] {
            let bytes = format!("{RESULT_PREFIX}{rest}");
            assert!(ResultTicket::parse(bytes.as_bytes()).is_err(), "{rest:?}");
        }
        assert!(ResultTicket::parse(b"q1/4/11").is_err());
    }
}
