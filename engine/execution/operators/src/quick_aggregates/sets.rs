//! The states of grouping sets, each merged from those of a set with more keys. Pure.
//!
//! Every batch here begins with a column for each key of the aggregation, and ends with the states of its functions.

use std::cmp::Reverse;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, new_null_array};
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::group_values::{GroupValues, new_group_values};
use datafusion::physical_plan::aggregates::order::GroupOrdering;
use datafusion::physical_plan::aggregates::{AggregateExec, PhysicalGroupBy, evaluate_group_by};

/// One grouping set of a partial aggregation.
pub(super) struct Set {
    /// The positions of its keys among all.
    keys: Vec<usize>,
    /// The earlier set that it is merged from. Without one, it takes the groups by all keys.
    pub(super) source: Option<usize>,
    /// Its value of DataFusion's column that tells the sets apart.
    id: ScalarValue,
    aggregate: Arc<AggregateExec>,
    /// None while it has no rows.
    merged: Option<Merged>,
}

struct Merged {
    /// None for the set without keys.
    groups: Option<Box<dyn GroupValues>>,
    /// Each with the number of its columns of states.
    functions: Vec<(Box<dyn GroupsAccumulator>, usize)>,
}

impl Set {
    /// The sets of the aggregation, those with more keys first.
    pub(super) fn all(aggregate: &Arc<AggregateExec>) -> Result<Vec<Self>> {
        let mut sets = Vec::new();
        for (left_out, id) in aggregate.group_expr().groups().iter().zip(ids(aggregate.group_expr())?) {
            let keys = (0..left_out.len()).filter(|key| !left_out[*key]).collect();
            sets.push(Self { keys, source: None, id, aggregate: Arc::clone(aggregate), merged: None });
        }
        sets.sort_by_key(|set| Reverse(set.keys.len()));
        for index in 0..sets.len() {
            let covers = |other: &Self| sets[index].keys.iter().all(|key| other.keys.contains(key));
            let source = sets[..index].iter().rposition(|other| !other.has_all_keys() && covers(other));
            sets[index].source = source;
        }
        Ok(sets)
    }

    /// Such a set has nothing to merge.
    pub(super) fn has_all_keys(&self) -> bool {
        self.keys.len() == self.aggregate.group_expr().expr().len()
    }

    pub(super) fn bytes(&self) -> usize {
        let Some(Merged { groups, functions }) = &self.merged else { return 0 };
        let states: usize = functions.iter().map(|(function, _)| function.size()).sum();
        states + groups.as_ref().map_or(0, |groups| groups.size())
    }

    /// Merges groups of its source. There must be some.
    pub(super) fn add(&mut self, batch: &RecordBatch) -> Result<()> {
        let merged = match self.merged.take() {
            Some(merged) => merged,
            None => self.empty()?,
        };
        let Merged { groups, functions } = self.merged.insert(merged);
        let mut numbers = Vec::new();
        match groups {
            Some(groups) => groups.intern(batch.project(&self.keys)?.columns(), &mut numbers)?,
            None => numbers.resize(batch.num_rows(), 0),
        }
        let count = groups.as_ref().map_or(1, |groups| groups.len());
        let mut end = batch.num_columns();
        for (function, width) in functions.iter_mut().rev() {
            function.merge_batch(&batch.columns()[end - *width..end], &numbers, count)?;
            end -= *width;
        }
        Ok(())
    }

    /// Its groups so far, as the aggregation gives them out. It is empty afterwards.
    pub(super) fn take(&mut self) -> Result<RecordBatch> {
        let Some(Merged { groups, functions }) = self.merged.take() else {
            return Ok(RecordBatch::new_empty(self.aggregate.schema()));
        };
        let (rows, keys) = match groups {
            Some(mut groups) => (groups.len(), groups.emit(EmitTo::All)?),
            None => (1, Vec::new()),
        };
        let mut states = Vec::new();
        for (mut function, _) in functions {
            states.extend(function.state(EmitTo::All)?);
        }
        self.output(&keys, &states, rows)
    }

    /// Groups with a column for each of its own keys, as the aggregation gives them out.
    pub(super) fn output(&self, keys: &[ArrayRef], states: &[ArrayRef], rows: usize) -> Result<RecordBatch> {
        let schema = self.aggregate.schema();
        let mut columns = Vec::new();
        for (key, field) in schema.fields().iter().take(self.aggregate.group_expr().expr().len()).enumerate() {
            columns.push(match self.keys.iter().position(|own| *own == key) {
                Some(own) => Arc::clone(&keys[own]),
                None => new_null_array(field.data_type(), rows),
            });
        }
        columns.push(self.id.to_array_of_size(rows)?);
        columns.extend_from_slice(states);
        Ok(RecordBatch::try_new(schema, columns)?)
    }

    fn empty(&self) -> Result<Merged> {
        let keys: SchemaRef = Arc::new(self.aggregate.schema().project(&self.keys)?);
        let groups = if self.keys.is_empty() { None } else { Some(new_group_values(keys, &GroupOrdering::None)?) };
        let mut functions = Vec::new();
        for function in self.aggregate.aggr_expr() {
            functions.push((function.create_groups_accumulator()?, function.state_fields()?.len()));
        }
        Ok(Merged { groups, functions })
    }
}

/// What DataFusion gives each set, learnt from one row whose keys are all NULL.
fn ids(keys: &PhysicalGroupBy) -> Result<Vec<ScalarValue>> {
    let nulls =
        PhysicalGroupBy::new(keys.null_expr().to_vec(), keys.null_expr().to_vec(), keys.groups().to_vec(), true);
    let options = RecordBatchOptions::new().with_row_count(Some(1));
    let row = RecordBatch::try_new_with_options(Arc::new(Schema::empty()), Vec::new(), &options)?;
    let mut ids = Vec::new();
    for columns in evaluate_group_by(&nulls, &row)? {
        let id = columns.last().ok_or_else(|| internal_datafusion_err!("a grouping set has no id"))?;
        ids.push(ScalarValue::try_from_array(id.as_ref(), 0)?);
    }
    Ok(ids)
}
