//! What a step reads only once: new files of a source, rows that a Delta table has got since the last run, what was changed in a
//! table of a database, and records of a topic. Edge.
//!
//! What was read and what came of it are one commit: it has a transaction for each input, so a step that is cut anywhere
//! reads the same rows again, or goes on behind them. Rooms: `tables` and `files` (what is new, and how that is remembered)
//! with `known` and `digests` (files that were read) and `folders` (whether any has arrived), `database` (changes of a table there),
//! `log_position` (what is remembered of its log), `topics`, `snapshots` (Iceberg tables), `query` (which queries can have them).

mod database;
mod digests;
mod files;
mod folders;
mod known;
mod log_position;
mod query;
mod snapshots;
mod tables;
mod topics;

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_stores::Stores;
use lake_job::{Start, Streams};
use url::Url;

pub use self::database::{Begun, Followed, Logged, NewChanges, columns_of_changes};
use self::files::FilesRead;
pub use self::files::{has_new_files, new_files};
use self::log_position::LogRead;
pub use self::log_position::{LogPosition, position_id, started_id};
pub use self::query::{Whole, check, completed};
pub use self::snapshots::{has_new_snapshots, new_snapshots};
pub use self::tables::{NewRows, has_new_rows, new_rows, no_rows};
pub use self::topics::{NewRecords, has_new_records, new_records, no_records};

/// A step that reads streams, and the table that says what it has read.
pub struct Reader<'a> {
    /// The application id of its commits, `lake/<job>/<table>`: those of what it remembers begin with it.
    pub id: String,
    /// `None` = it is not there yet.
    pub table: Option<&'a Snapshot>,
    /// Stands in for the table where the rows go into none of Delta Lake.
    pub elsewhere: Option<&'a Positions>,
    pub streams: &'a Streams,
    /// Rows that are updated keep their values in columns that the new input lacks, so it must not get them from earlier input.
    pub keeps_values: bool,
    /// The table gets the columns of its input as they are, without a query.
    pub takes_all: bool,
}

/// What a target outside the warehouse says of the tables that were read for it.
#[derive(Debug, Default)]
pub struct Positions {
    /// What [`Cursor::Table`] had the last time.
    pub(crate) by_id: BTreeMap<String, i64>,
    /// The target has rows, from wherever they are.
    pub(crate) has_rows: bool,
}

/// Where a step begins with an input of which its position is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Begin {
    /// With all that there is.
    All,
    /// With what arrives from now on.
    Later,
}

impl Reader<'_> {
    /// The position up to which the reader has read, by the id of its transactions for that.
    async fn position(&self, id: &str) -> Result<Option<i64>> {
        match self.table {
            Some(table) => table.txn_version(id).await,
            None => Ok(self.elsewhere.and_then(|known| known.by_id.get(id).copied())),
        }
    }

    async fn begin(&self, name: &str) -> Result<Begin> {
        match self.streams.start {
            Start::Now => return Ok(Begin::Later),
            Start::Beginning | Start::Anew => return Ok(Begin::All),
            Start::Last => {}
        }
        let has_rows = match self.table {
            Some(table) => !table.live_files().await?.is_empty(),
            None => self.elsewhere.is_some_and(|known| known.has_rows),
        };
        if !has_rows {
            return Ok(Begin::All);
        }
        let message = format!(
            "the table has rows, and it is not known what of {name} they were made from: run the job with --full-refresh to \
             fill it anew, with --start-at now to add what arrives from now on, or with --start-at beginning to add all of \
             {name}"
        );
        Err(EngineError::invalid("no-cursor", message))
    }
}

/// What a commit has to remember of an input that was read.
#[derive(Debug)]
pub enum Cursor {
    /// Transactions that say it all.
    Table(Vec<(String, i64)>),
    /// Too much for a transaction.
    Files(Box<FilesRead>),
    /// A position in the log of a database, with its fingerprint.
    Log(Box<LogRead>),
}

impl Cursor {
    /// The transactions for a commit of the run to the table at `location`.
    ///
    /// # Errors
    /// The store's class.
    pub async fn states(&self, stores: &Stores, location: &Url, run_number: i64) -> Result<Vec<(String, i64)>> {
        match self {
            Self::Table(transactions) => Ok(transactions.clone()),
            Self::Log(read) => read.keep(stores, location, run_number).await,
            Self::Files(read) => Ok(vec![read.keep(stores, location, run_number).await?]),
        }
    }
}
