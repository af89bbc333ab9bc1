//! Which export has last written a place. Edge.
//!
//! A file cannot say that, and its folder belongs to its readers. So the note is in the warehouse, in `.lake/exports`, under a
//! digest of the place. It decides nothing.

use lake_engine_base::Result;
use lake_engine_stores::{Stores, parse_url};
use lake_job::FilesTarget;
use object_store::ObjectStoreExt;
use sha2::{Digest, Sha256};

use super::file_name;
use crate::export::Run;

/// Notes that the run has written the files. Gives a warning when it has replaced those of another export.
///
/// # Errors
/// The class of the warehouse's store.
pub async fn note_writer(stores: &Stores, root: &str, to: &FilesTarget, run: &Run) -> Result<Option<String>> {
    // Exports with different names share folders, and no file.
    let place = match to.partition_by.is_empty() {
        true => to.url.clone(),
        false => format!("{}/*/{}", to.url.trim_end_matches('/'), file_name(to, run)),
    };
    let digest = Sha256::digest(place.as_bytes());
    let name = digest.iter().take(16).fold(0_u128, |name, byte| (name << 8) | u128::from(*byte));
    let url = parse_url(&format!("{root}/.lake/exports/{name:032x}"))?;
    let (store, path) = (stores.store(&url)?, Stores::path(&url)?);
    let before = match store.get(&path).await {
        Ok(found) => Some(String::from_utf8_lossy(&found.bytes().await?).into_owned()),
        Err(object_store::Error::NotFound { .. }) => None,
        Err(error) => return Err(error.into()),
    };
    let writer = format!("export '{}' of job '{}'", run.export, run.job);
    if before.as_ref() == Some(&writer) {
        return Ok(None);
    }
    store.put(&path, writer.into_bytes().into()).await?;
    Ok(before.map(|other| {
        format!("{place} was last written by {other}, and this run has replaced it: give each export a path of its own")
    }))
}
