//! Functions in Python that programs send along, where the gateway's operator has named a Python. Edge.
//!
//! `python_function` finds them in a plan, and `lent` makes them functions and tables of a session. [`lake_engine_operators::python`] runs them.

mod lent;

#[cfg(test)]
mod tests;

pub(super) use lake_engine_operators::python::Pool;

pub(super) use self::lent::{Mapped, called, pool_of};
pub(super) use crate::python_function::{Function, Kind, split_argument};
