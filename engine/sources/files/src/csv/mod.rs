//! CSV: its dialects, tokenizer, headers, decoding of pieces; what is found out about files of which nobody has said how
//! they are written. Edge (reads).
//!
//! The driver settles once for all tasks what the source leaves open ([`columns`]). Only where files of one source may
//! differ, each task looks by itself: encoding, titles, header.

mod boundary;
pub(super) mod decode;
pub(super) mod dialect;
pub(super) mod evidence;
mod footer;
pub(super) mod header;
mod headless;
pub(super) mod infer;
pub(super) mod lossy;
mod memory;
mod preamble;
mod scanner;
mod shape;
mod sniff;
mod spelling;
pub(super) mod tokenize;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use datafusion::common::runtime::SpawnedTask;
use encoding_rs::Encoding;
use futures::stream::{self, BoxStream, StreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_job::{Column, ColumnType, CsvOptions, FilesSource};
use serde::{Deserialize, Serialize};

use self::boundary::Boundaries;
use self::decode::CsvDecoder;
use self::dialect::Dialect;
use self::header::{Head, Layout};
use self::headless::FirstHeader;
use self::infer::Learned;
pub use self::memory::{CsvSpellings, SourceMemory};
use self::spelling::{Spelling, Written};
use super::encoding::{self, HEAD_BYTES};
use super::exec::ScanSpec;
use super::infer::{Sample, heads, texts};
use super::input::{self, Input, OpenFile};
use super::lines;
use super::listing::{Listing, list};
use super::text::{self, Place, TextPlan, shown};

/// How the files of a source are read.
#[derive(Debug, Clone)]
pub(super) struct CsvFormat {
    /// Characters with a meaning.
    pub dialect: Dialect,
    /// What the job says, or was found out in its place.
    pub options: CsvOptions,
    found: Found,
    /// The columns were declared, not inferred.
    pub is_declared: bool,
    /// A name that the header has twice gets a number, and is not refused.
    renames: bool,
    /// What earlier files of the source have shown. For the driver only.
    earlier: SourceMemory,
}

/// What the driver found out about a source's files and job.toml has no key for. Travels in plans.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Found {
    /// Blanks beside delimiters mean nothing.
    #[serde(default)]
    trims: bool,
    /// Records without any value are left out.
    #[serde(default)]
    skips_empty: bool,
    /// How the values of columns are written that are not written plainly, by name in lower case.
    #[serde(default)]
    columns: BTreeMap<String, Written>,
    /// The columns were inferred from a part of the text: the rest may have other values.
    #[serde(default)]
    pub is_sampled: bool,
    /// Columns of doubles whose sample had nothing that a double would change, in lower case.
    #[serde(default)]
    exact: BTreeSet<String>,
    /// The column of numbers or dates in which a word marks a record as a total, which is left out.
    #[serde(default)]
    totals: Option<String>,
    /// The header of the first file, when the driver has not seen those of all files.
    #[serde(default)]
    first_header: Option<FirstHeader>,
}

impl CsvFormat {
    /// The format of a source's options and of what was found out.
    ///
    /// # Errors
    /// `invalid-job` for a character that is not ASCII, or one with two meanings.
    pub(super) fn new(options: &CsvOptions, found: &Found, is_declared: bool) -> Result<Self> {
        Ok(Self {
            dialect: Dialect { trims: found.trims, skips_empty: found.skips_empty, ..Dialect::new(options)? },
            options: options.clone(),
            found: found.clone(),
            is_declared,
            renames: false,
            earlier: SourceMemory::default(),
        })
    }

    /// How the values of a column are written, when not plainly.
    ///
    /// # Errors
    /// `invalid-job` for a pattern of dates that is none.
    fn spelling(&self, column: &Field) -> Result<Option<Spelling>> {
        let written = self.found.columns.get(&column.name().to_lowercase());
        written.map_or(Ok(None), |written| Spelling::new(written, column.data_type()))
    }

    /// The format of these options alone.
    #[cfg(test)]
    pub(super) fn of(options: &CsvOptions) -> Result<Self> {
        Self::new(options, &Found::default(), false)
    }
}

