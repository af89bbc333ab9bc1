//! Quantiles of many numbers from few of them, with a bound on the error (Greenwald and Khanna 2001). Pure.

/// A number that stands for those since the one before it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Sample {
    pub(super) value: f64,
    /// How many numbers it stands for.
    pub(super) weight: i64,
    /// By how much its rank may be larger than what the weights say.
    pub(super) slack: i64,
}

#[derive(Debug, Clone)]
pub(super) struct Summary {
    /// Of the rank, as a part of the count.
    error: f64,
    count: i64,
    /// In order.
    samples: Vec<Sample>,
    /// Numbers that are not among the samples yet.
    fresh: Vec<f64>,
}

/// So many numbers are sorted at once.
const FRESH: usize = 50_000;

impl Summary {
    /// The largest error is one in `accuracy`.
    pub(super) fn new(accuracy: i64) -> Self {
        Self { error: 1.0 / accuracy.max(1) as f64, count: 0, samples: Vec::new(), fresh: Vec::new() }
    }

    pub(super) fn add(&mut self, value: f64) {
        self.fresh.push(value);
        if self.fresh.len() >= FRESH {
            self.settle();
        }
    }

    /// Takes the samples of another summary.
    pub(super) fn merge(&mut self, samples: impl IntoIterator<Item = Sample>) {
        let samples: Vec<Sample> = samples.into_iter().collect();
        // Taking samples costs as much as there are already, however few come.
        if samples.iter().all(|sample| sample.weight == 1 && sample.slack == 0) {
            return samples.into_iter().for_each(|sample| self.add(sample.value));
        }
        self.settle();
        self.take(&samples);
    }

    /// Puts the fresh numbers among the samples.
    fn settle(&mut self) {
        if !self.fresh.is_empty() {
            let mut fresh = std::mem::take(&mut self.fresh);
            fresh.sort_by(f64::total_cmp);
            let exact = fresh.into_iter().map(|value| Sample { value, weight: 1, slack: 0 });
            self.take(&exact.collect::<Vec<_>>());
        }
    }

    fn take(&mut self, others: &[Sample]) {
        self.count += others.iter().map(|sample| sample.weight).sum::<i64>();
        self.samples = together(&self.samples, others);
        self.compress();
    }

    /// Lets a sample stand for those before it as far as the error allows. The first one stays.
    #[expect(clippy::cast_possible_truncation, reason = "it is a part of the count")]
    fn compress(&mut self) {
        let allowed = (2.0 * self.error * self.count as f64) as i64;
        let mut kept: Vec<Sample> = Vec::new();
        for sample in self.samples.drain(..).rev() {
            match kept.last_mut() {
                Some(next) if sample.weight + next.weight + next.slack < allowed => next.weight += sample.weight,
                _ => kept.push(sample),
            }
        }
        kept.reverse();
        self.samples = kept;
    }

    /// All numbers as samples.
    pub(super) fn samples(&mut self) -> &[Sample] {
        self.settle();
        &self.samples
    }

    /// The number that so large a part of all is not larger than.
    pub(super) fn quantile(&mut self, part: f64) -> Option<f64> {
        self.settle();
        let widest = self.samples.iter().map(|sample| sample.weight + sample.slack).max()?;
        let (tolerated, rank) = (widest as f64 / 2.0, (part * self.count as f64).ceil().max(1.0));
        let mut least = 0;
        let found = self.samples.iter().find(|sample| {
            least += sample.weight;
            (least + sample.slack) as f64 - tolerated <= rank && rank <= least as f64 + tolerated
        });
        found.or(self.samples.last()).map(|sample| sample.value)
    }

    pub(super) fn size(&self) -> usize {
        self.samples.capacity() * size_of::<Sample>() + self.fresh.capacity() * size_of::<f64>()
    }
}

/// Samples of both in order. Those that a sample of the other one stands for may be before or after one of these.
fn together(left: &[Sample], right: &[Sample]) -> Vec<Sample> {
    let mut merged = Vec::with_capacity(left.len() + right.len());
    let (mut left, mut right) = (left.iter().peekable(), right.iter().peekable());
    loop {
        let is_right = match (left.peek(), right.peek()) {
            (Some(ours), Some(theirs)) => theirs.value < ours.value,
            (ours, _) => ours.is_none(),
        };
        let (next, other) = if is_right { (right.next(), left.peek()) } else { (left.next(), right.peek()) };
        let Some(next) = next else { return merged };
        let between = other.map_or(0, |other| other.weight + other.slack - 1);
        merged.push(Sample { slack: next.slack + between, ..*next });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_numbers_have_exact_quantiles() {
        let mut summary = Summary::new(10_000);
        [99.9, 0.1, 10.5].into_iter().for_each(|value| summary.add(value));
        for (part, expected) in [(0.0, 0.1), (0.3, 0.1), (0.5, 10.5), (0.9, 99.9), (1.0, 99.9)] {
            assert_eq!(summary.quantile(part), Some(expected), "{part}");
        }
        assert_eq!(Summary::new(10).quantile(0.5), None);
    }

    #[test]
    fn many_numbers_stay_within_the_error_in_little_memory() {
        let mut whole = Summary::new(100);
        for part in 0..4 {
            let mut summary = Summary::new(100);
            // Every number from 0 to 399,999 once, none of them in order.
            (0..100_000_u32).for_each(|at| summary.add(f64::from(at * 7919 % 100_000 * 4 + part)));
            let samples = summary.samples().to_vec();
            assert!(samples.len() < 1000, "{}", samples.len());
            whole.merge(samples);
        }
        for part in [0.01, 0.25, 0.5, 0.75, 0.99] {
            let found = whole.quantile(part).unwrap() / 400_000.0;
            assert!((found - part).abs() < 0.02, "{part}: {found}");
        }
    }
}
