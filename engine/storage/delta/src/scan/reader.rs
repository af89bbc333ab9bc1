//! Opening pieces in the task that got them, through our decoder or DataFusion's Parquet reader. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::common::config::TableParquetOptions;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::{ParquetAccessPlan, RowGroupAccess};
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder, FileSource, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::DataFusionError;
use datafusion::execution::TaskContext;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::DynamicFilterTracking;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::batch_filter;
use datafusion::physical_plan::metrics::Count;
use futures::{StreamExt, TryStreamExt, future, stream};
use lake_engine_base::error::damage;
use lake_engine_base::parquet_file::with_canonical_nans;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_optimizer::workarounds::lossy_casts;
use lake_engine_optimizer::workarounds::nanoseconds::NanosecondAdapterFactory;
use lake_engine_optimizer::workarounds::old_dates::{Julian, OldDates};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use object_store::ObjectStore;
use parquet::arrow::RowNumber;
use url::Url;

use super::blocks::{BlockScan, is_over};
use super::cached::CachedScan;
use super::decoding;
use super::fields::FileFields;
use super::layout::Layout;
use super::pieces::{Footers, Piece, object_meta};
use super::plain::{Batches, PlainScan};
use super::readers::Readers;
use super::row_filter::RowFilter;
use crate::log::deletion_vectors;
use crate::log::files::partition_value;
use crate::log::paths::locate;
use crate::schema::columns::Mapping;

/// Deletion vectors and footers loaded at once before a task's first row.
pub(super) const PREPARED_AT_ONCE: usize = 32;

/// The store of a file, its root, the file, and its calendar when rows are numbered.
type Located<T> = (Arc<dyn ObjectStore>, Url, T, Option<Julian>);

/// How the pieces of one task are read.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) layout: Arc<Layout>,
    /// Over the layout's source schema. Rows may stay that it is not true for.
    pub(super) predicate: Option<Arc<dyn PhysicalExpr>>,
    /// Stands in for the predicate while it leaves few rows.
    pub(super) row_filter: Option<Arc<RowFilter>>,
    /// Over the positions of the output. No row may stay that it is not true for.
    pub(super) exact: Option<Arc<dyn PhysicalExpr>>,
    /// `None` when only DataFusion's reader can make the rows.
    pub(super) blocks: Option<Arc<BlockScan>>,
    /// Each counts the rows that `exact` drops.
    pub(super) dropped: Vec<Count>,
    /// Rows wanted at most.
    pub(super) limit: Option<usize>,
    /// Bytes read of data files; footers are not among them.
    pub(super) bytes: Count,
    /// Columns of row groups that were found in the cache.
    pub(super) hits: Count,
}

impl Reader {
    /// The rows of `pieces`, under physical names.
    ///
    /// # Errors
    /// The store's class; `data-quality` (code `bad-file`) for a damaged data file, also while rows are read;
    /// `internal` for a damaged deletion vector or partition value.
    pub(super) async fn open(&self, pieces: Vec<Piece>, context: &Arc<TaskContext>) -> Result<Vec<Batches>> {
        let stores = Stores::of(context)?;
        let cache = context.runtime_env().cache_manager.get_file_metadata_cache();
        let footers = Footers { stores: &stores, table: &self.layout.location, cache: cache.clone() };
        let (stores, footers) = (&stores, &footers);
        let prepare = |piece: Piece| async move {
            let file = self.prepare(&piece, stores, footers).await?;
            let (root, path) = locate(&self.layout.location, &piece.path)?;
            let file = PartitionedFile { object_meta: object_meta(path, &piece), ..file };
            let julian = match self.layout.row_number {
                Some(_) => Some(Julian::of_footer(Box::pin(footers.read(&piece)).await?.as_ref())),
                None => None,
            };
            Ok::<_, EngineError>((stores.store(&root)?, root, file, julian))
        };
        let prepared = stream::iter(pieces).map(prepare).buffered(PREPARED_AT_ONCE);
        let prepared: Vec<Located<PartitionedFile>> = prepared.try_collect().await?;
        // One scan per object store and calendar; only shallow clones have files in more than one store.
        let mut scans: Vec<Located<Vec<PartitionedFile>>> = Vec::new();
        for (store, root, file, julian) in prepared {
            match scans.iter_mut().find(|(known, _, _, calendar)| Arc::ptr_eq(known, &store) && *calendar == julian) {
                Some((_, _, files, _)) => files.push(file),
                None => scans.push((store, root, vec![file], julian)),
            }
        }
        let mut streams = Vec::with_capacity(scans.len());
        for (store, root, files, julian) in scans {
            let readers = Readers::new(store, stores.requests(&root), cache.clone(), self.bytes.clone());
            let plain = PlainScan { reader: self.clone(), readers, julian, context: context.clone() };
            streams.push(match CachedScan::new(&plain, stores.origin(&root)) {
                Some(cached) => cached.rows(files),
                None => Arc::new(plain).rows(files),
            });
        }
        Ok(streams)
    }

