//! Delta tables: snapshots, distributed scan and write, commits. Edge.
//!
//! Rooms: [`table`] (opening; [`Snapshot`]) and `create`, [`protocol`] (what we can read and write), `constraints` (what the
//! CHECK constraints of a table mean), [`columns`], `types`, `rename` and `fit` (logical, scan and file schemas, and arrays
//! between them), [`files`] with `replay` and `paths` (live data files, how the log gives them and where they are), [`stats`]
//! (which of them a predicate can touch), [`scan`] and [`write`] (plan nodes) with `wire` (what they share), [`commit`] with
//! [`change`], [`conflict`] and [`replace`] (the only way into the log), `committed` and `fence` (what became of a commit),
//! `state` (what is remembered from run to run), `metadata` (of a table that gets other columns), `pending` (what a commit
//! brings with it for another table), `position` (what an entry takes over from those before it), `read_versions` (what its
//! rows were made from), `after` (what a commit has made of a table), `changed` (when its rows last changed), `news` and
//! `feed` (what commits have done to them since a version, file by file and row by row), `appended` (the same commit by commit), `newest` (whether there was none),
//! `widening` (types that a column may get), `versions` (older ones) and `back` (returning to one), [`checkpoint`],
//! `log` (entries of the log), `damage` (what is wrong with them), `dv` (deletion
//! vectors) and `hide` (rows that get into one).
//!
//! delta-rs gives snapshots, action types and the data file writer; none of its plans and none of its commit loop is
//! used. Never here: SQL planning, sources, what a step means.
//!
//! `ledger` has what commits say of themselves, for people and for those who keep tables in order; `log_files` what the files
//! of a log are good for, and `expire` removes those that are good for nothing. `clustered` says which columns files may be
//! clustered by. `pins` has the versions that are kept under a name. `mentions` reads an entry line by line, and
//! `readable` finds by entries how far back a table can be read. `definition` is a table as CREATE and ALTER describe it. [`adopt`] converts and clones, and [`manifest`] lists the
//! data files for readers that know no log. `ancestry` leaves out the commits that a RESTORE has taken back, and [`receipts`]
//! finds those that another writer has overwritten. [`char_type`] and [`char_comparisons`] have `CHAR` and `VARCHAR`, and
//! [`column_origin`] finds the scan that a column of a plan comes from. [`publication`] makes staged commits of several tables
//! visible at once, and [`branching`] has what differs on a branch. [`iceberg`] gives a table the metadata of that format, too.

pub mod adopt;
mod after;
mod ancestry;
mod appended;
mod back;
pub mod branching;
pub mod change;
mod changed;
pub mod char_comparisons;
pub mod char_type;
pub mod checkpoint;
pub mod clustered;
pub mod column_origin;
pub mod columns;
pub mod commit;
pub mod committed;
pub mod conflict;
pub mod constraints;
mod create;
mod damage;
pub mod definition;
mod dv;
mod expire;
mod feed;
mod fence;
pub mod files;
mod fit;
pub mod hide;
pub mod iceberg;
pub mod ledger;
mod log;
pub mod log_files;
pub mod manifest;
pub mod mentions;
mod metadata;
pub mod newest;
pub mod news;
pub mod partition_zone;
mod paths;
pub mod pending;
pub mod pins;
mod position;
pub mod protocol;
pub mod publication;
mod read_versions;
mod readable;
pub mod receipts;
mod rename;
pub mod replace;
mod replay;
pub mod scan;
mod short_lived;
pub mod state;
pub mod stats;
pub mod table;
mod types;
mod versions;
pub mod widening;
mod wire;
pub mod write;

pub use after::{Size, Stays, history, size_after};
pub use ancestry::restored_version;
pub use appended::{Appended, appended};
pub use back::{Back, changed_states, difference, written_since};
pub use change::{Change, Reads, Removes};
pub use changed::{changed_at_ms, has_changed_since, last_change};
pub use checkpoint::{checkpoint_if_due, wants_checkpoint};
pub use columns::Columns;
pub use commit::{CONFLICT, CommitOutcome, CommitRequest, commit, commit_while};
pub use committed::{Committed, committed};
pub use create::DIFFERENT;
pub use dv::inline_deletion_vector;
pub use expire::remove_objects;
pub use feed::{Feed, Obstacle, schemas_since};
pub use fence::{Settled, settle};
pub use files::LiveFile;
pub use metadata::Shape;
pub use news::news;
pub use paths::elsewhere;
pub use read_versions::{reads_metric, reads_of};
pub use readable::readable_since;
pub use replace::{Replacement, split_replace};
pub use scan::{ChangesProvider, DeltaFilesScanExec, DeltaTableProvider, FILE, ROW_NUMBER, UsedFields, with_changes};
pub use state::Memory;
pub use table::{COLUMN_METADATA, DeltaTable, NewTable, OVERTAKEN, Snapshot};
pub use types::table_schema;
pub use versions::{Wanted, as_it_was, opens_since, version_of};
pub use write::{
    CHANGE_TYPE, CHANGES, Check, CheckKind, DeltaWriteExec, ExpectationCount, QuarantineSpec, Samples, WriteSpec,
    Written, as_in_table, columns_of_rows, is_actions, plan_gathered_write, plan_write, quarantine_columns,
};

#[cfg(test)]
mod tests;
