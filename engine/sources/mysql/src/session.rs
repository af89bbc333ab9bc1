//! One connection to a server. Edge.

use std::time::Duration;

use futures::FutureExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::tls::system_certificates;
use lake_engine_stores::{Connection, Purpose as FileUse, Stores};
use mysql_async::prelude::Queryable;
use mysql_async::{
    ClientIdentity, Column, Conn, DriverError, Error, OptsBuilder, QueryResult, Row, SslOpts, TextProtocol, Value,
};
use tokio::time::timeout;

use crate::options::{Options, Place, SslMode};
use crate::types::Typing;
use crate::{Purpose, errors};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const KEEPALIVE: Duration = Duration::from_secs(30);
/// The server would give up a reader whose consumer pauses for a minute.
const FOR_READING: &str =
    "SET NAMES utf8mb4; SET net_write_timeout = 86400, lock_wait_timeout = 600; SET SESSION TRANSACTION READ ONLY";
/// Without a strict mode the server stores another value in the place of one that does not fit. `encode` relies on the other mode.
const FOR_WRITING: &str = "SET NAMES utf8mb4; SET autocommit = 1, wait_timeout = 86400, lock_wait_timeout = 120, innodb_lock_wait_timeout = 120, \
                           sql_mode = CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES')";

/// When it is dropped, the server takes back its transaction.
pub struct Session {
    /// `None` only while it is dropped.
    connection: Option<Conn>,
    options: Options,
    /// The connection and its server, for messages.
    target: String,
    purpose: Purpose,
    /// The server's `max_allowed_packet`, in a session that writes.
    max_statement_bytes: Option<usize>,
}

impl Session {
    /// # Errors
    /// `denied` for a refused login; `unavailable` when the server cannot be reached; `not-found` for a missing database;
    /// `invalid-job` for a URL or a certificate that cannot be used.
    pub async fn open(stores: &Stores, name: &str, purpose: Purpose, typing: &Typing) -> Result<Self> {
        let profile = stores.connection(name)?;
        let options = Options::parse(&profile, name)?;
        let target = format!("connection '{name}' to {}:{}", options.place.host, options.place.port);
        if *typing == Typing::Job && options.time_zone.is_some() {
            let message = format!("{target} names a time zone, and jobs read and write times in UTC: leave it out");
            return Err(EngineError::invalid("source-connection", message));
        }
        let tls = tls_options(&options, &profile).await.map_err(|error| error.within(&target))?;
        let connected = timeout(CONNECT_TIMEOUT, connect(&options, tls)).await;
        let connected = connected.map_err(|_| errors::unreachable(&target, &"no answer within 10 s"))?;
        let connection = connected.map_err(|error| errors::of_connecting(&error, &target))?;
        let mut session = Self { connection: Some(connection), options, target, purpose, max_statement_bytes: None };
        session.run(if purpose == Purpose::Read { FOR_READING } else { FOR_WRITING }).await?;
        if purpose == Purpose::Write {
            let limit = session.strings("SELECT @@max_allowed_packet").await?.concat().pop();
            session.max_statement_bytes = limit.and_then(|bytes| bytes.parse().ok());
        }
        if *typing == Typing::Job {
            // Otherwise the server takes a key of 0 for the wish to count one.
            let mode = "CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'NO_AUTO_VALUE_ON_ZERO')";
            session.run(&format!("SET time_zone = '+00:00', sql_mode = {mode}")).await?;
        }
        Ok(session)
    }

    /// What its URL says.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Runs statements, up to the first that fails.
    ///
    /// # Errors
    /// The server's class.
    pub async fn run(&mut self, statements: &str) -> Result<()> {
        // The driver would close the connection, over which a new table has yet to be dropped.
        if self.max_statement_bytes.is_some_and(|limit| statements.len() >= limit) {
            return Err(errors::row_too_large(&self.target));
        }
        let done = self.connection()?.query_drop(statements).await;
        done.map_err(|error| self.explain(&error))
    }

