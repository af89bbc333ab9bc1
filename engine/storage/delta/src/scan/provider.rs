//! A pinned table as DataFusion sees it. Edge: reads the live files, and footers of those it cuts.

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::utils::conjunction_opt;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::redaction::Redaction;
use lake_engine_base::switches::Switches;
use lake_engine_base::worklist;
use lake_engine_stores::Stores;
use lake_macros::async_impl;
use url::Url;

use super::exec::{DeltaFilesScanExec, ScannedFiles};
use super::layout::Layout;
use super::pieces::{Footers, plan, plan_counts};
use super::{file_columns, row_filter};
use crate::log::files::LiveFile;
use crate::log::partition_zone::with_offsets;
use crate::log::stats;
use crate::schema::columns::Columns;
use crate::snapshot::table::Snapshot;

/// A column of [`DeltaTableProvider::numbered`]: which file a row is in.
pub const FILE: &str = "_lake_file";
/// Another one: which row of the file it is, from 0 on, deleted rows included.
pub const ROW_NUMBER: &str = "_lake_row_number";

/// A table at one version, some of its files, or files that are written like those of a table.
#[derive(Clone)]
pub struct DeltaTableProvider {
    stores: Arc<Stores>,
    location: Url,
    columns: Columns,
    files: Files,
    /// Whether [`ROW_NUMBER`] is among the columns.
    is_numbered: bool,
    sensitive_columns: Vec<String>,
}

#[derive(Clone)]
enum Files {
    /// All that are live.
    OfTable(Snapshot),
    /// The same, with the values of [`file_columns`].
    WithFileColumns(Snapshot),
    These(Arc<[LiveFile]>),
}

impl fmt::Debug for DeltaTableProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.files {
            Files::OfTable(snapshot) | Files::WithFileColumns(snapshot) => {
                write!(f, "DeltaTableProvider({snapshot:?})")
            }
            Files::These(files) => write!(f, "DeltaTableProvider({}, {} files)", self.location, files.len()),
        }
    }
}

impl DeltaTableProvider {
    /// Every row of the snapshot.
    pub fn new(snapshot: Snapshot) -> Self {
        let (stores, location) = (snapshot.stores().clone(), snapshot.location().clone());
        let columns = snapshot.columns().clone();
        let sensitive_columns = snapshot.sensitive_columns().collect();
        Self { stores, location, columns, files: Files::OfTable(snapshot), is_numbered: false, sensitive_columns }
    }

    /// The rows of `files` only, which are live in the snapshot: the survivors of a replacement, for example.
    pub fn over(snapshot: Snapshot, files: Vec<LiveFile>) -> Self {
        Self { files: Files::These(files.into()), ..Self::new(snapshot) }
    }

    /// As [`Self::over`], with the further columns [`FILE`], which has the number that comes with the row's file, and
    /// [`ROW_NUMBER`].
    ///
    /// # Errors
    /// `invalid-job` when the table has such a column.
    pub fn numbered<'a>(
        snapshot: &Snapshot,
        files: impl IntoIterator<Item = (usize, &'a LiveFile)>,
    ) -> lake_engine_base::Result<Self> {
        let (file, row) = (Field::new(FILE, DataType::Int32, true), Field::new(ROW_NUMBER, DataType::Int64, true));
        let columns = snapshot.columns_with(&[file], &[row])?;
        let numbered = |(number, file): (usize, &LiveFile)| {
            let mut file = file.clone();
            file.partition_values.insert(FILE.to_owned(), Some(number.to_string()));
            file
        };
        let files: Vec<LiveFile> = files.into_iter().map(numbered).collect();
        Ok(Self { columns, is_numbered: true, ..Self::over(snapshot.clone(), files) })
    }

    /// Every row of the snapshot, with the further columns of [`file_columns`].
    ///
    /// # Errors
    /// `invalid-job` when the table has such a column.
    pub fn with_file_columns(snapshot: &Snapshot) -> lake_engine_base::Result<Self> {
        let columns = snapshot.columns_with(&file_columns::fields(), &[])?;
        Ok(Self { columns, files: Files::WithFileColumns(snapshot.clone()), ..Self::new(snapshot.clone()) })
    }

    /// The rows of files below `location` that no log names.
    pub fn apart(stores: Arc<Stores>, location: Url, columns: Columns, files: Vec<LiveFile>) -> Self {
        Self {
            stores,
            location,
            columns,
            files: Files::These(files.into()),
            is_numbered: false,
            sensitive_columns: Vec::new(),
        }
    }

