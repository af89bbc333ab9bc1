//! Declares the types of PostgreSQL that a table stores as strings, in the metadata of its columns. Pure.

use arrow::datatypes::Field;
use lake_engine_base::Result;
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_pg_functions::{Conversion, PG_MODIFIER, PG_TYPE};
use lake_engine_tables::schema_merge::find;
use lake_job::Language;
use lake_pg_values::{Modifier, Type};
use lake_syntax::{ColumnDefinition, ColumnType, DataType};

use crate::statement::bound::refused;

/// Notes the types of new columns, which are given by their names. A replaced table may have had others.
pub(crate) fn declare_types<'a>(
    language: Language,
    definition: &mut TableDefinition,
    columns: impl Iterator<Item = (&'a String, &'a Field)>,
) -> Result<()> {
    for (name, field) in columns {
        for key in [PG_TYPE, PG_MODIFIER] {
            let value = field.metadata().get(key).filter(|_| language == Language::Postgres);
            definition.set_column_metadata(std::slice::from_ref(name), key, value.map(String::as_str))?;
        }
    }
    Ok(())
}

/// Notes the modifiers of columns whose types are written.
pub(crate) fn declare_modifiers(
    language: Language,
    columns: &[ColumnDefinition],
    definition: &mut TableDefinition,
) -> Result<()> {
    for column in columns.iter().filter(|column| column.parent.is_empty()) {
        let modifier = declared_modifier(column).filter(|_| language == Language::Postgres);
        let encoded = modifier.map(|modifier| Conversion::from(Some(modifier)).encode());
        definition.set_column_metadata(&column.path(), PG_MODIFIER, encoded.as_deref())?;
    }
    Ok(())
}

/// Gives stored columns these types, unless their strings would have to be checked or rewritten.
pub(crate) fn keep_types<'a>(
    language: Language,
    definition: &mut TableDefinition,
    columns: impl Iterator<Item = (&'a String, &'a Field)>,
) -> Result<()> {
    let stored = definition.schema()?;
    for (name, field) in columns.filter(|_| language == Language::Postgres) {
        let before = find(stored.fields(), name).and_then(|field| field.metadata().get(PG_TYPE));
        match field.metadata().get(PG_TYPE) {
            None => definition.set_column_metadata(std::slice::from_ref(name), PG_TYPE, None)?,
            Some(kind) if Some(kind) == before || kind == Type::Char.name() => {}
            Some(kind) => {
                let remedy = "CREATE OR REPLACE TABLE … AS SELECT gives a column another type";
                return Err(refused(&format!("the values of column '{name}' may be no {kind}: {remedy}")));
            }
        }
    }
    Ok(())
}

/// The precision of a `timestamp(p)`, if that is less than what tables store.
pub(crate) fn declared_modifier(column: &ColumnDefinition) -> Option<Modifier> {
    const STORED_PRECISION: u8 = 6;
    let ColumnType::Tree(written, _) = &column.data_type else { return None };
    let element = if let DataType::Array(element) = written { element.as_ref() } else { written };
    let DataType::Named(named) = element else { return None };
    let digits = u8::try_from(*named.modifiers.first()?).ok()?;
    (named.name.starts_with("timestamp") && digits < STORED_PRECISION).then_some(Modifier::Precision(digits))
}
