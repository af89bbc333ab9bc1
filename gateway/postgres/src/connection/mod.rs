//! One client's connection: its session in the warehouse, its variables, transaction and cursors. Edge: asks the engine.
//!
//! Rooms: [`prepared`] (statements that were understood), [`cursors`], [`commands`] (what SET, BEGIN and the like do),
//! [`answer`] (what a statement gives), [`implicit`] (statements that are sent together), [`copying`] (COPY into a table).

pub mod answer;
mod commands;
mod copying;
mod cursors;
mod implicit;
pub(crate) mod prepared;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use datafusion::common::ScalarValue;
use lake_engine_warehouse::{self as warehouse, Caller, Session, Warehouse};
use lake_gateway_base::held::Held;
use lake_gateway_base::interrupts::Interrupts;
use lake_gateway_base::problem::Problem;
use lake_gateway_base::{apart, branch};
use lake_job::Language;
use parking_lot::Mutex;
use pgwire::api::Type;
use tokio::sync::watch;

use self::answer::{Answer, Rows, batches};
use self::cursors::Cursor;
use self::prepared::{Action, Query, Statement};
use crate::catalog::{self, Backend, Facts, Identity};
use crate::parsing::offload;
use crate::statement::excerpt::Excerpt;
use crate::statement::settings::settings;
use crate::statement::{catalog_use, commands as session_commands, copy, cursors as cursor_statements, place, tokens};
use crate::transaction::Transaction;
use crate::variables::Variables;

pub struct Connection {
    pub facts: Arc<Facts>,
    pub interrupts: Arc<Interrupts>,
    /// Rows that the last COPY has written.
    pub(crate) copied: Arc<AtomicUsize>,
    session: Held<Session>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    transaction: Option<Transaction>,
    implicit: implicit::Implicit,
    cursors: BTreeMap<String, Cursor>,
    /// Names of prepared statements.
    statements: BTreeSet<String>,
}

impl Connection {
    /// # Errors
    /// `internal` when the session cannot be made; as [`branch::open`].
    pub async fn open(
        warehouse: &Held<Arc<Warehouse>>,
        caller: Caller,
        fixed: &catalog::Fixed,
        identity: Identity,
        variables: Variables,
        interrupts: Arc<Interrupts>,
    ) -> Result<Self, Problem> {
        let warehouse =
            branch::open(warehouse, variables.branch().map(branch::parse).transpose()?, &caller.user).await?;
        let session = Held::new(warehouse.session_of(caller, Language::Postgres)?);
        session.share_place();
        let backend = Backend::new(identity, session.user().clone(), interrupts.clone());
        let facts = Arc::new(Facts::new(backend, fixed.backends.clone(), warehouse, variables));
        facts.follow(&session);
        catalog::register(session.context(), fixed, &facts)?;
        let connection = Self { facts, interrupts, copied: Arc::default(), session, state: Mutex::default() };
        connection.follow_variables().await?;
        Ok(connection)
    }

    /// A session of the same user on the same branch, in another language. It knows nothing of this one's transaction.
    ///
    /// # Errors
    /// `internal` when it cannot be made.
    pub fn sibling_session(&self, language: Language) -> Result<Held<Session>, Problem> {
        Ok(Held::new(self.facts.warehouse().session_of(Caller::clone(self.session.caller()), language)?))
    }

    /// The names of the built-in functions of a language, in order.
    ///
    /// # Errors
    /// As [`Self::sibling_session`].
    pub fn function_names(&self, language: Language) -> Result<Vec<String>, Problem> {
        let session = self.sibling_session(language)?;
        let state = session.context().state();
        let mut names = match language {
            Language::Postgres => {
                let scalar = lake_pg_values::all_functions().map(|function| function.signature.name.to_owned());
                scalar
                    .chain(state.aggregate_functions().keys().chain(state.window_functions().keys()).cloned())
                    .collect()
            }
            Language::Spark | Language::DataFusion => session.system_functions(),
        };
        names.retain(|name: &String| name.starts_with(|first: char| first.is_ascii_lowercase()));
        Ok(names.into_iter().collect())
    }

