//! Statements of a browser, in a session like those of other clients: what holds for them holds here. Edge.

use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::SchemaRef;
use futures::{FutureExt as _, StreamExt as _};
use lake_engine_base::EngineError;
use lake_engine_warehouse::{Answer as EngineAnswer, Caller, Right, Scope};
use lake_gateway_base::interrupts::{deadline, interruptible, timed_out};
use lake_gateway_base::problem::Problem;
use lake_gateway_base::{apart, compute};
use lake_gateway_postgres::catalog::Listing;
use lake_gateway_postgres::connection::Connection;
use lake_gateway_postgres::connection::answer::{Answer, Batches};
use lake_gateway_postgres::statement::pieces::pieces;
use lake_gateway_postgres::wire::Shared;
use lake_job::{Language, TableName};
use lake_job_sql::script::Script;
use lake_web::pages::gateway::{Column, Dialect, Failure, Grid};
use tokio::sync::OwnedSemaphorePermit;

use super::{postgres, spark};

/// Text that a page has of an answer, whatever the number of its rows.
const MOST_BYTES: usize = 8 << 20;
/// The SQLSTATE of a change where only queries may run.
const READ_ONLY: &str = "25006";

/// The session of one request, with its place among the clients.
#[derive(Clone)]
pub(super) struct Session(Arc<(Connection, OwnedSemaphorePermit)>);

/// What the last statement of a text gives.
pub(super) enum Reply {
    Rows(Reading),
    /// In PostgreSQL's words.
    Done(String),
}

/// Rows as text. Dropping them ends the query.
pub(super) struct Reading {
    pub(super) columns: Vec<Column>,
    schema: SchemaRef,
    dialect: Dialect,
    session: Session,
    /// They end at the time limit, also while nobody reads them.
    batches: Batches,
}

impl Session {
    pub(super) async fn open(shared: &Shared, client: Caller, branch: Option<&str>) -> Result<Self, Problem> {
        Ok(Self(Arc::new(Box::pin(shared.connect(client, branch)).await?)))
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.0.0
    }

    /// The tables and views that the user sees.
    pub(super) async fn listing(&self) -> Result<Arc<Listing>, Problem> {
        Ok(Box::pin(self.connection().facts.listing()).await?)
    }

    /// Whether the user may change all of a table, as of the last listing.
    pub(super) fn owns(&self, table: &TableName) -> bool {
        self.connection().facts.allows(None, Right::Own, &Scope::Table(table.clone()))
    }

    /// Runs the statements of a text one after the other, until one fails. They may take `most` time, or less where the gateway
    /// says so.
    ///
    /// # Errors
    /// What is wrong with one of them, with its place in the text. What a query meets on its way is in its rows.
    pub(super) async fn ask(&self, text: &str, most: Option<Duration>) -> Result<Reply, Problem> {
        let connection = self.connection();
        let limit = connection.facts.variables().statement_timeout().into_iter().chain(most).min();
        let end = limit.and_then(deadline);
        let _running = connection.interrupts.begin(limit);
        let mut last = None;
        let pieces = pieces(text)?;
        for (piece, number) in pieces.iter().zip(1..) {
            if number == pieces.len() {
                connection.begin_single();
            } else {
                connection.begin_implicit();
            }
            let moved = |problem: Problem| Problem { place: problem.place.map(|place| place + piece.begin), ..problem };
            let statement = Box::pin(connection.prepare(piece.text, &[])).await.map_err(moved)?;
            last = Some(Box::pin(connection.run_in_turn(&statement, Vec::new(), false)).await.map_err(moved)?);
        }
        Box::pin(connection.commit_implicit()).await?;
        match last {
            Some(Answer::Rows(rows) | Answer::Copy { rows, .. }) => {
                let columns = postgres::columns(&rows.columns);
                let batches = interruptible(rows.batches, move || timed_out(end).boxed());
                Ok(Reply::Rows(Reading {
                    columns,
                    schema: rows.columns,
                    dialect: Dialect::Postgres,
                    session: self.clone(),
                    batches,
                }))
            }
            // The session ends with this answer, and the transaction with it.
            Some(Answer::Done { .. }) if connection.is_in_block() => {
                let problem = Problem::new("25000", "nothing was changed, because the transaction was not committed");
                Err(problem.with_hint("write COMMIT at the end"))
            }
            Some(Answer::Done { command, rows: Some(rows), .. }) => Ok(Reply::Done(format!("{command} {rows}"))),
            Some(Answer::Done { command, rows: None, .. }) => Ok(Reply::Done(command)),
            None => Err(no_statement()),
        }
    }

