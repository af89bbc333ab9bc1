//! Drops rows before a shuffle when enough earlier rows of their key sort before them. Edge.
//!
//! ```text
//! Filter: rank <= 3 ◄─ Window ◄─ Sort ◄─ shuffle ◄─ WindowGroupLimit ◄─ rows
//! ```
//!
//! Which other rows pass depends on their order and on free memory. The first rows of each key always do, so a reader may mix the
//! outputs of different attempts.

use std::fmt;
use std::sync::Arc;

use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr, Column, Literal};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet, RecordOutput};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, apply_expression_roots};
use futures::TryStreamExt;
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input};
use prost::Message;

use super::{Above, for_inputs, rank_limit};
use crate::spill_files::with_schema;
use crate::spilling::{Plan, is_plain};
use crate::spilling_sorts::RankLimit;
use crate::wire_keys::{self, WireKey};

const NAME: &str = "WindowGroupLimitExec";
/// Where keys are unique, or later rows always win, the search would only be done twice.
const TRIAL_ROWS: usize = 1 << 17;

/// Which rows of each key are needed.
#[derive(Debug, Clone)]
pub struct GroupLimit(RankLimit);

/// For each window with a filter on its rank: the input of its sort, and which rows of that are needed.
pub fn group_limits(plan: &Plan) -> Vec<(Plan, GroupLimit)> {
    let (mut open, mut found) = (vec![(plan, Arc::new(Above::default()))], Vec::new());
    while let Some((node, above)) = open.pop() {
        let inputs = node.children();
        if let Some(limit) = above.limit_of_last_column(node).and_then(|rows| rank_limit(node, rows))
            && let Some(sort) = inputs.first().and_then(|input| input.downcast_ref::<SortExec>())
            && sort.fetch().is_none()
            && expressions(&limit).all(has_only_operators)
        {
            found.push((Arc::clone(sort.input()), GroupLimit(limit)));
        }
        let above = Arc::new(for_inputs(node, &above, |_| false));
        open.extend(inputs.into_iter().map(|input| (input, Arc::clone(&above))));
    }
    found
}

fn expressions(limit: &RankLimit) -> impl Iterator<Item = &PhysicalExprRef> {
    limit.keys.iter().chain(limit.order.iter().map(|key| &key.expr))
}

/// Such an expression needs neither Python nor the value of a subquery.
fn has_only_operators(expression: &PhysicalExprRef) -> bool {
    let is_leaf = expression.is::<Column>() || expression.is::<Literal>();
    let is_operator = expression.is::<BinaryExpr>() || expression.is::<CastExpr>();
    is_leaf || (is_operator && expression.children().into_iter().all(has_only_operators))
}

/// Gives the rows that its [`GroupLimit`] needs and some others, in their order.
#[derive(Debug)]
pub struct WindowGroupLimitExec {
    input: Plan,
    limit: GroupLimit,
    metrics: ExecutionPlanMetricsSet,
}

impl WindowGroupLimitExec {
    /// `input` has the columns of the plan that [`group_limits`] has given with `limit`.
    pub fn new(input: Plan, limit: GroupLimit) -> Self {
        Self { input, limit, metrics: ExecutionPlanMetricsSet::new() }
    }
}

impl DisplayAs for WindowGroupLimitExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<String> = expressions(&self.limit.0).map(ToString::to_string).collect();
        write!(f, "{NAME}: rows={}, keys=[{}]", self.limit.0.rows, keys.join(", "))
    }
}

impl ExecutionPlan for WindowGroupLimitExec {
    plan_methods!(input: properties);

    fn name(&self) -> &'static str {
        NAME
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.input]
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&PhysicalExprRef) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        apply_expression_roots(expressions(&self.limit.0), visit)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Ok(Arc::new(Self::new(only_input(NAME, &children)?, self.limit.clone())))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let baseline = BaselineMetrics::new(&self.metrics, partition);
        let mut rows = self.input.execute(partition, Arc::clone(&context))?;
        if !is_plain(&context) {
            rows = self.limit.0.filter(rows, &context, baseline.elapsed_compute().clone(), Some(TRIAL_ROWS))?;
        }
        Ok(with_schema(self.schema(), rows.map_ok(move |batch| batch.record_output(&baseline))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}

#[derive(Clone, PartialEq, Message)]
struct WireLimit {
    #[prost(bytes = "vec", repeated, tag = "1")]
    keys: Vec<Vec<u8>>,
    #[prost(message, repeated, tag = "2")]
    order: Vec<WireKey>,
    #[prost(uint64, tag = "3")]
    rows: u64,
}

impl WireNode for WindowGroupLimitExec {
    const KIND: u8 = 23;

    fn to_bytes(&self, expressions: &Expressions<'_>) -> Result<Vec<u8>> {
        let RankLimit { keys, order, rows } = &self.limit.0;
        let keys = keys.iter().map(|key| expressions.encode(key)).collect::<Result<_>>()?;
        Ok(WireLimit { keys, order: wire_keys::encode(order, expressions)?, rows: *rows as u64 }.encode_to_vec())
    }

    fn from_bytes(bytes: &[u8], inputs: &[Plan], expressions: &Expressions<'_>) -> Result<Self> {
        let Ok(wire) = WireLimit::decode(bytes) else { return internal_err!("{NAME} does not decode") };
        let input = only_input(NAME, inputs)?;
        let keys = wire.keys.iter().map(|key| expressions.decode(key, &input.schema())).collect::<Result<_>>()?;
        let order = wire_keys::decode(&wire.order, &input.schema(), expressions)?;
        let rows = usize::try_from(wire.rows).unwrap_or(usize::MAX);
        Ok(Self::new(input, GroupLimit(RankLimit { keys, order, rows })))
    }
}
