//! Parquet files: footers for planning, row groups through DataFusion's own scan for reading. Edge.

mod repair;

use std::any::Any;
use std::future::ready;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;

use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::datatypes::{Field, Schema, SchemaRef, TimeUnit};
use bytes::Bytes;
use chrono::DateTime;
use datafusion::common::ColumnStatistics;
use datafusion::config::TableParquetOptions;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::{Int96Coercer, ParquetAccessPlan, RowGroupAccess};
use datafusion::datasource::physical_plan::{
    FileGroup, FileScanConfigBuilder, ParquetFileReaderFactory, ParquetSource,
};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::{DataFusionError, Result as PlanResult};
use datafusion::execution::TaskContext;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr_adapter::{DefaultPhysicalExprAdapterFactory, PhysicalExprAdapterFactory};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt};
use lake_engine_base::error::{damage, find_classed, words};
use lake_engine_base::field_metadata;
use lake_engine_base::parquet_file::{SPARK_SCHEMA, correct_footer, with_canonical_nans};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_optimizer::workarounds::lossy_casts;
use lake_engine_optimizer::workarounds::nanoseconds::NanosecondAdapterFactory;
use lake_engine_optimizer::workarounds::old_dates::OldDates;
use lake_engine_stores::requests::{MAX_SMALL_FILE_BYTES, Requests, slice_of};
use lake_proto::ErrorClass;
use object_store::{OBJECT_STORE_COALESCE_DEFAULT, ObjectMeta, coalesce_ranges};
use parking_lot::Mutex;
use parquet::arrow::arrow_reader::ArrowReaderOptions;
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::arrow::{ParquetRecordBatchStreamBuilder, parquet_to_arrow_schema};
use parquet::errors::ParquetError;
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaData, ParquetMetaDataReader};
use serde_json::Value;
use tokio::sync::OnceCell;

use super::input::OpenFile;
use super::listing::SourceFile;
use super::lossless::{LosslessAdapterFactory, TypeOrigin};
use super::{bounds, schema};
use crate::nested_fields::{conformed, read_type};

/// Read at once from a file's end; most footers fit.
const FOOTER_BYTES: usize = 64 * 1024;

/// What planning needs to know of one file.
#[derive(Debug, Clone)]
pub(super) struct Footer {
    /// Its columns, as they are read.
    pub schema: Schema,
    /// Compressed bytes of every row group.
    pub row_groups: Vec<u64>,
    /// Its rows.
    pub rows: u64,
    /// Estimates for each of its columns; empty when its source has too many files.
    pub columns: Vec<ColumnStatistics>,
    /// Those of its columns in Spark's JSON that say more than the file: they have metadata or variants.
    pub spark_fields: Vec<Value>,
}

/// The footer of a file.
///
/// # Errors
/// `data-quality` (code `bad-file`) when it is no Parquet file; `conflict` when it changed.
pub(super) async fn footer(file: OpenFile, files_of_source: usize) -> Result<Footer> {
    let mut reader = ListedReader { file, footer: Arc::default(), requests: None, whole: Arc::default() };
    let metadata = reader.get_metadata(None).await;
    let metadata = metadata.map_err(|error| damaged(&reader.file, error.into()))?;
    let schema = columns(&metadata).map_err(|error| damaged(&reader.file, error.into()))?;
    let bytes = |group: &parquet::file::metadata::RowGroupMetaData| u64::try_from(group.compressed_size()).unwrap_or(0);
    let columns = if files_of_source <= bounds::MOST_FILES { bounds::of_file(&schema, &metadata) } else { Vec::new() };
    Ok(Footer {
        columns,
        spark_fields: spark_fields(&metadata).unwrap_or_default(),
        schema,
        row_groups: metadata.row_groups().iter().map(bytes).collect(),
        rows: u64::try_from(metadata.file_metadata().num_rows()).unwrap_or(0),
    })
}

fn spark_fields(footer: &ParquetMetaData) -> Option<Vec<Value>> {
    let pair = footer.file_metadata().key_value_metadata()?.iter().find(|pair| pair.key == SPARK_SCHEMA)?;
    let mut schema: Value = serde_json::from_str(pair.value.as_deref()?).ok()?;
    let mut fields = std::mem::take(schema.get_mut("fields")?.as_array_mut()?);
    fields.retain(|field| spark_metadata(field).is_some() || has_variant(field) || has_user_type(field));
    Some(fields)
}

/// That of a field in Spark's JSON, unless it is empty.
pub(super) fn spark_metadata(field: &Value) -> Option<Value> {
    Some(field_metadata::pack(field, &|_| false)).filter(|keys| !keys.is_empty()).map(Value::Object)
}

