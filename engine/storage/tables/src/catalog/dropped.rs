//! The files of dropped tables go when no query or job that has read them can be running any more. Edge.

use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_delta::remove_objects;
use lake_engine_stores::Stores;
use object_store::ObjectStore;
use object_store::path::Path;
use url::Url;

use super::objects::Edit;
use super::stored::Stored;

const DAY_MS: i64 = 86_400_000;
/// Files of a dropped table stay so long.
const KEPT_MS: i64 = 7 * DAY_MS;
const LOG: &str = "_delta_log";
/// A table that only a branch has has no other log.
const FORKS: &str = "_lake/branches";

/// Removes the files of tables that were dropped long before `now_ms`. Folders stay that were written since, because a program
/// that does not know the names of the warehouse has a table there, and those with another table inside.
///
/// # Errors
/// The store's class; as [`Stored::change`].
pub async fn remove_files(stored: &Stored, now_ms: i64) -> Result<()> {
    if stored.tables.stores.branch().is_some() {
        return Ok(());
    }
    let (objects, tables) = (stored.objects().await?, &stored.tables);
    for (path, at_ms) in &objects.dropped {
        let Some(location) = tables.at(path).filter(|_| now_ms - at_ms > KEPT_MS && !objects.leads_to(path)) else {
            continue;
        };
        let root = tables.stores.rooted(&location)?;
        let Some(files) = unused(root.as_ref(), *at_ms).await? else {
            tracing::info!(%location, "the folder of a dropped table is in use, and stays");
            continue;
        };
        // Only a later look gives the folder back to its name: another process may still be removing the files that it found,
        // and a new table would have some of the same names.
        if files.is_empty() {
            stored.change(&Edit::ForgetDropped { path: path.clone() }).await?;
            continue;
        }
        remove_all(root.as_ref(), files).await?;
    }
    Ok(())
}

/// Removes the files of a dropped table at once, unless another table is inside its folder. On a branch they stay.
///
/// # Errors
/// The store's class.
pub async fn remove_table(stores: &Stores, location: &Url) -> Result<()> {
    if stores.branch().is_some() {
        return Ok(());
    }
    let root = stores.rooted(location)?;
    let Some(files) = unused(root.as_ref(), i64::MAX).await? else { return Ok(()) };
    let Some(folder) = location.to_file_path().ok().filter(|_| location.scheme() == "file") else {
        return remove_all(root.as_ref(), files).await;
    };
    // The store would follow links, and leave empty folders.
    for folder in [folder.join(LOG), folder] {
        match tokio::fs::remove_dir_all(folder).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
    }
    Ok(())
}

/// The log goes first: a program that writes the folder by now makes a new table, and adds nothing to half an old one.
async fn remove_all(root: &dyn ObjectStore, files: Vec<Path>) -> Result<()> {
    let (log, data): (Vec<Path>, Vec<Path>) = files.into_iter().partition(|file| file.to_string().starts_with(LOG));
    for some in [log, data] {
        remove_objects(root, some).await?;
    }
    Ok(())
}

/// The files of a table that was dropped at `at_ms`; `None` when others use its folder. That ends the listing, because a folder
/// in use is looked at again after each DROP TABLE, and may have many files.
async fn unused(root: &dyn ObjectStore, at_ms: i64) -> Result<Option<Vec<Path>>> {
    let (mut files, mut listed) = (Vec::new(), root.list(None));
    while let Some(file) = listed.try_next().await? {
        let is_of_other = [LOG, FORKS].iter().any(|log| file.location.as_ref().contains(&format!("/{log}/")));
        if is_of_other || file.last_modified.timestamp_millis() > at_ms {
            return Ok(None);
        }
        files.push(file.location);
    }
    Ok(Some(files))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::Utc;
    use lake_engine_session::session::runtime;
    use lake_engine_stores::Profiles;
    use lake_job::TableName;

    use super::*;
    use crate::catalog::{Objects, Tables};

    #[tokio::test]
    async fn files_of_a_dropped_table_go_after_a_week_unless_others_use_the_folder() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("lake");
        for file in [
            "gold/old/_delta_log/0.json",
            "gold/old/a.parquet",
            "gold/used/a.parquet",
            "gold/used/b/_delta_log/0.json",
            "gold/written/a.parquet",
        ] {
            std::fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            std::fs::write(root.join(file), "x").unwrap();
        }
        let stores = Arc::new(Stores::new(Profiles::default()));
        let tables = Arc::new(Tables::below(stores, url::Url::from_file_path(&root).unwrap()));
        let stored = Stored::new(runtime(64 << 20, directory.path()).unwrap(), tables);
        let now_ms = Utc::now().timestamp_millis();
        // The last one was written an hour after it was dropped.
        for (table, at_ms) in [("old", now_ms), ("used", now_ms), ("written", now_ms - DAY_MS / 24)] {
            let name = TableName { schema: "gold".to_owned(), table: table.to_owned() };
            let edit = Edit::DropTable { name, path: format!("gold/{table}"), at_ms };
            stored.change(&edit).await.unwrap();
        }
        remove_files(&stored, now_ms + 6 * DAY_MS).await.unwrap();
        assert!(root.join("gold/old/a.parquet").exists());
        remove_files(&stored, now_ms + 8 * DAY_MS).await.unwrap();
        assert!(!root.join("gold/old/a.parquet").exists() && !root.join("gold/old/_delta_log/0.json").exists());
        let is_gone = stored.objects().await.unwrap().places.contains_key(&crate::catalog::named("gold.old"));
        assert!(is_gone, "a new table could lose files to another process");
        remove_files(&stored, now_ms + 8 * DAY_MS).await.unwrap();
        assert!(root.join("gold/used/a.parquet").exists() && root.join("gold/written/a.parquet").exists());
        let Objects { dropped, places, .. } = stored.objects().await.unwrap().as_ref().clone();
        assert_eq!(dropped.keys().collect::<Vec<_>>(), ["gold/used", "gold/written"]);
        assert_eq!(places.keys().map(ToString::to_string).collect::<Vec<_>>(), ["gold.used", "gold.written"]);
    }
}