    /// The same files, read with further columns.
    pub(super) fn with_columns(self, columns: Columns) -> Self {
        Self { columns, ..self }
    }

    /// The table, if these are all of its rows at one version.
    pub const fn table(&self) -> Option<&Snapshot> {
        match &self.files {
            Files::OfTable(snapshot) => Some(snapshot),
            Files::WithFileColumns(_) | Files::These(_) => None,
        }
    }

    /// As [`Snapshot::sensitive_columns`].
    pub fn sensitive_columns(&self) -> &[String] {
        &self.sensitive_columns
    }

    pub(crate) const fn columns(&self) -> &Columns {
        &self.columns
    }

    /// Its columns with the metadata that the log has.
    pub const fn logical_schema(&self) -> &SchemaRef {
        &self.columns.logical
    }

    /// The same rows, whose columns have the metadata of `scan`. That differs from its schema in nothing else.
    #[must_use]
    pub fn with_scan_schema(&self, scan: SchemaRef) -> Self {
        Self { columns: Columns { scan, ..self.columns.clone() }, ..self.clone() }
    }

    /// The root of its files.
    pub const fn location(&self) -> &Url {
        &self.location
    }

    /// The version whose files it reads, if it reads all of them.
    pub const fn snapshot(&self) -> Option<&Snapshot> {
        match &self.files {
            Files::OfTable(snapshot) | Files::WithFileColumns(snapshot) => Some(snapshot),
            Files::These(_) => None,
        }
    }

    /// The URLs of the files that a scan with these conditions reads.
    ///
    /// # Errors
    /// Those of a condition, and of the log.
    pub async fn input_files(
        &self,
        session: &dyn Session,
        conditions: &[Expr],
    ) -> lake_engine_base::Result<Vec<String>> {
        let (schema, all) = (DFSchema::try_from(self.columns.scan.as_ref().clone())?, self.files(session).await?);
        let filters = conditions.iter().map(|filter| session.create_physical_expr(filter.clone(), &schema));
        let files = self.pruned(&all, &filters.collect::<Result<Vec<_>>>()?)?;
        files.iter().map(|file| crate::log::paths::absolute(&self.location, &file.path)).collect()
    }

    async fn files(&self, session: &dyn Session) -> lake_engine_base::Result<Arc<[LiveFile]>> {
        let files = match &self.files {
            Files::OfTable(snapshot) => snapshot.live_files().await?,
            Files::WithFileColumns(snapshot) => {
                let files = snapshot.live_files().await?;
                files
                    .iter()
                    .map(|file| file_columns::with_values(&self.location, file))
                    .collect::<lake_engine_base::Result<_>>()?
            }
            Files::These(files) => files.clone(),
        };
        with_offsets(files, &self.columns, session.config())
    }

    fn is_exact(&self, filter: &Expr) -> bool {
        let columns = &self.columns;
        let used = filter.column_refs();
        let is_partition = |name: &str| columns.find(name).is_some_and(|column| column.is_partition);
        !used.is_empty() && used.iter().all(|column| is_partition(&column.name)) && !filter.is_volatile()
    }

    /// Files that can hold a row for which every filter is true.
    fn pruned<'a>(
        &self,
        files: &'a [LiveFile],
        filters: &[Arc<dyn PhysicalExpr>],
    ) -> lake_engine_base::Result<Vec<&'a LiveFile>> {
        let columns = &self.columns;
        let (exact, bounded): (Vec<_>, Vec<_>) =
            filters.iter().cloned().partition(|filter| stats::is_over_partitions(columns, filter));
        let mut kept: Vec<&LiveFile> = files.iter().collect();
        for filter in exact {
            let mut matches = stats::may_match(columns, &filter, kept.iter().copied())?.into_iter();
            kept.retain(|_| matches.next().unwrap_or(true));
        }
        let Some(filter) = conjunction_opt(bounded) else { return Ok(kept) };
        let matches = match &self.files {
            Files::OfTable(snapshot) if kept.len() == files.len() => snapshot.may_match(&filter, files)?,
            // Of a few partitions, it is quicker to look at these alone.
            _ => stats::may_match(columns, &filter, kept.iter().copied())?,
        };
        let mut matches = matches.into_iter();
        kept.retain(|_| matches.next().unwrap_or(true));
        Ok(kept)
    }
}

