//! What a first job says about the rows of a source: its key, the checks of silver, the question of gold. Pure.
//!
//! Only what held in every row that was looked at is a check. What names mean is a guess: it decides what gold adds up,
//! never what a row must be.

use std::collections::BTreeSet;

use super::looked::{Column, Kind, Looked};
use super::names::{free, literal, quoted, words};

/// Columns that gold adds up or averages.
const MOST_MEASURES: usize = 3;
/// Groups that a reader can take in. The column with the nearest number of values is the best one to group by.
const TELLING_GROUPS: u64 = 12;
const MOST_GROUPS: u64 = 1000;
/// More days than in a year and a half are grouped by month.
const MOST_DAYS: u64 = 550;
/// Values that a check names.
const MOST_VALUES: usize = 8;

/// Last words of columns that name things.
const IDENTIFYING: &[&str] =
    &["code", "id", "isbn", "key", "no", "nr", "number", "nummer", "sku", "tag", "uuid", "vin"];
/// Ends of longer words that name things too: `kundennr`, `postcode`.
const IDENTIFYING_ENDS: &[&str] = &["code", "isbn", "nr", "number", "nummer", "uuid"];
/// Words of whole numbers that name or date something, so that nobody adds them up.
const NOT_ADDED: &[&str] = &[
    "age",
    "day",
    "epoch",
    "hour",
    "index",
    "jahr",
    "level",
    "monat",
    "month",
    "nr",
    "phone",
    "plz",
    "postcode",
    "quarter",
    "rank",
    "row",
    "telefon",
    "timestamp",
    "version",
    "week",
    "weekday",
    "woche",
    "year",
    "zip",
    "zipcode",
];
/// Words of numbers whose sum says nothing.
const AVERAGED: &[&str] = &[
    "average",
    "avg",
    "discount",
    "height",
    "lat",
    "latitude",
    "lng",
    "lon",
    "longitude",
    "percent",
    "preis",
    "price",
    "rate",
    "rating",
    "ratio",
    "score",
    "speed",
    "temp",
    "temperature",
];
/// Words of days that nothing is followed by.
const NOT_FOLLOWED: &[&str] = &["birth", "birthday", "birthdate", "born", "dob", "geburtsdatum", "geburtstag"];
/// Words that are written as one are known by their ends: `unitprice`. Shorter ends are those of other words.
const TELLING_END: usize = 4;

/// By what gold groups; a position is that of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Group {
    Day(usize),
    Month(usize),
    Value(usize),
    /// One row over everything.
    All,
}

/// A number that gold has of each group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Measure {
    Sum(usize),
    Average(usize),
}

/// An expectation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Check {
    pub(super) name: String,
    pub(super) condition: String,
    /// A row that violates it makes the table wrong, not only odd.
    pub(super) is_strict: bool,
}

/// The column that identifies rows.
pub(super) fn key(looked: &Looked) -> Option<usize> {
    let is_key = |column: &Column| looked.rows > 1 && column.is_unique && column.kind != Kind::Number;
    let named = looked.columns.iter().position(|column| is_key(column) && is_identifying(column));
    named.or_else(|| looked.columns.first().is_some_and(is_key).then_some(0))
}

/// What gold asks: per day or month where there are amounts to follow, else per value of the most telling column.
pub(super) fn group(looked: &Looked) -> Group {
    let value = telling(looked).map(Group::Value);
    let time = time(looked);
    let by_time_first = !measures(looked, Group::All).is_empty();
    let (first, second) = if by_time_first { (time, value) } else { (value, time) };
    first.or(second).unwrap_or(Group::All)
}

/// Whether gold has more to say than how many rows there are.
pub(super) fn is_telling(looked: &Looked) -> bool {
    let group = group(looked);
    group != Group::All || !measures(looked, group).is_empty()
}

/// The numbers that gold has of each group, besides how many rows it has.
pub(super) fn measures(looked: &Looked, group: Group) -> Vec<Measure> {
    let key = key(looked);
    let is_taken = |at: usize| key == Some(at) || group == Group::Value(at);
    let columns = looked.columns.iter().enumerate().filter(|(at, column)| !is_taken(*at) && column.distinct > 1);
    let measures = columns.filter_map(|(at, column)| match column.kind {
        Kind::Integer if is_identifying(column) || has_word(column, NOT_ADDED) || column.numbers_rows(looked.rows) => {
            None
        }
        Kind::Integer | Kind::Number if has_word(column, AVERAGED) => Some(Measure::Average(at)),
        Kind::Integer | Kind::Number => Some(Measure::Sum(at)),
        Kind::Text | Kind::Boolean | Kind::Date | Kind::Time | Kind::Other => None,
    });
    measures.take(MOST_MEASURES).collect()
}

