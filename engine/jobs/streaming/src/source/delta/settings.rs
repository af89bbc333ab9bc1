//! The options of a stream over a Delta table. Pure.

use lake_engine_base::Result;
use lake_engine_delta::Wanted;
use lake_job::AsOf;

use super::columns::ColumnChange;
use crate::options::{Options, invalid};

pub(super) struct Settings {
    pub(super) start: Start,
    pub(super) on_change: OnChange,
    pub(super) max_files: usize,
    pub(super) max_bytes: u64,
    /// After these, rows of earlier versions are still read, with today's columns.
    pub(super) allowed_changes: Vec<ColumnChange>,
    /// Without it, commits that the log has lost are passed over.
    pub(super) fails_on_loss: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Start {
    Snapshot,
    Latest,
    Version(i64),
    Timestamp { ms: i64 },
}

/// What becomes of a commit that changes or deletes rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnChange {
    Fail,
    IgnoreDeletes,
    /// Its files are read, with the old rows that they have.
    IgnoreChanges,
    Skip,
    Feed,
}

impl Settings {
    /// `time_zone` is that of `startingTimestamp`.
    pub(super) fn parse(options: &Options, time_zone: &str) -> Result<Self> {
        let flags = [
            ("readChangeFeed", OnChange::Feed),
            ("readChangeData", OnChange::Feed),
            ("skipChangeCommits", OnChange::Skip),
            ("ignoreChanges", OnChange::IgnoreChanges),
            ("ignoreFileDeletion", OnChange::IgnoreChanges),
            ("ignoreDeletes", OnChange::IgnoreDeletes),
        ];
        let mut on_change = OnChange::Fail;
        for (flag, choice) in flags.into_iter().rev() {
            on_change = if options.flag(flag, false)? { choice } else { on_change };
        }
        let max_bytes = options.size("maxBytesPerTrigger")?;
        let max_files = options.positive("maxFilesPerTrigger")?;
        let is_allowed = |change: &ColumnChange| options.get(change.option()).is_some();
        Ok(Self {
            start: start(options, time_zone)?,
            on_change,
            max_files: max_files.unwrap_or(if max_bytes.is_some() { usize::MAX } else { 1_000 }),
            max_bytes: max_bytes.unwrap_or(u64::MAX),
            allowed_changes: ColumnChange::ALL.into_iter().filter(is_allowed).collect(),
            fails_on_loss: options.flag("failOnDataLoss", true)?,
        })
    }
}

fn start(options: &Options, time_zone: &str) -> Result<Start> {
    match (options.get("startingVersion"), options.get("startingTimestamp")) {
        (None, None) => Ok(Start::Snapshot),
        (Some(version), None) if version.eq_ignore_ascii_case("latest") => Ok(Start::Latest),
        (Some(version), None) => {
            let version = version.trim().parse().ok().filter(|version| *version >= 0);
            version
                .map(Start::Version)
                .ok_or_else(|| options.invalid_value("startingVersion", "a number from 0 on, or latest"))
        }
        (None, Some(text)) => {
            match text.parse::<AsOf>().ok().map(|then| Wanted::of(then, Some(time_zone))).transpose()? {
                Some(Wanted::At(ms)) => Ok(Start::Timestamp { ms }),
                _ => Err(options.invalid_value("startingTimestamp", "one such as 2026-12-01 08:00:00")),
            }
        }
        (Some(_), Some(_)) => Err(invalid("both startingVersion and startingTimestamp are set: leave one out".into())),
    }
}
