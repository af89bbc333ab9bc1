//! CREATE VIEW and ALTER VIEW. Edge.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::definition::COMMENT;
use lake_engine_session::planning;
use lake_engine_tables::catalog::view_options::is_misspelt_invoker;
use lake_engine_tables::catalog::{CreateMode, Edit, View, name_taken};
use lake_job::{Language, SENSITIVE, TableName};
use lake_proto::ErrorClass;
use lake_syntax::{Alteration, Properties};

use crate::Answer;
use crate::commands::ddl::{creator, edit_catalog, table_not_found};
use crate::commands::done;
use crate::planner::view::{
    PROPERTY, Planned, PlannedView, QUERY_COLUMNS, TABLE_SCHEMAS, as_stored, reads_view, with_listed_columns,
    with_settings,
};
use crate::session::Session;
use crate::statement::bound::{BoundStatement, ViewClauses, refused};
use lake_engine_tables::catalog::FileStorage;

/// The view that a statement describes.
pub(crate) fn define_view(
    language: Language,
    planned: Planned,
    clauses: &ViewClauses,
    is_temporary: bool,
) -> Result<View> {
    check_properties(&clauses.properties)?;
    let query_columns: Vec<String> = planned.plan.schema().fields().iter().map(|field| field.name().clone()).collect();
    let plan = as_stored(with_listed_columns(planned.plan, &clauses.columns, language)?, language)?;
    let mut columns = Schema::clone(&*planning::columns(&planned.context, &plan)?);
    columns.metadata.extend(clauses.properties.iter().map(|(key, value)| (format!("{PROPERTY}{key}"), value.clone())));
    if language == Language::Postgres {
        columns.metadata.insert(TABLE_SCHEMAS.to_owned(), serde_json::json!(clauses.table_schemas).to_string());
    }
    if language != Language::DataFusion {
        columns.metadata.insert(QUERY_COLUMNS.to_owned(), serde_json::json!(query_columns).to_string());
    }
    Ok(View {
        definition: clauses.definition.clone(),
        language,
        columns: with_settings(&columns, &planned.context, is_temporary),
        comment: clauses.comment.clone(),
    })
}

/// Refuses a statement in Spark's SQL that would destroy the view which it replaces.
pub(crate) async fn check_replacement(session: &Session, statement: &BoundStatement, plan: &LogicalPlan) -> Result<()> {
    let (BoundStatement::CreateView { name, mode: CreateMode::OrReplace, is_temporary, .. }, Language::Spark) =
        (statement, session.language)
    else {
        return Ok(());
    };
    let temporary = session.views.lock().get(name).map(|view| view.columns.clone());
    // A temporary and a stored view may have one name.
    let is_replaced = |view: &PlannedView| {
        let columns = view.declared.as_ref().zip(temporary.as_ref());
        view.name == *name && columns.is_some_and(|(one, other)| Arc::ptr_eq(one, other)) == *is_temporary
    };
    if reads_view(plan, &is_replaced)? {
        let message = format!("view {name} would read itself: give it another name [RECURSIVE_VIEW]");
        return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
    }
    Ok(())
}

pub(crate) fn create_temporary_view(
    session: &Session,
    name: &TableName,
    view: View,
    mode: CreateMode,
) -> Result<Answer> {
    let mut views = session.views.lock();
    if mode == CreateMode::Create && views.contains_key(name) {
        let message = format!("there is a temporary view {name} already: CREATE OR REPLACE takes its place");
        return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ViewExists, message));
    }
    if mode != CreateMode::IfNotExists || !views.contains_key(name) {
        views.insert(name.clone(), view);
    }
    Ok(done("CREATE VIEW"))
}

/// Decides whether an ALTER whose name can be that of a temporary view is about one.
pub(crate) fn find_altered_view(session: &Session, statement: &mut BoundStatement) {
    match statement {
        BoundStatement::CreateView { clauses, .. } if !clauses.must_exist => {}
        BoundStatement::CreateView { name, is_temporary, .. }
        | BoundStatement::Rename { from: name, is_temporary, .. } => {
            *is_temporary &= session.views.lock().contains_key(name);
        }
        _ => {}
    }
}

