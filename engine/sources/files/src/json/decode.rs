//! JSON records to columns. They go through Arrow's decoder many at a time, every value as its own text, so that
//! numbers are parsed exactly and by the same rules as in CSV; only a group with a fault is halved until the records
//! that have it are alone. Pure.

use std::borrow::Cow;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, new_null_array};
use arrow::compute::{CastOptions, cast_with_options, concat};
use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef};
use arrow::error::ArrowError;
use arrow::json::ReaderBuilder;
use lake_engine_base::{EngineError, Result};
use serde_json::Value;

use super::framing::{Framing, Records};
use super::lenient;
use super::members::Known;
use crate::columns::{self, is_scalar};
use crate::csv::lossy::is_too_long;
use crate::input::OpenFile;
use crate::lines::{Decoded, RecordDecoder, Window};
use crate::text::{self, Fault, Place, TextPlan, mark_length, shown};

/// Groups of lines this small are taken line by line when one of them has a fault.
const SMALL_GROUP: usize = 8;

/// Makes columns of records, wherever they stand.
pub struct LineDecoder {
    plan: Arc<TextPlan>,
    /// The columns to decode, as indexes into the plan's.
    wanted: Vec<usize>,
    /// The wanted columns with text for every scalar.
    as_text: SchemaRef,
    /// The members that have columns, where others must be looked for.
    known: Option<Known>,
}

impl LineDecoder {
    /// With `minds_members`, records with members that no column takes are faulty.
    pub fn new(plan: Arc<TextPlan>, minds_members: bool) -> Self {
        let wanted: Vec<usize> = (0..plan.columns.len()).filter(|column| plan.decodes(*column)).collect();
        let fields = wanted.iter().filter_map(|column| plan.columns.get(*column));
        let fields: Vec<Field> =
            fields.map(|field| Field::new(field.name(), text_type(field.data_type()), true)).collect();
        let known = minds_members.then(|| Known::object(&plan.columns));
        let as_text = Arc::new(Schema::new(fields));
        Self { plan, wanted, as_text, known }
    }

    /// The plan's columns of records, of which each is one text; `None` for those that the plan does not decode.
    ///
    /// # Errors
    /// `internal`; a record that cannot be read is among the faults.
    pub fn decode(&self, lines: &[&str], faults: &mut Vec<Fault>) -> Result<Vec<Option<ArrayRef>>> {
        let mut decoded = vec![None; self.plan.columns.len()];
        // Also when no column is wanted: a line that holds no object is counted in every mode.
        for (array, column) in self.columns(lines, faults)?.into_iter().zip(&self.wanted) {
            if let Some(place) = decoded.get_mut(*column) {
                *place = Some(array);
            }
        }
        Ok(decoded)
    }

    /// The wanted columns of the lines, one array each.
    fn columns(&self, lines: &[&str], faults: &mut Vec<Fault>) -> Result<Vec<ArrayRef>> {
        if let Some(known) = &self.known {
            // With all columns wanted, the decoder minds other members itself and nearly for nothing.
            if self.wanted.len() == self.plan.columns.len()
                && let Some(built) = self.together(lines, 0, true, faults)?
            {
                return Ok(built);
            }
            let missing = |(row, line): (usize, &&str)| {
                let name = known.missing(line)?;
                let found = format!("the field '{name}' was not seen when the schema was inferred; declare the schema");
                Some(Fault { row, column: None, found })
            };
            faults.extend(lines.iter().enumerate().filter_map(missing));
        }
        if let Some(built) = self.together(lines, 0, false, faults)? {
            return Ok(built);
        }
        let fields = self.as_text.fields();
        let decodable =
            lines.iter().map(|line| lenient::decodable(line, fields).map_or(Cow::Borrowed(*line), Cow::Owned));
        let decodable: Vec<Cow<'_, str>> = decodable.collect();
        let lines: Vec<&str> = decodable.iter().map(AsRef::as_ref).collect();
        let mut parts: Vec<Vec<ArrayRef>> = vec![Vec::new(); self.wanted.len()];
        self.group(&lines, 0, &mut parts, faults)?;
        let join = |arrays: Vec<ArrayRef>| match arrays.as_slice() {
            [array] => Ok(array.clone()),
            several => concat(&several.iter().map(AsRef::as_ref).collect::<Vec<_>>()),
        };
        Ok(parts.into_iter().map(join).collect::<Result<_, ArrowError>>()?)
    }

