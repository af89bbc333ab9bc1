//! What `spark.catalog` asks for. Edge: asks the warehouse.

use std::sync::Arc;

use arrow::array::{ArrayRef, ListBuilder, StringBuilder};
use bytes::Bytes;
use lake_engine_warehouse::EntryKind;
use lake_engine_warehouse::spark::{ListedTable, column_type, comment, no_schema, schema_location, table_type};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_spark_proto::catalog::CatType;
use lake_spark_proto::data_type::Kind;
use lake_spark_proto::{CreateTable, DataType};
use lake_syntax::{
    CacheCommand, CreateSchema, DropRelations, DropSchema, Maintenance, Name, RelationKind, Show, Statement,
    StatementKind, Tree, quote_name, quote_parts,
};

use super::answers::{run, run_in_engine};
use super::client::Client;
use super::delta::maintenance;
use super::describe::{self, CATALOG, description, entry, flags, list, rows, schemas, show_call, texts};
use super::messages::decode;
use super::names::{DEFAULT, GLOBAL, fits, root_schema, unquoted};
use super::problem::unsupported;
use super::rows::Rows;
use super::tables::dotted;
use super::types::{column_definition, create_statement};
use crate::tables::name_parts;

/// What one question gives.
///
/// # Errors
/// `not-found` for a schema or table that is not there; `invalid-job` (code `spark-unsupported`) for what is not supported;
/// those of the store.
pub(super) async fn answer(client: &Client, asked: CatType) -> Result<Rows, Fault> {
    match asked {
        CatType::CurrentDatabase(_) => one_text(client.schema()),
        CatType::SetCurrentDatabase(chosen) => {
            client.set_schema(&known(client, &chosen.db_name).await?)?;
            Ok(Rows::none())
        }
        CatType::ListDatabases(asked) => {
            let mut names = schemas(client).await?;
            names.retain(|name| fits(name, asked.pattern.as_deref()));
            databases(client, &names).await
        }
        CatType::GetDatabase(asked) => {
            let schema = known(client, &asked.db_name).await?;
            databases(client, &[if root_schema(&schema).is_empty() { DEFAULT.to_owned() } else { schema }]).await
        }
        CatType::DatabaseExists(asked) => one_flag(was_found(known(client, &asked.db_name).await)?),
        CatType::ListTables(asked) => tables(client, &list(client, asked.db_name, asked.pattern).await?).await,
        CatType::GetTable(asked) => {
            let parts = named(&asked.table_name, asked.db_name.as_deref());
            let entry = description(client, &parts).await?.entry;
            let name = entry.as_ref().map(|entry| &entry.name.table).or(parts.last()).cloned().unwrap_or_default();
            tables(client, &[ListedTable { name, entry, is_global: false }]).await
        }
        CatType::TableExists(asked) => {
            let parts = named(&asked.table_name, asked.db_name.as_deref());
            let is_view = matches!(parts.as_slice(), [view] if client.views().contains(&view.to_lowercase()));
            match Box::pin(crate::iceberg_reads::IcebergRead::exists(client, &parts)).await? {
                Some(exists) => one_flag(exists),
                None => one_flag(is_view || entry(client, &parts).await?.is_some()),
            }
        }
        CatType::ListColumns(asked) => of_columns(client, &named(&asked.table_name, asked.db_name.as_deref())).await,
        CatType::CurrentCatalog(_) => one_text(CATALOG.to_owned()),
        CatType::SetCurrentCatalog(chosen)
            if chosen.catalog_name == CATALOG || client.catalogs().is_warehouse(&chosen.catalog_name) =>
        {
            Ok(Rows::none())
        }
        CatType::SetCurrentCatalog(_) => Err(unsupported("another catalog", "there is only spark_catalog")),
        CatType::ListCatalogs(asked) => {
            let names = || [CATALOG.to_owned()].into_iter().filter(|name| fits(name, asked.pattern.as_deref()));
            rows([("name", texts(names().map(Some))), ("description", texts(names().map(|_| None)))])
        }
        CatType::ListViews(asked) => {
            let mut found = list(client, asked.db_name, asked.pattern).await?;
            found.retain(|table| table.entry.as_ref().is_none_or(|entry| entry.kind == EntryKind::View));
            tables(client, &found).await
        }
        CatType::ListFunctions(asked) => {
            let mut names = client.functions(asked.db_name).await?;
            names.retain(|name| fits(split_function(name).1, asked.pattern.as_deref()));
            functions(&names.into_iter().collect::<Vec<_>>())
        }
        CatType::GetFunction(asked) => {
            let Some(name) = find_function(client, &asked.function_name, asked.db_name.as_deref()).await? else {
                let message =
                    format!("there is no function {}: spark.catalog.listFunctions() has all", asked.function_name);
                return Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlPlan, message));
            };
            functions(&[name])
        }
        CatType::FunctionExists(asked) => {
            one_flag(find_function(client, &asked.function_name, asked.db_name.as_deref()).await?.is_some())
        }
        CatType::CreateTable(made) => {
            Box::pin(run_in_engine(client, created(&made)?, Vec::new())).await?;
            // The client has a data frame of it. Python throws these rows away, and a table at a path may have many.
            let limit = if client.is_python() { " LIMIT 0" } else { "" };
            run(client, &format!("SELECT * FROM {}{limit}", dotted(&made.table_name))).await
        }
        CatType::GetTableProperties(asked) => {
            let table = named(&asked.table_name, None);
            show_call(
                client,
                Show::Properties(table, None),
                &format!("SHOW TBLPROPERTIES {}", dotted(&asked.table_name)),
            )
            .await
        }
        CatType::GetCreateTableString(asked) => {
            let table = named(&asked.table_name, None);
            show_call(client, Show::CreateTable(table), &format!("SHOW CREATE TABLE {}", dotted(&asked.table_name)))
                .await
        }
        CatType::ListPartitions(asked) => {
            Box::pin(super::partitions::list(client, &named(&asked.table_name, None), &[])).await
        }
        CatType::DropTempView(dropped) => drop_temporary(client, vec![unquoted(&dropped.view_name)]).await,
        CatType::DropGlobalTempView(dropped) => {
            drop_temporary(client, vec![GLOBAL.to_owned(), unquoted(&dropped.view_name)]).await
        }
        CatType::CacheTable(asked) => {
            let table = named(&asked.table_name, None);
            change_cache(client, CacheCommand::Cache { table, is_lazy: true, query: None }).await
        }
        CatType::UncacheTable(asked) => {
            change_cache(client, CacheCommand::Uncache { table: named(&asked.table_name, None), if_exists: false })
                .await
        }
        CatType::IsCached(asked) => one_flag(client.is_cached(&named(&asked.table_name, None)).await?),
        CatType::ClearCache(_) => change_cache(client, CacheCommand::Clear).await,
        CatType::RefreshTable(asked) => {
            let refresh = maintenance("REFRESH TABLE", name_parts(&refreshed(&asked)?), "", Maintenance::Refresh);
            let outcome = Box::pin(run_in_engine(client, refresh, Vec::new())).await;
            outcome.or_else(|fault| client.tolerate(fault).map(|()| Rows::none()))
        }
        CatType::RefreshByPath(asked) => {
            Box::pin(client.refresh_path(&refreshed(&asked)?)).await.map(|()| Rows::none())
        }
        CatType::RecoverPartitions(asked) if client.warehouse.has_metastore() => {
            let repair = Maintenance::RepairPartitions(lake_syntax::PartitionRepair::Add);
            Box::pin(run_in_engine(
                client,
                maintenance("MSCK REPAIR TABLE", name_parts(&refreshed(&asked)?), "", repair),
                Vec::new(),
            ))
            .await
        }
        CatType::RecoverPartitions(_) | CatType::AnalyzeTable(_) => Ok(Rows::none()),
        other => Box::pin(run_in_engine(client, statement(other).ok_or_else(not_here)?, Vec::new())).await,
    }
}