    /// Understands one statement. `types` are those that the client has declared for its parameters.
    ///
    /// # Errors
    /// What is wrong with it, with its place in `text`.
    pub async fn prepare(&self, text: &str, types: &[Option<Type>]) -> Result<Statement, Problem> {
        let tokens = Box::pin(offload(&self.interrupts, text, tokens)).await?;
        if let Some(command) = session_commands::command(text, &tokens)? {
            return Ok(Statement::new(Action::Command(command)));
        }
        if let Some(copy) = copy::copy(text, &tokens)? {
            let query = Box::pin(self.query(text, Excerpt::from_tokens(text, &copy.query), types)).await?;
            return Ok(Statement::new(Action::Copy { query, format: copy.format }));
        }
        if let Some(declare) = cursor_statements::declare(text, &tokens)? {
            let query = Box::pin(self.query(text, Excerpt::from_tokens(text, &declare.query), types)).await?;
            return Ok(Statement::new(Action::Declare { name: declare.name, is_held: declare.is_held, query }));
        }
        if let Some(fetch) = cursor_statements::fetch(text, &tokens)? {
            let columns = self.cursor(&fetch.cursor)?.columns;
            return Ok(Statement::new(Action::Fetch { fetch, columns }));
        }
        drop(tokens);
        Ok(Statement::new(Action::Query(Box::pin(self.query(text, Excerpt::whole(text), types)).await?)))
    }

    /// Has the engine understand a part of the client's `text`.
    async fn query(&self, text: &str, part: Excerpt, types: &[Option<Type>]) -> Result<Query, Problem> {
        let (session, facts, mut types) = (self.session.clone(), self.facts.clone(), types.to_vec());
        let (written, has_places) = (text.to_owned(), part.has_places);
        let mut path = facts.variables().search_path();
        path.retain(|schema| schema != "$user" && schema != "pg_catalog");
        let preparing = apart::apart(move || async move {
            let statement = session.parse_postgres(&part.text)?;
            let (mut needs_listing, mut assignments) = (false, Vec::new());
            if let Some(query) = statement.outline() {
                needs_listing = catalog_use::needs_listing(&query);
                types = catalog_use::parameter_types(&query, &types);
                assignments.extend(settings(&query).into_iter().filter(|_| statement.is_query()));
            }
            if needs_listing {
                // The resolver may compute constants.
                facts.listing().await?;
            }
            let declared: Vec<_> =
                types.iter().map(|wire| lake_pg_values::Type::from_name(wire.as_ref()?.name())).collect();
            let prepared = Box::pin(session.prepare_postgres(statement, &declared, &path)).await?.with_text(&written);
            Ok(Query::new(Held::new(prepared), &types, needs_listing, assignments))
        });
        self.interrupts.unless(preparing).await?.map_err(|error| {
            let mut problem = Problem::from(error);
            if !has_places {
                problem.message = place::leading(&problem.message).1.to_owned();
            }
            located(text, problem)
        })
    }

    /// Runs a statement. `is_failed` says that the transaction block has failed before.
    ///
    /// # Errors
    /// What is wrong with it by now. What a query meets on its way is in its rows.
    pub async fn run(
        &self,
        statement: &Statement,
        parameters: Vec<ScalarValue>,
        is_failed: bool,
    ) -> Result<Answer, Problem> {
        let action = statement.action();
        if is_failed && !matches!(action, Action::Command(command) if commands::ends_failure(command)) {
            let message = "current transaction is aborted, commands ignored until end of transaction block";
            return Err(Problem::new("25P02", message));
        }
        match action {
            Action::Command(command) => self.command(command, is_failed).await,
            Action::Query(query) => match self.start(query, parameters).await? {
                warehouse::Answer::Rows(stream) => {
                    Ok(Answer::Rows(Rows { tag: "SELECT", columns: query.columns(), batches: batches(stream) }))
                }
                warehouse::Answer::Done { command, rows, .. } => Ok(Answer::Done { command, rows }),
            },
            Action::Copy { query, format } => match self.start(query, parameters).await? {
                warehouse::Answer::Rows(stream) => {
                    let rows = Rows { tag: "COPY", columns: query.columns(), batches: batches(stream) };
                    Ok(Answer::Copy { rows, format: format.clone() })
                }
                warehouse::Answer::Done { .. } => Err(Problem::new("42601", "COPY takes a query that gives rows")),
            },
            Action::Declare { name, is_held, query } => self.declare(name, *is_held, query, parameters).await,
            Action::Fetch { fetch, columns } => {
                let cursor = self.cursor(&fetch.cursor)?;
                Ok(Answer::Rows(Rows { tag: "FETCH", columns: columns.clone(), batches: cursor.fetch(fetch.rows) }))
            }
        }
    }

