//! Rules of planning without which some answers would be wrong. Pure.
//!
//! Each has a row in docs/workarounds.md, and a probe in tests/upstream that shows when it can go.

pub mod chance_rows;
pub mod computed_keys;
mod decimal_remainders;
pub mod distinct_aggregates;
pub mod distinct_limits;
pub mod dynamic_filters;
pub mod empty_sorts;
pub mod filter_constants;
mod flipped_comparisons;
pub mod float_extremes;
pub mod join_orderings;
pub mod late_conditions;
mod lead_ignoring_nulls;
pub mod lossy_casts;
pub mod merge_join_filters;
mod merged_filters;
pub mod nanoseconds;
pub mod null_safe_joins;
pub mod null_xor;
pub mod old_dates;
pub mod ordered_aggregates;
pub mod padded_constants;
pub mod peer_frames;
pub mod shadowed_columns;
pub mod short_times;
mod sliding_xor;
pub mod sorted_grouping_sets;
pub mod sorted_offsets;
pub mod sorted_unions;
pub mod struct_fields;
pub mod summed_sums;
pub mod unique_keys;
pub mod unique_orderings;
pub mod unordered_calls;
pub mod value_lists;
pub mod window_calls;
pub mod window_frames;
pub mod written_decimals;
pub mod zoned_times;
