//! Rows as a workbook of Excel (Office Open XML): one sheet, whose first row names the columns and filters them. Pure.
//!
//! The sheet is packed while the rows come, so that little of it is in memory. `parts` has what every workbook needs besides.

mod parts;

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Date32Type, Field, Schema, TimeUnit, TimestampMicrosecondType};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::{EngineError, Result};
use lake_engine_files::cell_name;
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use self::parts::{DATE, DECIMALS, DECLARATION, MAIN, MOMENT, MOST_DIGITS, NAMES, PLAIN};
use super::archive::Archive;

/// Rows of a sheet, with that of the names.
const MOST_ROWS: usize = 1_048_576;
const MOST_COLUMNS: usize = 16_384;
/// Of a text in a cell, in units of UTF-16.
const LONGEST_TEXT: usize = 32_767;
/// Days from 1899-12-30, where Excel's count begins, to 1970-01-01.
const EPOCH: i64 = 25_569;
/// From 1900-03-01 to 9999-12-31: before that Excel counts a day that was not there.
const DAYS: RangeInclusive<i64> = -25_508..=2_932_896;
const DAY_MICROS: i64 = 86_400_000_000;

/// A workbook under way.
pub(in crate::export) struct Workbook {
    columns: Vec<Column>,
    archive: Archive,
    /// With that of the names.
    rows: usize,
}

struct Column {
    name: String,
    kind: Kind,
    style: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A number whose digits all count.
    Exact,
    Floating,
    Boolean,
    Date,
    /// With a time, as clocks in UTC show it.
    Moment,
    Text,
}

/// The values of a column in one batch.
struct Values<'a> {
    column: &'a Column,
    values: ArrayRef,
    shown: ArrayFormatter<'a>,
}

impl Workbook {
    /// For rows with these columns.
    ///
    /// # Errors
    /// `invalid-job` (code `export-files`) for more columns than a sheet has.
    pub(in crate::export) fn new(columns: &Schema) -> Result<Self> {
        let columns: Vec<Column> = columns.fields().iter().map(|field| Column::new(field)).collect();
        if columns.len() > MOST_COLUMNS {
            return Err(too_many("column", MOST_COLUMNS));
        }
        let mut archive = Archive::new();
        archive.start_part("xl/worksheets/sheet1.xml")?;
        archive.write(beginning(&columns).as_bytes())?;
        Ok(Self { columns, archive, rows: 1 })
    }

    /// Appends what the rows give by now to `out`.
    ///
    /// # Errors
    /// `invalid-job` (code `export-files`) for more rows than a sheet has; `data-quality` (code `export-value`) for a text that
    /// no cell can have.
    pub(in crate::export) fn write(&mut self, batch: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        if self.rows + batch.num_rows() > MOST_ROWS {
            return Err(too_many("row", MOST_ROWS - 1));
        }
        let options = FormatOptions::default();
        let mut columns = Vec::with_capacity(self.columns.len());
        for (column, values) in self.columns.iter().zip(batch.columns()) {
            let shown = ArrayFormatter::try_new(values.as_ref(), &options)?;
            columns.push(Values { column, values: column.kind.comparable(values)?, shown });
        }
        let mut text = String::new();
        for row in 0..batch.num_rows() {
            self.rows += 1;
            let _ = write!(text, "<row r=\"{}\">", self.rows);
            for (at, values) in columns.iter().enumerate() {
                values.write(row, &cell_name(at, self.rows), &mut text)?;
            }
            text.push_str("</row>");
        }
        self.archive.write(text.as_bytes())?;
        self.archive.take(out);
        Ok(())
    }

    /// Appends the end of the file.
    ///
    /// # Errors
    /// `invalid-job` (code `export-files`) for a sheet that is too large.
    pub(in crate::export) fn finish(self, out: &mut Vec<u8>) -> Result<()> {
        let Self { columns, mut archive, rows } = self;
        let last = cell_name(columns.len().saturating_sub(1), rows);
        archive.write(format!("</sheetData><autoFilter ref=\"A1:{last}\"/></worksheet>").as_bytes())?;
        let letters = last.trim_end_matches(|sign: char| sign.is_ascii_digit());
        for (name, text) in [
            ("xl/workbook.xml", parts::workbook(&format!("$A$1:${letters}${rows}"))),
            ("xl/styles.xml", parts::styles()),
            (
                "xl/_rels/workbook.xml.rels",
                parts::relations(&[("worksheet", "worksheets/sheet1.xml"), ("styles", "styles.xml")]),
            ),
            ("_rels/.rels", parts::relations(&[("officeDocument", "xl/workbook.xml")])),
            ("[Content_Types].xml", parts::content_types()),
        ] {
            archive.start_part(name)?;
            archive.write(text.as_bytes())?;
        }
        archive.finish(out)
    }
}

