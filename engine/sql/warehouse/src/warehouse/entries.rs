//! The tables, views and schemas of a warehouse as its clients list them, with a short cache. Edge.

use std::sync::Arc;
use std::time::{Duration, Instant};

use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use lake_engine_base::Result;
use lake_engine_tables::catalog::{FileStorage, Found, Grants, Objects, Outside};
use lake_job::{SENSITIVE, TableName};

use super::{Warehouse, materialized};
use crate::statement::column_types::with_types_and_modifiers;
use crate::{Entry, EntryKind, with_definition};

/// How long a shared warehouse takes names and columns from memory. The program of a private one removes folders by itself.
const FRESH: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Listed {
    at: Instant,
    entries: Arc<Vec<Entry>>,
    schemas: Arc<Vec<String>>,
    grants: Arc<Grants>,
}

impl Warehouse {
    /// Every table and view with its columns, in order of schema and name, from a cache that is refreshed at most once a
    /// second.
    ///
    /// # Errors
    /// Those of the store. A table that cannot be read is an entry that says so.
    pub async fn entries(&self) -> Result<Arc<Vec<Entry>>> {
        Ok(self.listed().await?.entries)
    }

    /// Reads the log of every table, so that the next listing only checks for new commits. Returns the number of tables and views.
    ///
    /// # Errors
    /// As [`Self::entries`].
    pub async fn preload(&self) -> Result<usize> {
        Ok(Box::pin(self.look()).await?.entries.len())
    }

    /// One table or view as it is now, without the cache. The name may be that of a path.
    ///
    /// # Errors
    /// As [`Self::entries`]; `denied` (code `local-denied`) for a path that may not be read.
    pub async fn entry(&self, name: &TableName) -> Result<Option<Entry>> {
        let objects = self.stored.objects().await?;
        match self.tables.open_by(&objects, name).await.transpose() {
            Some(Err(error)) if error.is_transient() || Outside::location(name).is_some() => Err(error),
            Some(table) => Ok(Some(self.table_entry(&objects, Found { name: name.clone(), table }))),
            None => Ok(view_entry(&objects, name)),
        }
    }

    /// Every schema, with tables or without, in order of their names; from the same cache.
    ///
    /// # Errors
    /// As [`Self::entries`].
    pub async fn schemas(&self) -> Result<Arc<Vec<String>>> {
        Ok(self.listed().await?.schemas)
    }

    /// Who may do what; from the same cache.
    ///
    /// # Errors
    /// As [`Self::entries`].
    pub async fn grants(&self) -> Result<Arc<Grants>> {
        Ok(self.listed().await?.grants)
    }

    /// Makes the next look at names and columns a fresh one: this process has changed some.
    pub(crate) async fn forget_names(&self) {
        *self.listed.lock().await = None;
    }

    async fn listed(&self) -> Result<Listed> {
        let mut listed = self.listed.lock().await;
        if let Some(known) =
            listed.as_ref().filter(|known| !self.policy.is_single_program && known.at.elapsed() < FRESH)
        {
            return Ok(known.clone());
        }
        let fresh = Box::pin(self.look()).await?;
        *listed = Some(fresh.clone());
        Ok(fresh)
    }

    async fn look(&self) -> Result<Listed> {
        // First: it says where tables are.
        let objects = self.stored.objects().await?;
        let (found, mut schemas) = self.tables.list().await?;
        // The folder of a table of plain files has no log, and so looks like a schema.
        for files in objects.views.values().filter_map(|view| FileStorage::parse(&view.definition)) {
            let is_its_folder = |schema: &str| self.tables.at(schema).is_some_and(|url| url.as_str() == files.location);
            schemas.retain(|schema| !is_its_folder(schema) || found.iter().any(|table| table.name.schema == *schema));
        }
        let mut entries = Vec::with_capacity(found.len() + objects.views.len());
        entries.extend(found.into_iter().map(|found| self.table_entry(&objects, found)));
        for name in objects.views.keys() {
            // A table is there whatever was said before.
            if entries.iter().all(|entry| entry.name != *name) {
                entries.extend(view_entry(&objects, name));
            }
        }
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        schemas.extend(objects.schemas.keys().cloned());
        schemas.extend(objects.views.keys().map(|view| view.schema.clone()).filter(|schema| !schema.is_empty()));
        schemas.sort_unstable();
        schemas.dedup();
        // After the look: what was done meanwhile may not be in it, and is in the next one.
        let (entries, schemas, grants) = (Arc::new(entries), Arc::new(schemas), objects.grants.clone());
        Ok(Listed { at: Instant::now(), entries, schemas, grants })
    }

    fn table_entry(&self, objects: &Objects, Found { name, table }: Found) -> Entry {
        let location = self.tables.location_by(objects, &name).map(String::from).unwrap_or_default();
        let (columns, comment) = match table {
            Ok(table) => {
                let sensitive: Vec<String> = table.sensitive_columns().collect();
                let columns = Arc::new(with_types_and_modifiers(&table.commented_schema(), &table.columns().logical));
                let columns = marked(materialized::described(objects, &name, &columns), &sensitive);
                (columns, objects.comments.get(&name).cloned().or_else(|| table.description().map(str::to_owned)))
            }
            Err(error) => (Arc::new(Schema::empty()), Some(format!("cannot be read: {error}"))),
        };
        Entry { name, kind: EntryKind::Table, columns, comment, location }
    }
}

fn view_entry(objects: &Objects, name: &TableName) -> Option<Entry> {
    let view = objects.views.get(name)?;
    let columns = with_definition(&objects.described(name, &view.columns), &view.definition);
    Some(Entry {
        name: name.clone(),
        kind: EntryKind::View,
        columns,
        comment: view.comment.clone(),
        location: String::new(),
    })
}

/// Columns of a table, of which those that its jobs call sensitive say so in their metadata. `names` are in lower case.
fn marked(columns: SchemaRef, names: &[String]) -> SchemaRef {
    if names.is_empty() {
        return columns;
    }
    let mut fields: Vec<FieldRef> = Vec::with_capacity(columns.fields().len());
    for field in columns.fields() {
        if !names.contains(&field.name().to_lowercase()) {
            fields.push(field.clone());
            continue;
        }
        let mut metadata = field.metadata().clone();
        metadata.insert(SENSITIVE.to_owned(), "true".to_owned());
        fields.push(Arc::new(field.as_ref().clone().with_metadata(metadata)));
    }
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn sensitive_columns_are_marked_in_any_spelling() {
        let field = |name| Field::new(name, DataType::Utf8, true);
        let columns = Arc::new(Schema::new(vec![field("id"), field("Email")]));
        let marks = |names: &[String]| -> Vec<bool> {
            let marked = marked(columns.clone(), names);
            marked.fields().iter().map(|field| field.metadata().contains_key(SENSITIVE)).collect()
        };
        assert_eq!((marks(&["email", "gone"].map(String::from)), marks(&[])), (vec![false, true], vec![false, false]));
    }
}
