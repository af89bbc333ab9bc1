//! Creating a table: version 0, with protocol and metadata. A job leaves it empty, and a statement puts its rows there. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::{DataType, Schema, SchemaRef};
use deltalake_core::kernel::CommitInfo;
use lake_engine_base::{EngineError, Result, sql_type};
use lake_engine_stores::Stores;
use lake_job::{STATS_COLUMNS, column_names};
use lake_proto::ErrorClass;
use serde_json::json;
use url::Url;

use super::columns::physical_path;
use super::commit::{CONFLICT, CommitRequest, metrics, transactions};
use super::definition::{MAPPING_MODE, TableDefinition};
use super::log::{Draft, Put, put_or_stage};
use super::protocol::{Protocol, is_true};
use super::table::{DeltaTable, NewTable, Snapshot};
use super::types::table_schema;
use super::{branching, iceberg};

/// The code of a table that cannot be created; with class `conflict`, because others have created another one there.
pub const DIFFERENT: &str = "delta-create";
const ATTEMPTS: u32 = 4;
const BACKOFF: Duration = Duration::from_millis(100);
/// Characters that Spark allows in names of columns only with column mapping, which fewer programs can read.
const SPARK_REFUSES: [char; 10] = [' ', ',', ';', '{', '}', '(', ')', '\n', '\t', '='];
/// Properties whose features need work at creation that we do not do.
const REFUSED: [&str; 2] = ["delta.enableInCommitTimestamps", "delta.enableRowTracking"];
/// The columns that readers of a change data feed add to those of the table.
const FEED_COLUMNS: [&str; 3] = ["_change_type", "_commit_version", "_commit_timestamp"];

pub(super) async fn create(stores: &Arc<Stores>, location: &Url, table: &NewTable) -> Result<Snapshot> {
    let schema = planned_schema(table)?;
    if let Some(existing) = DeltaTable::open(stores, location).await? {
        return agreeing(existing, &schema, table);
    }
    let id = uuid::Uuid::new_v4().to_string();
    warn_of_names(&schema, &table.name);
    Box::pin(iceberg::check_folder(stores, location, &table.properties)).await?;
    let created = Box::pin(put_first(stores, location, &draft(&id, table, None)?)).await?;
    // Others may have been first, or have committed since.
    let is_our_entry = created.version() == 0 && created.id() == id.as_str();
    agreeing(if is_our_entry { created.blank() } else { created }, &schema, table)
}

pub(super) async fn create_with_rows(
    stores: &Arc<Stores>,
    location: &Url,
    table: &NewTable,
    declared: Option<&TableDefinition>,
    request: &CommitRequest,
) -> Result<Snapshot> {
    let schema = planned_schema(table)?;
    let id = uuid::Uuid::new_v4().to_string();
    let mut draft = draft(&id, table, declared)?;
    let parameters = request.change.parameters.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    draft.info.operation_parameters.get_or_insert_default().extend(parameters);
    draft.info.operation = Some(request.change.operation.to_owned());
    draft.info.user_metadata.clone_from(&request.user_metadata);
    draft.info.info.insert("operationMetrics".to_owned(), metrics(request, &[]));
    draft.txns = transactions(request, chrono::Utc::now().timestamp_millis());
    draft.adds.clone_from(&request.adds);
    // An old table may have no version 0 any more.
    if DeltaTable::open(stores, location).await?.is_none() {
        if !table.properties.contains_key(MAPPING_MODE) {
            warn_of_names(&schema, &table.name);
        }
        Box::pin(iceberg::check_folder(stores, location, &table.properties)).await?;
        lake_proto::point::reached("commit-before-put");
        let created = Box::pin(put_first(stores, location, &draft)).await?;
        if created.id() == id.as_str() {
            return Ok(created);
        }
    }
    let message = format!("table '{location}' was created by others while this statement ran: run it again");
    Err(EngineError::new(ErrorClass::Conflict, CONFLICT, message))
}

/// Writes version 0 unless there is one, and opens the table that is there afterwards.
async fn put_first(stores: &Arc<Stores>, location: &Url, draft: &Draft) -> Result<Snapshot> {
    stores.probe(location).await?;
    let body = draft.encode()?;
    Box::pin(branching::fork_new(stores, location)).await?;
    for attempt in 0..ATTEMPTS {
        let answer = put_or_stage(stores, location, 0, body.clone()).await?;
        // Whatever was said: what is there counts.
        if let Some(created) = DeltaTable::open(stores, location).await? {
            Box::pin(branching::confirm(stores)).await?;
            Box::pin(iceberg::after_commit(stores, &created, created.version())).await;
            return Ok(created);
        }
        match answer {
            Put::Doubtful(error) if !error.is_transient() || attempt + 1 == ATTEMPTS => {
                return Err(error.within(format!("cannot create table '{location}'")));
            }
            // S3 also answers 409, "try again", which looks as if an entry were there.
            Put::Written | Put::Exists | Put::Doubtful(_) => tokio::time::sleep(BACKOFF * 2_u32.pow(attempt)).await,
        }
    }
    Err(EngineError::internal(format!("table '{location}' was created and is not there")))
}

/// The columns the table will have.
///
/// # Errors
/// `invalid-job` for columns, partitioning or properties a new table cannot have.
pub(super) fn planned_schema(table: &NewTable) -> Result<SchemaRef> {
    let schema = table_schema(&table.schema)?;
    check_layout(&schema, table)?;
    if let Some(column) = feed_collisions(&schema, &table.properties).first() {
        return Err(reserved_by_feed(&table.name, column));
    }
    Ok(schema)
}

