//! The rows that a model learns from and is measured on. Pure.
//!
//! Rows arrive in any order and from any number of tasks. Here they get one order, which their values decide. So all that
//! follows, sums of floating-point numbers included, is the same for the same rows.

use std::collections::BTreeMap;

use datafusion::error::Result;
use lake_engine_base::EngineError;
use lake_job::Model;
use lake_proto::ErrorClass;

use super::chance::mix;
use super::values::Texts;

/// With the bin for missing values they fit a byte.
pub(super) const MOST_CATEGORIES: usize = 254;
/// From so many rows on it is no accident what all of them have in common.
pub(super) const MANY_ROWS: usize = 100;

/// Rows as they came, column by column: the target, the time by which they are split, the features.
#[derive(Debug, Default)]
pub(super) struct Rows {
    pub(super) columns: Vec<Vec<f64>>,
    /// Texts of each column, by their numbers; `None` for a column of numbers.
    pub(super) texts: Vec<Option<Texts>>,
}

/// Rows in their order: those to learn from, then those to measure on.
pub(super) struct Examples {
    pub(super) target: Vec<f64>,
    pub(super) features: Vec<Vec<f64>>,
    /// How many there are to learn from.
    pub(super) learned: usize,
    /// Of each feature with texts, what stands for 0, 1 and so on.
    pub(super) categories: Vec<Option<Vec<String>>>,
}

/// Rows from which nothing can be learned.
pub(super) fn refused(message: impl Into<String>) -> EngineError {
    EngineError::new(ErrorClass::DataQuality, "model-rows", message)
}

impl Examples {
    /// # Errors
    /// `data-quality` when one of both parts has no rows, or a feature is free text.
    pub(super) fn of(rows: Rows, model: &Model) -> Result<Self> {
        let Rows { mut columns, texts } = rows;
        let (order, learned) = order(&columns, model)?;
        for column in &mut columns {
            *column = order.iter().filter_map(|row| column.get(*row).copied()).collect();
        }
        let mut columns = columns.into_iter();
        let target = columns.next().unwrap_or_default();
        let mut features: Vec<Vec<f64>> = columns.skip(1).collect();
        let mut categories = Vec::with_capacity(features.len());
        for ((column, texts), name) in features.iter_mut().zip(texts.iter().skip(2)).zip(&model.features) {
            categories.push(match texts {
                Some(texts) => Some(numbered(name, column, texts, target.get(..learned).unwrap_or_default())?),
                None => None,
            });
        }
        Ok(Self { target, features, learned, categories })
    }
}

/// Positions of the rows: those to learn from, then the others. And how many the first ones are.
fn order(columns: &[Vec<f64>], model: &Model) -> Result<(Vec<usize>, usize)> {
    let count = columns.first().map_or(0, Vec::len);
    let mut keys = vec![u64::from(model.seed); count];
    for column in columns {
        for (key, value) in keys.iter_mut().zip(column) {
            *key = mix(*key ^ value.to_bits());
        }
    }
    let values = |row: usize| columns.iter().filter_map(move |column| column.get(row).map(|value| value.to_bits()));
    let mut order: Vec<(u64, usize)> = keys.into_iter().zip(0..).collect();
    order.sort_unstable_by(|(key, row), (other, at)| key.cmp(other).then_with(|| values(*row).cmp(values(*at))));

    let share = usize::from(model.held_out_basis_points);
    let is_held_out: Vec<bool> = match (&model.split_by, columns.get(1)) {
        (Some(name), Some(times)) => {
            if times.iter().any(|time| time.is_nan()) {
                return Err(refused(format!("rows have no value in '{name}', by which the model is split")).into());
            }
            let mut sorted = times.clone();
            sorted.sort_unstable_by(f64::total_cmp);
            let since = sorted.get(count.saturating_sub((count * share / 10_000).max(1))).copied();
            order.iter().map(|(_, row)| times.get(*row).copied() >= since).collect()
        }
        // By their values, so that a row stays where it was when others come. Equal rows are spread by their number.
        _ => {
            let (mut last, mut equal) = (None, 0_u64);
            let is_picked = |(key, _): &(u64, usize)| {
                equal = if last == Some(*key) { equal + 1 } else { 0 };
                last = Some(*key);
                mix(*key ^ mix(equal)) % 10_000 < share as u64
            };
            order.iter().map(is_picked).collect()
        }
    };
    let rows = |wanted: bool| {
        let marked = order.iter().zip(&is_held_out).filter(move |(_, is_held_out)| **is_held_out == wanted);
        marked.map(|((_, row), _)| *row)
    };
    let mut ordered: Vec<usize> = rows(false).collect();
    let learned = ordered.len();
    ordered.extend(rows(true));
    if learned == 0 || learned == count {
        let what = if learned == 0 { "to learn from" } else { "to measure the model on" };
        return Err(refused(format!("of {count} rows with a target, none is left {what}: expected more rows")).into());
    }
    Ok((ordered, learned))
}

