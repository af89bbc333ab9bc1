//! The table and the column that a column of a result comes from, by the ids of the catalog. Pure.

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use lake_engine_warehouse::ColumnOrigin;

use super::listing::hashed_id;
use crate::types::rows::{COLUMN_NUMBER, TABLE_ID};

/// The columns, with these ids in their metadata.
pub(crate) fn with_origins(columns: &SchemaRef, origins: &[Option<ColumnOrigin>]) -> SchemaRef {
    let mut fields = columns.fields().to_vec();
    for (field, origin) in fields.iter_mut().zip(origins) {
        if let Some(ColumnOrigin { relation, position }) = origin {
            let ids = [(TABLE_ID, hashed_id(relation).to_string()), (COLUMN_NUMBER, (position + 1).to_string())];
            Arc::make_mut(field).metadata_mut().extend(ids.map(|(key, id)| (key.to_owned(), id)));
        }
    }
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}
