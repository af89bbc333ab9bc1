//! The scan of a file source: an interior node over a work list of pieces. It carries no secret: tasks open stores
//! through their own session. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arrow::array::{ArrayRef, ListBuilder, RecordBatch, StringBuilder};
use arrow::datatypes::{Field, SchemaRef};
use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, Statistics};
use datafusion::error::{DataFusionError, Result as PlanResult};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet};
use datafusion::physical_plan::statistics::StatisticsArgs;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use encoding_rs::Encoding;
use futures::TryStreamExt;
use futures::stream::{self, BoxStream, StreamExt};
use lake_engine_base::malformed::Tally;
use lake_engine_base::wire_node::{only_input, over_one_input, properties};
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, Result, flow, worklist};
use lake_engine_stores::Stores;
use lake_job::{CsvOptions, ExcelOptions, FileFormat, FilesSource, ParseMode};
use serde::{Deserialize, Serialize};
use url::Url;

use super::csv::{self, CsvFormat, SourceMemory};
use super::folders::{self, Assembly, FolderColumn};
use super::gaps::Gaps;
use super::input::OpenFile;
use super::listing::{Listing, display_name};
use super::pieces::{Part, Piece};
use super::spark::{self, SparkScan};
use super::text::{TextPlan, column_names};
use super::{ahead, avro, encoding, json, parquet, xlsx};

/// Everything a scan is, but for its schema and predicate, which have their own encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ScanSpec {
    /// The source's name in the job.
    pub source: String,
    /// URL that picks the storage profile.
    pub base: Url,
    /// Format of the files.
    pub format: FileFormat,
    /// What happens to rows that do not parse.
    pub mode: ParseMode,
    /// Options of CSV.
    pub csv: CsvOptions,
    /// Part of a workbook.
    #[serde(default)]
    pub excel: ExcelOptions,
    /// What was found out about CSV files and has no option.
    #[serde(default)]
    pub found: csv::Found,
    /// Declared name of the text's encoding.
    #[serde(default)]
    pub encoding: Option<String>,
    /// What the author should know about the files. For the driver only.
    #[serde(skip)]
    pub notes: Vec<String>,
    /// What earlier files of the source have shown. For the driver only.
    #[serde(skip)]
    pub memory: SourceMemory,
    /// By the key of a file, the value of the column that names what the file lacks.
    #[serde(default)]
    pub absent: BTreeMap<String, Vec<String>>,
    /// The columns were declared, not inferred.
    pub is_declared: bool,
    /// The columns come from a part of the files: others may have more.
    #[serde(default)]
    pub is_sampled: bool,
    /// Parquet: some files spell names of columns in another case than the table, or have structs of another shape.
    #[serde(default, rename = "has_other_case")]
    pub has_other_names: bool,
    /// Columns whose values are in the names of folders.
    #[serde(default)]
    pub folders: Vec<FolderColumn>,
    /// Columns of the files that folders name, too, for files that may lack them. In lower case.
    #[serde(default)]
    pub partly_in_folders: Vec<String>,
    /// The zone of times that have none; UTC without it.
    #[serde(default)]
    pub time_zone: Option<String>,
    /// Columns to put out, by index into the table's.
    pub projection: Vec<usize>,
    /// Rows wanted at most from each partition.
    pub fetch: Option<usize>,
    /// Estimated rows of all pieces.
    pub rows: Option<usize>,
    /// Bytes of all pieces.
    pub bytes: usize,
    /// What the footers of Parquet files say about columns. It is for planning, and does not travel.
    #[serde(skip)]
    pub estimates: Vec<(Field, ColumnStatistics)>,
    /// With it, the files are read by Spark's rules, and not by the options above.
    #[serde(default)]
    pub spark: Option<SparkScan>,
}

impl ScanSpec {
    /// What a source says, before its files of so many `bytes` are looked into.
    pub(super) fn new(source_name: &str, base: Url, source: &FilesSource, bytes: u64) -> Self {
        Self {
            source: source_name.to_owned(),
            base,
            format: source.format,
            mode: source.mode,
            csv: source.csv.clone(),
            excel: source.excel.clone(),
            found: csv::Found::default(),
            encoding: source.encoding.clone(),
            notes: Vec::new(),
            memory: SourceMemory::default(),
            absent: BTreeMap::new(),
            is_declared: source.schema.is_some(),
            is_sampled: false,
            has_other_names: false,
            folders: Vec::new(),
            partly_in_folders: Vec::new(),
            time_zone: None,
            projection: Vec::new(),
            fetch: None,
            rows: None,
            estimates: Vec::new(),
            bytes: usize::try_from(bytes).unwrap_or(usize::MAX),
            spark: None,
        }
    }

