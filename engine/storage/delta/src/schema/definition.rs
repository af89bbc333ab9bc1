//! A table as CREATE TABLE and ALTER TABLE describe it: columns as the log writes them, partitions, properties and comment. Pure,
//! but for random names.
//!
//! `columns` changes single columns, `widen` their types, and `iceberg` has what that format asks of them. Source: "Change Metadata" and "Column Mapping" in the Delta protocol.

mod columns;
mod iceberg;
mod widen;

use std::collections::BTreeMap;

use arrow::datatypes::Schema;
use delta_kernel::actions::Metadata;
use delta_kernel::schema::StructType;
use lake_engine_base::{EngineError, Result};
use lake_engine_iceberg::field_ids::FieldIds;
use lake_engine_iceberg::properties::COMPATIBILITY;
use serde_json::{Value, json};

use super::columns::{COLUMN_ID, Mapping, PHYSICAL_NAME};
use super::constraints::{DEFAULT, GENERATED};
use super::metadata::{LAST_ID, annotate, damaged, fields_of, greatest_id, set};
use super::new_table::NewTable;
use super::protocol::{
    CLUSTERING, COMMIT_TIMESTAMPS, ICEBERG_COMPAT, MATERIALIZED_COLUMNS, Protocol, ProtocolChange, TRACKS_ROWS, is_true,
};
use super::types::table_schema;
use super::variants::{arrow_schema, log_field};

/// The comment among the metadata of a column.
pub const COMMENT: &str = "comment";
/// The property that switches column mapping on.
pub const MAPPING_MODE: &str = "delta.columnMapping.mode";
/// The property with the columns of `CLUSTER BY`, separated by commas.
pub const CLUSTER_BY: &str = "lake.clusterBy";

const MIN_READER: &str = "delta.minReaderVersion";
const MIN_WRITER: &str = "delta.minWriterVersion";
const FEATURE: &str = "delta.feature.";

/// Whether a property asks for a protocol, and is not stored.
pub fn is_protocol_property(key: &str) -> bool {
    key == MIN_READER || key == MIN_WRITER || key.starts_with(FEATURE)
}

/// Where a column stands among the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ColumnPosition {
    /// Before all.
    First,
    /// Behind the one of this name.
    After(String),
}

/// The metadata of a table that statements change.
#[derive(Debug, Clone, PartialEq)]
pub struct TableDefinition {
    fields: Vec<Value>,
    /// Hive partition columns, in order.
    pub partition_by: Vec<String>,
    /// Those that ask for a protocol, such as `delta.minWriterVersion`, are not stored.
    pub properties: BTreeMap<String, String>,
    /// The comment of the table.
    pub description: Option<String>,
    /// Whether a change of a column has switched column mapping on, so that the physical names are settled.
    is_newly_mapped: bool,
}

impl TableDefinition {
    /// A table for rows with these columns, with what programs have attached to them.
    ///
    /// # Errors
    /// As [`table_schema`].
    pub fn new(columns: &Schema) -> Result<Self> {
        let fields =
            table_schema(columns)?.fields().iter().map(|field| log_field(field)).collect::<Result<Vec<_>>>()?;
        let mut schema = json!({ "fields": fields });
        annotate(&mut schema, columns);
        let fields = fields_of(&schema);
        Ok(Self {
            fields,
            partition_by: Vec::new(),
            properties: BTreeMap::new(),
            description: None,
            is_newly_mapped: false,
        })
    }

    /// A table with the columns of a schema in the JSON of Spark and Delta.
    pub fn from_schema_json(schema: &Value) -> Self {
        let (partition_by, properties) = (Vec::new(), BTreeMap::new());
        Self { fields: fields_of(schema), partition_by, properties, description: None, is_newly_mapped: false }
    }

    /// That of a new table. `declared` has its comment, and what else a statement says of the same columns.
    pub(crate) fn from_new(table: &NewTable, declared: Option<&Self>) -> Result<Self> {
        let columns = declared.map_or_else(|| Self::new(&table.schema), |declared| Ok(declared.clone()))?;
        let mut definition =
            Self { partition_by: table.partition_by.clone(), properties: table.properties.clone(), ..columns };
        definition.assign_ids(Mapping::None)?;
        Ok(definition)
    }

    pub(crate) fn from_metadata(metadata: &Metadata) -> Result<Self> {
        Ok(Self {
            fields: fields_of(&serde_json::from_str(metadata.schema_string()).map_err(damaged)?),
            partition_by: metadata.partition_columns().to_vec(),
            properties: super::metadata::properties_of(metadata),
            description: metadata.description().map(str::to_owned),
            is_newly_mapped: false,
        })
    }

    /// Its columns with their metadata.
    ///
    /// # Errors
    /// `internal` when they are not what the protocol says.
    pub fn schema(&self) -> Result<Schema> {
        let kernel: StructType = serde_json::from_str(&self.schema_json().to_string()).map_err(damaged)?;
        arrow_schema(&kernel)
    }

    /// How its columns are found in files.
    ///
    /// # Errors
    /// As [`Mapping::parse`].
    pub fn mapping(&self) -> Result<Mapping> {
        let implied = is_true(&self.properties, COMPATIBILITY).then_some("name");
        let named =
            self.properties.get(MAPPING_MODE).map(String::as_str).filter(|mode| !mode.eq_ignore_ascii_case("none"));
        Mapping::parse(named.or(implied), "of the statement")
    }

