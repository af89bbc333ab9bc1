//! References to nodes, and where a node was written. Pure.

use serde::{Deserialize, Serialize};

/// A plan of the tree that gave out the id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PlanId(pub(crate) usize);

/// An expression of the tree that gave out the id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ExprId(pub(crate) usize);

/// A data frame of a client: `plan_id` in Spark Connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FrameId(pub i64);

/// A place in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// In bytes.
    pub offset: usize,
    /// From 1.
    pub line: u64,
    /// From 1, in characters.
    pub column: u64,
}

/// A part of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Span {
    /// Its first character.
    pub start: Position,
    /// After its last character.
    pub end: Position,
}

/// Where a node was written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Origin {
    /// Lake has made it, or the client does not say.
    #[default]
    Unknown,
    /// In SQL.
    Sql(Span),
    /// In a program: `etl.py:12`.
    CallSite(String),
}
