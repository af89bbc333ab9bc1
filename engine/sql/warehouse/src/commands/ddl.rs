//! CREATE, ALTER and DROP. This file has what they share: edits of the catalogue, and checks of names. Edge.

pub(crate) mod alter_table;
pub(crate) mod create_table;
pub(crate) mod dependents;
pub(crate) mod drop;
pub(crate) mod like;
pub(crate) mod locations;
pub(crate) mod materialized;
pub(crate) mod postgres_types;
pub(crate) mod relations;
pub(crate) mod temporary;
pub(crate) mod views;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_tables::catalog::{Edit, Grant, Outside, Scope, User, is_audit_table, name_taken};
use lake_job::TableName;
use lake_syntax::PartitionRepair;

use super::{access, writes};
use crate::Answer;
use crate::commands::access::{check_columns, check_rule};
use crate::commands::ddl::alter_table::comment_in_log;
use crate::commands::{done, is_elsewhere, no_schema};
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::statement::diagnostics;
use crate::warehouse::Warehouse;
use lake_engine_tables::catalog::FileStorage;

/// Gives a table or a view another name. No file moves.
pub(crate) async fn rename_table(
    session: &Session,
    from: &TableName,
    to: &TableName,
    if_exists: bool,
) -> Result<Answer> {
    if session.is_writable_temporary(from) {
        return Box::pin(temporary::rename_temporary_table(session, from, to)).await;
    }
    let objects = session.sight().await?.objects;
    let is_view = objects.views.contains_key(from) && FileStorage::find(&objects, from).is_none();
    if is_view && !is_audit_table(to) {
        views::check_view_name(to)?;
    } else {
        writes::check_name(to)?;
    }
    session.move_temporary_aside(to);
    if Outside::location(to).is_some() {
        return Err(is_elsewhere(to));
    }
    let (sight, tables) = (session.sight().await?, &session.warehouse.tables);
    if sight.open(tables, to).await?.is_some() {
        return Err(name_taken("table", to));
    }
    let (from, to) = (from.clone(), to.clone());
    let edit = if sight.open(tables, &from).await?.is_some() {
        // A table may hide a view of its name.
        writes::check_name(&to)?;
        let path = tables.stored_place(&sight.objects, &from).ok_or_else(|| is_elsewhere(&from))?;
        Edit::RenameTable { from, to, path }
    } else if sight.objects.views.contains_key(&from) {
        Edit::RenameView { from, to }
    } else if if_exists {
        return Ok(done("ALTER TABLE"));
    } else {
        return Err(table_not_found(&session.warehouse, &from).await);
    };
    edit_catalog(session, &edit, "ALTER TABLE").await
}

/// REFRESH TABLE, and MSCK REPAIR TABLE
pub(crate) async fn refresh_table(
    session: &Session,
    name: &TableName,
    repair: Option<PartitionRepair>,
) -> Result<Answer> {
    let tables = &session.warehouse.tables;
    session.warehouse.forget_names().await;
    session.warehouse.forget_metastore().await;
    if !session.has_temporary(&name.table) {
        let sight = session.sight().await?;
        check_exists(&session.warehouse, &sight, name).await?;
        if let Some((repair, (storage, columns))) = repair.zip(FileStorage::find(&sight.objects, name)) {
            Box::pin(tables.repair_partitions(&storage, &columns, repair)).await?;
        }
    }
    Ok(done("REFRESH"))
}

/// Whose is what this client makes. Until rights are granted, all belongs to the administrators.
pub(crate) fn creator(session: &Session, sight: &Sight) -> User {
    if sight.objects.grants.is_open() { User::Administrator } else { session.user() }
}

/// Changes the catalogue.
pub(crate) async fn edit_catalog(session: &Session, edit: &Edit, command: &str) -> Result<Answer> {
    if drop_temporary_view(session, edit) {
        return Ok(done(command));
    }
    let sight = session.sight().await?;
    let left = match edit {
        Edit::CommentOnTable { name, comment } if sight.file_table(name).is_some() => {
            if session.warehouse.tables.metastore().is_some() {
                return Err(refused(
                    "COMMENT ON TABLE of plain files is not supported with a metastore: run it with Spark",
                ));
            }
            Some(Edit::CommentOnView { name: name.clone(), comment: comment.clone() })
        }
        _ => Box::pin(comment_in_log(session, edit)).await?,
    };
    if left.is_none() {
        check_edit(session, &sight, edit).await?;
    }
    let edit = left.as_ref().unwrap_or(edit);
    // In a transaction a mistake is found now, and not at its end.
    sight.objects.after(edit.clone())?;
    Box::pin(session.edit(edit.clone())).await?;
    *session.warning.lock() =
        dependents::warning(&sight.objects, edit).or_else(|| access::warning(&sight.objects, edit));
    session.warehouse.forget_names().await;
    Ok(done(command))
}