    /// The rows of a statement as strings. NULL is an empty one.
    ///
    /// # Errors
    /// The server's class.
    pub async fn strings(&mut self, statement: &str) -> Result<Vec<Vec<String>>> {
        let rows = self.connection()?.query::<Row, _>(statement).await;
        let string = |value: Value| match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            _ => String::new(),
        };
        let strings = |row: Row| row.unwrap_raw().into_iter().flatten().map(string).collect();
        Ok(rows.map_err(|error| self.explain(&error))?.into_iter().map(strings).collect())
    }

    /// Whether the server has something to say about the last statement.
    pub fn has_warnings(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.get_warnings() > 0)
    }

    /// The columns of a query without rows.
    pub(crate) async fn describe(&mut self, query: &str) -> Result<Vec<Column>> {
        let connection = self.connection()?;
        let described = async {
            // Only one statement can be prepared, so no text of a user hides a second one.
            connection.prep(query).await?;
            let result = connection.query_iter(query).await?;
            let columns = result.columns_ref().to_vec();
            result.drop_result().await.map(|()| columns)
        };
        described.await.map_err(|error| self.explain(&error))
    }

    /// Sends a query, whose rows [`Self::fetch`] gives.
    pub(crate) async fn start(&mut self, query: &str) -> Result<()> {
        let started = self.connection()?.query_iter(query).await.map(drop);
        started.map_err(|error| self.explain(&error))
    }

    /// Hands rows to `take` while it answers `true`. Returns whether more may follow.
    pub(crate) async fn fetch(&mut self, mut take: impl FnMut(&Row) -> bool) -> Result<bool> {
        let mut result = QueryResult::<TextProtocol>::new(self.connection()?);
        loop {
            match result.next().await {
                Ok(Some(row)) if take(&row) => {}
                Ok(row) => return Ok(row.is_some()),
                Err(error) => return Err(self.explain(&error)),
            }
        }
    }

    fn connection(&mut self) -> Result<&mut Conn> {
        self.connection.as_mut().ok_or_else(|| EngineError::internal("the session is closed"))
    }

    fn explain(&self, error: &Error) -> EngineError {
        errors::of_statement(error, &self.target, self.purpose)
    }
}

impl Drop for Session {
    /// Left to itself, the driver would first read all remaining rows of a cancelled query.
    fn drop(&mut self) {
        drop(self.connection.take().and_then(|connection| connection.disconnect().now_or_never()));
    }
}

async fn connect(options: &Options, tls: Option<SslOpts>) -> Result<Conn, Error> {
    let Place { host, port, database } = &options.place;
    let plain = OptsBuilder::default()
        .ip_or_hostname(host)
        .tcp_port(*port)
        .db_name(Some(database).filter(|name| !name.is_empty()))
        .user(Some(&options.user))
        .pass(Some(&options.password))
        .tcp_keepalive(Some(KEEPALIVE))
        // The server would name a path of this host.
        .prefer_socket(false);
    match Conn::new(plain.clone().ssl_opts(tls)).await {
        Err(Error::Driver(DriverError::NoClientSslFlagFromServer)) if options.ssl_mode == SslMode::Preferred => {
            Conn::new(plain).await
        }
        connected => connected,
    }
}

async fn tls_options(options: &Options, profile: &Connection) -> Result<Option<SslOpts>> {
    if options.ssl_mode == SslMode::Disabled {
        return Ok(None);
    }
    // The driver takes the provider of the process, and rustls chooses none when two are compiled in.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let read = async |path: &std::path::Path| {
        profile.access.check(FileUse::Secret, path)?;
        let content = tokio::fs::read(path).await;
        content
            .map_err(|error| EngineError::invalid("source-tls", format!("{} cannot be read: {error}", path.display())))
    };
    let mut tls = SslOpts::default().with_danger_accept_invalid_certs(options.ssl_mode != SslMode::Verified);
    if let Some(path) = &options.authority {
        tls = tls.with_root_certs(vec![read(path).await?.into()]).with_disable_built_in_roots(true);
    } else if options.ssl_mode == SslMode::Verified {
        tls = tls.with_root_certs(system_certificates().iter().map(|root| root.to_vec().into()).collect());
    }
    if let Some((certificate, key)) = options.certificate.as_ref().zip(options.key.as_ref()) {
        tls = tls
            .with_client_identity(Some(ClientIdentity::new(read(certificate).await?.into(), read(key).await?.into())));
    }
    Ok(Some(tls))
}
