//! Versions that are kept under a name: pinning one, listing the pins, dropping one. Edge.

use std::fmt;

use lake_engine_base::Result;
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::snapshot::pins as stored;
use lake_engine_delta::{Snapshot, Wanted, version_of};
use lake_job::{AsOf, PinName};
use lake_proto::Fault;
use lake_proto::visible::aligned;
use serde::Serialize;

use super::Warehouse;
use super::figures::{known, time};

/// The pins that a table has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Pins {
    /// The table's root.
    pub location: String,
    /// The oldest version first.
    pub pins: Vec<PinnedVersion>,
}

/// A version that no clean-up removes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PinnedVersion {
    /// Its name.
    pub name: PinName,
    /// Its number.
    pub version: i64,
    /// When it was committed, in milliseconds since the epoch; null when the log does not have its commit.
    pub committed_at_ms: Option<i64>,
}

/// Keeps a version of a table under a name, the newest one without `as_of`, and gives all pins. A repeat does nothing.
///
/// # Errors
/// `invalid-job` (code `pin-taken`) when another version has the name; `not-found` when there is no such table (code `table`),
/// or the version cannot be read (codes `table-version` and `files-gone`); else the store's class.
pub async fn pin(warehouse: &Warehouse, table: &str, name: PinName, as_of: Option<AsOf>) -> Result<Pins, Fault> {
    let table = warehouse.open(table).await?;
    let version = match as_of {
        Some(as_of) => Box::pin(version_of(&table, Wanted::of(as_of, None)?)).await?,
        None => table.version(),
    };
    Box::pin(stored::add(&table, name, version)).await?;
    Ok(Box::pin(listed(&table)).await?)
}

/// Drops a name, and gives the pins that are left. Its version stays until a clean-up removes it.
///
/// # Errors
/// `not-found` when there is no such table (code `table`) or pin (code `table-version`); else the store's class.
pub async fn unpin(warehouse: &Warehouse, table: &str, name: PinName) -> Result<Pins, Fault> {
    let table = warehouse.open(table).await?;
    Box::pin(stored::remove(&table, name)).await?;
    Ok(Box::pin(listed(&table)).await?)
}

/// The pins of a table.
///
/// # Errors
/// `not-found` (code `table`) when there is no such table; `internal` for a damaged pin; else the store's class.
pub async fn pins(warehouse: &Warehouse, table: &str) -> Result<Pins, Fault> {
    let table = warehouse.open(table).await?;
    Ok(Box::pin(listed(&table)).await?)
}

pub(super) async fn listed(table: &Snapshot) -> Result<Pins> {
    let mut found = Pins { location: table.location().to_string(), pins: Vec::new() };
    for (name, version) in stored::all(table).await? {
        let committed_at_ms = describe(table, version).await?.map(|commit| commit.committed_at_ms);
        found.pins.push(PinnedVersion { name, version, committed_at_ms });
    }
    Ok(found)
}

