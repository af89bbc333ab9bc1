//! Looking into files with the engine: which ones a path means, their columns, what their rows hold. Edge.
//!
//! Everything is asked in the words of job.toml, so that it is read as the job will read it.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use arrow::array::{Array, RecordBatch};
use arrow::datatypes::DataType;
use arrow::util::display::array_value_to_string;
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_driver::dry_run;
use lake_engine_files::{self as files, FilesProvider};
use lake_engine_session::session::{local_config, runtime, session};
use lake_engine_stores::{Profiles, RetryLimit, Stores};
use lake_job::{FilesSource, RESCUED, SourceInput};
use lake_job_file::LoadOptions;
use lake_proto::{ErrorClass, ErrorCode, Fault};

use super::looked::{Column, Kind, Looked, Written};
use super::text::{keys, string};
use super::{choose, dates};

/// More rows than these are not looked at.
const MOST_ROWS: u64 = 1_000_000;
/// Different values of a text from which the pattern of its dates is learned.
const MOST_DATES: u64 = 10_000;
const MEMORY_BYTES: usize = 1 << 30;
/// What stands before a sum below the rows, in lower case.
const TOTALS: &str = "'total', 'totals', 'grand total', 'summe', 'gesamt', 'gesamtsumme'";
/// What Excel and older programs of Western Windows write. Every byte has a meaning in it, so it is taken only for text
/// that is no UTF-8.
const WESTERN: &str = "windows-1252";

/// Files as a source of a job names them.
#[derive(Debug, Clone, Copy)]
pub(super) struct Files<'a> {
    format: &'static str,
    path: &'a str,
    written: Written,
}

/// The files that a path means, as absolute paths or URLs.
pub(super) async fn listed(path: &str) -> Result<Vec<String>, Fault> {
    // Listing does not depend on the format.
    let spec = Files::new("csv", path).spec()?;
    let urls = files::urls(&stores(), &spec.path).await?;
    Ok(urls.into_iter().map(|url| url.strip_prefix("file://").map(str::to_owned).unwrap_or(url)).collect())
}

/// Names of the columns, and the delimiter of csv files.
pub(super) async fn columns(files: Files<'_>) -> Result<(Vec<String>, Option<char>), Fault> {
    let (found, _) = Box::pin(open(files)).await?;
    let names = found.column_names().filter(|name| *name != RESCUED);
    Ok((names.map(str::to_owned).collect(), found.delimiter()))
}

/// What the rows hold, and what a job has to say so that they are read right.
pub(super) async fn look(files: Files<'_>) -> Result<Looked, Fault> {
    let looked = Box::pin(read(files)).await?;
    // In files with other delimiters the engine reads numbers and dates in any form, and where it leaves text it has a note.
    if looked.delimiter != Some(',') || looked.notes.is_empty() {
        return Ok(looked);
    }
    let pattern = |has_time: bool| {
        let mut patterns = looked.columns.iter().filter_map(|column| column.pattern);
        patterns.find(|pattern| pattern.contains(':') == has_time)
    };
    let written = Written { date_format: pattern(false), timestamp_format: pattern(true), ..looked.written };
    let written = Written { decimal: Box::pin(decimal(Files { written, ..files })).await, ..written };
    if written == looked.written {
        return Ok(looked);
    }
    Ok(Box::pin(read(Files { written, ..files })).await.unwrap_or(looked))
}

/// Plans the job that the text would be at this place, so that nothing is written that does not run. Gives the number of its
/// tables.
pub(super) async fn check(path: &Path, text: &str) -> Result<usize, Fault> {
    let pipeline = parsed(&path.display().to_string(), text)?;
    let tables = pipeline.tables.len();
    Box::pin(dry_run(pipeline)).await.map(|_| tables)
}

impl<'a> Files<'a> {
    /// `path` is absolute, or a URL.
    pub(super) fn new(format: &'static str, path: &'a str) -> Self {
        Self { format, path, written: Written::default() }
    }

