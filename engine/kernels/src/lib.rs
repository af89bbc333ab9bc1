//! The loops of the engine that touch every value. Pure.
//!
//! This crate is small, so releases can optimise it fully ([decision 54](../../../docs/adr/0054-a-crate-for-loops.md)).
//! Its loops take whole arrays and have no type parameters: a generic function is compiled in the crate that calls it.
//!
//! Never here: plans, files, async.

pub mod aggregates;
pub mod blocks;
pub mod calendar;
pub mod csv;
pub mod decimals;
pub mod distinct;
pub mod first_rows;
pub mod frames;
pub mod numerals;
pub mod pages;
pub mod partitions;
pub mod views;

/// A view of Arrow holds so many bytes of text itself, behind four bytes of length.
const INLINE_BYTES: usize = arrow::array::MAX_INLINE_VIEW_LEN as usize;