/// The statement that a call stands for.
pub(super) fn statement(call: CatType) -> Option<Statement> {
    let (description, kind) = match call {
        CatType::CreateDatabase(made) => {
            let description = format!("CREATE SCHEMA {}", quote_name(&made.db_name));
            let schema = CreateSchema {
                name: vec![made.db_name],
                if_not_exists: made.if_not_exists,
                properties: made.properties.into_iter().collect(),
                ..CreateSchema::default()
            };
            (description, StatementKind::CreateSchema(schema))
        }
        CatType::DropDatabase(dropped) => (
            format!("DROP SCHEMA {}{}", quote_name(&dropped.db_name), if dropped.cascade { " CASCADE" } else { "" }),
            StatementKind::DropSchema(DropSchema {
                name: vec![dropped.db_name],
                if_exists: dropped.if_exists,
                is_cascade: dropped.cascade,
            }),
        ),
        CatType::DropTable(dropped) => {
            return Some(drop_statement(RelationKind::Table, name_parts(&dropped.table_name), dropped.if_exists));
        }
        CatType::DropView(dropped) => {
            return Some(drop_statement(RelationKind::View, name_parts(&dropped.view_name), dropped.if_exists));
        }
        CatType::TruncateTable(table) => (
            format!("TRUNCATE TABLE {}", dotted(&table.table_name)),
            StatementKind::Truncate(name_parts(&table.table_name)),
        ),
        _ => return None,
    };
    Some(Statement::new(kind, Tree::default(), &description))
}

