//! What masters answer over HTTP, as functions of records and of the masters' state: [`pages`] for people, [`api`] for
//! programs, and [`findings`], which both have in common. The pages of gateways are here, too. Pure.
//!
//! Never here: HTTP, clocks, and where the values come from.
#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

pub mod api;
pub mod findings;
pub mod pages;
mod part;
mod secret;

pub use self::part::{Part, Window};

/// The start of a text from outside, so that no answer is as long as what was sent.
fn start_of(text: &str, letters: usize) -> String {
    text.chars().take(letters).collect()
}
