//! Why a text cannot be read. Pure.

use crate::tree::Position;

pub(crate) type Result<T> = std::result::Result<T, ParseError>;

/// A mistake in a text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ParseError {
    /// What was expected and what was found, without the place.
    pub message: String,
    /// Where the mistake begins.
    pub position: Position,
    /// Spark's name for it.
    pub condition: &'static str,
}

impl ParseError {
    /// The condition of a text that the grammar does not have.
    pub const SYNTAX: &str = "PARSE_SYNTAX_ERROR";
    /// The condition of a statement or clause that is not allowed where it stands.
    pub const MISPLACED: &str = "INVALID_STATEMENT_OR_CLAUSE";
    /// The condition of a form that the dialect has, and Lake does not.
    pub const UNSUPPORTED: &str = "UNSUPPORTED_FEATURE";
    /// The condition of a statement or one of its clauses that Lake does not run. Its message is complete without the position.
    pub const REFUSED: &str = "UNSUPPORTED_STATEMENT";
    /// The condition of an INSERT with more or fewer values than columns.
    pub const ARITY: &str = "INSERT_COLUMN_ARITY_MISMATCH";
    /// The condition of a FETCH of earlier rows, which is PostgreSQL's SQLSTATE.
    pub const BACKWARD_FETCH: &str = "55000";
    /// The condition of a text without a statement.
    pub const EMPTY: &str = "PARSE_EMPTY_STATEMENT";

    /// A mistake at `position`.
    pub fn new(position: Position, condition: &'static str, message: impl Into<String>) -> Self {
        Self { message: message.into(), position, condition }
    }
}
