//! The Arrow types that declared columns are read as. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};

use crate::schema::readable;

/// A declared column as it is read. Files may lack any value, whatever the schema says.
pub(super) fn declared(field: &FieldRef) -> Field {
    Field::new(field.name(), readable(nullable(field).data_type()), true)
}

fn nullable(field: &FieldRef) -> FieldRef {
    let kind = match field.data_type() {
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(nullable).collect()),
        DataType::List(item) => DataType::List(nullable(item)),
        DataType::Map(entries, is_sorted) => match entries.data_type() {
            DataType::Struct(sides) => {
                let sides = sides.iter().take(1).cloned().chain(sides.iter().skip(1).map(nullable));
                let entries = Field::new(entries.name(), DataType::Struct(sides.collect()), false);
                DataType::Map(Arc::new(entries), *is_sorted)
            }
            _ => field.data_type().clone(),
        },
        other => other.clone(),
    };
    Arc::new(Field::new(field.name(), kind, true))
}
