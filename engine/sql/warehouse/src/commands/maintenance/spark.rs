//! OPTIMIZE, VACUUM and RESTORE for clients of Spark, with the settings and the answers of Delta Lake. Edge.
//!
//! A private warehouse also has Delta Lake's refusals, and its commits, so that versions have the same numbers.

use std::time::Duration;

use arrow::array::RecordBatch;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_iceberg::properties::has_metadata;
use lake_engine_tables::catalog::Right;
use lake_engine_tables::maintain::{self, OptimizeOptions, VacuumOptions, commit_operation};
use lake_engine_tables::schema_merge::find;
use lake_job::{AsOf, TableName};
use lake_proto::quantity::period;

use super::metrics;
use crate::commands::dml::check_not_temporary;
use crate::commands::show::output;
use crate::planner::target;
use crate::session::Session;
use crate::warehouse::Warehouse;
use crate::{Upkeep, Work};

const RETENTION_CHECK: &str = "spark.databricks.delta.retentionDurationCheck.enabled";
const VACUUM_LOGGING: &str = "spark.databricks.delta.vacuum.logging.enabled";
const MAX_FILE_SIZE: &str = "spark.databricks.delta.optimize.maxFileSize";

/// Does it for a user who owns the table.
pub(crate) async fn maintain_as_delta(session: &Session, upkeep: &Upkeep) -> Result<RecordBatch> {
    let (name, sight) = (&upkeep.table, session.sight().await?);
    check_not_temporary(session, name)?;
    let table = target::open(&session.warehouse, &sight, name).await?;
    session.warehouse.tables.check_right(&sight.objects.grants, &session.user(), Right::Own, name)?;
    let _held = session.warehouse.beside.hold(table.location()).await;
    let answer = match &upkeep.work {
        Work::Optimize { condition, cluster_by } => {
            Box::pin(optimize_table(session, &table, condition.clone(), cluster_by)).await
        }
        Work::Vacuum { retain } => {
            let options = VacuumOptions { dry_run: upkeep.is_dry_run, ..vacuum_options(session, &table, *retain)? };
            Box::pin(vacuum_table(session, name, &table, options)).await
        }
        Work::Restore { then, .. } => Box::pin(restore_table(&session.warehouse, &table, *then)).await,
        Work::Undo { .. } | Work::Pin { .. } | Work::Unpin { .. } | Work::Bisect { .. } => {
            Err(EngineError::internal("no statement asks for this work"))
        }
    };
    session.warehouse.forget_names().await;
    answer
}

async fn optimize_table(
    session: &Session,
    table: &Snapshot,
    condition: Option<String>,
    z_order: &[String],
) -> Result<RecordBatch> {
    let is_partition =
        |name: &&String| table.partition_columns().iter().any(|column| column.eq_ignore_ascii_case(name));
    if let Some(name) = z_order.iter().find(is_partition) {
        // Programs recognise this error by Delta Lake's wording.
        let message =
            format!("{name} is a partition column. Z-Ordering can only be performed on data columns: leave it out");
        return Err(EngineError::invalid("cluster-by", message));
    }
    // A table with CLUSTER BY is clustered incrementally, in Delta Lake too.
    let follows_delta = session.warehouse.policy().follows_spark
        && table.cluster_columns().is_empty()
        && !has_metadata(table.properties());
    let target_bytes =
        session.spark_setting(MAX_FILE_SIZE).and_then(|bytes| bytes.parse::<u64>().ok()).filter(|bytes| *bytes > 0);
    let options = OptimizeOptions {
        condition,
        cluster_by: if z_order.is_empty() {
            // Spark also clusters by fields of structs, which the curve does not take.
            let is_column = |name: &&str| find(table.schema().fields(), name).is_some();
            table.cluster_columns().into_iter().filter(is_column).map(str::to_owned).collect()
        } else {
            z_order.to_vec()
        },
        follows_delta,
        target_bytes,
        ..OptimizeOptions::default()
    };
    let (tables, started_ms) = (maintained_tables(&session.warehouse), chrono::Utc::now().timestamp_millis());
    let done = Box::pin(super::optimize_table(&session.placer(), &tables, table.location().as_str(), options)).await?;
    let strategy = if follows_delta { "all" } else { "incremental" };
    metrics::optimized(
        &done,
        strategy,
        table.schema().fields().len(),
        started_ms..chrono::Utc::now().timestamp_millis(),
    )
}

