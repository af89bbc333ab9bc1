//! A file source as a table: listing and schema are fixed when it is made, pieces when it is scanned. Edge.

pub(super) mod absent;

use std::fmt::Write as _;
use std::sync::Arc;

use arrow::array::{Array, AsArray, BooleanArray, RecordBatch};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::common::{Column, DFSchema, Statistics};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result, worklist};
use lake_engine_stores::Stores;
use lake_job::{FileFormat, FilesSource, ParseMode, RESCUED};
use lake_macros::async_impl;

use super::csv::SourceMemory;
use super::exec::{FilesScanExec, Scan, ScanSpec};
use super::folders::{self, FolderColumn};
use super::listing::{self, Listing, SourceFile};
use super::pieces::{self, Piece};
use super::temporary::Temporary;
use super::{discover, schema, union};

/// The files under a path as one table.
#[derive(Debug, Clone)]
pub struct FilesProvider {
    spec: ScanSpec,
    table: SchemaRef,
    /// Names of columns that earlier files of the source had, and none of these.
    absent: Vec<String>,
    listing: Listing,
    /// Of Parquet: the compressed bytes of each file's row groups.
    row_groups: Vec<Vec<u64>>,
    /// What opens its files; `None` = what the session has that reads them.
    stores: Option<Arc<Stores>>,
    /// What keeps its files where they are ours.
    _temporary: Option<Arc<Temporary>>,
}

/// Lists the files of a source and learns its columns: the declared ones, or what the files say. In permissive mode
/// CSV and JSON have a last column `_rescued`, the raw line of rows that did not parse whole. `source_name` is the
/// source's name in the job, for messages and plans.
///
/// # Errors
/// `not-found` (code `source-files`) without files; `invalid-job` for a path, option or schema that cannot be;
/// `data-quality` (code `bad-file`) for files that are not of the format; the store's class.
pub async fn provider(stores: Arc<Stores>, source_name: &str, source: &FilesSource) -> Result<FilesProvider> {
    open(&stores, source_name, source).await.map_err(|error| error.within(format!("source '{source_name}'")))
}

async fn open(stores: &Stores, source_name: &str, source: &FilesSource) -> Result<FilesProvider> {
    let listing = listing::list(stores, &source.path).await?;
    provider_of(listing, usize::MAX, source_name, source, None).await
}

/// As [`provider`], over files that are listed. Only the first `read` of them are read: the others tell what columns there
/// are, too. Unless columns are declared, those that `earlier` files of the source had stay: they are NULL where these files
/// lack them, and keep their types and spellings where the values of these fit them.
///
/// # Errors
/// As [`provider`].
pub async fn provider_of(
    mut listing: Listing,
    read: usize,
    source_name: &str,
    source: &FilesSource,
    earlier: Option<&SourceMemory>,
) -> Result<FilesProvider> {
    let mut declared = source.schema.as_deref().map(schema::declared).transpose()?;
    let is_text = matches!(source.format, FileFormat::Csv | FileFormat::Json);
    if !is_text && listing.files.len() > 1 {
        // Writers leave empty files and directory markers behind; alone, an empty file is a damaged one.
        listing.files.retain(|file| file.size > 0);
    }
    let bytes = listing.files.iter().take(read).map(|file| file.size).sum();
    let mut spec = ScanSpec::new(source_name, listing.base.clone(), source, bytes);
    let base = Stores::path(&listing.base)?;
    let mut named_by_folders = folders::columns_of(base.as_ref(), listing.files.iter().map(|file| file.key.as_str()));
    spec.memory = earlier.cloned().unwrap_or_default();
    let earlier = earlier.map(|earlier| Schema::new(earlier.columns.clone()));
    for folder in &mut named_by_folders {
        if spec.memory.data_type(folder.name()) == Some(&DataType::Utf8View) {
            folder.set_data_type(DataType::Utf8View);
        }
    }
    if let Some(table) = declared.take() {
        let own = discover::columns_beside(&listing, &spec, &table, &named_by_folders).await?;
        declared = Some(folders::take_declared(table, &mut named_by_folders, own.as_ref()));
    }
    if spec.has_names() {
        spec.partly_in_folders = named_by_folders.iter().map(|folder| folder.name().to_lowercase()).collect();
    }
    let (table, mut row_groups) = discover::columns(&listing, &mut spec, declared).await?;
    spec.partly_in_folders.retain(|name| schema::column_of(&table, name).is_some());
    let (table, folders) = folders::with_folders(table, named_by_folders);
    spec.folders = folders;
    let (table, absent) = match earlier.filter(|_| !spec.is_declared) {
        Some(earlier) => with_earlier(&table, &earlier, &spec),
        None => (table, Vec::new()),
    };
    let mut table = checked(union::without_nulls(&table), source_name)?;
    if is_text && source.mode == ParseMode::Permissive {
        table = Arc::new(schema::with_rescued(&table)?);
    }
    listing.files.truncate(read);
    row_groups.truncate(read);
    if source.format != FileFormat::Parquet {
        spec.rows = Some(estimated_rows(listing.files.iter(), &table));
    }
    Ok(FilesProvider { spec, table, absent, listing, row_groups, stores: None, _temporary: None })
}

