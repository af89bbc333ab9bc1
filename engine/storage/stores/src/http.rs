//! The HTTP client of sources, exports and schema registries. It connects only where the guard allows. Edge.

pub mod client;
pub mod requests;
pub mod retry;
pub mod trust;
