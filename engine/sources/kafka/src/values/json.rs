//! Values that are JSON objects, read as those of files. Pure.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::Schema;
use lake_engine_base::Result;
use lake_engine_files::json::decode::LineDecoder;
use lake_engine_files::json::infer::Inference;
use lake_engine_files::text::{Fault, TextPlan};
use lake_engine_files::union::without_nulls;
use serde::de::IgnoredAny;

use super::{Valued, Values};
use crate::record::Record;

/// The columns that the samples have.
///
/// # Errors
/// `invalid-job` (code `source-schema`) when none of them is an object with members.
pub(super) fn columns(samples: &[Record]) -> Result<Schema> {
    let mut inference = Inference::default();
    for Valued { value, .. } in samples.iter().filter_map(Valued::of) {
        inference.add(unframed(value));
    }
    Ok(without_nulls(&inference.schema()?))
}

/// One row for each record.
///
/// # Errors
/// As [`Values::read`].
pub(super) fn read(values: &Values, plan: TextPlan, records: &[Valued<'_>]) -> Result<RecordBatch> {
    let texts: Vec<Cow<'_, str>> =
        records.iter().map(|record| String::from_utf8_lossy(unframed(record.value))).collect();
    let lines: Vec<&str> = texts.iter().map(|text| text.trim()).collect();
    let damaged = texts.iter().enumerate().filter(|(_, text)| matches!(text, Cow::Owned(_)));
    let mut faults: Vec<Fault> = damaged
        .map(|(row, _)| Fault { row, column: None, found: "expected UTF-8, found other bytes".to_owned() })
        .collect();
    let plan = Arc::new(plan);
    // What is declared is all that the job wants.
    let decoded = LineDecoder::new(plan.clone(), !values.is_declared()).decode(&lines, &mut faults)?;
    if values.is_declared() {
        faults.extend(in_another_case(&values.columns, &decoded, &lines));
    }
    let text = |fault: &Fault| {
        let (record, line) = (records.get(fault.row)?, lines.get(fault.row).copied()?);
        Some((fault.row, values.rescued(record, line)))
    };
    let raws: BTreeMap<usize, String> = faults.iter().filter_map(text).collect();
    let raw = |row: usize| raws.get(&row).map(String::as_str).unwrap_or_default();
    plan.assemble(lines.len(), &decoded, &faults, raw, |row| values.place(records.get(row)))
}

/// Records that spell a declared column in another case, which would leave it NULL. Each is judged by itself, so which rows
/// there are does not depend on where batches begin.
fn in_another_case(columns: &Schema, decoded: &[Option<ArrayRef>], lines: &[&str]) -> Vec<Fault> {
    let mut doubtful: Vec<&str> = Vec::new();
    for (field, values) in columns.fields().iter().zip(decoded) {
        if values.as_ref().is_none_or(|values| values.null_count() > 0) {
            doubtful.push(field.name());
        }
    }
    if doubtful.is_empty() {
        return Vec::new();
    }
    let found = lines.iter().map(|line| other_spelling(&doubtful, line)).enumerate();
    found.filter_map(|(row, found)| Some(Fault { row, column: None, found: found? })).collect()
}

/// What is wrong with a record that has one of these columns only in another case.
fn other_spelling(columns: &[&str], line: &str) -> Option<String> {
    // A look at what stands between quotes saves most records from being parsed again.
    let is_other = |word: &str| columns.iter().any(|column| word.eq_ignore_ascii_case(column) && word != *column);
    if !line.split('"').any(is_other) {
        return None;
    }
    let members: BTreeMap<String, IgnoredAny> = serde_json::from_str(line).ok()?;
    columns.iter().copied().filter(|column| !members.contains_key(*column)).find_map(|column| {
        let other = members.keys().find(|name| name.eq_ignore_ascii_case(column))?;
        Some(format!("declared column '{column}' is '{other}' in the record; declare it as '{other}'"))
    })
}

/// The JSON without the id of a schema that some writers put before it. The object names its members itself.
fn unframed(value: &[u8]) -> &[u8] {
    match value {
        [0, _, _, _, _, json @ ..] => json,
        json => json,
    }
}
