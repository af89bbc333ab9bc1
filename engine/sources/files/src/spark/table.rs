//! The files of one `spark.read` as a table. It keeps the list that it was opened with. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::{AsArray, RecordBatch};
use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::common::{DFSchema, Statistics};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::union::UnionExec;
use lake_engine_base::{EngineError, Result, worklist};
use lake_macros::async_impl;

use super::listing::ListedFile;
use super::scan::{ColumnSource, FilePiece, SparkScan, file_url};
use super::{Format, Location, text};
use crate::exec::{FilesScanExec, Scan, ScanSpec};
use crate::pieces;

/// Files as Spark reads them, from [`open`](super::open()).
#[derive(Debug, Clone)]
pub struct FileTable {
    pub(super) spec: ScanSpec,
    pub(super) scan: SparkScan,
    pub(super) schema: SchemaRef,
    pub(super) files: Arc<[ListedFile]>,
    /// Of Parquet: the compressed bytes of each file's row groups.
    pub(super) row_groups: Arc<[Vec<u64>]>,
    pub(super) locations: Vec<Location>,
    pub(super) is_confined: bool,
}

impl FileTable {
    /// The same for sessions whose stores may open more: those of its locations open the files. No worker can read them then.
    #[must_use]
    pub fn confine(self) -> Self {
        Self { is_confined: true, ..self }
    }

    /// The same with another time zone for timestamps that files have as text. As in Spark, folders keep that of their listing.
    #[must_use]
    pub fn in_time_zone(self: Arc<Self>, zone: &str) -> Arc<Self> {
        let is_text = matches!(self.scan.format, Format::Csv | Format::Json | Format::Xml);
        let Some(listed) = self.scan.options.get("timeZone").filter(|own| is_text && *own != zone) else { return self };
        let mut table = Self::clone(&self);
        table.scan.partition_zone.get_or_insert_with(|| listed.to_owned());
        table.scan.options.set("timeZone", zone);
        Arc::new(table)
    }

