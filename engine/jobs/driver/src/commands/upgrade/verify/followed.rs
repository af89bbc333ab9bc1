//! Compares a table with the table of PostgreSQL that it follows. Edge.
//!
//! The step runs over a new copy of its source, into a folder of this process. The log between the table's position and the copy
//! says which keys have changed meanwhile. All others have the same rows at both positions, and are compared.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::FieldRef;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{ident, lit, try_cast};
use datafusion::prelude::DataFrame;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source::stream::position_id;
use lake_engine_delta::{DeltaTable, Snapshot};
use lake_engine_postgres::wal;
use lake_engine_session::session::local_config;
use lake_engine_stores::parse_url;
use lake_job::{DatabaseSource, Table, WriteMode};

use super::checksums::{Key, Mismatch, Sides, keys_of};
use crate::commands::upgrade::Upgraded;
use crate::commands::upgrade::differences::{Rows, compared};
use crate::inputs::retract::current_rows;
use crate::inputs::{self, Needed, Planned, Planning, register, transaction};
use crate::run::Run;
use crate::step::{attempts, query};

/// A table that follows one of a database.
pub(super) struct Follower<'a> {
    /// The job with this table in a folder of this process.
    pub(super) trial: &'a Run,
    pub(super) index: usize,
    pub(super) table: &'a Table,
    pub(super) target: &'a Snapshot,
    pub(super) source_name: &'a str,
    pub(super) source: &'a DatabaseSource,
}

pub(super) struct Comparison {
    pub(super) sides: Sides,
    pub(super) mismatch: Mismatch,
    /// The source has drifted, or has other columns, so that single rows do not mend the table.
    pub(super) needs_copy: bool,
}

