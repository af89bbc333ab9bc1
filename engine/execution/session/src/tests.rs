//! Rules, operators and SQL in whole sessions, where all of them act together.

mod bounded_batches;
mod constraints;
mod functions;
mod large_queries;
mod latest_rows;
mod lossy_casts;
mod moment;
mod plain_not_in;
mod plain_text;
mod python;
mod short_decimals;
mod short_times;
mod spark;
mod vectorized_aggregates;
mod window_calls;
mod written_decimals;
mod zoned_times;
