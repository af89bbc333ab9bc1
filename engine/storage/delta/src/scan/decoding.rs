//! Reads a data file with our own decoder, a row group at a time. Edge.

use std::sync::Arc;

use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::ParquetFileReaderFactory;
use datafusion::datasource::physical_plan::parquet::{ParquetAccessPlan, RowGroupAccess};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_optimizer::workarounds::old_dates::Julian;
use lake_engine_parquet::decode::FileColumns;
use lake_engine_parquet::pruning::{Pruner, selected_rows};
use parquet::arrow::arrow_reader::ArrowReaderOptions;
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::errors::ParquetError;
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaData};

use super::blocks::BlockScan;
use super::plain::Batches;
use super::readers::Readers;

/// The rows of a piece; `None` when it needs DataFusion's reader. `predicate` prunes, and reads no partition column.
pub(super) async fn open(
    scan: Arc<BlockScan>,
    predicate: Option<PhysicalExprRef>,
    readers: &Readers,
    file: PartitionedFile,
) -> Result<Option<Batches>> {
    let mut reader = readers.create_reader(0, file.clone(), None, &ExecutionPlanMetricsSet::new())?;
    let with_index = |policy| ArrowReaderOptions::new().with_page_index_policy(policy);
    let mut footer = reader.get_metadata(Some(&with_index(PageIndexPolicy::Skip))).await?;
    let plan = file.extension::<ParquetAccessPlan>().cloned();
    let mut plan = plan.unwrap_or_else(|| ParquetAccessPlan::new_all(footer.num_row_groups()));
    let is_usual = plan.len() == footer.num_row_groups() && Julian::of_footer(&footer) == Julian::Nothing;
    let Some(columns) = FileColumns::find(&footer, scan.columns.clone()).filter(|_| is_usual) else { return Ok(None) };
    let mut pruning = None;
    if let Some(predicate) = predicate {
        let pruner = Pruner::new(&predicate, &columns, &footer)?;
        if pruner.could_use_bloom_filter(&footer) {
            return Ok(None);
        }
        plan = pruner.prune_row_groups(plan, &footer);
        if pruner.needs_page_index(&plan, &footer) {
            footer = reader.get_metadata(Some(&with_index(PageIndexPolicy::Optional))).await?;
            plan = pruner.prune_pages(plan, &footer);
        }
        pruning = Some((predicate, pruner));
    }
    let open = Box::new(OpenFile { scan, file, reader, footer, columns, plan, pruning });
    let groups = stream::try_unfold(open, |mut open| async move {
        Result::<_>::Ok(open.next_row_group().await?.map(|rows| (rows, open)))
    });
    Ok(Some(groups.try_flatten().boxed()))
}

struct OpenFile {
    scan: Arc<BlockScan>,
    file: PartitionedFile,
    reader: Box<dyn AsyncFileReader + Send>,
    footer: Arc<ParquetMetaData>,
    columns: FileColumns,
    /// What is still to be read.
    plan: ParquetAccessPlan,
    pruning: Option<(PhysicalExprRef, Pruner)>,
}

impl OpenFile {
    async fn next_row_group(&mut self) -> Result<Option<Batches>> {
        // The bound of an ORDER BY with LIMIT gets tighter with the rows that it sees.
        if let Some((predicate, pruner)) = &mut self.pruning
            && self.plan.row_group_index_iter().next().is_some()
            && pruner.is_outdated(predicate)
        {
            *pruner = Pruner::new(predicate, &self.columns, &self.footer)?;
            self.plan = pruner.prune_row_groups(self.plan.clone(), &self.footer);
        }
        let Some((group, access)) = self.plan.inner().iter().enumerate().find(|(_, access)| access.should_scan())
        else {
            return Ok(None);
        };
        let access = access.clone();
        self.plan.skip(group);
        let rows = usize::try_from(self.footer.row_group(group).num_rows()).map_err(ParquetError::from)?;
        let selection = if let RowGroupAccess::Selection(selection) = &access { Some(selection) } else { None };
        if rows == 0 || selection.is_some_and(|selection| !selection.selects_any()) {
            return Ok(Some(stream::empty().boxed()));
        }
        let request = self.columns.request(&self.footer, group, selection)?;
        let parts = self.reader.get_byte_ranges(request.ranges()).await?;
        let (source, live) = (Box::new(request.into_decoder(parts)?), selected_rows(&access, rows));
        Ok(Some(self.scan.clone().batches(source, rows, live, self.file.partition_values.clone())))
    }
}
