//! The scheduler with real plans over Parquet files, and workers that run tasks in this process with Ballista's
//! executor parts. Answers are compared with plain DataFusion.

mod account;
mod adapted;
mod answers;
mod cluster;
mod faults;
mod fused_stages;
mod join_filters;
mod kept_stages;
mod leaders;
mod plans;
mod protocol;
mod range_sorts;
mod shared_stages;
mod stated_orders;
