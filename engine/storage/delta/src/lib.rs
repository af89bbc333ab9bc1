//! Delta tables: snapshots, distributed scan and write, commits. Edge.
//!
//! Each layer uses only those below it.
//!
//! | layer | has |
//! |---|---|
//! | [`operations`] | RESTORE, CLONE, CONVERT, deletion vectors for removed rows |
//! | [`mod@write`], [`scan`] | the plan nodes that write and read rows |
//! | [`transaction`] | commits, conflicts, publications of several tables, checkpoints |
//! | [`snapshot`] | a table at one version, and its history |
//! | [`log`] | entries, actions, data files and their statistics |
//! | [`schema`] | columns, constraints, the protocol |
//!
//! delta-rs gives snapshots, action types and the data file writer; none of its plans and none of its commit loop is
//! used. Never here: SQL planning, sources, what a step means.

pub mod log;
pub mod operations;
pub mod scan;
pub mod schema;
pub mod snapshot;
pub mod transaction;
pub mod write;

pub use lake_engine_base::dialect::COLUMN_METADATA;
pub use log::deletion_vectors::inline_deletion_vector;
pub use log::entry::{Mark, RESTORE};
pub use log::file_objects::elsewhere;
pub use log::files::LiveFile;
pub use log::size::Size;
pub use operations::restore::{Back, changed_states};
pub use operations::size_after::{Stays, size_after};
pub use scan::{
    ChangesProvider, DeltaFilesScanExec, DeltaTableProvider, FILE, ROW_NUMBER, UsedFields, numbered_rows_to_copy,
    rows_to_copy, with_changes,
};
pub use schema::columns::Columns;
pub use schema::metadata::Shape;
pub use schema::new_table::NewTable;
pub use schema::types::table_schema;
pub use snapshot::ancestry::restored_version;
pub use snapshot::appended::{Appended, appended};
pub use snapshot::changed::{changed_at_ms, has_changed_since, last_change};
pub use snapshot::committed::{Committed, committed};
pub use snapshot::difference::{difference, written_since};
pub use snapshot::feed::{CHANGE_TYPE, Feed, Obstacle, schemas_since};
pub use snapshot::ledger::history;
pub use snapshot::news::news;
pub use snapshot::read_versions::{reads_metric, reads_of};
pub use snapshot::readable::readable_since;
pub use snapshot::state::Memory;
pub use snapshot::table::{DeltaTable, Snapshot};
pub use snapshot::versions::{Wanted, as_it_was, opens_since, version_of};
pub use transaction::change::{Change, Reads, Removes};
pub use transaction::checkpoint::{checkpoint_if_due, wants_checkpoint};
pub use transaction::commit::{CommitOutcome, CommitRequest, commit, commit_while};
pub use transaction::expire::remove_objects;
pub use transaction::fence::{Settled, settle};
pub use transaction::replace::{Replacement, split_replace};
pub use write::{
    CHANGES, Check, CheckKind, DeltaWriteExec, ExpectationCount, QuarantineSpec, Samples, WriteSpec, Written,
    as_in_table, columns_of_rows, is_actions, plan_gathered_write, plan_write, quarantine_columns,
};

#[cfg(test)]
mod tests;