fn drop_statement(kind: RelationKind, name: Name, if_exists: bool) -> Statement {
    let description = format!("DROP {} {}", kind.keyword(), quote_parts(&name));
    let drop = DropRelations { kind, names: vec![name], if_exists, behavior: None, is_purge: false };
    Statement::new(StatementKind::Drop(drop), Tree::default(), &description)
}

/// Says whether there was such a view.
async fn drop_temporary(client: &Client, name: Name) -> Result<Rows, Fault> {
    let is_there = match name.as_slice() {
        [view] => client.views().contains(&view.to_lowercase()),
        global => client.has_view(&global.join(".")),
    };
    if is_there {
        Box::pin(run_in_engine(client, drop_statement(RelationKind::View, name, false), Vec::new())).await?;
    }
    one_flag(is_there)
}

pub(super) fn not_here() -> Fault {
    unsupported("this call of spark.catalog", "SHOW TABLES, DESCRIBE and other statements of spark.sql(…) work")
}

/// A schema by its name, which may stand behind that of the catalogue.
pub(super) async fn known(client: &Client, called: &str) -> Result<String, Fault> {
    let schema = name_parts(called).pop().unwrap_or_default().to_lowercase();
    let is_known = root_schema(&schema).is_empty() || schemas(client).await?.contains(&schema);
    if is_known && !schema.is_empty() { Ok(schema) } else { Err(no_schema(called).into()) }
}

/// Whether a schema was found. Any other failure says nothing about it.
fn was_found(found: Result<String, Fault>) -> Result<bool, Fault> {
    match found {
        Ok(_) => Ok(true),
        Err(fault) if fault.kind() == ErrorCode::Schema => Ok(false),
        Err(fault) => Err(fault),
    }
}

async fn change_cache(client: &Client, command: CacheCommand) -> Result<Rows, Fault> {
    Box::pin(client.run_cache_command(command)).await.map(|()| Rows::none())
}

/// The table or path to refresh. Both messages have only this string, as their first field.
fn refreshed(message: &Bytes) -> Result<String, Fault> {
    decode(message)
}

/// The name that `SHOW FUNCTIONS` has for a function. Only a stored one is in a schema.
async fn find_function(client: &Client, called: &str, schema: Option<&str>) -> Result<Option<String>, Fault> {
    let mut qualifier = named(called, schema);
    let name = qualifier.pop().unwrap_or_default().to_lowercase();
    let names = client.functions(qualifier.last().cloned()).await?;
    if qualifier.is_empty() && names.contains(&name) {
        return Ok(Some(name));
    }
    Ok(names.into_iter().find(|listed| matches!(split_function(listed), (Some(_), own) if own == name)))
}

/// The schema, which only a stored function has, and the name within it.
fn split_function(listed: &str) -> (Option<&str>, &str) {
    let stored = listed.strip_prefix("spark_catalog.").and_then(|rest| rest.split_once('.'));
    stored.map_or((None, listed), |(schema, name)| (Some(schema), name))
}

/// The statement that makes a table.
fn created(made: &CreateTable) -> Result<Statement, Fault> {
    let kind = made.schema.clone().unwrap_or_default();
    let kind: DataType = decode(&kind)?;
    let mut columns = Vec::new();
    if let Some(Kind::Struct(row)) = kind.kind {
        for field in row.fields {
            columns.push(column_definition(field.name, &field.data_type.unwrap_or_default())?);
        }
    }
    Ok(create_statement(lake_syntax::CreateTable {
        name: name_parts(&made.table_name),
        columns,
        format: made.source.as_deref().filter(|source| !source.is_empty()).map(str::to_lowercase),
        location: made.path.clone(),
        comment: made.description.clone(),
        options: made.options.clone().into_iter().collect(),
        ..lake_syntax::CreateTable::default()
    }))
}

