//! Tables of plain files: a name and columns for a folder of CSV, JSON, Parquet or text. Edge.
//!
//! The catalogue keeps one as a view whose definition is JSON, which no statement can be. So nothing takes its folder for a Delta
//! table.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark;
use lake_engine_files::spark::{FileTable, Format, Location, Options, ReadRequest};
use lake_engine_stores::parse_url;
use lake_job::TableName;
use serde::{Deserialize, Serialize};
use url::Url;

use super::objects::Objects;
use super::tables::Tables;

/// Checks the options of a table, and adds the defaults that the settings in its last argument give. It also returns warnings.
pub type ResolveOptions =
    fn(Format, &BTreeMap<String, String>, &BTreeMap<String, String>) -> Result<(Options, Vec<String>)>;

/// Where the files of such a table are, and how they are written.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileStorage {
    /// That of all files.
    pub format: Format,
    /// The URL of a folder or a file.
    pub location: String,
    /// The columns that name subfolders. They are the table's last ones.
    pub partition_by: Vec<String>,
    /// Whether DROP TABLE removes the files.
    pub is_managed: bool,
    /// Of the format.
    pub options: Options,
    /// Its name in a metastore that lists its partitions. Other folders are no part of it then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partitions_in: Option<TableName>,
}

impl FileStorage {
    /// `None` for the definition of a view.
    pub fn parse(definition: &str) -> Option<Self> {
        serde_json::from_str(definition).ok()
    }

    /// What the catalogue keeps.
    pub fn definition(&self) -> Result<String> {
        serde_json::to_string(self).map_err(|error| EngineError::internal(error.to_string()))
    }

    /// That of a name, with the table's columns.
    pub fn find(objects: &Objects, name: &TableName) -> Option<(Self, SchemaRef)> {
        let view = objects.views.get(name)?;
        Some((Self::parse(&view.definition)?, view.columns.clone()))
    }

    /// The folder that goes with the table's name.
    pub fn managed_folder(&self) -> Option<Url> {
        parse_url(&self.location).ok().filter(|_| self.is_managed)
    }

    /// The rows of the files that are there now.
    pub async fn rows(&self, tables: &Tables, columns: &SchemaRef) -> Result<Arc<dyn TableProvider>> {
        let mut files = self.open(tables, Some(columns.clone())).await?;
        files.iter().try_for_each(|files| self.check_partitions(files))?;
        if let Some(metastore) = tables.metastore() {
            files = Box::pin(metastore.listed_files(self, files)).await?;
        }
        Ok(match files {
            Some(files) => Arc::new(files),
            None => Arc::new(EmptyTable::new(columns.clone())),
        })
    }

    /// `None` when nothing is at the location.
    pub async fn open(&self, tables: &Tables, schema: Option<SchemaRef>) -> Result<Option<FileTable>> {
        tables.check_location(&parse_url(&self.location)?)?;
        let locations = vec![Location { url: self.location.clone(), stores: tables.stores.clone() }];
        let request =
            ReadRequest { format: self.format, locations, base_path: None, options: self.options.clone(), schema };
        match Box::pin(spark::open(request)).await {
            Err(error) if error.kind() == ErrorCode::SourceFiles => Ok(None),
            opened => Ok(Some(opened?.0)),
        }
    }

    /// Refuses folders that name other columns than the table does.
    pub fn check_partitions(&self, files: &FileTable) -> Result<()> {
        let (found, declared) = (files.partition_columns().join(", "), self.partition_by.join(", "));
        if files.urls().next().is_none() || found.eq_ignore_ascii_case(&declared) {
            return Ok(());
        }
        let location = &self.location;
        let message = format!(
            "the files at '{location}' are partitioned by ({found}), and their table by ({declared}): create the table again"
        );
        Err(EngineError::invalid("file-partitions", message))
    }
}
