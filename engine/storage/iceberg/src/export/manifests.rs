//! The manifests of a new snapshot, and their list. Edge.
//!
//! Those of the parent stay unless they lose a file or are merged. So an append costs the same in a table of any size.

use std::collections::{BTreeMap, HashSet};

use futures::future::try_join;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};

use super::{DELTA_VERSION, DeltaCommit, FIRST_SNAPSHOT_ID, MetadataFolder, PREFIX, REQUESTS_AT_ONCE, evolve};
use crate::manifest::{DataFile, Manifest, ManifestEntry, Status};
use crate::manifest_list::{ManifestFile, ManifestList};
use crate::metadata::{Snapshot, TableMetadata};

/// Bounds what the removal of one file writes again.
const MAX_ENTRIES: usize = 4_096;
/// So many manifests whose numbers of files have equally many digits become one.
const MERGED_AT_ONCE: usize = 10;
/// Larger manifests are not merged, which bounds the cost of the commit that merges.
const MAX_MERGED_ENTRIES: usize = 99;

/// Writes the files of the commit's snapshot; also their names. Specs that its data files need are added to `metadata`.
pub(super) async fn write(
    folder: &MetadataFolder,
    metadata: &mut TableMetadata,
    commit: &DeltaCommit,
) -> Result<(Snapshot, Vec<String>)> {
    let parent = metadata.current_snapshot()?.cloned();
    let inherited = match &parent {
        Some(parent) => Box::pin(inherited_manifests(folder, parent)).await?,
        None => Vec::new(),
    };
    let prefix = format!("{PREFIX}{}-{}", commit.version, uuid::Uuid::new_v4().simple());
    let snapshot = Snapshot {
        snapshot_id: FIRST_SNAPSHOT_ID + commit.version,
        parent_snapshot_id: parent.as_ref().map(|parent| parent.snapshot_id),
        sequence_number: commit.version + 1,
        timestamp_ms: commit.timestamp_ms.max(metadata.last_updated_ms + 1),
        manifest_list: folder.url(&format!("{prefix}-list.avro")),
        schema_id: Some(metadata.current_schema_id),
        summary: BTreeMap::new(),
    };
    let (kept, empty): (Vec<_>, Vec<_>) = inherited.into_iter().partition(|manifest| manifest.live_files() > 0);
    let list = ManifestList { manifests: kept, replaced: empty.into_iter().map(|manifest| manifest.path).collect() };
    let keeps_schema = parent.as_ref().is_some_and(|parent| parent.schema_id == snapshot.schema_id);
    let mut writer =
        SnapshotWriter { folder, snapshot, prefix, keeps_schema, list, unwritten: Vec::new(), names: Vec::new() };
    let deleted = writer.remove(&commit.removed).await?;
    writer.merge().await?;
    let added = writer.add(metadata, commit).await?;
    writer.snapshot.summary = summary(commit, parent.as_ref(), added, deleted);
    let SnapshotWriter { snapshot, list, unwritten, mut names, .. } = writer;
    try_join(write_all(folder, unwritten), folder.write(&snapshot.manifest_list, list.encode(&snapshot)?)).await?;
    names.push(snapshot.manifest_list.clone());
    Ok((snapshot, names))
}

/// Fails as `not-found` when one is gone: the full VACUUM of delta-rs takes old manifests for strays.
async fn inherited_manifests(folder: &MetadataFolder, parent: &Snapshot) -> Result<Vec<ManifestFile>> {
    let (list, stored) = try_join(folder.read(&parent.manifest_list), folder.list()).await?;
    let stored: HashSet<&str> = stored.iter().map(|(name, _)| name.as_str()).collect();
    let manifests = ManifestList::decode(&list)?.manifests;
    match manifests.iter().find(|manifest| !stored.contains(manifest.path.rsplit('/').next().unwrap_or_default())) {
        Some(gone) => Err(EngineError::not_found("iceberg-metadata", format!("'{}' is missing", gone.path))),
        None => Ok(manifests),
    }
}

/// Files, their rows and their bytes.
#[derive(Debug, Clone, Copy, Default)]
struct Totals([i64; 3]);

impl Totals {
    fn add(&mut self, file: &DataFile) {
        let [files, rows, bytes] = self.0;
        self.0 = [files + 1, rows + file.record_count, bytes + file.size_bytes];
    }
}

struct SnapshotWriter<'a> {
    folder: &'a MetadataFolder,
    snapshot: Snapshot,
    prefix: String,
    /// Whether the parent has the same columns.
    keeps_schema: bool,
    /// The newest manifest comes first.
    list: ManifestList,
    unwritten: Vec<(String, Vec<u8>)>,
    /// Of all new manifests.
    names: Vec<String>,
}

