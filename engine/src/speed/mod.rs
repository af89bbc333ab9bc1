//! Rules of planning that save time or memory. The answers are the same without them. Pure.

pub(crate) mod cheap_conditions;
pub(crate) mod early_keys;
pub(crate) mod early_semi_joins;
pub(crate) mod plain_comparisons;
pub(crate) mod plain_not_in;
pub(crate) mod plain_text;
pub(crate) mod short_decimals;
pub(crate) mod text_decimal;
pub(crate) mod whole_batches;