/// The columns of a listing's files: the declared ones, or what their text says. What the source leaves open about the
/// files is settled in `spec`, once for all tasks.
///
/// # Errors
/// `invalid-job` for options that cannot be, a header with a name twice, or declared columns whose values have two
/// readings; `data-quality` for bytes that are not text.
pub(super) async fn columns(listing: &Listing, spec: &mut ScanSpec, declared: Option<Schema>) -> Result<Schema> {
    // Refused before anything is read.
    Dialect::new(&spec.csv)?;
    let encoding = spec.encoding.as_deref().map(encoding::named).transpose()?;
    let samples = if declared.is_some() { heads(listing, encoding).await } else { texts(listing, encoding).await }?;
    let are_all_files = samples.len() == listing.files.iter().filter(|file| file.size > 0).count();
    let (options, earlier) = (spec.csv.clone(), spec.memory.clone());
    let settling = SpawnedTask::spawn_blocking(move || settle(&samples, options, declared, are_all_files, earlier));
    let settled = settling.join().await.map_err(|error| EngineError::internal(error.to_string()))??;
    if !settled.notes.is_empty() {
        tracing::info!(source = spec.source, "files were looked into: {}", settled.notes.join("; "));
    }
    (spec.csv, spec.found, spec.notes) = (settled.options, settled.found, settled.notes);
    spec.memory.csv = settled.spellings;
    Ok(settled.columns)
}

/// The columns of csv files whose header has a name twice, each with a name of its own, as a job can declare them.
///
/// # Errors
/// As [`provider`](super::provider).
pub async fn renamed_columns(stores: &Stores, source: &FilesSource) -> Result<Vec<Column>> {
    let listing = list(stores, &source.path).await?;
    let encoding = source.encoding.as_deref().map(encoding::named).transpose()?;
    let samples = texts(&listing, encoding).await?;
    let options = source.csv.clone();
    let looking = SpawnedTask::spawn_blocking(move || renamed(&samples, options));
    looking.join().await.map_err(|error| EngineError::internal(error.to_string()))?
}

fn renamed(samples: &[Sample], mut options: CsvOptions) -> Result<Vec<Column>> {
    let is_open = options.delimiter.is_none();
    let mut dialect = Dialect::new(&options)?;
    sniff::sniff(samples, &mut options, &mut dialect, None);
    let found = Found { trims: dialect.trims, ..Found::default() };
    let format = CsvFormat { renames: true, ..CsvFormat::new(&options, &found, false)? };
    let is_found = is_open && options.delimiter.is_some_and(|found| found != ',');
    let column = |field: &Field| {
        let data_type = match field.data_type() {
            DataType::Boolean => ColumnType::Boolean,
            DataType::Int64 => ColumnType::BigInt,
            DataType::Float64 => ColumnType::Double,
            DataType::Date32 => ColumnType::Date,
            DataType::Timestamp(..) => ColumnType::Timestamp,
            _ => ColumnType::String,
        };
        Column { name: field.name().clone(), data_type }
    };
    Ok(infer::infer(samples, &format, is_found)?.columns.iter().map(column).collect())
}

struct Settled {
    columns: Schema,
    options: CsvOptions,
    found: Found,
    spellings: CsvSpellings,
    /// What differs from the defaults, in one text, and what the author should know.
    notes: Vec<String>,
}

