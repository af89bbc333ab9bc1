//! Leaves out row groups and pages by their statistics, with DataFusion's rules. Pure.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::BooleanBufferBuilder;
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::common::ScalarValue;
use datafusion::datasource::physical_plan::parquet::{
    PagePruningAccessPlanFilter, ParquetAccessPlan, ParquetFileMetrics, RowGroupAccess, RowGroupAccessPlanFilter,
};
use datafusion::error::Result;
use datafusion::physical_expr::utils::reassign_expr_columns;
use datafusion::physical_expr::{PhysicalExprRef, PhysicalExprSimplifier};
use datafusion::physical_expr_adapter::replace_columns_with_literals;
use datafusion::physical_expr_common::physical_expr::{snapshot_generation, snapshot_physical_expr};
use datafusion::physical_optimizer::pruning::{PruningPredicate, build_pruning_predicate};
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet};
use lake_kernels::page_decoder::FixedType;
use parquet::file::metadata::ParquetMetaData;

use crate::decode::{ColumnLocation, FileColumns, PhysicalType};

/// A predicate over one file, with what its dynamic filters knew at one time.
pub struct Pruner {
    generation: u64,
    schema: SchemaRef,
    /// `None` when statistics cannot decide it.
    predicate: Option<Arc<PruningPredicate>>,
    metrics: ParquetFileMetrics,
}

impl Pruner {
    /// # Errors
    /// When the predicate names a column that is not among `columns`.
    pub fn new(predicate: &PhysicalExprRef, columns: &FileColumns, footer: &ParquetMetaData) -> Result<Self> {
        let (generation, schema) = (snapshot_generation(predicate), statistics_schema(columns, footer));
        let snapshot = reassign_expr_columns(snapshot_physical_expr(Arc::clone(predicate))?, &schema)?;
        let predicate =
            build_pruning_predicate(without_missing_columns(snapshot, columns, &schema)?, &schema, &Count::new());
        Ok(Self {
            generation,
            schema,
            predicate,
            metrics: ParquetFileMetrics::new(0, "", &ExecutionPlanMetricsSet::new()),
        })
    }

    /// Whether a dynamic filter in the predicate that it was made of has changed since.
    pub fn is_outdated(&self, predicate: &PhysicalExprRef) -> bool {
        snapshot_generation(predicate) != self.generation
    }

    /// The plan without the row groups that have no matching row.
    pub fn prune_row_groups(&self, plan: ParquetAccessPlan, footer: &ParquetMetaData) -> ParquetAccessPlan {
        let Some(predicate) = &self.predicate else { return plan };
        let (mut filter, descriptor) = (RowGroupAccessPlanFilter::new(plan), footer.file_metadata().schema_descr());
        filter.prune_by_statistics(&self.schema, descriptor, footer.row_groups(), predicate, &self.metrics);
        filter.build()
    }

    /// Whether the page index could make the plan smaller.
    pub fn needs_page_index(&self, plan: &ParquetAccessPlan, footer: &ParquetMetaData) -> bool {
        let mut chunks = plan.row_group_index_iter().flat_map(|group| footer.row_group(group).columns());
        self.predicate.is_some() && chunks.any(|chunk| chunk.column_index_offset().is_some())
    }

    /// The plan without the pages that have no matching row, if the footer has its page index.
    pub fn prune_pages(&self, plan: ParquetAccessPlan, footer: &ParquetMetaData) -> ParquetAccessPlan {
        let Some(predicate) = &self.predicate else { return plan };
        let filter = PagePruningAccessPlanFilter::new(predicate.orig_expr(), Arc::clone(&self.schema));
        filter.prune_plan_with_page_index(
            plan,
            &self.schema,
            footer.file_metadata().schema_descr(),
            footer,
            &self.metrics,
        )
    }

    /// Whether the file has a Bloom filter for a column that is compared with constants. Nothing here reads those.
    pub fn could_use_bloom_filter(&self, footer: &ParquetMetaData) -> bool {
        let names = self.predicate.as_ref().map(|predicate| predicate.literal_columns()).unwrap_or_default();
        let mut chunks = footer.row_groups().iter().take(1).flat_map(|group| group.columns());
        chunks.any(|chunk| {
            chunk.bloom_filter_offset().is_some() && names.iter().any(|name| name == chunk.column_descr().name())
        })
    }
}

/// A bit for each of the `rows` of a row group that is to be read; `None` when all are.
pub fn selected_rows(access: &RowGroupAccess, rows: usize) -> Option<BooleanBuffer> {
    let RowGroupAccess::Selection(selection) = access else { return None };
    let mut selected = BooleanBufferBuilder::new(rows);
    for run in selection.iter() {
        selected.append_n(run.row_count, !run.skip);
    }
    selected.resize(rows);
    Some(selected.finish())
}

/// A column that was added after the file was written is NULL, which may decide the whole predicate.
fn without_missing_columns(
    predicate: PhysicalExprRef,
    columns: &FileColumns,
    schema: &Schema,
) -> Result<PhysicalExprRef> {
    let mut nulls = HashMap::new();
    for (field, _) in
        columns.schema.fields().iter().zip(&columns.stored).filter(|(_, own)| matches!(own, ColumnLocation::Missing))
    {
        nulls.insert(field.name().as_str(), ScalarValue::try_new_null(field.data_type())?);
    }
    if nulls.is_empty() {
        return Ok(predicate);
    }
    PhysicalExprSimplifier::new(schema).simplify(replace_columns_with_literals(predicate, &nulls)?)
}

/// Statistics are found by the position of a field. So each column stands where the file has it, and one without usable
/// statistics behind all of the file's.
fn statistics_schema(columns: &FileColumns, footer: &ParquetMetaData) -> SchemaRef {
    let descriptor = footer.file_metadata().schema_descr();
    let unread: FieldRef = Arc::new(Field::new("\0", DataType::Null, true));
    let mut fields = vec![unread; descriptor.root_schema().get_fields().len()];
    for (field, stored) in columns.schema.fields().iter().zip(&columns.stored) {
        let leaf = match stored {
            ColumnLocation::Leaf(leaf, physical) if *physical != PhysicalType::Fixed(FixedType::Int96) => Some(*leaf),
            _ => None,
        };
        match leaf.and_then(|leaf| fields.get_mut(descriptor.get_column_root_idx(leaf))) {
            Some(slot) => *slot = Arc::clone(field),
            None => fields.push(Arc::clone(field)),
        }
    }
    Arc::new(Schema::new(fields))
}
