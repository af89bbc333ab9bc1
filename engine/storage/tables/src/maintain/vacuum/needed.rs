//! Which files of a table are still needed: by its versions, by its pins and branches, by tables that read it, by commits that others have
//! noted for it. Edge: reads the logs of the warehouse.
//!
//! Files are remembered by hashes of their paths: a million of them take some megabytes, and two that are alike keep a file too
//! many.

use std::collections::{BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use deltalake_core::kernel::DeletionVectorDescriptor;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::log::file_objects::objects;
use lake_engine_delta::log::listing::Log;
use lake_engine_delta::log::mentions::{self, Mention};
use lake_engine_delta::operations::pending::Replaces;
use lake_engine_delta::snapshot::ledger::Removed;
use lake_engine_delta::snapshot::{branching, entries, pins, state};
use lake_engine_delta::{Back, DeltaTable, LiveFile, Snapshot, written_since};
use lake_engine_stores::Stores;
use lake_engine_stores::branch::Branch;
use lake_proto::ErrorClass;
use object_store::path::Path;
use url::Url;

use super::objects::{Ages, Object, YOUNG_MS};
use crate::maintain::Warehouse;

/// Documents that are read at once.
const DOCUMENTS_AT_ONCE: usize = 16;
/// Entries of the log that are read at once.
const ENTRIES_AT_ONCE: usize = 16;
/// Tables that are asked at once.
const TABLES_AT_ONCE: usize = 16;

/// Objects by their paths.
#[derive(Debug, Default)]
struct Objects(HashSet<u64>);

impl Objects {
    fn contains(&self, path: &Path) -> bool {
        self.0.contains(&hash(path))
    }

    fn add(&mut self, table: &Url, path: &str, vector: Option<&DeletionVectorDescriptor>) -> Result<()> {
        self.0.extend(objects(table, path, vector)?.iter().map(|(_, path)| hash(path)));
        Ok(())
    }
}

fn hash(path: &Path) -> u64 {
    let (text, mut hasher): (&str, _) = (path.as_ref(), DefaultHasher::new());
    text.hash(&mut hasher);
    hasher.finish()
}

/// What a commit names.
#[derive(Debug, Default)]
struct Names {
    added: Objects,
    removed: Objects,
    transactions: Vec<(String, i64)>,
}

impl Names {
    /// `None` when the log has no entry of this version.
    async fn of(table: &Snapshot, version: i64) -> Result<Option<Self>> {
        let mut names = Self::default();
        let is_there = Box::pin(entries::each(table, version, |mention| names.take(table.location(), mention))).await?;
        Ok(is_there.then_some(names))
    }

    fn take(&mut self, table: &Url, mention: Mention) -> Result<()> {
        for file in mention.add.iter().chain(&mention.cdc) {
            self.added.add(table, &file.path, file.deletion_vector.as_ref())?;
        }
        if let Some(file) = mention.remove {
            self.removed.add(table, &file.path, file.deletion_vector.as_ref())?;
        }
        self.transactions.extend(mention.txn.map(|txn| (txn.app_id, txn.version)));
        Ok(())
    }
}

/// What others in the warehouse still need of a table.
#[derive(Debug, Default)]
pub(super) struct Others {
    /// The versions up to which its readers have read its new rows.
    cursors: BTreeSet<i64>,
    /// Versions that it has still to go back to, because a run is being taken back.
    versions: BTreeSet<i64>,
    /// Versions at which branches of the past begin.
    bases: BTreeSet<i64>,
    /// Files that its next commits bring.
    noted: Vec<LiveFile>,
    /// Tables that could not be asked.
    pub(super) unread: Vec<String>,
}

impl Others {
    /// Looks at every table of the warehouse.
    ///
    /// # Errors
    /// The store's class. A table that is damaged is named.
    pub(super) async fn of(table: &Snapshot, warehouse: &Warehouse) -> Result<Self> {
        let mut others = Self::default();
        for noted in warehouse.notes_for(table).await? {
            if let Replaces::Back(back) = &noted.replaces
                && is_open(table, *back).await?
            {
                others.versions.insert(back.to);
            }
            for add in &noted.adds {
                others.noted.push(LiveFile::of_add(add)?);
            }
        }
        let ask = |(name, location): (String, Url)| {
            let table = table.clone();
            async move { (name, Box::pin(cursors(table.stores(), &table, &location)).await) }
        };
        let mut asked = stream::iter(warehouse.tables().await?).map(ask).buffered(TABLES_AT_ONCE);
        while let Some((name, found)) = asked.next().await {
            match found {
                Ok(found) => others.cursors.extend(found),
                Err(error) if matches!(error.class(), ErrorClass::Internal | ErrorClass::InvalidJob) => {
                    others.unread.push(name);
                }
                Err(error) => return Err(error),
            }
        }
        let branches = match Branch::all(table.stores(), warehouse.tables.root()).await {
            Err(error) if error.class() == ErrorClass::Denied => {
                others.unread.push("the list of branches".to_owned());
                Vec::new()
            }
            found => found?,
        };
        for branch in branches {
            match Box::pin(others.add_branch(table, &branch)).await {
                Err(error) if !error.is_transient() => others.unread.push(format!("branch {}", branch.record().name)),
                outcome => outcome?,
            }
        }
        Ok(others)
    }

    /// What a branch needs of a table that it only reads. A table that it has written knows that itself.
    async fn add_branch(&mut self, table: &Snapshot, branch: &Arc<Branch>) -> Result<()> {
        for location in branch.tables().await? {
            self.cursors.extend(Box::pin(cursors(&branch.stores(), table, &location)).await?);
        }
        self.bases.extend(branch.first_version(table.location()).await?.map(|first| first - 1));
        Ok(())
    }
}

/// Whether the table can still go back: others may have written it since that was decided.
async fn is_open(table: &Snapshot, back: Back) -> Result<bool> {
    match written_since(table, back.from, 1).await {
        Ok(written) => Ok(written.is_empty()),
        Err(error) if error.class() == ErrorClass::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// The versions up to which the table at `location` has read the new rows of `table`.
async fn cursors(stores: &Arc<Stores>, table: &Snapshot, location: &Url) -> Result<Vec<i64>> {
    let Some(other) = DeltaTable::open(stores, location).await? else { return Ok(Vec::new()) };
    // `lake/<job>/<table>/from/<name>/<id>`
    let is_cursor = |id: &str| id.contains("/from/") && id.rsplit('/').next() == Some(table.id());
    let transactions = other.transactions().await?.into_iter();
    Ok(transactions.filter(|(id, _)| is_cursor(id)).map(|(_, version)| version).collect())
}

/// What must stay of a table.
#[derive(Debug)]
pub(super) struct Needed {
    objects: Objects,
    /// What commits have removed before the retention begins.
    removed: Objects,
    /// Parts of the change data feed that were written since this time have still to be read.
    feed_since_ms: i64,
    /// The oldest version that can be read afterwards.
    pub(super) since: i64,
    /// The newest version that is taken into account.
    seen: i64,
    /// The pinned versions before `since` that are taken into account.
    pinned: BTreeSet<i64>,
    /// The entries of branches that are taken into account.
    branch_entries: HashSet<Path>,
}

impl Needed {
    /// What the versions need that `table` has had since the retention began, its pinned ones, and `others`.
    ///
    /// # Errors
    /// The store's class; `internal` for a damaged log.
    pub(super) async fn of(table: &Snapshot, log: &Log, others: &Others, ages: Ages) -> Result<Self> {
        let oldest = log.oldest().unwrap_or(table.version());
        let since = log.version_at(ages.kept_ms).unwrap_or(oldest).max(oldest).min(table.version());
        let since = others.versions.range(oldest..).next().map_or(since, |version| since.min(*version));
        let mut needed = Self { since, seen: table.version(), ..Self::removed(table, ages).await? };
        let location = table.location();
        table.each_file(|file| needed.objects.add(location, &file.path, file.deletion_vector.as_ref())).await?;
        for file in &others.noted {
            needed.objects.add(location, &file.path, file.deletion_vector.as_ref())?;
        }
        let mut documents = BTreeSet::new();
        let then = if since == table.version() { table.clone() } else { Box::pin(table.as_of(since)).await? };
        add_documents(&mut documents, then.transactions().await?);
        // What a table has read of this one is a version, too. Where the next one is not in the log any more, it has to begin
        // anew, and others go on.
        let goes_on = |read: &i64| *read < since && log.written_ms(read + 1).is_some();
        let next = others.cursors.iter().copied().find(goes_on).unwrap_or(since) + 1;
        if let Some(committed_ms) = log.written_ms(next) {
            // Its files were written before.
            needed.feed_since_ms = committed_ms.saturating_sub(YOUNG_MS);
        }
        let look = |version: i64| {
            let table = table.clone();
            async move { Ok::<_, EngineError>((version, Names::of(&table, version).await?)) }
        };
        let mut commits = stream::iter(next..=table.version()).map(look).buffered(ENTRIES_AT_ONCE);
        while let Some((version, commit)) = commits.try_next().await? {
            let Some(Names { removed, transactions, .. }) = commit else { continue };
            needed.objects.0.extend(removed.0);
            if version > since {
                add_documents(&mut documents, transactions);
            }
        }
        needed.add_memory(table, documents).await?;
        Box::pin(needed.add_versions(table, others.bases.clone())).await?;
        Box::pin(needed.add_pins(table)).await?;
        Ok(needed)
    }

    /// Adds what pinned versions and the forks of branches need.
    async fn add_pins(&mut self, table: &Snapshot) -> Result<()> {
        let mut versions: BTreeSet<i64> = pins::all(table).await?.into_iter().map(|(_, version)| version).collect();
        let (root, mut names) = (table.stores().rooted(table.location())?, Names::default());
        for fork in Box::pin(branching::forks(table)).await? {
            versions.insert(fork.first_version - 1);
            for path in branching::entry_paths(table.stores(), table.location(), &fork).await? {
                if self.branch_entries.insert(path.clone()) {
                    Box::pin(mentions::each_at(&*root, &path, |mention| names.take(table.location(), mention))).await?;
                }
            }
        }
        self.objects.0.extend(names.added.0);
        let mut documents = BTreeSet::new();
        add_documents(&mut documents, names.transactions);
        Box::pin(self.add_memory(table, documents)).await?;
        Box::pin(self.add_versions(table, versions)).await
    }

    /// Adds the files of older versions, and what was remembered with them.
    async fn add_versions(&mut self, table: &Snapshot, versions: BTreeSet<i64>) -> Result<()> {
        for version in versions {
            if !(0..self.since).contains(&version) || !self.pinned.insert(version) {
                continue;
            }
            let Some(then) = Box::pin(pins::open(table, version)).await? else { continue };
            let location = table.location();
            then.each_file(|file| self.objects.add(location, &file.path, file.deletion_vector.as_ref())).await?;
            let mut documents = BTreeSet::new();
            add_documents(&mut documents, then.transactions().await?);
            Box::pin(self.add_memory(table, documents)).await?;
        }
        Ok(())
    }

    /// The files that commits have removed: those since the retention began are needed.
    async fn removed(table: &Snapshot, ages: Ages) -> Result<Self> {
        let location = table.location().clone();
        let take = move |needed: &mut Self, file: &Removed| {
            let is_kept = file.removed_at_ms.unwrap_or(0) >= ages.kept_ms;
            let objects = if is_kept { &mut needed.objects } else { &mut needed.removed };
            objects.add(&location, &file.path, file.deletion_vector.as_ref())
        };
        let (objects, removed) = (Objects::default(), Objects::default());
        let (pinned, branch_entries) = (BTreeSet::new(), HashSet::new());
        let nothing = Self { objects, removed, feed_since_ms: i64::MAX, since: 0, seen: 0, pinned, branch_entries };
        table.fold_removed(nothing, take).await
    }

    /// Adds documents of what is remembered from run to run, and all that they name.
    async fn add_memory(&mut self, table: &Snapshot, documents: BTreeSet<(String, i64)>) -> Result<()> {
        let look = |(folder, number): (String, i64)| {
            let table = table.clone();
            async move {
                let named = state::named(&table, &folder, number).await?;
                Ok::<_, EngineError>((folder, number, named))
            }
        };
        let (mut open, mut known) = (documents, BTreeSet::new());
        while !open.is_empty() {
            known.extend(open.iter().cloned());
            let mut found = stream::iter(std::mem::take(&mut open)).map(look).buffered(DOCUMENTS_AT_ONCE);
            while let Some((folder, number, state::Named { documents, files })) = found.try_next().await? {
                for path in std::iter::once(format!("_lake/{folder}/{number}.json")).chain(files) {
                    self.objects.add(table.location(), &path, None)?;
                }
                let further = documents.into_iter().map(|number| (folder.clone(), number));
                open.extend(further.filter(|document| !known.contains(document)));
            }
        }
        Ok(())
    }

    /// Takes commits and pins into account that were made meanwhile.
    ///
    /// # Errors
    /// As [`Self::of`].
    pub(super) async fn catch_up(&mut self, table: &Snapshot) -> Result<()> {
        while let Some(names) = Names::of(table, self.seen + 1).await? {
            self.objects.0.extend(names.added.0);
            let mut documents = BTreeSet::new();
            add_documents(&mut documents, names.transactions);
            Box::pin(self.add_memory(table, documents)).await?;
            self.seen += 1;
        }
        Box::pin(self.add_pins(table)).await
    }

    /// Whether an object is in use that was written at this time.
    pub(super) fn contains(&self, object: Object, path: &Path, written_ms: i64) -> bool {
        (object == Object::Feed && written_ms >= self.feed_since_ms) || self.objects.contains(path)
    }

    /// Whether a commit has removed it.
    pub(super) fn was_removed(&self, path: &Path) -> bool {
        self.removed.contains(path)
    }
}

/// The documents that transactions name.
fn add_documents(documents: &mut BTreeSet<(String, i64)>, transactions: impl IntoIterator<Item = (String, i64)>) {
    for (id, number) in transactions {
        if let Some(folder) = state::folder_of(&id) {
            documents.insert((folder.to_owned(), number));
        }
    }
}
