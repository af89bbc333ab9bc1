//! Tables and views, with their first rows and what is in their columns. Edge.

use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::Schema;
use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use lake_engine_base::sql_type::sql_type;
use lake_engine_tables::maintain::Commit;
use lake_engine_warehouse::{Caller, Entry, EntryKind, User};
use lake_gateway_base::apart;
use lake_gateway_base::problem::Problem;
use lake_gateway_postgres::catalog::Relation;
use lake_job::Language;
use lake_proto::store_url;
use lake_web::pages::gateway::{self as page, Failure, Listed, Table, TableColumn, Version, Visitor};
use serde::Deserialize;

use super::ask::{Session, failure};
use super::hidden::Hidden;
use super::{Pages, missing, profile, rights};

pub(super) const FIRST_ROWS: usize = 50;
const LAST_VERSIONS: usize = 5;
/// Columns that quarantines have: which expectations a row violates, and when it came.
const RULES: &str = "_rules";
const QUARANTINED_AT: &str = "_quarantined_at";
/// To find out what is in the columns, which no visitor has asked for.
pub(super) const PROFILE_LIMIT: Duration = Duration::from_secs(10);

pub(super) async fn list(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
) -> Response {
    let listing = match Box::pin(pages.session(client)).await {
        Ok(session) => session.listing().await,
        Err(problem) => Err(problem),
    };
    match listing {
        Ok(listing) => {
            let all: Vec<Listed> = listing.relations().map(|relation| listed(&relation)).collect();
            Html(page::tables(&visitor, &all)).into_response()
        }
        Err(problem) => troubled(&visitor, &problem),
    }
}

pub(super) fn troubled(visitor: &Visitor, problem: &Problem) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, Html(visitor.trouble("No answer", &problem.message))).into_response()
}

fn listed(relation: &Relation<'_>) -> Listed {
    let entry = relation.entry;
    Listed {
        schema: relation.schema.to_owned(),
        name: entry.name.table.clone(),
        kind: kind(entry),
        columns: entry.columns.fields().len(),
        comment: entry.comment.clone().unwrap_or_default(),
    }
}

pub(super) fn kind(entry: &Entry) -> &'static str {
    if entry.kind == EntryKind::View { "view" } else { "table" }
}

/// Masters know a table by its place: that of another warehouse may have the same name.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct TableParameters {
    location: String,
}

pub(super) async fn one(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path((schema, name)): Path<(String, String)>,
    Query(TableParameters { location }): Query<TableParameters>,
) -> Response {
    let user = client.user.clone();
    let found = match Box::pin(pages.session(client)).await {
        Ok(session) => session.listing().await.map(|listing| (session, listing)),
        Err(problem) => Err(problem),
    };
    let (session, listing) = match found {
        Ok(found) => found,
        Err(problem) => return troubled(&visitor, &problem),
    };
    let Some(relation) = listing.by_name(Some(&schema), &name, &[]) else {
        return missing(&visitor, &format!("There is no table {schema}.{name}."));
    };
    let folder = |url: &str| store_url::canonical(url.trim_end_matches('/'));
    if !location.is_empty() && folder(&location) != folder(&relation.entry.location) {
        let message = format!("The gateway has another table {schema}.{name}, so the rows of this one are not shown.");
        return missing(&visitor, &message);
    }
    let rights = rights::of_table(&session.connection().facts.grants(), &user, &relation.entry.name);
    let versions = last_versions(&pages, relation.entry, user).await;
    let (listed, schema) = (listed(&relation), relation.entry.columns.clone());
    let table = format!("{}.{}", profile::quoted(&listed.schema), profile::quoted(&listed.name));
    let is_quarantine = is_quarantine(&schema);
    let hidden = match hidden(&pages, &relation).await {
        Ok(hidden) => hidden,
        Err(problem) => return troubled(&visitor, &problem),
    };
    let (first, rules) = if is_quarantine {
        let newest = format!("SELECT * FROM {table} ORDER BY {QUARANTINED_AT} DESC LIMIT {FIRST_ROWS}");
        let newest = Box::pin(session.rows(&newest, Some(PROFILE_LIMIT))).await;
        let rules = Box::pin(session.rows(&violated(&table), Some(PROFILE_LIMIT))).await;
        (newest.map_err(slow), Some(rules.map_err(|problem| failure(slow(problem)))))
    } else {
        (Box::pin(session.rows(&format!("SELECT * FROM {table} LIMIT {FIRST_ROWS}"), None)).await, None)
    };
    let (rows, columns) = Box::pin(described(&session, &table, &schema, &hidden)).await;
    let first = first.map(|grid| hidden.rows(grid)).map_err(failure);
    Html(page::table(&visitor, &Table { listed, columns, rows, rules, first, versions, rights })).into_response()
}