/// Whether a field or a type in Spark's JSON has variants at any depth.
pub(super) fn has_variant(node: &Value) -> bool {
    node == "variant" || type_parts(node).any(has_variant)
}

/// The same for user-defined types. Vectors are known by their fields.
pub(super) fn has_user_type(node: &Value) -> bool {
    node.get("pyClass").is_some_and(|class| class != "pyspark.ml.linalg.VectorUDT")
        || type_parts(node).any(has_user_type)
}

fn type_parts(node: &Value) -> impl Iterator<Item = &Value> {
    let types = ["type", "elementType", "keyType", "valueType"].into_iter().filter_map(|key| node.get(key));
    types.chain(node.get("fields").and_then(Value::as_array).into_iter().flatten())
}

/// The footer that was asked for last: a task's pieces come file by file. Pieces that are read ahead wait for one request.
#[derive(Debug, Default)]
pub(crate) struct LastFooter(Mutex<Option<(SourceFile, PageIndexPolicy, FooterCell)>>);

type FooterCell = Arc<OnceCell<Arc<ParquetMetaData>>>;

impl LastFooter {
    fn cell(&self, file: &SourceFile, page_indexes: PageIndexPolicy) -> FooterCell {
        let mut last = self.0.lock();
        last.take_if(|(known, with, _)| *known != *file || *with != page_indexes);
        last.get_or_insert_with(|| (file.clone(), page_indexes, Arc::default())).2.clone()
    }
}

/// Readers of one listed file. DataFusion's own turn a store's error into text, and with it a lost connection into a
/// damaged file; these keep its class.
#[derive(Debug, Clone)]
struct ListedReader {
    file: OpenFile,
    footer: Arc<LastFooter>,
    /// For the rows of a file in an object store.
    requests: Option<Requests>,
    /// All bytes of such a file, if it is small.
    whole: Arc<OnceCell<Bytes>>,
}

impl ListedReader {
    async fn ranges(&self, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        let file = &self.file;
        let Some(requests) = &self.requests else {
            return coalesce_ranges(ranges, |range| file.range(range), OBJECT_STORE_COALESCE_DEFAULT).await;
        };
        if file.file.size > MAX_SMALL_FILE_BYTES {
            return requests.ranges(ranges, &|range| self.request(range)).await;
        }
        let whole = self.whole.get_or_try_init(|| requests.clone().send(self.request(0..file.file.size))).await?;
        let cut = |range: &Range<u64>| {
            slice_of(whole, 0, range).map_err(|_| file.bad("its footer names bytes beyond its end"))
        };
        ranges.iter().map(cut).collect()
    }

    fn request(&self, range: Range<u64>) -> BoxFuture<'static, Result<Bytes>> {
        let file = self.file.clone();
        async move { file.range(range).await }.boxed()
    }

    async fn load_footer(&mut self, page_indexes: PageIndexPolicy) -> Result<Arc<ParquetMetaData>, ParquetError> {
        let reader = ParquetMetaDataReader::new().with_prefetch_hint(Some(FOOTER_BYTES));
        let (reader, size) = (reader.with_page_index_policy(page_indexes), self.file.file.size);
        let loaded = reader.load_and_finish(&mut *self, size).await;
        let footer = match loaded {
            Ok(footer) => footer,
            Err(error @ ParquetError::General(_)) => {
                let repaired = repaired_footer(&self.file).await;
                repaired.map_err(|cause| ParquetError::External(Box::new(cause)))?.ok_or(error)?
            }
            Err(error) => return Err(error),
        };
        correct_footer(Arc::new(footer))
    }
}

impl ParquetFileReaderFactory for ListedReader {
    fn create_reader(
        &self,
        _: usize,
        _: PartitionedFile,
        _: Option<usize>,
        _: &ExecutionPlanMetricsSet,
    ) -> PlanResult<Box<dyn AsyncFileReader + Send>> {
        Ok(Box::new(self.clone()))
    }
}

impl AsyncFileReader for ListedReader {
    fn get_bytes(&mut self, range: Range<u64>) -> BoxFuture<'_, Result<Bytes, ParquetError>> {
        async move { Ok(self.get_byte_ranges(Vec::from([range])).await?.pop().unwrap_or_default()) }.boxed()
    }

    fn get_byte_ranges(&mut self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Bytes>, ParquetError>> {
        async move { self.ranges(&ranges).await.map_err(|error| ParquetError::External(Box::new(error))) }.boxed()
    }

    fn get_metadata<'a>(
        &'a mut self,
        options: Option<&'a ArrowReaderOptions>,
    ) -> BoxFuture<'a, Result<Arc<ParquetMetaData>, ParquetError>> {
        async move {
            let page_indexes = options.map_or(PageIndexPolicy::Skip, ArrowReaderOptions::column_index_policy);
            let cell = self.footer.cell(&self.file.file, page_indexes);
            cell.get_or_try_init(|| self.load_footer(page_indexes)).await.cloned()
        }
        .boxed()
    }
}

