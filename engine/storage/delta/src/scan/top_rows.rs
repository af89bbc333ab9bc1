//! Scans of many columns below `ORDER BY … LIMIT n`. Edge.
//!
//! Such a scan first reads only the first key, and finds its n-th value. Then it decodes the other columns for the few rows that are
//! not behind this bound. The sort still orders them, and breaks their ties.
//!
//! ```text
//! SortExec: TopK(fetch=10), expr=[at DESC, id]        SortExec: TopK(fetch=10), expr=[at DESC, id]
//!   DeltaFilesScanExec: columns=[id, at, …]     →       DeltaFilesScanExec: columns=[id, at, …], with at >= its tenth value
//! ```

use std::sync::Arc;

use arrow::compute::SortOptions;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, is_null, lit};
use datafusion::physical_expr::{PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::metrics::Count;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, collect, replace_children_if_necessary};
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt, TryFutureExt};
use lake_engine_base::flow;
use lake_engine_optimizer::workarounds::dynamic_filters;
use parking_lot::Mutex;

use super::DeltaFilesScanExec;
use super::exact_filter::is_applied;

/// With a higher limit, each page has a wanted row, and the first pass would hold too many keys.
const MAX_ROWS: usize = 1_000;
/// The first pass pays from so many columns on, and from so many scanned rows for each wanted one.
const MIN_COLUMNS: usize = 6;
const MIN_ROWS_PER_WANTED: usize = 1_000;

type Plan = Arc<dyn ExecutionPlan>;
/// `None` when any row may be wanted.
type Bound = Option<ScalarValue>;
type SharedBound = Shared<BoxFuture<'static, Result<Bound, Arc<DataFusionError>>>>;

/// What a sort wants of a scan. Partitions share the bound, as they share the dynamic filter of DataFusion's top-k.
#[derive(Debug)]
pub(super) struct SortLimit {
    /// Its position in the output of the scan.
    pub(super) column: usize,
    options: SortOptions,
    rows: usize,
    /// Any partition drives it, so none depends on another being polled.
    bound: Mutex<Option<SharedBound>>,
}

/// The plan with such scans. It runs after [`super::exact_filter::put`], in the process that runs the plan.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    let changed = plan.transform_up(|node| {
        let Some(sort) = node.downcast_ref::<SortExec>() else { return Ok(Transformed::no(node)) };
        let (key, rows) = (sort.expr().first(), sort.fetch().filter(|rows| (1..=MAX_ROWS).contains(rows)));
        let Some((column, rows)) = position(&key.expr).zip(rows) else { return Ok(Transformed::no(node)) };
        match limited(sort.input(), SortLimit { column, options: key.options, rows, bound: Mutex::default() })? {
            Some(input) => replace_children_if_necessary(node, vec![input]).map(Transformed::yes),
            None => Ok(Transformed::no(node)),
        }
    });
    changed.data()
}

/// `None` unless all rows of a scan come out of `node`, and have the key as a column.
fn limited(node: &Plan, top: SortLimit) -> Result<Option<Plan>> {
    if node.fetch().is_some() {
        return Ok(None);
    }
    if let Some(scan) = node.downcast_ref::<DeltaFilesScanExec>() {
        let is_large = scan.estimated_rows().is_some_and(|rows| rows / MIN_ROWS_PER_WANTED >= top.rows);
        let is_worthwhile = is_large && scan.layout().projection.len() >= MIN_COLUMNS;
        return Ok(scan.with_sort_limit(top).filter(|_| is_worthwhile).map(|scan| Arc::new(scan) as Plan));
    }
    let below = if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        projection.expr().get(top.column).and_then(|column| position(&column.expr))
    } else if let Some(filter) = node.downcast_ref::<FilterExec>().filter(|_| is_applied(node)) {
        filter.projection().as_ref().map_or(Some(top.column), |columns| columns.get(top.column).copied())
    } else {
        node.is::<CooperativeExec>().then_some(top.column)
    };
    let Some((column, input)) = below.zip(node.children().pop()) else { return Ok(None) };
    let input = limited(input, SortLimit { column, ..top })?;
    input.map(|input| replace_children_if_necessary(Arc::clone(node), vec![input])).transpose()
}

fn position(expression: &PhysicalExprRef) -> Option<usize> {
    expression.downcast_ref::<Column>().map(Column::index)
}

impl SortLimit {
    /// What the wanted rows fulfill, over `key`. `keys` is a scan of the same rows whose first column is the key; its bytes are
    /// added to `bytes`.
    pub(super) async fn condition(
        &self,
        key: PhysicalExprRef,
        keys: Plan,
        bytes: Count,
        context: Arc<TaskContext>,
    ) -> Result<Option<PhysicalExprRef>> {
        let start = || last_key(keys, self.options, self.rows, bytes, context).map_err(Arc::new).boxed().shared();
        let bound = self.bound.lock().get_or_insert_with(start).clone();
        let Some(bound) = bound.await.map_err(DataFusionError::Shared)? else { return Ok(None) };
        let SortOptions { descending, nulls_first } = self.options;
        if bound.is_null() {
            return nulls_first.then(|| is_null(key)).transpose();
        }
        let operator = if descending { Operator::GtEq } else { Operator::LtEq };
        let compared = Arc::new(BinaryExpr::new(Arc::clone(&key), operator, lit(bound)));
        Ok(Some(if nulls_first { Arc::new(BinaryExpr::new(compared, Operator::Or, is_null(key)?)) } else { compared }))
    }
}

async fn last_key(
    keys: Plan,
    options: SortOptions,
    rows: usize,
    bytes: Count,
    context: Arc<TaskContext>,
) -> Result<Bound> {
    let order = [PhysicalSortExpr::new(Arc::new(Column::new(keys.schema().field(0).name(), 0)), options)];
    let sort = SortExec::new(order.clone().into(), keys).with_preserve_partitioning(true).with_fetch(Some(rows));
    let merge = SortPreservingMergeExec::new(order.into(), Arc::new(sort)).with_fetch(Some(rows));
    // The filter of the sort skips the row groups of a table that is sorted by the key.
    let plan = dynamic_filters::pushed_down(Arc::new(merge), context.session_config().options())?;
    let batches = match collect(Arc::clone(&plan), context).await {
        // This sort cannot spill long keys, as the query's own one can.
        Err(error) if matches!(error.find_root(), DataFusionError::ResourcesExhausted(_)) => return Ok(None),
        batches => batches?,
    };
    let mut node = &plan;
    while let Some(input) = node.children().pop() {
        bytes.add(input.metrics().and_then(|own| own.sum_by_name(flow::READ_BYTES)).map_or(0, |sum| sum.as_usize()));
        node = input;
    }
    let found: usize = batches.iter().map(|batch| batch.num_rows()).sum();
    let last = batches.iter().rfind(|batch| batch.num_rows() > 0).filter(|_| found == rows);
    last.map(|batch| ScalarValue::try_from_array(batch.column(0), batch.num_rows() - 1)).transpose()
}
