//! What a database keeps for a job: a slot, which holds its log back, and a publication, which says whose changes are in it.
//! Edge.
//!
//! Both have one name, made of the job's and the connection's. A slot moves only here, in `kept` and in `shared`, when all
//! tables of the job have what is before its new place.

use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use lake_proto::quantity::bytes;
use sha2::{Digest, Sha256};

use super::REMEDY;
use super::client::{position, shown};
use crate::session::Session;
use crate::sql;

/// Names have 63 bytes.
const LONGEST_NAME: usize = 63;
/// From this version on a slot may be on standbys, too, so that a job goes on when one of them takes over.
const FAILOVER_SINCE: u32 = 17;
/// For transactions that are logged and not seen yet.
const LONGEST_WAIT: Duration = Duration::from_secs(600);
/// The session that has read a slot ends soon after.
pub(super) const CLOSING: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Making and moving a slot may read much log, which must not be cut off by what is usual for the user. It holds for the
/// statement that is sent with it.
pub(super) const UNLIMITED: &str = "SET LOCAL statement_timeout = 0";
/// Steps of a job may make the same thing at once; the second one then finds it.
const TRIES: usize = 5;

/// The name of slot and publication. Jobs of one name that fill different warehouses have each their own.
pub fn name(job: &str, connection: &str, warehouse: &str) -> String {
    let mut hash = Sha256::new();
    for part in [job, connection, warehouse] {
        hash.update(part.as_bytes());
        hash.update([0_u8]);
    }
    let digest: String = hash.finalize().iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '_' };
    let plain: String = format!("lake_{job}_{connection}").chars().map(letter).collect();
    let room = LONGEST_NAME - digest.len() - 1;
    format!("{}_{digest}", plain.get(..room).unwrap_or(&plain))
}

/// A slot as the server has it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Slot {
    /// What was committed before is gone from it.
    pub(super) confirmed: u64,
    /// The server has thrown away log that the slot needs.
    pub(super) is_lost: bool,
    /// It was lost for not being used, as from version 18 on.
    was_idle: bool,
    /// It belongs to another database of the server.
    pub(super) is_foreign: bool,
    pub(super) is_active: bool,
    /// Bytes of log that the server keeps for it.
    kept_bytes: u64,
    /// Bytes of log that may be written before the server throws some of that away; `None` = it never does.
    room_bytes: Option<u64>,
}

impl Slot {
    /// The error for one that [is lost](Self::is_lost).
    pub(super) fn lost(&self, name: &str) -> EngineError {
        let setting = if self.was_idle { "idle_replication_slot_timeout" } else { "max_slot_wal_keep_size" };
        let message = format!(
            "the server has thrown away the log that replication slot '{name}' had not read, as its {setting} says: raise that \
             or run the job more often, and now {REMEDY}"
        );
        EngineError::not_found(ErrorCode::SourceSlotLost, message)
    }

    /// What to do before the server throws log away that the slot needs: when half of the time for that is over.
    pub(super) fn warning(&self) -> Option<String> {
        let room = self.room_bytes.filter(|room| *room < self.kept_bytes)?;
        Some(format!(
            "the database keeps {} of its log for this job, and throws that away when {} more are written: run the job more \
             often, or raise max_slot_wal_keep_size there",
            bytes(self.kept_bytes),
            bytes(room)
        ))
    }
}

/// The error for a slot that [is foreign](Slot::is_foreign).
pub(super) fn foreign(name: &str) -> EngineError {
    let message = format!(
        "replication slot '{name}' belongs to another database of this server: correct the connection's url; if the tables \
         have moved, run SELECT pg_drop_replication_slot('{name}') and then {REMEDY}"
    );
    EngineError::invalid("source-replaced", message)
}

