//! Copies a followed table again when its log does not have all that happened to it
//! (docs/design/external-systems.md#schema-changes-and-failovers). Edge: `reconcile` compares the copy with the step's table.

use std::sync::Arc;

use datafusion::logical_expr::lit;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source::stream::{Followed, position_id};
use lake_engine_connectors::source::{Opened, Shown};
use lake_engine_delta::Snapshot;
use lake_engine_postgres::wal::{self, Clock, Copied, Drift, DriftKind, Fingerprint};
use lake_engine_tables::write::Staged;
use lake_job::{DatabaseSource, OnChange, Pipeline, Source, Table, TableInput, WriteMode, change};
use lake_job_sql::tokens;
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use super::archive::archive;
use super::reconcile::Recopied;
use super::retract::applies_deletes;
use super::streams::Opening;
use super::usage::identity;
use super::{Pinned, transaction};

/// What the log has between a table's position and its copy.
#[derive(Default)]
struct UnreadChanges {
    staged: Option<Staged>,
    /// The values that the last one got.
    last: Clock,
    /// As [`wal::Log::migrations`].
    migrations: Vec<i64>,
    notes: Vec<String>,
}

impl Opening<'_> {
    /// All rows at a new position. Histories, archives and tables of changes first get what the log has up to there, if it can be read.
    ///
    /// # Errors
    /// `data-quality` (code `source-drift`) when a copy cannot make the step's table right; as copying.
    pub(super) async fn recopy(
        &self,
        source: &Source,
        postgres: &DatabaseSource,
        drift: &Drift,
        pinned: &mut Pinned,
    ) -> Result<Opened> {
        let followed = self.followed(source, postgres);
        let (following, mut stored) = followed.open().await?;
        let copied = Box::pin(following.copy(stored.clock)).await?;
        if let Some(hindrance) = Box::pin(self.hindrance(&source.name, &copied.fingerprint)).await? {
            return Err(self.drifted(drift, &hindrance));
        }
        let mut note = format!("{}: the table is copied again", drift.cause);
        let archive = archive(self.pipeline, self.table, &stored, &copied.fingerprint).filter(|_| !self.must_copy());
        let keeps_changes = archive.is_some() || !matches!(self.table.mode, WriteMode::Merge(_));
        let logged = match stored.position.filter(|_| keeps_changes && drift.kind != DriftKind::Unreadable) {
            Some(position) => Box::pin(self.logged_before(&followed, position, &copied)).await?,
            None => None,
        };
        if keeps_changes && logged.is_none() {
            note.push_str(", and of the changes since the last run only their outcome is kept");
        }
        tracing::warn!(source = %source.name, table = %self.table.name, "{note}");
        let also = if logged.is_none() { ", also those that were deleted since the last run" } else { "" };
        let warning = archive
            .map(|why| format!("table {} keeps the rows that the copy lacks{also}, because {why}", self.table.name));
        let UnreadChanges { staged, last, migrations, mut notes } =
            logged.unwrap_or_else(|| UnreadChanges { last: stored.clock, ..UnreadChanges::default() });
        // The number before that of the copy is for the rows that are deleted.
        let clock = Clock {
            sequence: copied.clock.sequence.max(last.sequence.saturating_add(2)),
            changed_us: copied.clock.changed_us.max(last.changed_us.saturating_add(1)),
        };
        let mut recopied = Recopied::new(self.table, &copied.fingerprint, clock, &drift.cause);
        recopied.keeps_foreign_rows = !self.must_copy();
        recopied.is_archive = archive.is_some();
        let rows = self.session.read_table(copied.rows)?.with_column(change::SEQUENCE, lit(clock.sequence))?;
        let mut rows = rows.with_column(change::CHANGED_AT, recopied.changed_at())?;
        if let Some(staged) = &staged {
            pinned.identities.insert(source.name.to_lowercase(), identity(&copied.fingerprint));
            let mut changes = self.session.read_table(Arc::new(staged.provider()))?;
            if matches!(self.table.mode, WriteMode::Scd2(_)) && !migrations.is_empty() {
                changes = recopied.without_migrations(changes, &migrations)?;
                let count = counted(migrations.len(), "transaction");
                notes.push(format!("of {count} that may also have altered the table, only the outcome is kept"));
            }
            rows = rows.union(changes)?;
        }
        stored.is_partial = false;
        stored.is_inherited &= archive.is_some();
        pinned.cursors.push(stored.begun_at(copied.position, clock, copied.fingerprint));
        pinned.staged.extend(staged);
        pinned.recopied = Some(recopied);
        notes.insert(0, note);
        let shown = Shown { notes, warnings: Vec::from_iter(warning), ..Shown::default() };
        Ok(Opened { provider: rows.into_view(), position: copied.pinned, shown })
    }

    /// Why rows of the step's table that a copy lacks cannot be taken for deleted ones.
    ///
    /// # Errors
    /// The store's class.
    pub(super) async fn hindrance(&self, source: &str, fingerprint: &Fingerprint) -> Result<Option<String>> {
        let Some(target) = self.reader.table else { return Ok(None) };
        let table = self.table;
        if let Some(hindrance) = Box::pin(unlike_copy(self.pipeline, table, target, source)).await? {
            return Ok(Some(hindrance));
        }
        if table.mode.keyed().is_some() {
            return Ok(None);
        }
        if fingerprint.key().is_empty() {
            return Ok(Some("its source has no primary key".to_owned()));
        }
        let mut needed = vec![change::OP.to_owned(), change::SEQUENCE.to_owned()];
        needed.extend(fingerprint.key());
        let has = |name: &str| target.schema().fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        Ok(needed.iter().find(|name| !has(name)).map(|name| format!("it has no column {name}")))
    }

    pub(super) fn drifted(&self, drift: &Drift, hindrance: &str) -> EngineError {
        let message = format!(
            "{}, and table {} is not made equal to its source unasked, because {hindrance}: {}",
            drift.cause,
            self.table.name,
            wal::REMEDY
        );
        EngineError::new(ErrorClass::DataQuality, ErrorCode::SourceDrift, message)
    }

    /// The changes from `position` to the copy; `None` when they cannot be applied.
    async fn logged_before(
        &self,
        followed: &Followed<'_>,
        position: u64,
        copied: &Copied,
    ) -> Result<Option<UnreadChanges>> {
        let (following, stored) = followed.open().await?;
        let are_applied = followed.usage.are_applied;
        let mut log = Box::pin(following.log_until(position, copied.position, stored.clock, are_applied)).await?;
        let (identity, is_partial) = (identity(&copied.fingerprint), stored.is_partial || self.must_copy());
        let staged = match Box::pin(self.logged(&mut log, followed.name, &identity, is_partial)).await {
            Err(error) if wal::NOT_APPLIED.contains(&error.kind()) => return Ok(None),
            staged => staged?,
        };
        let (notes, migrations) = (log.notes(), log.migrations());
        // Later steps apply what this one only collects.
        let is_readable = log.drift(true).is_none_or(|drift| drift.kind != DriftKind::Unreadable);
        let end = Box::pin(log.close()).await;
        Ok(is_readable.then_some(UnreadChanges { staged, last: end.clock, migrations, notes }))
    }
}

