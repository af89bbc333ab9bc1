//! The tables of a branch in a warehouse that was copied or moved. Edge.
//!
//! A branch lists its tables by the URLs under which they were first written. In a copy these lead to the original, which a
//! command on the copy must never change.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use url::Url;

use super::{Branch, BranchRecord, read, record_path, records_folder};
use crate::parse_url;

impl Branch {
    /// Where the `listed` tables are for this warehouse.
    ///
    /// # Errors
    /// `conflict` (code `branch`) when a copy shares a table outside of it with the original; else the store's class.
    pub(super) async fn relocate(&self, listed: Vec<Url>) -> Result<BTreeSet<Url>> {
        let mut origins = BTreeSet::from_iter(self.record.warehouse.clone());
        let mut tables = BTreeSet::new();
        let mut outside = Vec::new();
        for location in listed {
            match self.find_origin(&location).await? {
                Some((origin, here)) => {
                    origins.insert(origin);
                    tables.insert(here);
                }
                None => outside.push(location),
            }
        }
        if let Some(shared) = outside.first() {
            for origin in origins {
                if !is_same_folder(&origin, &self.root).await && self.has_record_in(&origin).await? {
                    return Err(self.shared_table(shared, &origin));
                }
            }
        }
        tables.extend(outside);
        Ok(tables)
    }

    /// The warehouse in which a table was listed, and its location in this one; `None` for a table outside of both.
    async fn find_origin(&self, location: &Url) -> Result<Option<(Url, Url)>> {
        let known = self.record.warehouse.iter().chain([&self.root]);
        let innermost =
            known.filter_map(|origin| Some((origin, path_below(origin, location)?))).min_by_key(|(_, path)| path.len());
        if let Some((origin, path)) = innermost {
            return Ok(Some((origin.clone(), join(&self.root, path)?)));
        }
        // A record of format 3 names no warehouse, and a copy may have been copied again.
        let path = location.path().trim_end_matches('/');
        for (slash, _) in path.rmatch_indices('/') {
            let (above, below) = path.split_at(slash + 1);
            let mut origin = location.clone();
            origin.set_path(above);
            let here = join(&self.root, below)?;
            // A drop that was cut off has removed the fork here. Folders that are only guessed may be closed to this process.
            let has_fork = unless_denied(self.fork(&here).await)?.is_some_and(|fork| fork.location == *location);
            if has_fork || unless_denied(self.has_record_in(&origin).await)? {
                return Ok(Some((origin, here)));
            }
        }
        Ok(None)
    }

    pub(super) async fn has_record_in(&self, warehouse: &Url) -> Result<bool> {
        let records = self.production.rooted(&records_folder(warehouse)?)?;
        let found = read::<BranchRecord>(&*records, &record_path(&self.record.name)).await?;
        Ok(found.is_some_and(|found| found.id == self.record.id))
    }

    fn shared_table(&self, table: &Url, origin: &Url) -> EngineError {
        let name = &self.record.name;
        let message = format!(
            "branch '{name}' was copied from '{origin}', and both have written '{table}', which is outside of the copy: publish or \
             drop it there, and remove .lake/branches/{name}.json here"
        );
        EngineError::new(ErrorClass::Conflict, ErrorCode::Branch, message)
    }
}

impl BranchRecord {
    /// The same with the tables of its base in the warehouse at `root`.
    pub(super) fn relocated(mut self, root: &Url) -> Result<Self> {
        let (Some(origin), Some(base)) = (&self.warehouse, &mut self.base) else { return Ok(self) };
        for versions in [&mut base.versions, &mut base.results] {
            for (location, version) in std::mem::take(versions) {
                let here = path_below(origin, &location).map(|path| join(root, path)).transpose()?;
                versions.insert(here.unwrap_or(location), version);
            }
        }
        Ok(self)
    }
}

fn path_below<'a>(root: &Url, location: &'a Url) -> Option<&'a str> {
    location.as_str().strip_prefix(root.as_str().trim_end_matches('/'))?.strip_prefix('/')
}

fn join(root: &Url, path: &str) -> Result<Url> {
    parse_url(&format!("{}/{path}", root.as_str().trim_end_matches('/')))
}

async fn is_same_folder(one: &Url, other: &Url) -> bool {
    if one.as_str().trim_end_matches('/') == other.as_str().trim_end_matches('/') {
        return true;
    }
    let (Ok(one), Ok(other)) = (one.to_file_path(), other.to_file_path()) else { return false };
    matches!((tokio::fs::canonicalize(one).await, tokio::fs::canonicalize(other).await), (Ok(one), Ok(other)) if one == other)
}

fn unless_denied<T: Default>(result: Result<T>) -> Result<T> {
    result.or_else(|error| if error.0.class == ErrorClass::Denied { Ok(T::default()) } else { Err(error) })
}
