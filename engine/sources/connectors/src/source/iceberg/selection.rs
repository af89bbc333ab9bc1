//! Which snapshots of a table are read. Pure.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::metadata::{Snapshot, TableMetadata};
use lake_engine_iceberg::schema::Schema;

/// What is read of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Selection {
    #[default]
    Current,
    Snapshot(i64),
    /// A branch or a tag.
    Reference(String),
    /// The snapshot that was the current one at this timestamp, in milliseconds.
    At(i64),
    /// The rows of the appends after one snapshot, up to another or the current one. As in Spark, other operations do not count.
    Appended {
        after: i64,
        until: Option<i64>,
    },
}

impl Selection {
    /// The columns that the rows have, and their snapshots.
    pub(super) fn resolve<'a>(&self, metadata: &'a TableMetadata) -> Result<(&'a Schema, Vec<&'a Snapshot>)> {
        let missing = |what: String| {
            let message =
                format!("table '{}' has no {what}: its tables `snapshots` and `refs` list them", metadata.location);
            EngineError::not_found(ErrorCode::TableVersion, message)
        };
        let by_id = |id: i64| metadata.snapshot(id).ok_or_else(|| missing(format!("snapshot {id}")));
        let current = metadata.schema(metadata.current_schema_id)?;
        let snapshot = match self {
            Self::Current => return Ok((current, metadata.current_snapshot()?.into_iter().collect())),
            Self::Snapshot(id) => by_id(*id)?,
            Self::Reference(name) => {
                let reference = metadata.refs.get(name).ok_or_else(|| missing(format!("branch or tag '{name}'")))?;
                if reference.kind == "branch" {
                    return Ok((current, vec![by_id(reference.snapshot_id)?]));
                }
                by_id(reference.snapshot_id)?
            }
            Self::At(timestamp_ms) => {
                let entry = metadata.snapshot_log.iter().rfind(|entry| entry.timestamp_ms <= *timestamp_ms);
                by_id(entry.ok_or_else(|| missing("snapshot that old".to_owned()))?.snapshot_id)?
            }
            Self::Appended { after, until } => {
                let last = until.map(by_id).transpose()?.or(metadata.current_snapshot()?);
                let mut snapshots = metadata
                    .snapshots_between(*after, last)
                    .ok_or_else(|| missing(format!("line of snapshots from {after} to the last one that is read")))?;
                snapshots.retain(|snapshot| snapshot.operation() == "append");
                return Ok((current, snapshots));
            }
        };
        Ok((snapshot.schema_id.map_or(Ok(current), |id| metadata.schema(id))?, vec![snapshot]))
    }
}
