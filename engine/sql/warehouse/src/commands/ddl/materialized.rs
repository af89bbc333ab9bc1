//! Materialized views: Delta tables that have a query, which REFRESH runs again. Edge.
//!
//! The catalogue keeps the query beside the comments of the table's columns. So it follows a new name, goes with the table and is a
//! part of a transaction, older releases keep it, and CASCADE finds it without opening any table.

use std::collections::BTreeMap;

use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_tables::catalog::{CreateMode, Edit};
use lake_job::TableName;
use lake_proto::ErrorCode;

use crate::Answer;
use crate::commands::ddl::create_table::create_table;
use crate::commands::ddl::table_not_found;
use crate::commands::ddl::views::define_view;
use crate::commands::dml::table_writer;
use crate::commands::{done, writes};
use crate::planner::names::Own;
use crate::planner::view::{self, Planned, as_stored, with_columns, with_listed_columns};
use crate::session::Session;
use crate::statement::bind::Binder;
use crate::statement::bound::{TableClauses, ViewClauses, refused};
use crate::statement::query::Query;
use crate::warehouse::materialized::{DEFINITION, UNPOPULATED, find, is_unpopulated};

pub(crate) async fn create_materialized(
    session: &Session,
    name: &TableName,
    query: &Query,
    planned: Planned,
    clauses: &ViewClauses,
    mode: CreateMode,
) -> Result<Answer> {
    let (names, schema) = (session.names().await?, session.schema());
    let binder = Binder { language: session.language, schema: &schema };
    if query.tables().iter().any(|table| binder.object_table(&table.name).is_ok_and(|read| names.is_own(&read))) {
        return Err(refused("materialized views must not use temporary tables or views"));
    }
    let Planned { context, plan, has_time } = planned;
    let view = define_view(
        session.language,
        Planned { context: context.clone(), plan: plan.clone(), has_time },
        clauses,
        false,
    )?;
    let metadata: BTreeMap<_, _> = view.columns.metadata().iter().collect();
    let definition = serde_json::json!([view.definition, metadata]).to_string();
    let edits = vec![edit(name, DEFINITION, Some(definition)), populated(name, !clauses.has_no_data)];
    let plan = as_stored(with_listed_columns(plan, &clauses.columns, session.language)?, session.language)?;
    let plan = if clauses.has_no_data { without_rows(plan)? } else { plan };
    let table = TableClauses { edits, comment: clauses.comment.clone(), ..TableClauses::default() };
    let planned = Planned { context, plan, has_time };
    Ok(match Box::pin(create_table(session, name, planned, &table, mode, "SELECT")).await? {
        answer @ Answer::Done { rows: Some(_), .. } if !clauses.has_no_data => answer,
        _ => done("CREATE MATERIALIZED VIEW"),
    })
}

/// Replaces all rows in one commit, so that readers never wait. The query has the rights of the view's owner.
pub(crate) async fn refresh_materialized(session: &Session, name: &TableName, has_data: bool) -> Result<Answer> {
    for attempt in 1.. {
        match Box::pin(replace_rows(session, name, has_data)).await {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < writes::ATTEMPTS => {}
            Err(error) => return Err(error),
            Ok(()) => break,
        }
    }
    if is_unpopulated(&session.sight().await?.objects, name) == has_data {
        Box::pin(session.edit(populated(name, has_data))).await?;
        session.warehouse.forget_names().await;
    }
    Ok(done("REFRESH MATERIALIZED VIEW"))
}

async fn replace_rows(session: &Session, name: &TableName, has_data: bool) -> Result<()> {
    let names = session.names().await?;
    let table = names.sight.open(&session.warehouse.tables, name).await?;
    let (Some(table), Some(view)) = (table.clone(), find(&names.sight.objects, name)) else {
        if table.is_none() && !names.is_own(name) && !names.sight.objects.views.contains_key(name) {
            return Err(table_not_found(&session.warehouse, name).await);
        }
        return Err(refused(&format!("{name} is not a materialized view")));
    };
    let rows = Box::pin(view::planned(&names.clone().as_owner_of(name), name, &view, Own::nothing())).await?;
    let plan = LogicalPlanBuilder::scan("refreshed", provider_as_source(rows), None)?.build()?;
    // Its columns may have been renamed.
    let columns: Vec<String> = table.schema().fields().iter().map(|field| field.name().clone()).collect();
    let plan = with_columns(if has_data { plan } else { without_rows(plan)? }, &columns)?;
    let (context, definition) = (session.query_context(), table.definition()?);
    let writing = table_writer(session, name, &context, &names.sight);
    let operation = "REPLACE TABLE AS SELECT";
    Box::pin(writing.create(plan, &definition, Some(table), CreateMode::OrReplace, operation)).await.map(drop)
}

fn populated(name: &TableName, is_populated: bool) -> Edit {
    edit(name, UNPOPULATED, (!is_populated).then(|| true.to_string()))
}

fn edit(name: &TableName, key: &str, comment: Option<String>) -> Edit {
    Edit::CommentOnColumn { name: name.clone(), column: key.to_owned(), comment }
}

fn without_rows(plan: LogicalPlan) -> Result<LogicalPlan> {
    Ok(LogicalPlanBuilder::from(plan).limit(0, Some(0))?.build()?)
}
