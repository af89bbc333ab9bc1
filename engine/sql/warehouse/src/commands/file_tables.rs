//! Makes, alters and writes tables of plain files. Edge.

pub(crate) mod alter;
pub(crate) mod create;
pub(crate) mod write;
