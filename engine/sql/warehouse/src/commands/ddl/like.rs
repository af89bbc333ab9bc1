//! `CREATE TABLE t (LIKE model INCLUDING …)`. Edge: it opens the model.

use lake_engine_base::Result;
use lake_engine_delta::schema::char_type::CHAR_TYPE;
use lake_engine_delta::schema::constraints::{CONSTRAINT, DEFAULT, GENERATED};
use lake_engine_delta::schema::definition::{COMMENT, TableDefinition};
use lake_engine_tables::unique_keys::UNIQUE;

use super::alter_table::not_null_key;
use crate::planner::transaction::Sight;
use crate::statement::bound::TableClauses;
use crate::warehouse::Warehouse;

/// Gives the columns of a new table what those of its model have besides their types. A view has nothing more.
pub(crate) async fn copy_columns(
    warehouse: &Warehouse,
    sight: &Sight,
    clauses: &TableClauses,
    definition: &mut TableDefinition,
) -> Result<()> {
    let (Some(name), Some(included)) = (&clauses.like, &clauses.included) else { return Ok(()) };
    let Some(model) = sight.target(&warehouse.tables, name).await? else { return Ok(()) };
    let optional = [("COMMENTS", COMMENT), ("DEFAULTS", DEFAULT), ("GENERATED", GENERATED)];
    let keys = optional.into_iter().filter(|(option, _)| included.contains(option)).map(|(_, key)| key);
    let keys: Vec<&str> = keys.chain([CHAR_TYPE]).collect();
    for field in sight.objects.described(name, &model.definition()?.schema()?.into()).fields() {
        let path = std::slice::from_ref(field.name());
        let is_required = !field.is_nullable() || model.properties().contains_key(&not_null_key(path));
        definition.set_nullable(path, !is_required)?;
        for key in &keys {
            definition.set_column_metadata(path, key, field.metadata().get(*key).map(String::as_str))?;
        }
    }
    for (option, prefix) in [("CONSTRAINTS", CONSTRAINT), ("INDEXES", UNIQUE)] {
        let copied = model.properties().iter().filter(|(key, _)| included.contains(option) && key.starts_with(prefix));
        definition.properties.extend(copied.map(|(key, value)| (key.clone(), value.clone())));
    }
    Ok(())
}