/// The footer without page indexes, if [`repair::with_list_types`] makes it readable.
async fn repaired_footer(file: &OpenFile) -> Result<Option<ParquetMetaData>> {
    // A file ends with the length of its footer and four letters.
    let Some(end) = file.file.size.checked_sub(8) else { return Ok(None) };
    let tail = file.range(end..file.file.size).await?;
    let length = tail.first_chunk::<4>().filter(|_| tail.ends_with(b"PAR1")).map(|length| u32::from_le_bytes(*length));
    let start = length.and_then(|length| end.checked_sub(u64::from(length)));
    let Some(start) = start.filter(|start| *start < end) else { return Ok(None) };
    let bytes = file.range(start..end).await?;
    Ok(repair::with_list_types(&bytes).and_then(|bytes| ParquetMetaDataReader::decode_metadata(&bytes).ok()))
}

/// The file's columns with the types they are read as. The old 96-bit timestamps of Spark and Hive are instants, also
/// within structs and lists.
fn columns(metadata: &ParquetMetaData) -> Result<Schema, ParquetError> {
    let described = metadata.file_metadata().schema_descr();
    let stored = parquet_to_arrow_schema(described, metadata.file_metadata().key_value_metadata())?;
    let instants =
        Int96Coercer::new(described, &stored, &TimeUnit::Microsecond).with_timezone(Some(schema::UTC.into()));
    let stored = instants.coerce().unwrap_or(stored);
    let readable = |field: &Arc<Field>| Field::new(field.name(), schema::readable(field.data_type()), true);
    Ok(Schema::new(stored.fields().iter().map(readable).collect::<Vec<_>>()))
}

/// Some row groups of a file, to be read as columns of a table.
pub(super) struct Read<'a> {
    /// The file.
    pub file: &'a OpenFile,
    /// Row groups to read, and how many the file has.
    pub groups: (&'a [usize], usize),
    /// The table's columns.
    pub table: &'a SchemaRef,
    /// Those to put out.
    pub projection: &'a [usize],
    /// The task's last footer.
    pub footer: &'a Arc<LastFooter>,
    /// `None` for a local file.
    pub requests: Option<Requests>,
    /// What rows must fulfil; used to leave out row groups and pages.
    pub predicate: Option<&'a Arc<dyn PhysicalExpr>>,
    /// Files may spell the table's names in another case, or have structs of another shape.
    pub has_other_names: bool,
    /// `None` for the source of a job, whose casts are not checked.
    pub type_origin: Option<TypeOrigin>,
}

impl Read<'_> {
    /// The table's columns with the file's own names.
    async fn named_as_in_the_file(&self, mut reader: ListedReader) -> Result<SchemaRef> {
        let metadata = reader.get_metadata(None).await.map_err(|error| damaged(self.file, error.into()))?;
        let own = columns(&metadata).map_err(|error| damaged(self.file, error.into()))?;
        let renamed = |field: &Arc<Field>| match schema::column_of(&own, field.name()) {
            Some(at) => {
                let data_type = read_type(field.data_type(), own.field(at).data_type());
                Arc::new(field.as_ref().clone().with_name(own.field(at).name()).with_data_type(data_type))
            }
            None => field.clone(),
        };
        Ok(Arc::new(Schema::new(self.table.fields().iter().map(renamed).collect::<Vec<_>>())))
    }
}

