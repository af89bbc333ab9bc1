//! Column names and types of CSV files from their text, by rules like Spark's, and how declared columns are written. Pure.
//!
//! The types of a file that has commas, or whose author has said how it is written, come from values as they stand: they
//! are the columns of tables that exist. Only where the delimiter had to be found out are other spellings of numbers and
//! dates, too. Of everything else a note says which key reads it.

mod hints;

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::{DataType, Field, Schema};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{CsvOptions, TimePattern};

pub(super) use self::hints::hint;
use self::hints::{two_numbers, two_times};
use super::decode::CsvCells;
use super::evidence::{self, Evidence};
use super::lossy::Losses;
use super::spelling::Written;
use super::tokenize::{Limits, Records, tokenize_joining};
use super::{CsvFormat, header, preamble};
use crate::columns::Cells;
use crate::infer::{Sample, nothing_to_infer};
use crate::kind::Kind;
use crate::text::{self, Place};

/// What other programs write for NULL.
const NULLS: [&str; 9] = ["NULL", "null", "\\N", "NA", "N/A", "n/a", "#N/A", "NaN", "nan"];

/// What the text of a source's files says about its columns.
#[derive(Debug, Default)]
pub(super) struct Learned {
    /// Names and types.
    pub columns: Vec<Field>,
    /// How values are written, by column in lower case.
    pub written: BTreeMap<String, Written>,
    /// Columns whose numbers have shown a decimal point, in lower case.
    pub with_point: Vec<String>,
    /// Columns without a value that a double would change, in lower case.
    pub exact: BTreeSet<String>,
    /// What the author should know.
    pub notes: Vec<String>,
}

/// A column of the samples.
#[derive(Debug, Default)]
struct Column {
    name: String,
    /// The header has no name for it.
    is_unnamed: bool,
    evidence: Evidence,
    losses: Losses,
    /// Values, and how many of them are of the declared patterns of times and dates.
    values: u32,
    timestamps: u32,
    dates: u32,
    /// A value that means NULL elsewhere.
    null: Option<String>,
}

/// The columns of all samples by name, in the order in which they first appear; a column whose values agree on no
/// type is text, and one without values has the type of NULL.
///
/// # Errors
/// `invalid-job` for a header with a name twice, or samples without any record; `data-quality` for bytes that are not
/// UTF-8.
pub(super) fn infer(samples: &[Sample], format: &CsvFormat, is_found: bool) -> Result<Learned> {
    let options = &format.options;
    // One that is none was refused with the job.
    let pattern = |text: &Option<String>| text.as_deref().and_then(|text| TimePattern::new(text).ok());
    let (date, timestamp) = (pattern(&options.date_format), pattern(&options.timestamp_format));
    let mut columns: Vec<Column> = Vec::new();
    let mut known: BTreeMap<String, usize> = BTreeMap::new();
    for sample in samples {
        let Some((header, data_start)) = columns_of(sample, format, &columns)? else { continue };
        let mut places = Vec::with_capacity(header.len());
        for (name, is_unnamed) in header {
            let at = *known.entry(name.to_lowercase()).or_insert(columns.len());
            if at == columns.len() {
                columns.push(Column { name, is_unnamed, ..Column::default() });
            }
            places.push(at);
        }
        each_value(sample, format, places.len(), data_start, |field, value| {
            // Some programs put blanks around numbers, and quotes around nothing.
            let value = if is_found { value.trim() } else { value };
            if let Some(column) = places.get(field).and_then(|at| columns.get_mut(*at)).filter(|_| !value.is_empty()) {
                column.add(value, date.as_ref(), timestamp.as_ref());
            }
        })?;
    }
    if columns.is_empty() && (format.earlier.columns.is_empty() || !options.header) {
        return Err(nothing_to_infer("no header and no record"));
    }
    // A spreadsheet's empty columns at the right.
    if columns.iter().any(|column| !column.is_unnamed) {
        columns.retain(|column| !(column.is_unnamed && column.values == 0));
    }
    let sign = common_sign(columns.iter().map(|column| &column.evidence));
    let mut learned = Learned::default();
    for column in &mut columns {
        column.evidence.prefer(format.earlier.csv.pattern(&column.name));
        let sign = format.earlier.csv.decimal(&column.name, sign);
        let (kind, written) = match column.lossless(format.earlier.data_type(&column.name), &mut learned.notes) {
            Some(kind) => (kind, None),
            None => column.resolve(options, sign, is_found, &mut learned.notes),
        };
        if kind == Kind::Double && written.is_none() {
            learned.with_point.push(column.name.to_lowercase());
        }
        if kind != Kind::Text && column.losses.is_exact() {
            learned.exact.insert(column.name.to_lowercase());
        }
        learned.notes.extend(column.loss(kind));
        learned.written.extend(written.map(|written| (column.name.to_lowercase(), written)));
        let data_type = if column.values == 0 { DataType::Null } else { kind.data_type() };
        learned.columns.push(Field::new(&column.name, data_type, true));
    }
    Ok(learned)
}

