//! A snapshot as the next commit leaves its table, when that gives it other columns, partitions or properties. Pure.
//!
//! What reads and writes the table takes such a snapshot like any other. The commit on top of it writes the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result};

use super::{Inner, Snapshot};
use crate::log::stats::KnownStatistics;
use crate::schema::columns::{Columns, Mapping};
use crate::schema::definition::{MAPPING_MODE, TableDefinition};
use crate::schema::metadata::{self, Reshaping, Shape, reshaped};
use crate::schema::new_table::{NewTable, check_layout, feed_collisions, reserved_by_feed};
use crate::schema::protocol::is_true;

impl Snapshot {
    /// The table in another shape, which the next commit on top of this snapshot gives it. Rows that are there have NULL in
    /// new columns.
    ///
    /// # Errors
    /// `invalid-job`: code `delta-create` when it cannot be partitioned so, code `delta-property` for a property that does not go
    /// with its columns.
    pub fn reshaped(&self, shape: &Shape) -> Result<Self> {
        let known = &self.inner;
        self.redefined(TableDefinition::from_metadata(&reshaped(self.next_metadata(), &known.columns, shape)?)?)
    }

    /// What statements can change of it.
    ///
    /// # Errors
    /// `internal` when its metadata is not what the protocol says.
    pub fn definition(&self) -> Result<TableDefinition> {
        TableDefinition::from_metadata(self.next_metadata())
    }

    /// Those that the log has. [`Self::properties`] are those that the next commit leaves.
    pub(crate) fn committed_properties(&self) -> BTreeMap<String, String> {
        metadata::properties_of(self.committed_metadata())
    }

    /// Whether the next commit switches this property on.
    pub(crate) fn enables(&self, property: &str) -> bool {
        self.is_reshaped() && is_true(self.properties(), property) && !is_true(&self.committed_properties(), property)
    }

    /// Its `metaData`, as the log writes it.
    pub(crate) fn metadata_action(&self) -> Result<serde_json::Value> {
        serde_json::to_value(self.next_metadata()).map_err(metadata::damaged)
    }

    /// The table with another definition, which the next commit on top of this snapshot gives it. The caller knows that the files
    /// which stay go with it.
    ///
    /// # Errors
    /// As [`Self::reshaped`]; code `delta-property` also for another mode of column mapping than the one that it has.
    pub fn redefined(&self, mut definition: TableDefinition) -> Result<Self> {
        let (known, mapping) = (&self.inner, definition.mapping()?);
        if known.columns.mapping != Mapping::None && mapping != known.columns.mapping {
            let message =
                format!("a table keeps its '{MAPPING_MODE}': write the rows into a new table for another mode");
            return Err(EngineError::invalid("delta-property", message));
        }
        definition.assign_ids(known.columns.mapping)?;
        let (schema, mut changed) = (Arc::new(definition.schema()?), definition.properties.clone());
        changed.retain(|key, value| known.properties.get(key) != Some(&*value));
        let partition_by = definition.partition_by.clone();
        check_layout(
            &schema,
            &NewTable { name: self.location().to_string(), schema: schema.clone(), partition_by, properties: changed },
        )?;
        // A table that has such a column already can still be changed.
        let tolerated = feed_collisions(&known.schema, &known.properties);
        if let Some(column) =
            feed_collisions(&schema, &definition.properties).into_iter().find(|name| !tolerated.contains(name))
        {
            return Err(reserved_by_feed(self.location().as_str(), column));
        }
        let columns = Columns::new(&schema, &definition.partition_by, mapping)?;
        let metadata = definition.to_metadata(self.metadata_action()?)?;
        let properties = metadata::properties_of(&metadata);
        let protocol = definition.protocol(&known.protocol)?;
        // An earlier statement of the transaction may have raised it.
        let pending = self.reshaping().and_then(|earlier| earlier.protocol.clone());
        let action = if protocol == known.protocol { pending } else { Some(protocol.action()?) };
        let inner = Inner {
            columns,
            schema,
            protocol,
            properties,
            partition_by: definition.partition_by,
            reshaping: Some(Reshaping { protocol: action, metadata }),
            statistics: KnownStatistics::default(),
            ..Inner::clone(known)
        };
        Ok(Self { inner: Arc::new(inner) })
    }
}
