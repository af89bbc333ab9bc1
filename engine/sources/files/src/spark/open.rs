//! Lists the files of a read and settles their columns. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef};
use futures::{StreamExt, stream};
use lake_engine_base::sink::Offload;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, parse_url};
use lake_job::{FileFormat, FilesSource, ParseMode};

use super::inference::{MAX_CONCURRENT_READS, in_own_task};
use super::listing::{self, ListedFile};
use super::rows::{RowPlan, mode};
use super::scan::{ColumnSource, IGNORE_CORRUPT, SparkScan, file_url, is_ignored};
use super::{
    FileTable, Format, Options, Strictness, binary, csv, json, partitions, sampling, stored_schema, types, variants,
    xml,
};
use crate::exec::ScanSpec;
use crate::listing::SourceFile;
use crate::parquet::{self, Footer};
use crate::schema::{check_names, column_of};
use crate::spark::declared_encoding;
use crate::{bounds, discover};

/// A path of a read.
#[derive(Debug, Clone)]
pub struct Location {
    /// Absolute, and perhaps with wildcards.
    pub url: String,
    /// What may open it. Paths with the same scheme have the same stores.
    pub stores: Arc<Stores>,
}

/// What a program has asked `spark.read` for.
#[derive(Debug, Clone)]
pub struct ReadRequest {
    /// The format of all files.
    pub format: Format,
    /// The paths, whose files make one table.
    pub locations: Vec<Location>,
    /// The option `basePath` as a URL.
    pub base_path: Option<String>,
    /// The options that the format honours.
    pub options: Options,
    /// The declared columns.
    pub schema: Option<SchemaRef>,
}

/// The files as a table, and warnings for the program.
///
/// # Errors
/// `not-found` (code `source-files`) for a missing path; `invalid-job` for options and columns, and with the code `file-schema`
/// when there is neither a file nor a schema; `data-quality` for files that are not of the format; the store's class.
pub async fn open(request: ReadRequest) -> Result<(FileTable, Vec<String>)> {
    let listing = Box::pin(Listing::new(&request)).await?;
    Box::pin(open_listed(request, listing)).await
}

/// The files that a request finds, of which a stream reads the new ones.
#[derive(Debug, Clone, Default)]
pub struct Listing {
    files: Vec<ListedFile>,
    partitions: Vec<Field>,
    /// Empty ones count, too.
    has_files: bool,
    warnings: Vec<String>,
}

impl Listing {
    /// # Errors
    /// As [`open`].
    pub async fn new(request: &ReadRequest) -> Result<Self> {
        let mut warnings = Vec::new();
        let mut files = listing::list(&request.locations, &request.options, &mut warnings).await?;
        let partitions = partitions::discover(&mut files, request, &mut warnings)?;
        Box::pin(listing::check_delta_tables(&files, &request.options, &mut warnings)).await?;
        let has_files = files.iter().any(|file| file.open.file.size > 0 || request.format != Format::Parquet);
        files.retain(|file| file.open.file.size > 0);
        Ok(Self { files, partitions, has_files, warnings })
    }

    /// Each file with its URL.
    pub fn files(&self) -> impl Iterator<Item = (String, &SourceFile)> {
        self.files.iter().map(|listed| (file_url(&listed.base, &listed.open.file.key), &listed.open.file))
    }

    /// A listing of each file alone, with its URL.
    pub fn each_file(&self) -> impl Iterator<Item = (String, Self)> {
        self.files.iter().map(|file| {
            let alone = Self {
                files: vec![file.clone()],
                partitions: self.partitions.clone(),
                has_files: true,
                warnings: Vec::new(),
            };
            (file_url(&file.base, &file.open.file.key), alone)
        })
    }

    /// Keeps the files whose URLs are wanted.
    pub fn retain(&mut self, mut is_wanted: impl FnMut(&str) -> bool) {
        self.files.retain(|listed| is_wanted(&file_url(&listed.base, &listed.open.file.key)));
    }
}

/// As [`open`], over files that were listed for this request.
///
/// # Errors
/// As [`open`].
pub async fn open_listed(request: ReadRequest, listing: Listing) -> Result<(FileTable, Vec<String>)> {
    Box::pin(open_with(request, listing, None)).await
}

