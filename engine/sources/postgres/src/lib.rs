//! PostgreSQL tables and queries as sources. Edge.
//!
//! [`provider`] runs on the driver: it opens a read-only transaction, reads what the relation looks like, exports a
//! snapshot, and finds out where its key can be cut. [`PostgresScanExec`] runs in tasks: each joins the snapshot and
//! reads its pieces by binary COPY straight into Arrow buffers. So all tasks see one state of the database, however long
//! the step takes and whatever is written meanwhile; the snapshot lives as long as the provider or a plan made from it.
//!
//! Rooms: `connect`, `tls`, `session`, `snapshot`, `describe`, `policies`, `bounds`, `scan` (edge: they talk to the
//! server); `options`, `types`, `ranges`, `filter`, `decode`, `errors`, `sql` (pure); `wal` (the changes of a table).
//! Never here: writing rows to a database.

mod bounds;
mod connect;
mod decode;
mod describe;
mod errors;
mod filter;
mod jdbc;
pub mod options;
mod policies;
mod ranges;
mod scan;
mod session;
mod snapshot;
mod sql;
mod tls;
mod types;
pub mod wal;

use std::sync::Arc;
use std::time::{Duration, Instant};

use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session as PlanningSession, TableProvider};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_database::filter::translate;
use lake_engine_database::ranges::Piece;
use lake_engine_database::{Query, ScanSpec};
use lake_engine_stores::{Holders, Stores};
use lake_job::{DatabaseSource, Relation};
use lake_macros::async_impl;

use self::describe::Described;
pub use self::describe::get;
pub use self::jdbc::JdbcSettings;
use self::ranges::Key;
pub use self::scan::{PostgresScan, PostgresScanExec};
pub use self::session::Session;
use self::snapshot::Snapshot;
pub use self::snapshot::release_snapshots;
pub use self::sql::identifier;
use self::types::Column;

/// How long a table that is being reloaded or changed is waited for.
const LONGEST_WAIT: Duration = Duration::from_secs(600);

/// A relation under one exported snapshot. Keeps the snapshot's connection open; so does every plan made from it.
#[derive(Debug)]
pub struct PostgresProvider {
    source: String,
    spec: DatabaseSource,
    relation: Described,
    schema: SchemaRef,
    pieces: Vec<Piece>,
    snapshot: Arc<Snapshot>,
    /// What has the connection; `None` = what the session has that reads it.
    stores: Option<Arc<Stores>>,
    jdbc: Option<JdbcSettings>,
}

/// Connects to the source's database, describes the relation and exports a snapshot. Waits while another session reloads
/// or changes the relation. A repeat makes another snapshot.
///
/// # Errors
/// All begin with the source's name. `denied` for a refused log-in or a relation that may not be read; `unavailable`
/// when the server cannot be reached; `not-found` for a missing database, table, or column; `invalid-job` for a query
/// that does not plan, a column type without counterpart, a key that rows cannot be divided by, or a URL that
/// cannot be used.
pub async fn provider(stores: Arc<Stores>, source_name: &str, spec: &DatabaseSource) -> Result<PostgresProvider> {
    Box::pin(open(&stores, source_name, spec, None)).await
}

/// As [`provider`], with the types and filters of `spark.read.jdbc`.
///
/// # Errors
/// As there.
pub async fn jdbc_provider(
    stores: Arc<Stores>,
    source_name: &str,
    spec: &DatabaseSource,
    settings: &JdbcSettings,
) -> Result<PostgresProvider> {
    Box::pin(open(&stores, source_name, spec, Some(settings))).await
}

/// A session at the server of a connection, without a transaction: for those that write there, which nothing here does.
///
/// # Errors
/// `denied` for a refused log-in; `unavailable` when the server cannot be reached; `not-found` for a missing database;
/// `invalid-job` for a connection that cannot be used.
pub async fn connected(stores: &Stores, connection: &str) -> Result<Session> {
    connect::open(&stores.connection(connection)?, connection).await
}

