//! Tables and databases as Spark keeps them in a metastore, and as our catalogue has them. Pure.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_files::spark::{Format, Options};
use lake_engine_metastore::{Column, Database, Properties, Storage, Table};
use lake_job::{Language, TableName};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use url::Url;

use super::names::Entry;
use super::{CODE, types};
use crate::catalog::file_storage::{FileStorage, ResolveOptions};
use crate::catalog::objects::{Objects, View};
use crate::catalog::outside::table_url;

const DEFAULT_DATABASE: &str = "default";
/// The option with the true location. Where Hive could not read a table, Spark gives it a made-up one.
pub(super) const PATH: &str = "path";
const PROVIDER: &str = "spark.sql.sources.provider";
const SCHEMA: &str = "spark.sql.sources.schema";
const PARTITION_PROVIDER: &str = "spark.sql.partitionProvider";
const COMMENT: &str = "comment";
/// Hive's column for the value of a property holds 4,000 characters in older installations.
const MAX_PROPERTY_CHARACTERS: usize = 4_000;
const PARQUET: [&str; 3] = [
    "org.apache.hadoop.hive.ql.io.parquet.MapredParquetInputFormat",
    "org.apache.hadoop.hive.ql.io.parquet.MapredParquetOutputFormat",
    "org.apache.hadoop.hive.ql.io.parquet.serde.ParquetHiveSerDe",
];
/// What Spark names for files that Hive cannot read.
const UNREADABLE: [&str; 3] = [
    "org.apache.hadoop.mapred.SequenceFileInputFormat",
    "org.apache.hadoop.hive.ql.io.HiveSequenceFileOutputFormat",
    "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe",
];

type Resolver = (ResolveOptions, BTreeMap<String, String>);

pub(super) fn schema_name(database: &str) -> String {
    if database == DEFAULT_DATABASE { String::new() } else { database.to_owned() }
}

pub(super) fn database_name(name: &TableName) -> &str {
    if name.schema.is_empty() { DEFAULT_DATABASE } else { &name.schema }
}

/// Our URL for a path of Hadoop, in which a percent sign is itself.
pub(super) fn url(path: &str) -> Result<Url> {
    let local = path.strip_prefix("file:").map(|path| format!("/{}", path.trim_start_matches('/')));
    table_url(local.as_deref().unwrap_or(path), Path::new("/"))
}

/// The opposite of [`url`].
pub(super) fn path(url: &str, database_scheme: Option<&str>) -> String {
    let decoded = percent_decode_str(url).decode_utf8_lossy();
    match decoded.split_once("://") {
        Some(("file", rest)) => format!("file:{rest}"),
        Some(("s3", rest)) if database_scheme != Some("s3") => format!("s3a://{rest}"),
        _ => decoded.into_owned(),
    }
}

pub(super) fn location(table: &Table) -> Result<Url> {
    let named =
        table.storage.options.iter().find(|(key, _)| key.eq_ignore_ascii_case(PATH) && provider(table).is_some());
    url(named.map_or(&table.storage.location, |(_, path)| path))
}

/// Whether the metastore would remove just the table's files with its name.
pub(super) fn is_managed(table: &Table) -> bool {
    let is_external = table.properties.get("EXTERNAL").is_some_and(|flag| flag.eq_ignore_ascii_case("true"));
    table.kind == "MANAGED_TABLE" && !is_external && url(&table.storage.location).ok() == location(table).ok()
}

pub(super) fn entry(name: &TableName, table: &Table, resolver: Option<&Resolver>) -> Entry {
    readable(name, table, resolver)
        .unwrap_or_else(|error| Entry::Unreadable(format!("cannot be read here: {}", error.0.message)))
}

