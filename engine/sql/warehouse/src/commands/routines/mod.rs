//! Variables, scripts and functions written in SQL, for sessions in Spark's language. Edge.
//!
//! `interpreter` has statements run by the session's door, for `variables` and `scripts`. `functions` makes and drops functions.

mod functions;
mod identifiers;
mod interpreter;
mod scripts;
mod variables;

pub use self::interpreter::{Interpretation, ResultSet};
