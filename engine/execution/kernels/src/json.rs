//! JSON texts, each read in one pass. Pure.
//!
//! A [`Selection`] names the parts that are wanted. [`scan`] checks the texts and notes where those parts are, and the other
//! functions make a column of each. The syntax is that of RFC 8259, at any depth.
//!
//! Never here: lenient syntax, dates and times, the options of SQL's functions.

mod columns;
mod cursor;
mod nested_paths;
mod paths;
mod scanner;
mod selection;

pub use self::columns::{Spelling, booleans, integers, texts, write_compact};
pub use self::paths::append_paths;
pub use self::scanner::{SelectedValues, scan};
pub use self::selection::{Duplicates, Part, Selection, Step};