    async fn start(&self, query: &Query, parameters: Vec<ScalarValue>) -> Result<warehouse::Answer, Problem> {
        if query.is_command() && self.facts.variables().is_read_only() {
            return Err(Problem::new("25006", "cannot change anything in a read-only transaction"));
        }
        for setting in &query.settings {
            if let Some((assignment, is_local)) = setting.assignment(&parameters) {
                self.set(&[assignment], is_local)?;
            }
        }
        if query.needs_listing {
            self.interrupts.unless(self.facts.listing()).await??;
        }
        let running = self.interrupts.unless(apart::run(&self.session, &query.prepared, parameters)).await?;
        Ok(running?)
    }

    /// The number of a statement that waits in the queue, as it changes; 0 once it runs.
    pub(crate) fn queue_number(&self) -> watch::Receiver<usize> {
        self.session.queue_number()
    }

    /// The pool of its user, where pools are defined.
    pub(crate) fn pool_name(&self) -> Option<&str> {
        self.session.pool().map(|pool| pool.name.as_str())
    }

    /// What the last statement warns of.
    pub(crate) fn take_warning(&self) -> Option<String> {
        self.session.take_warning()
    }

    /// Whether a transaction has begun and not ended.
    pub fn is_in_block(&self) -> bool {
        self.state.lock().transaction.is_some()
    }

    /// Remembers the name of a prepared statement.
    pub(crate) fn note_statement(&self, name: &str) {
        self.state.lock().statements.insert(name.to_owned());
    }

    /// The names of all prepared statements, which are forgotten.
    pub(crate) fn take_statements(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.state.lock().statements)
    }

    /// Whether there was a prepared statement of that name, which is forgotten.
    pub(crate) fn forget_statement(&self, name: &str) -> bool {
        self.state.lock().statements.remove(name)
    }
}

/// The problem with its place, which the message begins with, or which is that of the name that it is about.
fn located(text: &str, mut problem: Problem) -> Problem {
    let (location, message) = place::leading(&problem.message);
    let place = match location {
        Some(location) => place::character(text, location),
        None => tokens(text).ok().and_then(|tokens| place::mentioned(text, &tokens, message)),
    };
    if let Some(name) = tokens(text).ok().and_then(|tokens| place::double_quoted(&tokens, message)) {
        let quotes =
            format!("double quotes name a column, and a text takes single quotes: '{}'", name.replace('\'', "''"));
        problem.hint = Some(match &problem.hint {
            Some(hint) if hint.contains("did you mean") => hint.clone(),
            Some(hint) => format!("{hint}; {quotes}"),
            None => quotes,
        });
    }
    let is_syntax = problem.state == "42601" && message.starts_with("expected ");
    problem.message = if is_syntax { place::syntax_error(message) } else { message.to_owned() };
    problem.at(place)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_of_the_engine_has_its_place_in_the_clients_text() {
        let text = "SELECT\n  amuont FROM gold.sales";
        let with_place = located(text, Problem::new("42703", "2:3: there is no column 'amuont'"));
        assert_eq!((with_place.place, with_place.message.as_str()), (Some(10), "there is no column 'amuont'"));
        let without = located(text, Problem::new("42703", "there is no column 'amuont'"));
        assert_eq!(without.place, Some(10));
    }

    #[test]
    fn a_missing_column_between_double_quotes_may_be_meant_as_a_text() {
        let hint = |value: &str, hint: &str| {
            let problem = Problem::new("42703", "there is no column 'Bonn'").with_hint(hint);
            located(&format!("SELECT * FROM t WHERE city = {value}"), problem).hint.unwrap()
        };
        let expected = "expected city; double quotes name a column, and a text takes single quotes: 'Bonn'";
        assert_eq!(hint("\"Bonn\"", "expected city"), expected);
        assert_eq!(hint("Bonn", "expected city"), "expected city");
        assert_eq!(hint("t.\"Bonn\"", "expected city"), "expected city");
        assert_eq!(hint("\"Bonn\"", "did you mean 'bonn'?"), "did you mean 'bonn'?");
    }
}
