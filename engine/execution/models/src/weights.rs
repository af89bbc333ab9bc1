//! A weight for each feature: least squares, and logistic regression by Newton's method. Pure.
//!
//! Features are brought to mean 0 and deviation 1 first. A missing value is the mean.

use super::document::logistic;

/// Newton's method needs about eight.
const MOST_ROUNDS: usize = 50;
/// Draws the weights of a logistic regression towards zero, as scikit-learn does unless asked. Without it they have no end where
/// a feature divides the classes.
const PENALTY: f64 = 1.0;
/// Keeps features that repeat each other from having any weights at all.
const LEAST_PENALTY: f64 = 1e-9;

/// What was learned, for features as they are.
#[derive(Debug)]
pub(super) struct Weights {
    pub(super) base: f64,
    pub(super) weights: Vec<f64>,
    pub(super) means: Vec<f64>,
    /// How much each feature moves a score.
    pub(super) gains: Vec<f64>,
}

/// Weights for the first rows of `features`, as many as `target` has.
pub(super) fn fit(features: &[Vec<f64>], target: &[f64], is_logistic: bool) -> Weights {
    let scales: Vec<(f64, f64)> =
        features.iter().map(|column| scale(column.get(..target.len()).unwrap_or(column))).collect();
    let count = features.len();
    // The last one is the base.
    let mut weights = vec![0.0; count + 1];
    let mut row = vec![1.0; count + 1];
    let rounds = if is_logistic { MOST_ROUNDS } else { 1 };
    for _ in 0..rounds {
        let mut matrix = vec![vec![0.0; count + 1]; count + 1];
        let mut right = vec![0.0; count + 1];
        for (at, target) in target.iter().enumerate() {
            for ((value, column), (mean, deviation)) in row.iter_mut().zip(features).zip(&scales) {
                let known = column.get(at).copied().filter(|value| !value.is_nan());
                *value = known.map_or(0.0, |known| (known - mean) / deviation);
            }
            let score: f64 = row.iter().zip(&weights).map(|(value, weight)| value * weight).sum();
            let (error, curve) = match is_logistic {
                true => {
                    let expected = logistic(score);
                    (target - expected, expected * (1.0 - expected))
                }
                false => (target - score, 1.0),
            };
            for ((line, right), value) in matrix.iter_mut().zip(&mut right).zip(&row) {
                *right += value * error;
                let value = value * curve;
                line.iter_mut().zip(&row).for_each(|(sum, other)| *sum += value * other);
            }
        }
        let penalty = if is_logistic { PENALTY } else { LEAST_PENALTY * target.len() as f64 };
        for (at, ((line, right), weight)) in matrix.iter_mut().zip(&mut right).zip(&weights).enumerate().take(count) {
            line.get_mut(at).into_iter().for_each(|sum| *sum += penalty);
            *right -= penalty * weight;
        }
        let steps = solve(matrix, right);
        weights.iter_mut().zip(&steps).for_each(|(weight, step)| *weight += step);
        if steps.iter().all(|step| step.abs() < 1e-9) {
            break;
        }
    }
    let mut base = weights.pop().unwrap_or_default();
    let gains = weights.iter().map(|weight| weight.abs()).collect();
    for (weight, (mean, deviation)) in weights.iter_mut().zip(&scales) {
        *weight /= deviation;
        base -= *weight * mean;
    }
    Weights { base, weights, means: scales.into_iter().map(|(mean, _)| mean).collect(), gains }
}

/// Mean and deviation of the known values; 1 for the deviation of a column that is always the same.
pub(super) fn scale(column: &[f64]) -> (f64, f64) {
    let known = || column.iter().filter(|value| !value.is_nan());
    let count = known().count().max(1) as f64;
    let mean = known().sum::<f64>() / count;
    let deviation = (known().map(|value| (value - mean).powi(2)).sum::<f64>() / count).sqrt();
    (mean, if deviation > 0.0 { deviation } else { 1.0 })
}

/// Solves `matrix * x = right` for a matrix that is symmetric and positive, by Cholesky's method.
fn solve(mut matrix: Vec<Vec<f64>>, mut right: Vec<f64>) -> Vec<f64> {
    let count = right.len();
    for column in 0..count {
        for line in column..count {
            let known: f64 = (0..column).map(|at| matrix[line][at] * matrix[column][at]).sum();
            let left = matrix[line][column] - known;
            matrix[line][column] = match line == column {
                true => left.max(f64::MIN_POSITIVE).sqrt(),
                false => left / matrix[column][column],
            };
        }
    }
    for line in 0..count {
        let known: f64 = (0..line).map(|at| matrix[line][at] * right[at]).sum();
        right[line] = (right[line] - known) / matrix[line][line];
    }
    for line in (0..count).rev() {
        let known: f64 = (line + 1..count).map(|at| matrix[at][line] * right[at]).sum();
        right[line] = (right[line] - known) / matrix[line][line];
    }
    right
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_close(found: f64, expected: f64) {
        assert!((found - expected).abs() < 1e-5 * expected.abs().max(1.0), "{found} is not {expected}");
    }

    #[test]
    fn a_line_is_found_also_with_a_feature_that_repeats_another() {
        let x: Vec<f64> = (0..50_u32).map(f64::from).collect();
        let z: Vec<f64> = x.iter().map(|x| (x * 7.0) % 11.0).collect();
        let target: Vec<f64> = x.iter().zip(&z).map(|(x, z)| 3.0 * x - 2.0 * z + 5.0).collect();
        let found = fit(&[x.clone(), z.clone()], &target, false);
        assert_close(found.weights[0], 3.0);
        assert_close(found.weights[1], -2.0);
        assert_close(found.base, 5.0);
        let found = fit(&[x.clone(), x, z], &target, false);
        assert_close(found.weights[0] + found.weights[1], 3.0);
    }

    #[test]
    fn logistic_weights_are_those_of_the_known_solution() {
        // With one feature of two values and a penalty of 1 on the scaled weight, both conditions for the best weights are
        // checked: the errors cancel out, and so do those along the feature, but for the penalty.
        let x: Vec<f64> = (0..100_u32).map(|n| f64::from(n % 2)).collect();
        let target: Vec<f64> =
            (0..100_u32).map(|n| f64::from(u32::from((n % 2 == 1 && n % 5 != 0) || n % 10 == 0))).collect();
        let found = fit(std::slice::from_ref(&x), &target, true);
        let errors = || x.iter().zip(&target).map(|(x, y)| (x, y - logistic(found.base + found.weights[0] * x)));
        assert_close(errors().map(|(_, error)| error).sum(), 0.0);
        let along: f64 = errors().map(|(x, error)| error * (x - 0.5) / 0.5).sum();
        assert_close(along, found.weights[0] * 0.5);
        assert!(found.weights[0] > 1.0);
    }
}
