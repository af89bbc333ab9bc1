//! What a branch has changed in the catalogue: rows that stand in the place of production's. Edge: reads and writes them.
//!
//! The catalogue table does not fork as others do. A branch would go on with the rights of that day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::branch::Branch;
use lake_job::TableName;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt, PutMode};
use serde::{Deserialize, Serialize};

use super::grants::Scope;
use super::objects::{Objects, Place};
use super::rows::{Key, Row, add, grant, is_of_access, key, keys_of_name, label, rules_key, to_batch, to_rows};

const FOLDER: &str = "catalog";

/// All of one branch. Each change writes them whole, under the next number.
#[derive(Debug, Default)]
pub(super) struct Overrides {
    number: u64,
    rows: BTreeMap<Key, Override>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Override {
    /// What production had when the branch first changed it.
    before: Option<Row>,
    after: Option<Row>,
}

impl Override {
    fn is_change(&self) -> bool {
        self.before != self.after
    }
}

/// What a branch has done to the names of tables and views.
#[derive(Debug, Default)]
pub(crate) struct NameChanges {
    /// For people.
    pub(crate) labels: Vec<String>,
    /// The paths or URLs of managed tables that it has dropped.
    pub(crate) dropped: BTreeSet<String>,
    /// Names that it has given another folder, or none.
    pub(crate) moved: BTreeSet<TableName>,
    /// Views that production did not have.
    pub(crate) new_views: BTreeSet<TableName>,
    pub(crate) dropped_views: BTreeSet<TableName>,
}

impl Overrides {
    pub(super) async fn read(branch: &Branch) -> Result<Self> {
        let documents = branch.documents()?;
        let files: Vec<ObjectMeta> = documents.list(Some(&Path::from(FOLDER))).try_collect().await?;
        let number = |file: &ObjectMeta| file.location.filename()?.strip_suffix(".json")?.parse::<u64>().ok();
        let Some(number) = files.iter().filter_map(number).max() else { return Ok(Self::default()) };
        let rows: Vec<(Key, Override)> =
            serde_json::from_slice(&documents.get(&path(number)).await?.bytes().await?).map_err(damaged)?;
        Ok(Self { number, rows: rows.into_iter().collect() })
    }

