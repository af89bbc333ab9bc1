//! Makes and writes tables of plain files. Edge.

pub(crate) mod create;
pub(crate) mod write;
