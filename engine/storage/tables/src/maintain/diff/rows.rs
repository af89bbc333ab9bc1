//! Rows that two versions do not have equally often, counted as added, removed or changed. Pure.

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::Int64Type;
use arrow::row::{OwnedRow, Row, RowConverter, SortField};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::{EngineError, Result};
use serde::Serialize;

use super::TableDiff;

/// Characters of a value that are kept to be shown.
const MOST_CHARACTERS: usize = 200;

/// A value as text; null for NULL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// The column's name.
    pub column: String,
    /// The value.
    pub value: Option<String>,
}

/// A row that is in both versions, with other values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ChangedRow {
    /// What it is known by.
    pub keys: Vec<Cell>,
    /// The values that are not the same.
    pub cells: Vec<ChangedCell>,
}

/// A value that is another one now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ChangedCell {
    /// The column's name.
    pub column: String,
    /// The value in the earlier version.
    pub from: Option<String>,
    /// The value in the later one.
    pub to: Option<String>,
}

/// Counts rows that come in the order of their keys. The last column of each batch says how often a row is in the later
/// version more than in the earlier one.
pub(super) struct Tally {
    names: Vec<String>,
    /// Positions of the columns by which rows are known; empty = each row is another one.
    keys: Vec<usize>,
    examples: usize,
    converter: Option<RowConverter>,
    group: Option<Group>,
    found: TableDiff,
}

/// The rows with one key, so far.
#[derive(Default)]
struct Group {
    key: Option<OwnedRow>,
    removed: u64,
    added: u64,
    /// The first of the removed ones, if it is to be shown.
    from: Option<Vec<Option<String>>>,
    to: Option<Vec<Option<String>>>,
}

impl Tally {
    pub(super) fn new(names: Vec<String>, keys: Vec<usize>, examples: usize) -> Self {
        Self { names, keys, examples, converter: None, group: None, found: TableDiff::default() }
    }

    /// Takes the next rows.
    ///
    /// # Errors
    /// `internal` for batches with other columns.
    pub(super) fn take(&mut self, batch: &RecordBatch) -> Result<()> {
        let wrong = || EngineError::internal("the rows that differ have other columns");
        let Some((counts, columns)) = batch.columns().split_last() else { return Err(wrong()) };
        let counts = counts.as_primitive_opt::<Int64Type>().ok_or_else(wrong)?;
        let keys: Vec<ArrayRef> = self.keys.iter().filter_map(|at| columns.get(*at).cloned()).collect();
        let keys = match self.keys.as_slice() {
            [] => None,
            _ => Some(self.converter(&keys)?.convert_columns(&keys)?),
        };
        let options = FormatOptions::default();
        let texts: Vec<ArrayFormatter<'_>> = columns
            .iter()
            .map(|column| ArrayFormatter::try_new(column.as_ref(), &options))
            .collect::<Result<_, _>>()?;
        for row in 0..batch.num_rows() {
            let key = keys.as_ref().map(|keys| keys.row(row));
            self.begin(key);
            let is_shown = self.has_room();
            let values = || -> Vec<Option<String>> {
                let value = |(column, texts): (&ArrayRef, &ArrayFormatter<'_>)| {
                    column.is_valid(row).then(|| texts.value(row).to_string().chars().take(MOST_CHARACTERS).collect())
                };
                columns.iter().zip(&texts).map(value).collect()
            };
            let (group, count) = (self.group.get_or_insert_default(), counts.value(row));
            let (sum, first) = match count < 0 {
                true => (&mut group.removed, &mut group.from),
                false => (&mut group.added, &mut group.to),
            };
            *sum = sum.saturating_add(count.unsigned_abs());
            if is_shown && first.is_none() {
                *first = Some(values());
            }
        }
        Ok(())
    }

    /// Made with the types of the first batch.
    fn converter(&mut self, keys: &[ArrayRef]) -> Result<&mut RowConverter> {
        let converter = match self.converter.take() {
            Some(converter) => converter,
            None => RowConverter::new(keys.iter().map(|key| SortField::new(key.data_type().clone())).collect())?,
        };
        Ok(self.converter.insert(converter))
    }

    /// Ends the group at hand unless the next row has its key.
    fn begin(&mut self, key: Option<Row<'_>>) {
        let is_same = match (self.group.as_ref().and_then(|group| group.key.as_ref()), &key) {
            (Some(known), Some(key)) => known.row() == *key,
            _ => false,
        };
        if !is_same {
            self.end();
            self.group = Some(Group { key: key.map(|key| key.owned()), ..Group::default() });
        }
    }

    fn has_room(&self) -> bool {
        let found = &self.found;
        let shown = [found.added_rows.len(), found.removed_rows.len(), found.changed_rows.len()];
        shown.into_iter().any(|shown| shown < self.examples)
    }

    fn end(&mut self) {
        let Some(group) = self.group.take() else { return };
        let changed = if self.keys.is_empty() { 0 } else { group.added.min(group.removed) };
        self.found.changed += changed;
        self.found.added += group.added - changed;
        self.found.removed += group.removed - changed;
        match (group.from, group.to) {
            (Some(from), Some(to)) if self.found.changed_rows.len() < self.examples => {
                self.found.changed_rows.push(changed_row(&self.names, &self.keys, from, to));
            }
            (None, Some(to)) if self.found.added_rows.len() < self.examples => {
                self.found.added_rows.push(cells(&self.names, to));
            }
            (Some(from), None) if self.found.removed_rows.len() < self.examples => {
                self.found.removed_rows.push(cells(&self.names, from));
            }
            _ => {}
        }
    }

    /// Puts what was counted into the difference.
    pub(super) fn finish(mut self, found: &mut TableDiff) {
        self.end();
        let TableDiff { added, removed, changed, added_rows, removed_rows, changed_rows, .. } = self.found;
        (found.added, found.removed, found.changed) = (added, removed, changed);
        (found.added_rows, found.removed_rows, found.changed_rows) = (added_rows, removed_rows, changed_rows);
    }
}

fn cells(names: &[String], values: Vec<Option<String>>) -> Vec<Cell> {
    names.iter().zip(values).map(|(name, value)| Cell { column: name.clone(), value }).collect()
}

fn changed_row(names: &[String], keys: &[usize], from: Vec<Option<String>>, to: Vec<Option<String>>) -> ChangedRow {
    let cell = |at: &usize| Some(Cell { column: names.get(*at)?.clone(), value: to.get(*at)?.clone() });
    let known = keys.iter().filter_map(cell).collect();
    let both = names.iter().zip(from.into_iter().zip(to));
    let other = both.filter(|(_, (from, to))| from != to);
    let cells = other.map(|(name, (from, to))| ChangedCell { column: name.clone(), from, to });
    ChangedRow { keys: known, cells: cells.collect() }
}
