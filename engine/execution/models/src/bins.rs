//! A feature as bytes: its values in up to 255 bins with about as many rows each. Trees only look at these. Pure.

/// Rows that decide where bins begin. They come in the order of a hash, so the first ones are as good as any.
pub(super) const SAMPLE: usize = 200_000;
/// Besides the bin for missing values, a byte has room for one bin more than this.
const MOST_LIMITS: usize = 254;

/// One feature of all rows.
pub(super) struct Binned {
    /// Ascending. A value is in the bin after all limits that are less.
    limits: Vec<f64>,
    /// 0 for a missing value.
    pub(super) bins: Vec<u8>,
}

impl Binned {
    /// The bins of `values`, of which the first `learned` decide the limits.
    pub(super) fn of(values: &[f64], learned: usize) -> Self {
        let limits = limits(values.get(..learned.min(SAMPLE)).unwrap_or(values), MOST_LIMITS);
        let bin = |value: &f64| match value.is_nan() {
            true => 0,
            false => u8::try_from(limits.partition_point(|limit| limit < value) + 1).unwrap_or(u8::MAX),
        };
        let bins = values.iter().map(bin).collect();
        Self { limits, bins }
    }

    /// Bins there may be, the one for missing values included.
    pub(super) fn count(&self) -> usize {
        self.limits.len() + 2
    }

    /// The greatest value of a bin; `None` for the bin of missing values.
    pub(super) fn limit(&self, bin: usize) -> Option<f64> {
        self.limits.get(bin.checked_sub(1)?).copied()
    }
}

/// The shortest number that divides both: `one` is at most as great, and `next` is greater. A model has very many of them, and
/// short ones lose no digit on their way through a text.
fn between(one: f64, next: f64) -> f64 {
    let middle = one + (next - one) / 2.0;
    let shorter = (0..15).map(|digits| 10_f64.powi(digits)).map(|scale| (middle * scale).round() / scale);
    let divides = |number: &f64| *number >= one && *number < next;
    shorter.chain([middle]).find(divides).unwrap_or(one)
}

/// At most so many limits, with about as many values between them.
pub(super) fn limits(values: &[f64], most: usize) -> Vec<f64> {
    let mut sorted: Vec<f64> = values.iter().copied().filter(|value| !value.is_nan()).collect();
    sorted.sort_unstable_by(f64::total_cmp);
    let mut distinct = sorted.clone();
    distinct.dedup();
    if distinct.len() <= most + 1 {
        return distinct.iter().zip(distinct.iter().skip(1)).map(|(one, next)| between(*one, *next)).collect();
    }
    let mut limits: Vec<f64> = Vec::with_capacity(most);
    for part in 1..=most {
        let Some(value) = sorted.get(part * sorted.len() / (most + 1)) else { continue };
        let next = distinct.get(distinct.partition_point(|other| other <= value));
        let limit = next.map(|next| between(*value, *next));
        limits.extend(limit.filter(|limit| limits.last() != Some(limit)));
    }
    limits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_in_order_and_missing_ones_before_all() {
        let few = Binned::of(&[3.0, f64::NAN, 1.0, 3.0, 2.0], 5);
        assert_eq!((few.bins.as_slice(), few.count()), ([3, 0, 1, 3, 2].as_slice(), 4));
        assert_eq!([few.limit(0), few.limit(1), few.limit(2), few.limit(3)], [None, Some(1.5), Some(2.5), None]);
        let values: Vec<f64> = (0..10_000_u32).map(|n| f64::from(n * 7_919 % 10_000)).collect();
        let many = Binned::of(&values, values.len());
        assert_eq!(many.count(), 256);
        for (value, bin) in values.iter().zip(&many.bins) {
            let bin = usize::from(*bin);
            assert!(many.limit(bin).is_none_or(|limit| *value <= limit), "{value} in {bin}");
            assert!(many.limit(bin - 1).is_none_or(|limit| *value > limit), "{value} in {bin}");
        }
        assert_eq!([between(0.1234, 0.4321), between(7.0, 7.1), between(2e15, 2e15 + 4.0)], [0.3, 7.0, 2e15 + 2.0]);
        // One value in most rows does not take the bins of the others.
        let values: Vec<f64> = (0..10_000_u32).map(|n| if n < 9_000 { 0.0 } else { f64::from(n) }).collect();
        assert!(Binned::of(&values, values.len()).count() > 20);
    }
}