/// The columns of a source before its first file is there: the `declared` ones, and `_rescued` where files would give it.
///
/// # Errors
/// `invalid-job` (code `source-schema`) for columns that a source cannot have.
pub fn columns_without_files(source: &FilesSource, declared: &[lake_job::Column]) -> Result<Schema> {
    let table = schema::declared(declared)?;
    let is_text = matches!(source.format, FileFormat::Csv | FileFormat::Json);
    if is_text && source.mode == ParseMode::Permissive { schema::with_rescued(&table) } else { Ok(table) }
}

/// The columns of files together with those that earlier files of their source had, and the names of the ones that only
/// those had.
fn with_earlier(table: &Schema, earlier: &Schema, spec: &ScanSpec) -> (Schema, Vec<String>) {
    let are_guesses = !matches!(spec.format, FileFormat::Parquet | FileFormat::Avro);
    let typed = union::with_types_of(table, earlier, are_guesses);
    // Without a header the place of a value says which column it is of, so there can be no others.
    let has_names = spec.format != FileFormat::Csv || spec.csv.header;
    let is_absent =
        |field: &&FieldRef| has_names && field.name() != RESCUED && schema::column_of(table, field.name()).is_none();
    let absent: Vec<FieldRef> = earlier.fields().iter().filter(is_absent).cloned().collect();
    let names = absent.iter().map(|field| field.name().clone()).collect();
    (Schema::new(typed.fields().iter().cloned().chain(absent).collect::<Vec<_>>()), names)
}

impl FilesProvider {
    /// The same over files that are removed when no provider reads them any more.
    pub fn holding(self, files: Temporary) -> Self {
        Self { _temporary: Some(Arc::new(files)), ..self }
    }

    /// The same for sessions whose stores may open more: these open the files. Only this process can read them then.
    #[must_use]
    pub fn opened_by(self, stores: Arc<Stores>) -> Self {
        Self { stores: Some(stores), ..self }
    }

    /// The same with a last column of this name, which has the URL of each row's file. `None` for temporary files of ours.
    pub(super) fn with_file_name(&self, column: &str) -> Option<Self> {
        if self._temporary.is_some() {
            return None;
        }
        let mut named = self.clone();
        let mut fields: Vec<FieldRef> = self.table.fields().iter().cloned().collect();
        named.spec.folders.push(FolderColumn { at: fields.len(), key: String::new() });
        fields.push(Arc::new(Field::new(column, DataType::Utf8, true)));
        named.table = Arc::new(Schema::new_with_metadata(fields, self.table.metadata().clone()));
        Some(named)
    }

    /// What these files and the earlier ones have shown.
    pub fn memory(&self) -> SourceMemory {
        SourceMemory { columns: self.table.fields().clone(), csv: self.spec.memory.csv.clone() }
    }

    /// The same without the columns that only earlier files had, unless no others are left or files outside the sample may
    /// have them.
    #[must_use]
    pub fn without_earlier_columns(self) -> Self {
        // They stand behind the columns of folders, whose places stay.
        let own: Vec<FieldRef> =
            self.table.fields().iter().filter(|field| !self.absent.contains(field.name())).cloned().collect();
        let is_sampled = self.spec.is_sampled || self.spec.found.is_sampled;
        if is_sampled || own.iter().all(|field| field.name() == RESCUED || self.is_folder(field.name())) {
            return self;
        }
        Self { table: Arc::new(Schema::new(own)), absent: Vec::new(), ..self }
    }

    /// Number of files that were listed, and their bytes.
    pub fn extent(&self) -> (u64, u64) {
        let files = &self.listing.files;
        (files.len() as u64, files.iter().map(|file| file.size).sum())
    }

    /// When the newest of its files was written, in milliseconds since the epoch.
    pub fn newest_ms(&self) -> Option<i64> {
        self.listing.files.iter().map(|file| file.modified_ms).max()
    }

