//! The loops of `GROUP BY` ([design](../../../../docs/design/query-operators.md#aggregations)). Pure.
//!
//! - `lanes`: columns of keys as integers, and back.
//! - `texts`: a number for each text of a column that has long ones.
//! - `packing`: the lanes of a row in as few words as their values need.
//! - `groups`: the number of each key.
//! - `totals`: counts and sums of a batch that has few groups.
//! - `min_max`: the least or greatest string of each group.

mod groups;
mod lanes;
mod min_max;
mod packing;
#[cfg(test)]
mod tests;
mod texts;
mod totals;

pub use self::groups::{Groups, count_below};
pub use self::lanes::is_key_type;
pub use self::min_max::StringMinMax;
pub use self::totals::{Total, Totals};