fn too_many(what: &str, most: usize) -> EngineError {
    let message = format!(
        "a sheet of Excel has at most {}: export fewer, add 'partition_by' for several files, or choose another format",
        counted(most, what)
    );
    EngineError::invalid("export-files", message)
}

impl Column {
    fn new(field: &Field) -> Self {
        let (kind, style) = match field.data_type() {
            kind if kind.is_integer() => (Kind::Exact, PLAIN),
            kind if kind.is_floating() => (Kind::Floating, PLAIN),
            DataType::Decimal32(_, scale)
            | DataType::Decimal64(_, scale)
            | DataType::Decimal128(_, scale)
            | DataType::Decimal256(_, scale) => {
                (Kind::Exact, DECIMALS + usize::try_from(*scale).unwrap_or(0).min(MOST_DIGITS))
            }
            DataType::Boolean => (Kind::Boolean, PLAIN),
            DataType::Date32 | DataType::Date64 => (Kind::Date, DATE),
            DataType::Timestamp(..) => (Kind::Moment, MOMENT),
            _ => (Kind::Text, PLAIN),
        };
        Self { name: field.name().clone(), kind, style }
    }

    /// In digits, with room for the button of the filter.
    fn width(&self) -> usize {
        let least = if self.kind == Kind::Moment { 20 } else { 12 };
        self.name.chars().count().saturating_add(4).clamp(least, 60)
    }
}

impl Kind {
    /// Dates and times as numbers.
    fn comparable(self, values: &ArrayRef) -> Result<ArrayRef> {
        match self {
            Self::Date => Ok(cast(values, &DataType::Date32)?),
            Self::Moment => Ok(cast(values, &DataType::Timestamp(TimeUnit::Microsecond, None))?),
            Self::Exact | Self::Floating | Self::Boolean | Self::Text => Ok(values.clone()),
        }
    }
}

impl Values<'_> {
    /// Writes the cell of this row; none for NULL.
    fn write(&self, row: usize, place: &str, text: &mut String) -> Result<()> {
        if self.values.is_null(row) {
            return Ok(());
        }
        let Column { name, kind, style } = self.column;
        let shown = self.shown.value(row).try_to_string()?;
        let Some(number) = self.number(row, &shown) else {
            if shown.len() > LONGEST_TEXT && shown.encode_utf16().count() > LONGEST_TEXT {
                let message = format!(
                    "column '{name}' has a text of {}, and a cell of Excel takes {}: shorten it in the query of the export, or \
                     choose another format",
                    counted(shown.encode_utf16().count(), "character"),
                    counted(LONGEST_TEXT, "character")
                );
                return Err(EngineError::new(ErrorClass::DataQuality, "export-value", message));
            }
            write_text(&shown, place, PLAIN, text);
            return Ok(());
        };
        let boolean = if *kind == Kind::Boolean { " t=\"b\"" } else { "" };
        let _ = write!(text, "<c r=\"{place}\" s=\"{style}\"{boolean}><v>{number}</v></c>");
        Ok(())
    }

    /// The value as Excel counts it; `None` when it has no such number, and the cell gets the text.
    fn number(&self, row: usize, shown: &str) -> Option<String> {
        match self.column.kind {
            Kind::Exact => (significant_digits(shown) <= MOST_DIGITS).then(|| shown.to_owned()),
            // Excel has no NaN and no infinity, and makes 0 of a subnormal number.
            Kind::Floating => {
                shown.parse::<f64>().is_ok_and(|value| value.is_normal() || value == 0.0).then(|| shown.to_owned())
            }
            Kind::Boolean => Some(u8::from(self.values.as_boolean().value(row)).to_string()),
            Kind::Date => {
                let day = i64::from(self.values.as_primitive::<Date32Type>().value(row));
                DAYS.contains(&day).then(|| (day + EPOCH).to_string())
            }
            Kind::Moment => {
                let micros = self.values.as_primitive::<TimestampMicrosecondType>().value(row);
                // Excel rounds to seconds, which takes the end of 9999 out of its range.
                let rounded = micros.saturating_add(500_000);
                let is_known = [micros, rounded].iter().all(|micros| DAYS.contains(&micros.div_euclid(DAY_MICROS)));
                is_known.then(|| (micros as f64 / DAY_MICROS as f64 + EPOCH as f64).to_string())
            }
            Kind::Text => None,
        }
    }
}