/// None where the user may not see them, or they cannot be read: their own page says why.
async fn last_versions(pages: &Pages, entry: &Entry, user: User) -> Vec<Version> {
    let (warehouse, name) = (pages.shared.warehouse.clone(), entry.name.clone());
    let history = apart::apart(move || async move { warehouse.history(&name, &user, LAST_VERSIONS).await }).await;
    history.into_iter().flat_map(|history| history.commits).map(version).collect()
}

pub(super) fn version(commit: Commit) -> Version {
    Version {
        number: commit.version,
        committed_ms: commit.committed_at_ms.try_into().unwrap_or_default(),
        operation: commit.operation.unwrap_or_default(),
        run: commit.run.unwrap_or_default(),
        rows: commit.rows,
    }
}

/// How many rows a table has, or why that is not known, and its columns, of which the first ones then have a profile.
pub(super) async fn described(
    session: &Session,
    table: &str,
    columns: &Schema,
    hidden: &Hidden,
) -> (Result<u64, Failure>, Vec<TableColumn>) {
    let known = Box::pin(session.rows(&profile::statement(table, columns), Some(PROFILE_LIMIT))).await;
    let (rows, profiles) = match known {
        Ok(grid) => {
            let (rows, profiles) = profile::read(columns, grid.rows.into_iter().flatten());
            (Ok(rows), profiles)
        }
        Err(problem) => (Err(failure(slow(problem))), Vec::new()),
    };
    let mut profiles = profiles.into_iter();
    let columns = columns.fields().iter().map(|field| TableColumn {
        name: field.name().clone(),
        data_type: sql_type(field.data_type()),
        comment: field.metadata().get("comment").cloned().unwrap_or_default(),
        profile: profiles.next().map(|profile| hidden.profile(field.name(), profile)),
    });
    (rows, columns.collect())
}

fn is_quarantine(columns: &Schema) -> bool {
    [RULES, QUARANTINED_AT].iter().all(|name| columns.field_with_name(name).is_ok())
}

/// What is not shown of a table or view.
pub(super) async fn hidden(pages: &Pages, relation: &Relation<'_>) -> Result<Hidden, Problem> {
    let entry = relation.entry;
    if entry.kind == EntryKind::Table && !is_quarantine(&entry.columns) {
        return Ok(Hidden::of_table(&entry.columns));
    }
    let entries = apart::entries(&pages.shared.warehouse).await?;
    if entry.kind == EntryKind::Table {
        return Ok(Hidden::of_all(&entries));
    }
    let (warehouse, name) = (pages.shared.warehouse.clone(), entry.name.clone());
    let derived = apart::apart(move || async move {
        Box::pin(warehouse.session(Language::DataFusion)?.sensitive_view_columns(&name)).await
    });
    // Nothing is known of a view that cannot be planned just now.
    let all = |_| entry.columns.fields().iter().map(|field| field.name().to_lowercase()).collect();
    Ok(Hidden::of_all(&entries).with_columns(derived.await.unwrap_or_else(all)))
}

/// How many rows of a quarantine violate each expectation.
fn violated(table: &str) -> String {
    format!(
        "SELECT expectation, count(*) AS rows FROM (SELECT unnest({RULES}) AS expectation FROM {table}) AS violated \
         GROUP BY expectation ORDER BY count(*) DESC, expectation"
    )
}

/// The problem of a profile that has met its own limit, in words that say so.
pub(super) fn slow(problem: Problem) -> Problem {
    if problem.state != "57014" || problem.code.is_some() {
        return problem;
    }
    let message = format!("to read all rows takes longer than {} s", PROFILE_LIMIT.as_secs());
    Problem { message, ..problem }.with_hint("ask for what you want to know in SQL")
}
