//! What is decided about keys: the columns that rows have on their way to a decision, and those that the answer has. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int8Array, Int32Array, Int64Array, RecordBatch, new_null_array};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use lake_engine_base::Result;
use lake_engine_delta::{FILE, ROW_NUMBER};
use serde::{Deserialize, Serialize};

use super::batches::{At, Batches};

/// Where a row comes from: a column after those of the table.
pub const ORIGIN: &str = "_lake_origin";
/// Whether a change deletes its key: the next column. Those after it are the row's file and its number there.
pub const IS_DELETE: &str = "_lake_is_delete";
/// What became of a row, in the answer: a column after those of the table. The row's file follows.
pub const OUTCOME: &str = "_lake_outcome";
/// How many rows a row of the answer stands for. After it comes the number of the table's row in its file.
pub const ROWS: &str = "_lake_rows";
/// Names of columns whose values a change leaves out because they stay as they were: the last column of rows, where changes
/// can do that.
pub const LEFT_OUT: &str = "_lake_left_out";
/// In the place of [`LEFT_OUT`]: names of columns that the file of a row lacks. They are NULL where the key has no earlier value.
pub const ABSENT: &str = "_lake_absent";
/// Columns after those of the table, of rows and of answers, without [`LEFT_OUT`].
pub(crate) const FURTHER: usize = 4;

/// Values of [`ORIGIN`], in the order in which the rows of a key come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A row that is there.
    Table,
    /// The key was deleted, by a change with these sequence values.
    Deletion,
    /// A change.
    Change,
}

impl Origin {
    pub const fn code(self) -> i8 {
        self as i8
    }

    pub fn of_code(code: i8) -> Option<Self> {
        [Self::Table, Self::Deletion, Self::Change].into_iter().find(|origin| origin.code() == code)
    }
}

/// What becomes of a row or of a key. Codes are read back by the run that wrote them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// It is new.
    Inserted,
    /// It has other values.
    Updated,
    /// As [`Self::Updated`], by a change that is no newer than the row.
    Tied,
    /// It is gone.
    Deleted,
    /// The change is the row that is there.
    Unchanged,
    /// The change is older than the row, or than the key's deletion.
    Late,
    /// There was no row to delete.
    UnmatchedDelete,
    /// The key was deleted, which the outcomes of its rows have counted.
    Remembered,
    /// As [`Self::UnmatchedDelete`], by a deletion that is remembered.
    KnownDelete,
}

impl Outcome {
    pub const ALL: [Self; 9] = [
        Self::Inserted,
        Self::Updated,
        Self::Tied,
        Self::Deleted,
        Self::Unchanged,
        Self::Late,
        Self::UnmatchedDelete,
        Self::Remembered,
        Self::KnownDelete,
    ];

    pub fn code(self) -> i8 {
        Self::ALL.iter().zip(0..).find(|(outcome, _)| **outcome == self).map_or(-1, |(_, code)| code)
    }

    pub fn of_code(code: i8) -> Option<Self> {
        Self::ALL.get(usize::try_from(code).ok()?).copied()
    }
}

/// Which columns decide. Positions are those in the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The table, for messages.
    pub table: String,
    /// Columns that identify a row.
    pub keys: Vec<usize>,
    /// Those of them that are a `CHAR`, whose trailing blanks do not count.
    #[serde(default)]
    pub char_keys: Vec<usize>,
    /// Columns that say which change is newer; empty = nothing does.
    pub sequence: Vec<usize>,
    /// Columns that make two rows different.
    pub compared: Vec<usize>,
    /// Columns that changes do not have: an updated row keeps its own.
    pub kept: Vec<usize>,
    /// A key without a change is gone.
    pub is_whole: bool,
}

/// How one column of rows that are to be decided is sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SortedBy {
    pub column: usize,
    pub(crate) is_descending: bool,
}

impl SortedBy {
    pub(crate) const fn ascending(column: usize) -> Self {
        Self { column, is_descending: false }
    }

    pub(crate) const fn descending(column: usize) -> Self {
        Self { column, is_descending: true }
    }
}

/// How many of the columns of rows or of an answer are the table's.
pub fn width(rows: &Schema) -> usize {
    let can_leave_out = rows.fields().last().is_some_and(|field| field.name() == LEFT_OUT || field.name() == ABSENT);
    rows.fields().len().saturating_sub(FURTHER + usize::from(can_leave_out))
}

