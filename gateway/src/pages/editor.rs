//! The SQL editor: its form, its rows for the script, and downloads. Edge.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{Html, IntoResponse, Response};
use axum::{Extension, Form};
use futures::{StreamExt as _, stream};
use lake_engine_tables::maintain::branches;
use lake_engine_warehouse::Caller;
use lake_gateway_base::apart;
use lake_gateway_base::problem::Problem;
use lake_web::pages::gateway::{self as page, Dialect, Editor, LIMITS, Outcome, Visitor};
use serde::Deserialize;
use serde_json::{Value, json};

use super::ask::{Reading, Reply, Session, failure};
use super::{Pages, check, csv, refused};

/// Rows and bytes of values that the script gets of an answer.
const MAX_ROWS: usize = 100_000;
const MAX_BYTES: usize = 64 << 20;

/// The form of the editor.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct EditorForm {
    sql: String,
    dialect: Dialect,
    /// Empty for production.
    branch: String,
    limit: String,
    /// There when a chart is wanted, of the columns at the next two places.
    chart: Option<String>,
    names: String,
    figures: String,
    /// There when a download must change nothing: its button would run a change a second time.
    read_only: Option<String>,
    csrf: String,
}

/// With the statement that a link has. It is not run before the visitor sends it.
pub(super) async fn show(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Query(asked): Query<EditorForm>,
) -> Html<String> {
    let branches = pages.branch_names().await.unwrap_or_default();
    Html(page::editor(&visitor, &Editor { branches, ..editor(asked) }))
}

/// For a browser without scripts.
pub(super) async fn run_form(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    headers: HeaderMap,
    Form(asked): Form<EditorForm>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &asked.csrf) {
        return refused(&visitor, &fault);
    }
    let (editor, began) = (editor(asked), Instant::now());
    let reply = Box::pin(pages.ask(client, &editor, false)).await;
    Box::pin(answered(&pages, &visitor, editor, began, reply)).await
}

/// Lines of JSON: `columns`, any number of `rows`, and `is_cut`; or `done`. A `failure` may come in the place of any. A browser
/// cancels the statement by closing the connection.
pub(super) async fn run(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    headers: HeaderMap,
    Form(asked): Form<EditorForm>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &asked.csrf) {
        return refused(&visitor, &fault);
    }
    let (first, reading) = match Box::pin(pages.ask(client, &editor(asked), false)).await {
        Ok(Reply::Rows(reading)) => (json!({ "columns": reading.columns }), Some(reading)),
        Ok(Reply::Done(words)) => (json!({ "done": words }), None),
        Err(problem) => (json!({ "failure": failure(problem) }), None),
    };
    let rest = stream::unfold(reading.map(|reading| (reading, MAX_ROWS, MAX_BYTES)), |state| async move {
        Some(Box::pin(next_line(state?)).await)
    });
    let lines = stream::iter([first]).chain(rest).map(|line| Ok::<_, Infallible>(format!("{line}\n")));
    ([(header::CONTENT_TYPE, "application/x-ndjson")], Body::from_stream(lines)).into_response()
}

pub(super) async fn download(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    headers: HeaderMap,
    Form(asked): Form<EditorForm>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &asked.csrf) {
        return refused(&visitor, &fault);
    }
    let is_read_only = asked.read_only.is_some();
    let (editor, began) = (editor(asked), Instant::now());
    match Box::pin(pages.ask(client, &editor, is_read_only)).await {
        Ok(Reply::Rows(reading)) => file(reading),
        other => Box::pin(answered(&pages, &visitor, editor, began, other)).await,
    }
}

impl Pages {
    /// A session on a branch, or for an empty name in production. To open one that is not there would make it.
    pub(super) async fn session_on(&self, client: Caller, branch: &str) -> Result<Session, Problem> {
        let branch = Some(branch).filter(|name| !name.is_empty());
        if let Some(name) = branch
            && !self.branch_names().await?.iter().any(|known| known == name)
        {
            return Err(Problem::new("3D000", format!("there is no branch '{name}'")).with_hint("choose another one"));
        }
        Session::open(&self.shared, client, branch).await
    }

