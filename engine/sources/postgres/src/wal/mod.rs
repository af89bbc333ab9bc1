//! Following a table by the database's log: a copy of it at one moment, then every change since. Edge.
//!
//! The driver reads the log and nobody else. A table of ours remembers its position there in the commit that has the rows, and
//! only after that the server may forget them: so each change comes once, wherever a run is cut.
//!
//! Rooms: `slot` (what the server keeps for a job), `client` (replication connections) with `tunnel` (their encryption), `copy`
//! (the first rows), `log` (reading what came after) with `kept` (its connections between rounds) and `shared` (one read for
//! several steps); `pgoutput` (messages of the log), `text` (its values), `rows` (what they make of a table) and `tape` (what
//! waits for other steps) are pure. `logged` says which tables can be followed.
//! `resume` says whether a position still holds, by `catalog` and the pure `fingerprint`, `timeline`, `trace` and `migrations`.
//! `keys` checks those of a table of ours, and `completion` asks the table for what its changes do not say.
//! Never here: what a table of ours remembers, and when.

mod catalog;
mod client;
mod completion;
mod copy;
mod fingerprint;
mod kept;
mod keys;
mod log;
mod logged;
mod migrations;
mod pgoutput;
mod resume;
mod rows;
mod shared;
mod slot;
mod tape;
mod text;
mod timeline;
mod trace;
mod tunnel;

use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_job::{DatabaseSource, Relation, change};

use self::client::Route;
pub use self::completion::Requirements;
use self::copy::CopyProvider;
use self::fingerprint::Catalog;
pub use self::fingerprint::{Baseline, Drift, DriftKind, Fingerprint, Usage};
pub use self::kept::Kept;
use self::kept::Stream;
use self::log::Entry;
pub use self::log::{End, Log};
use self::migrations::Migrations;
use self::rows::{Changes, Table, with_changes};
pub use self::rows::{Clock, Lookup, NOT_APPLIED};
use self::slot::Slot;
pub use self::slot::name as slot_name;
pub use self::trace::Commit;
use super::session::Session;
use super::snapshot::Held;
use super::{connect, types};

/// The first version that knows all options with which the log is asked for.
const OLDEST_SERVER: u32 = 14;
/// A slot that takes longer is worth a word, and a session that is silent for longer is given up.
const LONG_WAIT: Duration = Duration::from_secs(10);
/// How often a copy begins anew because its table was altered meanwhile.
const COPIES: usize = 10;
/// When the server was started, as the log counts time.
const STARTED_US: &str = "(extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint - 946684800000000";
/// What to do when the log cannot be read on. A history cannot be refreshed, and goes on with the second option.
pub const REMEDY: &str = "run the job with --full-refresh to copy the table again, with --start-at beginning to add \
                                 its rows to those that are there, or with --start-at now to go on with later changes";

/// A table of a database that can be followed, and what the server keeps of it.
pub struct Following<'a> {
    stores: &'a Arc<Stores>,
    source_name: &'a str,
    source: &'a DatabaseSource,
    session: Session,
    /// The connection that the last round has read from.
    stream: Option<Box<Stream>>,
    kept: Option<&'a Kept>,
    table: Table,
    /// FROM item, with alias `src`.
    from: String,
    /// Of the moment when the columns were looked at.
    catalog: Catalog,
    slot_name: &'a str,
    slot: Option<Slot>,
    is_published: bool,
    /// The number that a cluster of servers got when it was made: positions mean nothing to another one.
    pub system: String,
    started_us: i64,
}

/// All rows of a table at one moment.
pub struct Copied {
    pub rows: Arc<dyn TableProvider>,
    /// Which rows these are.
    pub pinned: String,
    /// The log has everything that came later behind this.
    pub position: u64,
    pub clock: Clock,
    pub fingerprint: Fingerprint,
}

/// Looks at a table that is to be followed, and changes nothing. What is `kept` for the slot is taken over.
///
/// # Errors
/// `invalid-job`: the server does not log what followers need (code `source-wal-level`), nothing identifies the table's rows
/// (code `source-no-key`), or it is no table (code `source-table`); as [`super::provider`].
pub async fn follow<'a>(
    source: &'a DatabaseSource,
    source_name: &'a str,
    stores: &'a Arc<Stores>,
    slot_name: &'a str,
    kept: Option<&'a Kept>,
) -> Result<Following<'a>> {
    let earlier = kept.and_then(|kept| kept.earlier(slot_name));
    let (session, stream) = Box::pin(enter(stores, &source.connection, earlier)).await?;
    let (table, from, catalog) = Box::pin(look(&session, source, stores, slot_name)).await?;
    let slot = slot::find(&session, slot_name).await?;
    let is_published = slot::is_published(&session, slot_name, table.id).await?;
    Box::pin(logged::check_publication(&session, slot_name, table.id, &table.name)).await?;
    let server =
        session.value(&format!("SELECT system_identifier || ' ' || {STARTED_US} FROM pg_control_system()")).await?;
    let parsed = server.split_once(' ').and_then(|(system, started)| Some((system.to_owned(), started.parse().ok()?)));
    let (system, started_us): (String, i64) =
        parsed.ok_or_else(|| EngineError::internal(format!("the server calls itself '{server}'")))?;
    Ok(Following {
        stores,
        source_name,
        source,
        session,
        stream,
        kept,
        table,
        from,
        catalog,
        slot_name,
        slot,
        is_published,
        system,
        started_us,
    })
}

