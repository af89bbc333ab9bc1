//! `[[endpoint]]` of job.toml: queries that applications ask over HTTP, `GET /data/…`. Edge: a clock, asks the warehouse.
//!
//! Rooms: [`openapi`] (their description), [`pace`] (how often a user may ask), [`page`] (rows as JSON, a part at a time),
//! [`values`] (what a request has for the parameters of a query).

mod openapi;
mod pace;
mod page;
mod values;

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{self, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use chrono::Utc;
use lake_engine_warehouse::{Answer, Caller, Prepared, Session, User, Warehouse};
use lake_gateway_base::config::Config;
use lake_gateway_base::credentials::Credentials;
use lake_gateway_base::held::Held;
use lake_gateway_base::interrupts::stricter;
use lake_gateway_base::login::Users;
use lake_gateway_base::{apart, compute};
use lake_gateway_postgres::types::Zone;
use lake_http::{Remote, prefix, status_of};
use lake_job::{Endpoint, PathPart};
use lake_job_file::LoadOptions;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::timeout;

use self::pace::Pace;
use self::page::Page;

/// Below this the paths of all endpoints are.
const ROOT: &str = "/data";
/// The longest that an answer may take where the gateway has no other limit.
const LONGEST: Duration = Duration::from_secs(30);
/// Queries that are kept ready; with more users and endpoints, all of them are made anew.
const MOST_READY: usize = 256;

type Pairs = Vec<(String, String)>;

/// The endpoints of a gateway, and who may ask them.
struct Endpoints {
    all: Vec<Endpoint>,
    warehouse: Held<Arc<Warehouse>>,
    /// Without them everybody may.
    users: Option<Users>,
    longest: Duration,
    pace: Mutex<Pace>,
    /// By the place of the endpoint and the name of the user.
    ready: Mutex<HashMap<(usize, String), Ready>>,
}

/// A query that was understood for a user.
#[derive(Clone)]
struct Ready {
    client: Caller,
    session: Held<Session>,
    query: Held<Prepared>,
}

/// As the audit names it.
pub(crate) const PROTOCOL: &str = "endpoint";

/// Who asks.
#[derive(Clone)]
struct Requester {
    client: Caller,
    /// Where the endpoints are for this caller, who may come through a proxy.
    root: String,
}

/// An answer that is none.
struct Refusal(Fault);

impl<E: Into<Fault>> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Self(fault) = self;
        (status_of(fault.class), Json(json!({"error": fault}))).into_response()
    }
}

/// The endpoints of these jobs, whose parameters have their defaults.
///
/// # Errors
/// What is wrong with a job; `invalid-job` (code `endpoint`) when two of them have an endpoint at one path.
pub(crate) fn read(jobs: &[String]) -> Result<Vec<Endpoint>, Fault> {
    let here = std::env::current_dir().map_err(|error| Fault::internal(error.to_string()))?;
    let options = LoadOptions::new(Utc::now().date_naive(), here);
    let mut all: Vec<Endpoint> = Vec::new();
    for job in jobs {
        for endpoint in lake_job_file::load_endpoints(Path::new(job), &options)? {
            if let Some(other) = all.iter().find(|other| other.has_path_of(&endpoint)) {
                let (path, one, two) = (endpoint.written_path(), &other.origin, &endpoint.origin);
                let message = format!("two endpoints are at '{path}': {one} and {two}; give one of them another path");
                return Err(Fault::new(ErrorClass::InvalidJob, "endpoint", message));
            }
            all.push(endpoint);
        }
    }
    Ok(all)
}

impl Endpoints {
    /// The query of an endpoint for this caller. It is planned again each time that it runs, over the tables as they are then.
    async fn ready(&self, at: usize, endpoint: &Endpoint, caller: &Requester) -> Result<Ready, Fault> {
        let key = (at, caller.client.name.clone());
        if let Some(ready) = self.ready.lock().get(&key).filter(|ready| ready.client == caller.client) {
            return Ok(ready.clone());
        }
        let session = Held::new(self.warehouse.session_of(caller.client.clone(), endpoint.language)?);
        session.set_ansi(endpoint.ansi)?;
        if let Some(zone) = &endpoint.time_zone {
            session.set_time_zone(zone)?;
        }
        let query = apart::prepare(&session, &endpoint.sql).await?;
        let made = Ready { client: caller.client.clone(), session, query };
        let mut ready = self.ready.lock();
        if ready.len() >= MOST_READY {
            ready.clear();
        }
        ready.insert(key, made.clone());
        Ok(made)
    }

