//! The unresolved tree that Spark's SQL and data frames share, and the parser of that SQL. Pure.
//!
//! Never here: schemas, types of columns, functions. Those are the resolver's (`lake-engine-sql`).

mod tree;

pub use self::tree::*;
