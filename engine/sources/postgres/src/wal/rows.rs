//! What the log says of one table, as rows with what has become of them ([`lake_job::change`]). Pure.

mod chains;
mod duplicates;

use std::collections::{BTreeMap, BTreeSet};

use arrow::array::RecordBatch;
use bytes::Bytes;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::change;
use lake_pg_values::binary::COPY_HEADER;
use lake_proto::ErrorClass;

pub(super) use self::chains::Chains;
pub use self::chains::Lookup;
pub(super) use self::duplicates::LastChange;
use super::REMEDY;
use super::pgoutput::{Message, Old, Relation, Tuple, Value};
use super::text::{binary, push_field, texts};
use crate::decode::{self, Decoder};
use crate::types::{Column, Wire};

/// Codes of errors about changes that are in the log and cannot be applied: every run fails with them until the log is passed
/// over.
pub const NOT_APPLIED: [ErrorCode; 3] =
    [ErrorCode::ChangedValue, ErrorCode::ColumnsChanged, ErrorCode::SourceTruncated];
/// So many bytes are kept in memory before they go into a file.
const ROUND_BYTES: usize = 32 << 20;
/// What a row takes besides its values.
const ROW_BYTES: usize = 64;

/// Values of some columns, as the log writes them.
pub(super) type Key = Vec<Option<Bytes>>;

/// A table as it is now.
#[derive(Debug, Clone)]
pub(super) struct Table {
    /// As the job calls it.
    pub(super) name: String,
    pub(super) id: u32,
    /// Those that the log has, without any that have a name of [`change`].
    pub(super) columns: Vec<Column>,
    /// PostgreSQL's types of the columns.
    pub(super) types: Vec<u32>,
}

/// The last values that changes got, so that the next ones are greater: positions in the log and moments of commits are not
/// always.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Clock {
    /// Of `_sequence`.
    pub sequence: i64,
    /// Of `_changed_at`, in microseconds since 2000.
    pub changed_us: i64,
}

impl Clock {
    /// The next values for something that took place at this position and moment.
    pub(super) fn next(self, lsn: u64, committed_us: i64) -> Self {
        let lsn = i64::try_from(lsn).unwrap_or(i64::MAX);
        Self {
            sequence: lsn.max(self.sequence.saturating_add(1)),
            changed_us: committed_us.max(self.changed_us.saturating_add(1)),
        }
    }
}

/// The columns of a table with those about changes.
pub(super) fn with_changes(own: &[Column]) -> Vec<Column> {
    let further = change::COLUMNS.map(|name| Column {
        name: name.to_owned(),
        wire: match name {
            change::SEQUENCE => Wire::Int8,
            change::CHANGED_AT => Wire::TimestampTz,
            change::UNCHANGED => Wire::List(Box::new(Wire::Text)),
            _ => Wire::Text,
        },
        type_name: String::new(),
        as_text: false,
        nullable: true,
    });
    own.iter().cloned().chain(further).collect()
}

/// A change that waits to be written.
#[derive(Debug, Clone)]
struct Change {
    op: &'static str,
    clock: Clock,
    transaction: u32,
    /// In the order of the table's columns.
    values: Tuple,
    /// The change before it deletes the row that it replaces.
    has_old_row: bool,
}

impl Change {
    fn has_holes(&self) -> bool {
        self.values.contains(&Value::Unchanged)
    }

    /// The values of these columns, of which none is NULL.
    fn key(&self, columns: &[usize]) -> Vec<Bytes> {
        self.values_at(columns).into_iter().map(Option::unwrap_or_default).collect()
    }

    fn values_at(&self, columns: &[usize]) -> Key {
        let text = |column: &usize| match self.values.get(*column) {
            Some(Value::Text(text)) => Some(text.clone()),
            Some(Value::Null | Value::Unchanged) | None => None,
        };
        columns.iter().map(text).collect()
    }
}

/// Large values that the log leaves out because they stayed as they were.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Holes {
    /// Columns that identify a row, by their positions.
    pub(super) keys: Vec<usize>,
    /// Columns whose values are missing.
    pub(super) columns: Vec<usize>,
    /// The keys of the rows.
    pub(super) rows: BTreeSet<Vec<Bytes>>,
    /// The transactions that have changed them.
    pub(super) transactions: BTreeSet<u32>,
}

/// The transaction that the next changes belong to.
#[derive(Debug, Clone, Copy)]
struct Transaction {
    /// Where the entry of its commit begins.
    final_lsn: u64,
    /// Of `_changed_at`.
    changed_us: i64,
    xid: u32,
}

