//! What has become of the columns that an older version of a table had. Pure.

use std::collections::BTreeSet;

use arrow::datatypes::{DataType, Field, Fields};
use lake_engine_delta::Columns;

/// What a column is called in files, which stays when it is renamed.
const PHYSICAL_NAME: &str = "delta.columnMapping.physicalName";

/// A change after which older rows are not read as they were written. A new column or field is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ColumnChange {
    Drop,
    Rename,
    Type,
}

impl ColumnChange {
    pub(super) const ALL: [Self; 3] = [Self::Drop, Self::Rename, Self::Type];

    /// The option that lets a stream go on.
    pub(super) const fn option(self) -> &'static str {
        match self {
            Self::Drop => "allowSourceColumnDrop",
            Self::Rename => "allowSourceColumnRename",
            Self::Type => "allowSourceColumnTypeChange",
        }
    }

    /// As it follows the name of a column in a message.
    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::Drop => "was dropped",
            Self::Rename => "was renamed",
            Self::Type => "has got another type",
        }
    }
}

/// All changes, each with the older name of its column, or the path of its field.
pub(super) fn column_changes(older: &Columns, newer: &Columns) -> Vec<(String, ColumnChange)> {
    let mut changes = Vec::new();
    compare_fields("", older.logical.fields(), newer.logical.fields(), &mut changes);
    changes
}

/// Files lack the values of their partition columns, so they cannot be read with others.
pub(super) fn has_same_partitions(older: &Columns, newer: &Columns) -> bool {
    fn names(columns: &Columns) -> BTreeSet<&String> {
        columns.list.iter().filter(|column| column.is_partition).map(|column| &column.physical).collect()
    }
    names(older) == names(newer)
}

fn compare_fields(prefix: &str, older: &Fields, newer: &Fields, changes: &mut Vec<(String, ColumnChange)>) {
    for old in older {
        let path = format!("{prefix}{}", old.name());
        let Some(new) = newer.iter().find(|new| physical_name(new) == physical_name(old)) else {
            changes.push((path, ColumnChange::Drop));
            continue;
        };
        if new.name() != old.name() {
            changes.push((path.clone(), ColumnChange::Rename));
        }
        compare_types(&path, old.data_type(), new.data_type(), changes);
    }
}

fn compare_types(path: &str, older: &DataType, newer: &DataType, changes: &mut Vec<(String, ColumnChange)>) {
    match (older, newer) {
        (DataType::Struct(old), DataType::Struct(new)) => compare_fields(&format!("{path}."), old, new, changes),
        (DataType::List(old), DataType::List(new)) | (DataType::Map(old, _), DataType::Map(new, _)) => {
            compare_types(path, old.data_type(), new.data_type(), changes);
        }
        _ if older == newer => {}
        _ => changes.push((path.to_owned(), ColumnChange::Type)),
    }
}

fn physical_name(field: &Field) -> &String {
    field.metadata().get(PHYSICAL_NAME).unwrap_or(field.name())
}

#[cfg(test)]
mod tests {
    use DataType::{Int32, Int64};

    use super::*;

    fn field(name: &str, physical: &str, kind: DataType) -> Field {
        Field::new(name, kind, true).with_metadata([(PHYSICAL_NAME.to_owned(), physical.to_owned())].into())
    }

    fn structs(fields: Vec<Field>) -> Field {
        field("s", "9", DataType::new_list(DataType::Struct(fields.into()), true))
    }

    #[test]
    fn each_change_is_found_with_its_kind_also_within_a_list() {
        let older = vec![field("a", "1", Int32), field("b", "2", Int32), structs(vec![field("x", "3", Int32)])];
        let newer = vec![
            field("a", "4", Int32),
            field("c", "2", Int64),
            structs(vec![field("new", "5", Int32), field("y", "3", Int32)]),
        ];
        let mut changes = Vec::new();
        compare_fields("", &older.into(), &newer.into(), &mut changes);
        let expected = [
            ("a", ColumnChange::Drop),
            ("b", ColumnChange::Rename),
            ("b", ColumnChange::Type),
            ("s.x", ColumnChange::Rename),
        ];
        assert_eq!(changes, expected.map(|(path, change)| (path.to_owned(), change)));
    }
}