    /// The values of a column that is the same throughout a file, one row for each of the files with these `keys`.
    ///
    /// # Errors
    /// As [`folders::values_of`].
    pub(super) fn file_values<'a>(
        &self,
        field: &Field,
        column: &FolderColumn,
        keys: impl Iterator<Item = &'a str>,
        zone: &Zone,
    ) -> Result<ArrayRef> {
        if column.is_file_name() {
            return Ok(folders::file_names(&self.base, keys));
        }
        if column.key != folders::ABSENT_KEY {
            return folders::values_of(field, column, Stores::path(&self.base)?.as_ref(), keys, zone);
        }
        let mut lists = ListBuilder::new(StringBuilder::new());
        for key in keys {
            lists.append_option(self.absent.get(key).map(|names| names.iter().map(Some)));
        }
        Ok(Arc::new(lists.finish()))
    }

    /// Whether the files name their columns.
    pub(super) fn has_names(&self) -> bool {
        match self.format {
            FileFormat::Csv => self.csv.header,
            FileFormat::Xlsx => self.excel.header,
            FileFormat::Json | FileFormat::Parquet | FileFormat::Avro => true,
        }
    }

    /// What becomes of records that do not parse, which are counted; `None` where such a record fails the step.
    fn counted(&self) -> Option<ParseMode> {
        match (self.format, self.mode) {
            (FileFormat::Csv | FileFormat::Json, ParseMode::Permissive | ParseMode::Drop) => Some(self.mode),
            // Cells with an error are NULL; whatever else is wrong with a workbook fails the step.
            (FileFormat::Xlsx, _) => Some(ParseMode::Permissive),
            (FileFormat::Csv | FileFormat::Json, ParseMode::FailFast) | (FileFormat::Parquet | FileFormat::Avro, _) => {
                None
            }
        }
    }
}

/// Reads pieces of files (csv, json, parquet, avro) that its child lists, one output partition per child partition.
#[derive(Debug)]
pub struct FilesScanExec {
    scan: Arc<Scan>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    tally: Arc<Tally>,
}

/// What every piece of a scan shares.
#[derive(Debug)]
pub(super) struct Scan {
    pub(super) spec: ScanSpec,
    /// All columns of the source.
    pub(super) table: SchemaRef,
    /// What rows must fulfil (Parquet): leaves out row groups, decides nothing.
    pub(super) predicate: Option<Arc<dyn PhysicalExpr>>,
    /// What opens the files; `None` = what the session of the task has.
    pub(super) stores: Option<Arc<Stores>>,
}

impl FilesScanExec {
    /// A scan of the pieces that `input` lists.
    ///
    /// # Errors
    /// `internal` for a projection beyond the table's columns.
    pub(super) fn try_new(scan: Arc<Scan>, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        let output = Arc::new(scan.table.project(&scan.spec.projection)?);
        let properties = Arc::new(properties(output, &input));
        let (metrics, tally) = (ExecutionPlanMetricsSet::new(), Arc::<Tally>::default());
        if let Some(mode) = scan.spec.counted() {
            tally.publish(&metrics, &scan.spec.source, mode);
        }
        Ok(Self { scan, input, properties, metrics, tally })
    }

    /// What the footers of its files say about one of its columns.
    pub fn estimate(&self, field: &Field) -> Option<&ColumnStatistics> {
        let is_same = |known: &Field| known.name() == field.name() && known.data_type() == field.data_type();
        self.scan.spec.estimates.iter().find(|(known, _)| is_same(known)).map(|(_, estimate)| estimate)
    }

    /// The file or folder that it reads.
    pub fn location(&self) -> &Url {
        &self.scan.spec.base
    }

    pub(super) fn scan(&self) -> &Scan {
        &self.scan
    }
}

