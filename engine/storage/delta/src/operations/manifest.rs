//! GENERATE symlink_format_manifest: lists of the data files of each partition, for Presto, Athena and Redshift. Edge.

use std::collections::BTreeMap;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};

use crate::schema::columns::Mapping;
use crate::snapshot::table::Snapshot;
use crate::transaction::expire::remove_objects;

const FOLDER: &str = "_symlink_format_manifest";
/// What Hive escapes in the names of folders, besides control characters.
const ESCAPED: &str = "\"#%'*/:=?\\{[]^";

/// Writes the manifests of a table, and removes those of partitions that are gone.
///
/// # Errors
/// `invalid-job` (code `delta-protocol`) for a table whose files give other rows without the log; else the store's class.
pub async fn write_manifests(table: &Snapshot) -> Result<()> {
    let files = table.live_files().await?;
    if table.columns().mapping != Mapping::None || files.iter().any(|file| file.deletion_vector.is_some()) {
        let message = format!(
            "table '{}' has column mapping or deletion vectors, which readers of a manifest do not know: read it as a Delta table",
            table.location()
        );
        return Err(EngineError::invalid("delta-protocol", message));
    }
    let mut manifests = BTreeMap::<Path, String>::new();
    if table.partition_columns().is_empty() {
        manifests.insert(manifest_path(&[], &BTreeMap::new())?, String::new());
    }
    for file in files.iter() {
        let lines = manifests.entry(manifest_path(table.partition_columns(), &file.partition_values)?).or_default();
        lines.push_str(&file.url(table.location())?);
        lines.push('\n');
    }
    let root = table.stores().rooted(table.location())?;
    let older: Vec<ObjectMeta> = root.list(Some(&Path::from(FOLDER))).try_collect().await?;
    let stale: Vec<Path> =
        older.into_iter().map(|file| file.location).filter(|path| !manifests.contains_key(path)).collect();
    for (path, lines) in manifests {
        root.put(&path, lines.into()).await?;
    }
    remove_objects(root.as_ref(), stale).await?;
    Ok(())
}

fn manifest_path(columns: &[String], values: &BTreeMap<String, Option<String>>) -> Result<Path> {
    let mut path = FOLDER.to_owned();
    for column in columns {
        let value = values.get(column).and_then(Option::as_deref).filter(|value| !value.is_empty());
        path.push_str(&format!("/{}={}", escaped(column), escaped(value.unwrap_or("__HIVE_DEFAULT_PARTITION__"))));
    }
    Path::parse(format!("{path}/manifest")).map_err(|error| EngineError::invalid("object-path", error.to_string()))
}

fn escaped(text: &str) -> String {
    let escape = |letter: char| match letter.is_ascii_control() || ESCAPED.contains(letter) {
        true => format!("%{:02X}", u32::from(letter)),
        false => letter.to_string(),
    };
    text.chars().map(escape).collect()
}
