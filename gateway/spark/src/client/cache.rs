//! The data frames that a session has persisted. Edge: dropping one frees its rows.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use lake_engine_warehouse::Session;
use lake_gateway_base::held::Held;
use lake_job::TableName;
use lake_syntax as ast;

use super::Lent;
use crate::part::Observed;

/// The client's number for a data frame, and the length of its message. Two programs in one session use the same numbers.
pub(crate) type FrameKey = (i64, usize);

/// A data frame that the program has persisted.
#[derive(Clone)]
pub(crate) struct PersistedFrame {
    pub(crate) relation: Bytes,
    /// Spark's `StorageLevel`, which programs ask for.
    pub(crate) level: Option<Bytes>,
    /// `None` where it gives the same rows anyway.
    pub(crate) cached: Option<Arc<CachedFrame>>,
    /// The table or view that it is, which is cached in its place.
    pub(crate) table: Option<TableName>,
}

/// The rows of a checkpoint that is no Delta table.
pub(crate) struct LocalCheckpoint {
    /// Those of the columns, which the table has by numbers.
    pub(crate) names: Vec<String>,
    pub(crate) _table: Lent,
}

/// A cached query of the engine. It lives as long as a view or another data frame reads it.
pub(crate) struct CachedFrame {
    pub(crate) name: TableName,
    /// In lower case.
    pub(crate) columns: Vec<String>,
    /// The data frame over empty tables, which gives the cached columns their names, aliases and data frames.
    pub(crate) outline: ast::Query,
    pub(crate) uncached: ast::Query,
    pub(crate) description: String,
    pub(crate) observed: Vec<Observed>,
    /// Those of its readers.
    pub(crate) paths: BTreeSet<String>,
    /// Whether it has no code and no password.
    pub(crate) is_plain: bool,
    pub(crate) session: Held<Session>,
    pub(crate) lent: Vec<Lent>,
}

impl fmt::Debug for CachedFrame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CachedFrame({})", self.name)
    }
}

impl Drop for CachedFrame {
    fn drop(&mut self) {
        self.session.uncache(&self.name);
    }
}
