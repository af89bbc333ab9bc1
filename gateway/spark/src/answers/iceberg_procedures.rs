//! Iceberg's procedures, as the statements of Delta Lake that do the same. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, Int32Array, Int64Array};
use lake_engine_connectors::source::iceberg::{IcebergTable, without_empty_snapshots};
use lake_engine_delta::Snapshot;
use lake_engine_iceberg::export::FIRST_SNAPSHOT_ID;
use lake_engine_iceberg::metadata::{self, TableMetadata};
use lake_engine_iceberg::properties::OLDEST_VERSION;
use lake_engine_tables::maintain::{self, VacuumOptions};
use lake_gateway_base::apart::apart;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{
    AlterAction, Alteration, Call, Expr, ExprId, Maintenance, Plan, ProcedureCall, Select, Statement, StatementKind,
    Tree, VersionSpec, parse_data_type, parse_sort_columns, split_name,
};

use crate::client::Client;
use crate::delta::{alter_table, maintenance};
use crate::describe::rows;
use crate::iceberg::provider::{Source, own_table};
use crate::iceberg_reads::stored_name;
use crate::lending::collect;
use crate::names::joined;
use crate::problem::{syntax_error, unsupported};
use crate::rows::Rows;

/// With their parameters in their order.
const PROCEDURES: [(&str, &str); 7] = [
    ("rewrite_data_files", "table strategy sort_order options where"),
    ("rewrite_manifests", "table use_caching spec_id"),
    ("rewrite_position_delete_files", "table options where"),
    ("expire_snapshots", "table older_than retain_last max_concurrent_deletes stream_results"),
    ("rollback_to_snapshot", "table snapshot_id"),
    ("set_current_snapshot", "table snapshot_id"),
    ("rollback_to_timestamp", "table timestamp"),
];
/// Iceberg's default for the age at which snapshots expire.
const MAX_AGE_MS: i64 = 5 * 24 * 60 * 60 * 1_000;

/// Runs `CALL catalog.system.procedure(…)`.
pub(super) async fn call(client: &Client, call: ProcedureCall, tree: &Tree) -> Result<Rows, Fault> {
    let Some((procedure, parameters)) =
        PROCEDURES.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(&call.procedure))
    else {
        let known = PROCEDURES.map(|(name, _)| name).join(", ");
        return Err(unsupported(
            &format!("the procedure {}", call.procedure),
            &format!("there are {known}; VACUUM removes orphan files"),
        ));
    };
    let arguments = Arguments { client, procedure, tree, values: crate::iceberg::arguments::bind(&call, parameters)? };
    let mut name = split_name(&arguments.required("table", "STRING").await?).unwrap_or_default();
    let foreign = client.catalogs().foreign;
    if let Some(catalog) = call.catalog.filter(|catalog| foreign.contains(&catalog.to_lowercase()))
        && !matches!(name.as_slice(), [first, _, ..] if first.eq_ignore_ascii_case(&catalog))
    {
        name.insert(0, catalog);
    }
    client.check_statement(&format!("ALTER TABLE {}", joined(&name, ".")))?;
    let stored = stored_name(client, &name).await?;
    let snapshot = own_table(&client.warehouse, stored.clone(), client.user()).await?;
    let source = Source::Own(client.warehouse.clone(), stored, client.user());
    let table = Table { client, name, iceberg: source.open().await?, snapshot, source };
    match procedure {
        "rewrite_data_files" => Box::pin(table.rewrite(&arguments)).await,
        "expire_snapshots" => Box::pin(table.expire(&arguments)).await,
        // Commits merge manifests, and write no delete files.
        "rewrite_manifests" => rows([("rewritten_manifests_count", int(0)), ("added_manifests_count", int(0))]),
        "rewrite_position_delete_files" => rows([
            ("rewritten_delete_files_count", int(0)),
            ("added_delete_files_count", int(0)),
            ("rewritten_bytes_count", long(0)),
            ("added_bytes_count", long(0)),
        ]),
        _ => Box::pin(table.roll_back(&arguments)).await,
    }
}

/// The expressions of a call, by their parameters.
struct Arguments<'a> {
    client: &'a Client,
    procedure: &'a str,
    tree: &'a Tree,
    values: BTreeMap<String, ExprId>,
}