/// Where the log has the columns of the table.
#[derive(Debug)]
struct Layout {
    places: Vec<Option<usize>>,
    /// Of the log's columns, whether they identify a row.
    are_keys: Vec<bool>,
}

/// Collects the changes of a table.
#[derive(Debug)]
pub(super) struct Changes {
    pub(super) table: Table,
    /// They go into a table that has one row for each key.
    are_applied: bool,
    layout: Option<Layout>,
    pub(super) clock: Clock,
    transaction: Option<Transaction>,
    waiting: Vec<Change>,
    /// The `_sequence` of each waiting change after which the table may have been altered.
    altered_after: Vec<i64>,
    bytes: usize,
    pub(super) has_updates: bool,
    pub(super) has_deletes: bool,
}

impl Changes {
    /// Of this table, after those that the clock has seen.
    pub(super) fn new(table: Table, clock: Clock, are_applied: bool) -> Self {
        let (layout, transaction, waiting) = (None, None, Vec::new());
        Self {
            table,
            are_applied,
            layout,
            clock,
            transaction,
            waiting,
            altered_after: Vec::new(),
            bytes: 0,
            has_updates: false,
            has_deletes: false,
        }
    }

    /// Whether both are about the same table with the same columns.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let (one, other) = (&self.table, &other.table);
        let are_named_alike = one.columns.iter().zip(&other.columns).all(|(one, other)| one.name == other.name);
        one.id == other.id && one.types == other.types && are_named_alike
    }

    /// For the connection that has sent the `earlier` changes, which are [like](Self::is_like) these.
    pub(super) fn after(self, earlier: Self) -> Self {
        Self { layout: earlier.layout, ..self }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether [`Self::batch`] should be taken before more comes.
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= ROUND_BYTES
    }

    /// Begins a transaction whose commit has this position and moment.
    pub(super) fn begin(&mut self, final_lsn: u64, committed_us: i64, xid: u32) {
        let changed_us = self.clock.next(final_lsn, committed_us).changed_us;
        self.transaction = Some(Transaction { final_lsn, changed_us, xid });
    }

    /// The `_changed_at` of the transaction at hand, if its commit has this position and it has changed the table.
    pub(super) fn changed_us(&self, final_lsn: u64) -> Option<i64> {
        let own = self.transaction.filter(|transaction| transaction.final_lsn == final_lsn)?;
        (own.changed_us == self.clock.changed_us).then_some(own.changed_us)
    }

    /// Ends the transaction.
    pub(super) fn commit(&mut self) {
        self.transaction = None;
    }

    /// Whether a transaction has begun and not ended.
    pub(super) fn is_inside(&self) -> bool {
        self.transaction.is_some()
    }

    /// Takes the next message of the log.
    ///
    /// # Errors
    /// `data-quality`: columns were changed in a way that rows do not show (code `columns-changed`), or the table was emptied
    /// and its rows would have to go from a table with keys (code `source-truncated`).
    pub(super) fn take(&mut self, message: Message) -> Result<()> {
        let id = self.table.id;
        match message {
            Message::Relation(relation) if relation.id == id => {
                self.layout = Some(layout(&self.table, &relation)?);
                self.altered_after.extend(self.waiting.last().map(|change| change.clock.sequence));
            }
            Message::Insert { relation, new } if relation == id => self.push("insert", &new)?,
            Message::Update { relation, old, new } if relation == id => self.update(old, new)?,
            Message::Delete { relation, old: Old::Key(row) | Old::Row(row) } if relation == id => {
                self.push("delete", &row)?;
            }
            Message::Truncate(relations) if relations.contains(&id) => self.truncate()?,
            // Of other tables, or about none.
            Message::Relation(_)
            | Message::Insert { .. }
            | Message::Update { .. }
            | Message::Delete { .. }
            | Message::Truncate(_)
            | Message::Other => {}
        }
        Ok(())
    }

    /// An update is the row that was there, which is deleted, and the new one. Without the first where the log does not have
    /// it: then the key is still the same.
    fn update(&mut self, old: Option<Old>, mut new: Tuple) -> Result<()> {
        let Some(old) = old else { return self.push("update", &new) };
        let (is_whole, old) = match old {
            Old::Key(row) => (false, row),
            Old::Row(row) => (true, row),
        };
        let are_keys = self.layout.as_ref().map(|layout| layout.are_keys.as_slice()).unwrap_or_default();
        for (column, (value, before)) in new.iter_mut().zip(&old).enumerate() {
            let is_known = is_whole || are_keys.get(column) == Some(&true);
            if *value == Value::Unchanged && is_known {
                *value = before.clone();
            }
        }
        self.push("delete", &old)?;
        self.push("update", &new)?;
        if let Some(update) = self.waiting.last_mut() {
            update.has_old_row = true;
        }
        Ok(())
    }

    fn truncate(&mut self) -> Result<()> {
        if !self.are_applied {
            return self.add("truncate", vec![Value::Null; self.table.columns.len()]);
        }
        let message =
            format!("table {} was emptied by TRUNCATE, which does not say what rows it had: {REMEDY}", self.table.name);
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::SourceTruncated, message))
    }

    /// Adds a row whose values are in the order of the log.
    fn push(&mut self, op: &'static str, row: &[Value]) -> Result<()> {
        let Some(layout) = &self.layout else {
            return Err(EngineError::internal(format!("the log has no columns of table {}", self.table.name)));
        };
        let value = |place: &Option<usize>| place.and_then(|place| row.get(place)).cloned().unwrap_or(Value::Null);
        let values = layout.places.iter().map(value).collect();
        self.add(op, values)
    }

    fn add(&mut self, op: &'static str, values: Tuple) -> Result<()> {
        let Some(Transaction { final_lsn, changed_us, xid }) = self.transaction else {
            return Err(EngineError::internal("the log has a change outside of a transaction"));
        };
        let sequence = self.clock.next(final_lsn, 0).sequence;
        self.clock = Clock { sequence, changed_us };
        let length = |value: &Value| match value {
            Value::Text(bytes) => bytes.len(),
            Value::Null | Value::Unchanged => 0,
        };
        self.bytes += ROW_BYTES + values.iter().map(length).sum::<usize>();
        self.waiting.push(Change { op, clock: self.clock, transaction: xid, values, has_old_row: false });
        self.has_updates |= op == "update";
        self.has_deletes |= op == "delete";
        Ok(())
    }

    /// The columns that identify a row in the log.
    fn identity(&self) -> Vec<usize> {
        let Some(Layout { places, are_keys }) = &self.layout else { return Vec::new() };
        let is_key = |place: &Option<usize>| place.and_then(|place| are_keys.get(place)) == Some(&true);
        places.iter().enumerate().filter(|(_, place)| is_key(place)).map(|(at, _)| at).collect()
    }

    /// Those of the waiting changes.
    pub(super) fn transactions(&self) -> BTreeSet<u32> {
        self.waiting.iter().map(|change| change.transaction).collect()
    }

    /// What has to be asked for before the changes can be applied; `None` when they are complete.
    ///
    /// # Errors
    /// `invalid-job` (code `source-no-key`) when nothing identifies the rows.
    pub(super) fn holes(&self) -> Result<Option<Holes>> {
        let mut holes = Holes::default();
        if !self.are_applied || !self.waiting.iter().any(Change::has_holes) {
            return Ok(None);
        }
        holes.keys = self.identity();
        if holes.keys.is_empty() {
            let message = format!("nothing identifies the rows of table {}: give it a primary key", self.table.name);
            return Err(EngineError::invalid("source-no-key", message));
        }
        let mut columns = BTreeSet::new();
        for change in self.waiting.iter().filter(|change| change.has_holes()) {
            let values = change.values.iter().enumerate();
            columns.extend(values.filter(|(_, value)| **value == Value::Unchanged).map(|(column, _)| column));
            holes.rows.insert(change.key(&holes.keys));
            holes.transactions.insert(change.transaction);
        }
        holes.columns = columns.into_iter().collect();
        Ok(Some(holes))
    }

    /// Puts in what was found for `holes`: for the key of each row its values in these columns. A row that is not there any
    /// more was deleted after its change, and the log comes to that: the change is left out.
    pub(super) fn fill(&mut self, holes: &Holes, found: &BTreeMap<Vec<Bytes>, Vec<Value>>) {
        for change in self.waiting.iter_mut().filter(|change| change.has_holes()) {
            let Some(row) = found.get(&change.key(&holes.keys)) else { continue };
            for (column, value) in holes.columns.iter().zip(row) {
                if let Some(hole) = change.values.get_mut(*column).filter(|hole| **hole == Value::Unchanged) {
                    hole.clone_from(value);
                }
            }
        }
        self.waiting.retain(|change| !change.has_holes());
    }

    /// The changes so far.
    ///
    /// # Errors
    /// `data-quality` (code `changed-value`) for a value without counterpart; as [`Decoder::feed`] and [`Decoder::batch`].
    pub(super) fn batch(&mut self) -> Result<RecordBatch> {
        self.decoded().map_err(|error| {
            if error.kind() != ErrorCode::SourceValue {
                return error;
            }
            // The log keeps the value when the row is corrected, and a query has no changes.
            let found = error.0.message.strip_suffix(decode::ADVICE).unwrap_or(&error.0.message);
            let message =
                format!("in a change of table {}, {found}: correct the row there, and {REMEDY}", self.table.name);
            EngineError::new(ErrorClass::DataQuality, ErrorCode::ChangedValue, message)
        })
    }

    fn decoded(&mut self) -> Result<RecordBatch> {
        let mut decoder = Decoder::new(&with_changes(&self.table.columns), self.waiting.len());
        decoder.feed(COPY_HEADER)?;
        self.bytes = 0;
        self.altered_after.clear();
        for change in std::mem::take(&mut self.waiting) {
            decoder.feed(&self.row(&change)?)?;
        }
        decoder.feed(&(-1_i16).to_be_bytes())?;
        decoder.end_copy()?;
        decoder.batch()
    }

    /// A change as a row of binary COPY.
    fn row(&self, change: &Change) -> Result<Vec<u8>> {
        let too_large = || EngineError::internal(format!("a row of table {} is too large", self.table.name));
        let count = i16::try_from(self.table.columns.len() + change::COLUMNS.len()).map_err(|_| too_large())?;
        let mut row = count.to_be_bytes().to_vec();
        let mut unchanged: Vec<&str> = Vec::new();
        for (column, value) in self.table.columns.iter().zip(&change.values) {
            let value = match value {
                Value::Null => None,
                Value::Unchanged => {
                    unchanged.push(&column.name);
                    None
                }
                Value::Text(text) => Some(self.value(column, text)?),
            };
            push_field(&mut row, value.as_deref()).ok_or_else(too_large)?;
        }
        push_field(&mut row, Some(change.op.as_bytes())).ok_or_else(too_large)?;
        push_field(&mut row, Some(&change.clock.sequence.to_be_bytes())).ok_or_else(too_large)?;
        push_field(&mut row, Some(&change.clock.changed_us.to_be_bytes())).ok_or_else(too_large)?;
        let names = texts(&unchanged).ok_or_else(too_large)?;
        push_field(&mut row, names.as_deref()).ok_or_else(too_large)?;
        Ok(row)
    }

    fn value(&self, column: &Column, text: &[u8]) -> Result<Vec<u8>> {
        // Boxes have commas themselves.
        let separator = if column.type_name == "_box" { b';' } else { b',' };
        binary(&column.wire, text, separator).ok_or_else(|| {
            let (name, kind) = (&column.name, &column.type_name);
            EngineError::internal(format!("column '{name}' of table {} has a value that is no {kind}", self.table.name))
        })
    }
}

