//! What was changed in a table of a database since a step last read it. Edge.
//!
//! The step's table remembers how far it has read the database's log, and the values that its last change got, so that later
//! ones are greater.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::wal::{self, Clock, Copied, Log};
use lake_engine_stores::Stores;
use lake_job::{OnChange, PostgresSource, Start};

use super::{Begin, Cursor, Reader};

/// What the last change got.
const SEQUENCE: &str = "sequence";
const CHANGED_US: &str = "changed_us";

/// Changes that a step has not read.
pub enum NewChanges {
    /// The step begins with the table.
    Begun(Begun),
    /// Those in the log, which has to be read to its end.
    Logged { schema: SchemaRef, log: Box<Log>, place: Place, warning: Option<String> },
}

/// What a step gets of a table that it begins with.
pub enum Begun {
    /// Every row of the table, as inserted.
    All { copied: Copied, cursor: Cursor },
    /// There is nothing yet: what comes from now on is read later.
    Later { schema: SchemaRef, cursor: Cursor },
}

/// What a table remembers of a log, by the ids of its transactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    id: String,
    /// The one of the servers whose log it is.
    system: String,
}

impl Place {
    /// Of the reader in what it reads of `source`.
    fn new(reader: &str, source: &str, system: &str) -> Self {
        Self { id: position_id(reader, source), system: system.to_owned() }
    }

    /// The id of something that is remembered beside the position.
    fn of(&self, what: &str) -> String {
        format!("{}/{what}", self.id)
    }

    /// What the commit of everything before `position` remembers.
    pub fn cursor(&self, position: u64, clock: Clock) -> Cursor {
        let position = i64::try_from(position).unwrap_or(i64::MAX);
        Cursor::Table(vec![
            (self.of(&self.system), position),
            // It says, also after the database was replaced, that it was read before.
            (self.id.clone(), position),
            (self.of(SEQUENCE), clock.sequence),
            (self.of(CHANGED_US), clock.changed_us),
        ])
    }
}

/// The transaction that has a table's position in the log that `source` is read from. `reader` is the application id of its
/// commits.
pub fn position_id(reader: &str, source: &str) -> String {
    format!("{reader}/from/{source}")
}

/// The columns of changes, without reading any.
///
/// # Errors
/// As [`wal::follow`].
pub async fn columns_of_changes(source: &PostgresSource, name: &str, stores: &Arc<Stores>) -> Result<SchemaRef> {
    let within = |error: EngineError| error.within(format!("source '{name}'"));
    let following = Box::pin(wal::follow(source, name, stores, "", None)).await.map_err(within)?;
    let schema = following.schema();
    following.close().await;
    Ok(schema)
}

/// The changes of a table that the reader has not read. `slot` is the name of what the server keeps for the job. `keys` are
/// the columns by which the changes are applied, where that is known.
///
/// # Errors
/// `invalid-job`: it is not known what was read (code `no-cursor`), or the database is another one (code `source-replaced`);
/// `not-found` when the server does not have the log any more (codes `source-slot-missing`, `source-slot-lost` and
/// `source-gap`); as [`wal::follow`], and as copying and reading the log.
pub async fn new_changes(
    source: &PostgresSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    slot: &str,
    kept: Option<&wal::Kept>,
    keys: &[String],
) -> Result<NewChanges> {
    let found = async {
        let following = Box::pin(wal::follow(source, name, stores, slot, kept)).await?;
        Box::pin(following.check_keys(keys)).await?;
        let place = Place::new(&reader.id, name, &following.system);
        let start = reader.streams.start;
        let known = match start {
            Start::Anew => None,
            Start::Last | Start::Now | Start::Beginning => reader.position(&place.of(&place.system)).await?,
        };
        if known.is_none() && start == Start::Last && reader.position(&place.id).await?.is_some() {
            let message = format!(
                "the database is not the one that was read before, and positions in its log mean nothing here: {}",
                wal::REMEDY
            );
            return Err(EngineError::invalid("source-replaced", message));
        }
        let known = known.and_then(|position| u64::try_from(position).ok());
        let clock = clock(reader, &place).await?;
        if let Some(position) = known {
            match following.obstacle(position) {
                None => {
                    let (schema, warning) = (following.schema(), following.warning());
                    let are_applied = reader.streams.on_change == OnChange::Apply;
                    let log = Box::new(Box::pin(following.log(position, clock, are_applied)).await?);
                    return Ok(NewChanges::Logged { schema, log, place, warning });
                }
                Some(obstacle) if start == Start::Last => return Err(obstacle),
                Some(_) => {}
            }
        }
        Box::pin(begin(following, &place, clock, reader, name)).await.map(NewChanges::Begun)
    };
    Box::pin(found).await.map_err(|error: EngineError| error.within(format!("source '{name}'")))
}

/// Begins with a table although the reader knows its position in the log, because the log has what cannot be applied.
///
/// # Errors
/// As [`new_changes`].
pub async fn begin_again(
    source: &PostgresSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    slot: &str,
) -> Result<Begun> {
    let begun = async {
        let following = Box::pin(wal::follow(source, name, stores, slot, None)).await?;
        let place = Place::new(&reader.id, name, &following.system);
        let clock = clock(reader, &place).await?;
        Box::pin(begin(following, &place, clock, reader, name)).await
    };
    Box::pin(begun).await.map_err(|error: EngineError| error.within(format!("source '{name}'")))
}

async fn begin(
    following: wal::Following<'_>,
    place: &Place,
    clock: Clock,
    reader: &Reader<'_>,
    name: &str,
) -> Result<Begun> {
    match reader.begin(name).await? {
        Begin::All => {
            let copied = Box::pin(following.copy(clock)).await?;
            let cursor = place.cursor(copied.position, copied.clock);
            Ok(Begun::All { copied, cursor })
        }
        Begin::Later => {
            let schema = following.schema();
            let cursor = place.cursor(Box::pin(following.now()).await?, clock);
            Ok(Begun::Later { schema, cursor })
        }
    }
}

/// The values that the last change got which the reader has.
async fn clock(reader: &Reader<'_>, place: &Place) -> Result<Clock> {
    Ok(Clock {
        sequence: reader.position(&place.of(SEQUENCE)).await?.unwrap_or_default(),
        changed_us: reader.position(&place.of(CHANGED_US)).await?.unwrap_or_default(),
    })
}