/// Why the table is not meant to have just the rows that its step makes of a copy.
///
/// # Errors
/// The store's class.
pub(crate) async fn unlike_copy(
    pipeline: &Pipeline,
    table: &Table,
    target: &Snapshot,
    source: &str,
) -> Result<Option<String>> {
    if has_other_writers(pipeline, table, target, source).await? {
        return Ok(Some("it has rows of other sources or jobs, too".to_owned()));
    }
    if table.script.is_some() || table.watermark.is_some() {
        return Ok(Some("its rows pass a script or a watermark".to_owned()));
    }
    let mut needed = vec![change::OP.to_owned(), change::SEQUENCE.to_owned()];
    if matches!(table.mode, WriteMode::Scd2(_)) {
        needed.push(change::CHANGED_AT.to_owned());
    }
    if let TableInput::Sql { text, .. } = &table.input {
        let words = tokens(pipeline.language(), text).unwrap_or_default();
        if let Some(column) = needed.iter().find(|column| !is_only_selected(&words, column)) {
            return Ok(Some(format!("its query does more with {column} than to select it")));
        }
    }

    let keeps_deleted =
        table.streams.on_change == OnChange::Apply && table.mode.keyed().is_some_and(|keyed| !applies_deletes(keyed));
    Ok(keeps_deleted.then(|| "its delete_when may keep deleted rows".to_owned()))
}

/// Whether the table has rows that the step has not read from `source`.
pub(super) async fn has_other_writers(
    pipeline: &Pipeline,
    table: &Table,
    target: &Snapshot,
    source: &str,
) -> Result<bool> {
    let (reader, _) = transaction(pipeline, table, 0);
    let (own, position) = (format!("{reader}/"), format!("{}/", position_id(&reader, source)));
    let is_foreign = |id: &String| match id.split('/').collect::<Vec<_>>().as_slice() {
        ["lake", _, _, "from", ..] => !format!("{id}/").to_lowercase().starts_with(&position.to_lowercase()),
        ["lake", job, _] => *job != "state" && format!("{id}/") != own,
        _ => false,
    };

    Ok(table.streams.reads.len() > 1 || target.transactions().await?.keys().any(is_foreign))
}

/// Whether a query has the column only as a whole item of select lists.
fn is_only_selected(words: &[String], column: &str) -> bool {
    let is_among = |word: &str, all: &[&str]| all.iter().any(|one| word.eq_ignore_ascii_case(one));
    // For each open parenthesis, whether a select list is being written.
    let mut lists = vec![false];
    for (index, word) in words.iter().enumerate() {
        let before = |steps: usize| index.checked_sub(steps).and_then(|at| words.get(at)).map_or("", String::as_str);
        if word == "(" {
            lists.push(false);
        } else if word == ")" {
            lists.pop();
        } else if is_among(word, &["select", "from"]) && !is_among(before(1), &["distinct"]) {
            lists.pop();
            lists.push(is_among(word, &["select"]));
        } else if word.trim_matches(['`', '"']).eq_ignore_ascii_case(column) {
            let begins = is_among(if before(1) == "." { before(3) } else { before(1) }, &["select", ","]);
            let ends = words.get(index + 1).is_some_and(|next| is_among(next, &[",", "from"]));
            if !(begins && ends && lists.last() == Some(&true)) {
                return false;
            }
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_that_decides_anything_is_not_only_selected() {
        for (query, expected) in [
            ("SELECT * FROM t WHERE a = 1", true),
            ("SELECT upper ( a ) , t . _op , b FROM ( SELECT `_OP` FROM t ) t", true),
            ("SELECT _op FROM t WHERE _op <> 'delete'", false),
            ("SELECT 'update' AS _op FROM t", false),
            ("SELECT concat ( a , _op , b ) FROM t", false),
            ("SELECT 'delete' = t . _op , a FROM t", false),
        ] {
            let words: Vec<String> = query.split(' ').map(str::to_owned).collect();
            assert_eq!(is_only_selected(&words, "_op"), expected, "{query}");
        }
    }
}
