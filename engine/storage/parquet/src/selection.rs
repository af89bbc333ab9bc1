//! Applies conditions to the blocks of a row group, and makes arrays of only the rows that stay. Pure.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::cast::as_boolean_array;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::utils::{collect_columns, reassign_expr_columns};
use lake_engine_base::key_filter::SharedKeys;
use lake_kernels::blocks::{Block, Marks, Rows, WantedEntries};

/// The keys of a join pay while they drop at least one of so many rows.
const MAX_ROWS_PER_DROPPED: usize = 4;
/// Fewer rows say nothing about the next ones.
const MIN_MEASURED_ROWS: usize = 256;
/// Keys that do not pay are left out for so many blocks. They are tried again, because files are often sorted.
const PAUSED_BLOCKS: usize = 64;
/// A column chunk has its dictionary with and without NULL.
const DICTIONARIES_PER_CHUNK: usize = 2;

/// The columns of one row group, a block at a time.
pub trait BlockSource: Send {
    /// Goes on to the block with these rows. False when none of them can be wanted.
    fn advance(&mut self, rows: Range<usize>) -> bool;

    /// One column of that block. Rows that are not `wanted` at the first call may have any value.
    ///
    /// # Errors
    /// `ParquetError` for a damaged page.
    fn block(&mut self, column: usize, wanted: &Marks) -> Result<&Block>;

    /// Follows the last block.
    ///
    /// # Errors
    /// `ParquetError` when the pages of a column do not add up to the row group.
    fn finish(&mut self) -> Result<()> {
        Ok(())
    }
}

/// A condition that cannot fail, whatever values it gets.
pub struct RowCondition {
    columns: Vec<usize>,
    test: Test,
    /// The very values for which it is true, when those are a range of its only column.
    range: Option<(i128, i128)>,
}

enum Test {
    /// Over a schema of its own columns.
    Expression(PhysicalExprRef, SchemaRef),
    /// With the number of blocks for which they are still left out.
    Keys(SharedKeys, AtomicUsize),
}

impl RowCondition {
    /// `schema` has the columns of the blocks, all nullable. The expression finds them by name.
    ///
    /// # Errors
    /// When the schema lacks one.
    pub fn new(expression: PhysicalExprRef, schema: &Schema) -> Result<Self> {
        let columns = collect_columns(&expression).into_iter().map(|column| schema.index_of(column.name()));
        let mut columns = columns.collect::<Result<Vec<usize>, _>>()?;
        columns.sort_unstable();
        let schema = Arc::new(schema.project(&columns)?);
        let test = Test::Expression(reassign_expr_columns(expression, &schema)?, schema);
        Ok(Self { columns, test, range: None })
    }

    /// Drops rows whose value in `column` is none of the keys, while these are known and it pays.
    pub fn from_keys(column: usize, keys: SharedKeys) -> Self {
        Self { columns: vec![column], test: Test::Keys(keys, AtomicUsize::new(0)), range: None }
    }

    /// The same, known to be true exactly from `least` to `most`, as [`Block::may_hold`] counts.
    #[must_use]
    pub fn with_range(self, least: i128, most: i128) -> Self {
        Self { range: Some((least, most)), ..self }
    }

    fn apply(&self, source: &mut dyn BlockSource, answers: &mut Answers, marks: &mut Marks, rows: usize) -> Result<()> {
        if let [column] = self.columns.as_slice() {
            let block = source.block(*column, marks)?;
            if self.range.is_some_and(|(least, most)| marks.keep_between(block, least, most)) {
                return Ok(());
            }
            if let Some(dictionary) = block.dictionary() {
                if let Some((_, wanted)) = answers.iter().find(|(known, _)| Arc::ptr_eq(known, &dictionary)) {
                    marks.keep_entries(block, wanted);
                    return Ok(());
                }
                let wanted = WantedEntries::new(&self.evaluate(vec![Arc::clone(&dictionary)], dictionary.len())?);
                marks.keep_entries(block, &wanted);
                answers.truncate(DICTIONARIES_PER_CHUNK - 1);
                answers.insert(0, (dictionary, wanted));
                return Ok(());
            }
        }
        let tested = if marks.count() * 2 > rows { Rows::All(rows) } else { marks.to_rows() };
        let mut arrays = Vec::with_capacity(self.columns.len());
        for column in &self.columns {
            arrays.push(source.block(*column, marks)?.take(&tested)?);
        }
        marks.keep_among(&tested, &self.evaluate(arrays, tested.count())?);
        Ok(())
    }

