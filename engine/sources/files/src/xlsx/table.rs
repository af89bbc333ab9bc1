//! The cells of a sheet as a table: which row names the columns, what type they have, and their values as text. Pure.

use arrow::datatypes::{DataType, Field, Schema};
use chrono::DateTime;

use super::sheet::{Cell, Range, Row, UNSAVED_FORMULA, name_of};
use crate::csv::evidence;
use crate::days;
use crate::kind::Kind;
use crate::text::shown;
use crate::totals::{self, is_total};

/// Rows in which the names of the columns are looked for.
const MOST_TITLES: usize = 20;
/// Texts of a column of which it is looked what else they could be.
const MOST_TEXTS: usize = 1_000;
const DAY_MS: i64 = 86_400_000;

/// A sheet with its columns.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) columns: Vec<Column>,
    /// The rows below the names.
    pub(super) rows: Vec<Row>,
    texts: Vec<String>,
}

/// A column of a sheet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    /// Its place in each row.
    pub(super) at: usize,
    pub(super) name: String,
}

impl Table {
    /// The table in these rows. `begin` is its first column where the job says where it begins; otherwise titles above the
    /// names are left out, rows that fill no more than half of the width.
    pub(super) fn new(mut rows: Vec<Row>, texts: Vec<String>, has_header: bool, begin: Option<usize>) -> Self {
        let filled = |row: &Row| row.cells.iter().filter(|cell| **cell != Cell::Empty).count();
        let mut names = Vec::new();
        if has_header && !rows.is_empty() {
            let width = rows.iter().take(MOST_TITLES * 5).map(filled).max().unwrap_or(0);
            let below_titles = rows.iter().take(MOST_TITLES).position(|row| filled(row) * 2 > width);
            let header = if begin.is_some() { 0 } else { below_titles.unwrap_or(0) };
            names = rows.drain(..=header).next_back().map(|row| row.cells).unwrap_or_default();
        }
        let width = rows.iter().map(|row| row.cells.len()).max().unwrap_or(0).max(names.len());
        let is_used = |at: usize| rows.iter().any(|row| row.cells.get(at).is_some_and(|cell| *cell != Cell::Empty));
        let name = |at: usize| names.get(at).and_then(|cell| text_of(cell, &texts)).map(|name| name.trim().to_owned());
        let column = |at: usize| match name(at).filter(|name| !name.is_empty()) {
            Some(name) => Some(Column { at, name }),
            // Where no column has a name their places count, also those of columns without a value.
            None => (!has_header || is_used(at)).then(|| Column { at, name: format!("_c{}", at - begin.unwrap_or(0)) }),
        };
        let first = begin.unwrap_or_else(|| (0..width).find(|at| has_header || is_used(*at)).unwrap_or(0));
        let columns = (first..width).filter_map(column).collect();
        Self { columns, rows, texts }
    }

    /// The columns with the narrowest type that holds all their values. One without a value may be anything in another
    /// workbook: it has the type of NULL.
    pub(super) fn schema(&self) -> Schema {
        let data_type = |column: &Column| match self.kind(column.at) {
            Kind::Null => DataType::Null,
            kind => kind.data_type(),
        };
        let fields = self.columns.iter().map(|column| Field::new(&column.name, data_type(column), true));
        Schema::new(fields.collect::<Vec<_>>())
    }

    /// The text of a cell as other formats write it; `None` is NULL.
    pub(super) fn text(&self, cell: &Cell) -> Option<String> {
        text_of(cell, &self.texts)
    }

    /// The length of the shared text that the cell refers to. Any number of cells can refer to the same one.
    pub(super) fn shared_bytes(&self, cell: &Cell) -> usize {
        if let Cell::Shared(at) = cell { self.texts.get(*at).map_or(0, String::len) } else { 0 }
    }

    /// What the author should know of the types of columns.
    pub(super) fn doubts(&self) -> Vec<String> {
        let doubt = |column| {
            let of_text = self.text_among_others(column).or_else(|| self.several_kinds(column));
            of_text.or_else(|| self.other_reading(column)).or_else(|| self.numbers_of_days(column))
        };
        self.columns.iter().filter_map(doubt).collect()
    }

    /// Dates whose cells are shown as numbers.
    fn numbers_of_days(&self, column: &Column) -> Option<String> {
        let kind = Some(self.kind(column.at)).filter(|kind| matches!(kind, Kind::Integer | Kind::Double))?;
        if !days::are_in(&column.name) {
            return None;
        }
        let cells = self.rows.iter().filter_map(|row| self.text(row.cells.get(column.at)?));
        let serials: Option<Vec<i64>> = cells.map(|cell| days::serial(&cell)).collect();
        days::note(&column.name, *serials?.first()?, kind)
    }

