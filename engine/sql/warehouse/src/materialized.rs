//! Materialized views: Delta tables that have a query, which REFRESH runs again. Edge.
//!
//! The catalogue keeps the query beside the comments of the table's columns. So it follows a new name, goes with the table and is a
//! part of a transaction, older releases keep it, and CASCADE finds it without opening any table.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_delta::CONFLICT;
use lake_engine_tables::catalog::{Edit, Objects, Otherwise, View};
use lake_job::{Language, TableName};

use super::bound::refused;
use super::commands::done;
use super::names::Own;
use super::query::Query;
use super::session::Session;
use super::view::{self, Planned, as_stored, with_columns, with_listed_columns};
use super::{Answer, with_definition, writes};
use crate::bind::Binder;
use crate::bound::{TableClauses, ViewClauses};

/// In the place of a column's name. Its comment is a JSON array of the statement and the metadata of the view.
const DEFINITION: &str = ".materializedView";
/// Has a comment from WITH NO DATA until the next REFRESH.
const UNPOPULATED: &str = ".unpopulated";

/// The query of a materialized view, as a view without columns; `None` for any other name.
pub(super) fn find(objects: &Objects, name: &TableName) -> Option<View> {
    let stored = objects.columns.get(name)?.get(DEFINITION)?;
    let (definition, metadata): (String, BTreeMap<String, String>) = serde_json::from_str(stored).ok()?;
    let columns = Arc::new(Schema::empty().with_metadata(metadata.into_iter().collect()));
    Some(View { definition, language: Language::Postgres, columns, comment: None })
}

pub(super) fn all(objects: &Objects) -> impl Iterator<Item = (&TableName, View)> {
    objects.columns.keys().filter_map(|name| Some((name, find(objects, name)?)))
}

/// The columns of a table for its [`super::Entry`].
pub(super) fn described(objects: &Objects, name: &TableName, columns: &SchemaRef) -> SchemaRef {
    let columns = objects.described(name, columns);
    let Some(view) = find(objects, name) else { return columns };
    let mut metadata = view.columns.metadata().clone();
    metadata.extend(is_unpopulated(objects, name).then(|| (UNPOPULATED.to_owned(), String::new())));
    with_definition(&Schema::new_with_metadata(columns.fields().clone(), metadata), &view.definition)
}

/// Of the columns that [`described`] gives.
pub(super) fn is_populated(columns: &Schema) -> bool {
    !columns.metadata().contains_key(UNPOPULATED)
}

/// Refuses to read a materialized view that waits for its first REFRESH.
pub(super) fn check_populated(objects: &Objects, name: &TableName) -> Result<()> {
    if !is_unpopulated(objects, name) {
        return Ok(());
    }
    Err(refused(&format!("materialized view {name} has not been populated: run REFRESH MATERIALIZED VIEW [55000]")))
}

/// Refuses to change the rows or the types of a materialized view.
pub(super) fn check_is_table(objects: &Objects, name: &TableName) -> Result<()> {
    if find(objects, name).is_none() {
        return Ok(());
    }
    Err(refused(&format!(
        "cannot change materialized view {name}: REFRESH MATERIALIZED VIEW gives it new rows [42809]"
    )))
}

impl Session {
    pub(super) async fn create_materialized(
        &self,
        name: &TableName,
        query: &Query,
        planned: Planned,
        clauses: &ViewClauses,
        otherwise: Otherwise,
    ) -> Result<Answer> {
        let (names, schema) = (self.names().await?, self.schema());
        let binder = Binder { language: self.language, schema: &schema };
        if query.tables().iter().any(|table| binder.object_table(&table.name).is_ok_and(|read| names.is_own(&read))) {
            return Err(refused("materialized views must not use temporary tables or views"));
        }
        let Planned { context, plan, has_time } = planned;
        let view =
            self.define_view(Planned { context: context.clone(), plan: plan.clone(), has_time }, clauses, false)?;
        let metadata: BTreeMap<_, _> = view.columns.metadata().iter().collect();
        let definition = serde_json::json!([view.definition, metadata]).to_string();
        let edits = vec![edit(name, DEFINITION, Some(definition)), populated(name, !clauses.has_no_data)];
        let plan = as_stored(with_listed_columns(plan, &clauses.columns, self.language)?, self.language)?;
        let plan = if clauses.has_no_data { without_rows(plan)? } else { plan };
        let table = TableClauses { edits, comment: clauses.comment.clone(), ..TableClauses::default() };
        let planned = Planned { context, plan, has_time };
        Ok(match Box::pin(self.make_table(name, planned, &table, otherwise, "SELECT")).await? {
            answer @ Answer::Done { rows: Some(_), .. } if !clauses.has_no_data => answer,
            _ => done("CREATE MATERIALIZED VIEW"),
        })
    }

    /// Replaces all rows in one commit, so that readers never wait. The query has the rights of the view's owner.
    pub(super) async fn refresh_materialized(&self, name: &TableName, has_data: bool) -> Result<Answer> {
        for attempt in 1.. {
            match Box::pin(self.replace_rows(name, has_data)).await {
                Err(error) if error.code() == CONFLICT && attempt < writes::ATTEMPTS => {}
                Err(error) => return Err(error),
                Ok(()) => break,
            }
        }
        if is_unpopulated(&self.sight().await?.objects, name) == has_data {
            Box::pin(self.edit(populated(name, has_data))).await?;
            self.warehouse.forget_names().await;
        }
        Ok(done("REFRESH MATERIALIZED VIEW"))
    }

    async fn replace_rows(&self, name: &TableName, has_data: bool) -> Result<()> {
        let names = self.names().await?;
        let table = names.sight.open(&self.warehouse.tables, name).await?;
        let (Some(table), Some(view)) = (table.clone(), find(&names.sight.objects, name)) else {
            if table.is_none() && !names.is_own(name) && !names.sight.objects.views.contains_key(name) {
                return Err(self.no_table(name).await);
            }
            return Err(refused(&format!("{name} is not a materialized view")));
        };
        let rows = Box::pin(view::planned(&names.clone().as_owner_of(name), name, &view, Own::nothing())).await?;
        let plan = LogicalPlanBuilder::scan("refreshed", provider_as_source(rows), None)?.build()?;
        // Its columns may have been renamed.
        let columns: Vec<String> = table.schema().fields().iter().map(|field| field.name().clone()).collect();
        let plan = with_columns(if has_data { plan } else { without_rows(plan)? }, &columns)?;
        let (context, definition) = (self.query_context(), table.definition()?);
        let writing = self.writing(name, &context, &names.sight);
        let operation = "REPLACE TABLE AS SELECT";
        Box::pin(writing.create(plan, &definition, Some(table), Otherwise::Replace, operation)).await.map(drop)
    }
}

fn is_unpopulated(objects: &Objects, name: &TableName) -> bool {
    objects.columns.get(name).is_some_and(|comments| comments.contains_key(UNPOPULATED))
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