/// Whether it was about a temporary view, which is gone now.
fn drop_temporary_view(session: &Session, edit: &Edit) -> bool {
    let Edit::DropView { name, .. } = edit else { return false };
    session.views.lock().remove(name).is_some()
}

/// Refuses a change that does not go with the tables that are there.
async fn check_edit(session: &Session, sight: &Sight, edit: &Edit) -> Result<()> {
    match edit {
        Edit::CommentOnTable { name, .. } if sight.open(&session.warehouse.tables, name).await?.is_none() => {
            Err(table_not_found(&session.warehouse, name).await)
        }
        Edit::CommentOnColumn { name, column, .. } => {
            let table = sight.open(&session.warehouse.tables, name).await?;
            let of_view = sight.objects.views.get(name).map(|view| view.columns.clone());
            let Some(columns) = table.map(|table| table.schema().clone()).or(of_view) else {
                return Err(table_not_found(&session.warehouse, name).await);
            };
            if columns.field_with_name(column).is_ok() {
                return Ok(());
            }
            let names: Vec<&str> = columns.fields().iter().map(|field| field.name().as_str()).collect();
            let message = format!("column '{column}' is not there: {name} has {}", names.join(", "));
            Err(EngineError::invalid("write-columns", message))
        }
        Edit::Rule { table, edit } => Box::pin(check_rule(session, table, edit)).await,
        Edit::Grant(Grant { scopes, columns, is_revoked: false, .. }) => {
            check_scopes(&session.warehouse, sight, scopes).await?;
            for scope in scopes {
                if let Scope::Table(name) = scope {
                    check_columns(&session.warehouse, sight, name, columns).await?;
                }
            }
            Ok(())
        }
        Edit::DropView { name, .. } if FileStorage::find(&sight.objects, name).is_some() => {
            Err(refused(&format!("{name} is a table: write DROP TABLE")))
        }
        Edit::Own { name, .. } => check_exists(&session.warehouse, sight, name).await,
        Edit::CommentOnSchema { name, .. } | Edit::SetSchemaOptions { name, .. }
            if !has_schema(&session.warehouse, sight, name).await? =>
        {
            Err(no_schema(name))
        }
        _ => Ok(()),
    }
}

/// Refuses tables and schemas that are not there.
pub(crate) async fn check_scopes(warehouse: &Warehouse, sight: &Sight, scopes: &[Scope]) -> Result<()> {
    for scope in scopes {
        match scope {
            Scope::Table(name) => check_exists(warehouse, sight, name).await?,
            Scope::Schema(name) => check_schema(warehouse, sight, name).await?,
            Scope::Warehouse | Scope::Role(_) => {}
        }
    }
    Ok(())
}

/// Refuses what is neither a table nor a view.
pub(crate) async fn check_exists(warehouse: &Warehouse, sight: &Sight, name: &TableName) -> Result<()> {
    let is_there = sight.objects.views.contains_key(name) || sight.open(&warehouse.tables, name).await?.is_some();
    if is_there { Ok(()) } else { Err(table_not_found(warehouse, name).await) }
}

/// Refuses a schema that is not there. That of tables without one has no name.
pub(crate) async fn check_schema(warehouse: &Warehouse, sight: &Sight, name: &str) -> Result<()> {
    if name.is_empty() || has_schema(warehouse, sight, name).await? { Ok(()) } else { Err(no_schema(name)) }
}

pub(crate) async fn table_not_found(warehouse: &Warehouse, name: &TableName) -> EngineError {
    let entries = warehouse.entries().await.unwrap_or_default();
    EngineError::not_found(ErrorCode::Table, diagnostics::no_table(&name.to_string(), &entries))
}

pub(crate) async fn has_schema(warehouse: &Warehouse, sight: &Sight, name: &str) -> Result<bool> {
    // The transaction may have made it.
    let is_kept = sight.objects.schemas.contains_key(name);
    Ok(is_kept || warehouse.schemas().await?.iter().any(|schema| schema == name))
}