fn vacuum_options(session: &Session, table: &Snapshot, retain: Option<Duration>) -> Result<VacuumOptions> {
    let is_unchecked = is_switched_off(session, RETENTION_CHECK);
    if !session.warehouse.policy().follows_spark {
        return Ok(VacuumOptions { retain, allow_loss: is_unchecked, ..VacuumOptions::default() });
    }
    let kept = table.keeps_removed_files();
    if let (Some(retain), Some(kept)) = (retain, kept)
        && retain < kept
        && !is_unchecked
    {
        let message = format!(
            "table '{}' has a retention period of {}, and a shorter one can break its readers and writers: set \
             {RETENTION_CHECK} = false if none is running",
            table.location(),
            period(kept)
        );
        return Err(EngineError::invalid("retention", message));
    }
    Ok(VacuumOptions {
        retain: retain.or(kept),
        allow_loss: true,
        removes_strays: is_unchecked,
        ..VacuumOptions::default()
    })
}

async fn vacuum_table(
    session: &Session,
    name: &TableName,
    table: &Snapshot,
    options: VacuumOptions,
) -> Result<RecordBatch> {
    let (tables, location) = (maintained_tables(&session.warehouse), table.location().as_str());
    let is_logged =
        session.warehouse.policy().follows_spark && !options.dry_run && !is_switched_off(session, VACUUM_LOGGING);
    if is_logged {
        let trial = Box::pin(maintain::vacuum(&tables, location, VacuumOptions { dry_run: true, ..options })).await?;
        let millis = |time: Option<Duration>| time.unwrap_or_default().as_millis().to_string();
        let parameters = vec![
            ("retentionCheckEnabled", (!is_switched_off(session, RETENTION_CHECK)).to_string()),
            ("defaultRetentionMillis", millis(table.keeps_removed_files())),
            ("specifiedRetentionMillis", millis(options.retain)),
        ];
        let numbers = [("numFilesToDelete", trial.files), ("sizeOfDataToDelete", trial.bytes)];
        Box::pin(commit_operation(table, "VACUUM START", parameters, &numbers)).await?;
    }
    let done = Box::pin(maintain::vacuum(&tables, location, options)).await?;
    if is_logged {
        let newest = target::open(&session.warehouse, &session.sight().await?, name).await?;
        let parameters = vec![("status", "COMPLETED".to_owned())];
        Box::pin(commit_operation(&newest, "VACUUM END", parameters, &[("numDeletedFiles", done.files)])).await?;
    }
    match (options.dry_run, session.warehouse.policy().follows_spark) {
        (true, true) => metrics::strings("path", done.paths.iter().map(|path| format!("{location}/{path}")).collect()),
        (true, false) => output::trial(&done.to_string()),
        (false, _) => metrics::strings("path", vec![done.location]),
    }
}

async fn restore_table(warehouse: &Warehouse, table: &Snapshot, then: AsOf) -> Result<RecordBatch> {
    let done =
        Box::pin(maintain::restore(&maintained_tables(warehouse), table.location().as_str(), then, false)).await?;
    if done.version.is_none() && warehouse.policy().follows_spark {
        let parameters = vec![("version", done.restored_version.to_string())];
        Box::pin(commit_operation(table, "RESTORE", parameters, &done.metrics)).await?;
    }
    metrics::in_snake_case(&done.metrics)
}

fn maintained_tables(warehouse: &Warehouse) -> maintain::Warehouse {
    maintain::Warehouse::over(warehouse.tables.clone())
}

fn is_switched_off(session: &Session, setting: &str) -> bool {
    session.spark_setting(setting).is_some_and(|value| value.trim().eq_ignore_ascii_case("false"))
}
