//! Calls of functions. Pure.
//!
//! `dispatch` reads a call and `registry` finds its function. `scalar`, `lambdas`, `aggregates` and `windows` plan the four
//! kinds, with the casts of `coercion`. `replacements`, `strings`, `datetime` and `random` have the functions that stand for other
//! expressions, and `legacy` what differs without ANSI mode.

mod aggregates;
mod arguments;
mod coercion;
mod composed_aggregates;
mod datetime;
mod dispatch;
mod lambdas;
mod legacy;
mod random;
mod registry;
mod replacements;
mod scalar;
mod strings;
mod windows;

pub(super) use self::aggregates::Clauses;
pub(crate) use self::registry::is_deterministic;
pub use self::registry::{builtin_functions, is_internal_function, shadowing_name};
