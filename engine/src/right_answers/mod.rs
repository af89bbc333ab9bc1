//! Rules of planning without which some answers would be wrong. Pure.

pub(crate) mod chance_rows;
pub(crate) mod float_extremes;
pub(crate) mod lossy_casts;
mod moving_spread;
pub(crate) mod null_safe_joins;
pub(crate) mod null_xor;
pub(crate) mod old_dates;
pub(crate) mod padded_constants;
pub(crate) mod peer_frames;
pub(crate) mod short_times;
pub(crate) mod struct_fields;
pub(crate) mod summed_sums;
#[cfg(test)]
mod tests;
pub(crate) mod unique_keys;
pub(crate) mod value_lists;
pub(crate) mod window_calls;
pub(crate) mod window_frames;
pub(crate) mod written_decimals;
pub(crate) mod zoned_times;
