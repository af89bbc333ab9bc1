//! What was changed in a table of a database since a step last read it. Edge.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_postgres::wal::{self, Copied, Drift, Fingerprint, Log, Usage};
use lake_engine_stores::Stores;
use lake_job::{DatabaseSource, Start};

use super::{Begin, Cursor, LogPosition, Reader};

/// A table of a database, and the step that follows it.
pub struct Followed<'a> {
    pub source: &'a DatabaseSource,
    /// Of the source.
    pub name: &'a str,
    pub stores: &'a Arc<Stores>,
    pub reader: &'a Reader<'a>,
    /// The name of what the server keeps for the job.
    pub slot: String,
    pub kept: Option<&'a wal::Kept>,
    pub usage: Usage<'a>,
    /// The step's table keeps nothing of a row that is deleted.
    pub is_merged: bool,
}

/// Changes that a step has not read.
pub enum NewChanges {
    /// The step begins with the table.
    Begun(Begun),
    Logged(Box<Logged>),
}

/// Changes in the log, which has to be read to its end.
pub struct Logged {
    pub schema: SchemaRef,
    pub log: Log,
    pub stored: LogPosition,
    pub fingerprint: Fingerprint,
    /// Why they are not all that has happened.
    pub drift: Option<Drift>,
    pub warning: Option<String>,
}

/// What a step gets of a table that it begins with.
pub enum Begun {
    /// Every row of the table, as inserted.
    All { copied: Box<Copied>, cursor: Cursor },
    /// There is nothing yet: what comes from now on is read later.
    Later { schema: SchemaRef, cursor: Cursor },
}

/// The columns of changes, without reading any.
///
/// # Errors
/// As [`wal::follow`].
pub async fn columns_of_changes(source: &DatabaseSource, name: &str, stores: &Arc<Stores>) -> Result<SchemaRef> {
    let within = |error: EngineError| error.within(format!("source '{name}'"));
    let following = Box::pin(wal::follow(source, name, stores, "", None)).await.map_err(within)?;
    let schema = following.schema();
    following.close().await;
    Ok(schema)
}

impl Followed<'_> {
    /// Looks at the table, and at what the reader remembers of it.
    ///
    /// # Errors
    /// As [`wal::follow`]; the store's class.
    pub async fn open(&self) -> Result<(wal::Following<'_>, LogPosition)> {
        let following = Box::pin(wal::follow(self.source, self.name, self.stores, &self.slot, self.kept));
        let (following, stored) =
            tokio::join!(following, Box::pin(LogPosition::read(self.reader, self.name, self.kept)));
        Ok((following?, stored?))
    }

    /// The changes that the reader has not read. `keys` are the columns by which they are applied, where that is known.
    ///
    /// # Errors
    /// `invalid-job`: it is not known what was read (code `no-cursor`), or the database is another one (code `source-replaced`);
    /// `not-found` when the server does not have the log any more (codes `source-slot-missing`, `source-slot-lost` and
    /// `source-gap`); as [`wal::follow`], and as copying and reading the log.
    pub async fn new_changes(&self, keys: &[String]) -> Result<NewChanges> {
        let (following, stored) = self.open().await?;
        Box::pin(following.check_keys(keys)).await?;
        if let Some(position) = stored.position {
            match Box::pin(self.resume(&following, &stored, position)).await? {
                Resume::At(fingerprint, drift) => {
                    let (schema, warning) = (following.schema(), following.warning());
                    let log = Box::pin(following.log(position, stored.clock, self.usage.are_applied)).await?;
                    let (log, fingerprint) = (log.since(stored.fingerprint()), *fingerprint);
                    return Ok(NewChanges::Logged(Box::new(Logged {
                        schema,
                        log,
                        stored,
                        fingerprint,
                        drift,
                        warning,
                    })));
                }
                Resume::Never(obstacle) if self.reader.streams.start == Start::Last => return Err(obstacle),
                Resume::Never(_) => {}
            }
        }
        Box::pin(self.begin(following, stored)).await.map(NewChanges::Begun)
    }

    /// Begins with the table where the options of the run say, whatever the reader has read before.
    ///
    /// # Errors
    /// As [`Self::new_changes`].
    pub async fn begin(&self, mut following: wal::Following<'_>, mut stored: LogPosition) -> Result<Begun> {
        match self.reader.begin(self.name).await? {
            Begin::All => {
                // A merged table may have the only copy of rows that the database has lost, which no later copy may delete.
                let is_added =
                    (stored.position.is_none() || self.is_merged) && self.reader.streams.start == Start::Beginning;
                if let Some(table) = self.reader.table.filter(|_| is_added) {
                    stored.is_partial = !table.live_files().await?.is_empty();
                }
                let copied = Box::pin(following.copy(stored.clock)).await?;
                let cursor = stored.begun_at(copied.position, copied.clock, copied.fingerprint.clone());
                Ok(Begun::All { copied: Box::new(copied), cursor })
            }
            Begin::Later => {
                let fingerprint = Box::pin(following.publish()).await?;
                let schema = following.schema();
                let position = Box::pin(following.now()).await?;
                stored.is_partial = true;
                Ok(Begun::Later { schema, cursor: stored.begun_at(position, stored.clock, fingerprint) })
            }
        }
    }

    async fn resume(&self, following: &wal::Following<'_>, stored: &LogPosition, position: u64) -> Result<Resume> {
        if !stored.is_of(self.reader, &following.system).await? {
            let message = format!(
                "the database is not the one that was read before, and positions in its log mean nothing here: {}",
                wal::REMEDY
            );
            return Ok(Resume::Never(EngineError::invalid("source-replaced", message)));
        }
        let mut lost = stored.is_lost().then_some("the table's fingerprint below _lake/ is gone");
        if let Some(obstacle) = following.obstacle(position) {
            if obstacle.kind() != ErrorCode::SourceGap || !stored.is_restored(self.reader).await? {
                return Ok(Resume::Never(obstacle));
            }
            lost = Some("the table was taken back to a version whose changes the database does not keep");
        }
        let known = stored.fingerprint();
        let now = Box::pin(following.fingerprint(known)).await?;
        let is_restarted = known.is_some_and(|known| known.started_us != now.started_us);
        let last = if is_restarted { stored.last_commit(self.reader).await? } else { None };
        if let Some(obstacle) = Box::pin(following.divergence(known, &now, position, last)).await? {
            return Ok(Resume::Never(obstacle));
        }
        let drift = Box::pin(following.drift(known, self.usage)).await?;
        Ok(Resume::At(Box::new(now), lost.map(Drift::without_log).or(drift)))
    }
}

/// Whether a stored position counts in the log that the server has.
enum Resume {
    At(Box<Fingerprint>, Option<Drift>),
    Never(EngineError),
}