    async fn answer(&self, at: usize, caller: &Requester, in_path: Pairs, in_query: Pairs) -> Result<Response, Fault> {
        let endpoint = self.all.get(at).ok_or_else(|| Fault::internal("an endpoint is gone"))?;
        let most = endpoint.requests_per_minute;
        if let Err(wait) = self.pace.lock().take(at, &caller.client.name, most, Instant::now()) {
            return Ok(too_many(most, wait));
        }
        let names = endpoint.path.iter().filter_map(|part| match part {
            PathPart::Parameter(name) => Some(name.clone()),
            PathPart::Text(_) => None,
        });
        let in_path = names.zip(in_path.into_iter().map(|(_, value)| value)).collect();
        let asked = values::read(endpoint, in_path, in_query, Utc::now().date_naive())?;
        let Ready { session, query, .. } = Box::pin(self.ready(at, endpoint, caller)).await?;
        let Answer::Rows(rows) = apart::run(&session, &query, asked.values.clone()).await? else {
            return Err(Fault::internal("an endpoint has no query"));
        };
        let zone = Zone::from_setting(endpoint.time_zone.as_deref().unwrap_or("UTC"));
        let zone = zone.map_err(|error| Fault::internal(error.message))?;
        let (offset, limit) = (asked.offset, asked.limit);
        let page = compute::run(Box::pin(async move { Page::read(rows, offset, limit, &zone).await })).await?;
        let next = page.is_cut.then(|| asked.next(endpoint, &caller.root, page.rows));
        let headers = [
            (header::CONTENT_TYPE, HeaderValue::from_static("application/json")),
            // Whether rows are new is known here alone.
            (header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache")),
        ];
        Ok((headers, page.with_next(next.as_deref())).into_response())
    }
}

fn too_many(most: u32, wait: Duration) -> Response {
    let message = format!("more than {most} requests in a minute: ask again in {} s", wait.as_secs() + 1);
    let refusal = Refusal(Fault::new(ErrorClass::Resource, "request-limit", message));
    ([(header::RETRY_AFTER, HeaderValue::from(wait.as_secs() + 1))], refusal).into_response()
}

/// Answers these endpoints, to the users of the gateway if it has some.
pub(crate) fn router(
    all: Vec<Endpoint>,
    warehouse: &Held<Arc<Warehouse>>,
    users: Option<Users>,
    config: &Config,
) -> Router {
    let warehouse = warehouse.clone();
    let usual = if config.statement_timeout.is_zero() { LONGEST } else { config.statement_timeout };
    let longest = stricter(usual, config.max_statement_timeout);
    let (pace, ready) = (Mutex::default(), Mutex::default());
    let endpoints = Arc::new(Endpoints { all, warehouse, users, longest, pace, ready });
    let mut router = Router::new().route(&format!("{ROOT}/openapi.json"), get(describe));
    for (at, endpoint) in endpoints.all.iter().enumerate() {
        let handler = move |State(endpoints): State<Arc<Endpoints>>,
                            Extension(caller): Extension<Requester>,
                            in_path: Option<extract::Path<Pairs>>,
                            Query(in_query): Query<Pairs>| async move {
            let in_path = in_path.map(|extract::Path(pairs)| pairs).unwrap_or_default();
            ask(&endpoints, at, &caller, in_path, in_query).await
        };
        router = router.route(&route(endpoint), get(handler));
    }
    router.route_layer(from_fn_with_state(endpoints.clone(), admit)).fallback(missing).with_state(endpoints)
}

/// The path with one name for the parameter at each place, whatever the endpoints call it: the router wants that.
fn route(endpoint: &Endpoint) -> String {
    let parts = endpoint.path.iter().enumerate().map(|(at, part)| match part {
        PathPart::Text(text) => format!("/{text}"),
        PathPart::Parameter(_) => format!("/{{p{at}}}"),
    });
    format!("{ROOT}{}", parts.collect::<String>())
}

async fn ask(
    endpoints: &Endpoints,
    at: usize,
    caller: &Requester,
    in_path: Pairs,
    in_query: Pairs,
) -> Result<Response, Refusal> {
    let longest = endpoints.longest;
    let mut answer = timeout(longest, Box::pin(endpoints.answer(at, caller, in_path.clone(), in_query.clone()))).await;
    if matches!(&answer, Ok(Err(fault)) if fault.kind() == ErrorCode::ColumnsChanged) {
        // A table has other columns than when the query was understood.
        endpoints.ready.lock().remove(&(at, caller.client.name.clone()));
        answer = timeout(longest, Box::pin(endpoints.answer(at, caller, in_path, in_query))).await;
    }
    let late = || format!("the answer takes longer than {} s: ask for less", longest.as_secs());
    let answer = answer.map_err(|_| Fault::new(ErrorClass::Resource, "endpoint-timeout", late()))?;
    Ok(answer?)
}

async fn describe(State(endpoints): State<Arc<Endpoints>>, Extension(caller): Extension<Requester>) -> Json<Value> {
    Json(openapi::document(&endpoints.all, &caller.root, endpoints.users.is_some()))
}

/// The answer to every path of the port that nothing else has. Applications read those below [`ROOT`] as JSON.
async fn missing(uri: Uri) -> Response {
    let is_below = uri.path().strip_prefix(ROOT).is_some_and(|rest| rest.starts_with('/'));
    if !is_below {
        return StatusCode::NOT_FOUND.into_response();
    }
    let message = format!("there is no endpoint at this path: {ROOT}/openapi.json lists them");
    Refusal(Fault::new(ErrorClass::NotFound, "no-endpoint", message)).into_response()
}

/// Lets through the users of the gateway, and says who it is.
async fn admit(State(endpoints): State<Arc<Endpoints>>, mut request: Request, next: Next) -> Response {
    let root = format!("{}{ROOT}", prefix(request.headers()).unwrap_or_default());
    let header = request.headers().get(header::AUTHORIZATION).and_then(|header| header.to_str().ok());
    let address = request.extensions().get::<Remote>().map(|remote| remote.address);
    let caller = match (&endpoints.users, header.and_then(Credentials::parse)) {
        (None, _) => Some(Requester { client: Caller::new(User::Unknown, "", None, PROTOCOL), root }),
        (Some(users), Some(credentials)) => {
            users.log_in(credentials, address).await.unwrap_or_default().map(|client| Requester { client, root })
        }
        (Some(_), None) => None,
    };
    let Some(caller) = caller else {
        let message =
            "this gateway has users: send a valid name and password with the scheme Basic, or a token as Bearer";
        let fault = Fault::new(ErrorClass::Denied, ErrorCode::Login, message);
        let challenge = [(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"lake\""))];
        return (StatusCode::UNAUTHORIZED, challenge, Json(json!({"error": fault}))).into_response();
    };
    request.extensions_mut().insert(caller);
    next.run(request).await
}