fn readable(name: &TableName, table: &Table, resolver: Option<&Resolver>) -> Result<Entry> {
    let refuse = |why: String| Err(EngineError::invalid(CODE, why));
    let is_set = |key: &str| table.properties.get(key).is_some_and(|value| !value.eq_ignore_ascii_case("false"));
    if table.kind.ends_with("VIEW") {
        return refuse("it is a view; create one of another name with its query".to_owned());
    }
    let format = provider(table)
        .unwrap_or_else(|| if table.storage.serde == PARQUET[2] { "parquet" } else { "hive" }.to_owned());
    if format == "delta" {
        return Ok(Entry::Delta { url: location(table)?.into(), is_managed: is_managed(table) });
    }
    // Iceberg and Hudi have older files beside the current ones.
    let is_plain = !is_set("table_type")
        && !is_set("transactional")
        && !table.storage.input_format.contains("hudi")
        && format != "orc";
    let Some(format) =
        Format::parse(&format).filter(|format| is_plain && (resolver.is_some() || *format == Format::Parquet))
    else {
        let format = provider(table).unwrap_or_else(|| table.storage.input_format.clone());
        return refuse(format!(
            "its format is {format}, or it is transactional; copy it into a Delta table with Spark"
        ));
    };
    if is_set("spark.sql.sources.schema.numBuckets") || !table.storage.bucket_by.is_empty() {
        return refuse(
            "it has buckets; read its folder by its path, or copy it into a Delta table with Spark".to_owned(),
        );
    }
    let (columns, partition_by) = columns(table)?;
    let is_listed =
        provider(table).is_none() || table.properties.get(PARTITION_PROVIDER).is_some_and(|who| who == "catalog");
    let mut options = options(table, format, resolver)?;
    if provider(table).is_none() {
        // In a table of Hive's kind, Spark replaces only the partitions that get rows.
        options.set("partitionOverwriteMode", "dynamic");
    }
    let storage = FileStorage {
        format,
        location: location(table)?.into(),
        partitions_in: (is_listed && !partition_by.is_empty()).then(|| name.clone()),
        partition_by,
        is_managed: is_managed(table),
        options,
    };
    let comment = table.properties.get(COMMENT).cloned();
    let view =
        View { definition: storage.definition()?, language: Language::Spark, columns: Arc::new(columns), comment };
    Ok(Entry::Files(Box::new(storage), view))
}

/// Spark's data source, in lower case; `None` for a table of Hive's own kind.
fn provider(table: &Table) -> Option<String> {
    table.properties.get(PROVIDER).map(|name| name.to_lowercase()).filter(|name| name != "hive")
}

fn options(table: &Table, format: Format, resolver: Option<&Resolver>) -> Result<Options> {
    let mut given = if provider(table).is_some() { table.storage.options.clone() } else { Properties::new() };
    given.retain(|key, _| !key.eq_ignore_ascii_case(PATH) && key != "serialization.format");
    let Some((resolve, settings)) = resolver else {
        // The table has a schema, and the other two are for writing.
        let is_harmless =
            |key: &String| ["mergeschema", "compression", "timezone"].contains(&key.to_lowercase().as_str());
        return match given.keys().find(|key| !is_harmless(key)) {
            Some(key) => Err(EngineError::invalid(
                CODE,
                format!("it has the option {key}; name it with CREATE TABLE … LOCATION"),
            )),
            None => Ok(Options::default()),
        };
    };
    let (mut options, _) = resolve(format, &given, settings)?;
    options.set_default("timeZone", settings.get("spark.sql.session.timeZone").map_or("UTC", String::as_str));
    Ok(options)
}

/// All columns, and the names of those of partitions, which are the last.
fn columns(table: &Table) -> Result<(Schema, Vec<String>)> {
    let numbered = |prefix: &str| -> Vec<String> {
        (0..).map_while(|number| table.properties.get(&format!("{SCHEMA}.{prefix}.{number}")).cloned()).collect()
    };
    let mut partition_by = numbered("partCol");
    if partition_by.is_empty() {
        partition_by = table.partition_by.iter().map(|column| column.name.clone()).collect();
    }
    let all: Vec<&Column> = table.storage.columns.iter().chain(&table.partition_by).collect();
    let stored: Option<Value> =
        serde_json::from_str(&table.properties.get(SCHEMA).cloned().unwrap_or_else(|| numbered("part").concat())).ok();
    // Other engines change the columns of a table of Hive's kind, and leave Spark's copy as it was.
    let is_current = |json: &Value| provider(table).is_some() || types::has_names(json, &all);
    let json = match stored.filter(is_current) {
        Some(json) => types::without_lengths(json),
        None => types::schema_json(&all)?,
    };
    let unknown = |_| EngineError::invalid(CODE, "a column has a type that is not read; read its folder by its path");
    let schema = TableDefinition::from_schema_json(&json).schema().map_err(unknown)?;
    let mut fields: Vec<Field> =
        schema.fields().iter().map(|field| Field::new(field.name(), field.data_type().clone(), true)).collect();
    fields.sort_by_key(|field| partition_by.iter().position(|name| name.eq_ignore_ascii_case(field.name())));
    let partition_by =
        fields.iter().skip(fields.len().saturating_sub(partition_by.len())).map(|field| field.name().clone()).collect();
    Ok((Schema::new(fields), partition_by))
}

