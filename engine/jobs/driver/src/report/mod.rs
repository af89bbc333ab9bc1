//! What a run says of its steps: progress, records, lineage and spans. Edge.
//!
//! Never here: anything that a step waits for, or is decided by.

pub(crate) mod event;
pub(crate) mod lineage;
pub(crate) mod progress;
pub(crate) mod readers;
pub(crate) mod record;
pub(crate) mod spans;
