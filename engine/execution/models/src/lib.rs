//! Models of `[[model]]`: they learn from the rows of a step and are asked by `predict('name', …)`. Pure.
//!
//! `plans` puts both into queries, as functions that tasks run: `train` learns, `predict` asks. `learn` goes from rows
//! (`examples`, whose `values` are numbers) to a `document` with what `measures` say of it. `trees` grow from `bins` and are
//! asked as a `forest`, `weights` are solved for, `clusters` are moved to the middle of their rows; `chance` is the same in each
//! run. `spread` says how rows lie, and `drift` how far others are from that. `onnx` writes a document for other programs.
//! `mllib` has the functions behind `pyspark.ml`.
//!
//! Never here: tables and stores; which version of a model counts.

mod bins;
mod chance;
mod clusters;
mod document;
mod drift;
mod examples;
mod forest;
mod learn;
mod measures;
pub mod mllib;
mod onnx;
mod plans;
mod predict;
pub mod scores;
mod spread;
#[cfg(test)]
mod tests;
pub mod train;
mod trees;
mod values;
mod weights;

pub use self::drift::functions as drifts;
pub use self::plans::trained;
pub(crate) use self::plans::{answered, asked};
pub(crate) use self::predict::Version;
pub use self::predict::{functions, unanswered};
pub use self::train::function as train;

/// The column by which versions of a model are ordered.
pub(crate) const TRAINED_AT: &str = "trained_at";
/// The column with the model itself.
pub const MODEL: &str = "model";
/// The column with the model as a file of ONNX. It is NULL in versions of releases that had no such column.
pub const ONNX: &str = "onnx";
