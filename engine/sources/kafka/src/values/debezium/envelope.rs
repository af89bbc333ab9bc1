//! What a record says of a row: in an envelope with the row before and after its change, or the row alone, as
//! `ExtractNewRecordState` leaves it. Pure.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use lake_engine_files::text::shown;
use serde_json::value::RawValue;

use super::cell::is_left_out;
use super::schema::Origin;
use crate::order::{LogPosition, Stamp};
use crate::record::Record;

/// No log gets so long. A table that has positions of its log can therefore go on with offsets.
const BEHIND_POSITIONS: i64 = 1 << 62;

/// Values by the names of their columns.
pub(super) type Members<'a> = BTreeMap<String, &'a RawValue>;

/// What became of a row.
#[derive(Debug, Clone, Default)]
pub(super) struct Change<'a> {
    /// Place of the record that says it.
    pub(super) record: usize,
    /// As [`lake_job::change::OP`] has it.
    pub(super) op: Option<&'static str>,
    pub(super) sequence: Option<i64>,
    /// For a row of a snapshot, the position in the log at which that was taken.
    pub(super) snapshot: Option<i64>,
    /// In microseconds since 1970.
    pub(super) changed_us: Option<i64>,
    /// Where the record has both the time and the position of the database.
    pub(super) stamp: Option<Stamp>,
    pub(super) values: Members<'a>,
    /// What says how the values are written.
    pub(super) schema: Option<Origin<'a>>,
}

impl Change<'_> {
    /// The row of a record that cannot be read.
    pub(super) fn unreadable(record: usize) -> Self {
        Self { record, ..Self::default() }
    }

    /// The value of a column in JSON. Some databases have all names in upper case.
    pub(super) fn value(&self, column: &str) -> &str {
        let in_any_case =
            || self.values.iter().find(|(name, _)| name.eq_ignore_ascii_case(column)).map(|(_, value)| value);
        self.values.get(column).or_else(in_any_case).map_or("null", |value| value.get())
    }
}

/// The schema that a record in JSON brings with it.
pub(super) fn embedded_schema(json: &str) -> Option<&str> {
    unwrapped(members(json)?).0
}

/// The changes that a record describes; `avro` is its schema in a registry. What is wrong with it otherwise.
pub(super) fn changes<'a>(
    at: usize,
    record: &Record,
    json: &'a str,
    avro: Option<&'a str>,
) -> Result<Vec<Change<'a>>, String> {
    if json == "null" {
        return Ok(Vec::new());
    }
    let found = members(json).ok_or_else(|| format!("expected a JSON object, found {}", shown(json)))?;
    let (embedded, payload) = unwrapped(found);
    let Some(payload) = payload else { return Ok(Vec::new()) };
    let schema = avro.map(Origin::Avro).or(embedded.map(Origin::Connect));
    let change = Change { record: at, schema, ..Change::default() };
    // A message has no rows, and some converters leave out members that are NULL.
    let has_content = ["after", "before", "message"].into_iter().any(|name| payload.contains_key(name));
    let is_flat = payload.contains_key("__deleted");
    let is_envelope = payload.contains_key("op") && payload.contains_key("source") && has_content && !is_flat;
    if is_envelope { enveloped(change, record, &payload) } else { flattened(change, record, payload) }
}

/// The changes of a record in the order of its partition, whatever positions they have in the log.
///
/// No position is right for a row of an incremental snapshot. It is newer than the changes before it, and older than those of a
/// transaction that commits later, which may have any earlier position.
pub(super) fn by_offset<'a>(mut changes: Vec<Change<'a>>, record: &Record) -> Vec<Change<'a>> {
    let last = BEHIND_POSITIONS.saturating_add(sequence(None, record));
    for (change, below) in changes.iter_mut().rev().zip(0_i64..) {
        change.sequence = Some(last.saturating_sub(below));
        change.snapshot = None;
    }
    changes
}

fn members(json: &str) -> Option<Members<'_>> {
    serde_json::from_str(json).ok()
}

/// Schema and payload, where the converter has put both into the record. No payload is a tombstone.
fn unwrapped(found: Members<'_>) -> (Option<&str>, Option<Members<'_>>) {
    if let (2, Some(schema), Some(payload)) = (found.len(), found.get("schema"), found.get("payload")) {
        let row = members(payload.get());
        if schema.get().starts_with('{') && (row.is_some() || payload.get() == "null") {
            return (Some(schema.get()), row);
        }
    }
    (None, Some(found))
}

/// A whole number, which may stand in quotes.
fn number(values: &Members<'_>, names: &[&str]) -> Option<i64> {
    names.iter().find_map(|name| values.get(*name)?.get().trim_matches('"').parse().ok())
}

fn text<'a>(values: &Members<'a>, name: &str) -> Option<&'a str> {
    let raw: &'a RawValue = values.get(name).copied()?;
    raw.get().strip_prefix('"')?.strip_suffix('"')
}

/// A position in the log where the source has one, else one that rises with the offset. The one below is free, for the row as
/// it was: positions of PostgreSQL's log are multiples of eight.
fn sequence(position: Option<i64>, record: &Record) -> i64 {
    position.unwrap_or_else(|| record.offset.saturating_mul(2).saturating_add(1))
}

/// The moment of a change, from its names in microseconds and milliseconds; else that of the record.
fn changed_us(values: &Members<'_>, micros: &[&str], millis: &[&str], record: &Record) -> i64 {
    let from_millis = |millis: i64| millis.saturating_mul(1000);
    let of_source = number(values, micros).or_else(|| number(values, millis).map(from_millis));
    of_source.unwrap_or_else(|| from_millis(record.timestamp_ms))
}

