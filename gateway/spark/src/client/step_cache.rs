//! The results of analyzing the steps of data frames. As in classic Spark, a step keeps its first one. Pure, but for the clock.

use std::collections::BTreeMap;
use std::time::Instant;

use parking_lot::Mutex;

/// Beyond so many, the step that was not used for longest is analyzed again.
const MAX_STEPS: usize = 1_000;

/// Each value with the time of its last use.
#[derive(Debug)]
pub(crate) struct StepCache<K, V>(Mutex<BTreeMap<K, (V, Instant)>>);

impl<K, V> Default for StepCache<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord + Copy, V: Clone> StepCache<K, V> {
    /// The first value for a key counts.
    pub(crate) fn insert(&self, key: K, value: V) {
        let mut steps = self.0.lock();
        steps.entry(key).or_insert_with(|| (value, Instant::now()));
        if steps.len() > MAX_STEPS
            && let Some((&unused, _)) = steps.iter().min_by_key(|(_, (_, last_use))| *last_use)
        {
            steps.remove(&unused);
        }
    }

    pub(crate) fn get(&self, key: K) -> Option<V> {
        let mut steps = self.0.lock();
        let (value, last_use) = steps.get_mut(&key)?;
        *last_use = Instant::now();
        Some(value.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_is_in_use_outlasts_later_ones() {
        let steps = StepCache::default();
        for plan_id in 0..3_000 {
            steps.insert(plan_id, "id");
            assert_eq!(steps.get(0), Some("id"));
        }
        assert_eq!(steps.get(1), None);
    }
}