async fn open(
    stores: &Stores,
    source_name: &str,
    spec: &DatabaseSource,
    jdbc: Option<&JdbcSettings>,
) -> Result<PostgresProvider> {
    let opening = async {
        let session = connected(stores, &spec.connection).await?;
        session.begin().await?;
        if let Some(jdbc) = jdbc {
            session.run(&jdbc.set_time_zone()).await?;
        }
        export(session, stores, source_name, spec, jdbc).await
    };
    opening.await.map_err(|error| error.within(format!("source '{source_name}'")))
}

/// Describes the relation in the transaction that the session is in, and exports its snapshot.
async fn export(
    session: Session,
    stores: &Stores,
    source_name: &str,
    spec: &DatabaseSource,
    jdbc: Option<&JdbcSettings>,
) -> Result<PostgresProvider> {
    // In this order: see there.
    let relation = locked(&session, &spec.relation, stores.holders(), jdbc).await?;
    let snapshot = Snapshot::export(&session).await?;
    let pieces = match &spec.partition_by {
        Some(column) => {
            let key = key(&relation, column)?;
            bounds::key_pieces(&session, &relation, &key, spec.partitions).await?
        }
        None => bounds::pages(&session, &relation, spec.partitions),
    };
    tracing::debug!(
        source = source_name,
        snapshot = snapshot.id,
        pieces = pieces.len(),
        rows = relation.rows,
        "source described"
    );
    Ok(PostgresProvider {
        source: source_name.to_owned(),
        spec: spec.clone(),
        schema: types::schema(&relation.columns),
        relation,
        pieces,
        snapshot: Snapshot::hold(session, snapshot, stores.holders()),
        stores: None,
        jdbc: jdbc.cloned(),
    })
}

/// Describes a relation, which leaves it locked against changes. Waits while it is reloaded or changed, unless another
/// session waits for what this application has locked before: that may be the one that changes it, and each would wait for
/// the other.
async fn locked(
    session: &Session,
    relation: &Relation,
    holders: &Holders,
    jdbc: Option<&JdbcSettings>,
) -> Result<Described> {
    let begun = Instant::now();
    let mut is_waiting = false;
    loop {
        session.run("SAVEPOINT look").await?;
        let error = match describe::describe(session, relation, jdbc).await {
            Err(error) if error.kind() == ErrorCode::SourceLocked => error,
            described => {
                let described = described?;
                // A snapshot is not exported from a part of a transaction.
                session.run("RELEASE SAVEPOINT look").await?;
                session.wait_for_rows().await?;
                return Ok(described);
            }
        };
        session.run("ROLLBACK TO SAVEPOINT look; RELEASE SAVEPOINT look").await?;
        let started = session.started().await?;
        if begun.elapsed() > LONGEST_WAIT || session.is_waited_for(&holders.at(&started)).await? {
            return Err(error);
        }
        if !is_waiting {
            tracing::warn!("another session has locked the table: waiting for up to {} s", LONGEST_WAIT.as_secs());
        }
        is_waiting = true;
    }
}

/// The column that rows are divided by.
fn key(relation: &Described, column: &str) -> Result<Key> {
    let found = relation.columns.iter().zip(&relation.types).find(|(candidate, _)| candidate.name == column);
    let Some((_, found)) = found else {
        let names: Vec<&str> = relation.columns.iter().map(|column| column.name.as_str()).collect();
        return Err(EngineError::not_found(
            "source-column",
            format!("partition_by names column '{column}', and the columns are {}", names.join(", ")),
        ));
    };
    Key::new(column, found).ok_or_else(|| {
        EngineError::invalid(
            "source-key",
            format!(
                "partition_by column '{column}' has type {found}: rows are divided by integer, numeric, date, \
                 timestamp, uuid or text columns; name one, or leave partition_by out to divide a table by its pages"
            ),
        )
    })
}