    /// The paths of its files, as the store spells them.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|file| file.open.file.key.as_str())
    }

    /// The same with only some of [`Self::keys`].
    #[must_use]
    pub fn filtered(self, is_kept: impl Fn(&str) -> bool) -> Self {
        let kept: Vec<usize> =
            self.keys().enumerate().filter(|(_, key)| is_kept(key)).map(|(index, _)| index).collect();
        let files = kept.iter().filter_map(|index| self.files.get(*index)).cloned().collect();
        let row_groups = kept.iter().filter_map(|index| self.row_groups.get(*index)).cloned().collect();
        Self { files, row_groups, ..self }
    }

    /// The URLs of its files.
    pub fn urls(&self) -> impl ExactSizeIterator<Item = String> {
        self.files.iter().map(|file| file_url(&file.base, &file.open.file.key))
    }

    /// Those in the partitions that the filters leave.
    ///
    /// # Errors
    /// Those of a filter.
    pub fn input_files(&self, state: &dyn Session, filters: &[Expr]) -> Result<Vec<String>> {
        let wanted = self.wanted_files(state, filters)?;
        Ok(self.urls().zip(wanted).filter_map(|(url, is_wanted)| is_wanted.then_some(url)).collect())
    }

    /// The keys of the folders of just those partitions that fulfil all filters.
    ///
    /// # Errors
    /// `invalid-job` (code `file-partitions`) for a filter that the names of folders do not decide; those of a filter.
    pub fn partition_folders(&self, state: &dyn Session, filters: &[Expr]) -> Result<BTreeSet<String>> {
        if filters.is_empty() || !filters.iter().all(|filter| self.prunes_files(filter)) {
            return Err(EngineError::invalid("file-partitions", "PARTITION takes partition columns and constants"));
        }
        let wanted = self.files.iter().zip(self.wanted_files(state, filters)?).filter(|(_, is_wanted)| *is_wanted);
        Ok(wanted.map(|(file, _)| file.folder().to_owned()).collect())
    }

    /// The file or folder that its scans name.
    pub const fn base(&self) -> &url::Url {
        &self.spec.base
    }

    /// The paths that it was opened with.
    pub fn locations(&self) -> &[Location] {
        &self.locations
    }

    /// The columns that folders name, from the outermost.
    pub fn partition_columns(&self) -> Vec<String> {
        let mut columns = BTreeMap::new();
        for (field, source) in self.schema.fields().iter().zip(&self.scan.sources) {
            if let ColumnSource::Partition(depth) = source {
                columns.insert(*depth, field.name().clone());
            }
        }
        columns.into_values().collect()
    }

    /// Whether its first column has the lines of text files.
    pub(crate) fn is_text(&self) -> bool {
        self.scan.format == Format::Text && self.scan.data_columns == 1
    }

    /// The same with a last column: `_metadata` if it is a struct, the bytes of each line if it is binary, or else the URL.
    pub(crate) fn with_file_column(&self, field: Field) -> Self {
        let mut table = self.clone();
        table.scan.sources.push(match field.data_type() {
            DataType::Struct(_) => ColumnSource::Metadata,
            DataType::BinaryView => ColumnSource::LineBytes,
            _ => ColumnSource::Url,
        });
        let fields: Fields = self.schema.fields().iter().cloned().chain([Arc::new(field)]).collect();
        table.schema = Arc::new(Schema::new(fields));
        table
    }

    /// Whether a filter is about such columns, and about nothing else.
    fn is_about(&self, filter: &Expr, is_meant: impl Fn(ColumnSource, &Field) -> bool) -> bool {
        let columns = filter.column_refs();
        let fits = |name: &str| {
            let found = self.schema.column_with_name(name);
            found.is_some_and(|(at, field)| self.scan.sources.get(at).is_some_and(|source| is_meant(*source, field)))
        };
        !columns.is_empty() && !filter.is_volatile() && columns.iter().all(|column| fits(&column.name))
    }

    fn prunes_files(&self, filter: &Expr) -> bool {
        self.is_about(filter, |source, _| matches!(source, ColumnSource::Partition(_)))
    }

    /// Statistics of Parquet leave out NaN, which is the largest number.
    fn prunes_row_groups(&self, filter: &Expr) -> bool {
        self.scan.format == Format::Parquet
            && self.is_about(filter, |source, field| source == ColumnSource::Data && !field.data_type().is_floating())
    }

    /// For each file, whether its partition fulfils the filters.
    fn wanted_files(&self, state: &dyn Session, filters: &[Expr]) -> PlanResult<Vec<bool>> {
        let Some(filter) = conjunction(filters.iter().filter(|filter| self.prunes_files(filter)).cloned()) else {
            return Ok(vec![true; self.files.len()]);
        };
        let mut columns = Vec::new();
        for (field, source) in self.schema.fields().iter().zip(&self.scan.sources) {
            if let ColumnSource::Partition(at) = source {
                let values: Vec<_> = self.files.iter().map(|file| file.partition.get(*at)?.as_deref()).collect();
                columns.push((field.name(), self.scan.partition_column(field, &values)?, true));
            }
        }
        let values = RecordBatch::try_from_iter_with_nullable(columns)?;
        let filter = state.create_physical_expr(filter, &DFSchema::try_from(values.schema())?)?;
        let answers = filter.evaluate(&values)?.into_array(values.num_rows())?;
        let answers = answers.as_boolean_opt().ok_or_else(|| EngineError::internal("a filter gives no booleans"))?;
        Ok(answers.iter().map(|answer| answer == Some(true)).collect())
    }

    /// The pieces of the wanted files, by the scheme of their store.
    fn pieces(&self, wanted: &[bool], partitions: usize) -> Result<BTreeMap<&str, Vec<FilePiece>>> {
        let files = || self.files.iter().enumerate().filter(|(at, _)| wanted.get(*at) == Some(&true));
        let share = files().map(|(_, file)| file.open.file.size).sum::<u64>().div_ceil(partitions.max(1) as u64).max(1);
        let can_split = text::can_split(&self.scan.options)?;
        let mut all: BTreeMap<&str, Vec<FilePiece>> = BTreeMap::new();
        for (at, listed) in files() {
            let file = listed.open.file.clone();
            let shares = usize::try_from(file.size.div_ceil(share)).unwrap_or(partitions);
            let own = match self.row_groups.get(at) {
                Some(groups) => pieces::of_row_groups(&[(file, groups.clone())], shares),
                None if matches!(self.scan.format, Format::Avro | Format::BinaryFile | Format::Xml) => {
                    pieces::of_whole(&[file])
                }
                None if self.scan.format == Format::Orc => pieces::of_text(&[file], shares, true),
                None => pieces::of_text(&[file], shares, can_split),
            };
            for piece in own {
                let piece = FilePiece { piece, base: listed.base.clone(), partition: listed.partition.clone() };
                all.entry(listed.base.scheme()).or_default().push(piece);
            }
        }
        Ok(all)
    }

    /// JSON of which no record parses has most likely values of several lines.
    fn check_projection(&self, projection: &[usize]) -> Result<()> {
        let corrupt = self.schema.index_of(self.scan.options.corrupt_column()).ok();
        if self.scan.format == Format::Json
            && self.scan.data_columns == 1
            && corrupt == Some(0)
            && projection.contains(&0)
        {
            let message = "the files have only corrupt records: set multiLine for JSON values of several lines";
            return Err(EngineError::invalid("file-corrupt", message));
        }
        Ok(())
    }
}

