//! A snapshot as the next commit leaves its table, when that gives it other columns, partitions or properties. Pure.
//!
//! What reads and writes the table takes such a snapshot like any other. The commit on top of it writes the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Schema};
use delta_kernel::engine::arrow_conversion::TryFromKernel;
use delta_kernel::schema::StructType;
use lake_engine_base::{EngineError, Result};

use super::{Inner, NewTable, Snapshot};
use crate::columns::Columns;
use crate::create::check_layout;
use crate::metadata::{self, Reshaping, Shape, reshaped};
use crate::protocol::Protocol;
use crate::widening::is_read_as;

impl Snapshot {
    /// The table in another shape, which the next commit on top of this snapshot gives it. Rows that are there have NULL in
    /// new columns.
    ///
    /// # Errors
    /// `invalid-job`: code `delta-create` when it cannot be partitioned so, code `delta-property` for a property that does not go
    /// with its columns, code `delta-protocol` when its files are clustered and a column of them would go.
    pub fn reshaped(&self, shape: &Shape) -> Result<Self> {
        let known = &self.inner;
        let may_widen = metadata::may_widen(known.kernel.metadata().configuration(), shape);
        let is_kept = |field: &FieldRef| {
            let stays =
                |kept: &DataType| kept == field.data_type() || (may_widen && is_read_as(field.data_type(), kept));
            shape.schema.field_with_name(field.name()).is_ok_and(|kept| stays(kept.data_type()))
        };
        if self.is_clustered() && (!shape.partition_by.is_empty() || !self.schema().fields().iter().all(is_kept)) {
            let message = format!(
                "table '{}' is clustered by some of its columns, so they cannot be replaced: use evolve = \"add_columns\", or \
                 remove the clustering with ALTER TABLE … CLUSTER BY NONE in Spark",
                self.location()
            );
            return Err(EngineError::invalid("delta-protocol", message));
        }
        let like = NewTable {
            name: self.location().to_string(),
            schema: shape.schema.clone(),
            partition_by: shape.partition_by.clone(),
            properties: shape.properties.iter().cloned().collect(),
        };
        check_layout(&shape.schema, &like)?;
        let metadata = reshaped(known.kernel.metadata(), &known.columns, shape)?;
        let written = serde_json::from_str::<StructType>(metadata.schema_string());
        let written =
            written.map_err(|error| EngineError::internal(format!("the new columns do not parse: {error}")))?;
        let logical = Schema::try_from_kernel(&written)?;
        let properties: BTreeMap<String, String> =
            metadata.configuration().iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        let protocol = known.protocol.grown_for(&shape.schema, &properties);
        let reshaping =
            Reshaping { protocol: protocol.as_ref().map(Protocol::action).transpose()?, metadata: metadata.clone() };
        let inner = Inner {
            columns: Columns::new(&logical, &shape.partition_by, known.columns.mapping)?,
            schema: Arc::new(logical),
            protocol: protocol.unwrap_or_else(|| known.protocol.clone()),
            properties,
            partition_by: shape.partition_by.clone(),
            reshaping: Some(reshaping),
            ..Inner::clone(known)
        };
        Ok(Self { inner: Arc::new(inner) })
    }
}
