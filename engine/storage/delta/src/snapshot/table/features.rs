//! What a table lets its writers do, what it wants of them, and what else its log says about it. Pure.

use std::collections::BTreeSet;

use super::Snapshot;
use crate::schema::definition::CLUSTER_BY;
use crate::schema::protocol::{MATERIALIZED_COLUMNS, TRACKS_ROWS, is_true};

/// The feature of tables whose files may have deletion vectors.
const DELETION_VECTORS: &str = "deletionVectors";

/// The features that a protocol has without naming them, by the writer version that brought each.
const IMPLIED: [(i32, &str); 7] = [
    (2, "appendOnly"),
    (2, "invariants"),
    (3, "checkConstraints"),
    (4, "changeDataFeed"),
    (4, "generatedColumns"),
    (5, "columnMapping"),
    (6, "identityColumns"),
];

impl Snapshot {
    /// The versions of the protocol that readers and writers must know.
    pub fn protocol_versions(&self) -> (i32, i32) {
        (self.inner.protocol.min_reader_version, self.inner.protocol.min_writer_version)
    }

    /// The features of its protocol, named or implied, in the order of the alphabet.
    pub fn features(&self) -> Vec<&str> {
        let protocol = &self.inner.protocol;
        let named = protocol.reader_features.iter().chain(&protocol.writer_features).flatten();
        let mut features: BTreeSet<&str> = named.map(String::as_str).collect();
        if protocol.writer_features.is_none() {
            let implied = IMPLIED.into_iter().filter(|(since, _)| *since <= protocol.min_writer_version);
            features.extend(implied.map(|(_, name)| name));
        }
        features.into_iter().collect()
    }

    /// When it was made, in milliseconds since the epoch, if its log says so.
    pub fn created_at_ms(&self) -> Option<i64> {
        self.inner.kernel.metadata().created_time()
    }

    /// The name that it was made under; `None` for one that was made by its path.
    pub fn name(&self) -> Option<&str> {
        self.inner.kernel.metadata().name()
    }

    /// The columns that `CLUSTER BY` has named.
    pub fn cluster_columns(&self) -> Vec<&str> {
        self.properties().get(CLUSTER_BY).map(|list| list.split(',').collect()).unwrap_or_default()
    }

    /// The comment in its log.
    pub fn description(&self) -> Option<&str> {
        self.inner.kernel.metadata().description()
    }

    /// Whether writers may delete rows by deletion vectors. Those that are there stay when this is switched off.
    pub fn takes_deletion_vectors(&self) -> bool {
        let protocol = &self.inner.protocol;
        let mut features = [&protocol.reader_features, &protocol.writer_features].into_iter();
        let is_allowed = features.all(|names| names.iter().flatten().any(|name| name == DELETION_VECTORS));
        is_allowed && is_true(self.properties(), "delta.enableDeletionVectors")
    }

    /// Whether rows keep their ids when they are updated or copied.
    pub fn tracks_rows(&self) -> bool {
        self.row_id_columns().is_some()
    }

    /// The columns of data files that have the id and the commit version of such rows.
    pub fn row_id_columns(&self) -> Option<[&str; 2]> {
        let [id, version] = MATERIALIZED_COLUMNS.map(|key| self.properties().get(key));
        (self.numbers_rows() && is_true(self.properties(), TRACKS_ROWS)).then_some([id?.as_str(), version?.as_str()])
    }

    /// Whether a commit that changes rows has to say what it does to each of them.
    pub fn has_change_feed(&self) -> bool {
        is_true(self.properties(), "delta.enableChangeDataFeed")
    }
}