    /// The wanted columns of lines that all hold one object whose nested values fit, or `None`.
    fn together(
        &self,
        lines: &[&str],
        first_row: usize,
        minds_members: bool,
        faults: &mut Vec<Fault>,
    ) -> Result<Option<Vec<ArrayRef>>> {
        match parse(&self.as_text, lines, minds_members) {
            Ok(columns) => self.build(&columns, first_row, faults),
            Err(_) => Ok(None),
        }
    }

    fn group(
        &self,
        lines: &[&str],
        first_row: usize,
        parts: &mut [Vec<ArrayRef>],
        faults: &mut Vec<Fault>,
    ) -> Result<()> {
        if let Some(built) = self.together(lines, first_row, false, faults)? {
            parts.iter_mut().zip(built).for_each(|(part, array)| part.push(array));
            return Ok(());
        }
        if lines.len() > SMALL_GROUP {
            let (before, after) = lines.split_at_checked(lines.len() / 2).unwrap_or((lines, &[]));
            self.group(before, first_row, parts, faults)?;
            return self.group(after, first_row + before.len(), parts, faults);
        }
        // Whether a line is fine must not depend on the lines around it: alone, it is tried in the same way first.
        if lines.len() > 1 {
            return lines
                .iter()
                .enumerate()
                .try_for_each(|(at, line)| self.group(std::slice::from_ref(line), first_row + at, parts, faults));
        }
        for line in lines {
            let row = self.line(line, first_row, faults)?;
            parts.iter_mut().zip(row).for_each(|(part, array)| part.push(array));
        }
        Ok(())
    }

    /// The text columns as their types, or `None` when a nested value does not fit.
    fn build(&self, columns: &[ArrayRef], first_row: usize, faults: &mut Vec<Fault>) -> Result<Option<Vec<ArrayRef>>> {
        let mut built = Vec::with_capacity(columns.len());
        let mut found = Vec::new();
        for (array, column) in columns.iter().zip(&self.wanted) {
            let Some(field) = self.plan.columns.get(*column) else { return Ok(None) };
            match self.typed(array, field, *column, first_row, &mut found)? {
                Some(array) => built.push(array),
                None => return Ok(None),
            }
        }
        faults.append(&mut found);
        Ok(Some(built))
    }

    fn typed(
        &self,
        array: &ArrayRef,
        field: &Field,
        column: usize,
        first_row: usize,
        faults: &mut Vec<Fault>,
    ) -> Result<Option<ArrayRef>> {
        if field.data_type() == array.data_type() {
            return Ok(Some(array.clone()));
        }
        if !is_scalar(field.data_type()) {
            let strict = CastOptions { safe: false, ..CastOptions::default() };
            return Ok(cast_with_options(array, field.data_type(), &strict).ok());
        }
        let Some(cells) = array.as_string_view_opt() else {
            return Err(EngineError::internal(format!("column '{}' was not decoded as text", field.name())));
        };
        let mut failed = Vec::new();
        let built = columns::build(field.data_type(), cells, &self.plan.zone, &mut failed)?;
        if self.known.is_some() && *field.data_type() == DataType::Float64 {
            // The type is a guess from other records.
            let is_rounded = |text: &str| is_too_long(text) && !text.contains('.');
            failed.extend((0..cells.len()).filter(|row| cells.is_valid(*row) && is_rounded(cells.value(*row))));
        }
        faults.extend(failed.into_iter().map(|row| Fault {
            row: first_row + row,
            column: Some(column),
            found: shown(cells.value(row)),
        }));
        Ok(Some(built))
    }

