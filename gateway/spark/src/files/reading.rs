//! `spark.read` of plain files. A data frame keeps the files and columns that it first had, as in Spark. Edge.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_files::spark::{FileTable, Format, Location, ReadRequest};
use lake_gateway_base::apart::apart;
use lake_proto::Fault;
use lake_proto::places::Right;
use lake_spark_proto::read::DataSource;
use parking_lot::Mutex;

use super::request::{engine_options, file_format};
use crate::client::Client;
use crate::columns::{described, refuse_collations, unreadable};
use crate::names::columns_of;
use crate::options::Direction;

pub(super) const CALL: &str = "spark.read";
/// A session forgets the data frames that it has not used for longest, beyond so many of them or of their files.
const MAX_LISTINGS: usize = 1_000;
const MAX_LISTED_FILES: usize = 250_000;

/// What a program wants to read.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(super) format: Format,
    pub(super) paths: Vec<String>,
    pub(super) options: BTreeMap<String, String>,
    /// The columns as the program describes them.
    pub(crate) schema: Option<String>,
    /// Whether a job reads each file once.
    pub(crate) is_incremental: bool,
    /// The client's number of the data frame.
    pub(crate) plan_id: Option<i64>,
}

/// Without the number, because equal reads are compared by this text.
impl fmt::Debug for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", (self.format, &self.paths, &self.options, &self.schema, self.is_incremental))
    }
}

impl Reading {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a format that is not supported.
    pub(crate) fn new(format: &str, paths: &[String], asked: &DataSource) -> Result<Self, Fault> {
        Ok(Self {
            format: file_format(format, CALL)?,
            paths: paths.to_vec(),
            options: asked.options.clone().into_iter().collect(),
            schema: asked.schema.clone().filter(|schema| !schema.is_empty()),
            is_incremental: false,
            plan_id: None,
        })
    }

    pub(crate) fn is_parquet(&self) -> bool {
        self.format.name() == "parquet"
    }

    /// The files that the data frame has, which are listed at its first use.
    ///
    /// # Errors
    /// `denied` (code `local-denied`) for files that may not be read; those of options and files.
    pub(crate) async fn files(&self, client: &Client) -> Result<Arc<FileTable>, Fault> {
        if let Some(table) = client.listings.get(self) {
            let listed = table.clone();
            if client.warehouse.policy().follows_spark
                || apart(move || async move { listed.is_unchanged().await }).await?
            {
                let has_own_zone = self.options.keys().any(|name| name.eq_ignore_ascii_case("timeZone"));
                return Ok(if has_own_zone { table } else { table.in_time_zone(&client.time_zone()) });
            }
            client
                .warn("files of a DataFrame were changed or removed, which fails in Spark: read them again".to_owned());
        }
        let table = Arc::new(Box::pin(self.open(client)).await?);
        client.listings.insert(self, &table);
        Ok(table)
    }

    /// The same for the engine.
    ///
    /// # Errors
    /// As [`Self::files`].
    pub(crate) async fn request(&self, client: &Client) -> Result<ReadRequest, Fault> {
        let (files, options) = (&client.files, engine_options(client, self.format, Direction::Read, &self.options)?);
        let mut locations = Vec::with_capacity(self.paths.len());
        for path in &self.paths {
            let url = Box::pin(files.locate_literally(path, CALL, Right::Read)).await?;
            locations.push(Location { stores: files.stores_for(&url, Right::Read)?.clone(), url });
        }
        let base_path = match options.get("basePath") {
            Some(path) => Some(Box::pin(files.locate_literally(path, CALL, Right::Read)).await?),
            None => None,
        };
        let schema = self.declared_columns(client).await?;
        Ok(ReadRequest { format: self.format, locations, base_path, options, schema })
    }

    async fn open(&self, client: &Client) -> Result<FileTable, Fault> {
        let request = self.request(client).await?;
        let session = client.session.clone();
        let (table, warnings) = apart(move || async move { session.open_files(request).await }).await?;
        for warning in warnings {
            client.warn(warning);
        }
        // The session has the stores of the warehouse, which open more than the users of a shared gateway may.
        Ok(if client.warehouse.policy().has_process_rights { table } else { table.confine() })
    }

    /// The columns that a program names for files.
    ///
    /// # Errors
    /// `invalid-job` for a text that describes none.
    pub(crate) async fn declared_columns(&self, client: &Client) -> Result<Option<SchemaRef>, Fault> {
        refuse_collations(self.schema.as_deref().unwrap_or_default(), "the schema of a reader")?;
        Ok(match &self.schema {
            Some(text) if text.starts_with('{') => Some(described(text, &client.time_zone())?),
            Some(text) => {
                let example = "write them as in 'id bigint, name string'";
                let wrong = || unreadable(format!("'{text}' describes no columns: {example}"));
                Some(client.columns(&columns_of(text).ok_or_else(wrong)?).await?)
            }
            None => None,
        })
    }
}

/// The files of a session's data frames. The one that was used last is the last.
#[derive(Default)]
pub(crate) struct Listings(Mutex<VecDeque<(Reading, Arc<FileTable>)>>);

impl Listings {
    /// Data frames with such a path list their files again.
    pub(crate) fn forget(&self, is_outdated: impl Fn(&str) -> bool) {
        self.0.lock().retain(|(reading, _)| !reading.paths.iter().any(|path| is_outdated(path)));
    }

    fn get(&self, reading: &Reading) -> Option<Arc<FileTable>> {
        let mut all = self.0.lock();
        let at = all.iter().rposition(|(known, _)| known == reading)?;
        let (known, table) = all.remove(at)?;
        all.push_back((known, table.clone()));
        Some(table)
    }

    fn insert(&self, reading: &Reading, table: &Arc<FileTable>) {
        if reading.plan_id.is_none() {
            return;
        }
        let mut all = self.0.lock();
        all.retain(|(known, _)| known != reading);
        while all.len() >= MAX_LISTINGS
            || all.iter().map(|(_, table)| table.urls().len()).sum::<usize>() > MAX_LISTED_FILES
        {
            all.pop_front();
        }
        all.push_back((reading.clone(), table.clone()));
    }
}
