//! The large values that rows had when they were changed, for a history. Pure.
//!
//! The changes of one row form a chain, also when its key changes. A value that is left out is that of the change before it. At
//! the start of a chain it is the one that the row had before all of them, which the database has only if nothing has set it since.

use std::collections::{BTreeMap, BTreeSet};

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{DataType, UInt64Type};
use arrow::util::display::array_value_to_string;
use bytes::Bytes;
use lake_engine_base::Result;

use super::super::pgoutput::{Tuple, Value};
use super::{Change, Changes, Clock, Key};

/// Rows whose large values must be looked up as they were before the changes at hand.
pub struct Lookup {
    /// With the columns of changes, of which only `keys` have values.
    pub rows: RecordBatch,
    /// The columns that identify a row.
    pub keys: Vec<String>,
    /// The columns that are wanted.
    pub columns: Vec<String>,
}

/// The inserts and updates of one row.
#[derive(Debug, Default)]
struct Chain {
    /// The change that has the key which the row had at first.
    origin: usize,
    members: Vec<usize>,
    is_deleted: bool,
    /// The row of the database, if it agrees with the last change although another transaction id has written it. That may be
    /// the id of a savepoint.
    similar: Option<Tuple>,
}

/// The chains that lack values, by positions among the waiting changes.
#[derive(Debug, Default)]
pub(in crate::wal) struct Chains {
    pub(in crate::wal) identity: Vec<usize>,
    open: Vec<Chain>,
    /// NULL in the columns that nothing reads.
    blanks: Tuple,
}

impl Chains {
    /// Fills in what earlier changes have, and NULL in columns that are `unused`.
    pub(in crate::wal) fn new(changes: &mut Changes, unused: &BTreeSet<String>) -> Self {
        if !changes.waiting.iter().any(Change::has_holes) {
            return Self::default();
        }
        let identity = changes.identity();
        let blank = |name: &String| if unused.contains(name) { Value::Null } else { Value::Unchanged };
        let blanks: Tuple = changes.table.columns.iter().map(|column| blank(&column.name)).collect();
        let mut chains = Self { open: link(&changes.waiting, &identity), identity, blanks };
        for chain in &chains.open {
            let mut before = chains.blanks.clone();
            for member in &chain.members {
                let Some(change) = changes.waiting.get_mut(*member) else { continue };
                fill(change, &before);
                before.clone_from(&change.values);
            }
        }
        chains.drop_complete(changes);
        chains
    }

    /// The rows that the database may still have with their values: the number of the chain, and its last key.
    pub(in crate::wal) fn live_keys(&self, changes: &Changes) -> Vec<(usize, Key)> {
        let key = |(number, chain): (usize, &Chain)| {
            let last = changes.waiting.get(*chain.members.last()?)?;
            (!chain.is_deleted && last.has_holes()).then(|| (number, last.values_at(&self.identity)))
        };
        self.open.iter().enumerate().filter_map(key).collect()
    }

    /// Takes values from the `row` that the database has now, which transaction `xmin` has written.
    pub(in crate::wal) fn take_current(&mut self, changes: &mut Changes, number: usize, xmin: u32, row: Tuple) {
        let unfinished = changes.waiting.last().filter(|_| changes.is_full()).map(|change| change.transaction);
        let Some(chain) = self.open.get_mut(number) else { return };
        let Some(last) = chain.members.last().and_then(|last| changes.waiting.get(*last)) else { return };
        if last.transaction != xmin || unfinished == Some(xmin) {
            let mut values = last.values.iter().zip(&row).zip(&self.blanks);
            let agrees = values.all(|((logged, now), blank)| logged == now || logged == blank);
            chain.similar = agrees.then_some(row);
            return;
        }
        let kept = |(logged, now): (&Value, Value)| if *logged == Value::Unchanged { now } else { Value::Unchanged };
        let never_set: Tuple = last.values.iter().zip(row).map(kept).collect();
        fill_all(changes, &chain.members, &never_set);
    }

    /// What is still unknown; `None` when nothing is.
    ///
    /// # Errors
    /// As [`Changes::batch`].
    pub(in crate::wal) fn lookup(&mut self, changes: &Changes) -> Result<Option<Lookup>> {
        self.drop_complete(changes);
        if self.open.is_empty() {
            return Ok(None);
        }
        let mut origins = Changes::new(changes.table.clone(), Clock::default(), true);
        let mut wanted = BTreeSet::new();
        for chain in &self.open {
            origins.waiting.extend(changes.waiting.get(chain.origin).cloned());
            let Some(first) = chain.members.first().and_then(|first| changes.waiting.get(*first)) else { continue };
            let values = first.values.iter().enumerate();
            wanted.extend(values.filter(|(_, value)| **value == Value::Unchanged).map(|(column, _)| column));
        }
        let name = |column: &usize| changes.table.columns.get(*column).map(|column| column.name.clone());
        let keys = self.identity.iter().filter_map(name).collect();
        Ok(Some(Lookup { rows: origins.batch()?, keys, columns: wanted.iter().filter_map(name).collect() }))
    }