/// What held in every row; `names` are those of the columns in silver.
pub(super) fn checks(looked: &Looked, names: &[String]) -> Vec<Check> {
    let key = key(looked);
    let measures = measures(looked, group(looked));
    let mut taken = BTreeSet::new();
    let mut checks = Vec::new();
    for (at, (column, name)) in looked.columns.iter().zip(names).enumerate() {
        let mut named = |word: &str| free(&word.replace('*', &check_name(name, at)), &mut taken);
        let written = quoted(name);
        // NULL violates a check: where there are rows without a value, they are let through by name.
        let or_empty = if column.empty > 0 { format!("{written} IS NULL OR ") } else { String::new() };
        if key == Some(at) {
            checks.push(Check {
                name: named("has_*"),
                condition: format!("{written} IS NOT NULL"),
                is_strict: looked.is_whole,
            });
        } else if measures.iter().any(|measure| measure.column() == at) && column.is_never_negative() {
            checks.push(Check {
                name: named("*_is_not_negative"),
                condition: format!("{or_empty}{written} >= 0"),
                is_strict: false,
            });
        } else if (2..=MOST_VALUES).contains(&column.values.len()) {
            let values: Vec<String> = column.values.iter().map(|value| literal(value)).collect();
            checks.push(Check {
                name: named("*_is_known"),
                condition: format!("{or_empty}{written} IN ({})", values.join(", ")),
                is_strict: false,
            });
        }
    }
    checks
}

/// Whether all values of a column are worth to be asked for: they are few, and each is there often.
pub(super) fn has_few_values(column: &Column, rows: u64) -> bool {
    column.kind == Kind::Text
        && (2..=MOST_VALUES as u64).contains(&column.distinct)
        && column.distinct.saturating_mul(4) <= rows
}

impl Measure {
    /// The position of its column.
    pub(super) fn column(self) -> usize {
        match self {
            Self::Sum(at) | Self::Average(at) => at,
        }
    }
}

/// Checks have names of ASCII letters, digits and `_`.
fn check_name(column: &str, position: usize) -> String {
    super::names::table(column).unwrap_or_else(|| format!("column_{}", position + 1))
}

fn is_identifying(column: &Column) -> bool {
    words(&column.name).last().is_some_and(|word| {
        // `customerid` is one, what was `unpaid` is an amount.
        let ends_with_id = word.len() > TELLING_END && word.ends_with("id") && !word.ends_with("paid");
        IDENTIFYING.contains(&word.as_str()) || ends_with_id || IDENTIFYING_ENDS.iter().any(|end| word.ends_with(*end))
    })
}

/// Whether one of the column's words is in the list, or ends with one of it.
fn has_word(column: &Column, list: &[&str]) -> bool {
    let is_it = |word: &String| {
        list.iter().any(|known| word == known || (known.len() >= TELLING_END && word.ends_with(*known)))
    };
    words(&column.name).iter().any(is_it)
}

fn time(looked: &Looked) -> Option<Group> {
    let is_time = |column: &Column| {
        matches!(column.kind, Kind::Date | Kind::Time)
            && column.distinct > 1
            && column.empty.saturating_mul(2) <= looked.rows
            && !has_word(column, NOT_FOLLOWED)
    };
    let at = looked.columns.iter().position(is_time)?;
    let days = looked.columns.get(at)?.distinct;
    Some(if days > MOST_DAYS { Group::Month(at) } else { Group::Day(at) })
}

