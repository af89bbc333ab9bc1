//! In what a table differs from what a test expects. Pure.

use std::collections::BTreeMap;
use std::fmt;

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float64Type};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::Result;
use lake_proto::quantity::{count, counted};
use lake_proto::v1::ExpectationResult;
use lake_proto::visible::one_line;
use serde::Serialize;

/// Characters of a value that are shown.
const MOST_CHARACTERS: usize = 80;
/// Columns by which a row is shown.
const MOST_COLUMNS: usize = 6;

/// One thing that is not as expected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "difference", rename_all = "kebab-case")]
pub enum Difference {
    /// A row has other values.
    Values {
        /// Number of the row in `expect`, from 1.
        row: usize,
        /// Its values that are as expected, as `id = 1`.
        same: String,
        /// The others.
        cells: Vec<Cell>,
    },
    /// A row is not there.
    Missing {
        /// Number of the row in `expect`, from 1.
        row: usize,
        /// Its values.
        values: String,
    },
    /// There is another row.
    Unexpected {
        /// Its values in the columns that are compared.
        values: String,
    },
    /// Another number of rows violate an expectation.
    Violations {
        /// Its name.
        rule: String,
        /// How many rows were to violate it.
        expected: u64,
        /// How many do.
        found: u64,
    },
}

/// A value that is not as expected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// Its column.
    pub column: String,
    /// What was expected.
    pub expected: String,
    /// What is there.
    pub found: String,
}

/// The values of a row as texts; `None` is NULL.
type Row = Vec<Option<String>>;

/// Compares rows in any order; both have the same columns.
///
/// # Errors
/// `internal` for values that have no text.
pub(super) fn of_rows(expected: &RecordBatch, found: &[RecordBatch]) -> Result<Vec<Difference>> {
    let schema = expected.schema();
    let names: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
    let mut others = Vec::new();
    for batch in found {
        others.extend(texts(batch)?);
    }
    Ok(compared(&names, texts(expected)?, others))
}

/// Compares how many rows violate the expectations that are named.
pub(super) fn of_violations(expected: &BTreeMap<String, u64>, results: &[ExpectationResult]) -> Vec<Difference> {
    let found = |rule: &str| results.iter().find(|result| result.name == rule).map_or(0, |result| result.violations);
    let compared = expected.iter().map(|(rule, expected)| (rule, *expected, found(rule)));
    let differing = compared.filter(|(_, expected, found)| expected != found);
    differing.map(|(rule, expected, found)| Difference::Violations { rule: rule.clone(), expected, found }).collect()
}

fn compared(names: &[&str], expected: Vec<Row>, mut found: Vec<Row>) -> Vec<Difference> {
    let mut missing: Vec<(usize, Row)> = Vec::new();
    for (number, row) in (1..).zip(expected) {
        match found.iter().position(|other| *other == row) {
            Some(at) => drop(found.remove(at)),
            None => missing.push((number, row)),
        }
    }
    // One row and another one are the same row with other values, even if it has no other column.
    let is_one = missing.len() == 1 && found.len() == 1;
    let mut differences = Vec::new();
    for (number, row) in missing {
        let differing = |other: &Row| row.iter().zip(other).filter(|(one, other)| one != other).count();
        let nearest = found.iter().map(differing).enumerate().min_by_key(|(_, differing)| *differing);
        differences.push(match nearest {
            Some((at, differing)) if is_one || differing < names.len() => {
                values(names, number, &row, &found.remove(at))
            }
            _ => Difference::Missing { row: number, values: shown(names.iter().copied().zip(&row)) },
        });
    }
    let others = found.iter().map(|row| Difference::Unexpected { values: shown(names.iter().copied().zip(row)) });
    differences.extend(others);
    differences
}

fn values(names: &[&str], row: usize, expected: &Row, found: &Row) -> Difference {
    let columns = || names.iter().copied().zip(expected.iter().zip(found));
    let same = columns().filter(|(_, (one, other))| one == other).map(|(name, (one, _))| (name, one));
    let other = columns().filter(|(_, (one, other))| one != other);
    let cells = other.map(|(name, (one, other))| Cell {
        column: name.to_owned(),
        expected: value(one.as_deref()),
        found: value(other.as_deref()),
    });
    Difference::Values { row, same: shown(same), cells: cells.collect() }
}

/// `id = 1, name = Ada`
fn shown<'a>(cells: impl Iterator<Item = (&'a str, &'a Option<String>)>) -> String {
    let cells = cells.take(MOST_COLUMNS).map(|(name, text)| format!("{name} = {}", value(text.as_deref())));
    cells.collect::<Vec<_>>().join(", ")
}

fn value(text: Option<&str>) -> String {
    text.map_or_else(|| "NULL".to_owned(), |text| text.chars().take(MOST_CHARACTERS).collect())
}

