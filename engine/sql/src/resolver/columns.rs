//! The ids and types of all columns of a query. Pure.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::datatypes::FieldRef;
use datafusion::common::{Column, DFSchema, ExprSchema, internal_datafusion_err};
use datafusion::error::Result;

/// Gives each column an id, which is its name in the logical plan: `amount` for the first of that name, then `amount#7`.
///
/// Ids are unique in the query, so this is the schema of every expression in it.
#[derive(Debug, Default)]
pub(super) struct ColumnTable {
    fields: HashMap<String, FieldRef>,
}

impl ColumnTable {
    /// A new column with the type of `field`.
    pub(super) fn add(&mut self, name: &str, field: &FieldRef) -> Column {
        let mut id = name.to_owned();
        while self.fields.contains_key(&id) {
            id = format!("{id}#{}", self.fields.len());
        }
        self.fields.insert(id.clone(), Arc::new(field.as_ref().clone().with_name(&id)));
        Column::new_unqualified(id)
    }

    /// Takes the fields of a plan that has made columns nullable, or has named columns itself.
    pub(super) fn update(&mut self, schema: &DFSchema) {
        self.fields.extend(schema.fields().iter().map(|field| (field.name().clone(), field.clone())));
    }
}

impl ExprSchema for ColumnTable {
    fn field_from_column(&self, column: &Column) -> Result<&FieldRef> {
        self.fields.get(&column.name).ok_or_else(|| internal_datafusion_err!("the column {column} has no id"))
    }
}

/// Whether the column was added under this name, in any case.
pub(super) fn is_id_of(column: &Column, name: &str) -> bool {
    let is_suffix = |rest: &str| rest.is_empty() || rest.starts_with('#');
    column
        .name
        .split_at_checked(name.len())
        .is_some_and(|(start, rest)| start.eq_ignore_ascii_case(name) && is_suffix(rest))
}
