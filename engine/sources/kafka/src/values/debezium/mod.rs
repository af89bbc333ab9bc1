//! Changes of a table as Debezium describes them, with the columns that a followed table of PostgreSQL has. Pure.
//!
//! Rooms: `envelope` (what a record says of a row), `schema` (how its values are written), `cell` and `structured` (the values).

mod cell;
mod envelope;
mod schema;
mod structured;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::{
    ArrayRef, AsArray, Int64Array, ListBuilder, RecordBatch, StringArray, StringBuilder, TimestampMicrosecondArray,
};
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::text::{Fault, TextPlan, shown};
use lake_engine_files::union::union;
use lake_job::{BinariesIn, change};

use self::cell::Cell;
use self::envelope::Change;
pub(crate) use self::envelope::offset_of;
use self::schema::{Form, Origin};
use super::{Valued, Values, avro};
use crate::order::Stamp;
use crate::record::Record;

const UTC: &str = "UTC";
/// One of 2^64 values in Base64 of this length looks like hex, but one of 256 with four characters.
const CERTAIN_HEX_DIGITS: usize = 32;
/// One of 65,536 does at this length.
const LIKELY_HEX_DIGITS: usize = 8;

/// The columns about changes, as [`lake_job::change`] has them.
pub(super) fn about_changes() -> [FieldRef; 4] {
    change::COLUMNS.map(|name| {
        let data_type = match name {
            change::SEQUENCE => DataType::Int64,
            change::CHANGED_AT => DataType::Timestamp(TimeUnit::Microsecond, Some(UTC.into())),
            change::UNCHANGED => DataType::List(Arc::new(Field::new_list_field(DataType::Utf8, true))),
            _ => DataType::Utf8,
        };
        Arc::new(Field::new(name, data_type, true))
    })
}

/// The columns of the table by the schemas that samples in JSON bring with them; `None` without any.
///
/// # Errors
/// `invalid-job` (code `schema-conflict`) when the samples do not agree.
pub(super) fn columns(samples: &[Record]) -> Result<Option<Schema>> {
    let texts = samples.iter().filter_map(|record| std::str::from_utf8(record.value.as_deref()?).ok());
    let mut embedded: Vec<&str> = texts.filter_map(envelope::embedded_schema).collect();
    embedded.dedup();
    let mut all: Option<Schema> = None;
    for json in embedded {
        let found = schema::columns(Origin::Connect(json));
        let found = Schema::new(found.into_iter().map(|column| column.field).collect::<Vec<Field>>());
        if found.fields().is_empty() {
            continue;
        }
        all = Some(match &all {
            Some(known) => union([("one record", known), ("another one", &found)].into_iter())?,
            None => found,
        });
    }
    Ok(all)
}

/// The columns of the table by a schema of the registry.
///
/// # Errors
/// `invalid-job` (code `source-schema`) when it has none.
pub(super) fn columns_of_avro(id: i32, json: &str) -> Result<Schema> {
    let fields: Vec<Field> = schema::columns(Origin::Avro(json)).into_iter().map(|column| column.field).collect();
    if fields.is_empty() {
        return Err(EngineError::invalid(
            ErrorCode::SourceSchema,
            format!("schema {id} is none of a row, or of its change"),
        ));
    }
    Ok(Schema::new(fields))
}