impl Following<'_> {
    /// The table's columns, and those of [`lake_job::change`].
    pub fn schema(&self) -> SchemaRef {
        types::schema(&with_changes(&self.table.columns))
    }

    /// Ends its session.
    pub async fn close(self) {
        self.session.close().await;
    }

    /// Whether another session reads the slot, and is not just closing.
    pub async fn is_busy(&self) -> bool {
        slot::wait_until_free(&self.session, self.slot_name, slot::CLOSING).await.is_err()
    }

    /// What the job's users should know of the log that is kept for it.
    pub fn warning(&self) -> Option<String> {
        self.slot.and_then(|slot| slot.warning())
    }

    /// Why the log does not have everything behind `position` any more. None of it gets better by itself.
    pub fn obstacle(&self, position: u64) -> Option<EngineError> {
        match self.slot {
            None => Some(missing_slot(self.slot_name)),
            Some(slot) if slot.is_lost => Some(slot.lost(self.slot_name)),
            Some(slot) if slot.is_foreign => Some(slot::foreign(self.slot_name)),
            Some(slot) if slot.confirmed > position => {
                let message = format!(
                    "replication slot '{}' was made again or moved to {}, and the table has only what was changed before {}: {REMEDY}",
                    self.slot_name,
                    client::shown(slot.confirmed),
                    client::shown(position)
                );
                Some(EngineError::not_found(ErrorCode::SourceGap, message))
            }
            Some(_) => None,
        }
    }

    /// All rows as they are now. From here on the server keeps what comes later.
    ///
    /// # Errors
    /// `denied` when the connection's user may not follow changes, with what an administrator has to run; as [`client::route`] and
    /// [`super::provider`].
    pub async fn copy(mut self, clock: Clock) -> Result<Copied> {
        let connection = self.stores.connection(&self.source.connection)?;
        let started = self.session.started().await?;
        for _ in 0..COPIES {
            let fingerprint = Box::pin(self.publish()).await?;
            let route = self.route().await?;
            let now = self
                .session
                .value("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint - 946684800000000");
            let now_us: i64 = now.await?.parse().unwrap_or_default();
            let moment = Box::pin(noted(client::Moment::now(&route))).await?;
            let (id, server) = (moment.snapshot.clone(), self.session.server.clone());
            // Nobody waits for the process that has it: it ends before tasks begin.
            let held = Held { id, server, started: started.clone(), process: 0 };
            let session = connect::join(&connection, &self.source.connection, &held).await?;
            let rows = Box::pin(super::export(session, self.stores, self.source_name, self.source, None)).await?;
            // To a snapshot that is older, a table that was written anew is empty, and the fingerprint must not have a change
            // that the rows lack. Now the table is locked against that.
            let locked = rows.relation.table.as_ref().map_or(0, |table| table.oid);
            let found = catalog::read(&self.session, locked, self.slot_name).await?;
            if found.as_ref() != Some(&self.catalog) {
                tracing::info!(source = self.source_name, "the table was altered: its copy begins again");
                continue;
            }
            let (position, clock) = (moment.lsn, clock.next(moment.lsn, now_us));
            let (pinned, schema) = (rows.pinned(), self.schema());
            self.session.close().await;
            return Ok(Copied {
                rows: Arc::new(CopyProvider::new(rows, schema, clock)),
                pinned,
                position,
                clock,
                fingerprint,
            });
        }
        let message = format!("table {} was altered {COPIES} times while it was to be copied", self.table.name);
        Err(EngineError::unavailable(ErrorCode::SourceLocked, message))
    }

    /// The position behind everything that there is. From here on the server keeps what comes later.
    ///
    /// # Errors
    /// As [`Self::copy`].
    pub async fn now(self) -> Result<u64> {
        self.keep().await?;
        let position = client::position(&self.session.value("SELECT pg_current_wal_insert_lsn()").await?)?;
        self.session.close().await;
        Ok(position)
    }

    /// The changes behind `position`, up to where the log ends now, or ended for another step of the round. `are_applied`:
    /// they go into a table that has one row for each key, which needs all values of a row.
    ///
    /// # Errors
    /// As [`Log::open`] and [`client::route`].
    pub async fn log(self, position: u64, clock: Clock, are_applied: bool) -> Result<Log> {
        let is_shared = self.source.changes.as_ref().is_some_and(|followers| followers.len() > 1);
        let shared = match self.kept.filter(|_| is_shared) {
            Some(kept) => Some(Box::pin(kept.place(self.slot_name).enter(&self, position, kept.round())).await?),
            None => None,
        };
        let changes = Changes::new(self.table, clock, are_applied);
        // The server may have ended the connection before this process has found that out.
        let is_active = self.slot.is_some_and(|slot| slot.is_active);
        let stream =
            self.stream.filter(|last| is_active && last.goes_on_at(position) && changes.is_like(&last.changes));
        let entry = match (shared, stream) {
            (Some(shared), _) => shared,
            (None, Some(stream)) => Entry::Kept(stream),
            (None, None) => {
                let connection = self.stores.connection(&self.source.connection)?;
                let route = client::route(&self.session, &connection, &self.source.connection, self.slot_name).await?;
                Entry::New(Box::new(route))
            }
        };
        Log::open(self.session, entry, self.slot_name.to_owned(), self.from, self.catalog, changes, position).await
    }

    /// The changes behind `position` that a copy at `end` has. Such a log is [closed](Log::close), never kept.
    ///
    /// # Errors
    /// As [`Self::log`].
    pub async fn log_until(mut self, position: u64, end: u64, clock: Clock, are_applied: bool) -> Result<Log> {
        // What other steps and rounds have read may end before or behind that.
        self.stream = None;
        let entry = match self.kept {
            Some(kept) => Box::pin(kept.place(self.slot_name).enter_alone(&self, position)).await?,
            None => Entry::New(Box::new(self.route().await?)),
        };
        let (slot, changes) = (self.slot_name.to_owned(), Changes::new(self.table, clock, are_applied));
        let writers = catalog::writers(&self.session, &self.catalog).await?;
        let log = Log::open(self.session, entry, slot, self.from, self.catalog, changes, position).await?;
        Ok(log.ending_at(end, Migrations::new(writers)))
    }

    /// Makes the server keep the table's changes, and looks at the table again.
    ///
    /// # Errors
    /// As [`Self::copy`].
    pub async fn publish(&mut self) -> Result<Fingerprint> {
        loop {
            let published = self.table.id;
            let kept = self.keep().await;
            (self.table, self.from, self.catalog) =
                Box::pin(look(&self.session, self.source, self.stores, self.slot_name)).await?;
            if self.table.id == published {
                kept?;
                return Box::pin(self.fingerprint(None)).await;
            }
        }
    }

    async fn route(&self) -> Result<Route> {
        let connection = self.stores.connection(&self.source.connection)?;
        client::route(&self.session, &connection, &self.source.connection, self.slot_name).await
    }

    /// Makes the server keep the table's changes. The route comes first: a slot that cannot be read would only fill the server's
    /// disk. The publication comes before the slot, whose log would not know it otherwise.
    async fn keep(&self) -> Result<()> {
        self.route().await?;
        let quoted = self.from.strip_suffix(" AS src").unwrap_or(&self.from);
        slot::publish(&self.session, self.slot_name, self.table.id, quoted).await?;
        Box::pin(noted(slot::make(&self.session, self.slot_name))).await
    }
}