    /// Takes answers to [`Self::lookup`]: the number of its row as `UInt64`, then some of the wanted columns.
    pub(in crate::wal) fn take_earlier(&self, changes: &mut Changes, found: &RecordBatch) {
        let Some(numbers) = found.columns().first().and_then(|first| first.as_primitive_opt::<UInt64Type>()) else {
            return;
        };
        let columns: Vec<_> = changes.table.columns.iter().map(|column| found.column_by_name(&column.name)).collect();
        for (row, number) in numbers.values().iter().enumerate() {
            let Some(chain) = usize::try_from(*number).ok().and_then(|number| self.open.get(number)) else { continue };
            let texts = columns.iter().map(|column| column.and_then(|column| as_logged(column.as_ref(), row)));
            let values: Tuple =
                texts.map(|text| text.map_or(Value::Unchanged, |text| Value::Text(Bytes::from(text)))).collect();
            fill_all(changes, &chain.members, &values);
        }
    }

    /// Leaves out the changes whose values nothing has, and returns their number. Each has a later change behind it.
    pub(in crate::wal) fn finish(self, changes: &mut Changes) -> usize {
        for chain in &self.open {
            if let (Some(last), Some(row)) = (chain.members.last(), &chain.similar) {
                fill_all(changes, &[*last], row);
            }
        }
        let count = changes.waiting.len();
        changes.waiting.retain(|change| change.op == "delete" || !change.has_holes());
        count - changes.waiting.len()
    }

    fn drop_complete(&mut self, changes: &Changes) {
        let has_holes = |member: &usize| changes.waiting.get(*member).is_some_and(Change::has_holes);
        self.open.retain(|chain| chain.members.first().is_some_and(has_holes));
    }
}

fn link(changes: &[Change], identity: &[usize]) -> Vec<Chain> {
    let mut live: BTreeMap<Key, Chain> = BTreeMap::new();
    let mut ended: Vec<Chain> = Vec::new();
    for (index, change) in changes.iter().enumerate() {
        let key = change.values_at(identity);
        let earlier = if change.has_old_row { ended.pop() } else { live.remove(&key) };
        let mut chain = earlier.unwrap_or_else(|| Chain { origin: index, ..Chain::default() });
        chain.is_deleted = change.op == "delete";
        if chain.is_deleted {
            ended.push(chain);
        } else {
            chain.members.push(index);
            live.insert(key, chain);
        }
    }
    ended.extend(live.into_values());
    ended
}

fn fill(change: &mut Change, values: &[Value]) {
    for (hole, value) in change.values.iter_mut().zip(values) {
        if *hole == Value::Unchanged {
            hole.clone_from(value);
        }
    }
}

fn fill_all(changes: &mut Changes, members: &[usize], values: &[Value]) {
    for member in members {
        if let Some(change) = changes.waiting.get_mut(*member) {
            fill(change, values);
        }
    }
}

/// A stored value as the log writes it. `None` for NULL, which is never left out, and for types that are written otherwise.
fn as_logged(column: &dyn Array, row: usize) -> Option<String> {
    if column.is_null(row) {
        return None;
    }
    let shown = || array_value_to_string(column, row).ok();
    match column.data_type() {
        DataType::Utf8 | DataType::Utf8View | DataType::LargeUtf8 => shown(),
        DataType::Binary | DataType::BinaryView | DataType::LargeBinary => Some(format!("\\x{}", shown()?)),
        DataType::List(_) => {
            let elements = column.as_list_opt::<i32>()?.value(row);
            let element = |at: usize| -> Option<String> {
                if elements.is_null(at) {
                    return Some("NULL".to_owned());
                }
                Some(format!("\"{}\"", as_logged(elements.as_ref(), at)?.replace('\\', "\\\\").replace('"', "\\\"")))
            };
            Some(format!("{{{}}}", (0..elements.len()).map(element).collect::<Option<Vec<_>>>()?.join(",")))
        }
        kind if kind.is_numeric() => shown(),
        _ => None,
    }
}