pub(crate) fn rename_temporary_view(session: &Session, from: &TableName, to: &TableName) -> Result<Answer> {
    if from.schema != to.schema {
        return Err(refused("a temporary view is in no schema: leave that out of its new name"));
    }
    let mut views = session.views.lock();
    if views.contains_key(to) {
        return Err(name_taken("temporary view", to));
    }
    let (view, cache) = (views.remove(from), session.caches.lock().remove(from));
    views.extend(view.map(|view| (to.clone(), view)));
    session.caches.lock().extend(cache.map(|cache| (to.clone(), cache)));
    Ok(done("ALTER VIEW"))
}

pub(crate) async fn create_view(
    session: &Session,
    name: &TableName,
    mut view: View,
    clauses: &ViewClauses,
    mode: CreateMode,
) -> Result<Answer> {
    check_view_name(name)?;
    if let Some(key) =
        clauses.properties.keys().find(|key| session.language != Language::Spark && is_misspelt_invoker(key))
    {
        return Err(refused(&format!("unrecognized parameter \"{key}\": write security_invoker or security_barrier")));
    }
    session.move_temporary_aside(name);
    let sight = session.sight().await?;
    if sight.open(&session.warehouse.tables, name).await?.is_some() || FileStorage::find(&sight.objects, name).is_some()
    {
        let message = format!("there is a table {name}: give the view another name");
        return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ViewExists, message));
    }
    let older = sight.objects.views.get(name);
    if clauses.must_exist {
        let Some(older) = older else { return Err(table_not_found(&session.warehouse, name).await) };
        let properties = older.columns.metadata().clone().into_iter().filter(|(key, _)| key.starts_with(PROPERTY));
        Arc::make_mut(&mut view.columns).metadata.extend(properties);
    }
    let command = if clauses.must_exist { "ALTER VIEW" } else { "CREATE VIEW" };
    edit_catalog(
        session,
        &Edit::CreateView { name: name.clone(), view, mode, owner: creator(session, &sight) },
        command,
    )
    .await?;
    if session.warehouse.has_metastore() {
        super::locations::warn_of_own_name(session, name);
    }
    if !clauses.column_comments.is_empty() && (older.is_none() || mode != CreateMode::IfNotExists) {
        let edit = |(column, text)| Edit::CommentOnColumn { name: name.clone(), column, comment: Some(text) };
        Box::pin(session.edit_all(clauses.column_comments.clone().into_iter().map(edit).collect())).await?;
        session.warehouse.forget_names().await;
    }
    Ok(done(command))
}

/// Changes the properties of a stored view; `None` for any other name or alteration.
pub(crate) async fn alter_view(session: &Session, name: &TableName, alteration: &Alteration) -> Result<Option<Answer>> {
    let sight = session.sight().await?;
    let view = sight.objects.views.get(name).filter(|view| FileStorage::parse(&view.definition).is_none());
    let Some(mut view) = view.cloned() else { return Ok(None) };
    // A job may have made a table of this name, which hides the view.
    if sight.open(&session.warehouse.tables, name).await?.is_some() {
        return Ok(None);
    }
    let metadata = &mut Arc::make_mut(&mut view.columns).metadata;
    match alteration {
        Alteration::SetProperties(properties) => {
            check_properties(properties)?;
            let mut properties = properties.clone();
            view.comment = properties.remove(COMMENT);
            metadata.extend(properties.into_iter().map(|(key, value)| (format!("{PROPERTY}{key}"), value)));
        }
        Alteration::UnsetProperties(keys) => {
            metadata.retain(|stored, _| !keys.iter().any(|key| stored.strip_prefix(PROPERTY) == Some(key.as_str())));
        }
        _ => return Ok(None),
    }
    let edit =
        Edit::CreateView { name: name.clone(), view, mode: CreateMode::OrReplace, owner: creator(session, &sight) };
    Box::pin(session.edit(edit)).await?;
    session.warehouse.forget_names().await;
    Ok(Some(done("ALTER VIEW")))
}

/// Only the marks of tables keep values out of messages.
fn check_properties(properties: &Properties) -> Result<()> {
    if properties.keys().any(|key| key.eq_ignore_ascii_case(SENSITIVE)) {
        return Err(refused(&format!("a view takes no '{SENSITIVE}': mark the columns of the tables that it reads")));
    }
    Ok(())
}

pub(super) fn check_view_name(name: &TableName) -> Result<()> {
    // Rights are stored as comments on the columns of such a name, so a view would let its owner grant anything.
    if name.schema.starts_with('.') {
        let message = format!("'{name}' is no name for a view: expected a schema that begins with a letter or '_'");
        return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
    }
    Ok(())
}