    /// What was found out about how the files are written, and what the author should know about them.
    pub fn notes(&self) -> &[String] {
        &self.spec.notes
    }

    /// The same files without the columns that `known` does not have. Records with such a column do not parse whole then, and
    /// stay as text. `None` when nothing is to be left out, or records of these files cannot be kept so.
    pub fn within(&self, known: &Schema) -> Option<Self> {
        let is_text = matches!(self.spec.format, FileFormat::Csv | FileFormat::Json);
        if !is_text || self.spec.mode != ParseMode::Permissive || self.spec.is_declared || !self.spec.csv.header {
            return None;
        }
        let is_known = |name: &str| known.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        // The last column is the one for text, and folders name theirs whatever is in the files.
        let columns = self.table.fields().iter().enumerate();
        let (left_out, kept): (Vec<_>, Vec<_>) = columns.partition(|(_, field)| {
            field.name() != RESCUED && !self.is_folder(field.name()) && !is_known(field.name())
        });
        if left_out.is_empty() || kept.len() < 2 {
            return None;
        }
        let mut spec = self.spec.clone();
        for folder in &mut spec.folders {
            folder.at -= left_out.iter().filter(|(at, _)| *at < folder.at).count();
        }
        let names = left_out.iter().map(|(_, field)| field.name().as_str());
        let names: Vec<&str> = names.filter(|name| !self.absent.iter().any(|absent| absent == name)).collect();
        if !names.is_empty() {
            spec.is_sampled = true;
            spec.notes.push(format!(
                "the table does not have {}: records with that stay as text in {RESCUED}; evolve = \"add_columns\" adds \
                 it",
                names.join(", ")
            ));
        }
        let table = Schema::new(kept.into_iter().map(|(_, field)| field.clone()).collect::<Vec<_>>());
        Some(Self { spec, table: Arc::new(table), ..self.clone() })
    }

    /// Names of the columns, in order.
    pub fn column_names(&self) -> impl Iterator<Item = &str> {
        self.table.fields().iter().map(|field| field.name().as_str())
    }

    /// Names of the columns that folders have, and not the files.
    pub fn folder_names(&self) -> impl Iterator<Item = &str> {
        self.spec.folders.iter().map(|folder| self.table.field(folder.at).name().as_str())
    }

    /// The delimiter of csv files, as it was declared or found out.
    pub fn delimiter(&self) -> Option<char> {
        self.spec.csv.delimiter
    }

    /// What exactly it reads: its files as they were listed, one a line. A file that is another one when it is read is
    /// refused.
    pub fn pinned(&self) -> String {
        let mut text = format!("files {}\n", self.spec.base);
        for file in &self.listing.files {
            let etag = file.etag.as_deref().unwrap_or_default();
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{} {} {} {etag}", file.key, file.size, file.modified_ms);
        }
        text
    }
}

fn checked(table: Schema, source_name: &str) -> Result<SchemaRef> {
    if table.fields().is_empty() {
        return Err(EngineError::invalid(
            ErrorCode::SourceSchema,
            format!("the files of '{source_name}' have no columns"),
        ));
    }
    schema::check_names(table.fields().iter().map(|field| field.name().as_str()), "the source")?;
    Ok(Arc::new(table))
}

/// A guess for the planner: a text field has some ten bytes, compression saves three quarters.
pub(super) fn estimated_rows<'a>(files: impl Iterator<Item = &'a SourceFile>, table: &Schema) -> usize {
    let bytes: u64 = files.map(|file| file.text_bytes(4)).sum();
    usize::try_from(bytes / (10 * table.fields().len().max(1)) as u64).unwrap_or(usize::MAX)
}

impl FilesProvider {
    /// Pieces of the files for which `is_wanted` says so, in the order in which they were listed.
    fn pieces(&self, partitions: usize, is_wanted: impl Fn(usize) -> bool) -> Vec<Piece> {
        let wanted = self.listing.files.iter().enumerate().filter(|(at, _)| is_wanted(*at));
        let files: Vec<_> = wanted.map(|(_, file)| file.clone()).collect();
        match self.spec.format {
            FileFormat::Csv => pieces::of_text(&files, partitions, !self.spec.csv.multiline),
            FileFormat::Json => pieces::of_text(&files, partitions, true),
            FileFormat::Parquet => {
                let wanted = self.row_groups.iter().enumerate().filter(|(at, _)| is_wanted(*at));
                let groups = wanted.map(|(_, groups)| groups.clone());
                pieces::of_row_groups(&files.into_iter().zip(groups).collect::<Vec<_>>(), partitions)
            }
            FileFormat::Avro | FileFormat::Xlsx => pieces::of_whole(&files),
        }
    }

