//! What a branch has changed in the catalogue: rows that stand in the place of production's. Edge: reads and writes them.
//!
//! The catalogue table does not fork as others do. A branch would go on with the rights of that day.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::CONFLICT;
use lake_engine_stores::branch::Branch;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt, PutMode};
use serde::{Deserialize, Serialize};

use super::objects::Objects;
use super::rows::{Row, add, is_grant, key, label, to_batch, to_rows};

const FOLDER: &str = "catalog";

type Key = [Option<String>; 4];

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
    fn row(&self) -> Option<&Row> {
        self.after.as_ref().or(self.before.as_ref())
    }
}

impl Overrides {
    pub(super) async fn read(branch: &Branch) -> Result<Self> {
        let documents = branch.documents()?;
        let files: Vec<ObjectMeta> = documents.list(Some(&Path::from(FOLDER))).try_collect().await?;
        let number = |file: &ObjectMeta| file.location.filename()?.strip_suffix(".json")?.parse::<u64>().ok();
        let Some(number) = files.iter().filter_map(number).max() else { return Ok(Self::default()) };
        let rows: Vec<Override> =
            serde_json::from_slice(&documents.get(&path(number)).await?.bytes().await?).map_err(damaged)?;
        Ok(Self { number, rows: rows.into_iter().filter_map(|row| Some((key(row.row()?), row))).collect() })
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
        let rows = Vec::from_iter(self.rows.values().filter(|row| row.before != row.after));
        let (body, path) = (serde_json::to_vec(&rows).map_err(damaged)?, path(self.number + 1));
        let documents = branch.documents()?;
        branch.check_writable().await?;
        if let Err(error) = documents.put_opts(&path, body.clone().into(), PutMode::Create.into()).await {
            let Ok(found) = documents.get(&path).await else { return Err(error.into()) };
            if found.bytes().await? != body {
                return Err(EngineError::new(
                    ErrorClass::Conflict,
                    CONFLICT,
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
        if self.rows.is_empty() { Ok(production.clone()) } else { self.over(production, is_grant).map(Arc::new) }
    }

    /// The catalogue after the branch is published.
    ///
    /// # Errors
    /// `conflict` (code `branch-conflict`) with each object that both have changed.
    pub(super) fn merge(&self, production: &Objects) -> Result<Objects> {
        self.over(production, |_| true)
    }

    /// What is changed, for people. Rights and the folders of dropped tables only follow the names.
    pub(super) fn labels(&self) -> Vec<String> {
        let rows = self.rows.values().filter_map(Override::row);
        let is_named = |row: &&Row| !is_grant(row) && row.get(1).is_some_and(Option::is_some);
        let mut labels: Vec<String> = rows.filter(is_named).map(label).collect();
        labels.dedup();
        labels
    }

    fn over(&self, production: &Objects, must_be_unchanged: fn(&Row) -> bool) -> Result<Objects> {
        let (mut rows, mut conflicts) = (by_key(production)?, Vec::new());
        for (key, change) in &self.rows {
            let now = rows.remove(key);
            if now != change.before && now != change.after {
                conflicts.extend(change.row().filter(|row| must_be_unchanged(row)).map(label));
            }
            rows.extend(change.after.clone().map(|row| (key.clone(), row)));
        }
        if !conflicts.is_empty() {
            let message = format!(
                "production and the branch have both changed {}: drop the branch, and repeat its work on a new one",
                conflicts.join(", ")
            );
            return Err(EngineError::new(ErrorClass::Conflict, "branch-conflict", message));
        }
        let mut objects = Objects::default();
        add(&mut objects, &to_batch(&Vec::from_iter(rows.into_values()))?)?;
        Ok(objects)
    }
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