    /// The piece as DataFusion's file: partition values and the row groups and rows to read.
    async fn prepare(&self, piece: &Piece, stores: &Stores, footers: &Footers<'_>) -> Result<PartitionedFile> {
        let values = self.layout.partitions.iter().zip(&piece.partition);
        let values = values.map(|(field, text)| partition_value(text.as_deref(), field.data_type()));
        let values = values.collect::<Result<Vec<ScalarValue>>>()?;
        let file = PartitionedFile::new(piece.path.clone(), piece.size).with_partition_values(values);
        match self.access(piece, stores, footers).await? {
            Some(access) => Ok(file.with_extension(access)),
            None => Ok(file),
        }
    }

    async fn access(&self, piece: &Piece, stores: &Stores, footers: &Footers<'_>) -> Result<Option<ParquetAccessPlan>> {
        let Some(vector) = &piece.vector else {
            return Ok(piece.row_groups.map(|groups| {
                let mut access = ParquetAccessPlan::new_none(groups.total);
                (groups.first..groups.first + groups.count).for_each(|group| access.scan(group));
                access
            }));
        };
        let (deleted, footer) =
            futures::try_join!(deletion_vectors::load(stores, &self.layout.location, vector), footers.read(piece))?;
        let wanted = |group: usize| {
            piece.row_groups.is_none_or(|groups| (groups.first..groups.first + groups.count).contains(&group))
        };
        let mut first = 0;
        let mut access = Vec::with_capacity(footer.num_row_groups());
        for (index, group) in footer.row_groups().iter().enumerate() {
            let rows = u64::try_from(group.num_rows()).unwrap_or(0);
            access.push(match wanted(index) {
                true => deletion_vectors::surviving(&deleted, first, rows)
                    .map_or(RowGroupAccess::Scan, RowGroupAccess::Selection),
                false => RowGroupAccess::Skip,
            });
            first += rows;
        }
        Ok(Some(ParquetAccessPlan::new(access)))
    }

    /// The rows of `files` as their store has them.
    pub(super) fn scan(
        &self,
        readers: Readers,
        files: Vec<PartitionedFile>,
        julian: Option<Julian>,
        context: &Arc<TaskContext>,
    ) -> Result<Batches> {
        // DataFusion's reader fetches later columns only for the rows of a lookup, and opens no file whose partition a join rules out.
        let is_lookup = self.row_filter.as_ref().is_some_and(|filter| filter.is_worthwhile());
        let options = &context.session_config().options().execution.parquet;
        let has_defaults = options.pruning && options.enable_page_index && !options.pushdown_filters;
        let is_stored = |blocks: &Arc<BlockScan>| self.predicate.iter().all(|part| is_over(part, &blocks.columns));
        let Some(blocks) = self.blocks.clone().filter(|blocks| has_defaults && !is_lookup && is_stored(blocks)) else {
            return self.scan_with_datafusion(readers, files, julian, context);
        };
        let (reader, context, predicate) = (Arc::new(self.clone()), context.clone(), self.pruning_predicate()?);
        let open = move |file: PartitionedFile| {
            let (reader, readers, context) = (reader.clone(), readers.clone(), context.clone());
            let (blocks, predicate) = (blocks.clone(), predicate.clone());
            async move {
                if reader.has_typed_partitions(&file)
                    && let Some(rows) = decoding::open(blocks, predicate, &readers, file.clone()).await?
                {
                    return Ok(rows);
                }
                reader.scan_with_datafusion(readers, vec![file], julian, &context).map_err(DataFusionError::from)
            }
        };
        let location = self.layout.location.clone();
        Ok(stream::iter(files).then(open).try_flatten().map_err(move |error| damaged(&location, error)).boxed())
    }

