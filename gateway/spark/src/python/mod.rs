//! Functions in Python that programs send along, where the gateway's operator has named a Python. Edge, but `function`.
//!
//! `function` finds them in a plan, and `lent` makes them functions and tables of a session. [`lake_engine_operators::python`] runs them.

mod function;
mod lent;

#[cfg(test)]
mod tests;

pub(super) use lake_engine_operators::python::Pool;

pub(super) use self::function::{Function, Kind, split_argument};
pub(super) use self::lent::{Mapped, called, pool_of};
