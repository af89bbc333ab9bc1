//! The cells of a sheet. Pure.

use quick_xml::events::{BytesStart, Event};

use super::workbook::{Form, Workbook, add_text, attribute, unescaped, walk};

/// Columns that a sheet can have.
const MOST_COLUMNS: usize = 16_384;
const DAY_MS: i64 = 86_400_000;
/// Days from 1899-12-30, where Excel's count begins for all dates since March 1900, to 1970-01-01.
const EPOCH: i64 = 25_569;
/// Days from 1899-12-30 to 1904-01-01.
const FROM_1904: i64 = 1_462;
/// A time of so many days is not a long one: it is a moment of which only the time is shown.
const MOST_DAYS_OF_A_TIME: f64 = 366.0;
/// Up to 2^53 a double has all digits of a whole number.
const MOST_WHOLE: f64 = 9_007_199_254_740_992.0;

/// The [`Cell::Error`] of a formula that no program has computed.
pub(super) const UNSAVED_FORMULA: &str = "a formula whose value was not saved";

/// What a cell holds.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Cell {
    Empty,
    Text(String),
    Shared(usize),
    Integer(i64),
    Number(f64),
    Boolean(bool),
    /// Milliseconds since 1970-01-01 of a wall clock.
    Date(i64),
    /// Milliseconds of a time alone, or of a duration.
    Time(i64),
    /// `#N/A` and its like, or a formula whose value was not saved.
    Error(String),
}

/// A row with at least one cell that is not empty.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Row {
    /// As Excel counts it, from 1.
    pub number: usize,
    /// From the sheet's first column on.
    pub cells: Vec<Cell>,
}

/// A part of a sheet; columns from 0, rows from 1, the last ones included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Range {
    pub columns: (usize, usize),
    pub rows: (usize, usize),
}

impl Range {
    pub(super) const ALL: Self = Self { columns: (0, MOST_COLUMNS - 1), rows: (1, usize::MAX) };

    /// `B3:F200`, `B3:F` (to the last row) or `B3` (to the last cell).
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.replace('$', "");
        let (first, last) = text.split_once(':').map_or((text.as_str(), None), |(first, last)| (first, Some(last)));
        let (first_column, first_row) = place(first)?;
        let first_row = first_row.unwrap_or(1);
        let (last_column, last_row) = match last {
            Some(last) => place(last)?,
            None => (MOST_COLUMNS - 1, None),
        };
        let last_row = last_row.unwrap_or(usize::MAX);
        let is_range = first_column <= last_column && last_column < MOST_COLUMNS && first_row <= last_row;
        is_range.then_some(Self { columns: (first_column, last_column), rows: (first_row, last_row) })
    }
}

/// The column (from 0) and row of `B3`; a column alone has no row.
fn place(text: &str) -> Option<(usize, Option<usize>)> {
    let text = text.trim();
    let digits = text.find(|character: char| character.is_ascii_digit()).unwrap_or(text.len());
    let (letters, digits) = text.split_at_checked(digits)?;
    let mut column = 0_usize;
    for letter in letters.bytes() {
        let letter = letter.to_ascii_uppercase();
        if !letter.is_ascii_uppercase() || column > MOST_COLUMNS {
            return None;
        }
        column = column * 26 + usize::from(letter - b'A') + 1;
    }
    let row = if digits.is_empty() { None } else { Some(digits.parse().ok().filter(|row| *row > 0)?) };
    Some((column.checked_sub(1)?, row))
}

/// `B3` for a column from 0 and a row.
pub fn name_of(column: usize, row: usize) -> String {
    let (mut letters, mut left) = (Vec::new(), column + 1);
    while left > 0 {
        letters.push(char::from(b'A' + u8::try_from((left - 1) % 26).unwrap_or(0)));
        left = (left - 1) / 26;
    }
    let letters: String = letters.into_iter().rev().collect();
    format!("{letters}{row}")
}

/// The cells of a sheet that lie in the range, without empty rows; and those that are merged over several rows.
///
/// # Errors
/// What is wrong with the workbook.
pub(super) fn rows(workbook: &Workbook, part: &str, range: Range) -> Result<(Vec<Row>, Vec<Range>), String> {
    let part = workbook.archive.part(part)?.ok_or("its sheet is missing")?;
    let mut sheet = Sheet {
        workbook,
        range,
        rows: Vec::new(),
        merged: Vec::new(),
        row: 0,
        column: 0,
        cell: None,
        reads: false,
        is_reading_aid: false,
    };
    walk(part, |event| sheet.take(event))?;
    Ok((sheet.rows, sheet.merged))
}

struct Sheet<'a> {
    workbook: &'a Workbook,
    range: Range,
    rows: Vec<Row>,
    merged: Vec<Range>,
    row: usize,
    /// Where the next cell is that does not say it.
    column: usize,
    cell: Option<Open>,
    /// Within an element whose text is the value.
    reads: bool,
    /// Within what says how a Japanese text is pronounced.
    is_reading_aid: bool,
}

