//! One step from its table to its commit. Edge.
//!
//! `attempts` leads: `query` or `export` does the work, and `commit` ends it. Never here: other steps.

pub(crate) mod attempts;
pub(crate) mod audit;
pub(crate) mod commit;
pub(crate) mod export;
pub(crate) mod failed_cast;
pub(crate) mod freshness;
pub(crate) mod made_from;
pub(crate) mod other_writers;
pub(crate) mod quarantine;
pub(crate) mod query;
pub(crate) mod script;
pub(crate) mod sensitive;
pub(crate) mod trained;
pub(crate) mod unchanged;
pub(crate) mod upkeep;
pub(crate) mod warnings;
pub(crate) mod watermark;
