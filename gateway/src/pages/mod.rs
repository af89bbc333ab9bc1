//! Pages for people who ask in a browser: SQL with its rows, tables, what runs. Edge; `lake_web::pages::gateway` draws them.
//!
//! Rooms: [`ask`] (statements, in sessions like those of other clients), [`editor`] with [`postgres`], [`spark`]
//! and [`catalog`], [`rights`], [`csv`] (rows for spreadsheets), [`profile`] (what is in
//! the columns of a table), [`hidden`] (values that no page shows), [`tables`] (their pages), [`versions`] (all versions of a
//! table, and what its owner has done with it), [`older`] (one of them), [`branches`], [`visits`] (who has signed in).

mod ask;
mod branches;
mod catalog;
mod csv;
mod editor;
mod hidden;
mod older;
mod postgres;
mod profile;
mod rights;
mod sign_in;
mod spark;
mod tables;
mod versions;
mod visits;

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Form, Router};
use lake_engine_warehouse::{Caller, Recorded, User};
use lake_gateway_base::login::Users;
use lake_gateway_base::problem::Problem;
use lake_gateway_postgres::wire::Shared;
use lake_http::{CSRF_HEADER, Remote, caller, opened_page, refusal_in_text, relayed, status_of};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_web::pages::gateway::{self as page, Statement, Visitor, route};
use lake_web::pages::{Site, assets};
use serde::Deserialize;

use self::ask::Session;
use self::visits::Visits;

/// As the audit names it.
pub(crate) const PROTOCOL: &str = "page";
/// Who asks where there are no users.
const NOBODY: &str = "web";

pub(crate) struct Pages {
    shared: Arc<Shared>,
    /// Without them the pages are for this host alone.
    users: Option<Users>,
    visits: Visits,
}

/// A form with nothing but its token.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Sealed {
    csrf: String,
}

impl Pages {
    pub(crate) fn new(shared: Arc<Shared>, users: Option<Users>) -> Self {
        Self { shared, users, visits: Visits::default() }
    }

    /// Whether the pages are for the other end of this connection.
    fn check(&self, remote: Option<&Remote>) -> Result<(), Fault> {
        if self.users.is_none() && remote.is_none_or(|remote| !remote.address.is_loopback()) {
            let message = "without users the pages are for the host of the gateway alone: start it with --users";
            return Err(Fault::new(ErrorClass::Denied, ErrorCode::Login, message));
        }
        Ok(())
    }

    /// Who asks, and with whose rights their statements run. A sign-in counts while the line of its user stays as it was.
    async fn visitor(&self, headers: &HeaderMap, address: Option<IpAddr>) -> Option<(Visitor, Caller)> {
        let Some(users) = &self.users else {
            return Some((self.visits.anyone(), Caller::new(User::Unknown, NOBODY, address, PROTOCOL)));
        };
        let (visitor, proof) = self.visits.find(headers)?;
        users.holds(&proof).await.ok()?.then(|| (visitor, users.caller(&proof, address)))
    }

    /// The same for a request that a master passes on. Only this host reaches the pages of a gateway without users, so that believes
    /// what the master says.
    async fn relayed_visitor(&self, headers: &HeaderMap, address: Option<IpAddr>) -> Result<(Visitor, Caller), Fault> {
        let value = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let address = value(relayed::ADDRESS).and_then(|given| given.parse().ok()).or(address);
        let denied = |message: &str| Err(Fault::new(ErrorClass::Denied, ErrorCode::Login, message));
        match (&self.users, value(relayed::TICKET)) {
            (Some(users), Some(ticket)) => {
                let client = Box::pin(users.ticket_holder(ticket, address)).await?;
                Ok((self.visits.relayed(Some(&client.name)), client))
            }
            (Some(_), None) => denied(
                "the gateway has users, and the masters ask nobody who they are: start them with --security required, or open \
                 the gateway's own address",
            ),
            (None, _) if value(relayed::VISITOR) == Some(relayed::TRUSTED) => {
                Ok((self.visits.relayed(None), Caller::new(User::Unknown, NOBODY, address, PROTOCOL)))
            }
            (None, _) => denied(
                "the gateway has no users, so it is only for administrators of the cluster and, where that has no tokens, for \
                 its own host: start it with --users or --oidc-file",
            ),
        }
    }

