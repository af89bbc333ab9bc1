//! Runs CLONE, CONVERT TO DELTA, GENERATE, and the changes of a protocol. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::operations::adopt::{CloneDepth, CloneMetrics, TableClone, convert};
use lake_engine_delta::operations::manifest::write_manifests;
use lake_engine_delta::schema::constraints::CONSTRAINT;
use lake_engine_delta::schema::protocol::{COMMIT_TIMESTAMPS, ProtocolChange, TRACKS_ROWS};
use lake_engine_delta::{Shape, Snapshot, Wanted, as_it_was};
use lake_engine_session::planning;
use lake_engine_tables::catalog::{CreateMode, Edit, Outside, check_spark_folder, name_taken};
use lake_engine_tables::maintain::{commit_operation, next_transaction};
use lake_engine_tables::properties;
use lake_job::TableName;

use super::metrics;
use crate::Answer;
use crate::commands::ddl::locations::{name_table, place_table};
use crate::commands::ddl::table_not_found;
use crate::commands::dml::check_not_temporary;
use crate::commands::{done, stream, writes};
use crate::planner::target;
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::statement::delta::{Action, CloneSpec, DeltaCommand};
use crate::statement::query::Query;

/// Runs a statement that [`Session::permit`] has let through.
pub(crate) async fn run_delta_command(session: &Session, command: &DeltaCommand) -> Result<Answer> {
    let is_in_transaction = session.transaction().is_some();
    if is_in_transaction {
        return Err(refused(
            "CLONE, CONVERT, GENERATE and changes of a protocol are no part of a transaction: COMMIT first",
        ));
    }
    let (name, sight) = (&command.table, session.sight().await?);
    check_not_temporary(session, name)?;
    let (word, rows) = match &command.action {
        Action::Clone(spec) => {
            let placement = Box::pin(place_table(session, name, spec.location.as_deref(), spec.mode)).await?;
            let cloned = Box::pin(clone_table(session, &placement.sight, name, spec)).await?;
            Box::pin(name_table(session, name, placement)).await?;
            ("CREATE TABLE", cloned.as_ref().map(metrics::cloned).transpose()?)
        }
        Action::Convert(partitions) => {
            ("CONVERT", Some(Box::pin(convert_folder(session, &sight, name, partitions.as_ref())).await?))
        }
        Action::Generate => {
            Box::pin(write_manifests(&target::open(&session.warehouse, &sight, name).await?)).await?;
            ("GENERATE", None)
        }
        Action::Protocol(change) => {
            Box::pin(change_protocol(&target::open(&session.warehouse, &sight, name).await?, change)).await?;
            ("ALTER TABLE", None)
        }
    };
    session.warehouse.forget_names().await;
    rows.filter(|_| session.answers_as_delta()).map_or_else(|| Ok(done(word)), stream)
}

/// `None` when the target is there, and stays as it is.
async fn clone_table(
    session: &Session,
    sight: &Sight,
    name: &TableName,
    spec: &CloneSpec,
) -> Result<Option<CloneMetrics>> {
    writes::check_name(name)?;
    let tables = &session.warehouse.tables;
    let clone = TableClone { source: Box::pin(clone_source(session, sight, spec)).await?, depth: spec.depth };
    let is_outside = |name: &TableName| Outside::location(name).is_some() || sight.objects.location(name).is_some();
    let is_crossing = is_outside(name) != is_outside(&spec.source);
    if is_crossing && spec.depth == CloneDepth::Shallow && !session.warehouse.policy().has_process_rights {
        return Err(refused(
            "tables inside and outside of a shared warehouse have no files in common: make a DEEP CLONE",
        ));
    }
    match (sight.open(tables, name).await?, spec.mode) {
        (Some(_), CreateMode::IfNotExists) => return Ok(None),
        (Some(target), CreateMode::OrReplace) => {
            return Box::pin(clone.replace(&target, next_transaction(&target).await?)).await.map(Some);
        }
        (Some(_), _) => return Err(name_taken("table", name)),
        (None, _) if sight.objects.views.contains_key(name) => return Err(name_taken("view", name)),
        (None, _) if spec.needs_target => return Err(table_not_found(&session.warehouse, name).await),
        (None, _) => Box::pin(check_spark_folder(&session.warehouse.stores, tables, &sight.objects, name)).await?,
    }
    let path = tables.path_apart(&sight.objects, name, false);
    let location = path.as_ref().map_or_else(|| tables.location_by(&sight.objects, name), |path| tables.at(path));
    let location = location.ok_or_else(|| EngineError::internal("a new table has no place"))?;
    session.warehouse.check_persistent(name, &location)?;
    let cloned = Box::pin(clone.create(&location)).await?;
    if let Some(path) = path {
        Box::pin(session.edit(Edit::PlaceTable { name: name.clone(), path })).await?;
    }
    Ok(Some(cloned))
}