    /// The same files as text of Western Windows, where that may mend the fault.
    fn in_western(self, fault: &Fault) -> Option<Self> {
        let may_help = self.format == "csv" && self.written.encoding.is_none() && fault.kind() == ErrorCode::BadFile;
        may_help.then_some(Self { written: Written { encoding: Some(WESTERN), ..self.written }, ..self })
    }

    /// The same files with declared columns, where the fault may be a header that has a name twice.
    fn with_own_names(self, fault: &Fault) -> Option<Self> {
        let may_help = self.format == "csv" && !self.written.renames && fault.kind() == ErrorCode::SourceSchema;
        may_help.then_some(Self { written: Written { renames: true, ..self.written }, ..self })
    }

    /// The source as a job has it.
    fn spec(self) -> Result<FilesSource, Fault> {
        let text = format!(
            "[job]\nname = \"init\"\n[warehouse]\nroot = \"/\"\n[[source]]\nname = \"files\"\nformat = {}\npath = {}\n{}\
             [[table]]\nname = \"files_table\"\nfrom = \"files\"\nmode = \"overwrite\"\n",
            string(self.format),
            string(self.path),
            keys(self.written)
        );
        let pipeline = parsed("/job.toml", &text)?;
        let source = pipeline.sources.into_iter().find_map(|source| match source.input {
            SourceInput::Files(files) => Some(files),
            _ => None,
        });
        source.ok_or_else(|| Fault::new(ErrorClass::Internal, "internal", "a source of files is none"))
    }
}

fn parsed(path: &str, text: &str) -> Result<lake_job::Pipeline, Fault> {
    let options = LoadOptions::new(chrono::Utc::now().date_naive(), "/");
    lake_job_file::parse(path, text, &options, &|_| Err("no SQL file is named".to_owned())).map_err(Fault::from)
}

fn stores() -> Arc<Stores> {
    Arc::new(Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short))
}

async fn provider(files: Files<'_>) -> Result<FilesProvider, Fault> {
    let mut spec = files.spec()?;
    if files.written.renames {
        let columns = Box::pin(files::renamed_columns(&stores(), &spec)).await?;
        spec.schema = Some(columns);
    }
    Box::pin(files::provider(stores(), "files", &spec)).await.map_err(|error| {
        let fault = Fault::from(error);
        // The source's name is ours.
        let message = fault.message.trim_start_matches("source 'files': ").to_owned();
        Fault { message, ..fault }
    })
}

/// The files with the encoding in which they can be read.
async fn open(files: Files<'_>) -> Result<(FilesProvider, Files<'_>), Fault> {
    let fault = match named(files).await {
        Ok(found) => return Ok(found),
        Err(fault) => fault,
    };
    let Some(western) = files.in_western(&fault) else { return Err(fault) };
    match named(western).await {
        // What is no text at all has such names.
        Ok(found) if !found.0.column_names().any(|name| name.contains(char::is_control)) => Ok(found),
        _ => Err(fault),
    }
}

/// The files as they are, or with other names where their header has one twice.
async fn named(files: Files<'_>) -> Result<(FilesProvider, Files<'_>), Fault> {
    let fault = match provider(files).await {
        Ok(found) => return Ok((found, files)),
        Err(fault) => fault,
    };
    let Some(renamed) = files.with_own_names(&fault) else { return Err(fault) };
    match provider(renamed).await {
        Ok(found) => Ok((found, renamed)),
        // Names are compared before the rest of the text is looked at.
        Err(other) if other.kind() == ErrorCode::BadFile => Err(other),
        Err(_) => Err(fault),
    }
}

async fn read(files: Files<'_>) -> Result<Looked, Fault> {
    let (found, files) = open(files).await?;
    let fault = match Box::pin(rows(found, files.written)).await {
        Ok(looked) => return Ok(looked),
        Err(error) => Fault::from(error),
    };
    // The columns are learned from the start of large files; the first byte that is no UTF-8 may come later.
    let Some(western) = files.in_western(&fault) else { return Err(fault) };
    let found = provider(western).await?;
    Ok(Box::pin(rows(found, western.written)).await?)
}