/// Asks a server again and again where its log ends, in one session.
#[derive(Default)]
pub struct Watch {
    /// `None` before the first answer, and after a failure.
    session: Option<Session>,
}

impl Watch {
    /// Where the log ends now, as the server writes it: another text as soon as something was logged.
    ///
    /// # Errors
    /// The server's class.
    pub async fn end(&mut self, stores: &Stores, connection: &str) -> Result<String> {
        let session = match self.session.take() {
            Some(session) => session,
            None => connect::open(&stores.connection(connection)?, connection).await?,
        };
        let answer = tokio::time::timeout(LONG_WAIT, session.value("SELECT pg_current_wal_flush_lsn()")).await;
        let silent =
            |_| EngineError::unavailable(ErrorCode::SourceUnavailable, "the database does not say where its log ends");
        let end = answer.map_err(silent)??;
        self.session = Some(session);
        Ok(end)
    }
}

/// Lets the server forget what all tables of a job have that follow changes over this connection. Without a `position` none has
/// anything, and the slot goes. The slot stays where it is when the server was started again since `started_us`: the position
/// may be of another history, and the log before it shows that.
///
/// # Errors
/// The server's class; `unavailable` while another run reads.
pub async fn acknowledge(
    stores: &Stores,
    connection: &str,
    slot_name: &str,
    position: Option<u64>,
    started_us: Option<i64>,
) -> Result<()> {
    let session = connect::open(&stores.connection(connection)?, connection).await?;
    let started = session.value(&format!("SELECT {STARTED_US}")).await?;
    let forgotten = match position {
        Some(_) if started_us.is_some_and(|known| known.to_string() != started) => Ok(()),
        Some(position) => slot::advance(&session, slot_name, position).await,
        None => slot::remove(&session, slot_name).await,
    };
    session.close().await;
    forgotten
}

