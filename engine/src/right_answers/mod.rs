//! Rules of planning without which some answers would be wrong. Pure.

pub(crate) mod lossy_casts;
pub(crate) mod short_times;
pub(crate) mod value_lists;
pub(crate) mod window_calls;
pub(crate) mod written_decimals;
pub(crate) mod zoned_times;
