//! Workbooks of Excel (Office Open XML): a sheet of each file is read whole, by one task. Edge (reads).
//!
//! Rooms: `workbook` (its parts), `sheet` (cells), `table` (names, types, texts).

mod sheet;
mod table;
mod workbook;

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, StringViewArray, new_null_array};
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::runtime::SpawnedTask;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use lake_engine_base::malformed::Reading;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result, memory};
use lake_job::ExcelOptions;
use lake_proto::ErrorClass;

pub use self::sheet::name_of;
use self::sheet::{Cell, Range, Row};
use self::table::Table;
use self::workbook::Workbook;
use super::input::OpenFile;
use super::{columns, schema, text};

/// A workbook may not be larger: all its cells are in memory at once, several times its size.
const LARGEST_BYTES: u64 = 64 * 1024 * 1024;

/// What a workbook says before it is read.
pub(super) struct Found {
    /// The columns of its sheet.
    pub(super) columns: Schema,
    /// What the author should know of their types.
    pub(super) doubts: Vec<String>,
    /// What else the author should know.
    pub(super) notes: Vec<String>,
}

/// The columns of a workbook's sheet, and what the author should know of it.
///
/// # Errors
/// `invalid-job` (code `source-excel`) for a sheet or range that is not there; `data-quality` (code `bad-file`) for what
/// is no workbook, or too large; the store's class.
pub(super) async fn columns_of(file: OpenFile, excel: ExcelOptions) -> Result<Found> {
    let (table, notes) = load(file, excel).await?;
    Ok(Found { columns: table.schema(), doubts: table.doubts(), notes })
}

/// What is read of a workbook.
pub(super) struct Sheet {
    pub(super) file: OpenFile,
    pub(super) excel: ExcelOptions,
    /// The source's columns,
    pub(super) table: SchemaRef,
    /// and those to put out.
    pub(super) projection: Vec<usize>,
    /// The job names the columns of a sheet that does not: they are taken by position, not by name.
    pub(super) by_position: bool,
    /// Of times: a workbook does not say it.
    pub(super) zone: Zone,
}

/// The rows of a sheet. A cell with an error is NULL, and its row counts as malformed.
pub(super) fn read(sheet: Sheet, batch_rows: usize, reading: Arc<Reading>) -> BoxStream<'static, Result<RecordBatch>> {
    let batches = async move {
        let Sheet { file, excel, table, projection, by_position, zone } = sheet;
        let (loaded, _) = load(file.clone(), excel).await?;
        let own = loaded.schema();
        let mut places = Vec::with_capacity(projection.len());
        for at in &projection {
            let column = if by_position { Some(*at) } else { schema::column_of(&own, table.field(*at).name()) };
            places.push(column.and_then(|column| loaded.columns.get(column)).map(|column| column.at));
        }
        let output = Arc::new(table.project(&projection)?);
        let rows = Rows { file, output, places, table: loaded, reading, zone };
        let starts = (0..rows.table.rows.len()).step_by(batch_rows.max(1));
        Ok::<_, EngineError>(stream::iter(starts.map(move |start| rows.batch(start, batch_rows.max(1)))))
    };
    stream::once(batches).try_flatten().boxed()
}

/// The sheet as a table, and what the author should know of other sheets, merged cells and a total.
async fn load(file: OpenFile, excel: ExcelOptions) -> Result<(Table, Vec<String>)> {
    let size = file.file.size;
    if size == 0 {
        return Err(file.bad("it is empty"));
    }
    if size > LARGEST_BYTES {
        let (size, limit) = (size >> 20, LARGEST_BYTES >> 20);
        let message =
            format!("it has {size} MiB, and a workbook, which is read whole, may have {limit}; save it as csv");
        return Err(file.bad(message));
    }
    let bytes = file.range(0..size).await?;
    let load = SpawnedTask::spawn_blocking(move || {
        // A read that the memory limit has ended is no fault of the file.
        let failed = |problem: String| memory::check().map_or_else(EngineError::from, |()| file.bad(problem));
        let workbook = Workbook::open(bytes).map_err(failed)?;
        let part = sheet_of(&workbook, &excel, &file.name)?;
        let range = match &excel.range {
            Some(text) => Range::parse(text).ok_or_else(|| {
                let message = format!("excel.range is '{text}': expected cells such as B3:F200, B3:F or B3");
                EngineError::invalid("source-excel", message)
            })?,
            None => Range::ALL,
        };
        let (rows, merged) = sheet::rows(&workbook, &part, range).map_err(failed)?;
        let begin = excel.range.is_some().then_some(range.columns.0);
        let others = other_sheets(&workbook, &excel, &file.name);
        let mut table = Table::new(rows, workbook.texts, excel.header, begin);
        let total = table.settle_total(&file.name);
        let notes: Vec<String> = others
            .into_iter()
            .chain(table.merged(&merged, &file.name))
            .chain(total)
            .chain(table.unsaved_formulas(&file.name))
            .collect();
        Ok((table, notes))
    });
    load.await.unwrap_or_else(|error| Err(EngineError::internal(format!("reading a workbook: {error}"))))
}