/// Waits for a slot. The server makes one when all transactions are over that were under way: what holds it up is shown when
/// that takes long.
async fn noted<T>(slot: impl Future<Output = T>) -> T {
    let mut slot = std::pin::pin!(slot);
    match tokio::time::timeout(LONG_WAIT, &mut slot).await {
        Ok(made) => made,
        Err(_) => {
            tracing::warn!(
                "the database first waits for the end of transactions that are under way, or has no free replication slot: \
                 look for old ones in pg_stat_activity, by xact_start, and in pg_replication_slots"
            );
            slot.await
        }
    }
}

fn missing_slot(name: &str) -> EngineError {
    let message =
        format!("replication slot '{name}' was dropped, and with it what was changed since the last run: {REMEDY}");
    EngineError::not_found(ErrorCode::SourceSlotMissing, message)
}

/// A session at a server whose log can be followed: the `earlier` one with its stream, as long as it answers so.
async fn enter(
    stores: &Stores,
    connection: &str,
    earlier: Option<(Session, Option<Box<Stream>>)>,
) -> Result<(Session, Option<Box<Stream>>)> {
    if let Some((session, stream)) = earlier {
        let answer = tokio::time::timeout(LONG_WAIT, check_server(&session)).await;
        if matches!(answer, Ok(Ok(()))) {
            return Ok((session, stream));
        }
    }
    let mut session = connect::open(&stores.connection(connection)?, connection).await?;
    session.keeps_statements = true;
    check_server(&session).await?;
    Ok((session, None))
}

async fn check_server(session: &Session) -> Result<()> {
    let refused = |message: String| Err(EngineError::invalid("source-wal-level", message));
    let version = session.server_version;
    if version < OLDEST_SERVER {
        return refused(format!("changes are read of PostgreSQL {OLDEST_SERVER} and later, and this is {version}"));
    }
    if session.value("SELECT pg_is_in_recovery()").await? == "t" {
        return refused(
            "changes are read from the primary, and this server is a standby: add target_session_attrs=primary to the \
             connection's url, or name the other server"
                .to_owned(),
        );
    }
    let level = session.value("SHOW wal_level").await?;
    if level != "logical" {
        return refused(format!(
            "the server has wal_level = {level}, which does not log rows as followers need them: let an administrator run \
             ALTER SYSTEM SET wal_level = logical, and start the server anew; a managed database has a parameter for it, \
             such as rds.logical_replication = 1 in a parameter group of Amazon RDS"
        ));
    }
    Ok(())
}

/// The table as it is now, with its FROM item and what the catalogue says under the same lock.
async fn look(
    session: &Session,
    source: &DatabaseSource,
    stores: &Stores,
    publication: &str,
) -> Result<(Table, String, Catalog)> {
    let name = match &source.relation {
        Relation::Table(name) => name.clone(),
        Relation::Query(_) => return Err(EngineError::invalid("source-table", "a query has no changes: name a table")),
    };
    session.begin().await?;
    // Estimates for recursive queries over a large catalogue would have them compiled in each round.
    session.run("SET LOCAL jit = off").await?;
    let relation = super::locked(session, &source.relation, stores.holders(), None).await?;
    let stored = relation.table.as_ref().ok_or_else(|| logged::no_table(&name))?;
    logged::check(session, stored, &name).await?;
    let id = stored.oid;
    let catalog = catalog::read(session, id, publication).await?.ok_or_else(|| logged::no_table(&name))?;
    let (mut columns, mut type_ids) = (Vec::new(), Vec::new());
    for attribute in &catalog.columns {
        let column = relation.columns.iter().find(|column| column.name == attribute.name);
        let Some(column) = column.filter(|column| !change::COLUMNS.contains(&column.name.as_str())) else { continue };
        // A deleted row has only its key.
        columns.push(types::Column { nullable: true, ..column.clone() });
        type_ids.push(attribute.type_id);
    }
    session.run("COMMIT").await?;
    Ok((Table { name, id, columns, types: type_ids }, relation.from, catalog))
}