fn settle(
    samples: &[Sample],
    declared_options: CsvOptions,
    declared: Option<Schema>,
    are_all_files: bool,
    mut earlier: SourceMemory,
) -> Result<Settled> {
    shape::refuse_other_formats(samples, &declared_options)?;
    let mut options = declared_options.clone();
    if options.header && options.delimiter.is_none() && sniff::have_one_column(samples) {
        options.delimiter = earlier.csv.delimiter.filter(|delimiter| *delimiter != ',');
    }
    let mut dialect = Dialect::new(&options)?;
    sniff::sniff(samples, &mut options, &mut dialect, declared.as_ref().map(|table| table.fields().len()));
    earlier.csv.set_delimiter(options.delimiter);
    let is_declared = declared.is_some();
    let is_found = declared_options.delimiter.is_none() && options.delimiter.is_some_and(|found| found != ',');
    let is_sampled = !(is_declared || are_all_files && samples.iter().all(|sample| sample.is_whole));
    let mut found = Found { trims: dialect.trims, is_sampled, ..Found::default() };
    // Files with commas keep their totals, because jobs that exist leave them out by a column of texts.
    let mut cut = None;
    if is_found && !is_declared {
        (cut, found.totals) = footer::without_totals(samples, &CsvFormat::new(&options, &found, false)?)?.unzip();
    }
    let ends_empty = |samples: &[Sample]| sniff::ends_with_empty_records(samples, dialect.delimiter);
    found.skips_empty = !is_declared && (ends_empty(samples) || cut.as_deref().is_some_and(ends_empty));
    let samples = cut.as_deref().unwrap_or(samples);
    let mut spellings = earlier.csv.clone();
    let format = CsvFormat { earlier, ..CsvFormat::new(&options, &found, is_declared)? };
    let Learned { columns, written, with_point, exact, notes } = match declared {
        Some(table) => infer::learn(samples, &format, &table, are_all_files, is_found)?,
        None => infer::infer(samples, &format, is_found)?,
    };
    spellings.learn(&written, with_point);
    (found.columns, found.exact) = (written, exact);
    let known: Vec<FieldRef> = columns.iter().cloned().map(Arc::new).collect();
    let head = |sample: &Sample| header::read(&sample.bytes, &format, &known, sample.is_whole);
    let heads: Vec<(&Sample, Head)> = samples.iter().filter_map(|sample| Some((sample, head(sample)?))).collect();
    if !is_declared && declared_options.delimiter.is_none() {
        sniff::refuse_mixed(&heads, format.dialect.delimiter)?;
    }
    let titles = heads.iter().map(|(_, head)| head.titles).find(|titles| *titles > 0);
    let differences = differences(&declared_options, &options, &found, titles.filter(|_| options.skip_rows.is_none()));
    let doubt =
        heads.first().and_then(|(sample, head)| headless::doubt(&head.names, &known, is_declared, &sample.name));
    // With `skip_rows = 0` the job says that each file begins with its header.
    let first = FirstHeader::of(&heads).filter(|_| declared_options.skip_rows != Some(0));
    let doubt = doubt.or(first.as_ref().map_or(Ok(None), |first| first.note(&heads, &known, is_declared))?);
    found.first_header = first.filter(|_| !are_all_files);
    let empty = is_declared && sniff::ends_with_empty_records(samples, format.dialect.delimiter);
    let empty =
        empty.then(|| "the last records have no values, and are rows of NULL: leave them out in the query".to_owned());
    let rare = shape::rare_delimiter(&heads).filter(|_| declared_options.delimiter.is_none());
    let footers = footer::notes(&heads, &format.dialect);
    let notes = differences.into_iter().chain(rare).chain(doubt).chain(notes).chain(empty).chain(footers).collect();
    Ok(Settled { columns: Schema::new(columns), options, found, spellings, notes })
}

