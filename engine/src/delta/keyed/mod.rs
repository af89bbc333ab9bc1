//! What becomes of the rows of a key, for tables that know rows by their keys: plan nodes that see all rows of each key
//! together. Pure, but for the node that passes rows on.
//!
//! Rooms: `decision` (what a node gets and answers), `batches` (rows that it compares) with `holes` (values that changes leave
//! out), `exec` (the node), [`merge`] (the table
//! has the newest row of each key) and [`scd2`] (it has all versions, by `history`). How rows come there and into the table is
//! in `write/keyed`.

pub(crate) mod batches;
pub(crate) mod decision;
pub(crate) mod exec;
mod history;
mod holes;
pub(crate) mod merge;
pub(crate) mod scd2;

use self::exec::DecideExec;

/// The plan node that decides about keys of a table that is merged into.
pub(crate) type MergeExec = DecideExec<decision::Plan>;
/// The plan node that decides about keys of a table with all versions of its rows.
pub(crate) type HistoryExec = DecideExec<scd2::Plan>;

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::ProptestConfig;
    use proptest::test_runner::RngSeed;

    /// The number in a variable of the environment, by which a long run asks for more cases or others.
    pub(crate) fn asked(variable: &str) -> Option<u32> {
        std::env::var(variable).ok().map(|number| number.parse().unwrap())
    }

    /// What chance begins with: `LAKE_SEED`, or 1.
    pub(crate) fn seed() -> u64 {
        asked("LAKE_SEED").unwrap_or(1).into()
    }

    /// How many random histories a test goes through: `LAKE_HISTORIES`, or few.
    pub(super) fn histories() -> ProptestConfig {
        let cases = asked("LAKE_HISTORIES").unwrap_or(2000);
        ProptestConfig { rng_seed: RngSeed::Fixed(seed()), ..ProptestConfig::with_cases(cases) }
    }
}
