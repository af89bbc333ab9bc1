//! Chooses how left rows in memory are joined: by a search in their ranges, or by DataFusion. Edge.

use std::sync::Arc;

use datafusion::common::JoinSide;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::Metric;
use futures::FutureExt;

use super::Batches;
use super::condition::Join;
use super::range_join::{RangeProbe, RangeTable};
use super::repeated_keys::Reducer;
use super::table::{Block, Probe, Table};
use crate::spilling::{is_plain, offload};

/// More rows may take more than a time slice to sort.
const MAX_INLINE_ROWS: usize = 1 << 16;

/// What tasks may share.
#[derive(Debug, Clone)]
pub(super) enum AnyTable {
    Plain(Arc<Table>),
    Ranges(Arc<RangeTable>),
    /// Its right rows are reduced first.
    Reducing(Box<Self>, Arc<Reducer>),
}

/// What the partitions of one right side share.
#[derive(Clone)]
pub(super) enum AnyProbe {
    Plain(Arc<Probe>),
    Ranges(Arc<RangeProbe>),
    Reducing { probe: Box<Self>, reducer: Arc<Reducer>, batch_rows: usize },
}

impl AnyTable {
    pub(super) async fn new(join: &Arc<Join>, mut block: Block, context: &Arc<TaskContext>) -> Result<Self> {
        let reducer = if is_plain(context) { None } else { Reducer::new(join, block.batches()) };
        let is_quick = (join.ranges.is_none() && reducer.is_none()) || block.rows <= MAX_INLINE_ROWS;
        let (join, context) = (Arc::clone(join), Arc::clone(context));
        let build = move || match reducer {
            Some(reducer) if reducer.side == JoinSide::Left => {
                block.retain(|rows| reducer.reduce(rows))?;
                Self::build(&join, block, &context)
            }
            Some(reducer) => Ok(Self::Reducing(Box::new(Self::build(&join, block, &context)?), Arc::new(reducer))),
            None => Self::build(&join, block, &context),
        };
        if is_quick { build() } else { offload(build).await }
    }

    pub(super) async fn probe(self, join: &Join, context: &TaskContext) -> Result<AnyProbe> {
        match self {
            Self::Plain(table) => Probe::new(join, table, context).map(AnyProbe::Plain),
            Self::Ranges(table) => RangeProbe::new(join, table, context).boxed().await.map(AnyProbe::Ranges),
            Self::Reducing(table, reducer) => {
                let probe = Box::new(Box::pin(table.probe(join, context)).await?);
                Ok(AnyProbe::Reducing { probe, reducer, batch_rows: context.session_config().batch_size() })
            }
        }
    }

    fn build(join: &Join, block: Block, context: &TaskContext) -> Result<Self> {
        if let Some(condition) = &join.ranges
            && !is_plain(context)
            && condition.is_worth_index(block.batches())?
            && block.reserve_index(join, context)
        {
            let (rows, row_bytes, memory) = block.concat()?;
            return Ok(Self::Ranges(Arc::new(condition.build_table(rows, row_bytes, memory)?)));
        }
        Table::new(join, block).map(Self::Plain)
    }
}

impl AnyProbe {
    /// The joined rows of one partition, and their metrics.
    pub(super) async fn rows(
        self,
        partition: usize,
        right: SendableRecordBatchStream,
    ) -> Result<(Batches, Vec<Arc<Metric>>)> {
        match self {
            Self::Plain(probe) => probe.rows(partition, right).await,
            Self::Ranges(probe) => Ok(probe.rows(partition, right)),
            Self::Reducing { probe, reducer, batch_rows } => {
                Box::pin(probe.rows(partition, reducer.reduce_stream(right, batch_rows))).await
            }
        }
    }
}