/// The columns of an answer about rows with the columns of `rows`.
pub(crate) fn answer(rows: &Schema) -> SchemaRef {
    let columns = rows.fields().iter().take(width(rows)).map(|field| field.as_ref().clone().with_nullable(true));
    let further = [
        Field::new(OUTCOME, DataType::Int8, true),
        Field::new(FILE, DataType::Int32, true),
        Field::new(ROWS, DataType::Int64, true),
        Field::new(ROW_NUMBER, DataType::Int64, true),
    ];
    Arc::new(Schema::new(columns.chain(further).collect::<Vec<_>>()))
}

/// A row of the answer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Picked {
    pub(crate) outcome: Outcome,
    /// The row that has its values.
    pub(crate) values: At,
    /// The row of the table that it is about.
    pub(crate) row: Option<At>,
}

/// Writes the answer: rows that something is to be done about, and in the end how many need nothing.
pub(crate) struct Answers {
    schema: SchemaRef,
    /// See [`Plan::kept`].
    kept: Vec<usize>,
    counted: [i64; Outcome::ALL.len()],
}

impl Answers {
    /// About rows with the columns of `rows`.
    pub(crate) fn new(plan: &Plan, rows: &Schema) -> Self {
        Self { schema: answer(rows), kept: plan.kept.clone(), counted: [0; Outcome::ALL.len()] }
    }

    /// Counts something that nothing is to be done about.
    pub(crate) fn count(&mut self, outcome: Outcome) {
        if let Some(count) = usize::try_from(outcome.code()).ok().and_then(|code| self.counted.get_mut(code)) {
            *count += 1;
        }
    }

    /// The rows that were picked. `others` has the columns whose values are not simply those of the row: for a position in
    /// the table the column to take them from, and the rows, `None` = NULL.
    ///
    /// # Errors
    /// `internal` when columns are not there.
    pub(crate) fn batch(
        &self,
        batches: &Batches,
        picked: &[Picked],
        others: impl Fn(usize) -> Option<(usize, Vec<Option<At>>)>,
    ) -> Result<RecordBatch> {
        let mut columns: Vec<ArrayRef> = Vec::with_capacity(self.schema.fields().len());
        for (index, field) in self.schema.fields().iter().enumerate().take(width(&self.schema)) {
            let is_kept = self.kept.contains(&index);
            let place = |picked: &Picked| Some(picked.row.filter(|_| is_kept).unwrap_or(picked.values));
            let (column, rows) = others(index).unwrap_or_else(|| (index, picked.iter().map(place).collect()));
            columns.push(batches.gathered(column, &rows, field.data_type())?);
        }
        let file = |picked: &Picked| picked.row.map_or(Ok(None), |row| batches.file(row));
        let row_number = |picked: &Picked| picked.row.map_or(Ok(None), |row| batches.row_number(row));
        columns.push(Arc::new(picked.iter().map(|picked| Some(picked.outcome.code())).collect::<Int8Array>()));
        columns.push(Arc::new(picked.iter().map(file).collect::<Result<Int32Array>>()?));
        columns.push(Arc::new(Int64Array::from(vec![1; picked.len()])));
        columns.push(Arc::new(picked.iter().map(row_number).collect::<Result<Int64Array>>()?));
        Ok(RecordBatch::try_new(self.schema.clone(), columns)?)
    }

    /// What was counted.
    ///
    /// # Errors
    /// Never for an answer of these columns.
    pub(crate) fn counted(&self) -> Result<RecordBatch> {
        let counted: Vec<(i8, i64)> = (0_i8..).zip(self.counted).filter(|(_, rows)| *rows > 0).collect();
        let count = counted.len();
        let (codes, rows): (Vec<i8>, Vec<i64>) = counted.into_iter().unzip();
        let fields = self.schema.fields().iter().take(width(&self.schema));
        let nulls = fields.map(|field| new_null_array(field.data_type(), count));
        let further: [ArrayRef; FURTHER] = [
            Arc::new(Int8Array::from(codes)),
            new_null_array(&DataType::Int32, count),
            Arc::new(Int64Array::from(rows)),
            new_null_array(&DataType::Int64, count),
        ];
        Ok(RecordBatch::try_new(self.schema.clone(), nulls.chain(further).collect())?)
    }

    /// One batch of several.
    ///
    /// # Errors
    /// Never for those of [`Self::batch`] and [`Self::counted`].
    pub(crate) fn joined(&self, batches: [RecordBatch; 2]) -> Result<RecordBatch> {
        Ok(arrow::compute::concat_batches(&self.schema, &batches)?)
    }
}
