//! Plans a query over what its names mean to one statement: tables, views, caches, and their rules. Edge.

pub(crate) mod cache;
pub(crate) mod column_metadata;
pub(crate) mod errors;
pub(crate) mod modifiers;
pub(crate) mod names;
pub(crate) mod nullability;
pub(crate) mod origins;
pub(crate) mod own_reads;
pub(crate) mod result_key;
pub(crate) mod routines;
pub(crate) mod sql_functions;
pub(crate) mod table_changes;
pub(crate) mod target;
pub(crate) mod temporary;
pub(crate) mod time_travel;
pub(crate) mod transaction;
pub(crate) mod view;