/// Its columns are in its log alone, as when Spark makes it.
pub(super) fn delta_table(name: &TableName, url: &str, is_managed: bool, scheme: Option<&str>) -> Table {
    let mut table = new_table(name, "delta", path(url, scheme), is_managed, UNREADABLE);
    table.storage.columns = vec![Column { name: "col".to_owned(), data_type: "array<string>".to_owned() }];
    table.properties.insert(SCHEMA.to_owned(), json!({"type": "struct", "fields": []}).to_string());
    table
}

pub(super) fn file_table(name: &TableName, storage: &FileStorage, view: &View, scheme: Option<&str>) -> Result<Table> {
    let classes = if storage.format == Format::Parquet { PARQUET } else { UNREADABLE };
    let mut table =
        new_table(name, storage.format.name(), path(&storage.location, scheme), storage.is_managed, classes);
    let json = TableDefinition::new(&view.columns)?.schema_json();
    table.storage.columns = types::hive_columns(&json);
    table.partition_by =
        table.storage.columns.split_off(table.storage.columns.len().saturating_sub(storage.partition_by.len()));
    table.storage.options.extend(storage.options.values().clone());
    let characters: Vec<char> = json.to_string().chars().collect();
    let parts: Vec<String> = characters.chunks(MAX_PROPERTY_CHARACTERS).map(String::from_iter).collect();
    for (count, each, values) in [("numParts", "part", &parts), ("numPartCols", "partCol", &storage.partition_by)] {
        table.properties.extend((!values.is_empty()).then(|| (format!("{SCHEMA}.{count}"), values.len().to_string())));
        table.properties.extend(
            values.iter().enumerate().map(|(number, value)| (format!("{SCHEMA}.{each}.{number}"), value.clone())),
        );
    }
    table.properties.extend(view.comment.clone().map(|comment| (COMMENT.to_owned(), comment)));
    Ok(table)
}

fn new_table(name: &TableName, provider: &str, location: String, is_managed: bool, classes: [&str; 3]) -> Table {
    let [input_format, output_format, serde] = classes.map(str::to_owned);
    let mut properties = vec![(PROVIDER, provider), (PARTITION_PROVIDER, "catalog")];
    properties.extend((!is_managed).then_some(("EXTERNAL", "TRUE")));
    let options = [(PATH.to_owned(), location.clone()), ("serialization.format".to_owned(), "1".to_owned())].into();
    Table {
        database: database_name(name).to_owned(),
        name: name.table.clone(),
        kind: if is_managed { "MANAGED_TABLE" } else { "EXTERNAL_TABLE" }.to_owned(),
        storage: Storage { location, input_format, output_format, serde, options, ..Storage::default() },
        properties: properties.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        ..Table::default()
    }
}

/// The database with what `objects` say of its schema.
pub(super) fn database(mut database: Database, objects: &Objects) -> Database {
    let schema = schema_name(&database.name);
    if let Some(comment) = objects.schemas.get(&schema) {
        database.comment = comment.clone().unwrap_or_default();
    }
    if let Some(options) = objects.schema_options.get(&schema) {
        let is_moved = |new: &&String| {
            **new != database.location && url(&database.location).ok().is_none_or(|old| old.as_str() != *new)
        };
        if let Some(location) = options.location.as_ref().filter(is_moved) {
            database.location = path(location, None);
        }
        database.properties.clone_from(&options.properties);
    }
    database
}