/// The slot; `None` when there is none of this name.
///
/// # Errors
/// The server's class.
pub(super) async fn find(session: &Session, name: &str) -> Result<Option<Slot>> {
    let query = format!(
        "SELECT confirmed_flush_lsn, coalesce(wal_status, '') = 'lost', active, \
                pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)::bigint, safe_wal_size, \
                to_jsonb(s) ->> 'invalidation_reason' = 'idle_timeout', database <> current_database() \
         FROM pg_replication_slots s WHERE slot_name = {}",
        sql::literal(name)
    );
    let Some(row) = session.row(&query).await? else { return Ok(None) };
    let is_true = |column: usize| row.get(column) == Some("t");
    // One that is lost may have no position.
    let confirmed = row.get(0).map_or(Ok(0), position)?;
    // There may be less than no room.
    let size = |column: usize| -> Option<u64> {
        let size: i64 = row.get(column)?.parse().ok()?;
        Some(u64::try_from(size).unwrap_or_default())
    };
    let (kept_bytes, room_bytes) = (size(3).unwrap_or_default(), size(4));
    Ok(Some(Slot {
        confirmed,
        is_lost: is_true(1),
        was_idle: is_true(5),
        is_foreign: is_true(6),
        is_active: is_true(2),
        kept_bytes,
        room_bytes,
    }))
}

/// Makes the slot, unless it is there and good.
///
/// # Errors
/// `denied` when the connection's user may not; the server's class.
pub(super) async fn make(session: &Session, name: &str) -> Result<()> {
    let literal = sql::literal(name);
    for attempt in 1..=TRIES {
        match find(session, name).await? {
            Some(slot) if slot.is_foreign => return Err(foreign(name)),
            Some(slot) if !slot.is_lost => return Ok(()),
            Some(_) => session.run(&format!("SELECT pg_drop_replication_slot({literal})")).await?,
            None => {}
        }
        let kept = if session.server_version >= FAILOVER_SINCE { ", false, false, true" } else { "" };
        let statement = format!("{UNLIMITED}; SELECT pg_create_logical_replication_slot({literal}, 'pgoutput'{kept})");
        match session.run(&statement).await {
            Ok(()) => {
                tracing::info!(slot = name, "replication slot made: drop it when the job is given up");
                return Ok(());
            }
            Err(error) if error.class() == ErrorClass::Denied => {
                let user = session.value("SELECT current_user").await?;
                return Err(error.within(format!(
                    "user '{user}' may not follow changes: let an administrator run ALTER ROLE {0} REPLICATION, or on Amazon \
                     RDS, GRANT rds_replication TO {0}",
                    sql::identifier(&user)
                )));
            }
            Err(error) if attempt == TRIES => return Err(error),
            Err(_) => {}
        }
    }
    Ok(())
}

/// Whether the publication has the table.
///
/// # Errors
/// The server's class.
pub(super) async fn is_published(session: &Session, name: &str, table: u32) -> Result<bool> {
    let name = sql::literal(name);
    if session.value(&format!("SELECT count(*) FROM pg_publication WHERE pubname = {name}")).await? == "0" {
        return Ok(false);
    }
    let query = format!("SELECT count(*) FROM pg_get_publication_tables({name}::text) AS p WHERE p.relid = {table}");
    Ok(session.value(&query).await? != "0")
}

/// Publishes the changes of a table, which is `quoted` in SQL.
///
/// # Errors
/// `denied` when the table is another user's; the server's class.
pub(super) async fn publish(session: &Session, name: &str, table: u32, quoted: &str) -> Result<()> {
    let publication = sql::identifier(name);
    let count = format!("SELECT count(*) FROM pg_publication WHERE pubname = {}", sql::literal(name));
    let listed = format!("{count} AND oid IN (SELECT prpubid FROM pg_publication_rel WHERE prrelid = {table})");
    for attempt in 1..=TRIES {
        if is_published(session, name, table).await? {
            return Ok(());
        }
        if session.value(&listed).await? != "0" {
            break;
        }
        let statement = if session.value(&count).await? == "0" {
            // The partitions of a table are one table to those who follow it.
            format!("CREATE PUBLICATION {publication} FOR TABLE {quoted} WITH (publish_via_partition_root = true)")
        } else {
            format!("ALTER PUBLICATION {publication} ADD TABLE {quoted}")
        };
        match session.run(&statement).await {
            Ok(()) => break,
            Err(error) if error.class() == ErrorClass::Denied => {
                return Err(error.within(format!(
                    "the changes of {quoted} are not published: let the table's owner run {statement}"
                )));
            }
            Err(error) if attempt == TRIES => return Err(error),
            Err(_) => {}
        }
    }
    if is_published(session, name, table).await? {
        return Ok(());
    }
    let message = format!(
        "publication '{name}' gives the changes of {quoted} under the name of another table: follow either a partitioned table \
         or its partitions over one connection, and set publish_via_partition_root = true for the publication"
    );
    Err(EngineError::invalid("source-table", message))
}