impl SnapshotWriter<'_> {
    /// Manifests are read until all files are found. Most commits remove young ones.
    async fn remove(&mut self, urls: &[String]) -> Result<Totals> {
        let (mut wanted, mut deleted): (HashSet<&str>, _) =
            (urls.iter().map(String::as_str).collect(), Totals::default());
        for listed in self.list.manifests.clone() {
            if wanted.is_empty() {
                break;
            }
            let mut manifest = self.read_live(&listed).await?;
            for entry in manifest.entries.iter_mut().filter(|entry| wanted.remove(entry.file.path.as_str())) {
                (entry.status, entry.snapshot_id) = (Status::Deleted, self.snapshot.snapshot_id);
                deleted.add(&entry.file);
            }
            if manifest.entries.iter().any(|entry| entry.status == Status::Deleted) {
                self.drop_manifest(&listed);
                // Readers parse deleted entries too, by the current types. A table that is replaced may have others.
                if self.keeps_schema || manifest.entries.iter().any(|entry| entry.status != Status::Deleted) {
                    self.push(&manifest).await?;
                }
            }
        }
        Ok(deleted)
    }

    /// Merges at most one group of the parent's manifests.
    async fn merge(&mut self) -> Result<()> {
        let mut groups: BTreeMap<(u32, i32), Vec<ManifestFile>> = BTreeMap::new();
        let older = self.list.manifests.iter().filter(|listed| listed.added_snapshot_id != self.snapshot.snapshot_id);
        for listed in older.filter(|listed| (1..=MAX_MERGED_ENTRIES).contains(&listed.live_files())) {
            groups.entry((listed.live_files().ilog10(), listed.spec_id)).or_default().push(listed.clone());
        }
        let Some(mut group) = groups.into_values().find(|group| group.len() >= MERGED_AT_ONCE) else { return Ok(()) };
        group.truncate(2 * MERGED_AT_ONCE);
        let reads: Vec<_> = group.iter().map(|listed| self.read_live(listed)).collect();
        let manifests = futures::future::try_join_all(reads).await?;
        group.iter().for_each(|listed| self.drop_manifest(listed));
        let merged = manifests.into_iter().reduce(|mut one, mut other| {
            if other.schema.schema_id > one.schema.schema_id {
                std::mem::swap(&mut one, &mut other);
            }
            one.entries.extend(other.entries);
            one
        });
        match merged {
            Some(merged) => self.push(&merged).await,
            None => Ok(()),
        }
    }

    async fn add(&mut self, metadata: &mut TableMetadata, commit: &DeltaCommit) -> Result<Totals> {
        let (names, mut added) = (metadata.file_names()?, Totals::default());
        let Snapshot { snapshot_id, sequence_number, .. } = self.snapshot;
        for files in commit.added.chunks(MAX_ENTRIES) {
            let mut by_spec: BTreeMap<i32, Vec<ManifestEntry>> = BTreeMap::new();
            for file in files {
                let (spec_id, file) = evolve::data_file(metadata, &names, file)?;
                added.add(&file);
                by_spec.entry(spec_id).or_default().push(ManifestEntry {
                    status: Status::Added,
                    snapshot_id,
                    sequence_number,
                    file,
                });
            }
            for (spec_id, entries) in by_spec {
                let (schema, spec) =
                    (metadata.schema(metadata.current_schema_id)?.clone(), metadata.spec(spec_id)?.clone());
                self.push(&Manifest { schema, spec, entries }).await?;
            }
        }
        Ok(added)
    }

    /// As a later snapshot has it.
    async fn read_live(&self, listed: &ManifestFile) -> Result<Manifest> {
        let mut manifest = Manifest::decode(&self.folder.read(&listed.path).await?, listed)?;
        manifest.entries.retain(|entry| entry.status != Status::Deleted);
        manifest.entries.iter_mut().for_each(|entry| entry.status = Status::Existing);
        Ok(manifest)
    }

    fn drop_manifest(&mut self, listed: &ManifestFile) {
        self.list.manifests.retain(|other| other.path != listed.path);
        self.list.replaced.push(listed.path.clone());
    }

    async fn push(&mut self, manifest: &Manifest) -> Result<()> {
        let (name, bytes) = (format!("{}-m{}.avro", self.prefix, self.names.len()), manifest.encode()?);
        self.list.manifests.insert(0, ManifestFile::new(manifest, self.folder.url(&name), bytes.len(), &self.snapshot));
        self.names.push(name.clone());
        self.unwritten.push((name, bytes));
        if self.unwritten.len() >= REQUESTS_AT_ONCE {
            write_all(self.folder, std::mem::take(&mut self.unwritten)).await?;
        }
        Ok(())
    }
}

async fn write_all(folder: &MetadataFolder, files: Vec<(String, Vec<u8>)>) -> Result<()> {
    let one = |(name, bytes): (String, Vec<u8>)| async move { folder.write(&name, bytes).await };
    stream::iter(files).map(one).buffer_unordered(REQUESTS_AT_ONCE).try_collect().await
}

fn summary(
    commit: &DeltaCommit,
    parent: Option<&Snapshot>,
    added: Totals,
    deleted: Totals,
) -> BTreeMap<String, String> {
    let operation = match (added.0, deleted.0) {
        _ if commit.is_restore => "overwrite",
        (_, [0, ..]) => "append",
        _ if !commit.changes_rows => "replace",
        ([0, ..], _) => "delete",
        _ => "overwrite",
    };
    let mut summary: BTreeMap<String, String> =
        [("operation".to_owned(), operation.to_owned()), (DELTA_VERSION.to_owned(), commit.version.to_string())].into();
    let units = [("data-files", "deleted"), ("records", "deleted"), ("files-size", "removed")];
    for ((unit, verb), (added, deleted)) in units.into_iter().zip(added.0.into_iter().zip(deleted.0)) {
        let total = format!("total-{unit}");
        let before = parent.map_or(0, |parent| parent.count(&total));
        summary.insert(total, (before + added - deleted).to_string());
        summary.extend((added > 0).then(|| (format!("added-{unit}"), added.to_string())));
        summary.extend((deleted > 0).then(|| (format!("{verb}-{unit}"), deleted.to_string())));
    }
    for total in ["total-delete-files", "total-position-deletes", "total-equality-deletes"] {
        summary.insert(total.to_owned(), "0".to_owned());
    }
    summary
}