    /// Under column mapping, gives a number and a physical name to each column without them. When the mapping was `None` before,
    /// files have the names of the columns. Later names are random, so that no new column finds the values of a dropped one.
    /// Under row tracking, it also names the columns for the ids of rows.
    pub(crate) fn assign_ids(&mut self, before: Mapping) -> Result<()> {
        let before = if self.is_newly_mapped { Mapping::Name } else { before };
        if self.mapping()? != Mapping::None {
            let noted = self.properties.get(LAST_ID).and_then(|text| text.parse().ok()).unwrap_or(0);
            let mut schema = self.schema_json();
            let mut last_id = greatest_id(&schema).max(noted).max(FieldIds::last_stored(&self.properties));
            assign_ids(&mut schema, &mut last_id, before)?;
            self.fields = fields_of(&schema);
            self.properties.insert(LAST_ID.to_owned(), last_id.to_string());
        }
        if is_true(&self.properties, TRACKS_ROWS) {
            for (key, prefix) in MATERIALIZED_COLUMNS.into_iter().zip(["_row-id", "_row-commit-version"]) {
                self.properties
                    .entry(key.to_owned())
                    .or_insert_with(|| format!("{prefix}-col-{}", uuid::Uuid::new_v4()));
            }
        }
        self.assign_field_ids(before)
    }

    /// Clusters the table by these columns, or by none. Without partitions that is liquid clustering.
    pub fn set_clustering(&mut self, columns: &[String]) {
        self.properties.remove(CLUSTER_BY);
        if columns.is_empty() {
            return;
        }
        self.properties.insert(CLUSTER_BY.to_owned(), columns.join(","));
        if self.partition_by.is_empty() {
            self.properties.insert(format!("{FEATURE}{CLUSTERING}"), "supported".to_owned());
        }
    }

    /// The action that gives it to the table whose id and format are in `known`.
    pub(crate) fn to_metadata(&self, mut known: Value) -> Result<Metadata> {
        let stored: BTreeMap<_, _> = self.properties.iter().filter(|(key, _)| !is_protocol_property(key)).collect();
        set(&mut known, "schemaString", json!(self.schema_json().to_string()))?;
        set(&mut known, "partitionColumns", json!(self.partition_by))?;
        set(&mut known, "configuration", json!(stored))?;
        set(&mut known, "description", json!(self.description))?;
        serde_json::from_value(known).map_err(damaged)
    }

    /// The protocol that it needs, for a table that has `known`.
    pub(crate) fn protocol(&self, known: &Protocol) -> Result<Protocol> {
        let schema = std::sync::Arc::new(self.schema()?);
        let is_used = |key: &str| schema.fields().iter().any(|field| field.metadata().contains_key(key));
        let invalid = |message: String| EngineError::invalid("delta-property", message);
        let version = |key: &str| {
            let text = self.properties.get(key).map_or("1", String::as_str);
            text.parse::<i32>().map_err(|_| invalid(format!("'{key}' takes a number, found '{text}'")))
        };
        let (mut reader, mut writer, mut features) = (version(MIN_READER)?, version(MIN_WRITER)?, Vec::new());
        for (key, value) in &self.properties {
            let Some(feature) = key.strip_prefix(FEATURE) else { continue };
            if !["supported", "enabled"].iter().any(|word| word.eq_ignore_ascii_case(value)) {
                return Err(invalid(format!("'{key}' takes 'supported', found '{value}'")));
            }
            features.push(feature.to_owned());
        }
        let needed = [
            ("columnMapping", self.mapping()? != Mapping::None, (2, 5)),
            (ICEBERG_COMPAT, is_true(&self.properties, COMPATIBILITY), (1, 1)),
            ("generatedColumns", is_used(GENERATED), (1, 4)),
            ("identityColumns", is_used(super::identity::START), (1, 6)),
            ("allowColumnDefaults", is_used(DEFAULT), (1, 1)),
            ("rowTracking", is_true(&self.properties, TRACKS_ROWS), (1, 1)),
            ("inCommitTimestamp", is_true(&self.properties, COMMIT_TIMESTAMPS), (1, 1)),
        ];
        for (feature, _, versions) in needed.into_iter().filter(|(_, is_needed, _)| *is_needed) {
            features.push(feature.to_owned());
            // More programs know the version that stands for a feature than lists of features.
            if known.writer_features.is_none() {
                (reader, writer) = (reader.max(versions.0), writer.max(versions.1));
            }
        }
        let protocol = known.changed(&ProtocolChange::Upgrade { reader, writer, features }, &self.properties)?;
        Ok(protocol.grown_for(&schema, &self.properties).unwrap_or(protocol))
    }

    pub fn schema_json(&self) -> Value {
        json!({ "type": "struct", "fields": self.fields })
    }
}

/// Numbers all fields inside a type.
fn assign_ids(kind: &mut Value, last_id: &mut i64, before: Mapping) -> Result<()> {
    for field in kind.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten() {
        let name = field.get("name").cloned().unwrap_or_default();
        let metadata = field.get_mut("metadata").ok_or_else(|| EngineError::internal("a column has no metadata"))?;
        // What a table without mapping says of physical names has meant nothing.
        if before == Mapping::None || metadata.get(COLUMN_ID).is_none() {
            *last_id += 1;
            let physical = if before == Mapping::None { name } else { json!(format!("col-{}", uuid::Uuid::new_v4())) };
            set(metadata, COLUMN_ID, json!(*last_id))?;
            set(metadata, PHYSICAL_NAME, physical)?;
        }
        if let Some(inner) = field.get_mut("type") {
            assign_ids(inner, last_id, before)?;
        }
    }
    for key in ["elementType", "keyType", "valueType"] {
        if let Some(inner) = kind.get_mut(key) {
            assign_ids(inner, last_id, before)?;
        }
    }
    Ok(())
}