    /// A bit for each row for which it is true.
    fn evaluate(&self, arrays: Vec<ArrayRef>, rows: usize) -> Result<BooleanBuffer> {
        let (expression, schema) = match &self.test {
            Test::Expression(expression, schema) => (expression, Arc::clone(schema)),
            Test::Keys(keys, _) => {
                let keys = keys.lock().upgrade().zip(arrays.first());
                return Ok(keys.map_or_else(|| BooleanBuffer::new_set(rows), |(keys, values)| keys.may_contain(values)));
            }
        };
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        let answers = expression.evaluate(&RecordBatch::try_new_with_options(schema, arrays, &options)?)?;
        let answers = answers.into_array(rows)?;
        let answers = as_boolean_array(&answers)?;
        Ok(answers.nulls().map_or_else(|| answers.values().clone(), |nulls| answers.values() & nulls.inner()))
    }

    /// Counts a block of a pause. Returns whether the condition is applied to this one.
    fn start_block(&self) -> bool {
        let Test::Keys(keys, pause) = &self.test else { return true };
        keys.lock().strong_count() > 0 && pause.try_update(Relaxed, Relaxed, |blocks| blocks.checked_sub(1)).is_err()
    }

    fn measure(&self, tested: usize, kept: usize) {
        if let Test::Keys(_, pause) = &self.test
            && tested >= MIN_MEASURED_ROWS
            && (tested - kept) * MAX_ROWS_PER_DROPPED < tested
        {
            pause.store(PAUSED_BLOCKS, Relaxed);
        }
    }
}

/// What a condition has said of the last dictionaries.
type Answers = Vec<(ArrayRef, WantedEntries)>;

/// Goes through one row group.
pub struct RowSelector {
    source: Box<dyn BlockSource>,
    conditions: Arc<[RowCondition]>,
    answers: Vec<Answers>,
    live: Option<BooleanBuffer>,
}

/// The rows of a block that stay.
#[derive(Default)]
pub struct SelectedRows {
    /// Empty without rows.
    pub arrays: Vec<ArrayRef>,
    /// How many rows stay.
    pub count: usize,
    /// How many the conditions have dropped.
    pub dropped: usize,
}

impl RowSelector {
    /// The conditions are applied in their order. `live` has a bit for each row of the row group that is to be looked at.
    pub fn new(source: Box<dyn BlockSource>, conditions: Arc<[RowCondition]>, live: Option<BooleanBuffer>) -> Self {
        Self { source, answers: conditions.iter().map(|_| Vec::new()).collect(), conditions, live }
    }

    /// These columns of the block with these rows, which follow those of earlier calls.
    ///
    /// # Errors
    /// As [`BlockSource::block`].
    pub fn select(&mut self, rows: Range<usize>, columns: &[usize]) -> Result<SelectedRows> {
        if !self.source.advance(rows.clone()) {
            return Ok(SelectedRows::default());
        }
        let mut marks = Marks::all(rows.len());
        if let Some(live) = &self.live {
            marks.keep(&live.slice(rows.start, rows.len()));
        }
        let live = marks.count();
        let mut count = live;
        for (condition, answers) in self.conditions.iter().zip(&mut self.answers) {
            if count > 0 && condition.start_block() {
                condition.apply(self.source.as_mut(), answers, &mut marks, rows.len())?;
                let kept = marks.count();
                condition.measure(count, kept);
                count = kept;
            }
        }
        let mut arrays = Vec::new();
        if count > 0 {
            let kept = marks.to_rows();
            for column in columns {
                arrays.push(self.source.block(*column, &marks)?.gather(&kept)?);
            }
        }
        Ok(SelectedRows { arrays, count, dropped: live - count })
    }

    /// Follows the last block.
    ///
    /// # Errors
    /// As [`BlockSource::finish`].
    pub fn finish(&mut self) -> Result<()> {
        self.source.finish()
    }
}
