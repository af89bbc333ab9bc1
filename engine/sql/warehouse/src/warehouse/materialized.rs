//! What the catalogue says about materialized views. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use lake_engine_base::Result;
use lake_engine_tables::catalog::{Objects, View};
use lake_job::{Language, TableName};

use crate::statement::bound::refused;
use crate::with_definition;

/// In the place of a column's name. Its comment is a JSON array of the statement and the metadata of the view.
pub(crate) const DEFINITION: &str = ".materializedView";

/// Has a comment from WITH NO DATA until the next REFRESH.
pub(crate) const UNPOPULATED: &str = ".unpopulated";

/// The query of a materialized view, as a view without columns; `None` for any other name.
pub(crate) fn find(objects: &Objects, name: &TableName) -> Option<View> {
    let stored = objects.columns.get(name)?.get(DEFINITION)?;
    let (definition, metadata): (String, BTreeMap<String, String>) = serde_json::from_str(stored).ok()?;
    let columns = Arc::new(Schema::empty().with_metadata(metadata.into_iter().collect()));
    Some(View { definition, language: Language::Postgres, columns, comment: None })
}

pub(crate) fn all(objects: &Objects) -> impl Iterator<Item = (&TableName, View)> {
    objects.columns.keys().filter_map(|name| Some((name, find(objects, name)?)))
}

/// The columns of a table for its [`crate::Entry`].
pub(crate) fn described(objects: &Objects, name: &TableName, columns: &SchemaRef) -> SchemaRef {
    let columns = objects.described(name, columns);
    let Some(view) = find(objects, name) else { return columns };
    let mut metadata = view.columns.metadata().clone();
    metadata.extend(is_unpopulated(objects, name).then(|| (UNPOPULATED.to_owned(), String::new())));
    with_definition(&Schema::new_with_metadata(columns.fields().clone(), metadata), &view.definition)
}

/// Of the columns that [`described`] gives.
pub(crate) fn is_populated(columns: &Schema) -> bool {
    !columns.metadata().contains_key(UNPOPULATED)
}

/// Refuses to read a materialized view that waits for its first REFRESH.
pub(crate) fn check_populated(objects: &Objects, name: &TableName) -> Result<()> {
    if !is_unpopulated(objects, name) {
        return Ok(());
    }
    Err(refused(&format!("materialized view {name} has not been populated: run REFRESH MATERIALIZED VIEW [55000]")))
}

/// Refuses to change the rows or the types of a materialized view.
pub(crate) fn check_is_table(objects: &Objects, name: &TableName) -> Result<()> {
    if find(objects, name).is_none() {
        return Ok(());
    }
    Err(refused(&format!(
        "cannot change materialized view {name}: REFRESH MATERIALIZED VIEW gives it new rows [42809]"
    )))
}

pub(crate) fn is_unpopulated(objects: &Objects, name: &TableName) -> bool {
    objects.columns.get(name).is_some_and(|comments| comments.contains_key(UNPOPULATED))
}