/// As [`open_listed`], where workers may infer the types.
///
/// # Errors
/// As [`open`].
pub async fn open_with(
    mut request: ReadRequest,
    listing: Listing,
    offload: Option<Offload<'_>>,
) -> Result<(FileTable, Vec<String>)> {
    let Listing { mut files, partitions, has_files, mut warnings } = listing;
    let partitions = Schema::new(partitions);
    let footers = if request.format == Format::Parquet {
        footers(&mut files, &request.options, &mut warnings).await?
    } else {
        Vec::new()
    };
    let declared = request
        .schema
        .as_ref()
        .map(|schema| Schema::new(schema.fields().iter().map(types::declared).collect::<Fields>()));
    let data = match (&declared, request.format) {
        (Some(declared), _) => {
            let own = declared.fields().iter().filter(|field| column_of(&partitions, field.name()).is_none());
            Schema::new(own.cloned().collect::<Fields>())
        }
        (None, Format::Text) => Schema::new(vec![Field::new("value", DataType::Utf8View, true)]),
        (None, Format::BinaryFile) => binary::schema(),
        (None, format) if !has_files => {
            let remedy = "declare a schema, or set recursiveFileLookup for files in subfolders";
            let message = format!("Unable to infer schema for {} without a file: {remedy}", format.name());
            return Err(EngineError::invalid("file-schema", message));
        }
        (None, Format::Csv) => Box::pin(csv::infer::schema(&files, &request.options, offload)).await?,
        (None, Format::Json) => Box::pin(json_schema(&files, &mut request.options, offload, &mut warnings)).await?,
        (None, Format::Xml) => Box::pin(xml::schema(&files, &request.options)).await?,
        (None, Format::Avro) => stored_schema::avro(&files, &request.options).await?,
        (None, Format::Orc) => Box::pin(stored_schema::orc(&files, &request.options)).await?,
        (None, Format::Parquet) => stored_schema::parquet(&files, &footers, &request.options, &mut warnings)?,
    };
    if declared.is_none() {
        warnings.extend(sampling::warning(request.format, &files, &request.options));
    }
    for (file, footer) in files.iter().zip(&footers) {
        variants::check_unshredded(&data, &footer.schema, &file.open.name)?;
    }
    // Only files tell which of the declared columns are those of folders.
    let has_unknown_partitions = request.format == Format::Text && !has_files && data.fields().len() > 1;
    check(&if has_unknown_partitions { data.project(&[0])? } else { data.clone() }, &request)?;
    if request.options.is_lenient() {
        warnings.extend(leniencies(&data, &request));
    }
    let (schema, sources) = with_partitions(&data, &partitions, declared.as_ref());
    let ReadRequest { format, locations, options, .. } = request;
    let table = FileTable {
        spec: ScanSpec { is_declared: declared.is_some(), ..scan_spec(format, &files, &footers, &data)? },
        scan: SparkScan { format, options, partition_zone: None, data_columns: data.fields().len(), sources },
        schema,
        files: files.into(),
        row_groups: footers.into_iter().map(|footer| footer.row_groups).collect(),
        locations,
        is_confined: false,
    };
    Ok((table, warnings))
}

impl FileTable {
    /// Whether all of its files are still as they were listed.
    ///
    /// # Errors
    /// As [`open`].
    pub async fn is_unchanged(&self) -> Result<bool> {
        let now = listing::list(&self.locations, &self.scan.options, &mut Vec::new()).await?;
        let version = |file: &ListedFile| (file.open.name.clone(), file.open.file.size, file.open.file.etag.clone());
        let now: BTreeSet<_> = now.iter().map(version).collect();
        Ok(self.files.iter().all(|file| now.contains(&version(file))))
    }
}

/// Takes out the files that `ignoreCorruptFiles` passes over.
async fn footers(files: &mut Vec<ListedFile>, options: &Options, warnings: &mut Vec<String>) -> Result<Vec<Footer>> {
    let looks: Vec<_> = files.iter().map(|file| in_own_task(parquet::footer(file.open.clone(), files.len()))).collect();
    let (mut looks, mut footers) = (stream::iter(looks).buffered(MAX_CONCURRENT_READS), Vec::new());
    for file in std::mem::take(files) {
        match looks.next().await {
            Some(Err(error)) if is_ignored(&error, options) => warnings.push(format!("ignoreCorruptFiles: {error}")),
            footer => {
                footers.extend(footer.transpose()?);
                files.push(file);
            }
        }
    }
    Ok(footers)
}

async fn json_schema(
    files: &[ListedFile],
    options: &mut Options,
    offload: Option<Offload<'_>>,
    warnings: &mut Vec<String>,
) -> Result<Schema> {
    let schema = json::infer::schema(files, options, offload).await?;
    let is_corrupt = schema.fields().len() == 1 && schema.column_with_name(options.corrupt_column()).is_some();
    if !is_corrupt || !options.is_lenient() || options.get("multiLine").is_some() {
        return Ok(schema);
    }
    warnings.push("Spark reads JSON values of several lines only with multiLine: set that option".to_owned());
    options.set_default("multiLine", "true");
    json::infer::schema(files, options, offload).await
}

