//! Files of the gateway's host and in S3 that programs read with `spark.read` and write with `df.write`, as far as its operator
//! lets them. Edge: opens them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::catalog::TableProvider as _;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_connectors::export::{Found, save};
use lake_engine_files::{FilesProvider, provider};
use lake_engine_stores::{Guard, Profiles, RetryLimit, Stores};
use lake_engine_warehouse::Outside;
use lake_gateway_base::apart::apart;
use lake_gateway_base::config::Config;
use lake_job::{
    Column, ColumnType, CsvOptions, ExportFormat, FileFormat, FilesSource, FilesTarget, ParseMode, RESCUED,
    resolve_location,
};
use lake_proto::places::Right;
use lake_proto::{ErrorClass, Fault};
use lake_settings::{invalid, listed};
use lake_spark_proto::read::DataSource;

use super::pipelines::Place;
use super::problem::unsupported;
use super::program::Program;
use super::python::{Pool, pool_of};

const INSTEAD: &str = "a job reads more kinds of files, with more options, into tables";
/// What messages call the source.
const NAME: &str = "spark.read";
/// The folder by which a Delta table is known.
const LOG: &str = "_delta_log";

/// What programs may read and write besides the tables; nothing at first.
#[derive(Debug, Default)]
pub struct Files {
    readable: Option<Arc<Stores>>,
    writable: Option<Arc<Stores>>,
    /// Folders in S3, with files and Delta tables.
    pub outside: Outside,
    /// They open these folders, and nothing else.
    buckets: Option<Arc<Stores>>,
    /// Servers of databases, as their operator has named them.
    pub(super) databases: Vec<String>,
    /// Runs functions of programs, if their operator has named a Python.
    pub(super) python: Option<Pool>,
    /// Where pipelines run.
    pub(super) jobs: Option<Place>,
    /// Those of a private gateway, which open every path and every bucket.
    unrestricted: Option<Arc<Stores>>,
    /// The one client of a private gateway.
    pub(super) program: Option<Program>,
}

/// What a program wants to read.
#[derive(Debug, Clone)]
pub(super) struct Reading {
    source: FilesSource,
    /// Whether columns of CSV files get types; otherwise they are text.
    has_types: bool,
    /// The columns as the program describes them.
    pub(super) schema: Option<String>,
}

impl Files {
    /// Those in the folders that the operator has named.
    ///
    /// # Errors
    /// `invalid-job` (code `config`) for what is no folder, and for one with something of the gateway: tables have rights, which
    /// their files do not know.
    pub fn new(config: &Config) -> Result<Self, Fault> {
        let warehouse = config.warehouse.strip_prefix("file://").unwrap_or(&config.warehouse);
        let warehouse = Some(PathBuf::from(warehouse)).filter(|_| !warehouse.contains("://"));
        let key = config.tls.as_ref().map(|(_, key)| key.clone());
        let own = [warehouse, Some(config.work_dir.clone()), config.users.clone(), key];
        let own: Vec<PathBuf> = own.into_iter().flatten().collect();
        let databases = listed(&config.allow_databases);
        let files = Self::within(&on_host(&config.allow_local), &on_host(&config.allow_write), &own)?;
        let files = files.with_buckets(&config.allow_local, &config.allow_write, &config.warehouse)?;
        Ok(Self { databases, python: pool_of(config)?, jobs: Some(Place::new(config)?), ..files })
    }

    /// Every path and database that this process can open, for the one program of a private gateway. `stores` are those of its
    /// warehouse.
    pub fn private(stores: Arc<Stores>) -> Self {
        Self { unrestricted: Some(stores), ..Self::default() }
    }

    /// Whether a folder has a Delta table; `None` for one that may not be read.
    pub(super) async fn has_delta_log(&self, path: &str) -> Option<bool> {
        let url = lake_engine_warehouse::table_url(path, Path::new("")).ok()?;
        let folder = self.stores_for(url.as_str(), Right::Read).ok()?.rooted(&url).ok()?;
        let mut entries = folder.list(Some(&"_delta_log".into()));
        futures::TryStreamExt::try_next(&mut entries).await.ok().map(|first| first.is_some())
    }