/// Numbers the texts of a feature by the mean of the target, so that one condition divides them well. Texts that the model has
/// not learned from, and the rarest of very many, are missing values.
///
/// # Errors
/// `data-quality` for free text, such as names or comments: what a text says is known from other rows with the same one.
fn numbered(name: &str, column: &mut [f64], texts: &Texts, target: &[f64]) -> Result<Vec<String>> {
    let mut found: BTreeMap<u64, (usize, f64)> = BTreeMap::new();
    for (value, target) in column.iter().zip(target) {
        let (count, sum) = found.entry(value.to_bits()).or_default();
        *count += 1;
        *sum += target;
    }
    let known =
        found.into_iter().filter_map(|(bits, (count, sum))| Some((bits, count, sum / count as f64, texts.get(&bits)?)));
    let mut known: Vec<(u64, usize, f64, &String)> = known.collect();
    let rows: usize = known.iter().map(|(_, count, ..)| count).sum();
    let alone = known.iter().filter(|(_, count, ..)| *count == 1).count();
    if rows >= MANY_ROWS && alone * 10 > rows * 9 {
        let message = format!(
            "'{name}' has a text of its own in {alone} of {rows} rows: free text is no category; leave it out of 'features', or \
             make categories of it in the query"
        );
        return Err(refused(message).into());
    }
    known.sort_by(|one, other| other.1.cmp(&one.1).then_with(|| one.3.cmp(other.3)));
    known.truncate(MOST_CATEGORIES);
    known.sort_by(|one, other| one.2.total_cmp(&other.2).then_with(|| one.3.cmp(other.3)));
    let places: BTreeMap<u64, f64> =
        known.iter().zip(0_u32..).map(|(known, place)| (known.0, f64::from(place))).collect();
    for value in column {
        *value = places.get(&value.to_bits()).copied().unwrap_or(f64::NAN);
    }
    Ok(known.into_iter().map(|(.., text)| text.clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::model;

    fn examples(rows: &[[f64; 3]], split_by: Option<&str>) -> Result<Examples> {
        let columns = (0..3).map(|column| rows.iter().map(|row| row[column]).collect()).collect();
        let model = Model { split_by: split_by.map(str::to_owned), ..model() };
        Examples::of(Rows { columns, texts: vec![None; 3] }, &model)
    }

    #[test]
    fn rows_have_one_order_and_stay_on_their_side_when_others_come() {
        let rows: Vec<[f64; 3]> = (0..1_000_u32).map(|n| [f64::from(n % 2), f64::NAN, f64::from(n)]).collect();
        let mut reversed = rows.clone();
        reversed.reverse();
        let (one, other) = (examples(&rows, None).unwrap(), examples(&reversed, None).unwrap());
        assert_eq!((&one.features, &one.target, one.learned), (&other.features, &other.target, other.learned));
        assert!((750..850).contains(&one.learned), "{}", one.learned);
        let fewer = examples(&rows[..500], None).unwrap();
        let stay = fewer.features[0][..fewer.learned].iter().all(|row| one.features[0][..one.learned].contains(row));
        assert!(stay);
        // Rows that cannot be distinguished are on both sides.
        let equal = examples(&[[1.0, f64::NAN, 2.0]; 1_000], None).unwrap();
        assert!((750..850).contains(&equal.learned), "{}", equal.learned);
    }

    #[test]
    fn the_latest_rows_are_held_out_when_there_is_a_time() {
        let rows: Vec<[f64; 3]> = (0..100_u32).map(|n| [0.0, f64::from(n / 10), f64::from(n)]).collect();
        let split = examples(&rows, Some("day")).unwrap();
        assert_eq!(split.learned, 80);
        assert!(split.features[0][..80].iter().all(|n| *n < 80.0));
        for rows in [vec![[0.0, 1.0, 2.0]; 9], vec![[0.0, f64::NAN, 2.0], [0.0, 1.0, 2.0]]] {
            let error = EngineError::from(examples(&rows, Some("day")).err().unwrap());
            assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "model-rows"), "{error}");
        }
    }
}
