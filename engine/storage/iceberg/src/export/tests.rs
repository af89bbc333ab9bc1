use std::collections::BTreeSet;

use object_store::memory::InMemory;
use serde_json::json;

use super::*;
use crate::manifest::{Manifest, Status};

fn folder() -> MetadataFolder {
    MetadataFolder::new(Arc::new(InMemory::new()), "file:///t".to_owned())
}

fn commit(version: i64, added: &[i64], removed: &[i64]) -> DeltaCommit {
    let url = |number: &i64| format!("file:///t/{number}.parquet");
    let file = |number: &i64| DeltaFile {
        url: url(number),
        partition_values: [("p".to_owned(), Some((number % 3).to_string()))].into(),
        statistics: Some(json!({"numRecords": 2}).to_string()),
        ..DeltaFile::default()
    };
    let column = json!({"name": "p", "type": "decimal(20,0)", "nullable": true, "metadata": {}});
    let metadata = DeltaMetadata {
        schema_string: json!({"type": "struct", "fields": [column]}).to_string(),
        partition_columns: vec!["p".to_owned()],
        ..DeltaMetadata::default()
    };
    let (added, removed) = (added.iter().map(file).collect(), removed.iter().map(url).collect());
    DeltaCommit {
        version,
        metadata: (version == 0).then_some(metadata),
        added,
        removed,
        changes_rows: true,
        ..DeltaCommit::default()
    }
}

/// The numbers of a snapshot's files, and the names of its manifests.
async fn contents(folder: &MetadataFolder, snapshot: &Snapshot) -> (Vec<i64>, Vec<String>) {
    let list = ManifestList::decode(&folder.read(&snapshot.manifest_list).await.unwrap()).unwrap();
    let mut files = Vec::new();
    for listed in &list.manifests {
        let manifest = Manifest::decode(&folder.read(&listed.path).await.unwrap(), listed).unwrap();
        for entry in manifest.entries.iter().filter(|entry| entry.status != Status::Deleted) {
            let number: i64 = entry.file.path.trim_matches(|letter: char| !letter.is_ascii_digit()).parse().unwrap();
            assert_eq!(entry.file.partition, [Some(crate::datum::Datum::Decimal((number % 3).into()))]);
            files.push(number);
        }
    }
    files.sort_unstable();
    (files, list.manifests.into_iter().map(|listed| listed.path).collect())
}

#[tokio::test]
async fn many_commits_keep_few_manifests_and_leave_no_file_behind() {
    let (folder, mut metadata, mut live, mut states) = (folder(), None, BTreeSet::new(), Vec::new());
    for version in 0..140 {
        let removed: Vec<i64> =
            (version % 7 == 6).then_some(version / 2).filter(|file| live.remove(file)).into_iter().collect();
        live.insert(version);
        states.push(Vec::from_iter(live.iter().copied()));
        metadata = Some(folder.append(metadata, &commit(version, &[version], &removed)).await.unwrap());
    }
    let metadata = metadata.unwrap();
    assert_eq!(metadata.snapshots.len(), 100);
    let mut needed = BTreeSet::new();
    for (snapshot, expected) in metadata.snapshots.iter().zip(&states[40..]) {
        let list = ManifestList::decode(&folder.read(&snapshot.manifest_list).await.unwrap()).unwrap();
        assert!(list.manifests.len() <= 22, "{}", list.manifests.len());
        assert_eq!(snapshot.count("total-records"), 2 * i64::try_from(expected.len()).unwrap());
        if snapshot.sequence_number % 20 == 0 {
            assert_eq!(&contents(&folder, snapshot).await.0, expected);
        }
        needed.extend(list.manifests.iter().map(|listed| path(&listed.path)));
        needed.extend([path(&snapshot.manifest_list), path(&metadata_name(snapshot.sequence_number - 1))]);
    }
    let stored: BTreeSet<Path> = folder.root.list(None).map_ok(|object| object.location).try_collect().await.unwrap();
    assert_eq!(stored, needed);
}

#[tokio::test]
async fn the_loser_of_a_race_goes_on_from_the_winners_metadata() {
    let folder = folder();
    let first = folder.append(None, &commit(0, &[1], &[])).await.unwrap();
    let winner = folder.append(Some(first.clone()), &commit(1, &[2], &[1])).await.unwrap();
    let count = folder.root.list(None).count().await;
    assert_eq!(folder.append(Some(first), &commit(1, &[2], &[1])).await.unwrap(), winner);
    assert_eq!(folder.root.list(None).count().await, count);
    assert_eq!(contents(&folder, &winner.snapshots[1]).await.0, [2]);
}

#[tokio::test]
async fn the_metadata_of_another_program_is_never_removed() {
    let folder = folder();
    folder.write("v3.metadata.json", br#"{"format-version": 2}"#.to_vec()).await.unwrap();
    assert_eq!(folder.clear().await.unwrap_err().code(), "iceberg");
    assert_eq!(folder.root.list(None).count().await, 1);
}
