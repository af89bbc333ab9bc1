//! The files that a dynamic partition overwrite replaces. Pure.

use std::collections::HashSet;

use datafusion::common::ScalarValue;
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_delta::{LiveFile, Snapshot};
use lake_engine_iceberg::partition::{HiddenField, HiddenValues};
use lake_engine_iceberg::unsupported;

/// Those of the `live` files that share a partition with a new one. Values are parsed, because writers spell them differently.
///
/// # Errors
/// `invalid-job` (code `iceberg`) for a file that may have rows of such a partition and of others.
pub fn in_same_partitions<'a>(
    table: &Snapshot,
    live: &[LiveFile],
    new: impl Iterator<Item = &'a Add>,
) -> Result<Vec<LiveFile>> {
    let mut keys = Vec::new();
    for field in HiddenField::from_properties(table.properties())? {
        let physical = table.columns().physical.field(field.resolve(table.schema())?).name();
        keys.push(HiddenField::key(&field.transform, physical));
    }
    let partition_of = |file: &LiveFile| -> Result<(Vec<ScalarValue>, Vec<Option<String>>)> {
        let columns =
            table.columns().list.iter().zip(table.schema().fields()).filter(|(column, _)| column.is_partition);
        let values = columns.map(|(column, field)| file.partition_value(&column.physical, field.data_type()));
        let tag: HiddenValues =
            file.hidden_partition().and_then(|tag| serde_json::from_str(tag).ok()).unwrap_or_default();
        let hidden = keys.iter().map(|key| tag.get(key).cloned()).collect::<Option<_>>().ok_or_else(|| {
            unsupported(format!(
                "table '{}' has files that are not split by its partition fields: write its rows again first, with a static \
                 INSERT OVERWRITE, or use MERGE",
                table.location()
            ))
        })?;
        Ok((values.collect::<Result<_>>()?, hidden))
    };
    let written = new.map(|add| partition_of(&LiveFile::of_add(add)?)).collect::<Result<HashSet<_>>>()?;
    let mut replaced = Vec::new();
    for file in live {
        if written.contains(&partition_of(file)?) {
            replaced.push(file.clone());
        }
    }
    Ok(replaced)
}
