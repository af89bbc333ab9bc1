//! Pieces of a relation: half-open ranges that hold every row once. Pure.
//!
//! The first range has no lower and the last no upper end, and one of them takes the NULL keys, so that no estimate
//! can lose a row: cuts decide balance, never content. They only have to be in the server's order.

use serde::{Deserialize, Serialize};

/// One row of the work list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// Boolean SQL over the relation `src`; `None` = all rows.
    pub condition: Option<String>,
}

/// As [`between`], for a key that may be NULL.
pub fn of_key(key: &str, cuts: &[String]) -> Vec<Piece> {
    let mut pieces = between(key, cuts);
    if let Some(Piece { condition: Some(first) }) = pieces.first_mut() {
        *first = format!("({first} OR {key} IS NULL)");
    }
    pieces
}

/// The ranges of a column between cuts, from an open beginning to an open end.
pub fn between(column: &str, cuts: &[String]) -> Vec<Piece> {
    let lows = std::iter::once(None).chain(cuts.iter().map(|cut| Some(format!("{column} >= {cut}"))));
    let highs = cuts.iter().map(|cut| Some(format!("{column} < {cut}"))).chain(std::iter::once(None));
    let pieces = lows.zip(highs).map(|ends| match ends {
        (Some(low), Some(high)) => Piece { condition: Some(format!("{low} AND {high}")) },
        (low, high) => Piece { condition: low.or(high) },
    });
    pieces.collect()
}
