//! Changes of a database as an input: this process reads the log and stages what it says, so that tasks read files. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source::stream::{self, Begun, Followed, Logged, NewChanges};
use lake_engine_connectors::source::{Opened, Shown};
use lake_engine_postgres::wal::{self, Drift, DriftKind};
use lake_engine_stores::parse_url;
use lake_engine_tables::write::Staged;
use lake_job::{DatabaseSource, OnChange, Pipeline, Read, Source, SourceInput, Start, Table, TableInput, WriteMode};

use super::archive::archive;
use super::streams::Opening;
use super::usage::identity;
use super::{Needed, Pinned};

/// What a database keeps for the job is called so.
pub(crate) fn slot_name(pipeline: &Pipeline, connection: &str) -> String {
    wal::slot_name(&pipeline.name, connection, &pipeline.warehouse_root)
}

/// The first table of a database that the step follows, with the name of its source.
pub(crate) fn followed_source<'a>(pipeline: &'a Pipeline, table: &Table) -> Option<(&'a str, &'a DatabaseSource)> {
    pipeline.sources.iter().find_map(|source| {
        let SourceInput::Postgres(postgres) = &source.input else { return None };
        let is_read = table.reads.iter().any(|read| matches!(read, Read::Source(name) if *name == source.name));
        (is_read && source.input.has_changes()).then_some((source.name.as_str(), postgres))
    })
}

/// Whether the error says that the log does not go on at the position of the step's table.
pub(crate) fn is_log_lost(error: &EngineError) -> bool {
    matches!(error.kind(), ErrorCode::SourceGap | ErrorCode::SourceSlotMissing | ErrorCode::SourceSlotLost)
}

