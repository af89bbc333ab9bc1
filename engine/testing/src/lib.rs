//! Fixtures that the tests of several engine crates share. Edge.
//!
//! Never here: a dependency on a crate above stores and optimizer, because every test would wait for it.

#![expect(clippy::unwrap_used, reason = "a fixture fails its test by a panic")]

pub mod bucket;
pub mod codec;
pub mod counted;
pub mod http;
pub mod legacy_parquet;
pub mod seeds;
pub mod session;

pub use lake_test_postgres as postgres;
