//! The columns that tables had when a program read them. As in classic Spark, a data frame keeps these. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::Schema;
use parking_lot::Mutex;

/// Earlier reads follow their tables.
const MAX_READS: usize = 1_000;

/// By the client's number of the data frame.
#[derive(Debug, Default)]
pub(crate) struct ReadColumns(Mutex<BTreeMap<i64, Vec<String>>>);

impl ReadColumns {
    /// The first answer for a data frame counts.
    pub(crate) fn insert(&self, plan_id: i64, columns: &Schema) {
        let mut reads = self.0.lock();
        reads.entry(plan_id).or_insert_with(|| columns.fields().iter().map(|field| field.name().clone()).collect());
        if reads.len() > MAX_READS {
            reads.pop_first();
        }
    }

    /// Empty for a data frame that is no read.
    pub(crate) fn get(&self, plan_id: i64) -> Vec<String> {
        self.0.lock().get(&plan_id).cloned().unwrap_or_default()
    }
}
