//! How alike two texts are. `levenshtein` and `soundex` are DataFusion's. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Float64Type};
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, takes};
use super::function::{function, gives};

/// From this similarity on, a common beginning makes texts more alike.
const BOOSTED: f64 = 0.7;
/// By this much for each character, up to four of them.
const BOOST: f64 = 0.1;
const MOST_BOOSTED: usize = 4;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let takes = takes(2, &[Kind::Text, Kind::Text]);
    vec![function("jaro_winkler_similarity", takes, gives(DataType::Float64), |call| {
        let (left, right) = (call.texts(0)?, call.texts(1)?);
        Ok(call.find::<Float64Type>(|row| Some(jaro_winkler(left.get(row)?, right.get(row)?))))
    })]
}

fn jaro_winkler(left: &str, right: &str) -> f64 {
    let (left, right): (Vec<char>, Vec<char>) = (left.chars().collect(), right.chars().collect());
    let jaro = jaro(&left, &right);
    if jaro < BOOSTED {
        return jaro;
    }
    let common = left.iter().zip(&right).take(MOST_BOOSTED).take_while(|(left, right)| left == right).count();
    jaro + BOOST * common as f64 * (1.0 - jaro)
}

/// Characters match when they stand at nearly the same place. Of those that match, half of those in another order count as
/// swapped.
fn jaro(left: &[char], right: &[char]) -> f64 {
    if left.is_empty() && right.is_empty() {
        return 1.0;
    }
    let reach = (left.len().max(right.len()) / 2).saturating_sub(1);
    let mut is_taken = vec![false; right.len()];
    let mut matched = Vec::new();
    for (at, character) in left.iter().enumerate() {
        let mut near = right.iter().zip(&mut is_taken).take(at + reach + 1).skip(at.saturating_sub(reach));
        let found = near.find(|(other, is_taken)| *other == character && !**is_taken);
        if let Some((_, is_taken)) = found {
            *is_taken = true;
            matched.push(character);
        }
    }
    if matched.is_empty() {
        return 0.0;
    }
    let others = right.iter().zip(&is_taken).filter(|(_, is_taken)| **is_taken).map(|(other, _)| other);
    let swapped = matched.iter().zip(others).filter(|(character, other)| **character != *other).count() / 2;
    let count = matched.len() as f64;
    (count / left.len() as f64 + count / right.len() as f64 + (count - swapped as f64) / count) / 3.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_alike_by_their_characters_and_their_beginning() {
        for (left, right, expected) in [
            ("MARTHA", "MARHTA", 0.961_111),
            ("DIXON", "DICKSONX", 0.813_333),
            ("abc", "abc", 1.0),
            ("abc", "xyz", 0.0),
            ("", "", 1.0),
            ("", "a", 0.0),
        ] {
            let found = jaro_winkler(left, right);
            assert!((found - expected).abs() < 1e-6, "{left} and {right}: {found}");
        }
    }
}