/// The columns that make the change data feed of such a table unreadable.
pub(super) fn feed_collisions(schema: &Schema, properties: &BTreeMap<String, String>) -> Vec<&'static str> {
    let has_feed = is_true(properties, "delta.enableChangeDataFeed");
    let is_taken =
        |name: &&str| has_feed && schema.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
    FEED_COLUMNS.into_iter().filter(is_taken).collect()
}

pub(super) fn reserved_by_feed(table: &str, column: &str) -> EngineError {
    let message = format!(
        "table '{table}' has a column '{column}', which its change data feed needs for itself: rename it, or switch \
         delta.enableChangeDataFeed off"
    );
    EngineError::invalid("delta-cdf", message)
}

/// Warns of names of columns that Spark only puts up with, in a table whose files have them too.
pub(super) fn warn_of_names(schema: &Schema, table: &str) {
    if let Some(name) = schema.fields().iter().map(|field| field.name()).find(|name| name.contains(SPARK_REFUSES)) {
        tracing::warn!(
            table,
            column = name,
            "Spark reads a table with such a column name and refuses to change its columns or properties; name it \
             otherwise, with AS, if Spark is to do that"
        );
    }
}

/// Refuses a partitioning or properties that do not go with the columns.
///
/// # Errors
/// `invalid-job`, code `delta-create` or `delta-property`.
pub(super) fn check_layout(schema: &SchemaRef, table: &NewTable) -> Result<()> {
    let refused = |message: String| Err(EngineError::invalid(DIFFERENT, message));
    let names: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
    for name in &table.partition_by {
        let Ok(field) = schema.field_with_name(name) else {
            return refused(format!(
                "table '{}' is partitioned by '{name}', which is not one of its columns: {}",
                table.name,
                names.join(", ")
            ));
        };
        if field.data_type().is_nested() || matches!(field.data_type(), DataType::Binary) {
            return refused(format!(
                "table '{}' cannot be partitioned by '{name}' of type {}",
                table.name,
                sql_type::sql_type(field.data_type())
            ));
        }
    }
    if names.is_empty() || names.len() == table.partition_by.len() {
        return refused(format!("table '{}' has no column besides its partition columns", table.name));
    }
    if let Some(list) = table.properties.get(STATS_COLUMNS)
        && let Some(missing) =
            column_names(list).find(|name| physical_path(schema.fields(), schema.fields(), name).is_none())
    {
        let message = format!(
            "table '{}' has {STATS_COLUMNS} = '{list}': it has no column '{missing}'; its columns are {}",
            table.name,
            names.join(", ")
        );
        return Err(EngineError::invalid("delta-property", message));
    }
    match REFUSED.iter().find(|key| table.properties.contains_key(**key)) {
        Some(key) => {
            refused(format!("table '{}' cannot be created with property '{key}': it is not supported", table.name))
        }
        None => Ok(()),
    }
}

fn draft(id: &str, table: &NewTable, declared: Option<&TableDefinition>) -> Result<Draft> {
    let definition = TableDefinition::from_new(table, declared)?;
    let protocol = definition.protocol(&Protocol::for_new(&Arc::new(Schema::empty()), &BTreeMap::new()))?;
    let wrong = |error: serde_json::Error| EngineError::internal(error.to_string());
    let metadata = definition.to_metadata(json!({
        "id": id,
        "name": (!table.name.is_empty()).then_some(&table.name),
        "format": { "provider": "parquet", "options": {} },
        "createdTime": chrono::Utc::now().timestamp_millis(),
    }))?;
    let parameters = json!({
        "isManaged": "false",
        "partitionBy": serde_json::to_string(&table.partition_by).map_err(wrong)?,
        "properties": serde_json::to_string(&table.properties).map_err(wrong)?,
    });
    let info = CommitInfo {
        timestamp: Some(chrono::Utc::now().timestamp_millis()),
        operation: Some("CREATE TABLE".to_owned()),
        operation_parameters: parameters.as_object().map(|map| map.clone().into_iter().collect()),
        is_blind_append: Some(true),
        engine_info: Some(super::commit::ENGINE.to_owned()),
        user_name: lake_engine_base::author::current(),
        ..CommitInfo::default()
    };
    Ok(Draft { info, protocol: Some(protocol.action()?), metadata: Some(metadata), ..Draft::default() })
}

fn agreeing(existing: Snapshot, schema: &Schema, table: &NewTable) -> Result<Snapshot> {
    let same = |(ours, theirs): (&Arc<arrow::datatypes::Field>, &Arc<arrow::datatypes::Field>)| {
        ours.name() == theirs.name() && ours.data_type() == theirs.data_type()
    };
    let there = existing.schema();
    let agree = there.fields().len() == schema.fields().len()
        && schema.fields().iter().zip(there.fields()).all(same)
        && existing.partition_columns() == table.partition_by;
    if agree {
        return Ok(existing);
    }
    Err(EngineError::new(
        ErrorClass::Conflict,
        DIFFERENT,
        format!(
            "table '{}' exists already with other columns or partitioning: expected {} partitioned by [{}], found {} \
             partitioned by [{}]",
            existing.location(),
            describe(schema),
            table.partition_by.join(", "),
            describe(there),
            existing.partition_columns().join(", ")
        ),
    ))
}

fn describe(schema: &Schema) -> String {
    format!("({})", sql_type::columns(schema.fields().iter().map(AsRef::as_ref)))
}