/// A cell that is being read.
struct Open {
    column: usize,
    kind: String,
    form: Form,
    value: String,
    has_formula: bool,
    /// It has an inline string. Some programs write a number beside that, which is no part of the text.
    is_inline: bool,
}

impl Sheet<'_> {
    fn take(&mut self, event: Event<'_>) -> Result<(), String> {
        match &event {
            Event::Start(element) => match element.local_name().as_ref() {
                "row" => {
                    let number = attribute(element, "r")?.and_then(|number| number.parse().ok());
                    (self.row, self.column) = (number.unwrap_or(self.row + 1), 0);
                }
                "c" => self.cell = Some(self.open(element)?),
                "f" => {
                    if let Some(cell) = &mut self.cell {
                        cell.has_formula = true;
                    }
                }
                "mergeCell" => {
                    let cells = attribute(element, "ref")?.and_then(|cells| Range::parse(&cells));
                    self.merged.extend(cells.filter(|cells| cells.rows.0 < cells.rows.1));
                }
                "rPh" => self.is_reading_aid = true,
                "is" => {
                    if let Some(cell) =
                        self.cell.as_mut().filter(|cell| cell.kind == "inlineStr" || cell.value.is_empty())
                    {
                        cell.value.clear();
                        cell.is_inline = true;
                    }
                }
                "v" => self.reads = self.cell.as_ref().is_some_and(|cell| !cell.is_inline),
                "t" => {
                    let is_value = self.cell.as_ref().is_some_and(|cell| cell.is_inline || cell.value.is_empty());
                    self.reads = is_value && !self.is_reading_aid;
                }
                _ => {}
            },
            Event::End(element) => match element.local_name().as_ref() {
                "rPh" => self.is_reading_aid = false,
                "v" | "t" => self.reads = false,
                "c" => self.close(),
                _ => {}
            },
            event if self.reads => {
                if let Some(cell) = &mut self.cell {
                    add_text(event, &mut cell.value)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn open(&mut self, element: &BytesStart<'_>) -> Result<Open, String> {
        let at = attribute(element, "r")?.and_then(|name| place(&name)).map_or(self.column, |(column, _)| column);
        self.column = at + 1;
        let style: Option<usize> = attribute(element, "s")?.and_then(|style| style.parse().ok());
        let form = style.and_then(|style| self.workbook.forms.get(style).copied()).unwrap_or(Form::Number);
        let kind = attribute(element, "t")?.unwrap_or_default();
        Ok(Open { column: at, kind, form, value: String::new(), has_formula: false, is_inline: false })
    }

    fn close(&mut self) {
        let Some(open) = self.cell.take() else { return };
        let Range { columns, rows } = self.range;
        if !(columns.0..=columns.1).contains(&open.column) || !(rows.0..=rows.1).contains(&self.row) {
            return;
        }
        let at = open.column;
        let cell = open.cell(self.workbook.counts_from_1904);
        let is_empty = match &cell {
            Cell::Empty => true,
            Cell::Shared(at) => self.workbook.texts.get(*at).is_none_or(String::is_empty),
            _ => false,
        };
        if is_empty {
            return;
        }
        if self.rows.last().is_none_or(|row| row.number != self.row) {
            self.rows.push(Row { number: self.row, cells: Vec::new() });
        }
        if let Some(row) = self.rows.last_mut() {
            if row.cells.len() <= at {
                row.cells.resize(at + 1, Cell::Empty);
            }
            if let Some(place) = row.cells.get_mut(at) {
                *place = cell;
            }
        }
    }
}

impl Open {
    fn cell(self, counts_from_1904: bool) -> Cell {
        let value = self.value.trim();
        match self.kind.as_str() {
            "s" => value.parse().map_or(Cell::Empty, Cell::Shared),
            "inlineStr" | "str" if !self.value.is_empty() => Cell::Text(unescaped(&self.value)),
            "e" => Cell::Error(value.to_owned()),
            _ if value.is_empty() && self.has_formula && self.kind != "str" => Cell::Error(UNSAVED_FORMULA.to_owned()),
            _ if value.is_empty() => Cell::Empty,
            "b" => Cell::Boolean(value == "1" || value == "true"),
            "d" => iso_date(value).map_or_else(|| Cell::Text(value.to_owned()), Cell::Date),
            _ => match (self.form, value.parse::<f64>()) {
                (Form::Date, Ok(days)) => Cell::Date(date(days, counts_from_1904)),
                (Form::Time, Ok(days)) if days > MOST_DAYS_OF_A_TIME => Cell::Date(date(days, counts_from_1904)),
                (Form::Time | Form::Duration, Ok(days)) => Cell::Time(milliseconds(days)),
                (Form::Code(digits), Ok(number)) => match whole(value, number) {
                    Some(code) if code >= 0 => Cell::Text(format!("{code:0digits$}")),
                    Some(negative) => Cell::Integer(negative),
                    None => Cell::Number(number),
                },
                (Form::Dashed(digits, dashes), Ok(number)) => match whole(value, number) {
                    Some(code) if code >= 0 => Cell::Text(dashed(&format!("{code:0digits$}"), dashes)),
                    _ => Cell::Number(number),
                },
                (Form::Number, Ok(number)) => whole(value, number).map_or(Cell::Number(number), Cell::Integer),
                (_, Err(_)) => Cell::Text(value.to_owned()),
            },
        }
    }
}

/// The digits with their dashes; see [`Form::Dashed`].
fn dashed(digits: &str, dashes: u32) -> String {
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && dashes & (1 << (digits.len() - at)) != 0 {
            text.push('-');
        }
        text.push(digit);
    }
    text
}

/// The number when it is a whole one, however it is written: Java has `1.0` and `1.2345678E7`.
fn whole(text: &str, number: f64) -> Option<i64> {
    let has_all_digits = number.fract() == 0.0 && number.abs() <= MOST_WHOLE;
    text.parse().ok().or_else(|| if has_all_digits { format!("{number:.0}").parse().ok() } else { None })
}

fn iso_date(text: &str) -> Option<i64> {
    super::super::values::timestamp_ntz(text).map(|micros| micros.div_euclid(1_000))
}

#[expect(clippy::cast_possible_truncation, reason = "a number beyond the range is cut to it, and is no date anyway")]
fn milliseconds(days: f64) -> i64 {
    (days * 86_400_000.0).round() as i64
}

fn date(days: f64, counts_from_1904: bool) -> i64 {
    let offset = if counts_from_1904 {
        FROM_1904
    } else {
        // Excel has a 29th of February 1900: dates before it have one number less than those after it.
        i64::from((1.0..60.0).contains(&days))
    };
    milliseconds(days).saturating_add((offset - EPOCH) * DAY_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_read_as_excel_writes_them() {
        let range = |columns, rows| Some(Range { columns, rows });
        for (text, expected) in [
            ("B3:F200", range((1, 5), (3, 200))),
            ("$b$3:$F", range((1, 5), (3, usize::MAX))),
            ("B3", range((1, MOST_COLUMNS - 1), (3, usize::MAX))),
            ("A:C", range((0, 2), (1, usize::MAX))),
            ("AA1:AB2", range((26, 27), (1, 2))),
            ("F3:B9", None),
            ("3:9", None),
            ("B0", None),
            ("", None),
            ("Sheet!A1", None),
            ("ZZZZ1", None),
        ] {
            assert_eq!(Range::parse(text), expected, "{text}");
        }
        assert_eq!([name_of(0, 1), name_of(25, 2), name_of(26, 3), name_of(702, 4)], ["A1", "Z2", "AA3", "AAA4"]);
    }

    fn code(text: &str) -> Cell {
        Cell::Text(text.to_owned())
    }

    #[test]
    fn numbers_are_what_their_format_shows() {
        let cell = |value: &str, form| {
            let open = Open {
                column: 0,
                kind: String::new(),
                form,
                value: value.to_owned(),
                has_formula: false,
                is_inline: false,
            };
            open.cell(false)
        };
        assert_eq!(
            ["7", "7.0", "1.2345678E7"].map(|text| cell(text, Form::Number)),
            [7, 7, 12_345_678].map(Cell::Integer)
        );
        assert_eq!([cell("0.5", Form::Number), cell("1E300", Form::Number)], [0.5, 1e300].map(Cell::Number));
        assert_eq!(cell("25569.5", Form::Time), Cell::Date(DAY_MS / 2));
        assert_eq!(cell("1.5", Form::Time), Cell::Time(DAY_MS * 3 / 2));
        assert_eq!(cell("500", Form::Duration), Cell::Time(DAY_MS * 500));
        assert_eq!(["1067", "50667.0"].map(|text| cell(text, Form::Code(5))), ["01067", "50667"].map(code));
        let insured = Form::Dashed(9, (1 << 4) | (1 << 6));
        assert_eq!(["12345678", "987654321"].map(|text| cell(text, insured)), ["012-34-5678", "987-65-4321"].map(code));
        assert_eq!([cell("-7", Form::Code(5)), cell("0.5", Form::Code(5))], [Cell::Integer(-7), Cell::Number(0.5)]);
    }

    #[test]
    fn days_are_counted_as_excel_counts_them() {
        let day = |days, from_1904| date(days, from_1904).div_euclid(DAY_MS);
        // 1970-01-01, 1900-01-01 and 1900-03-01; the same day counted from 1904.
        assert_eq!([day(25_569.0, false), day(1.0, false), day(61.0, false)], [0, -25_567, -25_508]);
        assert_eq!(day(24_107.0, true), 0);
        assert_eq!(date(25_569.5, false), DAY_MS / 2);
    }
}
