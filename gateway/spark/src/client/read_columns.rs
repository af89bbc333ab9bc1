//! The columns that tables had when a program read them. As in classic Spark, a data frame keeps these. Pure, but for the clock.

use std::collections::BTreeMap;
use std::time::Instant;

use arrow::datatypes::Schema;
use parking_lot::Mutex;

/// Beyond so many, the read that was not used for longest follows its table.
const MAX_READS: usize = 1_000;

/// By the client's number of the data frame, with the time of the last use.
#[derive(Debug, Default)]
pub(crate) struct ReadColumns(Mutex<BTreeMap<i64, (Vec<String>, Instant)>>);

impl ReadColumns {
    /// The first answer for a data frame counts.
    pub(crate) fn insert(&self, plan_id: i64, columns: &Schema) {
        let mut reads = self.0.lock();
        let names = columns.fields().iter().map(|field| field.name().clone());
        reads.entry(plan_id).or_insert_with(|| (names.collect(), Instant::now()));
        if reads.len() > MAX_READS
            && let Some((&unused, _)) = reads.iter().min_by_key(|(_, (_, last_use))| *last_use)
        {
            reads.remove(&unused);
        }
    }

    /// Empty for a data frame that is no read.
    pub(crate) fn get(&self, plan_id: i64) -> Vec<String> {
        let mut reads = self.0.lock();
        let Some((names, last_use)) = reads.get_mut(&plan_id) else { return Vec::new() };
        *last_use = Instant::now();
        names.clone()
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn a_read_that_is_in_use_outlasts_later_ones() {
        let (reads, columns) = (ReadColumns::default(), Schema::new(vec![Field::new("id", DataType::Int64, true)]));
        for plan_id in 0..3_000 {
            reads.insert(plan_id, &columns);
            assert_eq!(reads.get(0), ["id"]);
        }
        assert!(reads.get(1).is_empty());
    }
}
