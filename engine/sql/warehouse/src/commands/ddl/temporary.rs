//! CREATE TEMPORARY TABLE, and its renaming. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_session::planning;
use lake_engine_tables::catalog::{CreateMode, name_taken};
use lake_job::{Language, TableName};

use crate::Answer;
use crate::commands::ddl::create_table::define_table;
use crate::commands::ddl::like::copy_columns;
use crate::commands::dml::table_writer;
use crate::commands::{done, made};
use crate::planner::modifiers::with_modifiers;
use crate::planner::temporary::{TemporaryTable, WritableTable};
use crate::planner::view::Planned;
use crate::session::Session;
use crate::session::temporary::PG_TEMP;
use crate::statement::bound::{TableClauses, in_names};

/// Makes a table that only this client sees, until it goes away.
pub(crate) async fn create_temporary_table(
    session: &Session,
    name: &TableName,
    planned: Planned,
    clauses: &TableClauses,
    mode: CreateMode,
    command: &str,
) -> Result<Answer> {
    let name = &session.temporary_name(name).await?;
    let is_there = session.tables.lock().contains_key(name);
    match mode {
        CreateMode::IfNotExists if is_there => return Ok(done("CREATE TABLE")),
        CreateMode::Create if is_there => return Err(name_taken("temporary table", name)),
        _ => {}
    }
    let sight = session.sight().await?;
    let writing = table_writer(session, name, &planned.context, &sight);
    if session.language != Language::Postgres {
        let (rows, count) = Box::pin(writing.stage(&planned.plan)).await?;
        session.tables.lock().insert(name.clone(), TemporaryTable::Fixed(Arc::new(rows)));
        return Ok(made(command, Some(count)));
    }
    let columns = with_modifiers(planning::columns(&planned.context, &planned.plan)?, &planned.plan, session.language);
    let mut definition = define_table(session, &columns, clauses, None)?;
    Box::pin(copy_columns(&session.warehouse, &sight, clauses, &mut definition)).await?;
    let folder = Arc::new(session.new_temporary_folder()?);
    let (table, count) = Box::pin(writing.create_hidden(&planned.plan, &definition, &folder.location)).await?;
    let (files, is_dropped_at_commit) = (table.live_files().await?, clauses.is_dropped_at_commit);
    if !is_dropped_at_commit || session.is_in_transaction() {
        session.keep_temporary(name, WritableTable { table, files, folder, is_dropped_at_commit })?;
    }
    Ok(made(command, Some(count)))
}

pub(crate) async fn rename_temporary_table(session: &Session, from: &TableName, to: &TableName) -> Result<Answer> {
    let current = in_names(&session.schema()).to_owned();
    let schema = if to.schema == PG_TEMP { current } else { to.schema.clone() };
    let to = session.temporary_name(&TableName { schema, table: to.table.clone() }).await?;
    let mut tables = session.tables.lock();
    if tables.contains_key(&to) {
        return Err(name_taken("temporary table", &to));
    }
    let table = tables.remove(from);
    tables.extend(table.map(|table| (to, table)));
    Ok(done("ALTER TABLE"))
}