    /// Why a column is text that has more numbers, dates or truth values than texts.
    fn text_among_others(&self, column: &Column) -> Option<String> {
        let (mut first, mut texts, mut others) = (None, 0, 0);
        for row in &self.rows {
            let Some(cell) = row.cells.get(column.at) else { continue };
            match kind_of(cell) {
                Kind::Null => {}
                Kind::Text => {
                    first.get_or_insert((row.number, cell));
                    texts += 1;
                }
                _ => others += 1,
            }
        }
        let (row, cell) = first.filter(|_| texts * 2 <= others)?;
        Some(format!(
            "column '{}' is text because of {texts} of {} cells, such as {} {}; correct such cells, or \
             cast the column in the query",
            column.name,
            texts + others,
            name_of(column.at, row),
            shown(&self.text(cell).unwrap_or_default())
        ))
    }

    /// Why a column is text that has no texts: dates among numbers, for example.
    fn several_kinds(&self, column: &Column) -> Option<String> {
        let at = column.at;
        let cells = || {
            let cells = self.rows.iter().filter_map(move |row| Some((row.number, row.cells.get(at)?)));
            cells.filter(|(_, cell)| !matches!(kind_of(cell), Kind::Null))
        };
        if cells().any(|(_, cell)| matches!(kind_of(cell), Kind::Text)) {
            return None;
        }
        let first = cells().next()?;
        let other = cells().find(|(_, cell)| matches!(kind_of(first.1).merge(kind_of(cell)), Kind::Text))?;
        let named = |(row, cell): (usize, &Cell)| {
            format!("{} {}", name_of(at, row), shown(&self.text(cell).unwrap_or_default()))
        };
        Some(format!(
            "column '{}' is text because its cells are of several kinds, such as {} and {}; correct such cells, or cast \
             the column in the query",
            column.name,
            named(first),
            named(other)
        ))
    }

    /// Dates and numbers that somebody has typed as texts.
    fn other_reading(&self, column: &Column) -> Option<String> {
        let cells = self.rows.iter().filter_map(|row| row.cells.get(column.at));
        let typed = cells.filter(|cell| matches!(cell, Cell::Text(_) | Cell::Shared(_)));
        let texts: Vec<String> = typed.filter_map(|cell| self.text(cell)).take(MOST_TEXTS).collect();
        let reading = evidence::other_reading(texts.iter().map(String::as_str))?;
        Some(format!("column '{}' stays text: {reading}; convert it in the query", column.name))
    }

    /// What the author should know of a total in the last row. It is left out where its word stands below numbers or dates,
    /// because no other row can have it there.
    pub(super) fn settle_total(&mut self, file: &str) -> Option<String> {
        let (last, above) = self.rows.split_last()?;
        let mut filled = last.cells.iter().enumerate().filter_map(|(at, cell)| Some((at, self.text(cell)?)));
        let (at, word) = filled.next().filter(|(_, word)| is_total(word))?;
        filled.next()?;
        if matches!(kind_in(above, at), Kind::Null | Kind::Text) {
            return Some(totals::note(file, &word));
        }
        self.rows.pop();
        Some(format!("the last row of '{file}' is called {}, and is left out", shown(&word)))
    }

    /// What the author should know of cells that are merged over several rows: the value may hold for all, or count once.
    pub(super) fn merged(&self, merged: &[Range], file: &str) -> Option<String> {
        let row = |number: usize| {
            let at = self.rows.binary_search_by_key(&number, |row| row.number).ok()?;
            self.rows.get(at)
        };
        let hides_others = |cells: &&Range| {
            let first = row(cells.rows.0).and_then(|row| row.cells.get(cells.columns.0));
            first.is_some_and(|cell| *cell != Cell::Empty) && row(cells.rows.0 + 1).is_some()
        };
        let Range { columns, rows } = merged.iter().find(hides_others)?;
        Some(format!(
            "cells {}:{} of '{file}' are merged, so only the first of these rows has the value; split such cells, or fill \
             the other rows in the query",
            name_of(columns.0, rows.0),
            name_of(columns.1, rows.1)
        ))
    }

    /// What the author should know of formulas without values.
    pub(super) fn unsaved_formulas(&self, file: &str) -> Option<String> {
        let is_unsaved = |cell: &Cell| matches!(cell, Cell::Error(error) if error == UNSAVED_FORMULA);
        let cell =
            self.rows.iter().find_map(|row| Some(name_of(row.cells.iter().position(is_unsaved)?, row.number)))?;
        Some(format!(
            "'{file}' has formulas whose values were not saved, such as {cell}: they are NULL, and their rows count as malformed; \
             open and save it in a spreadsheet program"
        ))
    }

    fn kind(&self, at: usize) -> Kind {
        kind_in(&self.rows, at)
    }
}

