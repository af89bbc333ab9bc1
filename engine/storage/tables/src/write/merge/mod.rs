//! Rows are inserted, updated and deleted by their keys, so that the table has the newest version of each. Pure.
//!
//! What becomes of the rows of a key is in `delta/keyed`. How they come there and into the table is in `keyed`.

use arrow::datatypes::{Field, Schema};
use chrono::{DateTime, Utc};
use datafusion::logical_expr::Expr;
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_keyed::decision::{Outcome, Plan};
use lake_job::Missing;

use super::keyed::Rule;

/// The rule of a table that is merged into.
pub(super) struct Merge {
    pub(super) missing: Missing,
}

impl Rule for Merge {
    type Plan = Plan;
    const VERB: &'static str = "merges into";
    const ADDED: &'static [&'static str] = &[];
    const IDENTITY: &'static [&'static str] = &[];
    const REMEMBERED: &'static [Outcome] = &[Outcome::Deleted, Outcome::UnmatchedDelete];
    const EMPTY: (&'static str, &'static str) =
        ("delete all rows of", "if it is to be empty, use mode = \"overwrite\" once");

    fn missing(&self) -> Missing {
        self.missing
    }

    fn added(&self, _query: &Schema) -> Vec<Field> {
        Vec::new()
    }

    fn check(&self, _table: &Schema) -> Result<()> {
        Ok(())
    }

    fn value(&self, _column: &str, _sequence: &[String], _moment: DateTime<Utc>) -> Option<Expr> {
        None
    }

    fn plan(&self, common: Plan, _table: &Schema, _known: Option<&Snapshot>, _moment: DateTime<Utc>) -> Result<Plan> {
        Ok(common)
    }
}
