//! The engine's work, each piece on a thread of its own. Edge.
//!
//! Its futures hold plans and trees of SQL, whose types contain each other in circles. That such a future may move from thread
//! to thread takes the compiler minutes to prove, for every task of a client. Here only what goes in and comes out moves.

use std::future::Future;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::common::ScalarValue;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::StreamExt as _;
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::program_activity::Action;
use lake_engine_base::statement_settings::StatementSettings;
use lake_engine_base::{EngineError, Result, author, cancellation};
use lake_engine_delta::{LiveFile, Snapshot};
use lake_engine_warehouse::{Answer, Entry, Grants, LocalVariables, Part, Prepared, Session, User, Warehouse};
use lake_job::TableName;
use lake_proto::program::STACK_BYTES;
use lake_syntax::{Query, Statement};
use tokio_util::sync::CancellationToken;

use crate::compute;
use crate::held::Held;

/// Understands a text.
///
/// # Errors
/// As [`Session::prepare`].
pub async fn prepare(session: &Held<Session>, text: &str) -> Result<Held<Prepared>> {
    let (session, text) = (session.clone(), text.to_owned());
    apart(move || async move { session.prepare(&text).await.map(Held::new) }).await
}

/// The same for a statement that has been parsed, or made of messages.
///
/// # Errors
/// As [`Session::prepare_statement`].
pub async fn prepare_statement(session: &Held<Session>, statement: Statement) -> Result<Held<Prepared>> {
    let session = session.clone();
    apart(move || async move { session.prepare_statement(statement).await.map(Held::new) }).await
}

/// The rows of a query as a table.
///
/// # Errors
/// As [`Session::relation`].
pub async fn relation(session: &Held<Session>, query: Query) -> Result<Arc<dyn TableProvider>> {
    let session = session.clone();
    apart(move || async move { session.relation(query).await }).await
}

/// Starts a statement. Its rows are made on the compute threads, not on that of their reader.
///
/// # Errors
/// As [`Session::run`].
pub async fn run(session: &Held<Session>, prepared: &Held<Prepared>, values: Vec<ScalarValue>) -> Result<Answer> {
    let (session, prepared) = (session.clone(), prepared.clone());
    Ok(match apart(move || async move { session.run(&prepared, values).await }).await? {
        Answer::Rows(rows) => {
            Answer::Rows(Box::pin(RecordBatchStreamAdapter::new(rows.schema(), compute::offload(rows.boxed()))))
        }
        done @ Answer::Done { .. } => done,
    })
}

/// The parts of an answer.
///
/// # Errors
/// As [`Session::parts`].
pub async fn parts(session: &Held<Session>, prepared: &Held<Prepared>, values: Vec<ScalarValue>) -> Result<Vec<Part>> {
    let (session, prepared) = (session.clone(), prepared.clone());
    apart(move || async move { session.parts(&prepared, values).await }).await
}

/// Makes the changes of a transaction.
///
/// # Errors
/// As [`Session::commit`].
pub async fn commit(session: &Held<Session>) -> Result<()> {
    let session = session.clone();
    apart(move || async move { session.commit().await }).await
}

/// As [`Session::check_role`].
pub async fn check_role(session: &Held<Session>, role: String) -> Result<()> {
    let session = session.clone();
    apart(move || async move { session.check_role(&role).await }).await
}

/// What a session sees.
///
/// # Errors
/// As [`Session::entries`].
pub async fn entries_of(session: Held<Session>) -> Result<Arc<Vec<Entry>>> {
    apart(move || async move { session.entries().await }).await
}

/// What a warehouse has.
///
/// # Errors
/// As [`Warehouse::entries`].
pub async fn entries(warehouse: &Held<Arc<Warehouse>>) -> Result<Arc<Vec<Entry>>> {
    let warehouse = warehouse.clone();
    apart(move || async move { warehouse.entries().await }).await
}

/// As [`Warehouse::preload`].
pub async fn preload(warehouse: &Held<Arc<Warehouse>>) -> Result<usize> {
    let warehouse = warehouse.clone();
    apart(move || async move { warehouse.preload().await }).await
}

/// Who may do what.
///
/// # Errors
/// As [`Warehouse::grants`].
pub async fn grants(warehouse: &Held<Arc<Warehouse>>) -> Result<Arc<Grants>> {
    let warehouse = warehouse.clone();
    apart(move || async move { warehouse.grants().await }).await
}