/// Compares the table with what it was when the next changes were made.
fn layout(table: &Table, relation: &Relation) -> Result<Layout> {
    let changed = |what: String| {
        let message = format!("{what} since the changes of table {} were read: {REMEDY}", table.name);
        EngineError::new(ErrorClass::DataQuality, ErrorCode::ColumnsChanged, message)
    };
    let mut places = Vec::with_capacity(table.columns.len());
    for (column, type_id) in table.columns.iter().zip(&table.types) {
        let place = relation.columns.iter().position(|found| found.name == column.name);
        if place.and_then(|place| relation.columns.get(place)).is_some_and(|found| found.type_id != *type_id) {
            return Err(changed(format!("column '{}' has got another type", column.name)));
        }
        places.push(place);
    }
    // One that is new is NULL in earlier changes, and one that is gone is left out. Both together may be one that was renamed.
    let is_known =
        |name: &str| change::COLUMNS.contains(&name) || table.columns.iter().any(|column| column.name == name);
    let gone = relation.columns.iter().find(|found| !is_known(&found.name));
    let new = table.columns.iter().zip(&places).find(|(_, place)| place.is_none());
    if let (Some(gone), Some((new, _))) = (gone, new) {
        return Err(changed(format!("column '{}' is gone and '{}' is new, or it was renamed,", gone.name, new.name)));
    }
    Ok(Layout { places, are_keys: relation.columns.iter().map(|column| column.is_key).collect() })
}

#[cfg(test)]
mod tests;
