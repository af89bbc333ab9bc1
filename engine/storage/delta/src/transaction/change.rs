//! What a commit does to a table besides adding files, as data: the commit follows it and knows no way of writing. Pure.

use std::sync::Arc;

use datafusion::physical_expr::PhysicalExpr;
use deltalake_core::kernel::AddCDCFile;

use super::replace::Replacement;
use crate::log::deletion_vectors::relative_path;
use crate::log::entry::FENCE;
use crate::log::files::LiveFile;

/// What a commit does to a table besides adding files.
#[derive(Debug, Clone)]
pub struct Change {
    /// Files that go.
    pub removes: Removes,
    /// Of them those that stay with fewer rows, by deletion vectors that the caller has written.
    pub returns: Vec<LiveFile>,
    /// Files that say what becomes of each row, for a table with a change data feed. Without them its readers take all rows of
    /// new files for inserted ones, and those of removed files for deleted ones.
    pub feed: Vec<AddCDCFile>,
    /// What the new files were made from, of the rows that were there: a commit in between that adds such rows conflicts.
    pub reads: Reads,
    /// Application ids of transactions that name what else they were made from: a commit in between that has one of them
    /// conflicts.
    pub states: Vec<String>,
    /// Some of the new files hold rows of removed ones without their row ids.
    pub renumbers_rows: bool,
    /// `operation` in the table's history.
    pub operation: &'static str,
    /// `operationParameters` there, but for the partition columns.
    pub parameters: Vec<(&'static str, String)>,
}

/// Which of the live files a commit removes.
#[derive(Debug, Clone)]
pub enum Removes {
    /// None.
    Nothing,
    /// All of the snapshot.
    Everything,
    /// These.
    Files(Vec<LiveFile>),
}

/// Which rows of a table a commit depends on.
#[derive(Debug, Clone)]
pub enum Reads {
    /// None.
    Nothing,
    /// All.
    Everything,
    /// Those that fulfil a condition over the scan schema.
    Matching(Arc<dyn PhysicalExpr>),
}

/// The operation of a commit after which the table has the same rows in other files: who reads only new rows finds none.
pub const COMPACTION: &str = "OPTIMIZE";
/// The parameter that says the same of another operation, with the value `false`.
pub const DATA_CHANGE: &str = "dataChange";
/// The parameter of a commit that follows no other change of rows.
const SERIALIZABLE: (&str, &str) = ("isolationLevel", "Serializable");

impl Change {
    /// Rows are added.
    pub fn append() -> Self {
        let parameters = vec![("mode", "Append".to_owned())];
        Self::new(Removes::Nothing, Reads::Nothing, "WRITE", parameters)
    }

    fn new(removes: Removes, reads: Reads, operation: &'static str, parameters: Vec<(&'static str, String)>) -> Self {
        let (returns, feed, states) = (Vec::new(), Vec::new(), Vec::new());
        Self { removes, returns, feed, reads, states, renumbers_rows: false, operation, parameters }
    }

    /// All rows of the snapshot are replaced.
    pub fn overwrite() -> Self {
        let parameters = vec![("mode", "Overwrite".to_owned())];
        Self::new(Removes::Everything, Reads::Everything, "WRITE", parameters)
    }

    /// The rows that match are replaced. The caller has written the survivors of [`Replacement::rewrite`] again.
    pub fn replace_where(replacement: Replacement) -> Self {
        let Replacement { text, remove, rewrite, matcher, .. } = replacement;
        let removes = Removes::Files(remove.into_iter().chain(rewrite).collect());
        let parameters = vec![("mode", "Overwrite".to_owned()), ("predicate", text)];
        Self::new(removes, Reads::Matching(matcher), "WRITE", parameters)
    }

    /// Rows were compared with those that have their `keys`, which `reads` are among. The caller has written all rows of the
    /// removed files again that stay, unless their file does.
    pub fn merge(removes: Removes, reads: Reads, keys: &[String]) -> Self {
        let parameters = vec![("keys", keys.join(", "))];
        Self::new(removes, reads, "MERGE", parameters)
    }

    /// The rows of these files have gone to another table. The caller has written those again that have not.
    pub fn replay(files: Vec<LiveFile>) -> Self {
        let parameters = vec![("mode", "Replay".to_owned())];
        Self { renumbers_rows: true, ..Self::new(Removes::Files(files), Reads::Nothing, "WRITE", parameters) }
    }

    /// Nothing changes, and there are no new rows: only the transaction is taken, so that no commit with it can follow.
    pub(crate) fn fence() -> Self {
        Self { operation: FENCE, ..Self::append() }
    }

    /// Paths below the table's root of the files that were written for it, besides its data files.
    pub fn written(&self) -> Vec<String> {
        let vectors = self.returns.iter().filter_map(|file| relative_path(file.deletion_vector.as_ref()?).ok());
        let mut paths: Vec<String> = self.feed.iter().map(|file| file.path.clone()).chain(vectors).collect();
        // All vectors are in one file.
        paths.dedup();
        paths
    }

    /// Whether it depends on rows that it leaves: it is wrong for a table with others than those that it was made from.
    pub fn keeps_what_it_reads(&self) -> bool {
        !matches!(self.reads, Reads::Nothing) && !matches!(self.removes, Removes::Everything)
    }

    /// Whether it depends on no row of the table and leaves all of them.
    pub fn is_blind(&self) -> bool {
        matches!((&self.removes, &self.reads), (Removes::Nothing, Reads::Nothing))
    }

    /// Whether rows come or go, and do not only move from file to file.
    pub(crate) fn changes_rows(&self) -> bool {
        self.operation != COMPACTION
            && !self.parameters.iter().any(|(name, value)| *name == DATA_CHANGE && value == "false")
    }

    /// Has it conflict with each commit that has changed rows since the version that it is based on.
    pub fn make_serializable(&mut self) {
        self.reads = Reads::Everything;
        self.parameters.push((SERIALIZABLE.0, SERIALIZABLE.1.to_owned()));
    }

    pub(crate) fn is_serializable(&self) -> bool {
        self.parameters.iter().any(|(name, value)| (*name, value.as_str()) == SERIALIZABLE)
    }
}
