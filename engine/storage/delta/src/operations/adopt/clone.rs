//! CLONE: a table gets the files, columns and properties of a version of another one, in one commit. Edge.
//!
//! What belongs to the history of the source stays there: transactions, row ids, commit times, and what jobs have noted.

use std::collections::{BTreeMap, BTreeSet};

use delta_kernel::actions::Metadata;
use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::partition::PARTITION_TAG;
use object_store::ObjectStoreExt;
use object_store::buffered::BufWriter;
use serde_json::json;
use tokio::io::AsyncWriteExt;
use url::Url;

use super::{commit_info, put_first, unwritable};
use crate::log::clustering;
use crate::log::deletion_vectors::relative_path;
use crate::log::entry::Draft;
use crate::log::files::LiveFile;
use crate::log::paths::{hadoop_url, locate};
use crate::schema::protocol::{COMMIT_TIMESTAMPS, Protocol, TRACKS_ROWS, is_true};
use crate::snapshot::ledger::add_again;
use crate::snapshot::table::Snapshot;
use crate::transaction::change::{Change, Removes};
use crate::transaction::commit::commit;

/// Files that are copied at once.
const COPIES_AT_ONCE: usize = 4;
/// Features that rest on the log of the source.
const SOURCE_FEATURES: [&str; 3] = ["checkpointProtection", "inCommitTimestamp", "rowTracking"];
/// How the properties of these features begin.
const SOURCE_PROPERTIES: [&str; 5] = [
    COMMIT_TIMESTAMPS,
    "delta.inCommitTimestamp",
    TRACKS_ROWS,
    "delta.rowTracking",
    "delta.requireCheckpointProtection",
];

/// Whose files a clone has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloneDepth {
    /// Those of the source, until a VACUUM there removes them.
    Shallow,
    /// Copies.
    Deep,
}

/// What a clone consists of.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CloneMetrics {
    /// Data files of the source, and their bytes.
    pub source: (u64, u64),
    /// The same of those that the target has lost.
    pub removed: (u64, u64),
    /// The same of the copies.
    pub copied: (u64, u64),
}

impl CloneMetrics {
    /// By the names of Delta Lake's history, in the order of its answer.
    pub fn named(&self) -> [(&'static str, u64); 6] {
        [
            ("sourceTableSize", self.source.1),
            ("sourceNumOfFiles", self.source.0),
            ("numRemovedFiles", self.removed.0),
            ("numCopiedFiles", self.copied.0),
            ("removedFilesSize", self.removed.1),
            ("copiedFilesSize", self.copied.1),
        ]
    }

    fn in_history(&self) -> BTreeMap<String, String> {
        self.named().into_iter().map(|(name, number)| (name.to_owned(), number.to_string())).collect()
    }
}

/// A clone that is to be made.
#[derive(Debug)]
pub struct TableClone {
    /// The version that is cloned, reshaped with the properties that only the clone gets.
    pub source: Snapshot,
    /// Whether files are copied.
    pub depth: CloneDepth,
}

impl TableClone {
    /// Makes it as a new table.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-create`) for a folder with other files; `conflict` when a table is made there meanwhile; else
    /// the store's class.
    pub async fn create(&self, location: &Url) -> Result<CloneMetrics> {
        let stores = self.source.stores();
        let protocol = self.protocol(BTreeSet::new())?;
        let has_files = stores.rooted(location)?.list(None).try_next().await?.is_some();
        // Branches and production make their tables in the same folder.
        if has_files && lake_engine_stores::branch::forks_at(stores, location).await?.is_empty() {
            let message = format!("'{location}' has files and is no Delta table: name an empty folder for the clone");
            return Err(EngineError::invalid(ErrorCode::DeltaCreate, message));
        }
        let (files, metrics) = Box::pin(self.files(location)).await?;
        let mut draft = Draft {
            info: commit_info("CLONE", &self.parameters(), &metrics.in_history()),
            protocol: Some(protocol.action()?),
            metadata: Some(self.metadata(&uuid::Uuid::new_v4().to_string())?),
            adds: files.iter().map(add_again).collect(),
            ..Draft::default()
        };
        clustering::move_to_domain(&mut draft, &protocol)?;
        Box::pin(put_first(stores, location, draft)).await?;
        Ok(metrics)
    }

    /// Commits it as the next version of `target`, with the transaction `txn`.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-protocol`) for a target whose log cannot go on with the files of the source; as
    /// [`commit()`].
    pub async fn replace(&self, target: &Snapshot, txn: (String, i64)) -> Result<CloneMetrics> {
        target.check_writable()?;
        let has_own_history = target.numbers_rows() || is_true(target.properties(), COMMIT_TIMESTAMPS);
        if has_own_history || target.columns().mapping != self.source.columns().mapping {
            let message = format!(
                "table '{}' has row tracking, in-commit timestamps or another column mapping than the source: drop it \
                 before the clone is made",
                target.location()
            );
            return Err(EngineError::invalid("delta-protocol", message));
        }
        if target.location() == self.source.location() {
            let message = format!("table '{}' cannot be a clone of itself: use RESTORE", target.location());
            return Err(EngineError::invalid(ErrorCode::DeltaCreate, message));
        }
        let protocol = self.protocol(target.next_protocol().all_features())?;
        let base = target.with_actions(self.metadata(target.id())?, protocol)?;
        let (mut files, mut metrics) = Box::pin(self.files(target.location())).await?;
        // One commit may not both remove and add a file.
        let live = target.live_files().await?;
        let mut removed: BTreeMap<_, _> = live.iter().map(|file| (file.key(), file.clone())).collect();
        files.retain(|file| removed.remove(&file.key()).is_none());
        let removed: Vec<LiveFile> = removed.into_values().collect();
        metrics.removed = totals(&removed);
        let (removes, parameters) = (Removes::Files(removed), self.parameters());
        let request = crate::CommitRequest {
            change: Change { removes, operation: "CLONE", parameters, ..Change::overwrite() },
            adds: files.iter().map(add_again).collect(),
            txn,
            states: Vec::new(),
            metrics: metrics.in_history(),
            user_metadata: None,
        };
        let outcome = Box::pin(commit(target.stores(), &base, request)).await?;
        Box::pin(crate::checkpoint_if_due(target, outcome.version())).await;
        Ok(metrics)
    }

