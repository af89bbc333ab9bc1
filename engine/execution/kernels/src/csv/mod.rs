//! CSV that is plain and well-formed. Pure.
//!
//! Both steps stop at anything unusual and report nothing. The engine's general reader takes over there, so it alone has the
//! rules for malformed records.

mod columns;
mod records;

pub use columns::{Fields, plain_columns};
pub use records::{Shape, plain_records};

/// Set in the bound behind a field that begins with a quote.
pub const QUOTED: u32 = 1 << 31;
/// The bits of a bound that are its place in the text.
pub const OFFSET: u32 = QUOTED - 1;