/// The decimal sign with which fewer columns are text than with the other one, and than with none.
async fn decimal(files: Files<'_>) -> Option<&'static str> {
    let with = |decimal| Files { written: Written { decimal, ..files.written }, ..files };
    let none = texts(with(None)).await.ok()?;
    let point = texts(with(Some("."))).await.ok()?;
    let comma = texts(with(Some(","))).await.ok()?;
    if point < none.min(comma) {
        Some(".")
    } else if comma < none.min(point) {
        Some(",")
    } else {
        None
    }
}

/// How many columns are text.
async fn texts(files: Files<'_>) -> Result<usize> {
    let found = provider(files).await?;
    let session = session(local_config(1), runtime(MEMORY_BYTES, &std::env::temp_dir())?, stores());
    session.register_table("files", Arc::new(found))?;
    let frame = session.table("files").await?;
    Ok(frame.schema().fields().iter().filter(|field| kind(field.data_type()) == Kind::Text).count())
}

async fn rows(found: FilesProvider, written: Written) -> Result<Looked> {
    let (delimiter, notes) = (found.delimiter(), found.notes().to_vec());
    let of_folders: BTreeSet<String> = found.folder_names().map(str::to_owned).collect();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let session = session(local_config(cores), runtime(MEMORY_BYTES, &std::env::temp_dir())?, stores());
    session.register_table("files", Arc::new(found))?;
    let frame = session.table("files").await?;
    let fields = frame.schema().fields().iter();
    let mut columns: Vec<Column> = fields.map(|field| described(field.name(), field.data_type())).collect();
    for column in &mut columns {
        column.is_of_folders = of_folders.contains(&column.name);
    }

    // Under names of our own: those of the files may be anything.
    let renamed = |(at, column): (usize, &Column)| format!("\"{}\" AS c{at}", column.name.replace('"', "\"\""));
    let renamed = columns.iter().enumerate().map(renamed);
    let rows = format!("(SELECT {} FROM files LIMIT {MOST_ROWS})", renamed.collect::<Vec<_>>().join(", "));
    let asked: String = columns.iter().enumerate().map(|(at, column)| questions(at, column.kind)).collect();
    let answers = session.sql(&format!("SELECT count(*){asked} FROM {rows}")).await?.collect().await?;
    let mut answers = Answers { batches: answers, next: 0 };
    let count = answers.number();
    let mut may_be_dates = Vec::new();
    for (at, column) in columns.iter_mut().enumerate() {
        column.empty = count - answers.number().min(count);
        if column.kind != Kind::Other {
            column.distinct = answers.number();
        }
        if is_ordered(column.kind) {
            column.range = answers.text().zip(answers.text());
        }
        if column.kind == Kind::Number {
            column.is_in_cents = answers.number() == 0;
        }
        if column.kind == Kind::Text {
            if answers.text().is_some_and(|least| dates::is_one(&least)) {
                may_be_dates.push(at);
            }
            let (total, rows) = (answers.text(), answers.number());
            column.total = total.map(|total| (total, rows));
        }
    }

    // How many different values there are was an estimate.
    let may_be_unique = |column: &Column| {
        matches!(column.kind, Kind::Integer | Kind::Text) && column.empty == 0 && column.distinct > count / 10 * 9
    };
    let candidates: Vec<usize> = (0..columns.len()).filter(|at| columns.get(*at).is_some_and(may_be_unique)).collect();
    if !candidates.is_empty() {
        let asked: Vec<String> = candidates.iter().map(|at| format!("count(DISTINCT c{at})")).collect();
        let answers = session.sql(&format!("SELECT {} FROM {rows}", asked.join(", "))).await?.collect().await?;
        let mut answers = Answers { batches: answers, next: 0 };
        for at in candidates {
            let distinct = answers.number();
            if let Some(column) = columns.get_mut(at) {
                (column.distinct, column.is_unique) = (distinct, distinct == count);
            }
        }
    }
    for (at, column) in columns.iter_mut().enumerate() {
        let values = format!("SELECT DISTINCT c{at} FROM {rows} WHERE c{at} IS NOT NULL");
        if choose::has_few_values(column, count) {
            column.values = first_column(&session.sql(&format!("{values} ORDER BY 1")).await?.collect().await?);
        }
        if may_be_dates.contains(&at) {
            let values = session.sql(&format!("{values} LIMIT {MOST_DATES}")).await?.collect().await?;
            column.pattern = dates::pattern(&first_column(&values));
        }
    }
    let rescued = columns.iter().position(|column| column.name == RESCUED).map(|at| columns.remove(at));
    let malformed = rescued.map(|column| count - column.empty);
    Ok(Looked { rows: count, is_whole: count < MOST_ROWS, malformed, written, delimiter, notes, columns })
}

/// What is asked of a column, each after a comma.
fn questions(at: usize, kind: Kind) -> String {
    let mut asked = format!(", count(c{at})");
    // Writing to a String cannot fail.
    _ = match kind {
        Kind::Other => Ok(()),
        Kind::Date | Kind::Time => write!(asked, ", approx_distinct(CAST(CAST(c{at} AS date) AS string))"),
        Kind::Integer | Kind::Number | Kind::Text | Kind::Boolean => {
            write!(asked, ", approx_distinct(CAST(c{at} AS string))")
        }
    };
    if is_ordered(kind) {
        _ = write!(asked, ", min(c{at}), max(c{at})");
    }
    if kind == Kind::Number {
        _ = write!(asked, ", sum(CASE WHEN round(c{at}, 2) <> c{at} THEN 1 ELSE 0 END)");
    }
    if kind == Kind::Text {
        let is_total = format!("btrim(lower(c{at}), ' :') IN ({TOTALS})");
        _ = write!(
            asked,
            ", min(c{at}), max(CASE WHEN {is_total} THEN c{at} END), count(CASE WHEN {is_total} THEN 1 END)"
        );
    }
    asked
}

fn is_ordered(kind: Kind) -> bool {
    matches!(kind, Kind::Integer | Kind::Number | Kind::Date | Kind::Time)
}

fn described(name: &str, data_type: &DataType) -> Column {
    Column { name: name.to_owned(), kind: kind(data_type), type_name: sql_type(data_type), ..Column::default() }
}

fn kind(data_type: &DataType) -> Kind {
    match data_type {
        DataType::Boolean => Kind::Boolean,
        DataType::Date32 | DataType::Date64 => Kind::Date,
        DataType::Timestamp(_, _) => Kind::Time,
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => Kind::Text,
        DataType::Decimal128(_, 0) => Kind::Integer,
        DataType::Decimal128(_, _) => Kind::Number,
        other if other.is_integer() => Kind::Integer,
        other if other.is_floating() => Kind::Number,
        _ => Kind::Other,
    }
}

/// The values of one row, from left to right.
struct Answers {
    batches: Vec<RecordBatch>,
    next: usize,
}

impl Answers {
    fn text(&mut self) -> Option<String> {
        let at = self.next;
        self.next += 1;
        self.batches.iter().find(|batch| batch.num_rows() > 0).and_then(|batch| value(batch, at, 0))
    }

    fn number(&mut self) -> u64 {
        self.text().and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

/// The values of the first column that are not NULL.
fn first_column(batches: &[RecordBatch]) -> Vec<String> {
    let mut texts = Vec::new();
    for batch in batches {
        texts.extend((0..batch.num_rows()).filter_map(|row| value(batch, 0, row)));
    }
    texts
}

/// A value as text; `None` for NULL.
fn value(batch: &RecordBatch, column: usize, row: usize) -> Option<String> {
    let column = batch.columns().get(column).filter(|column| column.is_valid(row))?;
    array_value_to_string(column, row).ok()
}