/// What was found out and is not as usual: `delimiter ';', decimal ','`.
fn differences(declared: &CsvOptions, options: &CsvOptions, found: &Found, titles: Option<usize>) -> Option<String> {
    let delimiter = options.delimiter.filter(|delimiter| declared.delimiter.is_none() && *delimiter != ',');
    let escape = options.escape.filter(|_| declared.escape.is_none());
    let parts = [
        delimiter.map(|delimiter| format!("delimiter {delimiter:?}")),
        (declared.quote != options.quote).then(|| format!("quote {:?}", options.quote)),
        escape.map(|escape| format!("escape {escape:?}")),
        (declared.multiline != options.multiline).then(|| "line breaks inside quotes".to_owned()),
        found.trims.then(|| "blanks after delimiters".to_owned()),
        found.skips_empty.then(|| "records without any value left out".to_owned()),
        found.totals.as_ref().map(|column| format!("totals left out, known by their word in column '{column}'")),
        titles.map(|titles| format!("skip_rows {titles}")),
    ];
    let mut spellings: Vec<String> = Vec::new();
    for written in found.columns.values() {
        let spelling = match written {
            Written::Number { decimal, .. } if options.decimal_sign().is_none() => format!("decimal {decimal:?}"),
            Written::Time(pattern)
                if ![&options.date_format, &options.timestamp_format].contains(&&Some(pattern.clone())) =>
            {
                format!("dates {}", shown(pattern))
            }
            _ => continue,
        };
        if !spellings.contains(&spelling) {
            spellings.push(spelling);
        }
    }
    let parts: Vec<String> = parts.into_iter().flatten().chain(spellings).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// The rows of the records that start in `[start, end)` of a file. One that is compressed, or not in UTF-8 with line feeds,
/// is read whole by the task that has its start.
pub(super) async fn read(
    format: Arc<CsvFormat>,
    encoding: Option<&'static Encoding>,
    plan: Arc<TextPlan>,
    file: OpenFile,
    start: u64,
    end: u64,
) -> Result<BoxStream<'static, Result<RecordBatch>>> {
    let (mut input, is_plain) = input::open_text(&file, if start == 0 { end } else { 0 }, encoding).await?;
    if start > 0 && !is_plain {
        return Ok(stream::empty().boxed());
    }
    let (layout, lines) = skip_header(&format, &plan.columns, &file, &mut input).await?;
    let (data_start, end) = (input.offset, if is_plain { end } else { u64::MAX });
    let Some(layout) = layout.filter(|_| start == 0 || data_start < end) else { return Ok(stream::empty().boxed()) };
    let boundaries =
        Boundaries { file: file.clone(), dialect: format.dialect.clone(), widths: layout.widths(), data_start };
    let mut begin = (0, lines);
    if start > 0 {
        input = boundaries.seek(start, end).await?;
        begin = (start.max(data_start), 0);
    }
    let decoder = CsvDecoder::new(format, plan, layout)?;
    let (first, progress) = (input.offset, decoder.progress.clone());
    let verified = async move {
        let progress = *progress.lock();
        boundaries.verify(first, end, progress).await.err().map(Err::<RecordBatch, EngineError>)
    };
    let batches = lines::batches(input, file, begin, end, false, decoder);
    Ok(batches.chain(stream::once(verified).filter_map(std::future::ready)).boxed())
}

/// For each of `columns`, whether the file has it. An empty file lacks none.
///
/// # Errors
/// As [`read`].
pub(super) async fn has_columns(file: &OpenFile, spec: &ScanSpec, columns: &[FieldRef]) -> Result<Vec<bool>> {
    let encoding = spec.encoding.as_deref().map(encoding::named).transpose()?;
    let format = CsvFormat::new(&spec.csv, &spec.found, spec.is_declared)?;
    let (mut input, _) = input::open_text(file, 0, encoding).await?;
    let (layout, _) = skip_header(&format, columns, file, &mut input).await?;
    Ok(layout.unwrap_or_else(|| header::by_position(columns)).fields.iter().map(Option::is_some).collect())
}

/// Reads past what stands before the records. Returns the file's layout (`None` for an empty file) and the line ends that
/// were passed.
async fn skip_header(
    format: &CsvFormat,
    columns: &[FieldRef],
    file: &OpenFile,
    input: &mut Input,
) -> Result<(Option<Layout>, u64)> {
    // Titles are known by what follows them, so the window must hold what it held when the columns were learnt.
    while input.window.len() < HEAD_BYTES && !input.is_last {
        input.grow(file).await?;
    }
    loop {
        let window = input.window.clone();
        if let Some(head) = header::read(&window, format, columns, input.is_last) {
            let bytes = window.get(..head.data_start).unwrap_or_default();
            text::utf8(bytes, &Place { file: &file.name, piece_start: 0, offset: 0, lines_before: 0 })?;
            let layout = head.layout(columns, format, &file.name)?;
            let lines = memchr::memchr_iter(b'\n', bytes).count() as u64;
            input.consume(head.data_start);
            return Ok((layout, lines));
        }
        input.grow(file).await?;
    }
}

#[cfg(test)]
mod tests;