    async fn session(&self, client: Caller) -> Result<Session, Problem> {
        Session::open(&self.shared, client, None).await
    }

    /// A statement that the user may read and end.
    fn open_to(&self, user: &User, id: u64) -> Option<Statement> {
        let (recorded, plan) = self.shared.warehouse.journal().find(id)?;
        Some(statement(user, recorded, plan)).filter(|statement| statement.text.is_some())
    }
}

pub(crate) fn router(pages: Pages) -> Router {
    let pages = Arc::new(pages);
    let mut router = Router::new()
        .route(route::EDITOR, get(editor::show).post(editor::run_form))
        .route(route::FRONT, get(editor::show).post(editor::run_form))
        .route(route::RUN, post(editor::run))
        .route(route::DOWNLOAD, post(editor::download))
        .route(route::CATALOG, get(catalog::names))
        .route(route::SEARCH, get(catalog::search))
        .route(route::TABLES, get(tables::list))
        .route(route::TABLE, get(tables::one))
        .route(route::VERSIONS, get(versions::list).post(versions::change))
        .route(route::BRANCHES, get(branches::list))
        .route(route::BRANCH, get(branches::one))
        .route(route::QUERIES, get(show_queries))
        .route(route::QUERY, get(show_query))
        .route(route::CANCEL, post(cancel))
        .route(route::OLDER, get(older::show))
        .route(route::SIGN_IN, get(sign_in::show).post(sign_in::take))
        .route(route::SIGN_OUT, post(sign_out));
    for asset in assets() {
        let file = ([(header::CONTENT_TYPE, asset.content_type)], asset.content);
        router = router.route(asset.path, get(move || async move { file }));
    }
    let provider = pages.users.as_ref().and_then(Users::provider).cloned();
    let sign_on = provider.map(|provider| lake_oidc::web::router(provider, pages.clone())).unwrap_or_default();
    let router = router.route_layer(from_fn_with_state(pages.clone(), admit)).with_state(pages);
    router.clone().nest(relayed::PREFIX, router).merge(sign_on)
}

/// Lets through who may see the pages. Others get the form to sign in, which everybody may see.
async fn admit(State(pages): State<Arc<Pages>>, mut request: Request, next: Next) -> Response {
    if let Err(fault) = pages.check(request.extensions().get::<Remote>()) {
        return refusal_in_text(request.uri(), StatusCode::FORBIDDEN, &fault);
    }
    let path = request.uri().path();
    let is_for_anyone = path == route::SIGN_IN || assets().any(|asset| asset.path == path);
    let headers = request.headers().clone();
    let address = request.extensions().get::<Remote>().map(|remote| remote.address);
    let found = match headers.contains_key(relayed::VISITOR) {
        true => match Box::pin(pages.relayed_visitor(&headers, address)).await {
            Ok(found) => Some(found),
            Err(fault) => return refused(&Visitor { user: None, token: String::new(), site: Site::Master }, &fault),
        },
        false => pages.visitor(&headers, address).await,
    };
    match found {
        Some((visitor, client)) => {
            request.extensions_mut().insert(visitor);
            request.extensions_mut().insert(client);
        }
        None if is_for_anyone => {}
        None => return pages.refuse_sign_in(sign_in::INVITATION, opened_page(&headers, request.uri())),
    }
    next.run(request).await
}

async fn sign_out(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    headers: HeaderMap,
    Form(form): Form<Sealed>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &form.csrf) {
        return refused(&visitor, &fault);
    }
    pages.visits.end(&headers);
    Redirect::to(route::SIGN_IN).into_response()
}