/// Digits of a number without the zeros at its start, and without those at the end of its fraction.
fn significant_digits(number: &str) -> usize {
    let number = if number.contains('.') { number.trim_end_matches('0') } else { number };
    number.bytes().filter(u8::is_ascii_digit).skip_while(|digit| *digit == b'0').count()
}

fn write_text(value: &str, place: &str, style: usize, text: &mut String) {
    let _ = write!(text, "<c r=\"{place}\" s=\"{style}\" t=\"inlineStr\"><is><t xml:space=\"preserve\">");
    escape(value, text);
    text.push_str("</t></is></c>");
}

/// XML has no control characters. Excel writes them, and what looks like that, as `_x000D_`.
fn escape(value: &str, text: &mut String) {
    for (at, sign) in value.char_indices() {
        match sign {
            '&' => text.push_str("&amp;"),
            '<' => text.push_str("&lt;"),
            '>' => text.push_str("&gt;"),
            '"' => text.push_str("&quot;"),
            '\t' | '\n' => text.push(sign),
            '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => {
                let _ = write!(text, "_x{:04X}_", u32::from(sign));
            }
            '_' if is_escaped(value.get(at..).unwrap_or_default()) => text.push_str("_x005F_"),
            _ => text.push(sign),
        }
    }
}

fn is_escaped(text: &str) -> bool {
    let code = text.strip_prefix("_x").and_then(|rest| rest.get(..5)).and_then(|code| code.strip_suffix('_'));
    code.is_some_and(|code| code.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// The sheet up to its first row, which stays in view.
fn beginning(columns: &[Column]) -> String {
    let mut text = format!(
        "{DECLARATION}<worksheet xmlns=\"{MAIN}\"><sheetViews><sheetView workbookViewId=\"0\">\
         <pane ySplit=\"1\" topLeftCell=\"A2\" activePane=\"bottomLeft\" state=\"frozen\"/></sheetView></sheetViews><cols>"
    );
    for (at, column) in columns.iter().enumerate() {
        let (number, width) = (at + 1, column.width());
        let _ = write!(text, "<col min=\"{number}\" max=\"{number}\" width=\"{width}\" customWidth=\"1\"/>");
    }
    text.push_str("</cols><sheetData><row r=\"1\">");
    for (at, column) in columns.iter().enumerate() {
        write_text(&column.name, &cell_name(at, 1), NAMES, &mut text);
    }
    text.push_str("</row>");
    text
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Decimal128Array, StringArray};

    use super::*;

    fn batch(word: &str) -> RecordBatch {
        RecordBatch::try_from_iter([("word", Arc::new(StringArray::from(vec![word])) as ArrayRef)]).unwrap()
    }

    #[test]
    fn what_a_sheet_cannot_have_is_refused_and_never_cut() {
        let long = batch(&"ä".repeat(LONGEST_TEXT + 1));
        let mut workbook = Workbook::new(&long.schema()).unwrap();
        let error = workbook.write(&long, &mut Vec::new()).unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "export-value"), "{error}");
        assert!(error.to_string().contains("'word' has a text of 32,768 characters"), "{error}");
        let fits = batch(&"ä".repeat(LONGEST_TEXT));
        let mut workbook = Workbook { rows: MOST_ROWS - 1, ..Workbook::new(&fits.schema()).unwrap() };
        workbook.write(&fits, &mut Vec::new()).unwrap();
        let error = workbook.write(&fits, &mut Vec::new()).unwrap_err();
        assert!(error.code() == "export-files" && error.to_string().contains("1,048,575 rows"), "{error}");
    }

    #[test]
    fn decimals_with_more_digits_than_excel_keeps_are_texts() {
        let numbers = [1_500_000_000_000_000_000, 123_456_789_012_345, -1_234_567_890_123_456_000, 0];
        let values = Decimal128Array::from(numbers.to_vec()).with_precision_and_scale(38, 18).unwrap();
        let column = Column::new(&Field::new("amount", values.data_type().clone(), false));
        let options = FormatOptions::default();
        let shown = ArrayFormatter::try_new(&values, &options).unwrap();
        let cells = Values { column: &column, values: Arc::new(values.clone()), shown };
        let is_number = |row| cells.number(row, &cells.shown.value(row).to_string()).is_some();
        assert_eq!([0, 1, 2, 3].map(is_number), [true, true, false, true]);
    }

    #[test]
    fn texts_keep_signs_that_xml_or_excel_would_take_for_something_else() {
        let mut text = String::new();
        escape("a<b>&\r\n_x000D_ _x1 =1+1", &mut text);
        assert_eq!(text, "a&lt;b&gt;&amp;_x000D_\n_x005F_x000D_ _x1 =1+1");
    }
}
