//! Arrays and records, series, and the parts of aggregates that work on collected rows. Pure.
//!
//! An array of several dimensions is an array of arrays. Every dimension starts at 1.

mod aggregates;
mod arithmetic;
mod elements;
mod series;
mod shape;
mod text;

pub(crate) use self::text::{parse, write};
use crate::function::Function;

pub(crate) fn functions() -> Vec<Function> {
    let families = [shape::functions(), elements::functions(), series::functions(), aggregates::functions()];
    families.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests;
