//! What programs that were written for Iceberg send: its catalogues, readers, metadata tables and procedures.
//!
//! `catalogs` reads the settings, `names` finds what a text means of them, and `options` has those of readers and writers (all
//! pure). `reads` lends tables to queries, `provider` opens them, `statements` runs what is about catalogues, and
//! `procedures` runs the CALL that `call_syntax` has read.
//!
//! Never here: the format, and how a table of ours gets its metadata.

mod call_syntax;
mod catalogs;
mod names;
mod options;
mod procedures;
mod provider;
mod reads;
mod statements;

pub(crate) use self::catalogs::Catalogs;
pub(crate) use self::options::{FORMAT, prepare_write, selects, table_in_sql};
pub(crate) use self::reads::IcebergRead;
pub(crate) use self::statements::run_statement;
