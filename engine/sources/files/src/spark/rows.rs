//! What the option `mode` makes of malformed records of CSV and JSON. Pure.

use std::borrow::Cow;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, RecordBatchOptions, StringViewArray};
use arrow::compute::filter_record_batch;
use arrow::datatypes::{DataType, FieldRef, Schema, SchemaRef};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::ParseMode;
use lake_proto::ErrorClass;

use super::Options;
use crate::text::shown;

/// Which fields of records are parsed, and how they become rows.
#[derive(Debug)]
pub(super) struct RowPlan {
    /// The fields of a record: the schema without the column for corrupt records.
    pub(super) fields: Vec<FieldRef>,
    /// For each field, whether it is parsed. As in Spark, the others do not make a record malformed.
    pub(super) is_parsed: Vec<bool>,
    /// Whether a record of CSV with too many or too few fields is malformed. Spark counts them when it parses all, and with `multiLine`.
    pub(super) counts_fields: bool,
    /// For each column of the output its field; `None` is the column for corrupt records.
    sources: Vec<Option<usize>>,
    output: SchemaRef,
    mode: ParseMode,
}

impl RowPlan {
    /// # Errors
    /// `invalid-job` (code `source-schema`) when the column for corrupt records is no string.
    pub(super) fn new(schema: &Schema, projection: &[usize], options: &Options) -> Result<Self> {
        let corrupt = options.corrupt_column();
        if schema.column_with_name(corrupt).is_some_and(|(_, field)| *field.data_type() != DataType::Utf8View) {
            let message = format!("column '{corrupt}' gets the text of corrupt records: declare it as a string");
            return Err(EngineError::invalid(ErrorCode::SourceSchema, message));
        }
        let fields: Vec<FieldRef> = schema.fields().iter().filter(|field| field.name() != corrupt).cloned().collect();
        let output = Arc::new(schema.project(projection)?);
        let source = |column: &FieldRef| fields.iter().position(|field| field.name() == column.name());
        let sources: Vec<Option<usize>> = output.fields().iter().map(source).collect();
        let mode = mode(options);
        let shows_faults = mode != ParseMode::Permissive || sources.contains(&None);
        let prunes = options.flag("columnPruning", !options.is_lenient())?;
        let parses_all = sources == [None] || (shows_faults && !prunes);
        let is_parsed: Vec<bool> = (0..fields.len()).map(|at| parses_all || sources.contains(&Some(at))).collect();
        let counts_fields = !is_parsed.contains(&false) || options.flag("multiLine", false)?;
        Ok(Self { fields, is_parsed, counts_fields, sources, output, mode })
    }

    /// The batch of `rows` records. `columns` has an array for each parsed field, and `raw` gives the text of a record.
    ///
    /// # Errors
    /// `data-quality` (code `bad-record`) in the mode FAILFAST.
    pub(super) fn assemble<'a>(
        &self,
        rows: usize,
        columns: &[Option<ArrayRef>],
        mut malformed: Vec<usize>,
        file: &str,
        raw: impl Fn(usize) -> Cow<'a, str>,
    ) -> Result<RecordBatch> {
        malformed.sort_unstable();
        if let (ParseMode::FailFast, Some(row)) = (self.mode, malformed.first()) {
            return Err(malformed_record(file, &raw(*row)));
        }
        let is_malformed = |row: usize| malformed.binary_search(&row).is_ok();
        let mut arrays: Vec<ArrayRef> = Vec::with_capacity(self.sources.len());
        for source in &self.sources {
            let Some(at) = source else {
                let texts: StringViewArray = (0..rows).map(|row| is_malformed(row).then(|| raw(row))).collect();
                arrays.push(Arc::new(texts));
                continue;
            };
            let column = columns.get(*at).cloned().flatten();
            arrays.push(column.ok_or_else(|| EngineError::internal("a field was not parsed"))?);
        }
        let batch = batch(&self.output, arrays, rows)?;
        if self.mode != ParseMode::Drop || malformed.is_empty() {
            return Ok(batch);
        }
        let kept: BooleanArray = (0..rows).map(|row| Some(!is_malformed(row))).collect();
        Ok(filter_record_batch(&batch, &kept)?)
    }
}

/// Spark takes a mode that it does not know for PERMISSIVE.
pub(super) fn mode(options: &Options) -> ParseMode {
    match options.get("mode").map(str::to_lowercase).as_deref() {
        Some("dropmalformed") => ParseMode::Drop,
        Some("failfast") => ParseMode::FailFast,
        _ => ParseMode::Permissive,
    }
}

pub(super) fn malformed_record(file: &str, record: &str) -> EngineError {
    let record = shown(record);
    let message =
        format!("'{file}' has the malformed record {record}: correct it, or set mode to PERMISSIVE, not FAILFAST");
    EngineError::new(ErrorClass::DataQuality, ErrorCode::BadRecord, message)
}

/// A batch that may have no columns.
pub(super) fn batch(schema: &SchemaRef, arrays: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(schema.clone(), arrays, &options)?)
}
