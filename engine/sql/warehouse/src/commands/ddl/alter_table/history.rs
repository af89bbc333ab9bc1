//! How the history of a table names an alteration. Pure.

use lake_syntax::Alteration;
use serde_json::json;

use crate::statement::bind::hidden_field;

/// The operation and its parameters, as the history of a table has them.
pub(super) fn operation(alteration: &Alteration) -> (&'static str, Vec<(&'static str, String)>) {
    match alteration {
        Alteration::AddColumns(columns) => {
            let columns: Vec<_> = columns.iter().map(|column| json!({ "column": { "name": column.name } })).collect();
            ("ADD COLUMNS", vec![("columns", json!(columns).to_string())])
        }
        Alteration::DropColumns { columns, .. } => {
            let columns: Vec<String> = columns.iter().map(|column| column.join(".")).collect();
            ("DROP COLUMNS", vec![("columns", json!(columns).to_string())])
        }
        Alteration::RenameColumn { column, to } => {
            let parent = column.iter().take(column.len().saturating_sub(1));
            let new: Vec<&str> = parent.chain([to]).map(String::as_str).collect();
            ("RENAME COLUMN", vec![("oldColumnPath", column.join(".")), ("newColumnPath", new.join("."))])
        }
        Alteration::AddMissingColumn(_) => operation(&Alteration::AddColumns(alteration.typed_columns())),
        Alteration::ChangeColumn(column) => {
            ("CHANGE COLUMN", vec![("column", json!({ "name": column.name }).to_string())])
        }
        Alteration::Columns(_) => ("CHANGE COLUMNS", Vec::new()),
        Alteration::MoveColumn { column, .. }
        | Alteration::SetDefault { column, .. }
        | Alteration::CommentOnColumn { column, .. }
        | Alteration::SetNotNull(column)
        | Alteration::DropNotNull(column) => {
            ("CHANGE COLUMN", vec![("column", json!({ "name": column.last() }).to_string())])
        }
        Alteration::Comment(comment) => {
            ("SET TBLPROPERTIES", vec![("properties", json!({ "comment": comment }).to_string())])
        }
        Alteration::SetProperties(properties) => {
            ("SET TBLPROPERTIES", vec![("properties", json!(properties).to_string())])
        }
        Alteration::UnsetProperties(keys) => ("UNSET TBLPROPERTIES", vec![("properties", json!(keys).to_string())]),
        Alteration::AddConstraint { name, condition } => {
            ("ADD CONSTRAINT", vec![("name", name.clone()), ("expr", condition.clone())])
        }
        Alteration::DropConstraint { name, .. } => ("DROP CONSTRAINT", vec![("name", name.clone())]),
        Alteration::DropPartitions { .. } => ("DROP PARTITION", Default::default()),
        Alteration::Partitioning(dropped, added) => {
            let field = |field: &Option<_>| {
                field
                    .as_ref()
                    .and_then(|field| hidden_field(field).ok())
                    .map(|field| field.to_string())
                    .unwrap_or_default()
            };
            ("CHANGE PARTITIONING", vec![("dropped", field(dropped)), ("added", field(added))])
        }
        Alteration::ClusterBy(columns) => ("CLUSTER BY", vec![("newClusteringColumns", columns.join(","))]),
    }
}
