//! Chooses how left rows in memory are joined: by a search in their ranges, or by DataFusion. Edge.

use std::sync::Arc;

use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::Metric;
use futures::FutureExt;

use super::Batches;
use super::condition::Join;
use super::range_join::{RangeProbe, RangeTable};
use super::table::{Block, Probe, Table};
use crate::spilling::offload;

/// More rows may take more than a time slice to sort.
const MAX_INLINE_ROWS: usize = 1 << 16;

/// What tasks may share.
#[derive(Debug, Clone)]
pub(super) enum AnyTable {
    Plain(Arc<Table>),
    Ranges(Arc<RangeTable>),
}

/// What the partitions of one right side share.
#[derive(Clone)]
pub(super) enum AnyProbe {
    Plain(Arc<Probe>),
    Ranges(Arc<RangeProbe>),
}

impl AnyTable {
    pub(super) async fn new(join: &Arc<Join>, block: Block, context: &Arc<TaskContext>) -> Result<Self> {
        if join.ranges.is_none() || block.rows <= MAX_INLINE_ROWS {
            return Self::build(join, block, context);
        }
        let (join, context) = (Arc::clone(join), Arc::clone(context));
        offload(move || Self::build(&join, block, &context)).await
    }

    pub(super) async fn probe(self, join: &Join, context: &TaskContext) -> Result<AnyProbe> {
        match self {
            Self::Plain(table) => Probe::new(join, table, context).map(AnyProbe::Plain),
            Self::Ranges(table) => RangeProbe::new(join, table, context).boxed().await.map(AnyProbe::Ranges),
        }
    }

    fn build(join: &Join, block: Block, context: &TaskContext) -> Result<Self> {
        if let Some(condition) = &join.ranges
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
        }
    }
}