impl Opening<'_> {
    /// The changes that the step has not read.
    pub(super) async fn changes(
        &self,
        source: &Source,
        postgres: &DatabaseSource,
        pinned: &mut Pinned,
    ) -> Result<Opened> {
        if self.needed == Needed::Columns {
            let columns = Box::pin(stream::columns_of_changes(postgres, &source.name, self.stores)).await?;
            return Ok(opened(no_rows(columns), "planned".to_owned()));
        }
        let read = match Box::pin(self.read_changes(source, postgres, pinned)).await {
            Err(error) if self.must_copy() && is_log_lost(&error) => {
                Box::pin(self.recopy(source, postgres, &Drift::without_log(cause(&error)), pinned)).await
            }
            read => read,
        };
        read.map_err(|error| error.within(format!("source '{}'", source.name)))
    }

    pub(super) fn followed<'a>(&'a self, source: &'a Source, postgres: &'a DatabaseSource) -> Followed<'a> {
        let query = match &self.table.input {
            TableInput::Sql { text, .. } => Some(text.as_str()),
            TableInput::From(_) | TableInput::Replay(_) => None,
        };
        Followed {
            source: postgres,
            name: &source.name,
            stores: self.stores,
            reader: &self.reader,
            slot: slot_name(self.pipeline, &postgres.connection),
            kept: self.logs,
            usage: wal::Usage { are_applied: self.reader.streams.on_change == OnChange::Apply, query },
            is_merged: matches!(self.table.mode, WriteMode::Merge(_)),
        }
    }

    async fn read_changes(&self, source: &Source, postgres: &DatabaseSource, pinned: &mut Pinned) -> Result<Opened> {
        let followed = self.followed(source, postgres);
        // A query may make its keys of other columns.
        let keyed = self.table.mode.keyed().filter(|_| matches!(self.table.input, TableInput::From(_)));
        let keys = keyed.map(|keyed| keyed.keys.as_slice()).unwrap_or_default();
        let (logged, staged, refusal) = loop {
            let mut logged = match Box::pin(followed.new_changes(keys)).await? {
                NewChanges::Begun(begun) => return Ok(first(begun, &followed.slot, pinned)),
                NewChanges::Logged(logged) => logged,
            };
            if logged.drift.as_ref().is_some_and(|drift| drift.kind == DriftKind::Unreadable) {
                break (logged, None, None);
            }
            let (identity, is_partial) = (identity(&logged.fingerprint), logged.stored.is_partial);
            let staged = match Box::pin(self.logged(&mut logged.log, &source.name, &identity, is_partial)).await {
                Ok(staged) => staged,
                Err(error) if wal::NOT_APPLIED.contains(&error.kind()) => {
                    logged.drift = Some(Drift::without_log(cause(&error)));
                    break (logged, None, Some(error));
                }
                Err(error) => return Err(error),
            };
            if !Box::pin(logged.log.is_outdated()).await? {
                Box::pin(self.find_drift(&mut logged, &followed)).await?;
                // Inserts replace no rows, so that a query over them lacks no deletes.
                if logged.log.has_updates() || logged.log.has_deletes() {
                    pinned.identities.insert(source.name.to_lowercase(), identity);
                }
                break (logged, staged, None);
            }
            tracing::info!(source = %source.name, "the table was altered: its changes are read again");
            Box::pin(logged.log.close()).await;
        };
        let Some(drift) = logged.drift.clone() else {
            return Ok(Box::pin(self.go_on(logged, staged, &followed.slot, "", pinned)).await);
        };
        let hindrance = match logged.stored.is_partial && !self.must_copy() {
            true => Some("it was begun with --start-at, and is not meant to have the rows of its source".to_owned()),
            false => Box::pin(self.hindrance(&source.name, &logged.fingerprint)).await?,
        };
        let (start, is_readable) = (self.reader.streams.start, drift.kind != DriftKind::Unreadable);
        // A table that is not meant to equal its source loses nothing by keeping rows.
        let is_accepted = drift.kind <= DriftKind::Rewritten || (is_readable && start == Start::Now);
        let archive = self.archive(&logged).filter(|_| drift.kind == DriftKind::Removed);
        if let Some(why) = hindrance.as_deref().filter(|_| is_accepted).or(archive) {
            return Ok(Box::pin(self.go_on(logged, staged, &followed.slot, why, pinned)).await);
        }
        drop((logged, staged));
        pinned.identities.remove(&source.name.to_lowercase());
        if start != Start::Last && (hindrance.is_some() || !is_readable) {
            let (following, stored) = followed.open().await?;
            return Ok(first(Box::pin(followed.begin(following, stored)).await?, &followed.slot, pinned));
        }
        match hindrance {
            None => Box::pin(self.recopy(source, postgres, &drift, pinned)).await,
            Some(hindrance) => Err(refusal.unwrap_or_else(|| self.drifted(&drift, &hindrance))),
        }
    }

    /// Raises the drift to the worst that the changes show, once they are read.
    async fn find_drift(&self, logged: &mut Logged, followed: &Followed<'_>) -> Result<()> {
        let mut found = Vec::from_iter(Box::pin(logged.log.truncated_load()).await?);
        // Only a copy that deletes rows could help.
        if self.must_copy() || !(logged.stored.is_partial || self.archive(logged).is_some()) {
            found.extend(Box::pin(self.shortfall(&mut logged.log, followed.name, &logged.fingerprint)).await?);
        }
        found.extend(logged.log.drift(followed.usage.are_applied));
        logged.drift = found.into_iter().chain(logged.drift.take()).max_by_key(|drift| drift.kind);
        Ok(())
    }

    fn archive(&self, logged: &Logged) -> Option<&'static str> {
        archive(self.pipeline, self.table, &logged.stored, &logged.fingerprint)
    }

    /// Gives the step what was `staged` of a log that was read to its end. `why` its drift, if any, is not healed.
    async fn go_on(
        &self,
        logged: Box<Logged>,
        staged: Option<Staged>,
        slot: &str,
        why: &str,
        pinned: &mut Pinned,
    ) -> Opened {
        let Logged { schema, log, stored, fingerprint, drift, warning } = *logged;
        let lacking = log.notes();
        let end = match self.logs {
            Some(kept) => Box::pin(log.keep(kept)).await,
            None => Box::pin(log.close()).await,
        };
        let is_known = stored.fingerprint() == Some(&fingerprint);
        let position = match (is_known, end.is_idle) {
            // The log of a busy database always ends elsewhere, and a step with other inputs must not run for that.
            (true, true) => format!("{slot} without changes"),
            (true, false) => format!("{slot} up to {}", end.position),
            (false, _) => format!("{slot} up to {} with a new fingerprint", end.position),
        };
        pinned.idle += usize::from(is_known && end.is_idle);
        pinned.cursors.push(stored.moved_to(end, fingerprint));
        let rows: Arc<dyn TableProvider> = match &staged {
            Some(staged) => Arc::new(staged.provider()),
            None => no_rows(schema),
        };
        pinned.staged.extend(staged);
        let passed = drift.map(|drift| {
            format!("{}, and table {} gets no changes for that, because {why}", drift.cause, self.table.name)
        });
        let mut shown = Shown { notes: warning.into_iter().chain(lacking).collect(), ..Shown::default() };
        let messages = if self.table.streams.archive == Some(true) { &mut shown.notes } else { &mut shown.warnings };
        messages.extend(passed);
        Opened { shown, ..opened(rows, position) }
    }

    /// Adds rows to those that are `staged`.
    pub(super) async fn stage(&self, staged: Option<Staged>, rows: RecordBatch) -> Result<Staged> {
        let table = parse_url(&self.pipeline.table_location(&self.table.name))?;
        let more = Box::pin(Staged::keep(self.session, &table, rows)).await?;
        Ok(match staged {
            Some(staged) => staged.and(more),
            None => more,
        })
    }
}

/// The message about a change that cannot be applied, without its remedy.
fn cause(error: &EngineError) -> &str {
    let message = error.0.message.as_str();
    message.strip_suffix(wal::REMEDY).and_then(|rest| rest.rsplit_once(": ")).map_or(message, |(cause, _)| cause)
}

/// The rows of a table that the step begins with.
fn first(begun: Begun, slot: &str, pinned: &mut Pinned) -> Opened {
    let kept = format!(
        "the database keeps its changes for the job with replication slot and publication '{slot}': drop both when the job \
         is given up"
    );
    let (rows, position, cursor) = match begun {
        Begun::All { copied, cursor } => (copied.rows, copied.pinned, cursor),
        Begun::Later { schema, cursor } => (no_rows(schema), format!("{slot} from now on"), cursor),
    };
    pinned.cursors.push(cursor);
    Opened { shown: Shown { notes: vec![kept], ..Shown::default() }, ..opened(rows, position) }
}

fn opened(provider: Arc<dyn TableProvider>, position: String) -> Opened {
    Opened { provider, position, shown: Shown::default() }
}

fn no_rows(columns: SchemaRef) -> Arc<dyn TableProvider> {
    Arc::new(EmptyTable::new(columns))
}