/// How the declared columns of numbers, dates and times are written. `are_all_files`: the samples are of all of them.
/// `is_found`: the delimiter was found out.
///
/// # Errors
/// `invalid-job` (code `csv-options`) where no value of a column can be read because each has two readings;
/// `data-quality` for bytes that are not UTF-8.
pub(super) fn learn(
    samples: &[Sample],
    format: &CsvFormat,
    table: &Schema,
    are_all_files: bool,
    is_found: bool,
) -> Result<Learned> {
    let is_time = |field: &Field| matches!(field.data_type(), DataType::Date32 | DataType::Timestamp(..));
    let columns: Vec<_> = table.fields().iter().cloned().collect();
    let mut seen: Vec<Evidence> = vec![Evidence::default(); columns.len()];
    let mut present = vec![false; columns.len()];
    for sample in samples {
        let Some(head) = header::read(&sample.bytes, format, &columns, sample.is_whole) else { continue };
        let Some(layout) = head.layout(&columns, format, &sample.name)? else { continue };
        let mut places: Vec<Option<usize>> = vec![None; layout.width];
        for (column, field) in layout.fields.iter().enumerate() {
            if let (Some(present), Some(field)) = (present.get_mut(column), field) {
                *present = true;
                if let Some(place) = places.get_mut(*field) {
                    *place = Some(column);
                }
            }
        }
        each_value(sample, format, layout.width, head.data_start, |field, value| {
            let Some(at) = places.get(field).copied().flatten() else { return };
            let (Some(column), Some(evidence)) = (columns.get(at), seen.get_mut(at)) else { return };
            if column.data_type().is_numeric() {
                evidence.add_number(value);
            } else if is_time(column) {
                evidence.add_time(value);
            }
        })?;
    }
    let mut lacking = columns.iter().zip(&present).filter(|(_, present)| !**present).map(|(column, _)| column);
    if let Some(missing) = lacking.find(|column| format.earlier.data_type(column.name()).is_none())
        && are_all_files
        && present.contains(&true)
    {
        let message = format!("declared column '{}' is in none of the files' headers", missing.name());
        return Err(EngineError::invalid("csv-header", message));
    }
    let sign = common_sign(seen.iter());
    let mut learned = Learned::default();
    for (column, evidence) in columns.iter().zip(&mut seen) {
        evidence.prefer(format.earlier.csv.pattern(column.name()));
        let sign = format.earlier.csv.decimal(column.name(), sign);
        if evidence.decimal() == Some('.') {
            learned.with_point.push(column.name().to_lowercase());
        }
        let written = if column.data_type().is_numeric() {
            declared_number(column, evidence, &format.options, sign, is_found)?
        } else if is_time(column) {
            declared_time(column, evidence, &format.options)?
        } else {
            None
        };
        learned.written.extend(written.map(|written| (column.name().to_lowercase(), written)));
    }
    learned.columns = columns.iter().map(|column| column.as_ref().clone()).collect();
    Ok(learned)
}

fn declared_number(
    column: &Field,
    evidence: &Evidence,
    options: &CsvOptions,
    sign: Option<char>,
    is_found: bool,
) -> Result<Option<Written>> {
    if let Some(decimal) = options.decimal_sign() {
        return Ok(Some(Written::Number { decimal, thousands: options.thousands }));
    }
    let readings = evidence.readings;
    let Some(text) = evidence.number.as_deref() else { return Ok(None) };
    match readings.sign(sign) {
        Some('.') if readings.is_plain() => Ok(None),
        Some(decimal) => Ok(Some(Written::Number { decimal, thousands: None })),
        None if readings.with(',') && (is_found || !readings.is_plain()) => {
            let (name, declared) = (column.name(), sql_type(column.data_type()));
            let message = format!("column '{name}' is declared as {declared}, and {}", two_numbers(text));
            Err(EngineError::invalid("csv-options", message))
        }
        None => Ok(None),
    }
}

