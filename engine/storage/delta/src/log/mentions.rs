//! The files and transactions that an entry of the log mentions, read line by line: an entry may name a million files. Edge.

use deltalake_core::kernel::DeletionVectorDescriptor;
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use serde::Deserialize;

use super::entry::damaged;

/// What one line of an entry mentions; nothing for other actions.
#[derive(Debug, Deserialize)]
pub struct Mention {
    pub add: Option<File>,
    pub remove: Option<File>,
    pub cdc: Option<File>,
    pub txn: Option<Transaction>,
}

/// A data file.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct File {
    /// As the log spells it.
    pub path: String,
    pub deletion_vector: Option<DeletionVectorDescriptor>,
}

/// The number that an application has reached.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Transaction {
    pub app_id: String,
    pub version: i64,
}

/// As [`each`], for the entry at `path` below a table's `root`.
///
/// # Errors
/// As [`each`].
pub async fn each_at(root: &dyn ObjectStore, path: &Path, mut take: impl FnMut(Mention) -> Result<()>) -> Result<bool> {
    let Some(found) = if_there(root.get(path).await)? else { return Ok(false) };
    let mut chunks = found.into_stream();
    let (mut line, mut number) = (Vec::<u8>::new(), 0_u32);
    loop {
        let chunk = chunks.try_next().await?;
        // The last line may have no end.
        let bytes: &[u8] = chunk.as_deref().unwrap_or(b"\n");
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(piece);
            if !piece.ends_with(b"\n") {
                continue;
            }
            number = number.saturating_add(1);
            if !line.trim_ascii().is_empty() {
                let mention = serde_json::from_slice::<Mention>(line.trim_ascii_end())
                    .map_err(|error| damaged(number, &error).within(format!("the table's log is damaged: '{path}'")))?;
                take(mention)?;
            }
            line.clear();
        }
        if chunk.is_none() {
            return Ok(true);
        }
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::snapshot::entries::each;
    use crate::tests::lake;

    #[tokio::test]
    async fn an_entry_is_read_across_its_chunks_and_a_damaged_line_is_named() {
        let lake = lake(1);
        let table = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let paths: Vec<String> = (0..2000).map(|number| format!("p=a%20b/{number}.parquet")).collect();
        let lines: Vec<String> = paths.iter().map(|path| format!(r#"{{"remove":{{"path":"{path}"}}}}"#)).collect();
        let entry = lake.path("t").join(format!("_delta_log/{:020}.json", 1));
        std::fs::write(&entry, lines.join("\n")).unwrap();
        let mut found = Vec::new();
        let take = |mention: Mention| {
            found.extend(mention.remove.map(|file| file.path));
            Ok(())
        };
        assert!(each(&table, 1, take).await.unwrap());
        assert_eq!(found, paths);
        assert!(!each(&table, 2, |_| Ok(())).await.unwrap());

        std::fs::write(&entry, "{\"somethingNew\":{}}\n\n{\"remove\":5}\n").unwrap();
        let error = each(&table, 1, |_| Ok(())).await.unwrap_err();
        assert!(error.code() == "delta-log" && error.to_string().contains("line 3"), "{error}");
    }
}
