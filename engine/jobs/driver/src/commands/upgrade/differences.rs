//! In what two results of one step differ. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use arrow::array::{Array, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, FieldRef, SchemaRef, TimeUnit};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use lake_proto::visible::one_line;
use serde::Serialize;

use super::Upgraded;

/// Columns of which a value is shown.
const MOST_EXAMPLES: usize = 3;
/// Rows that are looked at for them, and among how many others the one is looked for that is most like each.
const LOOKED_AT: usize = 100;
const COMPARED_WITH: usize = 1_000;
/// Characters of a value that are shown.
const MOST_CHARACTERS: usize = 80;
/// Stands for the value of a row or column that is not there.
const NOTHING: &str = "(none)";

/// What a step gives in one version.
pub(super) struct Rows {
    pub(super) columns: SchemaRef,
    pub(super) batches: Vec<RecordBatch>,
}

/// What differs in a column: its type, or the value of a row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The column's name.
    pub column: String,
    /// In version 1.
    pub before: String,
    /// In the newest version.
    pub after: String,
}

/// The values of a row as texts that are equal where the values are, also if their types differ; `None` is NULL.
type Row = Vec<Option<String>>;

/// Compares rows in any order.
///
/// # Errors
/// `internal` for values that have no text.
pub(super) fn compared(before: &Rows, after: &Rows) -> Result<Upgraded> {
    let columns = columns(before, after);
    let types = types(&columns);
    let common: Vec<Option<DataType>> = columns.iter().map(|(one, other)| common_type(*one, *other)).collect();
    // How many more of equal rows there are before than after.
    let mut surplus: BTreeMap<u64, i64> = BTreeMap::new();
    for (rows, one) in [(before, 1), (after, -1)] {
        for batch in &rows.batches {
            for row in texts(batch, &common)? {
                *surplus.entry(hash(&row)).or_default() += one;
            }
        }
    }
    let missing: i64 = surplus.values().filter(|more| **more > 0).sum();
    let added: i64 = surplus.values().filter(|more| **more < 0).sum();
    if missing == 0 && added == 0 {
        return Ok(if types.is_empty() { Upgraded::SameRows } else { Upgraded::OtherTypes { types } });
    }
    let only_before = lone(before, &common, LOOKED_AT, |row| surplus.get(&row).is_some_and(|more| *more > 0))?;
    let only_after = lone(after, &common, COMPARED_WITH, |row| surplus.get(&row).is_some_and(|more| *more < 0))?;
    let names: Vec<&str> = columns.iter().map(|(one, other)| name(*one, *other)).collect();
    Ok(Upgraded::OtherRows {
        rows: missing.unsigned_abs().max(added.unsigned_abs()),
        of: count(before).max(count(after)),
        examples: examples(&names, &only_before, only_after),
        types,
    })
}

fn count(rows: &Rows) -> u64 {
    rows.batches.iter().map(|batch| batch.num_rows() as u64).sum()
}

/// The columns of both, by their places.
fn columns<'a>(before: &'a Rows, after: &'a Rows) -> Vec<(Option<&'a FieldRef>, Option<&'a FieldRef>)> {
    let (before, after) = (before.columns.fields(), after.columns.fields());
    (0..before.len().max(after.len())).map(|at| (before.get(at), after.get(at))).collect()
}

fn name<'a>(before: Option<&'a FieldRef>, after: Option<&'a FieldRef>) -> &'a str {
    before.or(after).map(|field| field.name().as_str()).unwrap_or_default()
}

fn types(columns: &[(Option<&FieldRef>, Option<&FieldRef>)]) -> Vec<Difference> {
    let kind = |field: Option<&FieldRef>| field.map_or_else(|| NOTHING.to_owned(), |field| sql_type(field.data_type()));
    let difference = |(one, other): &(Option<&FieldRef>, Option<&FieldRef>)| Difference {
        column: name(*one, *other).to_owned(),
        before: kind(*one),
        after: kind(*other),
    };
    columns.iter().map(difference).filter(|types| types.before != types.after).collect()
}

/// The type in which the values of two columns are compared, where their texts would differ although they are equal.
fn common_type(before: Option<&FieldRef>, after: Option<&FieldRef>) -> Option<DataType> {
    let (before, after) = (before?.data_type(), after?.data_type());
    let is_time = |kind: &DataType| matches!(kind, DataType::Timestamp(..));
    if before == after {
        None
    } else if before.is_numeric() && after.is_numeric() && (before.is_floating() || after.is_floating()) {
        Some(DataType::Float64)
    } else if is_time(before) && is_time(after) {
        Some(DataType::Timestamp(TimeUnit::Microsecond, None))
    } else {
        None
    }
}

fn texts(batch: &RecordBatch, common: &[Option<DataType>]) -> Result<Vec<Row>> {
    let options = FormatOptions::default();
    let mut rows = vec![Row::new(); batch.num_rows()];
    for (column, common) in batch.columns().iter().zip(common) {
        let column = match common {
            Some(kind) => cast(column, kind)?,
            None => column.clone(),
        };
        let is_decimal = column.data_type().is_decimal();
        let texts = ArrayFormatter::try_new(column.as_ref(), &options)?;
        for (at, row) in rows.iter_mut().enumerate() {
            let text = column.is_valid(at).then(|| texts.value(at).to_string());
            row.push(if is_decimal { text.map(short) } else { text });
        }
    }
    Ok(rows)
}

/// A decimal without zeros at its end.
fn short(decimal: String) -> String {
    if decimal.contains('.') { decimal.trim_end_matches('0').trim_end_matches('.').to_owned() } else { decimal }
}

fn hash(row: &Row) -> u64 {
    let mut hasher = DefaultHasher::new();
    row.hash(&mut hasher);
    hasher.finish()
}

