//! What a commit brings with it for another table: both happen, or none does. Edge.
//!
//! It is noted below `<table>/_lake/pending/` before the commit, which names the note by a transaction. So the table's log
//! says for ever what became of it. The commit of the other table follows, and then the note is removed. Never here: what
//! is done to the other table.

use deltalake_core::kernel::Add;
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_stores::{Stores, if_there};
use lake_job::Language;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use serde::{Deserialize, Serialize};
use url::Url;

use super::restore::Back;
use crate::log::files::LiveFile;
use crate::snapshot::state::Memory;
use crate::snapshot::table::Snapshot;

/// Of the notes, below `_lake/`.
const FOLDER: &str = "pending";

/// Changes of another table.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Pending {
    /// The transaction of the commit that decides, and of the one that follows in the other table.
    pub txn: (String, i64),
    /// Root of the other table.
    pub location: Url,
    /// Its new data files.
    pub adds: Vec<Add>,
    /// Rows in them.
    pub rows: u64,
    pub replaces: Replaces,
    /// The run, for the table's history.
    pub run_id: String,
}

/// Which rows of a table are replaced by the new ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Replaces {
    Nothing,
    Everything,
    Matching(Slice),
    /// The rows of these files.
    Files(Vec<LiveFile>),
    /// There are no new ones: the table goes back to an older version.
    Back(Back),
}

/// The condition of a `replace_where`, with what decides its meaning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    pub predicate: String,
    pub language: Language,
    pub time_zone: Option<String>,
    /// Whether ANSI mode is off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_legacy: bool,
    /// What `now()` gives, in microseconds since 1970.
    pub moment_us: i64,
}

impl Pending {
    /// Writes the note at `table`, and gives the transaction by which the commit has to name it.
    ///
    /// # Errors
    /// As [`Memory::keep`].
    pub async fn note(&self, table: &Snapshot) -> Result<(String, i64)> {
        let (app_id, run) = &self.txn;
        memory(app_id).keep(table.stores(), table.location(), *run, self).await
    }
}

/// A note that was found.
#[derive(Debug)]
pub struct Note {
    pub pending: Pending,
    number: i64,
    path: Path,
}

/// What became of the commit that a note was written for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is in the table.
    Committed,
    /// It is not, and cannot get in any more.
    Lost,
    /// It may still get in.
    Open,
}

/// The notes at the table at `location`, the oldest run's first.
///
/// # Errors
/// The store's class.
pub async fn notes(stores: &Stores, location: &Url) -> Result<Vec<Note>> {
    let root = stores.rooted(location)?;
    let found: Vec<ObjectMeta> = root.list(Some(&Path::from(format!("_lake/{FOLDER}")))).try_collect().await?;
    let mut notes = Vec::with_capacity(found.len());
    for ObjectMeta { location: path, .. } in found {
        let number = path.filename().and_then(|name| name.strip_suffix(".json")?.parse().ok());
        let Some(number) = number else { continue };
        // It was finished in between.
        let Some(note) = if_there(root.get(&path).await)? else { continue };
        match serde_json::from_slice(&note.bytes().await?) {
            Ok(pending) => notes.push(Note { pending, number, path }),
            Err(error) => tracing::warn!(table = %location, %path, "a note of another version stays: {error}"),
        }
    }
    notes.sort_by_key(|note| note.number);
    Ok(notes)
}

impl Note {
    /// What `table`, which was opened after the note was found, says of the commit.
    ///
    /// # Errors
    /// The store's class.
    pub async fn fate(&self, table: &Snapshot) -> Result<Fate> {
        let (app_id, run) = &self.pending.txn;
        let named = memory(app_id).number(table).await?;
        Ok(fate(self.number, named, *run, table.txn_version(app_id).await?))
    }

    /// Removes it from `table`. A repeat does nothing.
    ///
    /// # Errors
    /// The store's class.
    pub async fn remove(&self, table: &Snapshot) -> Result<()> {
        if_there(table.stores().rooted(table.location())?.delete(&self.path).await).map(drop)
    }
}

