//! Who runs which statements in a process that answers people. Edge.
//!
//! `caller` says who asks, and `identity` gives that to SQL. `queue` lets so many statements run at once, `journal` knows those
//! that run and have run, and `audit` keeps them in a table of the warehouse.
//!
//! Never here: what a statement means, and who may run it.

pub mod audit;
mod caller;
pub mod identity;
pub mod journal;
pub mod queue;

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_proto::v1::RowChanges;

pub use self::caller::Caller;

/// What a statement gives.
pub enum Answer {
    /// Rows as they are made. Dropping the stream ends the query.
    Rows(SendableRecordBatchStream),
    /// It has done something.
    Done {
        /// What, in PostgreSQL's words where it has some: `CREATE VIEW`, `INSERT 0`.
        command: String,
        /// Rows that it has changed, where it has some.
        rows: Option<u64>,
        /// What DELETE, UPDATE or MERGE has done to them.
        changes: Option<RowChanges>,
    },
}
