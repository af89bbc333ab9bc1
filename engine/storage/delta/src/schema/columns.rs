//! The schemas of one table: as SQL sees it, as it is scanned, and as its files hold it. Pure.
//!
//! With column mapping a file's column names differ from the table's: `physical` names are what files, statistics
//! and partition values use; ids are what files are matched by in `id` mode.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef};
use lake_engine_base::{EngineError, Result};
pub(crate) use lake_engine_iceberg::field_ids::PARQUET_ID as FIELD_ID;
use serde::{Deserialize, Serialize};

use super::char_type::CharType;
use super::types::{collation_of, scan_type};

/// What a column is called in files, in the log.
pub(crate) const PHYSICAL_NAME: &str = "delta.columnMapping.physicalName";
/// The number of a column, in the log.
pub const COLUMN_ID: &str = "delta.columnMapping.id";
/// The names of a column of an Iceberg table in files without field ids, with NUL between them.
pub const FILE_NAMES: &str = "lake.fileNames";

/// How columns are found in files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mapping {
    /// By the table's own names.
    None,
    /// By physical names.
    Name,
    /// By field ids.
    Id,
}

impl Mapping {
    /// The mode a table's `delta.columnMapping.mode` names.
    ///
    /// # Errors
    /// `invalid-job` for a mode that is not known.
    pub fn parse(text: Option<&str>, table: &str) -> Result<Self> {
        let text = text.unwrap_or("none");
        match text.to_ascii_lowercase().as_str() {
            "none" => Ok(Self::None),
            "name" => Ok(Self::Name),
            "id" => Ok(Self::Id),
            _ => Err(EngineError::invalid(
                "delta-protocol",
                format!("table '{table}' has column mapping mode '{text}': expected none, name or id"),
            )),
        }
    }
}

/// One column.
#[derive(Debug, Clone)]
pub struct TableColumn {
    /// Name in SQL.
    pub name: String,
    /// Name in files, statistics and partition values.
    pub physical: String,
    /// Whether its values stand in paths and the log instead of in files.
    pub is_partition: bool,
    /// Set for a string that was declared with a length.
    pub char_type: Option<CharType>,
}

/// The schemas of one table.
#[derive(Debug, Clone)]
pub struct Columns {
    /// As the log has it, with all metadata.
    pub logical: SchemaRef,
    /// Table types, table names, no metadata but collations: what writers cast to.
    pub table: SchemaRef,
    /// As `table` with text and bytes as views: what scans give.
    pub scan: SchemaRef,
    /// Table types under physical names with field ids: what files are written with.
    pub physical: SchemaRef,
    /// Column by column, in the order of the schemas.
    pub list: Vec<TableColumn>,
    /// How columns are found in files.
    pub mapping: Mapping,
}

impl Columns {
    /// From the table's logical schema, metadata included.
    ///
    /// # Errors
    /// `internal` when the log names a partition column that the schema does not have.
    pub fn new(logical: &Schema, partition_columns: &[String], mapping: Mapping) -> Result<Self> {
        let missing = partition_columns.iter().find(|name| logical.field_with_name(name).is_err());
        if let Some(name) = missing {
            return Err(EngineError::internal(format!("partition column '{name}' is not in the table's schema")));
        }
        let plain: Vec<FieldRef> = logical.fields().iter().map(|field| without_metadata(field)).collect();
        let scan: Vec<FieldRef> = plain
            .iter()
            .map(|field| Arc::new(field.as_ref().clone().with_data_type(scan_type(field.data_type()))))
            .collect();
        let physical: Vec<FieldRef> = match mapping {
            Mapping::None => plain.clone(),
            Mapping::Name | Mapping::Id => logical.fields().iter().map(|field| physical_field(field)).collect(),
        };
        let list = logical.fields().iter().zip(&physical).map(|(field, physical)| TableColumn {
            name: field.name().clone(),
            physical: physical.name().clone(),
            is_partition: partition_columns.contains(field.name()),
            char_type: CharType::from_field(field),
        });
        let list = list.collect();
        let schema = |fields| Arc::new(Schema::new(fields));
        let logical = Arc::new(logical.clone());
        Ok(Self { logical, table: schema(plain), scan: schema(scan), physical: schema(physical), list, mapping })
    }

