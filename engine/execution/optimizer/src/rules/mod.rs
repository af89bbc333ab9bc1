//! Rules of planning that save time or memory. The answers are the same without them. Pure.

pub mod early_keys;
pub mod plain_text;
pub mod short_decimals;
pub mod text_decimal;
pub mod whole_batches;
