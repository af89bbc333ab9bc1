//! A `LOCATION` inside a warehouse follows it when it is copied or moved. Edge.
//!
//! The catalogue has such places as URLs. Each commit that has some says in a transaction where the warehouse was.

use std::collections::BTreeSet;

use lake_engine_base::Result;
use lake_engine_delta::{DeltaTable, Snapshot};
use serde_json::Value;
use url::Url;

use super::objects::{Objects, Place};

const TRANSACTION: &str = "lake/warehouse/";

/// The transaction for the commit of `objects` with this number.
pub(super) fn root_transaction(objects: &mut Objects, root: &Url, number: i64) -> Option<(String, i64)> {
    locations(objects).first().map(|_| (format!("{TRANSACTION}{}", folder(root)), number))
}

/// Moves the locations that were inside the warehouse when `catalog` was written below `root`.
pub(super) async fn relocate(objects: &mut Objects, catalog: &Snapshot, root: &Url) -> Result<()> {
    let urls = locations(objects);
    if urls.is_empty() {
        return Ok(());
    }
    let (root, transactions) = (folder(root), catalog.transactions().await?);
    let recorded = transactions.iter().filter_map(|(id, number)| Some((number, id.strip_prefix(TRANSACTION)?))).max();
    let origin = match recorded {
        Some((_, origin)) => Some(origin.to_owned()),
        None => Box::pin(find_original(&urls, catalog, &root)).await,
    };
    if let Some(origin) = origin.filter(|origin| *origin != root) {
        replace_locations(objects, &mut |url| url.strip_prefix(&origin).map(|path| format!("{root}{path}")));
    }
    Ok(())
}

/// Format 3 has no such transaction. On a disk, the original is the folder above a location that has the same catalogue.
async fn find_original(urls: &[String], catalog: &Snapshot, root: &str) -> Option<String> {
    let outside = urls.iter().filter(|url| url.starts_with("file:") && !url.starts_with(root));
    let above: BTreeSet<&str> =
        outside.flat_map(|url| url.match_indices('/').skip(3).filter_map(|(at, _)| url.get(..=at))).collect();
    let path = catalog.location().as_str().strip_prefix(root)?;
    for &origin in &above {
        let other = DeltaTable::open(catalog.stores(), &Url::parse(&format!("{origin}{path}")).ok()?).await;
        // Folders that are only guessed may be closed to this process.
        if other.is_ok_and(|other| other.is_some_and(|other| other.id() == catalog.id())) {
            return Some(origin.to_owned());
        }
    }
    above.into_iter().find(|origin| urls.iter().any(|url| has_moved(url, origin, root))).map(str::to_owned)
}

/// Whether `origin` is gone, and the folder of a table of plain files is at the same place below `root`. Such a table would else be empty.
fn has_moved(url: &str, origin: &str, root: &str) -> bool {
    let exists = |url: &str| Url::parse(url).ok()?.to_file_path().ok()?.try_exists().ok();
    let Some(path) = url.strip_prefix(origin).map(|path| path.trim_end_matches('/')).filter(|path| !path.is_empty())
    else {
        return false;
    };
    // Tables without a LOCATION are in `schema.db/table`, or right in the warehouse.
    let is_default =
        path.split_once('/').is_none_or(|(schema, table)| schema.strip_suffix(".db").is_some() && !table.contains('/'));
    is_default
        && exists(origin) == Some(false)
        && exists(&format!("{root}{path}")) == Some(true)
        && exists(&format!("{root}{path}/_delta_log")) == Some(false)
        && (path.contains('/') || exists(&format!("{root}{path}/_SUCCESS")) == Some(true))
}

fn locations(objects: &mut Objects) -> Vec<String> {
    let mut urls = Vec::new();
    replace_locations(objects, &mut |url| {
        urls.push(url.to_owned());
        None
    });
    urls
}

fn replace_locations(objects: &mut Objects, replacement: &mut dyn FnMut(&str) -> Option<String>) {
    let of_tables = objects.places.values_mut().filter_map(|place| match place {
        Place::Located { url, .. } => Some(url),
        Place::At(_) | Place::Gone => None,
    });
    for url in of_tables.chain(objects.schema_options.values_mut().filter_map(|options| options.location.as_mut())) {
        if let Some(moved) = replacement(url) {
            *url = moved;
        }
    }
    // A table of plain files is stored as a view whose definition is JSON.
    for view in objects.views.values_mut() {
        if let Ok(mut storage) = serde_json::from_str::<Value>(&view.definition)
            && let Some(Value::String(url)) = storage.get_mut("location")
            && let Some(moved) = replacement(url)
        {
            *url = moved;
            view.definition = storage.to_string();
        }
    }
}

fn folder(root: &Url) -> String {
    format!("{}/", root.as_str().trim_end_matches('/'))
}
