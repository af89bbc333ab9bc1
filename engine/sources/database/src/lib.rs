//! What reading PostgreSQL and MySQL has in common: the plan node (`scan`, edge), ranges of a key and filters as SQL (pure).
//!
//! Never here: a driver, or the types of a server.

pub mod filter;
pub mod ranges;
mod scan;

pub use self::scan::{DatabaseScanExec, Driver, Pieces, Query, ScanSpec, ScanTask};
