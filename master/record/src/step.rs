//! One step of a pipeline: a table, what filled it and what was found. Pure.

use lake_proto::v1::{ExpectationResult, RowChanges, StepRounds};
use lake_proto::{Fault, StepState};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::table::TableRecord;
use crate::time::StepTime;

/// One step as it is, or was when it ended.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(!default)]
pub struct StepRecord {
    /// The table it writes.
    pub table: String,
    /// Root of the table.
    pub location: String,
    /// How rows are put in, as job.toml says it.
    pub mode: String,
    /// PENDING RUNNING COMMITTING STAGED COMMITTED SKIPPED UNCHANGED FAILED KILLED FENCED UNKNOWN, or NOT_RUN: it waited when its run
    /// ended.
    #[schemars(with = "String")]
    pub state: StepState,
    /// When it began; 0 = not yet.
    pub started_at_ms: u64,
    /// When it had ended; 0 = not yet.
    pub ended_at_ms: u64,
    /// How long it took as its driver measured it; 0 = unknown.
    // Also known where the instants are not.
    pub took_ms: u64,
    /// How long its commit took as its driver measured it; 0 = unknown. Kept as a part of [`Self::time`].
    #[serde(skip)]
    pub commit_ms: u64,
    /// Where the time of its queries went; absent when not all of their tasks are on record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<StepTime>,
    /// The table's version before it; null when it was not there or is not known.
    pub version_before: Option<i64>,
    /// The table's version after it.
    pub version: Option<i64>,
    /// Rows read.
    pub rows_in: u64,
    /// Rows written.
    pub rows_out: u64,
    /// Bytes of the files written.
    pub bytes_out: u64,
    /// Files written.
    pub files: u64,
    /// What became of rows that were compared with those of the table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<RowChanges>,
    /// What it read, pinned.
    pub reads: Vec<ReadRecord>,
    /// How old what it reads may be, by `fresh_within` of job.toml; absent = no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fresh_within_ms: Option<u64>,
    /// What its expectations found, and how many records of its sources did not parse.
    pub expectations: Vec<ExpectationResult>,
    /// Why it failed.
    pub failure: Option<Fault>,
    /// The table as this step left it; null while it is not committed.
    pub table_after: Option<TableRecord>,
    /// How it has gone on, in a job that keeps running. The other figures are those of the last round, or at the end of all.
    // Without the name of the table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rounds: Option<StepRounds>,
}

/// Kind of what a step reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadKind {
    /// A source of the job: files or a database.
    #[default]
    Source,
    /// A Delta table.
    Table,
}

/// One thing that a step read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(!default, rename = "ReadDetail")]
pub struct ReadRecord {
    /// Its name in the job.
    pub name: String,
    /// `source` or `table`.
    #[schemars(with = "String")]
    pub kind: ReadKind,
    /// Where it is.
    // A URL of files or of a table, `connection/schema.table` of a database. Never a credential.
    pub location: String,
    /// The version of a table that was read.
    pub version: Option<i64>,
    /// Files that were there to be read.
    pub files: Option<u64>,
    /// Their bytes.
    pub bytes: Option<u64>,
}

impl ReadKind {
    /// `source` or `table`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Table => "table",
        }
    }
}

impl StepRecord {
    /// Whether it did anything yet, or ever. Records of older releases have PENDING steps of runs that are over.
    pub fn has_begun(&self) -> bool {
        !matches!(self.state, StepState::Pending | StepState::NotRun)
    }

    /// How long it took, or has taken at `now_ms`.
    pub fn elapsed_ms(&self, now_ms: u64) -> u64 {
        let end = if self.ended_at_ms > 0 { self.ended_at_ms } else { now_ms };
        if self.took_ms > 0 || self.started_at_ms == 0 { self.took_ms } else { end.saturating_sub(self.started_at_ms) }
    }

    /// Violations of all expectations together.
    pub fn violations(&self) -> u64 {
        self.expectations.iter().fold(0, |sum, found| sum.saturating_add(found.violations))
    }
}