/// Waits until nobody reads from the slot.
///
/// # Errors
/// `unavailable` (code `source-slot-busy`) when that takes too long.
pub(super) async fn wait_until_free(session: &Session, name: &str, longest: Duration) -> Result<()> {
    let begun = Instant::now();
    while find(session, name).await?.is_some_and(|slot| slot.is_active) {
        if begun.elapsed() > longest {
            let message =
                format!("replication slot '{name}' is in use, perhaps by another run of the job: run it again");
            return Err(EngineError::unavailable("source-slot-busy", message));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Waits until statements see what these transactions have done. The log has them a little earlier.
///
/// # Errors
/// `unavailable` when that takes too long.
pub(super) async fn wait_until_visible(session: &Session, transactions: impl Iterator<Item = u32>) -> Result<()> {
    let transactions: Vec<String> = transactions.map(|transaction| transaction.to_string()).collect();
    // The log has the last 32 bits of their numbers, and they are near the next one that the server will give.
    let query = format!(
        "SELECT count(*) FROM unnest('{{{}}}'::bigint[]) AS t(xid), \
         (SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint AS next) AS s \
         WHERE NOT pg_visible_in_snapshot( \
         (next + ((xid - next + 2147483648) & 4294967295) - 2147483648)::text::xid8, pg_current_snapshot())",
        transactions.join(",")
    );
    let begun = Instant::now();
    while session.value(&query).await? != "0" {
        if begun.elapsed() > LONGEST_WAIT {
            let message =
                "the database has logged transactions that it does not show: does a standby that it waits for answer?";
            return Err(EngineError::unavailable(ErrorCode::SourceUnavailable, message));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Lets the server forget its log up to `lsn`. Does nothing when it has.
///
/// # Errors
/// `unavailable` (code `source-slot-busy`) while another run reads; the server's class.
pub(super) async fn advance(session: &Session, name: &str, lsn: u64) -> Result<()> {
    wait_until_free(session, name, CLOSING).await?;
    let (name, lsn) = (sql::literal(name), sql::literal(&shown(lsn)));
    let statement = format!(
        "{UNLIMITED}; SELECT pg_replication_slot_advance(slot_name, {lsn}) FROM pg_replication_slots \
         WHERE slot_name = {name} AND confirmed_flush_lsn < {lsn}"
    );
    session.run(&statement).await
}

/// Removes the slot, if it is there.
///
/// # Errors
/// As [`advance`].
pub(super) async fn remove(session: &Session, name: &str) -> Result<()> {
    wait_until_free(session, name, CLOSING).await?;
    let name = sql::literal(name);
    session
        .run(&format!("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = {name}"))
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_that_has_used_half_of_its_log_is_warned_of() {
        let warning =
            |kept_bytes, room_bytes| Slot { confirmed: 1, kept_bytes, room_bytes, ..Slot::default() }.warning();
        for (kept, room) in [(5 << 30, None), (1 << 20, Some(1 << 20)), (0, Some(0))] {
            assert_eq!(warning(kept, room), None);
        }
        let text = warning(3 << 30, Some(1 << 30)).unwrap();
        assert!(text.contains("keeps 3.0 GiB of its log") && text.contains("when 1.0 GiB more"), "{text}");
    }

    #[test]
    fn names_are_those_that_servers_take_and_tell_jobs_apart() {
        let made = name("Shop-eu.1", "crm", "s3://lake");
        assert!(made.starts_with("lake_shop_eu_1_crm_") && made.len() < 30, "{made}");
        let long = name(&"x".repeat(128), "crm", "s3://lake");
        assert_eq!(long.len(), LONGEST_NAME);
        let others = [name("Shop-eu.2", "crm", "s3://lake"), name("Shop-eu.1", "crm", "s3://test"), long];
        assert!(!others.contains(&made));
        assert_eq!(made, name("Shop-eu.1", "crm", "s3://lake"));
    }
}