/// The version that is cloned, with the properties of the clone.
async fn clone_source(session: &Session, sight: &Sight, spec: &CloneSpec) -> Result<Snapshot> {
    check_not_temporary(session, &spec.source)?;
    session.warehouse.check_reader(&spec.source, &session.user()).await?;
    let mut source = target::open(&session.warehouse, sight, &spec.source).await?;
    if let Some(as_of) = spec.as_of {
        let zone = session.context.copied_config().options().execution.time_zone.clone();
        source = Box::pin(as_it_was(&source, Wanted::of(as_of, zone.as_deref())?)).await?;
        Box::pin(session.warehouse.tables.check_files(&spec.source, &source)).await?;
    }
    if spec.properties.is_empty() {
        return Ok(source);
    }
    let properties = properties::normalize(&spec.properties)?;
    for key in properties.keys() {
        let needs_its_own_commit = [TRACKS_ROWS, COMMIT_TIMESTAMPS].contains(&key.as_str());
        if needs_its_own_commit || key.starts_with(CONSTRAINT) || key.starts_with("delta.columnMapping.") {
            return Err(refused(&format!("a clone takes no property '{key}': set it afterwards, with ALTER TABLE")));
        }
    }
    let (schema, partition_by) = (source.schema().clone(), source.partition_columns().to_vec());
    source.reshaped(&Shape { schema, partition_by, properties: properties.into_iter().collect() })
}

/// Gives the name of the table. One that is there stays as it is.
async fn convert_folder(
    session: &Session,
    sight: &Sight,
    name: &TableName,
    partitions: Option<&Query>,
) -> Result<RecordBatch> {
    let tables = &session.warehouse.tables;
    if session.warehouse.has_metastore() && sight.objects.views.contains_key(name) {
        let message = format!(
            "the metastore would still take {name} for plain files: write CREATE TABLE … USING delta AS SELECT"
        );
        return Err(crate::statement::bound::refused(&message));
    }
    let Some(location) = tables.location_by(&sight.objects, name) else {
        return Err(table_not_found(&session.warehouse, name).await);
    };
    if sight.open(tables, name).await?.is_none() {
        let partitions = match partitions {
            Some(query) => Box::pin(session.planned(query))
                .await
                .and_then(|planned| planning::columns(&planned.context, &planned.plan))?,
            None => Arc::new(Schema::empty()),
        };
        let zone = Zone::of(session.context.copied_config().options())?;
        Box::pin(convert(&session.warehouse.stores, &location, &partitions, &zone)).await?;
    }
    let path = location.to_file_path().map_or_else(|()| location.to_string(), |path| path.display().to_string());
    metrics::strings("identifier", vec![format!("delta.`{path}`")])
}

async fn change_protocol(table: &Snapshot, change: &ProtocolChange) -> Result<()> {
    let Some(changed) = table.with_protocol(change)? else { return Ok(()) };
    let (operation, parameter) = match change {
        ProtocolChange::Upgrade { .. } => ("UPGRADE PROTOCOL", ("newProtocol", changed.next_protocol().to_json())),
        ProtocolChange::Drop(feature) => ("DROP FEATURE", ("featureName", feature.clone())),
    };
    Box::pin(commit_operation(&changed, operation, vec![parameter], &[])).await
}
