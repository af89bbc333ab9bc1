//! Chooses how left rows in memory are joined: by an index of ours, or by DataFusion. Edge.

use std::sync::Arc;

use datafusion::common::JoinSide;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::Metric;
use futures::FutureExt;

use super::Batches;
use super::condition::Join;
use super::indexed_join::{IndexedProbe, IndexedTable};
use super::repeated_keys::Reducer;
use super::table::{Block, Probe, Table, dynamic_filter};
use crate::spilling::{is_plain, offload};

/// More rows may take more than a time slice to index.
const MAX_INLINE_ROWS: usize = 1 << 16;

/// What tasks may share.
#[derive(Debug, Clone)]
pub(super) enum AnyTable {
    Plain(Arc<Table>),
    Indexed(Arc<IndexedTable>),
    /// Its right rows are reduced first.
    Reducing(Box<Self>, Arc<Reducer>),
}

/// What the partitions of one right side share.
#[derive(Clone)]
pub(super) enum AnyProbe {
    Plain(Arc<Probe>),
    Indexed(Arc<IndexedProbe>),
    Reducing { probe: Box<Self>, reducer: Arc<Reducer>, batch_rows: usize },
}

impl AnyTable {
    pub(super) async fn new(join: &Arc<Join>, mut block: Block, context: &Arc<TaskContext>) -> Result<Self> {
        let reducer = if is_plain(context) { None } else { Reducer::new(join, block.batches()) };
        let is_quick = (join.indexed.is_none() && reducer.is_none()) || block.rows <= MAX_INLINE_ROWS;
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
            Self::Indexed(table) => IndexedProbe::new(join, table, context).boxed().await.map(AnyProbe::Indexed),
            Self::Reducing(table, reducer) => {
                let probe = Box::new(Box::pin(table.probe(join, context)).await?);
                Ok(AnyProbe::Reducing { probe, reducer, batch_rows: context.session_config().batch_size() })
            }
        }
    }

    fn build(join: &Join, block: Block, context: &TaskContext) -> Result<Self> {
        if let Some(condition) = join.indexed.as_ref().filter(|_| !is_plain(context)) {
            if condition.is_worth_range_index(block.batches())? && block.reserve_index(join, context) {
                return Ok(Self::Indexed(Arc::new(IndexedTable::from_ranges(condition, block)?)));
            }
            if condition.is_worth_view_index(block.batches())? {
                let key_sets = join.key_filters.collect(block.batches());
                return Ok(Self::Indexed(Arc::new(IndexedTable::from_views(condition, block, key_sets)?)));
            }
            // Only DataFusion's join gives the scans of the right side the bounds of so many keys.
            if dynamic_filter(join).is_none() && condition.is_worth_hash_index(block.batches(), context)? {
                let key_sets = join.key_filters.collect(block.batches());
                return Ok(Self::Indexed(Arc::new(IndexedTable::from_hashes(condition, block, key_sets)?)));
            }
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
            Self::Indexed(probe) => Ok(probe.rows(partition, right)),
            Self::Reducing { probe, reducer, batch_rows } => {
                Box::pin(probe.rows(partition, reducer.reduce_stream(right, batch_rows))).await
            }
        }
    }
}
