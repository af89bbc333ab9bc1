//! Variables, scripts and functions written in SQL, for sessions in Spark's language. Edge.
//!
//! `state` is what a session and a script hold. `interpreter` has statements run by the session's door, for `variables` and
//! `scripts`. `functions` makes and drops functions, and `link` gives a query those that it calls.

mod functions;
mod identifiers;
mod interpreter;
mod link;
mod scripts;
mod state;
mod variables;

pub use self::interpreter::{Interpretation, ResultSet};
pub use self::state::LocalVariables;
pub(crate) use self::state::Routines;