fn declared_time(column: &Field, evidence: &Evidence, options: &CsvOptions) -> Result<Option<Written>> {
    let is_date = *column.data_type() == DataType::Date32;
    let declared = if is_date { &options.date_format } else { &options.timestamp_format };
    let patterns = evidence.patterns(!is_date);
    if let Some(declared) = declared {
        // One column may be written so and another one in ISO form.
        let is_iso = evidence.has_iso_time() && patterns.is_empty();
        return Ok((!is_iso).then(|| Written::Time(declared.clone())));
    }
    match patterns.as_slice() {
        [(pattern, _)] if is_sure(pattern) => Ok(Some(Written::Time((*pattern).to_owned()))),
        [] => Ok(None),
        readings if !evidence.has_iso_time() => {
            let time = evidence.time.as_deref().unwrap_or_default();
            let message = format!(
                "column '{}' is declared as {}, and {}",
                column.name(),
                sql_type(column.data_type()),
                two_times(time, readings, if is_date { "date_format" } else { "timestamp_format" })
            );
            Err(EngineError::invalid("csv-options", message))
        }
        _ => Ok(None),
    }
}

/// A year of two digits beside a month in digits may be a day, too.
fn is_sure(pattern: &str) -> bool {
    pattern.contains("yyyy") || pattern.contains("MMM")
}

/// The decimal sign of all columns that have only one reading, where they agree.
fn common_sign<'a>(columns: impl Iterator<Item = &'a Evidence>) -> Option<char> {
    let mut signs = columns.filter_map(Evidence::decimal);
    let first = signs.next()?;
    signs.all(|sign| sign == first).then_some(first)
}

impl Column {
    /// Takes in a value, of which `date` and `timestamp` are the declared patterns.
    fn add(&mut self, value: &str, date: Option<&TimePattern>, timestamp: Option<&TimePattern>) {
        self.values += 1;
        self.dates += u32::from(date.is_some_and(|pattern| evidence::fits(pattern, value)));
        self.timestamps += u32::from(timestamp.is_some_and(|pattern| evidence::fits(pattern, value)));
        if self.null.is_none() && NULLS.contains(&value) {
            self.null = Some(value.to_owned());
        }
        self.evidence.add(value);
        if self.evidence.kind == Kind::Timestamp {
            self.losses.add_timestamp(value);
        } else if self.evidence.is_numeric() {
            self.losses.add_number(value);
        }
    }

    /// The type of plain numbers, where the usual one would lose a part of them or needlessly differ from the `earlier` one.
    fn lossless(&self, earlier: Option<&DataType>, notes: &mut Vec<String>) -> Option<Kind> {
        let losses = &self.losses;
        let why = match (self.evidence.kind, earlier) {
            (Kind::Double, Some(DataType::Int64)) if !losses.has_fraction => return Some(Kind::Integer),
            (Kind::Integer | Kind::Double, Some(DataType::Utf8View)) => return Some(Kind::Text),
            (Kind::Integer, Some(DataType::Float64)) => {
                format!("earlier files made it a double, which would round {}", losses.long.as_deref()?)
            }
            (Kind::Double, _) if !losses.has_point && earlier != Some(&DataType::Float64) => {
                format!(
                    "{} looks like a code; if it is a number, declare the column as double",
                    losses.code.as_deref()?
                )
            }
            _ => return None,
        };
        notes.push(self.stays_text(&why));
        Some(Kind::Text)
    }

    /// The column's type and how its values are written. `sign`: the decimal sign of the other columns.
    fn resolve(
        &self,
        options: &CsvOptions,
        sign: Option<char>,
        is_found: bool,
        notes: &mut Vec<String>,
    ) -> (Kind, Option<Written>) {
        let time = |pattern: &Option<String>| pattern.clone().map(Written::Time);
        if self.values > 0 && self.dates == self.values {
            return (Kind::Date, time(&options.date_format));
        }
        if self.values > 0 && self.timestamps == self.values {
            return (Kind::Timestamp, time(&options.timestamp_format));
        }
        let evidence = &self.evidence;
        if evidence.is_numeric()
            && evidence.kind != Kind::Integer
            && let Some(decimal) = options.decimal_sign()
        {
            if !evidence.readings.with(decimal) {
                return (Kind::Text, None);
            }
            return (self.number_kind(decimal), Some(Written::Number { decimal, thousands: options.thousands }));
        }
        let is_plain = evidence.kind == Kind::Double && !(is_found && evidence.readings.with(','));
        match evidence.kind {
            Kind::Double | Kind::Text if evidence.is_numeric() && !is_plain => match evidence.readings.sign(sign) {
                Some(decimal) if is_found => self.number(decimal),
                reading => {
                    notes.extend(self.unread_number(reading));
                    (Kind::Text, None)
                }
            },
            Kind::Text if evidence.is_foreign_time() => {
                let readings = evidence.patterns(true);
                match readings.as_slice() {
                    [(pattern, _)] if is_sure(pattern) && is_found => {
                        let kind = if pattern.contains(':') { Kind::Timestamp } else { Kind::Date };
                        return (kind, Some(Written::Time((*pattern).to_owned())));
                    }
                    readings => notes.extend(self.unread_time(readings)),
                }
                (Kind::Text, None)
            }
            kind => {
                notes.extend(self.oddity());
                (kind, None)
            }
        }
    }