/// Which sheet is read where the job names none and people see several.
fn other_sheets(workbook: &Workbook, excel: &ExcelOptions, file: &str) -> Option<String> {
    let mut names = workbook.sheets.iter().take(workbook.visible).map(|(name, _)| name.as_str());
    let first = names.next().filter(|_| excel.sheet.is_none())?;
    let others = names.collect::<Vec<_>>().join(", ");
    (workbook.visible > 1).then(|| {
        let others = text::shown(&others);
        format!("sheet '{first}' of '{file}' is read; excel = {{ sheet = \"…\" }} reads another one of {others}")
    })
}

/// The part of the sheet that the job names, or of the first one.
fn sheet_of(workbook: &Workbook, excel: &ExcelOptions, file: &str) -> Result<String> {
    let same = |name: &str| excel.sheet.as_ref().is_none_or(|wanted| wanted.to_lowercase() == name.to_lowercase());
    let found = workbook.sheets.iter().find(|(name, _)| same(name)).map(|(_, part)| part.clone());
    found.ok_or_else(|| {
        let names: Vec<&str> = workbook.sheets.iter().map(|(name, _)| name.as_str()).collect();
        let wanted = excel.sheet.as_deref().unwrap_or("1");
        let message = format!("'{file}' has no sheet '{wanted}': expected one of {}", names.join(", "));
        EngineError::invalid("source-excel", message)
    })
}

struct Rows {
    file: OpenFile,
    output: SchemaRef,
    /// Per output column its place in each row; `None` = the sheet does not have it.
    places: Vec<Option<usize>>,
    table: Table,
    reading: Arc<Reading>,
    zone: Zone,
}

impl Rows {
    fn batch(&self, start: usize, most: usize) -> Result<RecordBatch> {
        let end = (start + most).min(self.table.rows.len());
        let rows = self.table.rows.get(start..end).unwrap_or_default();
        let mut arrays: Vec<ArrayRef> = Vec::with_capacity(self.places.len());
        for (place, field) in self.places.iter().zip(self.output.fields()) {
            let Some(at) = place else {
                arrays.push(new_null_array(field.data_type(), rows.len()));
                continue;
            };
            let bytes = rows.iter().filter_map(|row| row.cells.get(*at)).map(|cell| self.table.shared_bytes(cell));
            memory::ensure_room(bytes.sum(), "a column of the workbook")?;
            let text = |row: &Row| row.cells.get(*at).and_then(|cell| self.table.text(cell));
            let texts: StringViewArray = rows.iter().map(text).collect();
            let mut failed = Vec::new();
            arrays.push(columns::build(field.data_type(), &texts, &self.zone, &mut failed)?);
            if let Some(row) = failed.first() {
                let message = format!(
                    "'{}' cell {}: column '{}' expects {}, found {}; correct the cell, or declare another type",
                    self.file.name,
                    name_of(*at, rows.get(*row).map_or(0, |row| row.number)),
                    field.name(),
                    sql_type(field.data_type()),
                    text::shown(texts.value(*row))
                );
                return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadRecord, message));
            }
        }
        self.count(rows);
        let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
        Ok(RecordBatch::try_new_with_options(self.output.clone(), arrays, &options)?)
    }

    /// Counts the rows in which a cell that is read has an error.
    fn count(&self, rows: &[Row]) {
        let error = |row: &Row| {
            self.places.iter().flatten().find_map(|at| match row.cells.get(*at) {
                Some(Cell::Error(error)) => Some(format!("cell {}: {error}", name_of(*at, row.number))),
                _ => None,
            })
        };
        let errors: Vec<String> = rows.iter().filter_map(error).collect();
        let first = || format!("'{}' {}", self.file.name, errors.first().map(String::as_str).unwrap_or_default());
        self.reading.add(rows.len(), errors.len(), first);
    }
}