/// Finds at the read what would fail each task.
fn check(data: &Schema, request: &ReadRequest) -> Result<()> {
    let options = &request.options;
    check_names(data.fields().iter().map(|field| field.name().as_str()), "the schema")?;
    request.format.check_columns(data)?;
    declared_encoding(options)?;
    options.flag(IGNORE_CORRUPT, false)?;
    match request.format {
        Format::Csv => csv::CsvDecoder::new(RowPlan::new(data, &[], options)?, options).map(|_| ()),
        Format::Json => json::JsonRowDecoder::new(RowPlan::new(data, &[], options)?, options).map(|_| ()),
        Format::BinaryFile => binary::check_columns(data),
        Format::Xml => xml::check(data, options),
        Format::Avro | Format::Orc | Format::Parquet | Format::Text => Ok(()),
    }
}

/// Warnings for options that Spark refuses, or whose defaults are others there.
fn leniencies(data: &Schema, request: &ReadRequest) -> Vec<String> {
    let mut strict = request.clone();
    strict.options.strictness = Strictness::Spark;
    let options = &strict.options;
    let flags = ["header", "inferSchema", "mergeSchema", "multiLine", "recursiveFileLookup", "wholetext"];
    let refusal = check(data, &strict).err().or_else(|| flags.iter().find_map(|name| options.flag(name, false).err()));
    let mut warnings: Vec<String> = refusal.iter().map(|error| format!("Spark refuses this read: {error}")).collect();
    if request.format == Format::Csv && options.get("escape").is_none() {
        warnings.push("unlike in Spark, \"\" within a quoted CSV field is one quote: set the option escape".to_owned());
    }
    let shows_faults =
        mode(options) != ParseMode::Permissive || data.column_with_name(options.corrupt_column()).is_some();
    if matches!(request.format, Format::Csv | Format::Json) && shows_faults && options.get("columnPruning").is_none() {
        let remedy = "set spark.sql.csv.parser.columnPruning.enabled";
        warnings
            .push(format!("unlike in Spark, malformed values count in columns that a query does not use: {remedy}"));
    }
    warnings
}

/// Partition columns follow those of the files. One that the files have, too, stays in its place and gets the folder's value.
fn with_partitions(data: &Schema, partitions: &Schema, declared: Option<&Schema>) -> (SchemaRef, Vec<ColumnSource>) {
    let mut columns: Vec<_> = data.fields().iter().map(|field| (field.clone(), ColumnSource::Data)).collect();
    for (at, inferred) in partitions.fields().iter().enumerate() {
        let field = declared.and_then(|declared| declared.fields().get(column_of(declared, inferred.name())?));
        let column = (field.unwrap_or(inferred).clone(), ColumnSource::Partition(at));
        match column_of(data, inferred.name()).and_then(|place| columns.get_mut(place)) {
            Some(own) => *own = column,
            None => columns.push(column),
        }
    }
    let (fields, sources): (Vec<_>, Vec<_>) = columns.into_iter().unzip();
    (Arc::new(Schema::new(fields)), sources)
}

/// What the plan node shows and estimates.
fn scan_spec(format: Format, files: &[ListedFile], footers: &[Footer], data: &Schema) -> Result<ScanSpec> {
    let shown = match format {
        Format::Csv | Format::Text | Format::BinaryFile | Format::Xml => FileFormat::Csv,
        Format::Avro | Format::Orc => FileFormat::Avro,
        Format::Json => FileFormat::Json,
        Format::Parquet => FileFormat::Parquet,
    };
    let base = files.first().map_or_else(|| parse_url("file:///"), |file| Ok(file.base.clone()))?;
    // In this mode the node keeps no count of malformed records, which only jobs limit.
    let source = FilesSource::new(shown, base.to_string(), ParseMode::FailFast);
    let mut spec = ScanSpec::new("spark.read", base, &source, files.iter().map(|file| file.open.file.size).sum());
    if format != Format::Parquet {
        spec.rows = Some(crate::provider::estimated_rows(files.iter().map(|file| &file.open.file), data));
        return Ok(spec);
    }
    let known: Vec<_> = footers.iter().map(|footer| (&footer.schema, footer.columns.as_slice())).collect();
    spec.estimates = bounds::of_table(data, &known);
    spec.rows = usize::try_from(footers.iter().map(|footer| footer.rows).sum::<u64>()).ok();
    spec.has_other_names = footers.iter().any(|footer| discover::has_other_names(data, &footer.schema));
    Ok(spec)
}
