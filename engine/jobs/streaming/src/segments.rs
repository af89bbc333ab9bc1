//! The files of state, as a commit names them. Pure.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use serde::{Deserialize, Serialize};

/// What one operator, or one side of a join, remembers.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct StateTable {
    /// What the rows mean, and their types. A query that has changed them cannot go on.
    pub(crate) signature: String,
    pub(crate) segments: Vec<Segment>,
}

/// One file.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Segment {
    pub(crate) file: String,
    pub(crate) rows: u64,
    /// The same rows in this process, once they were needed.
    #[serde(skip)]
    pub(crate) table: Option<Arc<dyn TableProvider>>,
}

impl StateTable {
    pub(crate) fn rows(&self) -> u64 {
        self.segments.iter().map(|segment| segment.rows).sum()
    }
}
