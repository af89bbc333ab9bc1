//! The ids and types of all columns of a query. Pure.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::datatypes::FieldRef;
use datafusion::common::{Column, DFSchema, ExprSchema, internal_datafusion_err};
use datafusion::error::Result;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::plan_limits::is_oversized;
use lake_engine_functions::Collation;

use super::hints::Hints;
use super::relation::same_name;

/// Gives each column an id, which is its name in the logical plan: `amount` for the first of that name, then `amount#7`.
///
/// Ids are unique in the query, so this is the schema of every expression in it.
#[derive(Debug, Default)]
pub(super) struct ColumnTable {
    fields: HashMap<String, FieldRef>,
    /// By id, the name under which each was added.
    names: HashMap<String, String>,
    pub(super) hints: Hints,
    /// They are beside the fields, because DataFusion compares metadata between its plans. `None` is indeterminate.
    collations: HashMap<String, Option<Collation>>,
    /// Whether any column or expression so far has one.
    pub(super) has_collations: bool,
    /// Whether the type of a column is beyond the limits.
    pub(super) has_oversized_type: bool,
}

impl ColumnTable {
    /// A new column with the type of `field`.
    pub(super) fn add(&mut self, name: &str, field: &FieldRef) -> Column {
        self.insert(name, name, field)
    }

    /// The same with a plain word as its id, because DataFusion takes an expression for the column that is named like its text.
    pub(super) fn add_computed(&mut self, name: &str, field: &FieldRef) -> Column {
        let is_word = !name.is_empty() && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        self.insert(if is_word { name } else { "expr" }, name, field)
    }

    /// Whether the column was added under this name, in any case.
    pub(super) fn is_named(&self, column: &Column, name: &str) -> bool {
        column.name == name || self.names.get(&column.name).is_some_and(|own| same_name(own, name))
    }

    pub(super) fn collation(&self, id: &str) -> Option<Collation> {
        self.collations.get(id).copied().unwrap_or(Some(Collation::default()))
    }

    /// Takes the fields of a plan that has made columns nullable, or has named columns itself.
    pub(super) fn update(&mut self, schema: &DFSchema) {
        self.fields.extend(schema.fields().iter().map(|field| (field.name().clone(), field.clone())));
    }

    fn insert(&mut self, stem: &str, name: &str, field: &FieldRef) -> Column {
        let (suffix, mut number) = (self.hints.suffix(), self.fields.len());
        let mut id = format!("{stem}{suffix}");
        while self.fields.contains_key(&id) {
            id = format!("{stem}#{number}{suffix}");
            number += 1;
        }
        self.has_oversized_type |= is_oversized(field.data_type());
        let mut field = field.as_ref().clone().with_name(&id);
        if let Some(name) = field.metadata_mut().remove(COLLATION) {
            self.collations.insert(id.clone(), Collation::parse(&name));
            self.has_collations = true;
        }
        self.fields.insert(id.clone(), Arc::new(field));
        self.names.insert(id.clone(), name.to_owned());
        Column::new_unqualified(id)
    }
}

impl ExprSchema for ColumnTable {
    fn field_from_column(&self, column: &Column) -> Result<&FieldRef> {
        self.fields.get(&column.name).ok_or_else(|| internal_datafusion_err!("the column {column} has no id"))
    }
}
