//! A publication that was under way when its tables were copied or moved. Edge.
//!
//! Its entries and its record name the original tables. The copy is finished by its own record, and never touches those.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use url::Url;

use super::decision::PreparedTable;
use crate::log::entry::read;
use crate::log::marker::{Marker, PublicationId};
use crate::snapshot::table::DeltaTable;

/// A longer one might not fit into a prepared entry.
const MAX_PATH_BYTES: usize = 200;

/// The way from the folder of one table to that of another in the same store.
pub(super) fn relative_path(from: &Url, to: &Url) -> Option<String> {
    folder(from).make_relative(&folder(to)).filter(|path| path.len() <= MAX_PATH_BYTES)
}

/// The publication of a marker in the table at `location`, if the table with its record was copied along.
pub(super) async fn copied_publication(
    stores: &Arc<Stores>,
    location: &Url,
    marker: &Marker,
) -> Result<Option<PublicationId>> {
    let here = marker.record_path.as_deref().and_then(|path| follow(location, path));
    let Some(here) = here.filter(|here| folder(here) != folder(&marker.publication.location)) else { return Ok(None) };
    match Box::pin(DeltaTable::is_at(stores, &here)).await {
        Err(error) if error.class() == ErrorClass::Denied => Ok(None),
        found => Ok(found?.then(|| PublicationId { location: here, name: marker.publication.name.clone() })),
    }
}

/// Gives the tables of a record their places beside it. Returns the publication as their markers name it.
pub(super) async fn relocate(
    stores: &Stores,
    publication: &PublicationId,
    tables: &mut [PreparedTable],
) -> Result<PublicationId> {
    if tables.iter().any(|table| table.location == publication.location) {
        return Ok(publication.clone());
    }
    let root = stores.rooted(&publication.location)?;
    for version in tables.iter().map(|table| table.prepared).collect::<Vec<_>>() {
        let marker = read(root.as_ref(), version).await?.and_then(|entry| entry.marker);
        let Some(original) = marker.map(|marker| marker.publication).filter(|named| named.name == publication.name)
        else {
            continue;
        };
        for table in tables {
            match relative_path(&original.location, &table.location)
                .and_then(|path| follow(&publication.location, &path))
            {
                Some(here) => table.location = here,
                None => table.entries.clear(),
            }
        }
        return Ok(original);
    }
    Ok(publication.clone())
}

/// The path comes from a log that others write, and must not lead to another store.
fn follow(from: &Url, path: &str) -> Option<Url> {
    let mut found = folder(from).join(path).ok()?;
    if !from.path().ends_with('/') {
        found.path_segments_mut().ok()?.pop_if_empty();
    }
    (found.scheme() == from.scheme() && found.authority() == from.authority()).then_some(found)
}

fn folder(table: &Url) -> Url {
    let mut folder = table.clone();
    folder.set_path(&format!("{}/", table.path().trim_end_matches('/')));
    folder
}