impl fmt::Display for Pins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.pins.is_empty() {
            return writeln!(f, "the table has no pins");
        }
        let mut rows = vec![["PIN", "VERSION", "COMMITTED"].map(str::to_owned)];
        for pinned in &self.pins {
            rows.push([pinned.name.to_string(), pinned.version.to_string(), known(pinned.committed_at_ms, time)]);
        }
        f.write_str(&aligned(&rows))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use arrow::datatypes::DataType;
    use lake_engine_delta::{Change, as_it_was, checkpoint_if_due};

    use super::*;
    use crate::maintain::{VacuumOptions, restore, show, vacuum};
    use crate::tests::{Lake, lake};

    /// Everything that the newest version does not need.
    const NOW: VacuumOptions = VacuumOptions {
        retain_since_ms: None,
        retain: Some(Duration::ZERO),
        dry_run: false,
        allow_loss: true,
        removes_strays: false,
        report: None,
    };

    /// A table whose versions up to `newest` have one file each, with as many rows as their number.
    async fn overwritten(lake: &Lake, newest: i64) -> Warehouse {
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        for run in 1..=newest {
            let rows = format!("SELECT value AS n FROM generate_series(1, {run})");
            lake.put("t", Change::overwrite(), run, &rows).await;
        }
        Warehouse::at(lake.location("").as_str()).unwrap()
    }

    fn close() -> PinName {
        "close".parse().unwrap()
    }

    #[tokio::test]
    async fn a_pinned_version_is_read_and_restored_after_a_vacuum() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 4).await;
        let pinned = pin(&warehouse, "t", close(), Some(AsOf::Version(1))).await.unwrap().to_string();
        assert!(pinned.starts_with("PIN    VERSION  COMMITTED\nclose  1        2"), "{pinned}");
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().files, 2);
        let table = lake.open("t").await;
        let then = as_it_was(&table, Wanted::Pin(close())).await.unwrap();
        assert_eq!(lake.query(&then, "SELECT count(n) FROM t").await, ["1"]);
        let done = restore(&warehouse, "t", AsOf::Pin(close()), false).await.unwrap();
        assert_eq!((done.restored_version, done.version, done.rows_after), (1, Some(5), Some(1)));
        assert_eq!(pins(&warehouse, "t").await.unwrap().to_string(), pinned);
    }

    #[tokio::test]
    async fn the_files_of_a_version_go_once_its_pin_is_dropped() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 2).await;
        pin(&warehouse, "t", close(), Some(AsOf::Version(1))).await.unwrap();
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().files, 0);
        assert!(unpin(&warehouse, "t", close()).await.unwrap().pins.is_empty());
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().files, 1);
        assert_eq!(unpin(&warehouse, "t", close()).await.unwrap_err().code, "table-version");
        let error = pin(&warehouse, "t", close(), Some(AsOf::Version(1))).await.unwrap_err();
        assert_eq!(error.code, "files-gone", "{error}");
        assert!(pins(&warehouse, "t").await.unwrap().pins.is_empty());
    }

    #[tokio::test]
    async fn versions_between_a_pinned_one_and_the_kept_ones_do_not_count_as_readable() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 4).await;
        // A search from the newest version looks at versions 3 and 1, and not at version 2.
        for (name, version) in [("first", 1), ("third", 3)] {
            pin(&warehouse, "t", name.parse().unwrap(), Some(AsOf::Version(version))).await.unwrap();
        }
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().files, 1);
        assert_eq!(show(&warehouse, "t").await.unwrap().oldest_version, Some(4));
    }

    #[tokio::test]
    async fn a_name_stays_with_its_version_and_its_table() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 2).await;
        let first = pin(&warehouse, "t", close(), None).await.unwrap();
        assert_eq!(first.pins[0].version, 2);
        assert_eq!(pin(&warehouse, "t", close(), None).await.unwrap(), first);
        for (version, code) in [(1, "pin-taken"), (9, "table-version")] {
            assert_eq!(pin(&warehouse, "t", close(), Some(AsOf::Version(version))).await.unwrap_err().code, code);
        }
        assert_eq!(pins(&warehouse, "t").await.unwrap(), first);
        fs::remove_dir_all(lake.path("t/_delta_log")).unwrap();
        let warehouse = overwritten(&lake, 0).await;
        assert!(pins(&warehouse, "t").await.unwrap().pins.is_empty());
    }

    #[tokio::test]
    async fn a_damaged_pin_stops_a_vacuum_until_it_is_dropped() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 2).await;
        pin(&warehouse, "t", close(), Some(AsOf::Version(1))).await.unwrap();
        let stored = lake.path(&format!("t/_lake/pins/{}/close.json", lake.open("t").await.id()));
        assert_eq!(fs::read_to_string(&stored).unwrap(), r#"{"version":1}"#);
        fs::write(&stored, "{").unwrap();
        let error = vacuum(&warehouse, "t", NOW).await.unwrap_err();
        assert!(error.message.contains("pin 'close'"), "{error}");
        unpin(&warehouse, "t", close()).await.unwrap();
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().files, 1);
    }

    #[tokio::test]
    async fn a_pin_whose_log_another_program_has_removed_does_not_stop_a_vacuum() {
        let lake = lake(1);
        let warehouse = overwritten(&lake, 10).await;
        pin(&warehouse, "t", close(), Some(AsOf::Version(1))).await.unwrap();
        assert!(checkpoint_if_due(&lake.open("t").await, 10).await);
        for version in 0..10 {
            fs::remove_file(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
        }
        assert_eq!(vacuum(&warehouse, "t", NOW).await.unwrap().readable_since, 10);
        assert_eq!(pins(&warehouse, "t").await.unwrap().pins[0].committed_at_ms, None);
    }
}