    /// Whether the partition values of the file need no cast.
    pub(super) fn has_typed_partitions(&self, file: &PartitionedFile) -> bool {
        let mut pairs = file.partition_values.iter().zip(&self.layout.partitions);
        pairs.all(|(value, field)| value.data_type() == *field.data_type())
    }

    fn pruning_predicate(&self) -> Result<Option<Arc<dyn PhysicalExpr>>> {
        let keep = |predicate| lossy_casts::keep(predicate, &self.layout.source_schema());
        Ok(self.predicate.as_ref().map(keep).transpose()?)
    }

    fn scan_with_datafusion(
        &self,
        readers: Readers,
        files: Vec<PartitionedFile>,
        julian: Option<Julian>,
        context: &Arc<TaskContext>,
    ) -> Result<Batches> {
        let mut options = TableParquetOptions {
            global: context.session_config().options().execution.parquet.clone(),
            ..TableParquetOptions::default()
        };
        // Delta's instants have microseconds; Spark's old files hold INT96 nanoseconds, which end in 2262.
        options.global.coerce_int96.get_or_insert_with(|| "us".to_owned());
        let number = |name: &String| -> FieldRef {
            Arc::new(Field::new(name, DataType::Int64, true).with_extension_type(RowNumber))
        };
        let table = TableSchema::builder(self.layout.read_schema().clone())
            .with_table_partition_cols(self.layout.partitions.clone())
            .with_virtual_columns(self.layout.row_number.iter().map(number).collect::<Vec<_>>())
            .build();
        let mut source = ParquetSource::new(table)
            .with_table_parquet_options(options)
            .with_parquet_file_reader_factory(Arc::new(readers));
        let row_filter = self.row_filter.clone().filter(|filter| filter.is_worthwhile());
        if let Some(filter) = &row_filter {
            source = source.with_predicate(filter.predicate.clone()).with_pushdown_filters(true);
        } else if let Some(predicate) = self.pruning_predicate()? {
            source = source.with_predicate(predicate);
        }
        let source: Arc<dyn FileSource> = Arc::new(source);
        let inner =
            Arc::new(NanosecondAdapterFactory(Arc::new(FileFields { by_id: self.layout.mapping == Mapping::Id })));
        // The URL is never resolved: the reader factory has the store. This one is always registered.
        let config = FileScanConfigBuilder::new(ObjectStoreUrl::local_filesystem(), source)
            .with_file_group(FileGroup::new(files))
            .with_projection_indices(Some(self.layout.projection.clone()))?
            .with_limit(self.limit)
            .with_expr_adapter(Some(Arc::new(OldDates { inner, known: julian })))
            .build();
        let node = DataSourceExec::from_data_source(config);
        let rows = node.execute(0, context.clone())?;
        let (location, dropped) = (self.layout.location.clone(), self.dropped.clone());
        let measure = async move {
            if let Some(filter) = row_filter {
                filter.measure(&node.metrics().unwrap_or_default());
            }
        };
        let end = stream::once(measure).filter_map(|()| future::ready(None));
        let rows = rows.map(|batch| batch.and_then(with_canonical_nans));
        let rows = rows.map_err(move |error| damaged(&location, error)).chain(end);
        let Some(exact) = self.exact.clone() else { return Ok(rows.boxed()) };
        let filter = move |batch: RecordBatch| {
            let kept = batch_filter(&batch, &exact)?;
            dropped.iter().for_each(|count| count.add(batch.num_rows() - kept.num_rows()));
            Ok(kept)
        };
        Ok(rows.map(move |batch| batch.and_then(&filter)).boxed())
    }
}

/// Whether a part of the filter is only known while the query runs, such as the keys of a join.
pub(super) fn is_dynamic(filter: &Arc<dyn PhysicalExpr>) -> bool {
    DynamicFilterTracking::classify(filter).contains_dynamic_filter()
}

/// What the Parquet reader complains about is the file, of which it does not tell the name.
fn damaged(table: &Url, error: DataFusionError) -> DataFusionError {
    match damage(&error) {
        Some(why) => {
            let message = format!("a data file of table '{table}' is damaged: {why}");
            EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message).into()
        }
        None => error,
    }
}