fn functions(names: &[String]) -> Result<Rows, Fault> {
    let (schemas, names): (Vec<Option<&str>>, Vec<&str>) = names.iter().map(|name| split_function(name)).unzip();
    let mut namespaces = ListBuilder::new(StringBuilder::new());
    for schema in &schemas {
        namespaces.append_option(schema.map(|schema| [Some(schema)]));
    }
    let namespaces: ArrayRef = Arc::new(namespaces.finish());
    rows([
        ("name", texts(names.iter().map(|name| Some((*name).to_owned())))),
        ("catalog", texts(schemas.iter().map(|schema| schema.map(|_| CATALOG.to_owned())))),
        ("namespace", namespaces),
        ("description", texts(names.iter().map(|_| None))),
        ("className", texts(names.iter().map(|_| Some(String::new())))),
        ("isTemporary", flags(schemas.iter().map(Option::is_none))),
    ])
}

/// The parts of a table's name, where its schema may be an argument of its own.
fn named(table: &str, schema: Option<&str>) -> Vec<String> {
    let table = name_parts(table);
    match schema {
        Some(schema) if table.len() == 1 => std::iter::once(schema.to_owned()).chain(table).collect(),
        _ => table,
    }
}

fn one_text(value: String) -> Result<Rows, Fault> {
    rows([("value", texts([Some(value)].into_iter()))])
}

fn one_flag(value: bool) -> Result<Rows, Fault> {
    rows([("value", flags([value].into_iter()))])
}

async fn databases(client: &Client, names: &[String]) -> Result<Rows, Fault> {
    let catalog = describe::catalog(client).await?;
    let comment = |name: &String| {
        catalog
            .schemas
            .get(name)
            .cloned()
            .flatten()
            .or_else(|| (name == DEFAULT).then(|| "default database".to_owned()))
    };
    rows([
        ("name", texts(names.iter().cloned().map(Some))),
        ("catalog", texts(names.iter().map(|_| Some(CATALOG.to_owned())))),
        ("description", texts(names.iter().map(comment))),
        ("locationUri", texts(names.iter().map(|name| Some(schema_location(&client.warehouse, &catalog, name))))),
    ])
}

async fn tables(client: &Client, found: &[ListedTable]) -> Result<Rows, Fault> {
    let catalog = describe::catalog(client).await?;
    let mut namespaces = ListBuilder::new(StringBuilder::new());
    for table in found {
        if table.entry.is_some() {
            namespaces.values().append_value(table.namespace());
        }
        namespaces.append(true);
    }
    let namespaces: ArrayRef = Arc::new(namespaces.finish());
    let kind = |table: &ListedTable| table.entry.as_ref().map_or("TEMPORARY", |entry| table_type(entry, &catalog));
    let comment = |table: &ListedTable| table.entry.as_ref().and_then(|entry| entry.comment.clone());
    rows([
        ("name", texts(found.iter().map(|table| Some(table.name.clone())))),
        ("catalog", texts(found.iter().map(|table| table.entry.as_ref().map(|_| CATALOG.to_owned())))),
        ("namespace", namespaces),
        ("description", texts(found.iter().map(comment))),
        ("tableType", texts(found.iter().map(|table| Some(kind(table).to_owned())))),
        ("isTemporary", flags(found.iter().map(|table| table.entry.is_none()))),
    ])
}

async fn of_columns(client: &Client, parts: &[String]) -> Result<Rows, Fault> {
    let table = description(client, parts).await?;
    let (partitions, buckets) = (table.partition_columns(), table.bucket_columns());
    let clustering = table.snapshot.as_ref().map(|snapshot| snapshot.cluster_columns()).unwrap_or_default();
    let fields = table.columns.fields();
    rows([
        ("name", texts(fields.iter().map(|field| Some(field.name().clone())))),
        ("description", texts(fields.iter().map(|field| comment(field)))),
        ("dataType", texts(fields.iter().map(|field| Some(column_type(field, None))))),
        ("nullable", flags(fields.iter().map(|field| field.is_nullable()))),
        ("isPartition", flags(fields.iter().map(|field| partitions.contains(field.name())))),
        ("isBucket", flags(fields.iter().map(|field| buckets.contains(field.name())))),
        ("isCluster", flags(fields.iter().map(|field| clustering.contains(&field.name().as_str())))),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_is_missing_only_where_that_was_found_out() {
        assert!(was_found(Ok("gold".to_owned())).unwrap());
        assert!(!was_found(Err(no_schema("gold").into())).unwrap());
        let fault = Fault::new(ErrorClass::Unavailable, "store", "the store does not answer");
        assert_eq!(was_found(Err(fault)).unwrap_err().code, "store");
    }
}
