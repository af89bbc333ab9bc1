//! Whether a reader can go on at its position: the server has the same history, and the table has not drifted. Edge.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, ErrorCode, Result};
use uuid::Uuid;

use super::client::{self, shown};
use super::fingerprint::{Drift, Fingerprint, Usage};
use super::trace::Commit;
use super::{Following, REMEDY, catalog, slot};
use crate::sql;

impl Following<'_> {
    /// The table and its server as they were found. `known` is what the reader has stored.
    ///
    /// # Errors
    /// As [`client::route`] and [`client::timeline`].
    pub async fn fingerprint(&self, known: Option<&Fingerprint>) -> Result<Fingerprint> {
        let timeline = match known.filter(|known| known.started_us == self.started_us) {
            Some(known) => known.timeline.clone(),
            None => Box::pin(client::timeline(&self.route().await?)).await?,
        };
        let (name, catalog, system) = (self.table.name.clone(), self.catalog.clone(), self.system.clone());
        let retired = BTreeSet::new();
        Ok(Fingerprint { name, catalog, retired, system, started_us: self.started_us, timeline }.after(known))
    }

    /// Why `position` means something else `now` than when it was stored with `known` and the `last` transaction before it. Our
    /// table may have rows that the database has lost, so a person decides.
    ///
    /// # Errors
    /// The server's class.
    pub async fn divergence(
        &self,
        known: Option<&Fingerprint>,
        now: &Fingerprint,
        position: u64,
        last: Option<Commit>,
    ) -> Result<Option<EngineError>> {
        if let Some(known) = known.filter(|known| known.name != now.name && known.catalog.table != now.catalog.table) {
            let message = format!("the source was table {}, and the job names {}: {REMEDY}", known.name, now.name);
            return Ok(Some(EngineError::invalid("source-replaced", message)));
        }
        if known.is_some_and(|known| known.started_us == now.started_us) {
            return Ok(None);
        }
        let end = client::position(&self.session.value("SELECT pg_current_wal_insert_lsn()").await?)?;
        // Without its publication the log cannot be decoded, and the table is copied anyway.
        let is_comparable = known.is_some_and(|known| {
            known.timeline.id == now.timeline.id && known.catalog.publication == now.catalog.publication
        });
        let found = if known.is_some_and(|known| !now.timeline.contains(&known.timeline, position)) {
            format!("the server's timeline {} has branched off before that", now.timeline.id)
        } else if end < position {
            format!("the server's log ends at {}", shown(end))
        } else if is_comparable && Box::pin(self.has_other_commits(position, last)).await? {
            "the server's log has other transactions before that".to_owned()
        } else {
            return Ok(None);
        };
        let message = format!(
            "the log was read up to {}, and {found}, as after a restore or a failover to a standby that was behind (see \
             synchronized_standby_slots): save the rows that the database has lost, then {REMEDY}",
            shown(position)
        );
        Ok(Some(EngineError::not_found(ErrorCode::SourceGap, message)))
    }

    /// What has changed rows since `known` without being logged. A reader without a fingerprint is taken to be right.
    ///
    /// # Errors
    /// The server's class.
    pub async fn drift(&self, known: Option<&Fingerprint>, usage: Usage<'_>) -> Result<Option<Drift>> {
        if !self.is_published {
            return Ok(Some(Drift::without_log("the table was made again, or taken out of the publication")));
        }
        let Some(known) = known.filter(|known| known.catalog != self.catalog) else { return Ok(None) };
        let additions = catalog::additions(&self.session, &known.catalog, &self.catalog).await?;
        // A rewrite since the look would have removed the marks of defaults.
        let now = catalog::read(&self.session, self.table.id, self.slot_name).await?;
        let drift = known.drift(&self.catalog, &additions, usage);
        Ok(drift.or_else(|| known.drift(&now?, &additions, usage)))
    }

    /// A server that starts from a snapshot of its disk stays on its timeline. Its slot is as old as the snapshot, though, so the
    /// log before `position` can be read again: it must have `last`, and nothing that was committed since the start.
    async fn has_other_commits(&self, position: u64, last: Option<Commit>) -> Result<bool> {
        let Some(found) = self.slot.filter(|found| found.confirmed < position) else { return Ok(false) };
        let Commit { lsn, time_us } = last.unwrap_or_default();
        // Another step may be reading the slot itself. A message `B` begins a transaction, with its position and time.
        let (name, copy) = (sql::literal(self.slot_name), format!("'lake_copy_{}'", Uuid::new_v4().simple()));
        let make =
            format!("SELECT confirmed.lsn FROM pg_copy_logical_replication_slot({name}, {copy}, true) AS confirmed");
        let from = client::position(&Box::pin(client::when_free(|| self.session.value(&make))).await?)?;
        let query = format!(
            "{}; SELECT count(*) FILTER (WHERE time_us > {}) > 0 \
                 OR ({lsn} >= {} AND count(*) FILTER (WHERE lsn = {lsn} AND time_us = {time_us}) = 0) \
             FROM (SELECT ('x' || encode(substr(data, 2, 8), 'hex'))::bit(64)::bigint AS lsn, \
                          ('x' || encode(substr(data, 10, 8), 'hex'))::bit(64)::bigint AS time_us \
                   FROM pg_logical_slot_peek_binary_changes({copy}, '{}', NULL, 'proto_version', '1', 'publication_names', {name}) \
                   WHERE get_byte(data, 0) = ascii('B')) AS commits WHERE lsn < {position}",
            slot::UNLIMITED,
            self.started_us,
            from.max(found.confirmed),
            shown(position)
        );
        let has_others = self.session.value(&query).await? == "t";
        self.session.run(&format!("SELECT pg_drop_replication_slot({copy})")).await?;
        Ok(has_others)
    }
}
