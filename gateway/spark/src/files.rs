//! Files of the gateway's host and in object stores that programs read with `spark.read` and write with `df.write`, as far as its operator
//! lets them. Edge: opens them.

mod job_source;
mod literal_paths;
mod reading;
mod request;
mod writing;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_connectors::export::{FolderTarget, Found, has_delta_table, save};
use lake_engine_stores::{Guard, Profiles, RetryLimit, Stores};
use lake_engine_warehouse::Outside;
use lake_gateway_base::apart::apart;
use lake_gateway_base::config::Config;
use lake_proto::places::Right;
use lake_proto::store_url::Cloud;
use lake_proto::{ErrorClass, Fault};
use lake_settings::{invalid, listed};

pub(crate) use self::reading::{Listings, Reading};
pub(crate) use self::request::{default_format, file_format, path_option, supported_scheme, table_options};
pub(crate) use self::writing::FileWrite;
use super::pipelines::Place;
use super::problem::unsupported;
use super::program::Program;
use super::python::{Pool, pool_of};

/// What programs may read and write besides the tables; nothing at first.
#[derive(Debug, Default)]
pub struct Files {
    readable: Option<Arc<Stores>>,
    writable: Option<Arc<Stores>>,
    /// Folders in object stores, with files and Delta tables.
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

impl Files {
    /// Those in the folders that the operator has named.
    ///
    /// # Errors
    /// `invalid-job` (code `config`) for what is no folder, and for one with something of the gateway: tables have rights, which
    /// their files do not know.
    pub fn new(config: &Config) -> Result<Self, Fault> {
        let warehouse = config.warehouse.strip_prefix("file://").unwrap_or(&config.warehouse);
        let warehouse = (!warehouse.contains("://")).then(|| PathBuf::from(warehouse));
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
        let url = lake_engine_warehouse::table_url(
            path,
            &std::env::current_dir().ok().filter(|_| self.is_unrestricted()).unwrap_or_default(),
        )
        .ok()?;
        let folder = self.stores_for(url.as_str(), Right::Read).ok()?.rooted(&url).ok()?;
        let mut entries = folder.list(Some(&"_delta_log".into()));
        futures::TryStreamExt::try_next(&mut entries).await.ok().map(|first| first.is_some())
    }

    /// Whether they are those of [`Self::private`].
    pub fn is_unrestricted(&self) -> bool {
        self.unrestricted.is_some()
    }

    /// What may be written may be read, too.
    pub(super) fn within(readable: &str, writable: &str, own: &[PathBuf]) -> Result<Self, Fault> {
        let both = [readable, writable].join(",");
        let readable = Self::stores("allow_local or allow_write", &both, own)?;
        Ok(Self { readable, writable: Self::stores("allow_write", writable, own)?, ..Self::default() })
    }