/// Notes of one job belong together: each of its commits that has one names it.
fn memory(app_id: &str) -> Memory {
    Memory::of_reader(app_id, FOLDER)
}

/// `named` is the note of the job's last commit that had one, `newest` the run of its last commit.
fn fate(number: i64, named: Option<i64>, run: i64, newest: Option<i64>) -> Fate {
    if named == Some(number) {
        return Fate::Committed;
    }
    // Each step finishes the notes that it finds before it commits. So one that is there, and not named by now, belongs to a
    // commit that was overtaken or fenced.
    if newest.is_some_and(|newest| newest >= run) { Fate::Lost } else { Fate::Open }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::{lake, request};
    use crate::{Change, CommitRequest, commit, settle};

    #[test]
    fn the_tables_transactions_say_what_became_of_a_commit() {
        for (named, newest, expected) in [
            (None, None, Fate::Open),
            (None, Some(6), Fate::Open),
            (Some(71), Some(7), Fate::Committed),
            // Later commits had nothing to note.
            (Some(71), Some(9), Fate::Committed),
            (Some(60), Some(6), Fate::Open),
            // Another attempt of the run, a fence, a later run.
            (Some(72), Some(7), Fate::Lost),
            (None, Some(7), Fate::Lost),
            (Some(90), Some(9), Fate::Lost),
        ] {
            assert_eq!(fate(71, named, 7, newest), expected, "{named:?} {newest:?}");
        }
    }

    #[tokio::test]
    async fn a_note_is_found_until_it_is_removed_and_only_its_own_commit_decides() {
        let lake = lake(1);
        let table = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let location = table.location().clone();
        assert!(notes(&lake.stores, &location).await.unwrap().is_empty());
        let slice = Slice {
            predicate: "n > 1".to_owned(),
            language: Language::Spark,
            time_zone: Some("Europe/Berlin".to_owned()),
            is_legacy: false,
            moment_us: 5,
        };
        let adds = lake.write(&table, "SELECT 1 AS n").await.adds;
        let pending = |run, replaces| Pending {
            txn: request(Change::append(), Vec::new(), run).txn,
            location: location.clone(),
            adds: adds.clone(),
            rows: 1,
            replaces,
            run_id: format!("run-{run}"),
        };
        // The first attempt of run 7 is lost before its commit.
        let written = [pending(7, Replaces::Matching(slice)), pending(7, Replaces::Nothing)];
        written[0].note(&table).await.unwrap();
        let named = written[1].note(&table).await.unwrap();
        let fates = async || {
            let found = notes(&lake.stores, &location).await.unwrap();
            let table = lake.open("t").await;
            let mut fates = Vec::new();
            for note in &found {
                fates.push(note.fate(&table).await.unwrap());
            }
            (found, fates)
        };
        let (found, open) = fates().await;
        for (Note { pending: found, .. }, written) in found.iter().zip(&written) {
            assert_eq!((&found.txn, &found.replaces), (&written.txn, &written.replaces));
            assert_eq!((found.adds[0].path.as_str(), found.adds.len()), (adds[0].path.as_str(), 1));
        }
        assert_eq!(open, [Fate::Open, Fate::Open]);

        let request = CommitRequest { states: vec![named], ..request(Change::append(), Vec::new(), 7) };
        commit(&lake.stores, &table, request).await.unwrap();
        assert_eq!(fates().await.1, [Fate::Lost, Fate::Committed]);
        for note in found {
            note.remove(&table).await.unwrap();
            note.remove(&table).await.unwrap();
        }
        assert!(fates().await.0.is_empty());

        let fenced = pending(8, Replaces::Everything);
        fenced.note(&table).await.unwrap();
        settle(&lake.stores, &lake.open("t").await, fenced.txn.clone(), "run-8").await.unwrap();
        assert_eq!(fates().await.1, [Fate::Lost]);
    }
}
