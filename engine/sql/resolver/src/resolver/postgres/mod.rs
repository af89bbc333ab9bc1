//! PostgreSQL's rules for expressions, and for the few places where its queries differ from Spark's. Pure.
//!
//! `typed` has a value with its type, `casts` and `unify` change types, and `kernels` calls a function of `lake-pg-values`.
//! Integers, decimals and strings keep DataFusion's operators where these compute the same, because scans and joins know them.
//!
//! Never here: what a function computes; names, scopes and the shape of plans, which all dialects share.

mod aggregates;
mod arrays;
mod calls;
mod casts;
mod comparisons;
mod decimals;
mod expressions;
mod fallback;
mod generators;
mod kernels;
mod operators;
mod ordered_aggregates;
mod output_names;
mod relations;
mod rows;
mod type_names;
mod typed;
mod unify;
