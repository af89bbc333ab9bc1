//! Our rules for DataFusion's analyzer and optimizers. Pure.
//!
//! Answers depend on [`workarounds`] and [`clock_changes`]. The [`rules`] only save time or memory.
//!
//! Never here: the order of rules, or tests that need all of them. `lake-engine-session` has both.

pub mod barrier;
pub mod clock_changes;
pub mod comparisons;
pub mod rules;
pub mod workarounds;
