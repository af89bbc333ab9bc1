//! The order of steps, their publication, and the rounds of a job that keeps running. Edge.
//!
//! Never here: what one step does.

pub(crate) mod acknowledge;
pub(crate) mod connection_limits;
pub(crate) mod execute;
pub(crate) mod preflight;
pub(crate) mod publish;
pub(crate) mod rounds;
pub(crate) mod steps;
pub(crate) mod stop;