/// The first files that hold `limit` rows, when the log says so.
fn enough(files: Vec<&LiveFile>, limit: usize) -> Vec<&LiveFile> {
    let mut rows = 0;
    let mut count = 0;
    for file in &files {
        if rows >= limit as u64 {
            break;
        }
        rows += stats::live_rows(file).unwrap_or(0);
        count += 1;
    }
    files.into_iter().take(count).collect()
}

#[async_impl]
impl TableProvider for DeltaTableProvider {
    fn schema(&self) -> SchemaRef {
        self.columns.scan.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| {
            if filter.is_volatile() {
                TableProviderFilterPushDown::Unsupported
            } else if self.is_exact(filter) {
                TableProviderFilterPushDown::Exact
            } else {
                TableProviderFilterPushDown::Inexact
            }
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        conditions: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if !self.sensitive_columns.is_empty() {
            Redaction::current().enable();
        }
        if let Some(reads) = ReadSet::current() {
            let schema = self.schema();
            let fields = schema.fields().iter().enumerate();
            let projected = fields.filter(|(at, _)| projection.is_none_or(|projection| projection.contains(at)));
            let filtered = conditions.iter().flat_map(Expr::column_refs).map(|column| &column.name);
            let names = projected.map(|(_, field)| field.name()).chain(filtered);
            reads.add_columns(self.location.as_str(), names.filter(|name| !name.starts_with("_lake_")));
        }
        let columns = &self.columns;
        let schema = DFSchema::try_from(columns.scan.as_ref().clone())?;
        let physical = |filter: &Expr| session.create_physical_expr(filter.clone(), &schema);
        let filters_exact = conditions.iter().all(|filter| self.is_exact(filter));
        let filters = conditions.iter().map(physical).collect::<Result<Vec<_>>>()?;
        let all = self.files(session).await?;
        let mut files = self.pruned(&all, &filters)?;
        let Switches { ordered_files, size_factor, plain, .. } = Switches::of(session.config_options());
        if ordered_files {
            files.sort_by_key(|file| (file.modified_ms, &file.path));
        }
        if let Some(limit) = limit.filter(|_| filters_exact) {
            files = enough(files, limit);
        }
        let every: Vec<usize> = (0..columns.list.len()).collect();
        let projection = projection.unwrap_or(&every);
        let layout = Layout::new(&self.location, columns, projection, self.is_numbered.then_some(ROW_NUMBER))?;
        let on_rows: Vec<_> = filters.iter().filter(|filter| !stats::is_over_partitions(columns, filter)).collect();
        let may_drop_rows = row_filter::may_drop_rows(&on_rows, &layout, columns)?;
        let on_rows = on_rows.iter().map(|filter| layout.to_source(filter, columns)).collect::<Result<Vec<_>>>()?;
        let predicate = conjunction_opt(on_rows.into_iter().flatten());
        let mut statistics = stats::estimate(columns, &files, projection);
        if size_factor > 1 {
            statistics = statistics.to_inexact();
            statistics.num_rows = statistics.num_rows.map(|rows| rows.saturating_mul(size_factor));
            statistics.total_byte_size = statistics.total_byte_size.map(|bytes| bytes.saturating_mul(size_factor));
        }
        let footers = Footers {
            stores: &self.stores,
            table: &self.location,
            cache: session.runtime_env().cache_manager.get_file_metadata_cache(),
        };
        let tasks = session.config().target_partitions();
        // Row ids are numbered in parallel only if the scan that counts has the pieces of the one that reads.
        let is_count = projection.is_empty() && filters_exact && self.table().is_some() && !plain && !ordered_files;
        let counts = if is_count { plan_counts(&files, columns, tasks, size_factor as u64) } else { None };
        let pieces = match counts {
            Some(pieces) => pieces,
            None => plan(&files, columns, tasks, size_factor as u64, &footers).await?,
        };
        let work = worklist::sized_leaf(&pieces, |piece| piece.bytes.saturating_mul(size_factor as u64))?;
        let files = ScannedFiles { read: files.len(), total: all.len() };
        let scan = DeltaFilesScanExec::new(Arc::new(layout), predicate, statistics, files, work);
        Ok(Arc::new(scan.dropping_rows(may_drop_rows).of_table(self.table().cloned())))
    }
}