    /// Whether they are those of [`Self::private`].
    pub fn is_private(&self) -> bool {
        self.unrestricted.is_some()
    }

    /// What may be written may be read, too.
    pub(super) fn within(readable: &str, writable: &str, own: &[PathBuf]) -> Result<Self, Fault> {
        let both = [readable, writable].join(",");
        let readable = Self::stores("allow_local or allow_write", &both, own)?;
        Ok(Self { readable, writable: Self::stores("allow_write", writable, own)?, ..Self::default() })
    }

    /// The same with those of these folders that are in S3. They are opened as the warehouse at `root` is, by the `AWS_…` variables.
    fn with_buckets(self, readable: &str, writable: &str, root: &str) -> Result<Self, Fault> {
        let in_s3 = |folders: &str| listed(folders).into_iter().filter(|folder| is_in_s3(folder)).collect::<Vec<_>>();
        let outside = Outside::new(&in_s3(readable), &in_s3(writable), root);
        let outside = outside.map_err(|why| invalid(format!("allow_local or allow_write: {why}")))?;
        let stores = Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short).with_places(outside.places());
        Ok(Self { outside, buckets: Some(Arc::new(stores)), ..self })
    }

    fn stores(option: &str, folders: &str, own: &[PathBuf]) -> Result<Option<Arc<Stores>>, Fault> {
        if listed(folders).is_empty() {
            return Ok(None);
        }
        let guard = Guard::new(folders, "").map_err(invalid)?;
        for folder in listed(folders) {
            let there = real(Path::new(&folder));
            let is_near = |own: &&PathBuf| real(own).starts_with(&there) || there.starts_with(real(own));
            if folder == "*" {
                return Err(invalid(format!("{option} has '*': name the folders that programs may use")));
            }
            if let Some(own) = own.iter().find(is_near) {
                let own = own.display();
                let message = format!("{option} has '{folder}', which shares files with '{own}' of the gateway itself");
                return Err(invalid(format!("{message}: name a folder apart from that")));
            }
        }
        let stores = Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short).with_guard(Some(&guard));
        Ok(Some(Arc::new(stores)))
    }

    /// Writes rows into a folder.
    ///
    /// # Errors
    /// `denied` (code `local-denied`) for a folder that may not be written; `invalid-job` (code `spark-unsupported`) for one with
    /// files of a Delta table; as [`save`].
    pub(super) async fn write(
        &self,
        target: FilesTarget,
        found: Found,
        rows: SendableRecordBatchStream,
    ) -> Result<(), Fault> {
        let stores = self.stores_for(&target.url, Right::Write)?.clone();
        let place = target.url.clone();
        let writing = apart(move || async move {
            if has_table(&stores, &target.url, found).await? {
                return Ok(false);
            }
            save(&stores, &target, found, rows).await.map(|_| true)
        });
        match writing.await {
            Err(error) if error.class() == ErrorClass::Denied && !is_in_s3(&place) => {
                let message =
                    format!("'{place}' cannot be written: --allow-write of the gateway names folders for that");
                Err(Fault::new(ErrorClass::Denied, "local-denied", message))
            }
            Err(error) => Err(error.into()),
            Ok(false) => {
                let what = format!("df.write of plain files into '{place}', where a Delta table is,");
                let instead = "name another folder, because the table would lose its files, or not know the new ones";
                Err(unsupported(&what, instead))
            }
            Ok(true) => Ok(()),
        }
    }

    /// The files as a table, with these columns if the program has named them.
    ///
    /// # Errors
    /// `denied` (code `local-denied`) for files that may not be read; those of the files.
    pub(super) async fn open(&self, reading: Reading, columns: Option<&Schema>) -> Result<FilesProvider, Fault> {
        self.table(self.settled(reading, columns).await?).await
    }

    /// The stores with which programs may do this at a URL. Those of the host decide about each file when they open it.
    pub(super) fn stores_for(&self, url: &str, right: Right) -> Result<&Arc<Stores>, Fault> {
        if let Some(stores) = &self.unrestricted {
            return Ok(stores);
        }
        if is_in_s3(url) {
            self.outside.check(url, right)?;
            return self
                .buckets
                .as_ref()
                .ok_or_else(|| Fault::internal("folders in S3 are named without their stores"));
        }
        let (stores, does, option) = match right {
            Right::Read => (&self.readable, "opens", "--allow-local"),
            Right::Write => (&self.writable, "writes", "--allow-write"),
        };
        stores.as_ref().ok_or_else(|| {
            let message = format!(
                "this gateway {does} no files of its host for programs: start it with {option} and their folder"
            );
            Fault::new(ErrorClass::Denied, "local-denied", message)
        })
    }

    /// The files as a source with the columns that Spark gives them.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(super) async fn settled(&self, reading: Reading, columns: Option<&Schema>) -> Result<FilesSource, Fault> {
        let stores = self.stores_for(&reading.source.path, Right::Read)?;
        let Reading { mut source, has_types, .. } = reading;
        if let Some(columns) = columns {
            let declared = columns.fields().iter().map(|field| declared(field.name().clone(), field.data_type()));
            source.schema = Some(declared.collect::<Result<_, _>>()?);
        } else if source.format == FileFormat::Csv && !(has_types && source.csv.header) {
            let found = opened(stores, source.clone()).await?;
            let folders: Vec<&str> = found.folder_names().collect();
            let (mut columns, text) = (Vec::new(), DataType::Utf8);
            for field in found.schema().fields() {
                if field.name() == RESCUED || folders.contains(&field.name().as_str()) {
                    continue;
                }
                let name = if source.csv.header { field.name().clone() } else { format!("_c{}", columns.len()) };
                let kind = if has_types { field.data_type() } else { &text };
                columns.push(declared(name, kind)?);
            }
            source.schema = Some(columns);
        }
        Ok(source)
    }

    /// A source as a table.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(super) async fn table(&self, source: FilesSource) -> Result<FilesProvider, Fault> {
        let stores = self.stores_for(&source.path, Right::Read)?;
        opened(stores, source).await
    }
}

