//! What the logs of tables say of a run: its commits, those that came after them, and those that were made from its rows.
//! Edge: reads logs.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::Result;
use lake_engine_delta::{Snapshot, history, reads_of, written_since};
use lake_proto::ErrorClass;
use url::Url;

use super::LaterCommit;
use crate::maintain::UNDO;

const ENTRIES_AT_ONCE: usize = 16;
/// Commits of others in a row after which no more of a run are expected: one that goes on for days makes thousands.
const OTHERS_BETWEEN: usize = 100;
/// Operations of a program that leave nothing to take back. The rows of a converted folder were there before it.
const KEEP_ROWS: [&str; 3] = ["CONVERT", "OPTIMIZE", "VACUUM"];
const STREAM_BATCH: &str = "STREAMING UPDATE";

/// A table with its last commits.
pub(super) struct Seen {
    pub(super) name: String,
    pub(super) table: Snapshot,
    /// The newest first.
    commits: Vec<Commit>,
    /// Those of them that were taken back.
    void: BTreeSet<i64>,
}

/// What a commit says of itself.
#[derive(Debug, Clone, Default)]
pub(super) struct Commit {
    version: i64,
    operation: String,
    note: Option<String>,
    /// Roots and versions of the tables that it was made from.
    reads: Vec<(String, i64)>,
}

/// What a run has done to a table.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Written {
    Never,
    /// It was undone, and the run has not written the table again.
    TakenBack,
    /// It has made these versions; `before` is the one before them.
    As {
        versions: Vec<i64>,
        before: i64,
    },
}

impl Commit {
    fn is_of(&self, run: &str) -> bool {
        self.note.as_deref() == Some(run)
    }

    /// The run that it has taken back.
    fn undone(&self) -> Option<&str> {
        self.note.as_deref()?.strip_prefix(UNDO)
    }

    fn later(&self, table: &str) -> LaterCommit {
        let Self { version, operation, note, .. } = self.clone();
        LaterCommit { table: table.to_owned(), version, operation, run: note }
    }
}

impl Seen {
    pub(super) fn new(name: String, table: Snapshot, commits: Vec<Commit>) -> Self {
        let void = void(&commits);
        Self { name, table, commits, void }
    }

    pub(super) fn versions_of(&self, run: &str) -> Written {
        let versions = self.commits.iter().filter(|commit| commit.is_of(run)).map(|commit| commit.version);
        let (void, mut versions): (Vec<i64>, Vec<i64>) = versions.partition(|version| self.void.contains(version));
        versions.sort_unstable();
        match versions.first() {
            // A table begins with a version without rows.
            Some(first) => Written::As { before: (first - 1).max(0), versions },
            None if void.is_empty() => Written::Never,
            None => Written::TakenBack,
        }
    }

    pub(super) fn has_stream_batches(&self, versions: &[i64]) -> bool {
        self.commits
            .iter()
            .any(|commit| commit.operation == STREAM_BATCH && versions.binary_search(&commit.version).is_ok())
    }

    /// Commits of others that have changed the table after `version`, and whose rows it still has.
    pub(super) async fn written_after(&self, version: i64, run: &str) -> Result<Vec<LaterCommit>> {
        let written = written_since(&self.table, version, usize::MAX).await?;
        let is_lost = |commit: &&Commit| {
            let has_rows = commit.undone().is_none() && !self.void.contains(&commit.version);
            has_rows && !commit.is_of(run) && written.binary_search(&commit.version).is_ok()
        };
        Ok(self.commits.iter().rev().filter(is_lost).map(|commit| commit.later(&self.name)).collect())
    }
}

/// The versions that the table has not any more, because a run was taken back. An undo may have been taken back, too.
fn void(commits: &[Commit]) -> BTreeSet<i64> {
    let mut void = BTreeSet::new();
    // The newest come first.
    for undo in commits {
        let Some(run) = undo.undone().filter(|_| !void.contains(&undo.version)) else { continue };
        let of_run = commits.iter().filter(|commit| commit.is_of(run) && commit.version < undo.version);
        if let Some(first) = of_run.map(|commit| commit.version).min() {
            void.extend(first..undo.version);
        }
    }
    void
}

/// Commits of other runs to any table that were made from versions of the table at `location` after `before`.
pub(super) fn readers(seen: &[Seen], location: &Url, before: i64, run: &str) -> Vec<LaterCommit> {
    let has_read = |commit: &&Commit| {
        let is_later = |(read, version): &(String, i64)| read == location.as_str() && *version > before;
        !commit.is_of(run) && commit.reads.iter().any(is_later)
    };
    let of_table = |table: &Seen| -> Vec<LaterCommit> {
        let commits = table.commits.iter().rev().filter(|commit| !table.void.contains(&commit.version));
        commits.filter(has_read).map(|commit| commit.later(&table.name)).collect()
    };
    seen.iter().flat_map(of_table).collect()
}

/// The last commits of a table, as far as its log has them: so many, and further ones until those of the run have ended.
pub(super) async fn recent(table: &Snapshot, least: usize, run: &str) -> Result<Vec<Commit>> {
    let look = |version: i64| {
        let table = table.clone();
        async move {
            match history(&table, version).await {
                Ok(found) => {
                    let reads = reads_of(&found.metrics);
                    let is_undo = found.note.as_deref().is_some_and(|note| note.starts_with(UNDO));
                    let keeps_rows = KEEP_ROWS.iter().any(|operation| found.operation.starts_with(operation));
                    let note = found.program.filter(|_| !is_undo && !keeps_rows).map(|label| label.run).or(found.note);
                    Ok(Some(Commit { version, operation: found.operation, note, reads }))
                }
                Err(error) if error.class() == ErrorClass::NotFound => Ok(None),
                // Of another program, which does not say first what it did.
                Err(error) if error.class() == ErrorClass::Internal => {
                    Ok(Some(Commit { version, ..Commit::default() }))
                }
                Err(error) => Err(error),
            }
        }
    };
    let mut looked = stream::iter((0..=table.version()).rev()).map(look).buffered(ENTRIES_AT_ONCE);
    let (mut commits, mut others): (Vec<Commit>, usize) = (Vec::new(), 0);
    while let Some(Some(commit)) = looked.try_next().await? {
        others = if commit.is_of(run) { 0 } else { others + 1 };
        commits.push(commit);
        if commits.len() >= least && others >= OTHERS_BETWEEN.min(least) {
            break;
        }
    }
    Ok(commits)
}
