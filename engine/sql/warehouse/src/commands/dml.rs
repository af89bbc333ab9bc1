//! INSERT, UPDATE, DELETE, MERGE and TRUNCATE. Edge.

pub(crate) mod row_changes;
mod shared_source;

use std::collections::BTreeSet;

use datafusion::common::ScalarValue;
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_job::TableName;
use lake_proto::ErrorCode;

use self::row_changes::PlannedChange;
use self::shared_source::SharedSource;
use super::file_tables::write::{truncate_files, write_files};
use super::writes::{self, Writing};
use crate::Answer;
use crate::commands::ddl::check_exists;
use crate::commands::done;
use crate::planner::own_reads::reads_target;
use crate::planner::target;
use crate::planner::transaction::Sight;
use crate::planner::view::Planned;
use crate::session::Session;
use crate::statement::bound::{BoundStatement, refused};
use crate::statement::changes::RowChange;
use crate::statement::inserts::Insert;
use crate::statement::write::{Matching, SaveMode};
use crate::warehouse::materialized;

pub(crate) async fn insert_into(session: &Session, insert: &Insert, planned: Planned) -> Result<Answer> {
    let (name, mut write) = (&insert.table, insert.write.clone());
    let sight = session.sight().await?;
    check_writable(session, &sight, name)?;
    if insert.is_by_name {
        let columns = planned.plan.schema().fields().iter().map(|field| field.name().clone());
        write.matching = Matching::ByPosition(columns.collect());
    }
    // dbt lists the partition columns of its model, which the table need not have.
    let is_lenient = session.answers_as_delta() && write.mode == SaveMode::Overwrite;
    let partition = insert.partition.as_ref().filter(|partition| !is_lenient || partition.fixed().next().is_some());
    if let Some((storage, stored)) = sight.file_table(name) {
        return Box::pin(write_files(session, &storage, &stored, planned, &write, partition))
            .await
            .map(writes::inserted);
    }
    let writing = table_writer(session, name, &planned.context, &sight);
    let table = target::open(&session.warehouse, &sight, name).await?;
    Box::pin(writing.save_into(table, planned.plan, &write, partition)).await.map(writes::inserted)
}

/// All queries are planned before the first table is written, so that none reads what another has added.
pub(crate) async fn insert_all(session: &Session, inserts: &[BoundStatement]) -> Result<Answer> {
    let (mut plans, mut total) = (Vec::with_capacity(inserts.len()), 0);
    let (mut targets, source) = (BTreeSet::new(), SharedSource::new(session));
    for statement in inserts {
        let BoundStatement::Insert { insert, query } = statement else { continue };
        Box::pin(session.permit(statement)).await?;
        check_exists(&session.warehouse, &session.sight().await?, &insert.table).await?;
        let query = Box::pin(source.bind(insert, query)).await?;
        let planned = Box::pin(session.plan_statement(statement, &query)).await?;
        // It would conflict with the earlier INSERT, after that has committed.
        if !targets.insert(&insert.table)
            && let Some(table) = session.sight().await?.open(&session.warehouse.tables, &insert.table).await?
            && reads_target(&planned.plan, &table)?
        {
            return Err(refused(&format!(
                "the statement reads {} and inserts into it twice: write one INSERT with UNION ALL",
                insert.table
            )));
        }
        plans.push((statement, insert, planned));
    }

    for (statement, insert, planned) in plans {
        let _held = Box::pin(session.hold(statement)).await?;
        if let Answer::Done { rows: Some(rows), .. } = Box::pin(insert_into(session, insert, planned)).await? {
            total += rows;
        }
        session.invalidate_caches(statement, Box::pin(session.changed_location(statement)).await.as_deref());
    }
    Ok(writes::inserted(total))
}

/// Changes rows that are there. When others have written the table meanwhile, it is done again on what they have left.
pub(crate) async fn change_rows(session: &Session, change: &RowChange, parameters: &[ScalarValue]) -> Result<Answer> {
    let mut attempt = 0;
    loop {
        attempt += 1;
        // The source may read the table, so each attempt has its own.
        let source = SharedSource::new(session);
        let cached = if parameters.is_empty() { Box::pin(source.bind_merge(change)).await? } else { None };
        let change = cached.as_ref().unwrap_or(change);
        let found = Box::pin(plan_change(session, change)).await?;
        match Box::pin(found.apply(session, change, parameters)).await {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < writes::ATTEMPTS => {}
            Err(error) => return Err(error),
            Ok(changes) => {
                let rows = Some(changes.inserted + changes.updated + changes.deleted);
                if change.upsert.is_some() {
                    return Ok(writes::inserted(changes.inserted + changes.updated));
                }
                return Ok(Answer::Done { command: change.command().to_owned(), rows, changes: Some(changes) });
            }
        }
    }
}

/// The rows that a statement changes, planned over the table as it is now.
pub(crate) async fn plan_change(session: &Session, change: &RowChange) -> Result<PlannedChange> {
    let names = session.names().await?;
    check_writable(session, &names.sight, &change.table)?;
    Box::pin(PlannedChange::of(session, names, change)).await
}

pub(crate) async fn truncate(session: &Session, name: &TableName) -> Result<Answer> {
    let mut attempt = 0;
    loop {
        attempt += 1;
        let sight = session.sight().await?;
        check_writable(session, &sight, name)?;
        if let Some((storage, columns)) = sight.file_table(name) {
            return Box::pin(truncate_files(session, &storage, &columns)).await.map(|()| done("TRUNCATE TABLE"));
        }
        let table = target::open(&session.warehouse, &sight, name).await?;
        match table_writer(session, name, &session.context, &sight).remove_all(table, "TRUNCATE").await {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < writes::ATTEMPTS => {}
            Err(error) => return Err(error),
            Ok(()) => return Ok(done("TRUNCATE TABLE")),
        }
    }
}

pub(crate) fn table_writer<'a>(
    session: &'a Session,
    name: &'a TableName,
    context: &'a SessionContext,
    sight: &'a Sight,
) -> Writing<'a> {
    Writing { session, context, name, sight, options: None }
}

/// Refuses to change the rows of what keeps them.
fn check_writable(session: &Session, sight: &Sight, name: &TableName) -> Result<()> {
    if sight.temporary.contains_key(name) {
        return Ok(());
    }
    check_not_temporary(session, name)?;
    materialized::check_is_table(&sight.objects, name)
}

/// Refuses to write what is temporary here, and may be a table to others.
pub(crate) fn check_not_temporary(session: &Session, name: &TableName) -> Result<()> {
    let own = session.own();
    if own.views.contains_key(name) {
        return Err(target::is_view(name));
    }
    if session.is_writable_temporary(name) {
        return Err(refused(&format!("{name} is a temporary table, which has no log: copy its rows into a table")));
    }
    if own.tables.contains_key(name) {
        let message = format!(
            "{name} is a temporary table, which keeps the rows that it was made with: CREATE OR REPLACE TEMPORARY TABLE \
             gives it others"
        );
        return Err(refused(&message));
    }
    Ok(())
}