/// The offset of the record that has given a change this sequence, where that is no position of a log.
pub(crate) fn offset_of(sequence: i64) -> i64 {
    sequence % BEHIND_POSITIONS / 2
}

fn stamp(source: &Members<'_>, op: Option<&str>, record: &Record) -> Option<Stamp> {
    let changed_us = number(source, &["ts_us"]).or_else(|| number(source, &["ts_ms"])?.checked_mul(1000))?;
    let position = if let Some(lsn) = number(source, &["lsn"]) {
        // `[\"24023119\",\"24023128\"]`, of which the first may be null.
        let first = text(source, "sequence").and_then(|list| list.split(',').next());
        let last_commit = first.and_then(|first| first.trim_matches(['[', '\\', '"']).parse::<i64>().ok());
        LogPosition::Wal { lsn, last_commit }
    } else {
        let file = text(source, "file").and_then(|name| name.rsplit('.').next()?.parse::<i64>().ok()).unwrap_or(0);
        LogPosition::Binlog { file, position: number(source, &["pos"])?, row: number(source, &["row"]).unwrap_or(0) }
    };
    let key = record.key.as_ref().map(|key| BuildHasherDefault::<DefaultHasher>::default().hash_one(key));
    Some(Stamp { offset: record.offset, key, changed_us, is_snapshot: op == Some("r"), position })
}

fn enveloped<'a>(change: Change<'a>, record: &Record, payload: &Members<'a>) -> Result<Vec<Change<'a>>, String> {
    let row = |name: &str| -> Option<Members<'a>> {
        let raw: &'a RawValue = payload.get(name).copied()?;
        members(raw.get())
    };
    let source = row("source").unwrap_or_default();
    let position = number(&source, &["lsn"]);
    let sequence = sequence(position, record);
    let changed_us = changed_us(&source, &["ts_us"], &["ts_ms"], record);
    let stamp = stamp(&source, text(payload, "op"), record);
    let change = Change { stamp, sequence: Some(sequence), changed_us: Some(changed_us), ..change };
    let (before, after) = (row("before"), row("after"));
    let op = text(payload, "op").unwrap_or_default();
    match (op, before, after) {
        ("c", _, Some(values)) => Ok(vec![Change { op: Some("insert"), values, ..change }]),
        ("r", _, Some(values)) => Ok(vec![Change { op: Some("insert"), snapshot: position, values, ..change }]),
        ("u", None, Some(values)) => Ok(vec![Change { op: Some("update"), values, ..change }]),
        ("u", Some(before), Some(mut values)) => {
            for (name, value) in &mut values {
                let known = before.get(name).filter(|known| known.get() != "null");
                if let Some(known) = known.filter(|_| is_left_out(value.get())) {
                    *value = *known;
                }
            }
            let sequence = Some(sequence.saturating_sub(1));
            let deleted = Change { op: Some("delete"), sequence, values: before, ..change.clone() };
            Ok(vec![deleted, Change { op: Some("update"), values, ..change }])
        }
        ("d", Some(values), _) => Ok(vec![Change { op: Some("delete"), values, ..change }]),
        ("t", ..) => Ok(vec![Change { op: Some("truncate"), ..change }]),
        // A message of a program, which is about no row.
        ("m", ..) => Ok(Vec::new()),
        _ if text(payload, "after").is_some() => {
            let advice = "for MongoDB, flatten changes with ExtractNewDocumentState and \
                          delete.tombstone.handling.mode = rewrite";
            Err(format!("expected a row in 'after', found a text: {advice}"))
        }
        _ => Err(format!("expected a change with its row, found op {} without one", shown(op))),
    }
}

fn flattened<'a>(change: Change<'a>, record: &Record, values: Members<'a>) -> Result<Vec<Change<'a>>, String> {
    let Some(deleted) = values.get("__deleted") else {
        // Then a deleted row leaves nothing but a tombstone, which does not say when.
        let advice = "set delete.tombstone.handling.mode = rewrite for ExtractNewRecordState, or read the topic with \
                      format = \"json\" if rows are never deleted";
        return Err(format!("expected the envelope of Debezium or a row with '__deleted', found neither: {advice}"));
    };
    let op = match (deleted.get().trim_matches('"'), text(&values, "__op")) {
        ("true", _) => "delete",
        (_, Some("c" | "r")) => "insert",
        _ => "update",
    };
    let position = number(&values, &["__lsn", "__source_lsn"]);
    // `__ts_ms` is when the connector has read the change.
    let added = values.iter().filter(|(name, _)| !name.starts_with("__ts_")).filter_map(|(name, value)| {
        let name = name.strip_prefix("__source_").or_else(|| name.strip_prefix("__"))?;
        Some((name.to_owned(), *value))
    });
    let source: Members<'a> = added.collect();
    let snapshot = position.filter(|_| text(&values, "__op") == Some("r"));
    let sequence = sequence(position, record);
    let changed_us = changed_us(&values, &["__source_ts_us", "__ts_us"], &["__source_ts_ms", "__ts_ms"], record);
    Ok(vec![Change {
        op: Some(op),
        sequence: Some(sequence),
        stamp: stamp(&source, text(&values, "__op"), record),
        snapshot,
        changed_us: Some(changed_us),
        values,
        ..change
    }])
}