impl DisplayAs for FilesScanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ScanSpec { source, format, bytes, fetch, .. } = &self.scan.spec;
        write!(f, "FilesScanExec: source={source}, format={format:?}, bytes={bytes}")?;
        write!(f, ", columns=[{}]", column_names(self.schema().as_ref()))?;
        if let Some(predicate) = &self.scan.predicate {
            write!(f, ", predicate={predicate}")?;
        }
        fetch.map_or(Ok(()), |fetch| write!(f, ", fetch={fetch}"))
    }
}

impl ExecutionPlan for FilesScanExec {
    over_one_input!("FilesScanExec", node => node.scan.predicate.as_ref());

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> PlanResult<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::try_new(self.scan.clone(), only_input("FilesScanExec", &children)?)?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> PlanResult<SendableRecordBatchStream> {
        let spec = &self.scan.spec;
        let reader = Reader {
            assembly: Arc::new(Assembly::new(&self.scan.table, &spec.folders, &spec.projection)?),
            scan: self.scan.clone(),
            stores: self.scan.stores.clone().map_or_else(|| Stores::of(&context), Ok)?,
            batch_rows: context.session_config().batch_size(),
            scanned: MetricBuilder::new(&self.metrics).counter(flow::READ_BYTES, partition),
            context: context.clone(),
            footer: Arc::default(),
            tally: self.tally.clone(),
            zone: spec.time_zone.as_deref().map_or(Ok(Zone::UTC), Zone::named)?,
        };
        let reader = Arc::new(reader);
        let lists = self.input.execute(partition, context)?;
        let batches = if spec.spark.is_some() { spark::read_pieces(reader, lists) } else { reader.read_pieces(lists) };
        let batches = batches.map_err(DataFusionError::from);
        let batches = Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches));
        // What it counts would be counted twice. Reading stops behind the last row that is wanted.
        let uncounted = BaselineMetrics::new(&ExecutionPlanMetricsSet::new(), partition);
        let batches = Box::pin(LimitStream::new(batches, 0, self.scan.spec.fetch, uncounted));
        Ok(flow::metered(batches, BaselineMetrics::new(&self.metrics, partition)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], args: &StatisticsArgs) -> PlanResult<Arc<Statistics>> {
        let parts = match args.partition() {
            Some(_) => self.properties.partitioning.partition_count().max(1),
            None => 1,
        };
        let ScanSpec { rows, bytes, .. } = &self.scan.spec;
        let mut statistics = Statistics::new_unknown(self.schema().as_ref());
        statistics.num_rows = rows.map_or(Precision::Absent, |rows| Precision::Inexact(rows / parts));
        statistics.total_byte_size = Precision::Inexact(bytes / parts);
        Ok(Arc::new(statistics))
    }
}

/// Opens pieces within one task.
pub(super) struct Reader {
    pub(super) scan: Arc<Scan>,
    assembly: Arc<Assembly>,
    pub(super) stores: Arc<Stores>,
    batch_rows: usize,
    pub(super) scanned: Count,
    pub(super) context: Arc<TaskContext>,
    pub(super) footer: Arc<parquet::LastFooter>,
    tally: Arc<Tally>,
    zone: Zone,
}

