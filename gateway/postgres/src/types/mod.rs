//! Columns and values as PostgreSQL's clients know them. Pure.
//!
//! Rooms: [`kinds`] (the type of a column), [`cells`] (a column whose values can be written), [`scalars`] (single values as
//! text), [`json`] (structs, maps and nested lists), [`rows`] (batches to rows),
//! [`parameters`] (values that clients send).
//!
//! Never here: the text form of a type, which `lake-pg-values` has.

pub mod cells;
pub mod json;
pub(crate) mod kinds;
pub(crate) mod parameters;
pub(crate) mod rows;
pub(crate) mod scalars;

pub use lake_pg_values::Zone;

pub use self::kinds::{is_number, type_name};
