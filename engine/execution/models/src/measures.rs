//! How good a model is on rows that it has not seen. Pure.

use std::collections::BTreeMap;

use lake_proto::quantity::counted;

/// Numbers by their names in [`lake_job::Model::MEASURES`]. Those that say nothing about the target are not there.
pub(super) type Measures = BTreeMap<&'static str, f64>;

/// No model is certain.
const LEAST_CHANCE: f64 = 1e-15;
/// What divides probabilities into ten parts, each of which is compared with how often it was so.
const TENTHS: [f64; 9] = [0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9];

/// Of probabilities, and whether it was so: 0 or 1.
pub(super) fn of_classes(scores: &[f64], target: &[f64]) -> Measures {
    let count = target.len() as f64;
    let pairs = || scores.iter().zip(target);
    let right = pairs().filter(|(score, target)| (**score >= 0.5) == (**target > 0.5)).count() as f64;
    let loss: f64 = pairs()
        .map(|(score, target)| {
            let expected = if *target > 0.5 { *score } else { 1.0 - score };
            -expected.max(LEAST_CHANCE).ln()
        })
        .sum();
    let mut differences = [0.0_f64; TENTHS.len() + 1];
    for (score, target) in pairs() {
        differences[TENTHS.partition_point(|limit| limit <= score)] += score - target;
    }
    let error = differences.iter().map(|difference| difference.abs()).sum::<f64>() / count;
    let mut measures =
        Measures::from([("accuracy", right / count), ("log_loss", loss / count), ("calibration_error", error)]);
    measures.extend(area(scores, target).map(|area| ("auc", area)));
    measures
}

/// Of numbers, and what they were.
pub(super) fn of_numbers(scores: &[f64], target: &[f64]) -> Measures {
    let count = target.len() as f64;
    let mean = target.iter().sum::<f64>() / count;
    let errors: f64 = scores.iter().zip(target).map(|(score, target)| (target - score).powi(2)).sum();
    let spread: f64 = target.iter().map(|target| (target - mean).powi(2)).sum();
    let mut measures = Measures::from([("rmse", (errors / count).sqrt())]);
    measures.extend((spread > 0.0).then(|| ("r2", 1.0 - errors / spread)));
    measures
}

/// Of groups. For each row there is its group, with the squares of its distances to the middle of that group and to the middle of
/// all rows.
pub(super) fn of_groups(places: &[(usize, f64, f64)]) -> Measures {
    let within: f64 = places.iter().map(|(_, within, _)| within).sum();
    let all: f64 = places.iter().map(|(.., all)| all).sum();
    let mut measures = Measures::from([("rmse", (within / places.len() as f64).sqrt())]);
    measures.extend((all > 0.0).then(|| ("r2", 1.0 - within / all)));
    measures
}

/// The area under the ROC curve: how often a row of class 1 has a higher score than one of class 0. `None` without both.
fn area(scores: &[f64], target: &[f64]) -> Option<f64> {
    let mut pairs: Vec<(f64, bool)> =
        scores.iter().zip(target).map(|(score, target)| (*score, *target > 0.5)).collect();
    pairs.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
    let (mut below, mut area, mut ones) = (0.0, 0.0, 0.0);
    for equal in pairs.chunk_by(|one, other| one.0 == other.0) {
        let hits = equal.iter().filter(|(_, is_one)| *is_one).count() as f64;
        let misses = equal.len() as f64 - hits;
        area += hits * (below + misses / 2.0);
        below += misses;
        ones += hits;
    }
    (below > 0.0 && ones > 0.0).then(|| area / (below * ones))
}

/// What a model lacks of what its step demands, by keys such as `min_auc`; `None` when it has all of it.
pub(super) fn unmet(limits: &BTreeMap<String, String>, measures: &Measures, rows: usize) -> Option<String> {
    let problem = |(key, limit): (&String, &String)| {
        let (bound, measure) = key.split_once('_')?;
        let number: f64 = limit.parse().ok()?;
        let Some(found) = measures.get(measure) else {
            return Some(format!("there is no {measure} for this target, and {key} = {limit}"));
        };
        let is_met = if bound == "min" { *found >= number } else { *found <= number };
        (!is_met).then(|| format!("{measure} is {found:.4}, and {key} = {limit}"))
    };
    let problems: Vec<String> = limits.iter().filter_map(problem).collect();
    let rows = counted(rows as u64, "row");
    (!problems.is_empty())
        .then(|| format!("on {rows} that were held out, {}; the model is not kept", problems.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_area_is_the_share_of_pairs_in_order() {
        for (scores, expected) in [
            ([0.1, 0.4, 0.35, 0.8], 0.75),
            ([0.1, 0.2, 0.3, 0.4], 1.0),
            ([0.4, 0.3, 0.2, 0.1], 0.0),
            ([0.5, 0.5, 0.5, 0.5], 0.5),
        ] {
            assert_eq!(area(&scores, &[0.0, 0.0, 1.0, 1.0]), Some(expected), "{scores:?}");
        }
        assert_eq!(area(&[0.1, 0.2], &[1.0, 1.0]), None);
    }

    #[test]
    fn measures_are_those_of_their_definitions() {
        let classes = of_classes(&[0.9, 0.4, 0.2, 0.0], &[1.0, 1.0, 0.0, 0.0]);
        assert_eq!((classes["accuracy"], classes["auc"]), (0.75, 1.0));
        let loss = -(0.9_f64.ln() + 0.4_f64.ln() + 0.8_f64.ln()) / 4.0;
        assert!((classes["log_loss"] - loss).abs() < 1e-12);
        // Each score is in a part of its own: 0.1, 0.6, 0.2 and 0 are what they are off.
        assert!((classes["calibration_error"] - 0.225).abs() < 1e-12);
        let numbers = of_numbers(&[1.0, 2.0, 5.0], &[1.0, 2.0, 3.0]);
        assert_eq!((numbers["r2"], numbers["rmse"]), (-1.0, (4.0_f64 / 3.0).sqrt()));
        let groups = of_groups(&[(0, 1.0, 4.0), (1, 3.0, 12.0)]);
        assert_eq!((groups["r2"], groups["rmse"]), (0.75, 2.0_f64.sqrt()));
    }

    #[test]
    fn a_limit_that_is_not_met_is_said_with_what_was_found() {
        let measures = Measures::from([("auc", 0.71234), ("log_loss", 0.5)]);
        let limits = |limits: &[(&str, &str)]| {
            limits.iter().map(|(key, limit)| ((*key).to_owned(), (*limit).to_owned())).collect::<BTreeMap<_, _>>()
        };
        assert_eq!(unmet(&limits(&[("min_auc", "0.7"), ("max_log_loss", "0.5")]), &measures, 9), None);
        let found = unmet(&limits(&[("min_auc", "0.8"), ("min_r2", "0.1")]), &measures, 9).unwrap();
        let expected = "on 9 rows that were held out, auc is 0.7123, and min_auc = 0.8; there is no r2 for this target, and \
                        min_r2 = 0.1; the model is not kept";
        assert_eq!(found, expected);
    }
}