impl PostgresProvider {
    /// The same for sessions that do not know the connection: these stores have it. Only this process can read the rows then.
    /// After [`release_snapshots`], each scan takes a snapshot of its own.
    #[must_use]
    pub fn opened_by(self, stores: Arc<Stores>) -> Self {
        self.snapshot.make_releasable();
        Self { stores: Some(stores), ..self }
    }

    async fn reopen(&self, stores: &Arc<Stores>) -> Result<Self> {
        let reopened = Box::pin(open(stores, &self.source, &self.spec, self.jdbc.as_ref())).await?;
        if reopened.schema != self.schema {
            let message = format!("{} has other columns since it was overwritten: read it again", self.relation.from);
            return Err(EngineError::not_found("source-column", message));
        }
        Ok(reopened.opened_by(stores.clone()))
    }

    fn padded_filter(&self, condition: &Expr) -> Option<String> {
        self.jdbc.as_ref().and_then(|_| jdbc::padded_filter(condition, &self.relation.columns))
    }

    /// Whether it has the same rows each time it is read, because the database only looks them up.
    fn is_stored(&self) -> bool {
        self.relation.table.as_ref().is_some_and(|table| table.is_heap)
    }

    /// What exactly it reads: a relation under a snapshot. A server gives no name twice until it is started anew.
    pub fn pinned(&self) -> String {
        let held = self.snapshot.held();
        format!("postgres {} {} snapshot {} of {}", self.spec.connection, self.relation.from, held.id, held.started)
    }
}

#[async_impl]
impl TableProvider for PostgresProvider {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        if self.is_stored() { TableType::Base } else { TableType::View }
    }

    async fn scan(
        &self,
        state: &dyn PlanningSession,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> PlanResult<Arc<dyn ExecutionPlan>> {
        if let Some(stores) = self.stores.as_ref().filter(|_| self.snapshot.is_released()) {
            return Box::pin(self.reopen(stores)).await?.scan(state, projection, filters, limit).await;
        }
        self.snapshot.check().map_err(|error| error.within(format!("source '{}'", self.source)))?;
        let relation = &self.relation;
        let columns: Vec<Column> = match projection {
            Some(indexes) => indexes.iter().filter_map(|index| relation.columns.get(*index)).cloned().collect(),
            None => relation.columns.clone(),
        };
        let translate = |condition| self.padded_filter(condition).or_else(|| translate(condition, &relation.columns));
        let conditions: Vec<String> = filters.iter().filter_map(translate).collect();
        // The estimate holds for all columns; a projection reads its share of them.
        let share =
            |bytes: u64| bytes.saturating_mul((columns.len() as u64).max(1)) / (relation.columns.len() as u64).max(1);
        let query = Query {
            source: self.source.clone(),
            connection: self.spec.connection.clone(),
            from: relation.from.clone(),
            filter: (!conditions.is_empty()).then(|| conditions.join(" AND ")),
            limit: limit.and_then(|limit| u64::try_from(limit).ok()),
            is_stored: self.is_stored(),
            rows: relation.rows,
            bytes: share(relation.bytes),
        };
        let (snapshot, jdbc) = (self.snapshot.held().clone(), self.jdbc.clone());
        let driver = PostgresScan { snapshot, columns, jdbc, _holder: Some(Arc::clone(&self.snapshot)) };
        let spec = ScanSpec { query, driver };
        Ok(Arc::new(PostgresScanExec::new(spec, self.pieces.clone(), state.config(), self.stores.clone())?))
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> PlanResult<Vec<TableProviderFilterPushDown>> {
        let support = filters.iter().map(|condition| match translate(condition, &self.relation.columns) {
            _ if self.padded_filter(condition).is_some() => TableProviderFilterPushDown::Exact,
            Some(_) => TableProviderFilterPushDown::Inexact,
            None => TableProviderFilterPushDown::Unsupported,
        });
        Ok(support.collect())
    }
}

#[cfg(test)]
mod tests;