    /// The same in Spark's SQL, in which each statement commits by itself. With `is_read_only`, a change is refused.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub(super) async fn ask_spark(&self, text: &str, is_read_only: bool) -> Result<Reply, Problem> {
        let connection = self.connection();
        let limit = connection.facts.variables().statement_timeout();
        let (end, _running) = (limit.and_then(deadline), connection.interrupts.begin(limit));
        let session = connection.sibling_session(Language::Spark)?;
        let mut last = None;
        for statement in Script::read(text, Language::Spark).all() {
            let before = text.get(..statement.offset).unwrap_or_default().chars().count();
            let located = |error: EngineError| spark::located(error.into(), statement.text, before);
            let prepared =
                connection.interrupts.unless(apart::prepare(&session, statement.text)).await?.map_err(located)?;
            if is_read_only && !prepared.is_query() {
                return Err(Problem::new(READ_ONLY, "only a query can be downloaded"));
            }
            last = Some(
                connection.interrupts.unless(apart::run(&session, &prepared, Vec::new())).await?.map_err(located)?,
            );
        }
        match last.ok_or_else(no_statement)? {
            EngineAnswer::Rows(rows) => {
                let schema = rows.schema();
                // The rows may need the temporary tables of their session.
                let batches = rows.map(move |batch| {
                    let _held = &session;
                    batch.map_err(|error| Problem::from(EngineError::from(error)))
                });
                let batches = interruptible(batches.boxed(), move || timed_out(end).boxed());
                let columns = spark::columns(&schema);
                Ok(Reply::Rows(Reading { columns, schema, dialect: Dialect::Spark, session: self.clone(), batches }))
            }
            EngineAnswer::Done { command, rows: Some(rows), .. } => Ok(Reply::Done(format!("{command} {rows}"))),
            EngineAnswer::Done { command, rows: None, .. } => Ok(Reply::Done(command.to_string())),
        }
    }

    /// All rows of a query that gives few.
    pub(super) async fn rows(&self, text: &str, most: Option<Duration>) -> Result<Grid, Problem> {
        match Box::pin(self.ask(text, most)).await? {
            Reply::Rows(reading) => reading.first(usize::MAX).await,
            Reply::Done(_) => Ok(Grid::default()),
        }
    }
}

impl Reading {
    /// The next rows; `None` at their end.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Vec<Option<String>>>>, Problem> {
        let connection = self.session.connection();
        let running = connection.interrupts.begin(None);
        let next = connection.interrupts.unless(self.batches.next()).await;
        drop(running);
        let Some(batch) = next?.transpose()? else { return Ok(None) };
        let (_, zone) = connection.facts.variables().time_zone()?;
        let (schema, dialect) = (Arc::clone(&self.schema), self.dialect);
        compute::run(Box::pin(async move {
            match dialect {
                Dialect::Postgres => postgres::lines(&batch, &schema, &zone).map(Some),
                Dialect::Spark => spark::lines(&batch).map(Some),
            }
        }))
        .await
    }

    /// So many rows at most, and whether there are more.
    pub(super) async fn first(mut self, most: usize) -> Result<Grid, Problem> {
        let mut grid = Grid { columns: self.columns.clone(), ..Grid::default() };
        let mut bytes = 0;
        while let Some(lines) = self.next().await? {
            for line in lines {
                if grid.rows.len() == most || bytes > MOST_BYTES {
                    grid.is_cut = true;
                    return Ok(grid);
                }
                bytes += line.iter().flatten().map(String::len).sum::<usize>();
                grid.rows.push(line);
            }
        }
        Ok(grid)
    }
}

fn no_statement() -> Problem {
    Problem::new("42601", "there is no statement").with_hint("write one such as SELECT 1")
}

/// The problem as pages show it.
pub(super) fn failure(problem: Problem) -> Failure {
    let Problem { message, hint, place, .. } = problem;
    Failure { message, hint, place }
}
