//! Why a value has no result. Pure.

use crate::types::Type;

pub type Result<T> = std::result::Result<T, Error>;

/// An error with PostgreSQL's SQLSTATE.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub state: &'static str,
    pub message: String,
}

impl Error {
    pub fn new(state: &'static str, message: impl Into<String>) -> Self {
        Self { state, message: message.into() }
    }

    /// What PostgreSQL computes and Lake refuses. The message says what to write instead.
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new("0A000", message)
    }

    pub fn invalid_parameter(message: impl Into<String>) -> Self {
        Self::new("22023", message)
    }

    pub fn invalid_input(of: &Type, text: &str) -> Self {
        Self::new("22P02", format!("invalid input syntax for type {of}: \"{text}\""))
    }

    pub fn out_of_range(of: &Type) -> Self {
        Self::new("22003", format!("{of} out of range"))
    }

    pub fn division_by_zero() -> Self {
        Self::new("22012", "division by zero")
    }

    /// Refuses a result before it is built, because one row must not exhaust the memory.
    pub fn check_size(bytes: usize) -> Result<()> {
        const MAX_VALUE_BYTES: usize = 256 << 20;
        if bytes <= MAX_VALUE_BYTES {
            return Ok(());
        }
        Err(Self::new(
            "54000",
            format!("a value would be larger than {} MiB: compute it in parts", MAX_VALUE_BYTES >> 20),
        ))
    }
}