/// The column whose values make groups that say something.
fn telling(looked: &Looked) -> Option<usize> {
    let makes_groups = |column: &Column| {
        (2..=MOST_GROUPS).contains(&column.distinct)
            && column.distinct.saturating_mul(2) <= looked.rows
            && column.empty.saturating_mul(2) <= looked.rows
    };
    let best = |kinds: &[Kind]| {
        let columns = looked.columns.iter().enumerate();
        let fitting = columns.filter(|(_, column)| kinds.contains(&column.kind) && makes_groups(column));
        fitting.min_by_key(|(_, column)| column.distinct.abs_diff(TELLING_GROUPS)).map(|(at, _)| at)
    };
    let by_number = || {
        let is_it = |column: &Column| column.kind == Kind::Integer && is_identifying(column) && makes_groups(column);
        looked.columns.iter().position(is_it)
    };
    best(&[Kind::Text]).or_else(by_number).or_else(|| best(&[Kind::Boolean]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(name: &str, kind: Kind, distinct: u64) -> Column {
        Column { name: name.to_owned(), kind, distinct, ..Column::default() }
    }

    fn looked(columns: Vec<Column>) -> Looked {
        Looked { rows: 100, is_whole: true, columns, ..Looked::default() }
    }

    #[test]
    fn a_key_is_unique_and_is_called_one_or_comes_first() {
        let unique = |name: &str| Column { is_unique: true, ..column(name, Kind::Text, 100) };
        assert_eq!(key(&looked(vec![unique("email"), unique("customerId")])), Some(1));
        assert_eq!(key(&looked(vec![unique("email"), column("n", Kind::Integer, 5)])), Some(0));
        assert_eq!(key(&looked(vec![column("id", Kind::Integer, 99), unique("email")])), None);
        let one_row = Looked { rows: 1, ..looked(vec![unique("id")]) };
        assert_eq!(key(&one_row), None);
    }

    #[test]
    fn amounts_are_followed_by_day_and_things_are_counted_by_kind() {
        let day = || column("ordered_at", Kind::Time, 30);
        let country = || column("country", Kind::Text, 5);
        let amount = || column("amount", Kind::Number, 90);
        assert_eq!(group(&looked(vec![country(), day(), amount()])), Group::Day(1));
        assert_eq!(group(&looked(vec![country(), day()])), Group::Value(0));
        assert_eq!(group(&looked(vec![column("at", Kind::Date, 2_000), amount()])), Group::Month(0));
        let born = column("birth_date", Kind::Date, 90);
        let deleted = Column { empty: 98, ..column("deleted_at", Kind::Date, 2) };
        assert_eq!(group(&looked(vec![born, deleted, day(), amount()])), Group::Day(2));
        // A text that differs in nearly every row groups nothing.
        assert_eq!(group(&looked(vec![column("note", Kind::Text, 80), day()])), Group::Day(1));
        assert_eq!(group(&looked(vec![column("note", Kind::Text, 80)])), Group::All);
        assert_eq!(group(&looked(vec![column("store_id", Kind::Integer, 5)])), Group::Value(0));
    }

    #[test]
    fn numbers_that_name_something_are_not_added_up_and_prices_are_averaged() {
        let columns = ["store_id", "quantity", "unitPrice", "Year"];
        let looked = looked(columns.iter().map(|name| column(name, Kind::Integer, 9)).collect());
        assert_eq!(measures(&looked, Group::All), [Measure::Sum(1), Measure::Average(2)]);
        assert_eq!(measures(&looked, Group::Value(1)), [Measure::Average(2)]);
    }

    #[test]
    fn words_written_as_one_and_numbers_of_rows_are_known_too() {
        let integer = |name: &str| column(name, Kind::Integer, 9);
        let row = Column {
            is_unique: true,
            range: Some(("0".to_owned(), "99".to_owned())),
            ..column("Unnamed: 0", Kind::Integer, 100)
        };
        let columns = ["customerid", "Kundennr", "unitprice", "Baujahr", "unpaid", "duration"];
        let key = Column { is_unique: true, ..column("order_id", Kind::Text, 100) };
        let columns = std::iter::once(row).chain(columns.iter().map(|name| integer(name))).chain([key]).collect();
        let expected = [Measure::Average(3), Measure::Sum(5), Measure::Sum(6)];
        assert_eq!(measures(&looked(columns), Group::All), expected);
    }

    #[test]
    fn checks_are_what_held_and_let_rows_without_a_value_through() {
        let range = |least: &str| Some((least.to_owned(), "9".to_owned()));
        let columns = vec![
            Column { is_unique: true, ..column("id", Kind::Integer, 100) },
            Column { range: range("0.5"), empty: 3, ..column("amount", Kind::Number, 50) },
            Column { range: range("-1"), ..column("balance", Kind::Number, 50) },
            Column { values: vec!["it's".to_owned(), "new".to_owned()], ..column("状態", Kind::Text, 2) },
        ];
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        let mut looked = looked(columns);
        let found = checks(&looked, &names);
        let texts: Vec<(&str, &str, bool)> =
            found.iter().map(|check| (check.name.as_str(), check.condition.as_str(), check.is_strict)).collect();
        let expected = [
            ("has_id", "id IS NOT NULL", true),
            ("amount_is_not_negative", "amount IS NULL OR amount >= 0", false),
            ("column_4_is_known", "`状態` IN ('it''s', 'new')", false),
        ];
        assert_eq!(texts, expected);
        // The rows that were not looked at may differ.
        looked.is_whole = false;
        assert!(checks(&looked, &names).iter().all(|check| !check.is_strict));
    }
}