#[async_impl]
impl TableProvider for FileTable {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let mut statistics = Statistics::new_unknown(&self.schema);
        statistics.num_rows = self.spec.rows.map_or(Precision::Absent, Precision::Inexact);
        statistics.total_byte_size = Precision::Inexact(self.spec.bytes);
        Some(statistics)
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> PlanResult<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| match self.prunes_files(filter) || self.prunes_row_groups(filter) {
            true => TableProviderFilterPushDown::Inexact,
            false => TableProviderFilterPushDown::Unsupported,
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> PlanResult<Arc<dyn ExecutionPlan>> {
        let mut spec = self.spec.clone();
        spec.spark = Some(self.scan.clone());
        spec.projection = projection.cloned().unwrap_or_else(|| (0..self.schema.fields().len()).collect());
        spec.fetch = limit.filter(|_| filters.is_empty());
        self.check_projection(&spec.projection)?;
        let predicate = match conjunction(filters.iter().filter(|filter| self.prunes_row_groups(filter)).cloned()) {
            Some(filter) => Some(state.create_physical_expr(filter, &DFSchema::try_from(self.schema.clone())?)?),
            None => None,
        };
        let partitions = state.config().target_partitions();
        let mut scans: Vec<Arc<dyn ExecutionPlan>> = Vec::new();
        let wanted = self.wanted_files(state, filters)?;
        // As in Spark, the partitions of one file follow each other, so `zipWithIndex` gives the numbers of its lines.
        let is_one_file = wanted.iter().filter(|is_wanted| **is_wanted).count() == 1;
        for (scheme, pieces) in self.pieces(&wanted, partitions)? {
            let location = self.locations.iter().find(|location| location.url.starts_with(scheme));
            let location = location.ok_or_else(|| EngineError::internal("a file is at none of the paths"))?;
            let stores = self.is_confined.then(|| location.stores.clone());
            let divide = if is_one_file { worklist::split_in_order } else { worklist::pack };
            let packed = divide(pieces, partitions, |piece: &FilePiece| piece.piece.bytes());
            let scan = Scan { spec: spec.clone(), table: self.schema.clone(), predicate: predicate.clone(), stores };
            let work = worklist::sized_leaf(&packed, |piece| piece.piece.bytes())?;
            scans.push(Arc::new(FilesScanExec::try_new(Arc::new(scan), work)?));
        }
        if scans.is_empty() {
            scans.push(Arc::new(EmptyExec::new(Arc::new(self.schema.project(&spec.projection)?))));
        }
        UnionExec::try_new(scans)
    }
}