/// The changes of these records: none for those that are about no row, two for an update that says how the row was. Their
/// stamps are appended to `stamps`.
///
/// # Errors
/// As [`Values::read`].
pub(super) fn read(
    values: &Values,
    plan: &TextPlan,
    records: &[Valued<'_>],
    stamps: &mut Vec<Stamp>,
) -> Result<RecordBatch> {
    let in_avro = from_avro(values, records)?;
    let mut faults = Vec::new();
    let mut changes: Vec<Change<'_>> = Vec::new();
    for (at, record) in records.iter().enumerate() {
        let found = changes_of(at, record, &in_avro);
        stamps.extend(found.as_ref().ok().and_then(|found| found.last()?.stamp));
        match found {
            Ok(found) if values.source.order_by_offset => changes.extend(envelope::by_offset(found, record.record)),
            Ok(found) => changes.extend(found),
            Err(found) => {
                faults.push(Fault { row: changes.len(), column: None, found });
                changes.push(Change::unreadable(at));
            }
        }
    }
    // A transaction that was under way during the snapshot has lower positions than its rows, and is newer.
    for change in changes.iter_mut().filter(|change| change.snapshot.is_some()) {
        if change.snapshot == values.first_snapshot {
            change.sequence = Some(0);
        }
    }
    if !values.is_declared() {
        faults.extend(changes.iter().enumerate().filter_map(|(row, change)| unplanned(values, row, change)));
    }
    let decoded = table_columns(values, &changes, &mut faults)?;
    let record = |row: usize| changes.get(row).and_then(|change| records.get(change.record));
    let text = |fault: &Fault| record(fault.row).map(|valued| (fault.row, values.rescued(valued, &raw(valued.value))));
    let raws: BTreeMap<usize, String> = faults.iter().filter_map(text).collect();
    let raw = |row: usize| raws.get(&row).map(String::as_str).unwrap_or_default();
    plan.assemble(changes.len(), &decoded, &faults, raw, |row| values.place(record(row)))
}

/// How records without a schema write the values of these columns; `None` when there are too few to tell.
pub(super) fn infer_binaries(columns: &[&str], samples: &[Record]) -> Option<BinariesIn> {
    let in_avro = BTreeMap::new();
    let mut seen: BTreeSet<String> = BTreeSet::new();
    for record in samples.iter().filter_map(Valued::of) {
        for change in changes_of(0, &record, &in_avro).unwrap_or_default() {
            for column in columns.iter().filter(|_| change.schema.is_none()) {
                seen.extend(serde_json::from_str::<String>(change.value(column)).ok());
            }
        }
    }
    if seen.iter().any(|text| cell::hex(text).is_none()) {
        return Some(BinariesIn::Base64);
    }
    (seen.iter().map(String::len).sum::<usize>() >= LIKELY_HEX_DIGITS).then_some(BinariesIn::Hex)
}

/// The stamps of these records, without their rows.
///
/// # Errors
/// `internal` when a schema was not learnt.
pub(super) fn stamps(values: &Values, records: &[Valued<'_>]) -> Result<Vec<Stamp>> {
    let in_avro = from_avro(values, records)?;
    let mut stamps = Vec::new();
    for (at, record) in records.iter().enumerate() {
        stamps.extend(changes_of(at, record, &in_avro).unwrap_or_default().last().and_then(|change| change.stamp));
    }
    Ok(stamps)
}

/// The position of the snapshot that a record is a row of; `None` for any other record.
///
/// # Errors
/// `internal` when its schema was not learnt.
pub(super) fn snapshot_of(values: &Values, record: Valued<'_>) -> Result<Option<i64>> {
    let in_avro = from_avro(values, &[record])?;
    let changes = changes_of(0, &record, &in_avro).unwrap_or_default();
    Ok(changes.first().and_then(|change| change.snapshot))
}

/// The changes of the record at this place, or what is wrong with it.
fn changes_of<'a>(
    at: usize,
    record: &Valued<'a>,
    in_avro: &'a BTreeMap<usize, FromAvro<'a>>,
) -> Result<Vec<Change<'a>>, String> {
    match in_avro.get(&at) {
        Some(Ok((json, schema))) => envelope::changes(at, record.record, json, Some(*schema)),
        Some(Err(found)) => Err(found.clone()),
        None => match std::str::from_utf8(unframed(record.value)) {
            Ok(json) => envelope::changes(at, record.record, json, None),
            Err(_) => Err("expected JSON or Avro, found other bytes".to_owned()),
        },
    }
}

/// The record as text: Avro in Base64.
fn raw(value: &[u8]) -> String {
    match std::str::from_utf8(unframed(value)) {
        Ok(text) if avro_id(value).is_none() => text.to_owned(),
        _ => STANDARD.encode(value),
    }
}

/// The id of the schema of a value in Avro.
pub(super) fn avro_id(value: &[u8]) -> Option<i32> {
    avro::schema_id(unframed(value))
}

/// A JSON object without the id of a schema that Confluent's `JsonSchemaConverter` puts before it. Other values stay whole.
fn unframed(value: &[u8]) -> &[u8] {
    match value {
        [0, _, _, _, _, json @ ..] if json.starts_with(b"{\"") && json.ends_with(b"}") => json,
        _ => value,
    }
}

/// A record in Avro as JSON with its schema, or what is wrong with it.
type FromAvro<'a> = Result<(String, &'a str), String>;