/// The first rows whose hashes are wanted.
fn lone(rows: &Rows, common: &[Option<DataType>], most: usize, is_wanted: impl Fn(u64) -> bool) -> Result<Vec<Row>> {
    let mut found = Vec::new();
    for batch in &rows.batches {
        found.extend(texts(batch, common)?.into_iter().filter(|row| is_wanted(hash(row))));
        if found.len() >= most {
            found.truncate(most);
            break;
        }
    }
    Ok(found)
}

/// Values that differ between each row and the other one that is most like it, one of each column.
fn examples(names: &[&str], before: &[Row], mut after: Vec<Row>) -> Vec<Difference> {
    let mut found: Vec<Difference> = Vec::new();
    for row in before {
        let other = nearest(row, &after).map(|at| after.swap_remove(at));
        add_examples(names, row, &other.unwrap_or_default(), &mut found);
    }
    if before.is_empty()
        && let Some(row) = after.first()
    {
        add_examples(names, &Row::new(), row, &mut found);
    }
    found
}

fn nearest(row: &Row, others: &[Row]) -> Option<usize> {
    let differing = |other: &Row| row.iter().zip(other).filter(|(one, other)| one != other).count();
    others.iter().enumerate().min_by_key(|(_, other)| differing(other)).map(|(at, _)| at)
}

fn add_examples(names: &[&str], before: &Row, after: &Row, found: &mut Vec<Difference>) {
    for (at, name) in names.iter().enumerate() {
        let (one, other) = (before.get(at), after.get(at));
        if one != other && found.len() < MOST_EXAMPLES && !found.iter().any(|known| known.column == *name) {
            found.push(Difference { column: (*name).to_owned(), before: shown(one), after: shown(other) });
        }
    }
}

fn shown(value: Option<&Option<String>>) -> String {
    match value {
        None => NOTHING.to_owned(),
        Some(None) => "NULL".to_owned(),
        Some(Some(text)) => text.chars().take(MOST_CHARACTERS).collect(),
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} -> {}", one_line(&self.column), one_line(&self.before), one_line(&self.after))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Decimal128Array, Float64Array, Int64Array, StringArray};

    use super::*;

    fn rows(columns: Vec<(&str, ArrayRef)>) -> Rows {
        let batch =
            RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, array)| (name, array, true)));
        let batch = batch.unwrap();
        Rows { columns: batch.schema(), batches: vec![batch] }
    }

    fn integers(values: &[i64]) -> ArrayRef {
        Arc::new(Int64Array::from(values.to_vec()))
    }

    fn doubles(values: &[f64]) -> ArrayRef {
        Arc::new(Float64Array::from(values.to_vec()))
    }

    fn cents(values: &[i128]) -> ArrayRef {
        Arc::new(Decimal128Array::from(values.to_vec()).with_precision_and_scale(10, 2).unwrap())
    }

    fn difference(column: &str, before: &str, after: &str) -> Difference {
        Difference { column: column.to_owned(), before: before.to_owned(), after: after.to_owned() }
    }

    #[test]
    fn equal_rows_are_found_in_any_order_and_in_other_types() {
        let one = rows(vec![("id", integers(&[1, 2, 2])), ("n", integers(&[5, 7, 7]))]);
        let same = rows(vec![("id", integers(&[2, 1, 2])), ("n", integers(&[7, 5, 7]))]);
        assert_eq!(compared(&one, &same).unwrap(), Upgraded::SameRows);
        for (kind, numbers) in [("double", doubles(&[5.0, 7.0, 7.0])), ("decimal(10,2)", cents(&[500, 700, 700]))] {
            let other = rows(vec![("id", integers(&[1, 2, 2])), ("n", numbers)]);
            let types = vec![difference("n", "bigint", kind)];
            assert_eq!(compared(&one, &other).unwrap(), Upgraded::OtherTypes { types });
        }
        let (decimals, numbers) = (rows(vec![("n", cents(&[1250, 30]))]), rows(vec![("n", doubles(&[12.5, 0.3]))]));
        assert!(matches!(compared(&decimals, &numbers).unwrap(), Upgraded::OtherTypes { .. }));
    }

    #[test]
    fn a_row_that_differs_is_shown_beside_the_one_that_is_most_like_it() {
        let names = |values: [Option<&str>; 3]| -> ArrayRef { Arc::new(StringArray::from(values.to_vec())) };
        let before = rows(vec![
            ("id", integers(&[1, 2, 3])),
            ("half", integers(&[0, 1, 1])),
            ("name", names([Some("a"), None, Some("c")])),
        ]);
        let after = rows(vec![
            ("id", integers(&[3, 2, 1])),
            ("half", doubles(&[1.5, 1.0, 0.5])),
            ("name", names([Some("c"), Some("NULL"), Some("a")])),
        ]);
        let expected = Upgraded::OtherRows {
            rows: 3,
            of: 3,
            examples: vec![difference("half", "0.0", "0.5"), difference("name", "NULL", "NULL")],
            types: vec![difference("half", "bigint", "double")],
        };
        assert_eq!(compared(&before, &after).unwrap(), expected);
    }

    #[test]
    fn a_row_that_only_one_side_has_is_counted_and_shown() {
        let (two, three) = (rows(vec![("id", integers(&[1, 2]))]), rows(vec![("id", integers(&[1, 2, 2]))]));
        for (before, after, shown) in [(&two, &three, ("(none)", "2")), (&three, &two, ("2", "(none)"))] {
            let examples = vec![difference("id", shown.0, shown.1)];
            let expected = Upgraded::OtherRows { rows: 1, of: 3, examples, types: Vec::new() };
            assert_eq!(compared(before, after).unwrap(), expected);
        }
    }
}