/// Those of these folders that are not in S3, between commas.
pub(super) fn on_host(folders: &str) -> String {
    listed(folders).into_iter().filter(|folder| !is_in_s3(folder)).collect::<Vec<_>>().join(",")
}

fn is_in_s3(path: &str) -> bool {
    path.starts_with("s3://") || path.starts_with("s3a://")
}

/// Whether a folder is a Delta table or within one. Where all that is in it goes, a table below it counts, too.
async fn has_table(stores: &Stores, url: &str, found: Found) -> Result<bool, EngineError> {
    let folder = url.trim_end_matches('/');
    let mut next = Some(folder);
    while let Some(above) = next {
        match has_log(stores, &format!("{above}/{LOG}")).await {
            Ok(false) => {}
            // Programs may use the folder, and nothing above it.
            Err(error) if error.class() == ErrorClass::Denied && above != folder => break,
            known => return known,
        }
        // It ends at the slashes of the scheme.
        next = above.rsplit_once('/').map(|(higher, _)| higher).filter(|higher| !higher.ends_with('/'));
    }
    if found == Found::Replace { has_log(stores, folder).await } else { Ok(false) }
}

/// Whether a folder has files that are in the log of a Delta table.
async fn has_log(stores: &Stores, folder: &str) -> Result<bool, EngineError> {
    let url = folder.parse().map_err(|_| EngineError::internal(format!("'{folder}' is no URL")))?;
    let mut files = stores.store(&url)?.list(Some(&Stores::path(&url)?));
    while let Some(file) = files.try_next().await? {
        if file.location.as_ref().split('/').any(|part| part == LOG) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Where a path leads. What is not there yet, such as a new warehouse, is below a folder that is.
fn real(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found = path.ancestors().find_map(|there| Some((there.canonicalize().ok()?, path.strip_prefix(there).ok()?)));
    found.map_or_else(|| path.clone(), |(there, missing)| there.join(missing))
}

async fn opened(stores: &Arc<Stores>, source: FilesSource) -> Result<FilesProvider, Fault> {
    let listing = stores.clone();
    let found = apart(move || async move { provider(listing, NAME, &source).await }).await?;
    // The session that reads them has the stores of the warehouse, which open whatever the gateway may.
    Ok(found.opened_by(stores.clone()))
}

impl Reading {
    /// What `spark.read` asks for. Pure.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for formats, places and options that are not supported.
    pub(super) fn of(asked: &DataSource, path: &str) -> Result<Self, Fault> {
        let format = asked.format.as_deref().unwrap_or_default().to_lowercase();
        let format = match format.as_str() {
            "csv" => FileFormat::Csv,
            "json" => FileFormat::Json,
            "parquet" => FileFormat::Parquet,
            other => return Err(unsupported(&format!("spark.read in the format '{other}'"), INSTEAD)),
        };
        let mut source = FilesSource::new(format, located(path, "spark.read")?, ParseMode::Permissive);
        source.csv = CsvOptions { header: false, delimiter: Some(','), ..CsvOptions::default() };
        let schema = asked.schema.clone().filter(|schema| !schema.is_empty());
        let mut reading = Self { source, has_types: false, schema };
        for (option, value) in &asked.options {
            reading.set(option, value)?;
        }
        Ok(reading)
    }

    /// The same, of which each file is read once.
    pub(super) fn once(mut self) -> Self {
        self.source.incremental = true;
        self
    }

    /// Whether there is a column with the text of records that did not parse.
    pub(super) fn has_rescued(&self) -> bool {
        self.source.mode == ParseMode::Permissive && self.source.format != FileFormat::Parquet
    }

    fn set(&mut self, option: &str, value: &str) -> Result<(), Fault> {
        let is_on = value.eq_ignore_ascii_case("true");
        let letter = || letter(value);
        let (text, csv) = (|| Some(value.to_owned()), &mut self.source.csv);
        match option.to_lowercase().as_str() {
            "header" => csv.header = is_on,
            "sep" | "delimiter" => csv.delimiter = letter(),
            "quote" => csv.quote = letter().unwrap_or(csv.quote),
            "escape" => csv.escape = letter(),
            "comment" => csv.comment = letter(),
            "nullvalue" => csv.null_value = text(),
            "multiline" => csv.multiline = is_on,
            "dateformat" => csv.date_format = text(),
            "timestampformat" => csv.timestamp_format = text(),
            "inferschema" => self.has_types = is_on,
            "encoding" | "charset" => self.source.encoding = text(),
            // Files of one source have the columns of all of them, and a run reads all that are new.
            "mergeschema" | "maxfilespertrigger" | "maxbytespertrigger" => {}
            "mode" => {
                self.source.mode = match value.to_lowercase().as_str() {
                    "dropmalformed" => ParseMode::Drop,
                    "failfast" => ParseMode::FailFast,
                    _ => ParseMode::Permissive,
                }
            }
            _ => return Err(unsupported(&format!("the option {option} of spark.read"), INSTEAD)),
        }
        Ok(())
    }
}

/// What `df.write` asks for: files of a format in a folder. Pure.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for formats, places and options that are not supported.
pub(super) fn folder<'a>(
    format: &str,
    path: &str,
    options: impl Iterator<Item = (&'a String, &'a String)>,
) -> Result<FilesTarget, Fault> {
    let mut written = match format.to_lowercase().as_str() {
        "csv" => ExportFormat::Csv { header: false, delimiter: ',', quote: '"' },
        "json" => ExportFormat::Json,
        "parquet" => ExportFormat::Parquet,
        other => {
            let what = format!("df.write in the format '{other}'");
            return Err(unsupported(&what, "write a table, or files in csv, json or parquet"));
        }
    };
    for (option, value) in options {
        let sign = letter(value).filter(char::is_ascii);
        match (&mut written, option.to_lowercase().as_str(), sign) {
            (ExportFormat::Csv { header, .. }, "header", _) => *header = value.eq_ignore_ascii_case("true"),
            (ExportFormat::Csv { delimiter, .. }, "sep" | "delimiter", Some(sign)) => *delimiter = sign,
            (ExportFormat::Csv { quote, .. }, "quote", Some(sign)) => *quote = sign,
            (ExportFormat::Parquet, "compression", _) if value.eq_ignore_ascii_case("snappy") => {}
            (ExportFormat::Csv { .. } | ExportFormat::Json, "compression", _) if value.eq_ignore_ascii_case("none") => {
            }
            _ => {
                let what = format!("the option {option} = '{value}' of df.write in the format '{format}'");
                return Err(unsupported(&what, "leave it out, or write a table"));
            }
        }
    }
    let url = located(path.trim_end_matches('/'), "df.write")?;
    Ok(FilesTarget { url, format: written, partition_by: Vec::new() })
}

/// The URL of a path on this host or in S3.
fn located(path: &str, call: &str) -> Result<String, Fault> {
    if !path.starts_with('/') && !path.starts_with("file:///") && !is_in_s3(path) {
        let instead = "name an absolute path on the gateway's host, or one that begins with s3:// or s3a://";
        return Err(unsupported(&format!("{call} of '{path}'"), instead));
    }
    resolve_location(path, Path::new("/")).map_err(|why| Fault::new(ErrorClass::InvalidJob, "url", why))
}

fn letter(value: &str) -> Option<char> {
    match value {
        "\\t" => Some('\t'),
        _ => value.chars().next(),
    }
}

fn declared(name: String, kind: &DataType) -> Result<Column, Fault> {
    let data_type = match kind {
        DataType::Boolean => ColumnType::Boolean,
        DataType::Int8 => ColumnType::TinyInt,
        DataType::Int16 => ColumnType::SmallInt,
        DataType::Int32 => ColumnType::Int,
        DataType::Int64 => ColumnType::BigInt,
        DataType::Float32 => ColumnType::Float,
        DataType::Float64 => ColumnType::Double,
        DataType::Decimal128(precision, scale) => ColumnType::Decimal { precision: *precision, scale: *scale },
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => ColumnType::String,
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView => ColumnType::Binary,
        DataType::Date32 => ColumnType::Date,
        DataType::Timestamp(_, Some(_)) => ColumnType::Timestamp,
        DataType::Timestamp(_, None) => ColumnType::TimestampNtz,
        _ => return Err(unsupported(&format!("the type of '{name}' in a schema of spark.read"), INSTEAD)),
    };
    Ok(Column { name, data_type })
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use datafusion::physical_plan::memory::MemoryStream;

    use super::*;

    fn reading(path: &str, options: &[(&str, &str)]) -> Result<Reading, Fault> {
        let asked = DataSource {
            format: Some("csv".to_owned()),
            options: options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
            ..DataSource::default()
        };
        Reading::of(&asked, path)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn files_are_read_as_spark_reads_them_and_only_where_they_may_be() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.csv");
        std::fs::write(&path, "id,name\n01,x\n2,y\n").unwrap();
        let path = path.display().to_string();
        let folder = directory.path().display().to_string();
        let files = Files::within(&folder, "", &[]).unwrap();
        for (options, expected) in [(&[("header", "true")][..], ["id", "name"]), (&[][..], ["_c0", "_c1"])] {
            let table = files.open(reading(&path, options).unwrap(), None).await.unwrap();
            let schema = table.schema();
            let columns = schema.fields().iter().filter(|field| field.name() != RESCUED);
            let columns: Vec<_> = columns.map(|field| (field.name().as_str(), field.data_type())).collect();
            let kind = DataType::Utf8View;
            assert_eq!(columns, expected.map(|name| (name, &kind)));
        }
        for files in [Files::default(), Files::within("/elsewhere", "", &[]).unwrap()] {
            let fault = files.open(reading(&path, &[]).unwrap(), None).await.unwrap_err();
            assert_eq!(fault.code, "local-denied", "{fault}");
        }
    }

    /// `df.write.mode(…).json(…)` around a table that another program has made
    #[tokio::test(flavor = "multi_thread")]
    async fn plain_files_are_not_written_where_a_delta_table_would_suffer() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().display().to_string();
        let log = directory.path().join("t/_delta_log/00000000000000000000.json");
        std::fs::create_dir_all(log.parent().unwrap()).unwrap();
        std::fs::write(&log, "{}").unwrap();
        let files = Files::within("", &root, &[]).unwrap();
        for (folder, found, is_refused) in [
            ("t", Found::Replace, true),
            ("t", Found::Keep, true),
            ("t/day=1", Found::Replace, true),
            ("t/new", Found::Refuse, true),
            ("", Found::Replace, true),
            ("", Found::Keep, false),
            ("other", Found::Replace, false),
            ("new", Found::Refuse, false),
        ] {
            let ids: ArrayRef = Arc::new(Int64Array::from(vec![1]));
            let batch = RecordBatch::try_from_iter([("id", ids)]).unwrap();
            let columns = batch.schema();
            let rows = Box::pin(MemoryStream::try_new(vec![batch], columns, None).unwrap());
            let url = format!("file://{root}/{folder}").trim_end_matches('/').to_owned();
            let target = FilesTarget { url, format: ExportFormat::Json, partition_by: Vec::new() };
            let outcome = files.write(target, found, rows).await;
            let has_refused = outcome.as_ref().is_err_and(|fault| fault.code == "spark-unsupported");
            assert!(has_refused == is_refused && outcome.is_err() == is_refused, "{folder} {found:?}: {outcome:?}");
            assert!(log.exists(), "{folder} {found:?}");
        }
    }

    #[test]
    fn a_folder_with_something_of_the_gateway_is_refused() {
        for folder in ["/srv", "/srv/lake", "/srv/lake/gold", "/in,/srv", "*", "in"] {
            for (readable, writable) in [(folder, ""), ("", folder)] {
                let fault = Files::within(readable, writable, &["/srv/lake".into()]).unwrap_err();
                assert_eq!(fault.code, "config", "{folder}");
            }
        }
        assert!(Files::within("/srv/lakes, /in", "", &["/srv/lake".into()]).is_ok());

        let host = tempfile::tempdir().unwrap();
        std::fs::create_dir(host.path().join("data")).unwrap();
        std::os::unix::fs::symlink("data", host.path().join("link")).unwrap();
        let folder = host.path().join("data").display().to_string();
        assert!(
            Files::within(&folder, "", &[host.path().join("link/new/lake")]).is_err(),
            "a warehouse that is made later"
        );
    }

    #[test]
    fn what_is_not_supported_is_named() {
        for (reading, named) in [
            (reading("a.csv", &[]), "'a.csv'"),
            (reading("hdfs://lake/a.csv", &[]), "hdfs://lake/a.csv"),
            (reading("/a.csv", &[("samplingRatio", "0.5")]), "samplingRatio"),
        ] {
            let fault = reading.unwrap_err();
            assert!(fault.code == "spark-unsupported" && fault.message.contains(named), "{fault}");
        }
    }

    #[test]
    fn files_in_s3_are_used_only_in_the_folders_that_are_named() {
        let (readable, writable) = ("/in, s3a://landing/in", "s3://exports");
        assert_eq!(on_host(readable), "/in");
        let files = Files::default().with_buckets(readable, writable, "s3://lake").unwrap();
        for (path, may_read, may_write) in [
            ("s3a://landing/in/a.csv", true, false),
            ("s3://exports/a.csv", true, true),
            ("s3://landing/a.csv", false, false),
            ("s3://lake/gold/sales", false, false),
            ("/exports/a.csv", false, false),
        ] {
            let url = reading(path, &[]).unwrap().source.path;
            for (right, is_allowed) in [(Right::Read, may_read), (Right::Write, may_write)] {
                let code = files.stores_for(&url, right).err().map(|fault| fault.code);
                assert_eq!(code.as_deref(), (!is_allowed).then_some("local-denied"), "{path} {right:?}");
            }
        }
        assert_eq!(Files::default().with_buckets("s3://lake/gold", "", "s3://lake").unwrap_err().code, "config");
    }
}
