//! Creating a table: version 0, with protocol and metadata. A job leaves it empty, and a statement puts its rows there. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::Schema;
use deltalake_core::kernel::{Add, CommitInfo};
use lake_engine_base::{EngineError, ErrorCode, Result, sql_type};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use serde_json::json;
use url::Url;

use super::commit::{CommitRequest, metrics, transactions, warn_of_names};
use super::iceberg;
use crate::log::clustering;
use crate::log::entry::{Draft, Put, put_or_stage};
use crate::log::position::Position;
use crate::schema::definition::{MAPPING_MODE, TableDefinition};
use crate::schema::new_table::{NewTable, planned_schema};
use crate::schema::protocol::{COMMIT_TIMESTAMPS, Protocol, is_true};
use crate::snapshot::branching;
use crate::snapshot::table::{DeltaTable, Snapshot, normal};

const ATTEMPTS: u32 = 4;
const BACKOFF: Duration = Duration::from_millis(100);

pub(crate) async fn create(stores: &Arc<Stores>, location: &Url, table: &NewTable) -> Result<Snapshot> {
    let schema = planned_schema(table)?;
    if let Some(existing) = DeltaTable::open(stores, location).await? {
        return agreeing(existing, &schema, table);
    }
    let id = uuid::Uuid::new_v4().to_string();
    warn_of_names(&schema, &table.name);
    Box::pin(iceberg::check_folder(stores, location, &table.properties)).await?;
    let created = Box::pin(put_first(stores, location, draft(stores, &id, table, None, Vec::new())?)).await?;
    // Others may have been first, or have committed since.
    let is_our_entry = created.version() == 0 && created.id() == id.as_str();
    agreeing(if is_our_entry { created.blank() } else { created }, &schema, table)
}

pub(crate) async fn create_with_rows(
    stores: &Arc<Stores>,
    location: &Url,
    table: &NewTable,
    declared: Option<&TableDefinition>,
    request: &CommitRequest,
) -> Result<Snapshot> {
    let schema = planned_schema(table)?;
    let id = uuid::Uuid::new_v4().to_string();
    let mut draft = draft(stores, &id, table, declared, request.adds.clone())?;
    let parameters = request.change.parameters.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    draft.info.operation_parameters.get_or_insert_default().extend(parameters);
    draft.info.operation = Some(request.change.operation.to_owned());
    draft.info.user_metadata.clone_from(&request.user_metadata);
    draft.info.info.insert("operationMetrics".to_owned(), metrics(request, &[]));
    draft.txns = transactions(request, chrono::Utc::now().timestamp_millis());
    // An old table may have no version 0 any more.
    if DeltaTable::open(stores, location).await?.is_none() {
        if !table.properties.contains_key(MAPPING_MODE) {
            warn_of_names(&schema, &table.name);
        }
        Box::pin(iceberg::check_folder(stores, location, &table.properties)).await?;
        lake_proto::point::reached("commit-before-put");
        let created = Box::pin(put_first(stores, location, draft)).await?;
        if created.id() == id.as_str() {
            return Ok(created);
        }
    }
    let message = format!("table '{location}' was created by others while this statement ran: run it again");
    Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message))
}

/// Writes version 0 unless there is one, and opens the table that is there afterwards.
async fn put_first(stores: &Arc<Stores>, location: &Url, mut draft: Draft) -> Result<Snapshot> {
    super::run::label(stores, location, &mut draft)?;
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

fn draft(
    stores: &Stores,
    id: &str,
    table: &NewTable,
    declared: Option<&TableDefinition>,
    adds: Vec<Add>,
) -> Result<Draft> {
    super::run::check_enabled_directly(stores, |key| is_true(&table.properties, key))?;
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
        engine_info: Some(crate::log::entry::ENGINE.to_owned()),
        user_name: lake_engine_base::author::current(),
        ..CommitInfo::default()
    };
    let mut draft =
        Draft { info, protocol: Some(protocol.action()?), metadata: Some(metadata), adds, ..Draft::default() };
    clustering::move_to_domain(&mut draft, &protocol)?;
    let start = Position {
        timestamp_ms: is_true(&table.properties, COMMIT_TIMESTAMPS).then_some(0),
        row_id: protocol.numbers_rows(&table.properties).then_some(-1),
    };
    start.next(&draft, 0, chrono::Utc::now().timestamp_millis())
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
        ErrorCode::DeltaCreate,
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

impl DeltaTable {
    /// Creates the table in an empty commit of its own and opens it. Losing a race against another creation, and
    /// repeating it, is success when that table has the same columns and partitioning.
    ///
    /// # Errors
    /// `invalid-job` for columns a Delta table cannot have; `conflict` (code `delta-create`) when a different table
    /// is there already.
    pub async fn create(stores: &Arc<Stores>, location: &Url, table: &NewTable) -> Result<Snapshot> {
        create(stores, &normal(location), table).await
    }

    /// Creates the table with the files of `request` in its version 0, and opens it. `declared` has its comment, and what else
    /// a statement says of its columns.
    ///
    /// # Errors
    /// `invalid-job` as [`Self::create`]; `conflict` (code `delta-conflict`) when any other table is there, or gets there first.
    pub async fn create_with_rows(
        stores: &Arc<Stores>,
        location: &Url,
        table: &NewTable,
        declared: Option<&TableDefinition>,
        request: &CommitRequest,
    ) -> Result<Snapshot> {
        Box::pin(create_with_rows(stores, &normal(location), table, declared, request)).await
    }
}