impl Arguments<'_> {
    /// As a string; a timestamp in milliseconds.
    async fn optional(&self, parameter: &str, data_type: &str) -> Result<Option<String>, Fault> {
        let Some(expression) = self.values.get(parameter) else { return Ok(None) };
        let mut tree = self.tree.clone();
        let cast = Expr::Cast {
            value: *expression,
            data_type: parse_data_type(data_type).map_err(syntax_error)?,
            is_try: false,
        };
        let mut value = tree.new_expr(cast);
        if data_type == "TIMESTAMP" {
            value = tree.new_expr(Expr::Call(Box::new(Call::new("unix_millis", vec![value]))));
        }
        let row = tree.new_plan(Plan::OneRow);
        let query = StatementKind::Query(tree.new_plan(Plan::Select(Box::new(Select::new(row, vec![value])))));
        let description = format!("-- the argument {parameter} of {}", self.procedure);
        let answer =
            collect(Box::pin(self.client.run_statement(Statement::new(query, tree, &description))).await?).await?;
        let column = answer.batches.iter().find(|batch| batch.num_rows() > 0).and_then(|batch| batch.columns().first());
        let value = column
            .filter(|column| column.is_valid(0))
            .map(|column| arrow::util::display::array_value_to_string(column, 0));
        Ok(value.transpose().map_err(lake_engine_base::EngineError::from)?)
    }

    async fn required(&self, parameter: &str, data_type: &str) -> Result<String, Fault> {
        let missing = || unsupported(&format!("{} without its argument {parameter}", self.procedure), "give it one");
        self.optional(parameter, data_type).await?.ok_or_else(missing)
    }

    async fn number(&self, parameter: &str, data_type: &str) -> Result<Option<i64>, Fault> {
        Ok(self.optional(parameter, data_type).await?.and_then(|number| number.parse().ok()))
    }
}

struct Table<'a> {
    client: &'a Client,
    name: Vec<String>,
    snapshot: Snapshot,
    iceberg: IcebergTable,
    source: Source,
}

