//! Digests of the files that a step has read, by which one that is sent again is known. Edge (reads).
//!
//! The driver reads the bytes for them a second time, so a run hashes only so much.

use futures::{StreamExt, stream};
use lake_engine_files::{Listing, SourceFile, display_name};
use lake_proto::store_url::Cloud;

use super::known::{Files, Mark};

const MAX_NEW_BYTES: u64 = 1024 * 1024 * 1024;
/// Files that earlier runs have left without a digest get theirs little by little.
const MAX_OLD_BYTES: u64 = 64 * 1024 * 1024;
const MAX_OLD_FILES: usize = 256;
const CONCURRENT_FILES: usize = 8;

/// The files that a run hashes, of its `new` ones and of `old` ones without a digest.
pub(super) fn choose(listing: &Listing, new: &[SourceFile], old: &[SourceFile]) -> Listing {
    let mut files = Vec::new();
    // The ETag of S3 is a digest itself.
    if Cloud::from_scheme(listing.base.scheme()) != Some(Cloud::S3) {
        files.extend(within(new, MAX_NEW_BYTES).chain(within(old, MAX_OLD_BYTES).take(MAX_OLD_FILES)).cloned());
    }
    Listing { base: listing.base.clone(), store: listing.store.clone(), files }
}

/// The marks of the files with their digests. One that cannot be read any more is left out: its rows are written by now.
pub(super) async fn hash(listing: &Listing) -> Files {
    let mut hashing = Vec::new();
    for file in &listing.files {
        hashing.push(hash_file(listing, file));
    }
    let marks: Vec<Option<(String, Mark)>> = stream::iter(hashing).buffered(CONCURRENT_FILES).collect().await;
    marks.into_iter().flatten().collect()
}

async fn hash_file(listing: &Listing, file: &SourceFile) -> Option<(String, Mark)> {
    let digest = Box::pin(listing.digest(file)).await.ok()?;
    Some((display_name(&listing.base, &file.key), Mark { digest: Some(digest), ..Mark::new(&listing.base, file) }))
}

/// The last files that fit into so many bytes: names often grow with time, and recent files are those that come again.
fn within(files: &[SourceFile], mut bytes: u64) -> impl Iterator<Item = &SourceFile> {
    files.iter().rev().filter(move |file| {
        let left = bytes.checked_sub(file.size);
        bytes = left.unwrap_or(bytes);
        left.is_some()
    })
}
