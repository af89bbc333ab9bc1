//! The names that a user sees: for the editor, for the masters, and for the search. Edge.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::response::{Html, IntoResponse, Response};
use axum::{Extension, Json};
use lake_engine_base::sql_type::sql_type;
use lake_engine_warehouse::Caller;
use lake_gateway_base::problem::Problem;
use lake_job::Language;
use lake_web::pages::gateway::{self as page, Catalog, CatalogColumn, CatalogTable, Dialect, Visitor};
use serde::Deserialize;

use super::Pages;
use super::tables::{kind, troubled};

/// Without any of these, all tables are listed without their columns.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct CatalogFilter {
    branch: String,
    /// Only the tables that have it in their name or in a column's, with those columns.
    text: String,
    /// Only this `schema.table`, with all its columns.
    table: String,
    /// The functions of it, too.
    dialect: Option<Dialect>,
}

pub(super) async fn names(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Query(asked): Query<CatalogFilter>,
) -> Response {
    match Box::pin(catalog(&pages, client, &asked)).await {
        Ok(catalog) => Json(catalog).into_response(),
        Err(problem) => troubled(&visitor, &problem),
    }
}

pub(super) async fn search(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Query(CatalogFilter { text, .. }): Query<CatalogFilter>,
) -> Response {
    let asked = CatalogFilter { text, ..CatalogFilter::default() };
    match Box::pin(catalog(&pages, client, &asked)).await {
        Ok(catalog) => Html(page::search(&visitor, &catalog.tables, asked.text.trim())).into_response(),
        Err(problem) => troubled(&visitor, &problem),
    }
}

async fn catalog(pages: &Pages, client: Caller, asked: &CatalogFilter) -> Result<Catalog, Problem> {
    let session = pages.session_on(client, &asked.branch).await?;
    let (listing, words) = (session.listing().await?, asked.text.trim().to_lowercase());
    let mut tables = Vec::new();
    for relation in listing.relations() {
        let (schema, name) = (relation.schema.to_owned(), relation.entry.name.table.clone());
        let mut table = CatalogTable { schema, name, kind: kind(relation.entry).to_owned(), columns: Vec::new() };
        let is_named = table.full_name() == asked.table;
        for field in relation.entry.columns.fields() {
            if is_named || (!words.is_empty() && field.name().to_lowercase().contains(&words)) {
                table
                    .columns
                    .push(CatalogColumn { name: field.name().clone(), data_type: sql_type(field.data_type()) });
            }
        }
        let matches = asked.table.is_empty() && table.full_name().to_lowercase().contains(&words);
        if is_named || matches || !table.columns.is_empty() {
            tables.push(table);
        }
    }
    let functions = match asked.dialect {
        Some(Dialect::Postgres) => session.connection().function_names(Language::Postgres)?,
        Some(Dialect::Spark) => session.connection().function_names(Language::Spark)?,
        None => Vec::new(),
    };
    Ok(Catalog { tables, functions })
}
