//! The loops of the engine that touch every value. Pure.
//!
//! This crate is small, so releases can optimise it fully ([design](../../../../docs/design/code-layout.md#loops-over-values)).
//! Its loops take whole arrays and have no type parameters: a generic function is compiled in the crate that calls it.
//!
//! Never here: plans, files, async.

pub mod aggregates;
pub mod best_rows;
pub mod blocks;
pub mod calendar;
pub mod csv;
pub mod decimals;
pub mod dictionary;
pub mod distinct;
pub mod first_rows;
pub mod frames;
pub mod gather;
pub mod group_lists;
pub mod grouped_numbers;
pub mod hash_index;
pub mod integer_sets;
pub mod java_numbers;
pub mod join_pairs;
pub mod json;
pub mod key_set;
pub mod nans;
pub mod numerals;
pub mod page_decoder;
pub mod pages;
mod pair_table;
pub mod partitions;
mod prefetch;
pub mod range_index;
mod short_strings;
mod simd;
pub mod sort;
pub mod top_rows;
pub mod value_counts;
pub mod view_index;
pub mod views;
pub mod windows;

/// A view of Arrow holds so many bytes of text itself, behind four bytes of length.
const INLINE_BYTES: usize = arrow::array::MAX_INLINE_VIEW_LEN as usize;