    /// Adds the difference between two states of the branch's catalogue.
    ///
    /// # Errors
    /// `conflict` (code `delta-conflict`) when another change was faster; as [`Branch::check_writable`].
    pub(super) async fn write_next(mut self, branch: &Branch, before: &Objects, after: &Objects) -> Result<()> {
        if before == after {
            return Ok(());
        }
        let (before, after) = (by_key(before)?, by_key(after)?);
        for key in before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key)) {
            let new = || Override { before: before.get(key).cloned(), after: None };
            self.rows.entry(key.clone()).or_insert_with(new).after = after.get(key).cloned();
        }
        // Rights are to names, so such a name must go on to mean what it does now, whatever production puts there.
        let granted = self.rows.iter().filter(|(_, row)| row.is_change() && row.after.is_some());
        let name = |(key, _)| if let Some((Scope::Table(name), _)) = grant(key) { Some(name) } else { None };
        let pinned: BTreeSet<Key> = granted.filter_map(name).flat_map(|name| keys_of_name(&name)).collect();
        for key in &pinned {
            let row = after.get(key).cloned();
            self.rows.entry(key.clone()).or_insert(Override { before: row.clone(), after: row });
        }
        let rows = Vec::from_iter(self.rows.iter().filter(|(key, row)| row.is_change() || pinned.contains(*key)));
        let (body, path) = (serde_json::to_vec(&rows).map_err(damaged)?, path(self.number + 1));
        let documents = branch.documents()?;
        branch.check_writable().await?;
        if let Err(error) = documents.put_opts(&path, body.clone().into(), PutMode::Create.into()).await {
            let Ok(found) = documents.get(&path).await else { return Err(error.into()) };
            if found.bytes().await? != body {
                return Err(EngineError::new(
                    ErrorClass::Conflict,
                    ErrorCode::DeltaConflict,
                    "others keep changing the names of the branch",
                ));
            }
        }
        branch.check_writable().await
    }

    /// The catalogue as the branch sees it.
    ///
    /// # Errors
    /// `conflict` (code `branch-conflict`) when production has changed rights that the branch has carried to another name.
    pub(super) fn apply(&self, production: &Arc<Objects>) -> Result<Arc<Objects>> {
        if self.rows.is_empty() {
            return Ok(production.clone());
        }
        self.over(production, is_of_access).map(Arc::new)
    }

    /// The catalogue after the branch is published.
    ///
    /// # Errors
    /// `conflict` (code `branch-conflict`) with each object that both have changed.
    pub(super) fn merge(&self, production: &Objects, now_ms: i64) -> Result<Objects> {
        super::metastore::check_publishable(&self.over(production, |_| false)?)?;
        let mut merged = self.over(production, is_named)?;
        // The files of a table stay for some time after production has lost it.
        for (path, at_ms) in &mut merged.dropped {
            *at_ms = production.dropped.get(path).copied().unwrap_or(now_ms);
        }
        Ok(merged)
    }

    pub(super) fn changes(&self) -> Result<NameChanges> {
        let changed = || self.rows.iter().filter(|(_, row)| row.is_change());
        let before = to_objects(changed().filter_map(|(_, row)| row.before.clone()))?;
        let after = to_objects(changed().filter_map(|(_, row)| row.after.clone()))?;
        // Rights and the folders of dropped tables only follow the names.
        let named = changed().map(|(key, _)| key).filter(|key| is_named(key) && !is_of_access(key));
        let mut labels: Vec<String> = named.map(label).collect();
        labels.dedup();
        let is_kept = |place: &Place| after.places.values().any(|other| other == place);
        let located = before.places.values().filter(|place| !is_kept(place)).filter_map(|place| match place {
            Place::Located { url, is_managed: true } => Some(url),
            _ => None,
        });
        Ok(NameChanges {
            labels,
            dropped: after.dropped.keys().chain(located).cloned().collect(),
            moved: before.places.keys().chain(after.places.keys()).cloned().collect(),
            dropped_views: before.views.keys().filter(|name| !after.views.contains_key(*name)).cloned().collect(),
            new_views: after.views.keys().filter(|name| !before.views.contains_key(*name)).cloned().collect(),
        })
    }

    fn over(&self, production: &Objects, must_be_unchanged: fn(&Key) -> bool) -> Result<Objects> {
        let (mut rows, mut conflicts) = (by_key(production)?, Vec::new());
        let gains = self.rows.iter().filter(|(key, row)| row.after.is_some() && rows.get(*key) != row.after.as_ref());
        let gainers: BTreeSet<_> = gains.filter_map(|(key, _)| Some(grant(key)?.1)).collect();
        for (key, change) in &self.rows {
            let now = rows.remove(key);
            // A right that both have removed may be one that the branch has carried to another name.
            let may_be_carried = || now.is_none() && grant(key).is_some_and(|(_, grantee)| gainers.contains(&grantee));
            if now != change.before && (now != change.after || may_be_carried()) && must_be_unchanged(key) {
                conflicts.push(label(key));
            }
            rows.extend(change.after.clone().map(|row| (key.clone(), row)));
        }
        // Rules that production has got since the branch renamed their table would not follow it.
        for name in production.grants.rules.keys().filter(|name| !self.rows.contains_key(&rules_key(name))) {
            if keys_of_name(name).iter().any(|key| self.rows.get(key).is_some_and(Override::is_change)) {
                conflicts.push(label(&rules_key(name)));
            }
        }
        if !conflicts.is_empty() {
            let message = format!(
                "production and the branch have both changed {}: drop the branch, and repeat its work on a new one",
                conflicts.join(", ")
            );
            return Err(EngineError::new(ErrorClass::Conflict, "branch-conflict", message));
        }
        to_objects(rows.into_values())
    }
}

/// All rows but those of the folders of dropped tables.
fn is_named([_, schema, ..]: &Key) -> bool {
    schema.is_some()
}

fn to_objects(rows: impl Iterator<Item = Row>) -> Result<Objects> {
    let mut objects = Objects::default();
    add(&mut objects, &to_batch(&Vec::from_iter(rows))?)?;
    Ok(objects)
}

fn by_key(objects: &Objects) -> Result<BTreeMap<Key, Row>> {
    Ok(to_rows(objects)?.into_iter().map(|row| (key(&row), row)).collect())
}

fn path(number: u64) -> Path {
    Path::from(FOLDER).join(format!("{number:010}.json"))
}

fn damaged(error: serde_json::Error) -> EngineError {
    EngineError::internal(format!("the names of a branch are damaged: {error}"))
}
