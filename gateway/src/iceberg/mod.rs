//! Iceberg's REST catalogue, to read: clients of Iceberg list the tables, and ask here which files a scan reads. Edge: asks the
//! warehouse.
//!
//! Rooms: [`exported`] (a table with metadata of its own), [`columns`] and [`metadata`] (any other table as Iceberg has it), and
//! [`plan`] (the files of a scan).

mod columns;
mod exported;
mod metadata;
mod plan;

use std::sync::Arc;

use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use bytes::Bytes;
use lake_engine_delta::schema::columns::Mapping;
use lake_engine_delta::{LiveFile, Snapshot};
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_engine_warehouse::audit::{Event, Kind};
use lake_engine_warehouse::{Caller, EntryKind, User, Warehouse};
use lake_gateway_base::apart;
use lake_gateway_base::credentials::Credentials;
use lake_gateway_base::held::Held;
use lake_gateway_base::login::Users;
use lake_gateway_base::schemas::{self, PUBLIC};
use lake_http::{Remote, status_of};
use lake_job::TableName;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use serde::Deserialize;
use serde_json::{Value, json};

use self::metadata::{Table, metadata};
use self::plan::{File, Scan};

/// As the audit names it.
pub(crate) const PROTOCOL: &str = "iceberg";
const PYICEBERG: &str = "PyIceberg/";
const PLANNING_MODE: &str = "scan-planning-mode";
/// What clients may ask for.
const ENDPOINTS: [&str; 6] = [
    "GET /v1/{prefix}/namespaces",
    "GET /v1/{prefix}/namespaces/{namespace}",
    "GET /v1/{prefix}/namespaces/{namespace}/tables",
    "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    "POST /v1/{prefix}/namespaces/{namespace}/tables/{table}/plan",
    "GET /v1/config",
];

/// The tables, and who may see them.
pub(crate) struct Catalog {
    pub(crate) warehouse: Held<Arc<Warehouse>>,
    /// Without them everybody may.
    pub(crate) users: Option<Users>,
}

type Answer = Result<Json<Value>, Refusal>;

/// An answer that clients of Iceberg read as an error.
struct Refusal(Fault);

impl<E: Into<Fault>> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self(fault) = self;
        let status = if fault.kind() == ErrorCode::Login { StatusCode::UNAUTHORIZED } else { status_of(fault.class) };
        let kind = match (fault.class, fault.kind()) {
            (ErrorClass::NotFound, ErrorCode::Schema) => "NoSuchNamespaceException".to_owned(),
            (ErrorClass::NotFound, ErrorCode::Table) => "NoSuchTableException".to_owned(),
            (class, _) => format!("{class}/{}", fault.code),
        };
        let error = json!({"error": {"message": fault.message, "type": kind, "code": status.as_u16()}});
        (status, Json(error)).into_response()
    }
}

pub(crate) fn router(catalog: Catalog) -> Router {
    let catalog = Arc::new(catalog);
    Router::new()
        .route("/v1/config", get(config))
        .route("/v1/namespaces", get(namespaces))
        .route("/v1/namespaces/{namespace}", get(namespace))
        .route("/v1/namespaces/{namespace}/tables", get(tables))
        .route("/v1/namespaces/{namespace}/tables/{table}", get(table))
        .route("/v1/namespaces/{namespace}/tables/{table}/plan", post(scan))
        .layer(from_fn_with_state(catalog.clone(), check))
        .with_state(catalog)
}

/// Lets through who may see the names of tables, and says who it is.
async fn check(State(catalog): State<Arc<Catalog>>, mut request: Request, next: Next) -> Response {
    let header = request.headers().get(header::AUTHORIZATION).and_then(|header| header.to_str().ok());
    let address = request.extensions().get::<Remote>().map(|remote| remote.address);
    let caller = match (&catalog.users, header.and_then(Credentials::parse)) {
        (None, _) => Some(Caller::new(User::Unknown, "", address, PROTOCOL)),
        (Some(users), Some(credentials)) => users.log_in(credentials, address).await.unwrap_or_default(),
        (Some(_), None) => None,
    };
    if let Some(caller) = caller {
        request.extensions_mut().insert(caller);
        return next.run(request).await;
    }
    let message = "this catalog has users: send a valid name and password with the scheme Basic";
    Refusal(Fault::new(ErrorClass::Denied, ErrorCode::Login, message)).into_response()
}

async fn config() -> Json<Value> {
    // Only some tables have manifests, and PyIceberg takes one mode for all.
    Json(json!({"defaults": {PLANNING_MODE: "server"}, "overrides": {}, "endpoints": ENDPOINTS}))
}

#[derive(Debug, Deserialize)]
struct Below {
    parent: Option<String>,
}

async fn namespaces(State(catalog): State<Arc<Catalog>>, Query(Below { parent }): Query<Below>) -> Answer {
    // A schema has no schemas.
    let schemas = if parent.is_some() { Vec::new() } else { schemas::schemas(&catalog.warehouse).await? };
    let schemas: Vec<[String; 1]> = schemas.into_iter().map(|schema| [schema]).collect();
    Ok(Json(json!({"namespaces": schemas})))
}

async fn namespace(State(catalog): State<Arc<Catalog>>, Path(schema): Path<String>) -> Answer {
    catalog.check_schema(&schema).await?;
    Ok(Json(json!({"namespace": [schema], "properties": {}})))
}

async fn tables(State(catalog): State<Arc<Catalog>>, Path(schema): Path<String>) -> Answer {
    catalog.check_schema(&schema).await?;
    let entries = apart::entries(&catalog.warehouse).await?;
    let wanted = name(&schema, "").schema;
    let tables = entries.iter().filter(|entry| entry.kind == EntryKind::Table && entry.name.schema == wanted);
    let tables: Vec<Value> = tables.map(|entry| json!({"namespace": [schema], "name": entry.name.table})).collect();
    Ok(Json(json!({"identifiers": tables})))
}

