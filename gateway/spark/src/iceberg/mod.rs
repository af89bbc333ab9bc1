//! What programs that were written for Iceberg send: its catalogues, names, options and procedures.
//!
//! `catalogs` reads the settings,  `options` has those of readers and writers, and
//! `arguments` those of CALL (all pure). `provider` opens tables.
//!
//! Never here: the format, and what needs a session (`iceberg_reads`, and the statements in `answers`).

pub(crate) mod arguments;
pub(crate) mod catalogs;
pub(crate) mod options;
pub(crate) mod provider;

pub(crate) use self::catalogs::Catalogs;
pub(crate) use self::options::{FORMAT, prepare_write, selects, table_in_sql};