/// Whether a request that changes something is the visitor's own.
///
/// # Errors
/// `denied` (codes `cross-site` and `csrf-token`) when another site may have sent it.
fn check(visitor: &Visitor, headers: &HeaderMap, token: &str) -> Result<(), Fault> {
    let in_form = Some(token).filter(|token| !token.is_empty());
    let in_header = headers.get(&CSRF_HEADER).and_then(|token| token.to_str().ok());
    if caller(headers, host(headers))?.may(in_form, in_header, |token| token == visitor.token) {
        return Ok(());
    }
    let message = "the token of the form is missing or wrong: load its page again";
    Err(Fault::new(ErrorClass::Denied, "csrf-token", message))
}

fn host(headers: &HeaderMap) -> &str {
    headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

fn refused(visitor: &Visitor, fault: &Fault) -> Response {
    (status_of(fault.class), Html(visitor.trouble("Refused", &fault.message))).into_response()
}

fn missing(visitor: &Visitor, message: &str) -> Response {
    (StatusCode::NOT_FOUND, Html(visitor.trouble("Not found", message))).into_response()
}

async fn show_queries(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
) -> Html<String> {
    let all = pages.shared.warehouse.journal().all();
    let all: Vec<Statement> = all.into_iter().map(|one| statement(&client.user, one, String::new())).collect();
    Html(page::queries(&visitor, &all))
}

async fn show_query(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path(id): Path<u64>,
) -> Response {
    match pages.open_to(&client.user, id) {
        Some(found) => Html(page::query(&visitor, &found)).into_response(),
        None => missing(&visitor, "There is no such query of yours, or it has ended long ago."),
    }
}

async fn cancel(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path(id): Path<u64>,
    headers: HeaderMap,
    Form(form): Form<Sealed>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &form.csrf) {
        return refused(&visitor, &fault);
    }
    if pages.open_to(&client.user, id).is_none() {
        return missing(&visitor, "There is no such query of yours, or it has ended long ago.");
    }
    pages.shared.warehouse.journal().cancel(id);
    Redirect::to(route::QUERIES).into_response()
}

/// As PostgreSQL does it, users see that others ask, but not what. Administrators see everything.
fn statement(reader: &User, recorded: Recorded, plan: String) -> Statement {
    let Recorded { id, user, text, began_ms, duration_ms, number, waited_ms, is_remembered, rows, state, fault } =
        recorded;
    let is_open = *reader == User::Administrator || *reader == user;
    let (text, fault) = if is_open { (Some(text), fault) } else { (None, None) };
    let user = match user {
        User::Administrator => "an administrator".to_owned(),
        User::Named(name) => name,
        User::Unknown => "unknown".to_owned(),
    };
    Statement { id, user, text, state, began_ms, duration_ms, number, waited_ms, is_remembered, rows, fault, plan }
}

#[cfg(test)]
mod tests {
    use lake_proto::QueryState;

    use super::*;

    #[test]
    fn users_read_their_own_statements_and_administrators_all() {
        let named = |name: &str| User::Named(name.to_owned());
        for (reader, user, is_open) in [
            (named("ann"), named("ann"), true),
            (named("ann"), named("bob"), false),
            (named("ann"), User::Administrator, false),
            (User::Administrator, named("ann"), true),
            (User::Unknown, User::Unknown, true),
        ] {
            let text = "select 1".to_owned();
            let state = QueryState::Running;
            let recorded = Recorded {
                id: 1,
                user: user.clone(),
                text,
                began_ms: 1,
                duration_ms: 1,
                number: 0,
                waited_ms: 0,
                is_remembered: false,
                rows: 1,
                state,
                fault: None,
            };
            let shown = statement(&reader, recorded, String::new());
            assert_eq!(shown.text.is_some(), is_open, "{reader:?} {user:?}");
        }
    }
}