    async fn ask(&self, client: Caller, editor: &Editor, is_read_only: bool) -> Result<Reply, Problem> {
        let session = self.session_on(client, &editor.branch).await?;
        match editor.dialect {
            Dialect::Postgres => {
                if is_read_only {
                    Box::pin(session.ask("SET default_transaction_read_only = on", None)).await?;
                }
                Box::pin(session.ask(&editor.sql, None)).await
            }
            Dialect::Spark => Box::pin(session.ask_spark(&editor.sql, is_read_only)).await,
        }
    }

    async fn branch_names(&self) -> Result<Vec<String>, Problem> {
        let warehouse = self.shared.warehouse.clone();
        let found = apart::apart(move || async move { Ok(branches::list(&warehouse.maintenance().0).await?) }).await?;
        Ok(found.branches.into_iter().map(|branch| branch.name.into()).collect())
    }
}

fn editor(asked: EditorForm) -> Editor {
    let chart = asked.chart.and_then(|_| Some((asked.names.parse().ok()?, asked.figures.parse().ok()?)));
    let [usual, ..] = LIMITS;
    let limit = LIMITS.into_iter().find(|limit| asked.limit == limit.to_string()).unwrap_or(usual);
    // Browsers send other line ends than they show.
    let sql = asked.sql.replace("\r\n", "\n");
    Editor { sql, dialect: asked.dialect, branch: asked.branch, limit, chart, ..Editor::default() }
}

/// An answer, and the rows and bytes that may still be sent of it.
type Rest = (Reading, usize, usize);

async fn next_line((mut reading, mut rows, mut bytes): Rest) -> (Value, Option<Rest>) {
    let mut lines = match reading.next().await {
        Ok(Some(lines)) => lines,
        Ok(None) => return (json!({ "is_cut": false }), None),
        Err(problem) => return (json!({ "failure": failure(problem) }), None),
    };
    let mut has_room = |line: &&Vec<Option<String>>| {
        let is_taken = rows > 0 && bytes > 0;
        rows = rows.saturating_sub(1);
        bytes = bytes.saturating_sub(line.iter().map(|value| value.as_ref().map_or(0, String::len) + 1).sum());
        is_taken
    };
    let taken = lines.iter().take_while(|line| has_room(line)).count();
    if taken < lines.len() {
        lines.truncate(taken);
        return (json!({ "rows": lines, "is_cut": true }), None);
    }
    (json!({ "rows": lines }), Some((reading, rows, bytes)))
}

async fn answered(
    pages: &Pages,
    visitor: &Visitor,
    editor: Editor,
    began: Instant,
    reply: Result<Reply, Problem>,
) -> Response {
    let outcome = match reply {
        Ok(Reply::Rows(reading)) => reading.first(editor.limit).await.map(Outcome::Rows),
        Ok(Reply::Done(words)) => Ok(Outcome::Done(words)),
        Err(problem) => Err(problem),
    };
    let outcome = Some(outcome.unwrap_or_else(|problem| Outcome::Failed(failure(problem))));
    let duration_ms = began.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
    let branches = pages.branch_names().await.unwrap_or_default();
    Html(page::editor(visitor, &Editor { outcome, duration_ms, branches, ..editor })).into_response()
}

/// All rows as they are read. Where the query fails, the file breaks off, and browsers say so.
fn file(reading: Reading) -> Response {
    let head = csv::head(&reading.columns);
    let rows = stream::unfold(Some(reading), |reading| async move {
        let mut reading = reading?;
        match reading.next().await.transpose()? {
            Ok(lines) => Some((Ok(csv::lines(&reading.columns, &lines)), Some(reading))),
            Err(problem) => Some((Err(problem), None)),
        }
    });
    let all = stream::iter([Ok::<_, Problem>(head)]).chain(rows);
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"rows.csv\""),
    ];
    (headers, Body::from_stream(all)).into_response()
}