fn texts(batch: &RecordBatch) -> Result<Vec<Row>> {
    let options = FormatOptions::default();
    let mut rows = vec![Row::new(); batch.num_rows()];
    for column in batch.columns() {
        if column.data_type().is_floating() {
            let numbers = cast(column, &DataType::Float64)?;
            let numbers = numbers.as_primitive::<Float64Type>();
            rows.iter_mut().zip(numbers).for_each(|(row, number)| row.push(number.map(rounded)));
            continue;
        }
        let texts = ArrayFormatter::try_new(column.as_ref(), &options)?;
        for (at, row) in rows.iter_mut().enumerate() {
            row.push(column.is_valid(at).then(|| texts.value(at).to_string()));
        }
    }
    Ok(rows)
}

/// To 15 digits: the last ones of a sum depend on the order in which its numbers were added.
fn rounded(number: f64) -> String {
    let number = format!("{number:.14e}").parse().unwrap_or(number);
    // Zero has a sign.
    (number + 0.0).to_string()
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Values { row, same, cells } => {
                write!(f, "row {row}")?;
                if !same.is_empty() {
                    write!(f, " ({})", one_line(same))?;
                }
                for (number, Cell { column, expected, found }) in cells.iter().enumerate() {
                    let sign = if number == 0 { ':' } else { ';' };
                    let (column, expected, found) = (one_line(column), one_line(expected), one_line(found));
                    write!(f, "{sign} {column} is {found}, expected {expected}")?;
                }
                Ok(())
            }
            Self::Missing { row, values } => write!(f, "row {row} is not in the table: {}", one_line(values)),
            Self::Unexpected { values } => write!(f, "the table has another row: {}", one_line(values)),
            Self::Violations { rule, expected, found } => {
                let rows = counted(*found, "row");
                write!(f, "expectation {} is violated by {rows}, expected {}", one_line(rule), count(*expected))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Float64Array, Int64Array, StringArray};

    use super::*;

    fn rows(ids: &[i64], words: &[Option<&str>]) -> RecordBatch {
        let (ids, words): (ArrayRef, ArrayRef) =
            (Arc::new(Int64Array::from(ids.to_vec())), Arc::new(StringArray::from(words.to_vec())));
        RecordBatch::try_from_iter_with_nullable([("id", ids, true), ("word", words, true)]).unwrap()
    }

    fn said(expected: &RecordBatch, found: &RecordBatch) -> Vec<String> {
        of_rows(expected, std::slice::from_ref(found)).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn rows_are_the_same_in_any_order_and_as_often() {
        let expected = rows(&[1, 2, 2], &[Some("a"), None, None]);
        assert_eq!(said(&expected, &rows(&[2, 1, 2], &[None, Some("a"), None])), [""; 0]);
        assert_eq!(
            said(&expected, &rows(&[2, 1], &[None, Some("a")])),
            ["row 3 is not in the table: id = 2, word = NULL"]
        );
        let more = rows(&[2, 1, 2, 3], &[None, Some("a"), None, Some("")]);
        assert_eq!(said(&expected, &more), ["the table has another row: id = 3, word = "]);
    }

    #[test]
    fn a_row_with_another_value_is_named_by_those_that_are_right() {
        let expected = rows(&[1, 2], &[Some("a"), Some("b")]);
        let found = rows(&[2, 1], &[Some("c"), Some("a")]);
        assert_eq!(said(&expected, &found), ["row 2 (id = 2): word is c, expected b"]);
        let found = rows(&[3, 1], &[Some("c"), Some("a")]);
        assert_eq!(said(&expected, &found), ["row 2: id is 3, expected 2; word is c, expected b"]);
    }

    #[test]
    fn sums_of_doubles_are_equal_to_15_digits() {
        let numbers = |numbers: &[f64]| {
            let numbers: ArrayRef = Arc::new(Float64Array::from(numbers.to_vec()));
            RecordBatch::try_from_iter([("sum", numbers)]).unwrap()
        };
        assert_eq!(said(&numbers(&[0.3, 0.0]), &numbers(&[0.1 + 0.2, -0.0])), [""; 0]);
        assert_eq!(said(&numbers(&[0.3]), &numbers(&[0.300_000_1])), ["row 1: sum is 0.3000001, expected 0.3"]);
    }

    #[test]
    fn only_named_expectations_are_compared() {
        let result =
            |name: &str, violations| ExpectationResult { name: name.to_owned(), violations, ..Default::default() };
        let results = [result("a", 1), result("b", 2)];
        let compared = |rule: &str, expected| {
            let found = of_violations(&[(rule.to_owned(), expected)].into(), &results);
            found.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(compared("a", 1), [""; 0]);
        assert_eq!(compared("b", 0), ["expectation b is violated by 2 rows, expected 0"]);
    }
}