impl Table<'_> {
    /// `options` say which files are worth it, and change no row.
    async fn rewrite(&self, arguments: &Arguments<'_>) -> Result<Rows, Fault> {
        let condition = arguments.optional("where", "STRING").await?;
        let strategy = arguments.optional("strategy", "STRING").await?.unwrap_or_default().to_lowercase();
        let z_order = match (strategy.as_str(), arguments.optional("sort_order", "STRING").await?) {
            ("" | "binpack", None) => Vec::new(),
            ("" | "sort", Some(order)) => parse_sort_columns(&order).map_err(syntax_error)?,
            _ => {
                return Err(unsupported(
                    &format!("this strategy '{strategy}'"),
                    "write 'binpack', or 'sort' with a sort_order",
                ));
            }
        };
        let clause = condition.as_ref().map(|condition| format!(" WHERE {condition}")).unwrap_or_default();
        self.run(maintenance("OPTIMIZE", self.name.clone(), &clause, Maintenance::Optimize { condition, z_order }))
            .await?;
        let after = self.reopen().await?;
        let new = || {
            after.snapshots.iter().filter(|new| {
                new.sequence_number > self.iceberg.metadata.last_sequence_number && new.operation() == "replace"
            })
        };
        let sum = |key: &str| new().map(|snapshot| snapshot.count(key)).sum::<i64>();
        let count = |key: &str| int(sum(key).try_into().unwrap_or(i32::MAX));
        rows([
            ("rewritten_data_files_count", count("deleted-data-files")),
            ("added_data_files_count", count("added-data-files")),
            ("rewritten_bytes_count", long(sum("removed-files-size"))),
            ("failed_data_files_count", int(0)),
        ])
    }

    async fn expire(&self, arguments: &Arguments<'_>) -> Result<Rows, Fault> {
        let listed = without_empty_snapshots(self.iceberg.metadata.clone());
        let property = |key: &str| self.snapshot.properties().get(key).and_then(|number| number.parse::<i64>().ok());
        let now_ms = || chrono::Utc::now().timestamp_millis();
        let default_ms = now_ms().saturating_sub(property("history.expire.max-snapshot-age-ms").unwrap_or(MAX_AGE_MS));
        let older_than_ms = arguments.number("older_than", "TIMESTAMP").await?.unwrap_or(default_ms);
        let retained = arguments
            .number("retain_last", "INT")
            .await?
            .or(property("history.expire.min-snapshots-to-keep"))
            .unwrap_or(1);
        let retained = usize::try_from(retained).ok().filter(|count| *count > 0);
        let retained = retained.ok_or_else(|| unsupported("this retain_last", "keep at least 1 snapshot"))?;
        let old = listed.snapshots.partition_point(|snapshot| snapshot.timestamp_ms < older_than_ms);
        let expired = old.min(listed.snapshots.len().saturating_sub(retained));
        let mut data_files = 0;
        if let Some(oldest) = listed.snapshots.get(expired).filter(|_| expired > 0) {
            // This takes the right of an owner, which the clean-up needs too.
            let version = oldest.snapshot_id - FIRST_SNAPSHOT_ID;
            let properties = [(OLDEST_VERSION.to_owned(), version.to_string())].into();
            let action = AlterAction::Metadata(Alteration::SetProperties(properties));
            self.run(alter_table(
                self.name.clone(),
                &format!("SET TBLPROPERTIES ('{OLDEST_VERSION}' = '{version}')"),
                action,
            ))
            .await?;
            let (tables, location) = (self.client.warehouse.maintenance().0, self.snapshot.location().to_string());
            let options = VacuumOptions {
                retain_since_ms: Some(oldest.timestamp_ms),
                allow_loss: true,
                ..VacuumOptions::default()
            };
            data_files =
                apart(move || async move { Ok(maintain::vacuum(&tables, &location, options).await) }).await??.files;
        }
        rows([
            ("deleted_data_files_count", long(data_files.try_into().unwrap_or(i64::MAX))),
            ("deleted_position_delete_files_count", long(0)),
            ("deleted_equality_delete_files_count", long(0)),
            ("deleted_manifest_files_count", long(None)),
            ("deleted_manifest_lists_count", long(expired.try_into().unwrap_or(i64::MAX))),
            ("deleted_statistics_files_count", long(0)),
        ])
    }

    /// The table gets the rows of the snapshot in a new one.
    async fn roll_back(&self, arguments: &Arguments<'_>) -> Result<Rows, Fault> {
        let metadata = &self.iceberg.metadata;
        let wanted: Option<&metadata::Snapshot> = if arguments.procedure == "rollback_to_timestamp" {
            let timestamp_ms: i64 = arguments.required("timestamp", "TIMESTAMP").await?.parse().unwrap_or(0);
            metadata.snapshots.iter().rfind(|snapshot| snapshot.timestamp_ms < timestamp_ms)
        } else {
            metadata.snapshot(arguments.required("snapshot_id", "BIGINT").await?.parse().unwrap_or(0))
        };
        let name = joined(&self.name, ".");
        let missing = || {
            Fault::new(
                ErrorClass::NotFound,
                ErrorCode::TableVersion,
                format!("{name} has no such snapshot: its table `snapshots` lists them"),
            )
        };
        let wanted = wanted.ok_or_else(missing)?;
        let version = wanted.snapshot_id - FIRST_SNAPSHOT_ID;
        let newest = self.snapshot.clone();
        let older = apart(move || async move { newest.as_of(version).await }).await?;
        let properties = |table: &Snapshot| {
            let mut properties = table.properties().clone();
            properties.remove(OLDEST_VERSION);
            properties
        };
        if wanted.schema_id != Some(metadata.current_schema_id) || properties(&older) != properties(&self.snapshot) {
            let remedy = format!("RESTORE TABLE {name} TO VERSION AS OF {version} also takes those back");
            return Err(unsupported("a rollback past a change of columns, partitions or properties", &remedy));
        }
        let restore = Maintenance::Restore(VersionSpec::Version(version.to_string()));
        self.run(maintenance("RESTORE TABLE", self.name.clone(), &format!(" TO VERSION AS OF {version}"), restore))
            .await?;
        let current = |metadata: TableMetadata| long(without_empty_snapshots(metadata).current_snapshot_id);
        rows([
            ("previous_snapshot_id", current(metadata.clone())),
            ("current_snapshot_id", current(self.reopen().await?)),
        ])
    }

    async fn run(&self, statement: Statement) -> Result<Rows, Fault> {
        collect(Box::pin(self.client.run_statement(statement)).await?).await
    }

    async fn reopen(&self) -> Result<TableMetadata, Fault> {
        Ok(self.source.open().await?.metadata)
    }
}

fn int(value: i32) -> ArrayRef {
    Arc::new(Int32Array::from(vec![value]))
}

fn long(value: impl Into<Option<i64>>) -> ArrayRef {
    Arc::new(Int64Array::from(vec![value.into()]))
}