    /// Whether the filter is about columns that folders name, and about nothing else.
    fn is_of_folders(&self, filter: &Expr) -> bool {
        let columns = filter.column_refs();
        let is_folder = |column: &&Column| self.is_folder(&column.name);
        !columns.is_empty() && columns.iter().all(is_folder) && !filter.is_volatile()
    }

    /// Whether the statistics of Parquet files may judge the filter. Files do not have the columns that folders name, and
    /// their statistics leave out NaN, which is the largest number.
    fn prunes(&self, filter: &Expr) -> bool {
        let is_floating =
            |name: &str| self.table.field_with_name(name).is_ok_and(|field| field.data_type().is_floating());
        let is_in_folders =
            |name: &str| self.is_folder(name) || self.spec.partly_in_folders.contains(&name.to_lowercase());
        !filter.column_refs().iter().any(|column| is_in_folders(&column.name) || is_floating(&column.name))
    }

    fn is_folder(&self, name: &str) -> bool {
        self.spec.folders.iter().any(|folder| self.table.field(folder.at).name() == name)
    }

    /// Per file, whether its folders fulfil all filters that are about them alone; `None` where there is no such filter.
    fn chosen(&self, state: &dyn Session, filters: &[Expr]) -> PlanResult<Option<BooleanArray>> {
        let about_folders: Vec<Expr> = filters.iter().filter(|filter| self.is_of_folders(filter)).cloned().collect();
        let Some(filter) = conjunction(about_folders) else { return Ok(None) };
        let files = &self.listing.files;
        let zone = Zone::of(state.config().options())?;
        let mut columns = Vec::with_capacity(self.spec.folders.len());
        for folder in &self.spec.folders {
            let field = self.table.field(folder.at);
            let keys = files.iter().map(|file| file.key.as_str());
            let values = self.spec.file_values(field, folder, keys, &zone)?;
            columns.push((field.name(), values, true));
        }
        let values = RecordBatch::try_from_iter_with_nullable(columns)?;
        let filter = state.create_physical_expr(filter, &DFSchema::try_from(values.schema())?)?;
        let answer = filter.evaluate(&values)?.into_array(values.num_rows())?;
        Ok(answer.as_boolean_opt().cloned())
    }
}

#[async_impl]
impl TableProvider for FilesProvider {
    fn schema(&self) -> SchemaRef {
        self.table.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let mut statistics = Statistics::new_unknown(&self.table);
        statistics.num_rows = self.spec.rows.map_or(Precision::Absent, Precision::Inexact);
        statistics.total_byte_size = Precision::Inexact(self.spec.bytes);
        Some(statistics)
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> PlanResult<Vec<TableProviderFilterPushDown>> {
        let pushed = |filter: &&Expr| match self.spec.format {
            _ if self.is_of_folders(filter) => TableProviderFilterPushDown::Inexact,
            FileFormat::Parquet => TableProviderFilterPushDown::Inexact,
            FileFormat::Csv | FileFormat::Json | FileFormat::Avro | FileFormat::Xlsx => {
                TableProviderFilterPushDown::Unsupported
            }
        };
        Ok(filters.iter().map(pushed).collect())
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> PlanResult<Arc<dyn ExecutionPlan>> {
        let mut spec = self.spec.clone();
        spec.time_zone.clone_from(&state.config().options().execution.time_zone);
        spec.projection = projection.cloned().unwrap_or_else(|| (0..self.table.fields().len()).collect());
        spec.fetch = limit.filter(|_| filters.is_empty());
        let predicate = match (spec.format, conjunction(filters.iter().filter(|filter| self.prunes(filter)).cloned())) {
            (FileFormat::Parquet, Some(filter)) => {
                let schema = DFSchema::try_from(self.table.clone())?;
                Some(state.create_physical_expr(filter, &schema)?)
            }
            _ => None,
        };
        let partitions = state.config().target_partitions();
        let chosen = self.chosen(state, filters)?;
        let is_wanted = |file| chosen.as_ref().is_none_or(|chosen| chosen.is_valid(file) && chosen.value(file));
        let packed = worklist::pack(self.pieces(partitions, is_wanted), partitions, Piece::bytes);
        let scan = Scan { spec, table: self.table.clone(), predicate, stores: self.stores.clone() };
        Ok(Arc::new(FilesScanExec::try_new(Arc::new(scan), worklist::sized_leaf(&packed, Piece::bytes)?)?))
    }
}
