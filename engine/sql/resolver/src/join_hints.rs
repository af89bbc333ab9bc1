//! How a hint for joins gets from a query to its physical plan: in the ids of the columns of its relation. Pure.
//!
//! A node of its own would stand in the way of every rule and of all that inspects plans.

/// How the rows of a relation reach the tasks of its next join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinHint {
    /// All tasks share it.
    Broadcast,
    /// Both sides are divided by their keys.
    Shuffle,
}

impl JoinHint {
    /// By Spark's name in lower case.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        match name {
            "broadcast" | "broadcastjoin" | "mapjoin" => Some(Self::Broadcast),
            "merge" | "mergejoin" | "shuffle_merge" | "shuffle_hash" => Some(Self::Shuffle),
            _ => None,
        }
    }

    /// How the ids of a relation end. `number` distinguishes the relations of a query.
    pub(crate) fn suffix(self, number: usize) -> String {
        format!("{}{number}", self.mark())
    }

    /// The suffix of an id that has this hint.
    pub fn find_suffix(self, id: &str) -> Option<&str> {
        id.get(id.rfind(self.mark())?..)
    }

    const fn mark(self) -> &'static str {
        match self {
            Self::Broadcast => "#broadcast",
            Self::Shuffle => "#shuffle",
        }
    }
}
