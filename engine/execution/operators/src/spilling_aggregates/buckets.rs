//! States on disk, divided by the hashes of their keys. The states of one group stay in their order. Edge.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Int64Array, RecordBatch, UInt64Array};
use arrow::compute::{take, take_arrays, take_record_batch};
use arrow::datatypes::{DataType, FieldRef, Schema, SchemaRef};
use datafusion::common::cast::as_list_array;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::common::internal_err;
use datafusion::common::utils::take_function_args;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use datafusion::physical_plan::empty::EmptyExec;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::MAX_BATCH_BYTES;

use super::aggregator::Aggregation;
use super::table::Table;
use super::{is_distinct_count, wide_states};
use crate::spill_files::{SpilledRows, bucket_hash, with_schema};
use crate::spilling::{Batches, SpillWriter, slices};
use crate::yielding::{TimeSlice, time_sliced};

const BUCKETS: usize = 16;

pub(super) struct Buckets {
    /// The final aggregation of one bucket.
    merging: Aggregation,
    open: BTreeMap<usize, Bucket>,
}

struct Bucket {
    file: SpillWriter,
    /// The hash, while all rows have the same. Dividing such a bucket again is of no use.
    only_hash: Option<u64>,
}

impl Buckets {
    pub(super) fn new(aggregation: &Aggregation) -> Result<Self> {
        let plan = &aggregation.plan;
        let keys = plan.group_expr().group_schema(&plan.input().schema())?.fields().to_vec();
        let plan = final_plan(keys, plan.aggr_expr(), plan.input_schema())?;
        let merging = Aggregation { plan, depth: aggregation.depth + 1, ..aggregation.clone() };
        Ok(Self { merging, open: BTreeMap::new() })
    }

    /// `plan` has made the states.
    pub(super) async fn write(&mut self, plan: &Arc<AggregateExec>, states: Vec<ArrayRef>) -> Result<()> {
        let states = wide_states::split(plan, RecordBatch::try_new(self.merging.plan.input().schema(), states)?)?;
        let mut time_slice = TimeSlice::start();
        for slice in slices(states, self.merging.resources.batch_rows() * BUCKETS / 2, MAX_BATCH_BYTES) {
            self.divide(&slice)?;
            time_slice.checkpoint().await?;
        }
        Ok(())
    }

    /// The results, bucket by bucket.
    pub(super) fn merge(self) -> Result<Batches> {
        let mut parts: Vec<Result<Batches>> = Vec::with_capacity(self.open.len());
        for bucket in self.open.into_values() {
            let (states, merging) = (bucket.file.finish()?, self.merging.clone());
            let results = match bucket.only_hash {
                Some(_) => merge_indivisible(merging, states).boxed(),
                None => async move { merging.run(states.read().boxed()) }.boxed(),
            };
            parts.push(Ok(stream::once(results).try_flatten().boxed()));
        }
        Ok(stream::iter(parts).try_flatten().boxed())
    }

    fn divide(&mut self, states: &RecordBatch) -> Result<()> {
        let _timer = self.merging.resources.time.timer();
        let mut hashes = vec![0; states.num_rows()];
        // Each depth needs another hash, and exchanges and joins have used some, too.
        let seed = self.merging.depth.wrapping_mul(0xc2b2_ae3d_27d4_eb4f);
        create_hashes(keys(&self.merging.plan, states), &RandomState::with_seed(seed), &mut hashes)?;
        let mut divided: Vec<Vec<(u64, u64)>> = vec![Vec::new(); BUCKETS];
        for (row, hash) in (0..).zip(hashes) {
            divided[bucket_hash(hash, seed) % BUCKETS].push((row, hash));
        }
        for (number, rows) in divided.iter().enumerate() {
            let Some((_, hash)) = rows.first() else { continue };
            let bucket = match self.open.entry(number) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(Bucket {
                    file: self.merging.resources.create_file(states.schema())?,
                    only_hash: Some(*hash),
                }),
            };
            bucket.only_hash = bucket.only_hash.filter(|only| rows.iter().all(|(_, hash)| hash == only));
            let rows = UInt64Array::from_iter_values(rows.iter().map(|(row, _)| *row));
            bucket.file.write(&take_record_batch(states, &rows)?)?;
        }
        Ok(())
    }
}