    /// One line with a fault: every column that can be read from it, NULL for the others.
    fn line(&self, line: &str, row: usize, faults: &mut Vec<Fault>) -> Result<Vec<ArrayRef>> {
        let object = match serde_json::from_str::<Value>(line) {
            Ok(Value::Object(object)) => object,
            Ok(other) => {
                faults.push(Fault {
                    row,
                    column: None,
                    found: format!("expected a JSON object, found {}", kind(&other)),
                });
                return Ok(self.nulls());
            }
            Err(error) => {
                let found = lenient::too_deep(line)
                    .unwrap_or_else(|| format!("expected one JSON object, found {}: {error}", shown(line)));
                faults.push(Fault { row, column: None, found });
                return Ok(self.nulls());
            }
        };
        let mut arrays = Vec::with_capacity(self.wanted.len());
        for (at, column) in self.wanted.iter().enumerate() {
            let Some(field) = self.plan.columns.get(*column) else { continue };
            let value = object.get(field.name()).unwrap_or(&Value::Null);
            let alone = Arc::new(self.as_text.project(&[at])?);
            let mut found = Vec::new();
            let parsed = match parse(&alone, &[line], false).ok().and_then(|columns| columns.into_iter().next()) {
                Some(array) => self.typed(&array, field, *column, row, &mut found)?,
                None => None,
            };
            faults.append(&mut found);
            arrays.push(parsed.unwrap_or_else(|| {
                faults.push(Fault { row, column: Some(*column), found: shown(&value.to_string()) });
                new_null_array(field.data_type(), 1)
            }));
        }
        Ok(arrays)
    }

    fn nulls(&self) -> Vec<ArrayRef> {
        let fields = self.wanted.iter().filter_map(|column| self.plan.columns.get(*column));
        fields.map(|field| new_null_array(field.data_type(), 1)).collect()
    }
}

/// The decoder of one piece.
pub(super) struct JsonDecoder {
    lines: LineDecoder,
    framing: Framing,
    file: OpenFile,
}

impl JsonDecoder {
    /// A decoder for the records of a file. With `minds_members`, those with members that no column takes are faulty.
    pub(super) fn new(plan: Arc<TextPlan>, file: OpenFile, framing: Framing, minds_members: bool) -> Self {
        Self { lines: LineDecoder::new(plan, minds_members), framing, file }
    }
}

impl RecordDecoder for JsonDecoder {
    fn decode(&mut self, window: Window<'_>, place: &Place<'_>) -> Result<Decoded> {
        let begin = if window.offset == 0 { mark_length(window.bytes) } else { 0 };
        let found = self.framing.records(&window, begin, self.lines.plan.batch_rows);
        let Records { spans, consumed, reached_end } = found.map_err(|problem| self.file.bad(problem))?;
        let bytes = window.bytes.get(..consumed).unwrap_or_default();
        let text = text::utf8(bytes, place)?;
        let mut batch = None;
        if !spans.is_empty() {
            let lines: Vec<&str> = spans.iter().filter_map(|span| text.get(span.clone())).collect();
            let mut faults = Vec::new();
            let decoded = self.lines.decode(&lines, &mut faults)?;
            let raw = |row: usize| lines.get(row).copied().unwrap_or_default();
            let whereabouts = |row: usize| place.describe(bytes, spans.get(row).map_or(0, |span| span.start));
            batch = Some(self.lines.plan.assemble(lines.len(), &decoded, &faults, raw, whereabouts)?);
        }
        Ok(Decoded { consumed, batch, reached_end })
    }
}

/// The text columns of lines that hold exactly one object each; with `minds_members`, an error for other members.
fn parse(schema: &SchemaRef, lines: &[&str], minds_members: bool) -> Result<Vec<ArrayRef>, ArrowError> {
    let mut decoder = ReaderBuilder::new(schema.clone())
        .with_batch_size(lines.len() + 1)
        .with_coerce_primitive(true)
        .with_strict_mode(minds_members)
        .build_decoder()?;
    for (at, line) in lines.iter().enumerate() {
        let consumed = decoder.decode(line.as_bytes())?;
        if consumed != line.len() || decoder.len() != at + 1 || decoder.has_partial_record() {
            return Err(ArrowError::JsonError("a line does not hold one object".to_owned()));
        }
    }
    let batch = decoder.flush()?;
    Ok(batch.map(|batch| batch.columns().to_vec()).unwrap_or_default())
}

/// The type with text for every scalar: views where nothing has to be cast, plain text inside nested types.
fn text_type(data_type: &DataType) -> DataType {
    if is_scalar(data_type) { DataType::Utf8View } else { nested_text_type(data_type) }
}

fn nested_text_type(data_type: &DataType) -> DataType {
    let inner = |field: &Field| field.clone().with_data_type(nested_text_type(field.data_type()));
    match data_type {
        DataType::List(field) => DataType::List(Arc::new(inner(field))),
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(|field| inner(field)).collect::<Fields>()),
        _ => DataType::Utf8,
    }
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}