impl Reader {
    fn read_pieces(self: Arc<Self>, lists: SendableRecordBatchStream) -> BoxStream<'static, Result<RecordBatch>> {
        let pieces = lists
            .map_err(EngineError::from)
            .map(|list| worklist::pieces::<Piece>(&list?))
            .map_ok(|pieces| stream::iter(pieces).map(Ok::<Piece, EngineError>))
            .try_flatten();
        let reader = self.clone();
        let open = move |piece: Piece| {
            let reader = reader.clone();
            async move { reader.open(piece).await }
        };
        if self.reads_ahead() {
            return ahead::rows(pieces.boxed(), |piece| piece, open, &self.context);
        }
        pieces.and_then(open).try_flatten().boxed()
    }

    /// Not with a limit, for which the first piece may have all the rows.
    pub(super) fn reads_ahead(&self) -> bool {
        self.scan.spec.fetch.is_none() && self.stores.requests(&self.scan.spec.base).is_some()
    }

    /// The rows of a piece, with what its folders say.
    async fn open(&self, piece: Piece) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let Scan { spec, table, .. } = self.scan.as_ref();
        if spec.folders.is_empty() {
            return self.open_filled(piece).await;
        }
        let value = |folder: &FolderColumn| {
            spec.file_values(table.field(folder.at), folder, std::iter::once(piece.file.key.as_str()), &self.zone)
        };
        let values: Vec<ArrayRef> = spec.folders.iter().map(value).collect::<Result<_>>()?;
        let assembly = self.assembly.clone();
        let rows = self.open_filled(piece).await?;
        Ok(rows.map(move |batch| assembly.complete(batch?, &values)).boxed())
    }

    /// The rows of a piece in the columns that files have.
    async fn open_filled(&self, piece: Piece) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let (spec, Assembly { files, projection, .. }) = (&self.scan.spec, self.assembly.as_ref());
        if spec.partly_in_folders.is_empty() {
            return self.open_file(piece).await;
        }
        let store = self.stores.store(&spec.base)?;
        let file = Listing { base: spec.base.clone(), store, files: vec![piece.file.clone()] };
        let gaps = Gaps::new(file, spec, &files.project(projection)?, &self.zone)?;
        Ok(gaps.filled(self.open_file(piece).await?))
    }

    async fn open_file(&self, piece: Piece) -> Result<BoxStream<'static, Result<RecordBatch>>> {
        let (spec, assembly) = (&self.scan.spec, &self.assembly);
        self.scanned.add(usize::try_from(piece.bytes()).unwrap_or(usize::MAX));
        let name = piece.name();
        let file = OpenFile {
            store: self.stores.store(&spec.base)?,
            name: display_name(&spec.base, &piece.file.key),
            file: piece.file,
        };
        match (spec.format, &piece.part) {
            (FileFormat::Csv, part) => {
                let (start, end) = range(part, &file);
                let format = Arc::new(CsvFormat::new(&spec.csv, &spec.found, spec.is_declared)?);
                csv::read(format, self.encoding()?, self.text_plan(name)?, file, start, end).await
            }
            (FileFormat::Json, part) => {
                let range = range(part, &file);
                json::read(self.text_plan(name)?, file, self.encoding()?, range, spec.is_sampled).await
            }
            (FileFormat::Parquet, Part::RowGroups { groups, of, .. }) => {
                let read = parquet::Read {
                    file: &file,
                    groups: (groups, *of),
                    table: &assembly.files,
                    projection: &assembly.projection,
                    footer: &self.footer,
                    requests: self.stores.requests(&spec.base),
                    predicate: self.scan.predicate.as_ref(),
                    has_other_names: spec.has_other_names,
                    type_origin: None,
                };
                parquet::read(&read, &self.context).await
            }
            (FileFormat::Parquet, part) => {
                Err(EngineError::internal(format!("{part:?} is no piece of a Parquet file")))
            }
            (FileFormat::Xlsx, _) => {
                let sheet = xlsx::Sheet {
                    file,
                    excel: spec.excel.clone(),
                    table: assembly.files.clone(),
                    projection: assembly.projection.clone(),
                    by_position: spec.is_declared && !spec.excel.header,
                    zone: self.zone,
                };
                Ok(xlsx::read(sheet, self.batch_rows, self.tally.of_piece(name)))
            }
            (FileFormat::Avro, _) => {
                let output = Arc::new(assembly.files.project(&assembly.projection)?);
                Ok(avro::read(file, output, self.batch_rows))
            }
        }
    }

    fn encoding(&self) -> Result<Option<&'static Encoding>> {
        self.scan.spec.encoding.as_deref().map(encoding::named).transpose()
    }

    fn text_plan(&self, piece: String) -> Result<Arc<TextPlan>> {
        let Assembly { files, projection, .. } = self.assembly.as_ref();
        let mut plan = TextPlan::new(files, self.scan.spec.mode, projection, self.batch_rows)?;
        (plan.zone, plan.reading) = (self.zone, self.tally.of_piece(piece));
        Ok(Arc::new(plan))
    }
}

pub(super) fn range(part: &Part, file: &OpenFile) -> (u64, u64) {
    match part {
        Part::Lines { start, end } => (*start, *end),
        Part::Whole | Part::RowGroups { .. } => (0, file.file.size),
    }
}