fn kind_in(rows: &[Row], at: usize) -> Kind {
    let cells = rows.iter().filter_map(|row| row.cells.get(at));
    cells.fold(Kind::Null, |kind, cell| kind.merge(kind_of(cell)))
}

fn kind_of(cell: &Cell) -> Kind {
    match cell {
        Cell::Empty | Cell::Error(_) => Kind::Null,
        Cell::Text(_) | Cell::Shared(_) | Cell::Time(_) => Kind::Text,
        Cell::Integer(_) => Kind::Integer,
        Cell::Number(_) => Kind::Double,
        Cell::Boolean(_) => Kind::Boolean,
        Cell::Date(at) if at.rem_euclid(DAY_MS) == 0 => Kind::Date,
        Cell::Date(_) => Kind::Timestamp,
    }
}

fn text_of(cell: &Cell, texts: &[String]) -> Option<String> {
    match cell {
        Cell::Empty | Cell::Error(_) => None,
        Cell::Text(text) => Some(text.clone()),
        Cell::Shared(at) => texts.get(*at).filter(|text| !text.is_empty()).cloned(),
        Cell::Integer(number) => Some(number.to_string()),
        Cell::Number(number) => Some(shortest(*number)),
        Cell::Boolean(value) => Some(value.to_string()),
        Cell::Date(at) => {
            let form = if at.rem_euclid(DAY_MS) == 0 { "%Y-%m-%d" } else { "%Y-%m-%dT%H:%M:%S%.f" };
            DateTime::from_timestamp_millis(*at).map(|at| at.format(form).to_string())
        }
        Cell::Time(length) => {
            let (seconds, rest) = (length.div_euclid(1_000), length.rem_euclid(1_000));
            let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
            let rest = if rest == 0 { String::new() } else { format!(".{rest:03}") };
            Some(format!("{hours:02}:{minutes:02}:{seconds:02}{rest}"))
        }
    }
}

/// Excel calculates with doubles and shows 15 digits of them: 0.1 + 0.2 is 0.3 there.
fn shortest(number: f64) -> String {
    let shown: f64 = format!("{number:.14e}").parse().unwrap_or(number);
    shown.to_string()
}

#[cfg(test)]
mod tests {
    use lake_engine_base::sql_type::sql_type;

    use super::*;

    fn text(text: &str) -> Cell {
        Cell::Text(text.to_owned())
    }

    fn rows(rows: Vec<Vec<Cell>>) -> Vec<Row> {
        rows.into_iter().enumerate().map(|(at, cells)| Row { number: at + 1, cells }).collect()
    }

    fn columns(table: &Table) -> Vec<String> {
        let schema = table.schema();
        schema.fields().iter().map(|field| format!("{} {}", field.name(), sql_type(field.data_type()))).collect()
    }

    #[test]
    fn titles_above_the_names_are_left_out_unless_the_job_says_where_the_table_begins() {
        let all = || {
            rows(vec![
                vec![text("Report of January")],
                vec![Cell::Empty, text("as of"), Cell::Integer(7)],
                vec![text("id"), text(" name "), Cell::Empty, text("day"), Cell::Empty, text("unused")],
                vec![Cell::Integer(1), text("a"), Cell::Boolean(true), Cell::Date(0)],
                vec![Cell::Integer(2), Cell::Error("#N/A".to_owned()), Cell::Empty, Cell::Date(1)],
            ])
        };
        let table = Table::new(all(), Vec::new(), true, None);
        assert_eq!(columns(&table), ["id bigint", "name string", "_c2 boolean", "day timestamp", "unused void"]);
        assert_eq!(table.rows.len(), 2);
        assert_eq!(Table::new(all(), Vec::new(), true, Some(0)).rows.len(), 4);
        let unnamed = Table::new(all(), Vec::new(), false, None);
        assert_eq!((unnamed.rows.len(), unnamed.columns[0].name.as_str()), (5, "_c0"));
        assert!(Table::new(Vec::new(), Vec::new(), true, None).columns.is_empty());
    }

    #[test]
    fn a_text_among_numbers_and_a_total_are_named() {
        let table = |last: &str| {
            let row = |name: &str, number| vec![text(name), number];
            let names = row("day", text("sum"));
            let below = [row("a", Cell::Integer(1)), row("b", text("n/a")), row(last, Cell::Number(1.5))];
            Table::new(rows(std::iter::once(names).chain(below).collect()), Vec::new(), true, None)
        };
        let found = table("c").doubts();
        assert!(found.len() == 1 && found[0].contains("'sum' is text because of 1 of 3 cells, such as B3 \"n/a\""));
        assert_eq!(table("c").settle_total("f"), None);
        let mut named = table("Total");
        assert!(named.settle_total("f").unwrap().contains("\"Total\": sums would count it again"));
        assert_eq!(named.rows.len(), 3);
    }