impl Follower<'_> {
    /// The id of the transaction that has the table's position.
    pub(super) fn position_id(&self) -> String {
        position_id(&transaction(&self.trial.pipeline, self.table, 0).0, self.source_name)
    }

    /// # Errors
    /// What a run of the step fails with; `unavailable` (code `source-slot-busy`) when rows differ while the job runs.
    pub(super) async fn compare(&self) -> Result<Comparison> {
        let run = self.trial;
        // A copy would make a slot in the place of one that is gone.
        Box::pin(self.check_slot()).await?;
        Box::pin(attempts::execute(run, self.index)).await?;
        let copy = DeltaTable::open(&run.stores, &parse_url(&run.pipeline.table_location(&self.table.name))?).await?;
        let copy = copy.ok_or_else(|| EngineError::internal("a step has ended without a table"))?;
        let (fields, keys, compared) = self.columns(&copy);
        let session = run.planning(&Planned::new()).session(local_config(1))?;
        let mut sides = Sides {
            stored: conform(current_rows(self.table, self.target, &session)?, &fields)?,
            expected: conform(current_rows(self.table, &copy, &session)?, &fields)?,
            keys,
            compared,
            pending: BTreeSet::new(),
        };
        let mut needs_copy = fields.iter().any(|field| self.target.schema().field_with_name(field.name()).is_err());
        let mut mismatch = Box::pin(sides.compare()).await?;
        if !mismatch.different.is_empty() {
            if Box::pin(self.check_slot()).await? {
                let message = "rows differ, perhaps only by changes that the running job has not applied: pause it, and compare again";
                return Err(EngineError::unavailable("source-slot-busy", message));
            }
            match Box::pin(self.pending(fields.get(..keys).unwrap_or_default())).await? {
                Some(pending) => sides.pending = pending,
                None => needs_copy = true,
            }
        }
        if !sides.pending.is_empty() {
            mismatch = Box::pin(sides.compare()).await?;
        }
        Ok(Comparison { sides, mismatch, needs_copy })
    }

    /// Refuses a log that does not go on at the table's position. Returns whether the job is running.
    async fn check_slot(&self) -> Result<bool> {
        let (run, id) = (self.trial, self.position_id());
        let slot = inputs::slot_name(&run.pipeline, &self.source.connection);
        let following = Box::pin(wal::follow(self.source, self.source_name, &run.stores, &slot, None)).await?;
        let newest = DeltaTable::open(&run.stores, self.target.location()).await?;
        let position = newest.as_ref().unwrap_or(self.target).txn_version(&id).await?;
        let obstacle = position.and_then(|position| following.obstacle(u64::try_from(position).ok()?));
        let is_running = position != self.target.txn_version(&id).await? || following.is_busy().await;
        following.close().await;
        obstacle.map_or(Ok(is_running), Err)
    }

    /// The keys that the next run will write; `None` when it will copy the table.
    async fn pending(&self, keys: &[FieldRef]) -> Result<Option<BTreeSet<Key>>> {
        let (run, table, target, planned) = (self.trial, self.table, Some(self.target), Planned::new());
        let usage = Box::pin(query::changes::usage(run, table, target)).await?;
        let planning = Planning { usage: Some(&*usage), logs: None, ..run.planning(&planned) };
        let session = planning.session(local_config(1))?;
        let inputs = match Box::pin(register(planning, table, &session, target, Needed::Rows)).await {
            Ok(inputs) if inputs.recopied.is_none() => inputs,
            Err(error) if error.kind() != ErrorCode::SourceDrift && !wal::NOT_APPLIED.contains(&error.kind()) => {
                return Err(error);
            }
            Ok(_) | Err(_) => return Ok(None),
        };
        let frame = query::frame(table, &session, run.identity.moment, "").await?;
        let frame = Box::pin(query::answered(planning, &session, frame)).await?;
        let (frame, _) = Box::pin(query::changes::with_deletes(run, table, frame, &inputs, target, &session)).await?;
        keys_of(conform(frame, keys)?, keys.len()).await.map(Some)
    }

    /// The columns of the copy in the order of [`Sides`] and the types of the table; how many are keys, and how many are compared.
    fn columns(&self, copy: &Snapshot) -> (Vec<FieldRef>, usize, usize) {
        let names = self.table.mode.keyed().map(|keyed| keyed.keys.as_slice()).unwrap_or_default();
        let is_history = matches!(self.table.mode, WriteMode::Scd2(_));
        let (mut keys, mut values, mut rest) = (Vec::new(), Vec::new(), Vec::new());
        for field in copy.schema().fields() {
            let name = field.name().as_str();
            let stored = self.target.schema().fields().iter().find(|stored| stored.name().eq_ignore_ascii_case(name));
            let list = if names.iter().any(|key| key.eq_ignore_ascii_case(name)) {
                &mut keys
            } else if name.starts_with('_') || (is_history && ["valid_from", "valid_to"].contains(&name)) {
                &mut rest
            } else {
                &mut values
            };
            list.push(stored.unwrap_or(field).clone());
        }
        let counts = (keys.len(), keys.len() + values.len());
        ([keys, values, rest].concat(), counts.0, counts.1)
    }
}

impl Comparison {
    /// # Errors
    /// As [`compared`].
    pub(super) fn result(&self) -> Result<Upgraded> {
        let Mismatch { rows, different, keys, stored, expected, .. } = &self.mismatch;
        if different.is_empty() {
            return Ok(Upgraded::SameRows);
        }
        let wanted: Vec<usize> = (0..self.sides.compared).collect();
        let shown = |batches: &[RecordBatch]| -> Result<Rows> {
            let batches = batches.iter().map(|batch| batch.project(&wanted)).collect::<Result<Vec<_>, _>>()?;
            Ok(Rows { columns: Arc::new(self.sides.stored.schema().as_arrow().project(&wanted)?), batches })
        };
        let examples = match compared(&shown(stored)?, &shown(expected)?)? {
            Upgraded::OtherRows { examples, .. } => examples,
            _ => Vec::new(),
        };
        let found = different.len().max(*keys) as u64;
        Ok(Upgraded::OtherRows { rows: found, of: found.max(*rows), examples, types: Vec::new() })
    }
}

/// These columns of the rows; NULL for one that they lack.
fn conform(rows: DataFrame, fields: &[FieldRef]) -> Result<DataFrame> {
    let mut columns = Vec::new();
    for field in fields {
        let value = match rows.schema().fields().iter().find(|given| given.name().eq_ignore_ascii_case(field.name())) {
            Some(given) => try_cast(ident(given.name()), field.data_type().clone()),
            None => lit(ScalarValue::try_from(field.data_type())?),
        };
        columns.push(value.alias(field.name()));
    }
    Ok(rows.select(columns)?)
}