    /// The column of this SQL name.
    pub fn find(&self, name: &str) -> Option<&TableColumn> {
        self.list.iter().find(|column| column.name == name)
    }
}

/// The names in files that lead to a column, or to a field of one with dots between the names.
pub(crate) fn physical_path(fields: &Fields, physical: &Fields, name: &str) -> Option<Vec<String>> {
    fields.iter().zip(physical).find_map(|(field, physical)| {
        let rest = name.strip_prefix(field.name().as_str())?;
        if rest.is_empty() {
            return Some(vec![physical.name().clone()]);
        }
        let (DataType::Struct(children), DataType::Struct(below)) = (field.data_type(), physical.data_type()) else {
            return None;
        };
        let mut path = physical_path(children, below, rest.strip_prefix('.')?)?;
        path.insert(0, physical.name().clone());
        Some(path)
    })
}

fn without_metadata(field: &Field) -> FieldRef {
    let kind = map_children(field.data_type(), &without_metadata);
    Arc::new(Field::new(field.name(), kind, field.is_nullable()).with_metadata(collation_of(field)))
}

fn physical_field(field: &Field) -> FieldRef {
    let metadata = field.metadata();
    let name = metadata.get(PHYSICAL_NAME).unwrap_or(field.name());
    let kept = |(from, to): (&str, &str)| Some((to.to_owned(), metadata.get(from)?.clone()));
    let id: HashMap<String, String> =
        [(COLUMN_ID, FIELD_ID), (FILE_NAMES, FILE_NAMES)].into_iter().filter_map(kept).collect();
    let kind = map_children(field.data_type(), &physical_field);
    Arc::new(Field::new(name, kind, field.is_nullable()).with_metadata(id))
}

/// The type with `change` applied to the fields of its structs; synthetic fields (list elements, map entries) keep
/// their names.
fn map_children(kind: &DataType, change: &dyn Fn(&Field) -> FieldRef) -> DataType {
    let inner = |field: &FieldRef| {
        let kind = map_children(field.data_type(), change);
        Arc::new(Field::new(field.name(), kind, field.is_nullable()))
    };
    match kind {
        DataType::Struct(children) => DataType::Struct(children.iter().map(|child| change(child)).collect::<Fields>()),
        DataType::List(item) => DataType::List(inner(item)),
        DataType::Map(entries, sorted) => match entries.data_type() {
            DataType::Struct(pair) => {
                let pair: Fields = pair.iter().map(inner).collect();
                DataType::Map(Arc::new(Field::new(entries.name(), DataType::Struct(pair), false)), *sorted)
            }
            other => other.clone(),
        },
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapped(name: &str, physical: &str, id: &str, kind: DataType) -> Field {
        let metadata = [(PHYSICAL_NAME, physical), (COLUMN_ID, id)];
        Field::new(name, kind, true)
            .with_metadata(metadata.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
    }

    #[test]
    fn physical_names_and_ids_reach_nested_fields() {
        let inner = mapped("city", "col-3", "3", DataType::Utf8);
        let schema = Schema::new(vec![
            mapped("id", "col-1", "1", DataType::Int64),
            mapped("address", "col-2", "2", DataType::Struct(vec![inner].into())),
        ]);
        let columns = Columns::new(&schema, &["id".to_owned()], Mapping::Name).unwrap();
        assert_eq!(columns.list[0].physical, "col-1");
        assert!(columns.list[0].is_partition);
        assert_eq!(columns.physical.field(1).metadata()[FIELD_ID], "2");
        let DataType::Struct(children) = columns.physical.field(1).data_type() else { panic!("not a struct") };
        assert_eq!(children[0].name(), "col-3");
        let DataType::Struct(children) = columns.table.field(1).data_type() else { panic!("not a struct") };
        assert_eq!(children[0].name(), "city");
        assert!(columns.scan.field(0).metadata().is_empty());
    }
}