/// For one group, or a few whose hashes collide. Distinct counts are divided by their values; all other states must fit.
async fn merge_indivisible(merging: Aggregation, states: SpilledRows) -> Result<Batches> {
    let (mut table, mut distinct_counts) = (Table::new(&merging.plan)?, Vec::new());
    for (column, function) in (merging.plan.group_expr().expr().len()..).zip(mem::take(&mut table.functions)) {
        if is_distinct_count(&function.call) {
            distinct_counts.push((column, function.arguments));
        } else {
            table.functions.push(function);
        }
    }
    let (memory, mut rows) = (merging.resources.unspillable(), states.read());
    while let Some(batch) = rows.try_next().await? {
        table.add(&batch)?;
        merging.resources.require(&memory, table.state_bytes())?;
    }
    let mut counted: Vec<(usize, ArrayRef)> = Vec::new();
    for (column, state) in distinct_counts {
        let [lists] = take_function_args("count", state)?;
        let (mut counts, mut items) = (vec![0_i64; table.groups()], distinct_items(&merging, &states, lists)?);
        while let Some(batch) = items.try_next().await? {
            for group in table.intern(keys(&merging.plan, &batch), batch.num_rows())? {
                let Some(count) = counts.get_mut(group) else { return internal_err!("there is no group {group}") };
                *count += 1;
            }
        }
        counted.push((column, Arc::new(Int64Array::from(counts))));
    }
    let mut columns = merging.emit(table, Table::into_results).await?;
    for (column, counts) in counted {
        columns.insert(column, counts);
    }
    merging.batches(columns, memory)
}

/// The different pairs of keys and an item of `lists` that is not NULL.
fn distinct_items(merging: &Aggregation, states: &SpilledRows, lists: PhysicalExprRef) -> Result<Batches> {
    let DataType::List(item) = lists.data_type(&states.schema())? else { return internal_err!("expected a list") };
    let mut fields = merging.plan.group_expr().group_schema(&states.schema())?.fields().to_vec();
    fields.push(item);
    let plan = final_plan(fields, &[], states.schema())?;
    let (schema, outer, batch_rows) =
        (plan.input().schema(), Arc::clone(&merging.plan), merging.resources.batch_rows());
    let pairs = states.read().map(move |batch| -> Result<Batches> {
        let batch = batch?;
        let lists = lists.evaluate(&batch)?.into_array(batch.num_rows())?;
        unnest(keys(&outer, &batch).to_vec(), &lists, Arc::clone(&schema), batch_rows)
    });
    let pairs = time_sliced(with_schema(plan.input().schema(), pairs.try_flatten()));
    let output = plan.schema();
    let distinct = Aggregation { output: Arc::clone(&output), plan, ..merging.clone() }.run(pairs.boxed())?;
    Ok(time_sliced(with_schema(output, distinct)).boxed())
}

fn unnest(keys: Vec<ArrayRef>, lists: &ArrayRef, schema: SchemaRef, batch_rows: usize) -> Result<Batches> {
    let lists = as_list_array(lists)?;
    let values = Arc::clone(lists.values());
    // DataFusion's sets of strings keep a NULL, which does not count.
    let nulls = values.logical_nulls();
    let items = super::lists::items(lists.clone())
        .filter(move |(_, item)| nulls.as_ref().is_none_or(|nulls| nulls.is_valid(*item)));
    let batches = stream::iter(items).chunks(batch_rows).map(move |items| {
        let rows = UInt64Array::from_iter_values(items.iter().map(|(row, _)| *row as u64));
        let items = UInt64Array::from_iter_values(items.iter().map(|(_, item)| *item as u64));
        let mut columns = take_arrays(&keys, &rows, None)?;
        columns.push(take(values.as_ref(), &items, None)?);
        Result::<RecordBatch>::Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
    });
    Ok(batches.boxed())
}

/// The aggregation of rows that have the keys in `fields`, and then the states of the functions.
fn final_plan(
    mut fields: Vec<FieldRef>,
    functions: &[Arc<AggregateFunctionExpr>],
    arguments: SchemaRef,
) -> Result<Arc<AggregateExec>> {
    let mut keys: Vec<(PhysicalExprRef, String)> = Vec::with_capacity(fields.len());
    for (at, field) in fields.iter().enumerate() {
        keys.push((Arc::new(Column::new(field.name(), at)), field.name().clone()));
    }
    for function in functions {
        fields.extend(function.state_fields()?);
    }
    let (keys, filters) = (PhysicalGroupBy::new_single(keys).as_final(), vec![None; functions.len()]);
    let input = Arc::new(EmptyExec::new(Arc::new(Schema::new(fields))));
    AggregateExec::try_new(AggregateMode::Final, keys, functions.to_vec(), filters, input, arguments).map(Arc::new)
}

fn keys<'a>(merging: &AggregateExec, states: &'a RecordBatch) -> &'a [ArrayRef] {
    states.columns().split_at(merging.group_expr().expr().len()).0
}