    #[test]
    fn a_total_whose_word_stands_below_dates_is_left_out() {
        let cells = [[text("day"), text("n")], [Cell::Date(0), Cell::Integer(4)], [text("Total"), Cell::Integer(4)]];
        let mut table = Table::new(rows(cells.map(Vec::from).into()), Vec::new(), true, None);
        assert!(table.settle_total("f").unwrap().ends_with("is left out"));
        assert_eq!(table.rows.len(), 1);
        assert_eq!(columns(&table), ["day date", "n bigint"]);
    }

    #[test]
    fn dates_and_numbers_that_were_typed_as_texts_are_named() {
        let doubts = |cells: [&str; 3]| {
            let cells = cells.map(|cell| vec![text(cell)]);
            Table::new(rows(cells.into()), Vec::new(), true, None).doubts().join("\n")
        };
        assert!(doubts(["day", "31.12.2025", "01.02.2026"]).contains("\"31.12.2025\" is 2025-12-31 by \"d.M.yyyy\""));
        assert!(doubts(["day", "01/02/2026", "03/02/2026"]).contains("2026-02-01 by \"d/M/yyyy\" and 2026-01-02 by"));
        assert!(doubts(["sum", "1250,5", "-3,75"]).contains("with a decimal comma; convert it in the query"));
        assert!(doubts(["sum", "1,234.56", "7"]).contains("\"1,234.56\" is a number that was typed as text"));
        assert!(doubts(["sum", "$12.50", "$3"]).contains("have a unit"));
        let mixed = [text("sum"), text("1250,5"), Cell::Integer(7), text("3,75")].map(|cell| vec![cell]);
        assert!(Table::new(rows(mixed.into()), Vec::new(), true, None).doubts().join("").contains("decimal comma"));
        for cells in [["zip", "00123", "10115"], ["name", "Ana", "Bo"], ["day", "2025-12-31", "2026-01-02"]] {
            assert_eq!(doubts(cells), "");
        }
    }

    #[test]
    fn a_number_among_dates_is_named() {
        let cells = [text("day"), Cell::Date(0), Cell::Empty, Cell::Date(1), Cell::Integer(45_966)];
        let found = Table::new(rows(cells.map(|cell| vec![cell]).into()), Vec::new(), true, None).doubts();
        assert!(found.len() == 1 && found[0].contains("A2 \"1970-01-01\" and A5 \"45966\""), "{found:?}");
        let numbers = [text("n"), Cell::Integer(1), Cell::Number(0.5)];
        let found = Table::new(rows(numbers.map(|cell| vec![cell]).into()), Vec::new(), true, None).doubts();
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn cells_that_are_merged_over_several_rows_are_named() {
        let below = [vec![text("a"), Cell::Integer(1)], vec![Cell::Empty, Cell::Integer(2)]];
        let cells = std::iter::once(vec![text("name"), text("n")]).chain(below).collect();
        let table = Table::new(rows(cells), Vec::new(), true, None);
        let found = |cells: &str| table.merged(&[Range::parse(cells).unwrap()], "f");
        assert!(found("A2:A3").unwrap().starts_with("cells A2:A3 of 'f' are merged"));
        // Names, a cell without a value, and rows below the table.
        assert_eq!(["A1:A2", "A3:A4", "B3:B4"].map(found), [None, None, None]);
    }

    #[test]
    fn dates_that_are_shown_as_numbers_are_named() {
        let cells = vec![vec![text("paid_on"), text("n")], vec![Cell::Integer(46_037), Cell::Integer(46_037)]];
        let found = Table::new(rows(cells), Vec::new(), true, None).doubts();
        assert!(found.len() == 1 && found[0].contains("'paid_on'") && found[0].contains("2026-01-15"), "{found:?}");
    }

    #[test]
    fn columns_without_names_keep_their_places_when_one_has_no_value() {
        let cells = vec![Cell::Empty, Cell::Integer(1), Cell::Empty, Cell::Integer(3)];
        let table = Table::new(rows(vec![cells]), Vec::new(), false, None);
        assert_eq!(columns(&table), ["_c1 bigint", "_c2 void", "_c3 bigint"]);
    }

    #[test]
    fn values_are_written_as_other_formats_write_them() {
        for (cell, expected) in [
            (Cell::Number(0.1 + 0.2), "0.3"),
            (Cell::Number(1e21), "1000000000000000000000"),
            (Cell::Integer(12_345_678_901_234_567), "12345678901234567"),
            (Cell::Date(DAY_MS), "1970-01-02"),
            (Cell::Date(DAY_MS + 1_500), "1970-01-02T00:00:01.500"),
            (Cell::Time(DAY_MS + 60_000), "24:01:00"),
            (Cell::Shared(1), "b"),
        ] {
            assert_eq!(text_of(&cell, &["a".to_owned(), "b".to_owned()]).as_deref(), Some(expected));
        }
    }
}