/// The records in Avro, by their places.
fn from_avro<'a>(values: &'a Values, records: &[Valued<'_>]) -> Result<BTreeMap<usize, FromAvro<'a>>> {
    let framed = records.iter().enumerate().filter_map(|(at, record)| Some((at, *record, avro_id(record.value)?)));
    let framed: Vec<(usize, Valued<'_>, i32)> = framed.collect();
    let mut found = BTreeMap::new();
    if framed.is_empty() {
        return Ok(found);
    }
    let output: SchemaRef = Arc::new(Schema::new(vec![Field::new("json", DataType::Utf8, true)]));
    let only: Vec<Valued<'_>> = framed.iter().map(|(_, record, _)| *record).collect();
    let (batch, faults) = avro::rows(values, &only, &output, |_, rows| avro::as_json(rows, &output))?;
    let texts = batch.column(0).as_string::<i32>();
    for ((at, _, id), text) in framed.iter().zip(texts) {
        let schema = values.schema_of(*id).unwrap_or_default();
        found.insert(*at, Ok((text.unwrap_or_default().to_owned(), schema)));
    }
    for fault in faults {
        if let Some((at, ..)) = framed.get(fault.row) {
            found.insert(*at, Err(fault.found));
        }
    }
    Ok(found)
}

/// A value of a column that the step does not read: without a fault it would disappear.
fn unplanned(values: &Values, row: usize, change: &Change<'_>) -> Option<Fault> {
    let mut members = change.values.iter().filter(|(_, value)| value.get() != "null");
    let (name, _) = members.find(|(name, _)| values.columns.index_of(name).is_err() && !schema::is_reserved(name))?;
    Some(Fault { row, column: None, found: super::unplanned(name) })
}

/// The columns of the table, and those about changes.
fn table_columns(values: &Values, changes: &[Change<'_>], faults: &mut Vec<Fault>) -> Result<Vec<Option<ArrayRef>>> {
    let fields = values.columns.fields();
    let forms = forms(values, fields, changes);
    let mut unchanged: Vec<Vec<&str>> = vec![Vec::new(); changes.len()];
    let mut columns = Vec::with_capacity(fields.len() + change::COLUMNS.len());
    for (column, field) in fields.iter().enumerate() {
        let mut cells = Vec::with_capacity(changes.len());
        for (row, change) in changes.iter().enumerate() {
            let raw = change.value(field.name());
            if cell::is_left_out(raw) {
                if let Some(names) = unchanged.get_mut(row).filter(|_| change.op != Some("delete")) {
                    names.push(field.name());
                }
                cells.push(Cell::Null);
                continue;
            }
            let form = forms.get(row).and_then(|forms| forms.get(column)).unwrap_or(&Form::Plain);
            cells.push(cell::read(raw, form, field.data_type()).unwrap_or_else(|advice| {
                faults.push(Fault { row, column: Some(column), found: format!("{}{advice}", shown(raw)) });
                Cell::Null
            }));
        }
        let mut failed = Vec::new();
        columns.push(Some(cell::array(field.data_type(), cells, &mut failed)?));
        faults.extend(failed.into_iter().map(|row| {
            let value = changes.get(row).map(|change| change.value(field.name()));
            Fault { row, column: Some(column), found: shown(value.unwrap_or_default()) }
        }));
    }
    let ops: StringArray = changes.iter().map(|change| change.op).collect();
    let sequence: Int64Array = changes.iter().map(|change| change.sequence).collect();
    let changed_at: TimestampMicrosecondArray = changes.iter().map(|change| change.changed_us).collect();
    let mut names = ListBuilder::new(StringBuilder::new());
    for row in unchanged {
        row.iter().for_each(|name| names.values().append_value(name));
        names.append(!row.is_empty());
    }
    let about: [ArrayRef; 4] =
        [Arc::new(ops), Arc::new(sequence), Arc::new(changed_at.with_timezone(UTC)), Arc::new(names.finish())];
    columns.extend(about.map(Some));
    Ok(columns)
}

/// How the values of a column are written in changes without a schema.
fn declared_form(values: &Values, field: &FieldRef, changes: &[Change<'_>]) -> Form {
    let form = Form::declared(field.data_type(), &values.source);
    if form != Form::HexOrBase64 {
        return form;
    }
    let mut is_hex = false;
    for change in changes {
        let raw = change.value(field.name());
        let digits = raw.trim_matches('"');
        if raw == "null" {
            continue;
        }
        if cell::hex(digits).is_none() {
            return Form::Bytes;
        }
        is_hex |= digits.len() >= CERTAIN_HEX_DIGITS || STANDARD.decode(digits).is_err();
    }
    if is_hex { form } else { Form::Bytes }
}

/// For each change, how the values of the columns are written, by the schema that it has.
fn forms(values: &Values, fields: &Fields, changes: &[Change<'_>]) -> Vec<Arc<[Form]>> {
    let mut known: BTreeMap<Option<Origin<'_>>, Arc<[Form]>> = BTreeMap::new();
    let mut all: Vec<Arc<[Form]>> = Vec::with_capacity(changes.len());
    let mut last = None;
    for change in changes {
        // Nearly all records have the schema of the one before them, and it is long.
        if last == Some(change.schema)
            && let Some(forms) = all.last().cloned()
        {
            all.push(forms);
            continue;
        }
        last = Some(change.schema);
        let forms = known.entry(change.schema).or_insert_with(|| match change.schema {
            None => fields.iter().map(|field| declared_form(values, field, changes)).collect(),
            Some(origin) => {
                let columns = schema::columns(origin);
                let form = |field: &FieldRef| {
                    let exact = columns.iter().find(|column| column.field.name() == field.name());
                    let in_any_case = |column: &&schema::Column| column.field.name().eq_ignore_ascii_case(field.name());
                    let column = exact.or_else(|| columns.iter().find(in_any_case));
                    let form = column.map_or(Form::Plain, |column| column.form.clone());
                    // The schema calls bytes a string when the connector has encoded them.
                    let is_binary = matches!(field.data_type(), DataType::Binary | DataType::BinaryView);
                    match values.source.binaries.filter(|_| is_binary && form == Form::Plain) {
                        Some(BinariesIn::Base64) => Form::Bytes,
                        Some(BinariesIn::Hex) => Form::Hex,
                        None => form,
                    }
                };
                fields.iter().map(form).collect()
            }
        });
        all.push(forms.clone());
    }
    all
}
