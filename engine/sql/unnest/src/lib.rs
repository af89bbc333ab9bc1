//! Turns subqueries and lateral joins into plain joins (Neumann and Kemper, "Unnesting Arbitrary Queries", 2015). Pure.
//!
//! ```text
//! rewrite ─────────► predicates ─► dependent_join ─► decorrelate ─────────────► domain
//! finds subqueries,  IN, ANY, ALL  joins one to the  takes the outer references  the values that those
//! innermost first    and NULL      outer rows        out of its plan             references can have
//! ```
//!
//! Column names must be unique in the whole query. What remains for DataFusion are scalar subqueries without outer references
//! that have exactly one row, in filters and projections.
//!
//! `determinism` says which plans may give other rows each time, and `shared_rows` marks those that a query reads several times.
//!
//! Never here: names that users wrote, coercion of types.

mod aggregates;
mod builders;
mod decorrelate;
mod dependent_join;
pub mod determinism;
mod domain;
mod limits;
mod predicates;
mod recursion;
mod references;
mod rewrite;
pub mod shared_rows;

pub use self::domain::is_domain;
pub use self::references::{mentions, node_contains, outer_references, plan_contains, subquery};
pub use self::rewrite::unnest;