    /// The same with those of these folders that are in object stores. They are opened as the warehouse at `root` is, by variables.
    fn with_buckets(self, readable: &str, writable: &str, root: &str) -> Result<Self, Fault> {
        let in_store =
            |folders: &str| listed(folders).into_iter().filter(|folder| is_in_store(folder)).collect::<Vec<_>>();
        let outside = Outside::new(&in_store(readable), &in_store(writable), root);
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
        target: FolderTarget,
        found: Found,
        rows: SendableRecordBatchStream,
        cores: usize,
    ) -> Result<(), Fault> {
        let stores = self.stores_for(&target.url, Right::Write)?.clone();
        let place = target.url.clone();
        let writing = apart(move || async move {
            if has_delta_table(&stores, &target.url, found).await? {
                return Ok(false);
            }
            save(&stores, &target, found, rows, cores).await.map(|_| true)
        });
        match writing.await {
            Err(error) if error.class() == ErrorClass::Denied && !is_in_store(&place) && !self.is_unrestricted() => {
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

    /// The stores with which programs may do this at a URL. Those of the host decide about each file when they open it.
    pub(super) fn stores_for(&self, url: &str, right: Right) -> Result<&Arc<Stores>, Fault> {
        if let Some(stores) = &self.unrestricted {
            return Ok(stores);
        }
        if is_in_store(url) {
            self.outside.check(url, right)?;
            return self
                .buckets
                .as_ref()
                .ok_or_else(|| Fault::internal("folders in buckets are named without their stores"));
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
}

/// Those of these folders that are in no object store, between commas.
pub(super) fn on_host(folders: &str) -> String {
    listed(folders).into_iter().filter(|folder| !is_in_store(folder)).collect::<Vec<_>>().join(",")
}

fn is_in_store(path: &str) -> bool {
    Cloud::from_url(path).is_some()
}

/// Where a path leads. What is not there yet, such as a new warehouse, is below a folder that is.
fn real(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found = path.ancestors().find_map(|there| Some((there.canonicalize().ok()?, path.strip_prefix(there).ok()?)));
    found.map_or_else(|| path.clone(), |(there, missing)| there.join(missing))
}

#[cfg(test)]
mod tests {
    use lake_proto::ErrorCode;

    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use arrow::datatypes::DataType;
    use datafusion::catalog::TableProvider as _;
    use datafusion::physical_plan::memory::MemoryStream;
    use lake_engine_files::spark::{Format, Options};
    use lake_job::RESCUED;
    use lake_spark_proto::read::DataSource;

    use super::*;

    fn reading(path: &str, options: &[(&str, &str)]) -> Result<Reading, Fault> {
        let asked = DataSource {
            format: Some("csv".to_owned()),
            options: options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
            ..DataSource::default()
        };
        Reading::new("csv", &[path.to_owned()], &asked)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn files_of_pipelines_have_sparks_columns_and_are_read_only_where_they_may_be() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.csv");
        std::fs::write(&path, "id,name\n01,x\n2,y\n").unwrap();
        let path = path.display().to_string();
        let folder = directory.path().display().to_string();
        let files = Files::within(&folder, "", &[]).unwrap();
        for (options, expected) in [(&[("header", "true")][..], ["id", "name"]), (&[][..], ["_c0", "_c1"])] {
            let mut sources = files.job_sources(&reading(&path, options).unwrap(), None).await.unwrap();
            let table = files.table(sources.remove(0)).await.unwrap();
            let schema = table.schema();
            let columns = schema.fields().iter().filter(|field| field.name() != RESCUED);
            let columns: Vec<_> = columns.map(|field| (field.name().as_str(), field.data_type())).collect();
            let kind = DataType::Utf8View;
            assert_eq!(columns, expected.map(|name| (name, &kind)));
        }
        for files in [Files::default(), Files::within("/elsewhere", "", &[]).unwrap()] {
            let fault = files.job_sources(&reading(&path, &[]).unwrap(), None).await.unwrap_err();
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
            let target = FolderTarget {
                declared: None,
                url,
                format: Format::Json,
                options: Options::default(),
                partition_by: Vec::new(),
                replaced_folders: Default::default(),
            };
            let outcome = files.write(target, found, rows, 1).await;
            let has_refused = outcome.as_ref().is_err_and(|fault| fault.kind() == ErrorCode::SparkUnsupported);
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

    #[tokio::test]
    async fn what_is_not_supported_is_named() {
        for (reading, named) in [
            (reading("a.csv", &[]), "'a.csv'"),
            (reading("hdfs://lake/a.csv", &[]), "HDFS (hdfs:)"),
            (reading("/a.csv", &[("samplingRatio", "0.5")]), "samplingRatio"),
        ] {
            let fault = Files::default().job_sources(&reading.unwrap(), None).await.unwrap_err();
            assert!(fault.kind() == ErrorCode::SparkUnsupported && fault.message.contains(named), "{fault}");
        }
    }

    #[test]
    fn files_in_store_are_used_only_in_the_folders_that_are_named() {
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
            let url = files.locate(path, "spark.read").unwrap();
            for (right, is_allowed) in [(Right::Read, may_read), (Right::Write, may_write)] {
                let code = files.stores_for(&url, right).err().map(|fault| fault.code);
                assert_eq!(code.as_deref(), (!is_allowed).then_some("local-denied"), "{path} {right:?}");
            }
        }
        assert_eq!(Files::default().with_buckets("s3://lake/gold", "", "s3://lake").unwrap_err().code, "config");
    }
}
