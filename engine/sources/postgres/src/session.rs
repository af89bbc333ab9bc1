//! A session at a PostgreSQL server: one read-only transaction and what is set in it. Edge.
//!
//! Settings hold for the transaction alone (`SET LOCAL`): behind a pooler the next client gets the same connection.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use datafusion::common::runtime::SpawnedTask;
use lake_engine_base::{EngineError, Result};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::{Client, Connection, CopyOutStream, Error, SimpleQueryMessage, SimpleQueryRow, Statement};

use super::connect::Server;
use super::options::Role;
use super::snapshot::Held;
use super::{errors, sql};

const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Tasks need no more: the holder of the snapshot has the locks already. A task that has to wait for one nevertheless
/// waits behind a session that waits for the holder, and would close the table to everybody until the step ends.
const LOCK_TIMEOUT: &str = "3s";

/// Text forms are the same in driver and tasks whatever the role's defaults are, and long reads are not cut off.
pub(super) const SETTINGS: [(&str, &str); 8] = [
    ("statement_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
    ("TimeZone", "UTC"),
    ("DateStyle", "ISO, YMD"),
    ("IntervalStyle", "postgres"),
    ("extra_float_digits", "3"),
    ("bytea_output", "hex"),
    ("standard_conforming_strings", "on"),
];

/// By the first version that has them. Not every server allows them: on Windows, for example, none can tell that its
/// client is gone.
const WISHES: [(u32, &str, &str); 2] = [
    // An abandoned query ends soon, even when it is not sending rows.
    (14, "client_connection_check_interval", "5s"),
    (17, "transaction_timeout", "0"),
];

/// When the server was started: no other one has the same moment, to the microsecond.
const STARTED: &str =
    "SELECT to_char(pg_postmaster_start_time() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US') AS started";

/// A session; those of sources are read-only. Dropping it closes its socket at once; [`Session::close`] says good-bye first.
pub struct Session {
    client: Client,
    socket: SpawnedTask<()>,
    fault: Arc<OnceLock<EngineError>>,
    statements: Mutex<BTreeMap<String, Statement>>,
    /// Prepared statements outlive their transactions, which poolers do not allow.
    pub(super) keeps_statements: bool,
    /// Major version of the server; 0 when it does not say.
    pub(super) server_version: u32,
    /// Where it is.
    pub(super) server: Server,
}

impl Session {
    /// A session over an open connection.
    pub(super) fn over<S, T>(client: Client, connection: Connection<S, T>, server: Server) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let server_version = connection.parameter("server_version").map_or(0, major_version);
        let fault = Arc::new(OnceLock::new());
        let slot = Arc::clone(&fault);
        let socket = SpawnedTask::spawn(async move {
            // The connection is dropped after its error is kept, so that its callers find out why it is closed.
            let mut connection = pin!(connection);
            if let Err(error) = connection.as_mut().await {
                let _ = slot.set(errors::of_statement(&error, None));
            }
        });
        Self { client, socket, fault, statements: Mutex::default(), keeps_statements: false, server_version, server }
    }

    /// Whether the server is of the kind that a connection wants.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn has_role(&self, role: Role) -> Result<bool> {
        if role == Role::Any {
            return Ok(true);
        }
        let recovers = self.value("SELECT pg_is_in_recovery()").await? == "t";
        let reads_only = recovers || self.value("SHOW default_transaction_read_only").await? == "on";
        Ok(match role {
            Role::Any | Role::PreferStandby => true,
            Role::ReadWrite => !reads_only,
            Role::ReadOnly => reads_only,
            Role::Primary => !recovers,
            Role::Standby => recovers,
        })
    }

    /// Begins the transaction that looks at a relation and then exports a snapshot. Each statement sees what is committed
    /// before it, so that one that had to wait for a lock sees what it waited for.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn begin(&self) -> Result<()> {
        self.run(&begin("READ COMMITTED")).await?;
        self.wish().await
    }

    /// Begins a transaction that sees what the snapshot sees. False when this is another server than the snapshot's.
    ///
    /// # Errors
    /// `unavailable` with code `source-snapshot` when the snapshot is gone.
    pub(super) async fn join(&self, held: &Held) -> Result<bool> {
        self.run(&begin("REPEATABLE READ")).await?;
        // Servers count their snapshots: this one may have another of the same name.
        let statement = format!("SET TRANSACTION SNAPSHOT {}", sql::literal(&held.id));
        match self.client.batch_execute(&statement).await {
            Ok(()) if self.started().await? == held.started => {}
            Ok(()) => return Ok(false),
            Err(error) if error.as_db_error().is_some() => {
                self.run("ROLLBACK").await?;
                return if self.started().await? == held.started {
                    Err(errors::of_snapshot(&error))
                } else {
                    Ok(false)
                };
            }
            Err(error) => return Err(self.explain(&error, None)),
        }
        self.wish().await?;
        Ok(true)
    }

    /// When the server was started.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn started(&self) -> Result<String> {
        self.value(STARTED).await
    }

    /// Whether another session waits for a lock that one of these processes of the server has.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn is_waited_for(&self, processes: &[i32]) -> Result<bool> {
        if processes.is_empty() {
            return Ok(false);
        }
        let processes: Vec<String> = processes.iter().map(ToString::to_string).collect();
        let query = format!(
            "SELECT count(*) FROM pg_locks WHERE NOT granted AND pg_blocking_pids(pid) && '{{{}}}'::int[]",
            processes.join(",")
        );
        Ok(self.value(&query).await? != "0")
    }

    /// The client, for queries whose errors go through [`Self::explain`].
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A query that each round repeats. Planning one over the catalogue takes longer than running it.
    ///
    /// # Errors
    /// The statement's class.
    pub(super) async fn prepared(&self, query: &str) -> Result<Statement> {
        let known = self.statements.lock().get(query).cloned();
        if let Some(statement) = known {
            return Ok(statement);
        }
        let statement = self.client.prepare(query).await.map_err(|error| self.explain(&error, None))?;
        if self.keeps_statements {
            self.statements.lock().insert(query.to_owned(), statement.clone());
        }
        Ok(statement)
    }

    /// Runs statements without an answer.
    ///
    /// # Errors
    /// The statement's class.
    pub async fn run(&self, statements: &str) -> Result<()> {
        self.client.batch_execute(statements).await.map_err(|error| self.explain(&error, None))
    }

    /// Locks the tables that `from` reads, as any SELECT does, until the transaction ends.
    ///
    /// # Errors
    /// `unavailable` with code `source-locked` when another session has one of them locked for longer than [`LOCK_TIMEOUT`].
    pub(super) async fn lock(&self, from: &str) -> Result<()> {
        self.run(&format!("EXPLAIN SELECT * FROM {from}")).await
    }

    /// Ends the short wait for locks, when all tables are locked: functions in a query may wait for locks of their own.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn wait_for_rows(&self) -> Result<()> {
        self.run("SET LOCAL lock_timeout = 0").await
    }

    /// Starts `COPY … TO STDOUT`.
    ///
    /// # Errors
    /// The statement's class.
    pub(super) async fn copy_out(&self, statement: &str) -> Result<CopyOutStream> {
        self.client.copy_out(statement).await.map_err(|error| self.explain(&error, None))
    }

    /// The classed error of a statement; of a closed connection, the reason for its end.
    pub fn explain(&self, error: &Error, query: Option<&str>) -> EngineError {
        if error.is_closed()
            && let Some(fault) = self.fault.get()
        {
            return fault.clone();
        }
        errors::of_statement(error, query)
    }

    /// Ends the session in an orderly way, so that the server does not log a lost client.
    pub async fn close(self) {
        let Self { client, socket, .. } = self;
        drop(client);
        // After the time limit the socket is simply closed.
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, socket).await;
    }

    /// Sets what not every server allows, in the transaction that has begun.
    ///
    /// # Errors
    /// The server's class.
    pub async fn wish(&self) -> Result<()> {
        for (_, name, value) in WISHES.iter().filter(|(since, ..)| self.server_version >= *since) {
            let set = format!("SAVEPOINT wish; SET LOCAL {name} = '{value}'; RELEASE SAVEPOINT wish");
            match self.client.batch_execute(&set).await {
                Err(error) if error.as_db_error().is_some() => {
                    tracing::debug!(name, %error, "setting refused by the server");
                    self.run("ROLLBACK TO SAVEPOINT wish; RELEASE SAVEPOINT wish").await?;
                }
                set => set.map_err(|error| self.explain(&error, None))?,
            }
        }
        Ok(())
    }

    /// The first row of a query, whose values are text; `None` when it gives none.
    pub(super) async fn row(&self, query: &str) -> Result<Option<SimpleQueryRow>> {
        let answer = self.client.simple_query(query).await.map_err(|error| self.explain(&error, None))?;
        Ok(answer.into_iter().find_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        }))
    }

    /// The one value of a query, as text; empty when there is none.
    pub(super) async fn value(&self, query: &str) -> Result<String> {
        let row = self.row(query).await?;
        Ok(row.and_then(|row| row.get(0).map(ToOwned::to_owned)).unwrap_or_default())
    }
}

fn begin(isolation: &str) -> String {
    let mut begin = format!("BEGIN ISOLATION LEVEL {isolation} READ ONLY; SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'");
    for (name, value) in SETTINGS {
        begin.push_str(&format!("; SET LOCAL {name} = '{value}'"));
    }
    begin
}

/// `15` of `15.13 (Debian …)` and of `16beta1`.
fn major_version(text: &str) -> u32 {
    text.chars().take_while(char::is_ascii_digit).collect::<String>().parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_read_from_what_servers_say() {
        assert_eq!(major_version("15.13 (Debian 15.13-0)"), 15);
        assert_eq!(major_version("16beta1"), 16);
        assert_eq!(major_version(""), 0);
    }
}