    fn parameters(&self) -> Vec<(&'static str, String)> {
        vec![
            ("source", format!("delta.`{}`", self.source.location())),
            ("sourceVersion", self.source.version().to_string()),
            ("isShallow", (self.depth == CloneDepth::Shallow).to_string()),
        ]
    }

    /// The protocol of a target that has these features already.
    fn protocol(&self, mut features: BTreeSet<String>) -> Result<Protocol> {
        self.source.check_writable()?;
        let inherited = self.source.next_protocol().all_features().into_iter();
        features.extend(inherited.filter(|name| !SOURCE_FEATURES.contains(&name.as_str())));
        Ok(Protocol::from_features(features))
    }

    fn metadata(&self, id: &str) -> Result<Metadata> {
        let source = self.source.next_metadata();
        let mut properties = self.source.properties().clone();
        properties.retain(|key, _| !SOURCE_PROPERTIES.iter().any(|prefix| key.starts_with(prefix)));
        let metadata = json!({
            "id": id,
            "description": source.description(),
            "format": { "provider": "parquet", "options": {} },
            "schemaString": source.schema_string(),
            "partitionColumns": self.source.partition_columns(),
            "configuration": properties,
            "createdTime": chrono::Utc::now().timestamp_millis(),
        });
        serde_json::from_value(metadata).map_err(unwritable)
    }

    /// The files as the log at `target` names them.
    async fn files(&self, target: &Url) -> Result<(Vec<LiveFile>, CloneMetrics)> {
        let mut files = self.source.live_files().await?.to_vec();
        let root = self.source.location();
        let mut copies = BTreeMap::new();
        for file in &mut files {
            (file.base_row_id, file.row_version) = (None, None);
            let partition = file.tags.take().and_then(|mut tags| tags.remove_entry(PARTITION_TAG));
            file.tags = partition.map(|tag| [tag].into());
            file.path = match self.depth {
                CloneDepth::Shallow => hadoop_url(root, &file.path)?,
                CloneDepth::Deep => {
                    let path = format!("part-{}.parquet", uuid::Uuid::new_v4());
                    copies.insert(file.path.clone(), path.clone());
                    path
                }
            };
            if let Some(vector) = &mut file.deletion_vector {
                self.place_vector(vector, &mut copies)?;
            }
        }
        let copies: Vec<_> =
            copies.into_iter().map(|(from, to)| copy(self.source.clone(), from, target.clone(), to)).collect();
        stream::iter(copies).buffer_unordered(COPIES_AT_ONCE).try_collect::<Vec<()>>().await?;
        let source = totals(&files);
        let copied = if self.depth == CloneDepth::Deep { source } else { (0, 0) };
        Ok((files, CloneMetrics { source, copied, removed: (0, 0) }))
    }

    /// Makes a deletion vector one of the clone. Several vectors may share a file, whose name is unique.
    fn place_vector(&self, vector: &mut DeletionVectorDescriptor, copies: &mut BTreeMap<String, String>) -> Result<()> {
        let path = match vector.storage_type {
            StorageType::Inline => return Ok(()),
            StorageType::UuidRelativePath => relative_path(vector)?,
            StorageType::AbsolutePath => vector.path_or_inline_dv.clone(),
        };
        if self.depth == CloneDepth::Shallow {
            vector.storage_type = StorageType::AbsolutePath;
            vector.path_or_inline_dv = hadoop_url(self.source.location(), &path)?;
            return Ok(());
        }
        let copy = copies.entry(path).or_insert_with(|| format!("deletion_vector_{}.bin", uuid::Uuid::new_v4()));
        let id = uuid::Uuid::parse_str(copy.trim_start_matches("deletion_vector_").trim_end_matches(".bin"));
        let id = id.map_err(|_| EngineError::internal("the log names one file for both rows and deletion vectors"))?;
        vector.storage_type = StorageType::UuidRelativePath;
        vector.path_or_inline_dv = z85::encode(id.as_bytes());
        Ok(())
    }
}

async fn copy(source: Snapshot, from: String, target: Url, to: String) -> Result<()> {
    let ((from_root, from), (to_root, to)) = (locate(source.location(), &from)?, locate(&target, &to)?);
    let mut chunks = source.stores().store(&from_root)?.get(&from).await?.into_stream();
    let mut upload = BufWriter::new(source.stores().store(&to_root)?, to);
    while let Some(chunk) = chunks.try_next().await? {
        upload.put(chunk).await?;
    }
    Ok(upload.shutdown().await?)
}

fn totals(files: &[LiveFile]) -> (u64, u64) {
    (files.len() as u64, files.iter().map(|file| file.size).sum())
}