async fn table(
    State(catalog): State<Arc<Catalog>>,
    Extension(caller): Extension<Caller>,
    Path((schema, table)): Path<(String, String)>,
    headers: HeaderMap,
) -> Answer {
    let snapshot = catalog.open(&schema, &table, caller).await?;
    if let Some((mut metadata, url)) = exported::load(&snapshot).await? {
        if is_client(&headers, PYICEBERG) {
            exported::add_planning_specs(&mut metadata);
        }
        // DuckDB always plans by itself, and takes any configuration of a table for the keys of a store.
        let config = if is_client(&headers, "duckdb") { json!({}) } else { json!({PLANNING_MODE: "client"}) };
        return Ok(Json(json!({"metadata-location": url, "metadata": metadata, "config": config})));
    }
    check_names(&snapshot)?;
    let files = apart::files(&snapshot).await?;
    let location = snapshot.location().as_str();
    let metadata = metadata(&Table {
        id: snapshot.id(),
        location,
        version: snapshot.version(),
        columns: snapshot.schema(),
        partition_by: snapshot.partition_columns(),
        updated_ms: files.iter().map(|file| file.modified_ms).max().unwrap_or_default(),
    })?;
    Ok(Json(json!({"metadata-location": format!("{location}/_delta_log"), "metadata": metadata, "config": {}})))
}

async fn scan(
    State(catalog): State<Arc<Catalog>>,
    Extension(caller): Extension<Caller>,
    Path((schema, table)): Path<(String, String)>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer {
    let mut scan: Scan =
        serde_json::from_slice(&body).map_err(|error| refused(format!("the scan cannot be read: {error}")))?;
    scan.is_of_pyiceberg = is_client(&headers, PYICEBERG);
    let snapshot = catalog.open(&schema, &table, caller).await?;
    let tasks = match exported::load(&snapshot).await? {
        Some((metadata, _)) => exported::tasks(&snapshot, metadata, &scan).await?,
        None => {
            check_names(&snapshot)?;
            scan.check(snapshot.version(), snapshot.partition_columns())?;
            let files = apart::files(&snapshot).await?;
            files.iter().map(|file| scan.task(&described(&snapshot, file)?)).collect::<Result<_, Fault>>()?
        }
    };
    let id = uuid::Uuid::new_v4().to_string();
    Ok(Json(
        json!({"status": "completed", "plan-id": id, "file-scan-tasks": tasks, "delete-files": [], "plan-tasks": []}),
    ))
}

impl Catalog {
    async fn check_schema(&self, name: &str) -> Result<(), Fault> {
        if schemas::schemas(&self.warehouse).await?.iter().any(|schema| schema == name) {
            return Ok(());
        }
        Err(Fault::new(ErrorClass::NotFound, ErrorCode::Schema, format!("there is no schema '{name}'")))
    }

    async fn open(&self, schema: &str, table: &str, caller: Caller) -> Result<Snapshot, Fault> {
        let entries = apart::entries(&self.warehouse).await?;
        let name = name(schema, table);
        // Only what is listed: a path is no name.
        let is_there = entries.iter().any(|entry| entry.kind == EntryKind::Table && entry.name == name);
        if !is_there {
            self.check_schema(schema).await?;
        }
        let (tables, user) = (vec![name.to_string()], caller.user.clone());
        let found =
            if is_there { apart::table(&self.warehouse, name, user).await.map_err(Fault::from) } else { Ok(None) };
        if is_there {
            let event = Event { tables, ..Event::by(Kind::Files, Arc::new(caller)) };
            self.warehouse.journal().record(event.with_fault(found.as_ref().err()));
        }
        let found = found?;
        let missing =
            || Fault::new(ErrorClass::NotFound, ErrorCode::Table, format!("there is no table '{schema}.{table}'"));
        found.ok_or_else(missing)
    }
}

fn is_client(headers: &HeaderMap, name: &str) -> bool {
    headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(name.as_bytes()))
}

fn check_names(table: &Snapshot) -> Result<(), Fault> {
    if table.columns().mapping == Mapping::None {
        return Ok(());
    }
    Err(refused(format!("the table has column mapping: set its property '{UNIVERSAL_FORMAT}' to 'iceberg'")))
}

fn name(schema: &str, table: &str) -> TableName {
    let schema = if schema == PUBLIC { "" } else { schema };
    TableName { schema: schema.to_owned(), table: table.to_owned() }
}

fn described(table: &Snapshot, file: &LiveFile) -> Result<File, Fault> {
    if file.deletion_vector.is_some() {
        let what = "rows of the table are deleted by deletion vectors, which clients of Iceberg do not read here";
        return Err(refused(what));
    }
    let statistics: Option<Value> = file.stats.as_deref().and_then(|stats| serde_json::from_str(stats).ok());
    let rows = statistics.and_then(|statistics| statistics.get("numRecords")?.as_u64());
    let rows = rows.ok_or_else(|| refused(format!("the log does not say how many rows '{}' has", file.path)))?;
    let mut partition = Vec::new();
    for column in table.partition_columns() {
        let field = table.schema().field_with_name(column).map_err(|error| Fault::internal(error.to_string()))?;
        partition.push(file.partition_value(column, field.data_type())?);
    }
    Ok(File { path: file.url(table.location())?, bytes: file.size, rows, partition })
}

/// What clients of Iceberg cannot read.
fn refused(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "iceberg", message)
}