/// A table of a warehouse, if it is there, for a user who may read it.
///
/// # Errors
/// As [`Warehouse::table`].
pub async fn table(warehouse: &Held<Arc<Warehouse>>, name: TableName, user: User) -> Result<Option<Snapshot>> {
    let warehouse = warehouse.clone();
    apart(move || async move { warehouse.table(&name, &user).await }).await
}

/// As [`Warehouse::table_definition`].
pub async fn table_definition(
    warehouse: &Held<Arc<Warehouse>>,
    name: TableName,
    user: User,
) -> Result<Option<Snapshot>> {
    let warehouse = warehouse.clone();
    apart(move || async move { warehouse.table_definition(&name, &user).await }).await
}

/// The data files of a table.
///
/// # Errors
/// As [`Snapshot::live_files`].
pub async fn files(table: &Snapshot) -> Result<Arc<[LiveFile]>> {
    let table = table.clone();
    apart(move || async move { table.live_files().await }).await
}

/// Runs the future that `work` makes, with its tasks on the compute threads. Dropping this one drops that one, too,
/// or ends its planning at the next checkpoint.
///
/// # Errors
/// Its own; `internal` when it panics.
pub async fn apart<T, W, F>(work: W) -> Result<T>
where
    T: Send + 'static,
    W: FnOnce() -> F + Send + 'static,
    F: Future<Output = Result<T>>,
{
    let (runtime, dropped) = (compute::handle(), CancellationToken::new());
    let _guard = dropped.clone().drop_guard();
    let (locals, gate, budget) = (LocalVariables::current(), CommitGate::current(), compute::new_budget());
    let (user, action) = (author::current(), Action::current());
    let settings = StatementSettings::current();
    let working = compute::handle().spawn_blocking(move || {
        runtime.block_on(async move {
            let token = dropped.clone();
            let scoped =
                budget.scope(gate.scope(locals.scope(Box::pin(author::scope(user, Action::scope(action, work()))))));
            tokio::select! {
                biased;
                () = dropped.cancelled() => None,
                done = cancellation::scope(move || token.is_cancelled(), settings.scope(scoped)) => Some(done),
            }
        })
    });
    let done = working.await.map_err(|error| EngineError::internal(format!("a statement panicked: {error}")))?;
    done.unwrap_or_else(|| Err(EngineError::internal("a statement was given up")))
}

/// Starts work that may last as long as the gateway. It has a thread of its own, because those of [`apart`] are few.
///
/// # Errors
/// `internal` when the operating system gives no thread.
pub fn start_thread<W, F>(name: &str, work: W) -> Result<()>
where
    W: FnOnce() -> F + Send + 'static,
    F: Future<Output = ()>,
{
    let (runtime, thread) = (compute::handle(), std::thread::Builder::new().name(name.to_owned()));
    let started = thread.stack_size(STACK_BYTES).spawn(move || runtime.block_on(Box::pin(work())));
    started.map(drop).map_err(|error| EngineError::internal(format!("cannot start a thread: {error}")))
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn work_that_does_not_yield_ends_at_its_next_checkpoint() {
        let ((started, starting), (checked, outcome)) = (oneshot::channel(), oneshot::channel());
        let (resume, paused) = std::sync::mpsc::sync_channel(1);
        let waiting = apart(move || async move {
            started.send(cancellation::checkpoint().is_ok()).unwrap();
            paused.recv().unwrap();
            checked.send(cancellation::checkpoint().is_ok()).unwrap();
            Ok(())
        });
        tokio::select! {
            _ = waiting => panic!("it is paused"),
            may_go_on = starting => assert!(may_go_on.unwrap()),
        }
        resume.send(()).unwrap();
        assert!(!outcome.await.unwrap());
    }

    #[tokio::test]
    async fn work_ends_when_nobody_waits_for_it() {
        let (started, starting) = oneshot::channel();
        let (held, mut given_up) = oneshot::channel::<()>();
        let waiting = apart(move || async move {
            started.send(()).unwrap();
            std::future::pending::<()>().await;
            drop(held);
            Ok(())
        });
        tokio::select! {
            _ = waiting => panic!("it never ends by itself"),
            begun = starting => begun.unwrap(),
        }
        // Its values are dropped with it.
        assert!((&mut given_up).await.is_err());
        assert_eq!(apart(|| async { Ok(7) }).await.unwrap(), 7);
    }
}