    fn number(&self, decimal: char) -> (Kind, Option<Written>) {
        // What can be read as it stands takes the straight way.
        let is_plain = decimal == '.' && self.evidence.readings.is_plain();
        (self.number_kind(decimal), (!is_plain).then_some(Written::Number { decimal, thousands: None }))
    }

    fn number_kind(&self, decimal: char) -> Kind {
        if self.evidence.readings.whole_with(decimal) { Kind::Integer } else { Kind::Double }
    }
}

/// The sample's column names (and whether the file has none for it) and where its data begins; `None` when it is empty.
#[expect(clippy::type_complexity, reason = "one caller takes it apart at once")]
fn columns_of(sample: &Sample, format: &CsvFormat, known: &[Column]) -> Result<Option<(Vec<(String, bool)>, usize)>> {
    let Some(head) = header::read(&sample.bytes, format, &[], sample.is_whole) else {
        return Err(EngineError::invalid(
            ErrorCode::SourceSchema,
            format!("the header of '{}' does not end within {} bytes", sample.name, sample.bytes.len()),
        ));
    };
    if format.options.header {
        let names = if format.renames {
            header::distinct_names(&head.names)
        } else {
            header::column_names(&head.names, &sample.name)?
        };
        let is_unnamed = head.names.iter().map(|name| name.trim().is_empty());
        let columns: Vec<(String, bool)> = names.into_iter().zip(is_unnamed).collect();
        return Ok((!columns.is_empty()).then_some((columns, head.data_start)));
    }
    if !known.is_empty() {
        // Without names only the position says which column it is: the first file decides how many there are.
        return Ok(Some((known.iter().map(|column| (column.name.clone(), false)).collect(), head.data_start)));
    }
    let rest = sample.bytes.get(head.data_start..).unwrap_or_default();
    let width = preamble::usual_width(rest, &format.dialect, sample.is_whole, None);
    Ok(width.map(|width| ((0..width).map(|at| (format!("_c{at}"), false)).collect(), head.data_start)))
}

/// Gives every value that is not NULL to `take`, with its field, record by record.
fn each_value(
    sample: &Sample,
    format: &CsvFormat,
    width: usize,
    data_start: usize,
    mut take: impl FnMut(usize, &str),
) -> Result<()> {
    let mut bytes = sample.bytes.get(data_start..).unwrap_or_default();
    let is_last = sample.is_whole || !format.dialect.multiline;
    if is_last && !sample.is_whole {
        // The sample ends with its last whole line. Otherwise a stray quote would hide all lines below it.
        bytes = bytes.get(..memchr::memrchr(b'\n', bytes).unwrap_or(0)).unwrap_or_default();
    }
    let limits = Limits { records: usize::MAX, owned_until: usize::MAX, is_last };
    let mut records = Records::default();
    tokenize_joining(bytes, &format.dialect, &(width..=width), limits, &mut records);
    let head = sample.bytes.get(..data_start).unwrap_or_default();
    let lines_before = memchr::memchr_iter(b'\n', head).count() as u64;
    let place = Place { file: &sample.name, piece_start: 0, offset: data_start as u64, lines_before };
    let text = text::utf8(bytes.get(..records.consumed).unwrap_or_default(), &place)?;
    let (dialect, null_value) = (&format.dialect, format.options.null_value.as_deref());
    let mut scratch = String::new();
    for record in 0..records.len() {
        for field in 0..width {
            let cells = CsvCells { text, records: &records, field, dialect, null_value };
            if let Some(value) = cells.get(record, &mut scratch) {
                take(field, value);
            }
        }
    }
    Ok(())
}