/// The rows of the row groups.
///
/// # Errors
/// `internal` when the scan cannot be set up; what reading the file's names met.
pub(super) async fn read(
    read: &Read<'_>,
    context: &Arc<TaskContext>,
) -> Result<BoxStream<'static, Result<RecordBatch>>> {
    let (footer, requests) = (read.footer.clone(), read.requests.clone());
    let reader = ListedReader { file: read.file.clone(), footer, requests, whole: Arc::default() };
    let table =
        if read.has_other_names { read.named_as_in_the_file(reader.clone()).await? } else { read.table.clone() };
    let is_renamed = table != *read.table;
    let (groups, of) = read.groups;
    let access = (0..of).map(|group| if groups.contains(&group) { RowGroupAccess::Scan } else { RowGroupAccess::Skip });
    let meta = ObjectMeta {
        location: read.file.file.path(),
        last_modified: DateTime::from_timestamp_millis(read.file.file.modified_ms).unwrap_or_default(),
        size: read.file.file.size,
        e_tag: read.file.file.etag.clone(),
        version: None,
    };
    let partitioned =
        PartitionedFile::new_from_meta(meta).with_extension(ParquetAccessPlan::new(access.collect::<Vec<_>>()));
    let mut options = TableParquetOptions {
        global: context.session_config().options().execution.parquet.clone(),
        ..TableParquetOptions::default()
    };
    options.global.coerce_int96 = Some("us".to_owned());
    options.global.coerce_int96_tz = Some(schema::UTC.to_owned());
    let mut source = ParquetSource::new(table)
        .with_table_parquet_options(options)
        .with_parquet_file_reader_factory(Arc::new(reader.clone()));
    // It names the columns as the table does, and only saves work.
    if let Some(predicate) = read.predicate.filter(|_| !is_renamed) {
        source = source.with_predicate(lossy_casts::keep(predicate, read.table)?);
    }
    let inner: Arc<dyn PhysicalExprAdapterFactory> = match read.type_origin {
        Some(origin) => Arc::new(LosslessAdapterFactory { origin, file_name: read.file.name.clone() }),
        None => Arc::new(DefaultPhysicalExprAdapterFactory),
    };
    let dates = OldDates { inner: Arc::new(NanosecondAdapterFactory(inner)), known: None };
    // The URL only has to be one that every session knows: the bytes come through the factory's store.
    let config = FileScanConfigBuilder::new(ObjectStoreUrl::local_filesystem(), Arc::new(source))
        .with_file_group(FileGroup::new(vec![partitioned]))
        .with_projection_indices(Some(read.projection.to_vec()))?
        .with_expr_adapter(Some(Arc::new(dates)))
        .build();
    let rows = DataSourceExec::from_data_source(config).execute(0, context.clone())?;
    let (file, groups) = (read.file.clone(), Arc::<[usize]>::from(groups));
    let rows = AssertUnwindSafe(rows).catch_unwind().then(move |batch| {
        let batch = batch.map(|batch| batch.and_then(with_canonical_nans).map_err(|error| damaged(&file, error)));
        match batch {
            Ok(batch) => ready(batch).left_future(),
            Err(panic) => blame_panic(reader.clone(), groups.to_vec(), panic).map(Err).boxed().right_future(),
        }
    });
    if !is_renamed {
        return Ok(rows.boxed());
    }
    let output = Arc::new(read.table.project(read.projection)?);
    let renamed = move |batch: Result<RecordBatch>| {
        let batch = batch?;
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        let columns =
            batch.columns().iter().zip(output.fields()).map(|(column, field)| conformed(column, field.data_type()));
        Ok(RecordBatch::try_new_with_options(output.clone(), columns.collect::<Result<_, _>>()?, &options)?)
    };
    Ok(rows.map(renamed).boxed())
}

/// The decoders of `parquet` panic at some damaged pages. A panic may also be ours, and `ignoreCorruptFiles` must not pass over
/// a sound file for it. So the decoders read the row groups once more by themselves; if they can, the panic goes on.
async fn blame_panic(reader: ListedReader, groups: Vec<usize>, panic: Box<dyn Any + Send>) -> EngineError {
    let file = reader.file.clone();
    let decode = async move {
        let batches = ParquetRecordBatchStreamBuilder::new(reader).await?.with_row_groups(groups).build()?;
        batches.try_for_each(|_| ready(Ok(()))).await
    };
    match AssertUnwindSafe(decode).catch_unwind().await {
        Ok(Ok(())) => resume_unwind(panic),
        Ok(Err(error)) => damaged(&file, error.into()),
        Err(_) => file.bad("one of its pages is damaged"),
    }
}

/// What a read error says about the file, unless a store or the memory pool is behind it.
fn damaged(file: &OpenFile, error: DataFusionError) -> EngineError {
    if let Some(why) = damage(&error) {
        return file.bad(why);
    }
    if let Some(cause) = find_classed(&error) {
        return cause;
    }
    match error.find_root() {
        DataFusionError::ArrowError(arrow, _) => EngineError::new(
            ErrorClass::DataQuality,
            ErrorCode::BadRecord,
            format!(
                "'{}' has a value that is not of its column's declared type: {}",
                file.name,
                words::of_arrow(arrow)
            ),
        ),
        _ => EngineError::from(error).within(format!("cannot read '{}'", file.name)),
    }
}
