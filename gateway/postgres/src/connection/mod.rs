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
use lake_syntax::{CopyDirection, CursorStatement, StatementKind};
use parking_lot::Mutex;
use pgwire::api::Type;
use tokio::sync::watch;

use self::answer::{Answer, Rows, batches};
use self::cursors::Cursor;
use self::prepared::{Action, Query, Statement};
use crate::catalog::{self, Backend, Facts, Identity};
use crate::parsing::offload;
use crate::statement::settings::settings;
use crate::statement::{catalog_use, copy, located, parse};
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
        let backend = Backend::new(identity, session.user(), interrupts.clone());
        let facts = Arc::new(Facts::new(backend, fixed.backends.clone(), warehouse, variables));
        facts.follow(&session);
        catalog::register(session.context(), fixed, &facts)?;
        let connection = Self { facts, interrupts, copied: Arc::default(), session, state: Mutex::default() };
        if let Some(role) = connection.facts.variables().role() {
            apart::check_role(&connection.session, role).await?;
        }
        connection.follow_variables().await?;
        Ok(connection)
    }

    /// A session of the same user on the same branch, in another language. It knows nothing of this one's transaction.
    ///
    /// # Errors
    /// `internal` when it cannot be made.
    pub fn sibling_session(&self, language: Language) -> Result<Held<Session>, Problem> {
        let session = self.facts.warehouse().session_of(Caller::clone(self.session.login()), language)?;
        session.set_role(self.session.role());
        Ok(Held::new(session))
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
        let statement = Box::pin(offload(&self.interrupts, text, parse)).await?;
        let kind = statement.kind.clone();
        let query = |kind| Box::pin(self.query(statement.with_kind(kind), types));
        Ok(Statement::new(match kind {
            StatementKind::Connection(command) => Action::Command(command),
            StatementKind::Copy(copy) => match copy.direction {
                CopyDirection::To(kind) => {
                    Action::Copy { format: copy::output_format(copy.options)?, query: query(kind).await? }
                }
                CopyDirection::From { table, columns } => {
                    Action::CopyFrom(Box::new(copy::copy_from(table, columns, copy.options, text)?))
                }
            },
            StatementKind::Cursor(CursorStatement::Declare { name, is_held, query: kind }) => {
                Action::Declare { name, is_held, query: query(*kind).await? }
            }
            StatementKind::Cursor(CursorStatement::Fetch(fetch)) => {
                Action::Fetch { columns: self.cursor(&fetch.cursor)?.columns, fetch }
            }
            kind => Action::Query(query(kind).await?),
        }))
    }

    /// Has the engine understand a statement.
    async fn query(&self, statement: lake_syntax::Statement, types: &[Option<Type>]) -> Result<Query, Problem> {
        let (session, facts, types) = (self.session.clone(), self.facts.clone(), types.to_vec());
        let text = statement.text.clone();
        let mut path = facts.variables().search_path();
        path.retain(|schema| schema != "$user" && schema != "pg_catalog");
        let preparing = apart::apart(move || async move {
            let needs_listing = catalog_use::needs_listing(&statement.tree);
            let types = catalog_use::parameter_types(&statement.tree, &types);
            let assignments = settings(&statement);
            if needs_listing {
                // The resolver may compute constants.
                facts.listing().await?;
            }
            let declared: Vec<_> =
                types.iter().map(|wire| lake_pg_values::Type::from_name(wire.as_ref()?.name())).collect();
            let prepared = Box::pin(session.prepare_postgres(statement, &declared, &path)).await?;
            Ok(Query::new(Held::new(prepared), &types, needs_listing, assignments))
        });
        self.interrupts.unless(preparing).await?.map_err(|error| located(&text, error.into()))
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
            Action::CopyFrom(_) => {
                Err(Problem::unsupported("COPY FROM STDIN needs a client that sends rows").with_hint("use psql"))
            }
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
