//! Rules of planning without which some answers would be wrong. Pure.
//!
//! Each has a row in docs/workarounds.md, and a probe in tests/upstream that shows when it can go.

pub mod chance_rows;
pub mod computed_keys;
pub mod distinct_aggregates;
pub mod dynamic_filters;
pub mod float_extremes;
pub mod late_conditions;
mod lead_ignoring_nulls;
pub mod lossy_casts;
pub mod null_safe_joins;
pub mod null_xor;
pub mod old_dates;
pub mod ordered_aggregates;
pub mod padded_constants;
pub mod peer_frames;
pub mod short_times;
pub mod sorted_offsets;
pub mod sorted_unions;
pub mod struct_fields;
pub mod summed_sums;
pub mod unique_keys;
pub mod value_lists;
pub mod window_calls;
pub mod window_frames;
pub mod written_decimals;
pub mod zoned_times;
