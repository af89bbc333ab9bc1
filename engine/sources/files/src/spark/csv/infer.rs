//! The names and types of CSV columns that no schema declares. Edge.

use std::cmp::Reverse;

use arrow::array::{Array as _, AsArray};
use arrow::datatypes::{DataType, Field, Schema};
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_base::sink::Offload;
use lake_engine_functions::records::scalars::ScalarParser;
use lake_engine_functions::records::{CsvSyntax, FieldBuffer, types};

use super::{CsvDecoder, to_strings};
use crate::input::{self, OpenFile};
use crate::pieces::Part;
use crate::spark::inference::SchemaInference;
use crate::spark::listing::ListedFile;
use crate::spark::rows::RowPlan;
use crate::spark::{Options, declared_encoding, text};
use crate::text::mark_length;

/// The columns of the first record of the largest file, which Spark reads first. `inferSchema` reads all records for their types.
pub(in crate::spark) async fn schema(
    files: &[ListedFile],
    options: &Options,
    offload: Option<Offload<'_>>,
) -> Result<Schema> {
    let mut by_size: Vec<&OpenFile> = files.iter().map(|file| &file.open).collect();
    by_size.sort_by_key(|file| Reverse(file.file.size));
    let mut first = Vec::new();
    for file in by_size {
        first = first_record(file, options).await?;
        if !first.is_empty() {
            break;
        }
    }
    let names = column_names(&first, options)?;
    let mut kinds = vec![DataType::Null; names.len()];
    if options.flag("inferSchema", false)? {
        let inference = SchemaInference { options: options.clone(), csv_first_record: Some(first) };
        kinds = inference.run(files, offload).await?.csv;
    }
    let kinds = kinds.into_iter().map(|kind| if kind.is_null() { DataType::Utf8View } else { kind });
    Ok(Schema::new(names.into_iter().zip(kinds).map(|(name, kind)| Field::new(name, kind, true)).collect::<Vec<_>>()))
}

async fn first_record(file: &OpenFile, options: &Options) -> Result<Vec<String>> {
    let mut syntax = CsvSyntax::new(options)?;
    let (mut input, _) = input::open_text(file, 0, declared_encoding(options)?).await?;
    while !syntax.detect_line_end(&input.window, input.is_last) {
        input.grow(file).await?;
    }
    loop {
        if input.offset == 0 {
            input.consume(mark_length(&input.window));
        }
        let mut fields = FieldBuffer::default();
        match syntax.record(&input.window, input.is_last, &mut fields) {
            Some((_, next)) if next > 0 && fields.ranges.is_empty() => input.consume(next),
            Some(_) => return Ok(to_strings(&fields)),
            None => input.grow(file).await?,
        }
    }
}

/// A column without a name is `_c` and its position. A repeated name gets its position, too.
fn column_names(first: &[String], options: &Options) -> Result<Vec<String>> {
    let (has_header, null_value) = (options.flag("header", false)?, options.get("nullValue"));
    let is_name = |field: &&str| has_header && !field.is_empty() && Some(*field) != null_value;
    let given = |at: usize| first.get(at).map(String::as_str).filter(is_name);
    let lower: Vec<String> = (0..first.len()).filter_map(given).map(str::to_lowercase).collect();
    let is_repeated = |name: String| lower.iter().filter(|other| **other == name).count() > 1;
    let name = |at: usize| match given(at) {
        None => format!("_c{at}"),
        Some(name) if is_repeated(name.to_lowercase()) => format!("{name}{at}"),
        Some(name) => name.to_owned(),
    };
    Ok((0..first.len()).map(name).collect())
}

pub(in crate::spark) async fn piece_types(
    file: OpenFile,
    part: Part,
    options: Options,
    first: Vec<String>,
) -> Result<Vec<DataType>> {
    let (names, has_header) = (column_names(&first, &options)?, options.flag("header", false)?);
    // The mode has no part in inference. The last column marks the records with another number of fields.
    let permissive = Options::default();
    let strings = names.iter().map(String::as_str).chain([permissive.corrupt_column()]);
    let strings = Schema::new(strings.map(|name| Field::new(name, DataType::Utf8View, true)).collect::<Vec<_>>());
    let all: Vec<usize> = (0..=names.len()).collect();
    let mut decoder = CsvDecoder::new(RowPlan::new(&strings, &all, &permissive)?, &options)?;
    if !options.flag("multiLine", false)? {
        decoder.only_header = Some(first.clone());
    }
    let (parser, prefers_date) = (ScalarParser::new(&options)?, options.flag("preferDate", true)?);
    let mut kinds = vec![DataType::Null; names.len()];
    let mut batches = text::decode(file, &part, &options, decoder).await?;
    while let Some(batch) = batches.try_next().await? {
        let columns: Vec<_> = batch.columns().iter().map(|column| column.as_string_view()).collect();
        let is_header = |row: usize| {
            has_header
                && columns.last().is_some_and(|corrupt| corrupt.is_null(row))
                && columns.iter().zip(&first).all(|(column, name)| column.value(row) == name)
        };
        for (column, kind) in columns.iter().zip(&mut kinds) {
            for (row, value) in column.iter().enumerate() {
                if matches!(kind, DataType::Utf8View) {
                    break;
                }
                let Some(value) = value.filter(|value| !value.is_empty() && !fits(kind, value, &parser)) else {
                    continue;
                };
                let found = parser.infer(value, prefers_date);
                // Files that were concatenated repeat their header.
                if found != *kind && !is_header(row) {
                    *kind = widen(kind, &found, &options);
                }
            }
        }
    }
    Ok(kinds)
}

/// A shortcut for the frequent types.
fn fits(kind: &DataType, value: &str, parser: &ScalarParser) -> bool {
    match kind {
        DataType::Int32 => value.parse::<i32>().is_ok(),
        DataType::Int64 => value.parse::<i64>().is_ok(),
        DataType::Float64 => parser.floating::<f64>(value).is_some(),
        DataType::Date32 => parser.is_date(value),
        DataType::Timestamp(..) => parser.times.timestamp(value).is_some(),
        _ => false,
    }
}

/// With a pattern, dates would not parse as timestamps.
pub(in crate::spark) fn widen(one: &DataType, other: &DataType, options: &Options) -> DataType {
    let has_pattern = || {
        options.get("timestampFormat").is_some() || options.get("dateFormat").is_some_and(|date| date != "yyyy-MM-dd")
    };
    match types::widen(one, other) {
        DataType::Timestamp(..) if [one, other].contains(&&DataType::Date32) && has_pattern() => DataType::Utf8View,
        kind => kind,
    }
}
