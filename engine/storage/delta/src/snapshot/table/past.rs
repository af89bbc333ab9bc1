//! A table as it was, and what its log still names of that time. Edge: reads the log.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use delta_kernel::actions::{LOG_REMOVE_SCHEMA, Metadata};
use delta_kernel::engine::arrow_data::EngineDataArrowExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_iceberg::field_ids::{FIELD_IDS, FieldIds};
use serde_json::Value;

use super::{Inner, Snapshot};
use crate::log::replay::{self, Removed};
use crate::schema::identity::{HIGH_WATER_MARK, START};
use crate::schema::metadata::{Reshaping, damaged, with_properties};

/// As jobs have it.
const TARGET_BYTES: u64 = 128 << 20;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl Snapshot {
    /// The table at `version`, as its log has it. Its data files may be gone: [`crate::as_it_was`] looks for them, and
    /// says which versions there are.
    ///
    /// # Errors
    /// As [`super::DeltaTable::open`]; `internal` when the log does not have this version.
    pub async fn as_of(&self, version: i64) -> Result<Self> {
        let known = &self.inner;
        let wanted = u64::try_from(version)
            .map_err(|_| EngineError::internal(format!("table '{}' has no version {version}", known.location)))?;
        let root = known.stores.rooted(&known.location)?;
        match Box::pin(super::fallback::open(&known.log, root.as_ref(), Some(wanted))).await {
            Ok(opened) => {
                let older = Self::new(known.stores.clone(), known.location.clone(), known.log.clone(), opened)?;
                let older = older.with_clustering().await?;
                Ok(Self { inner: Arc::new(Inner { is_time_travel: true, ..Arc::unwrap_or_clone(older.inner) }) })
            }
            Err(error) => Err(self.read_error(error).await),
        }
    }

    /// Whether [`Self::as_of`] has opened it.
    pub fn is_time_travel(&self) -> bool {
        self.inner.is_time_travel
    }

    /// The same version for a reader that has not asked for an older one.
    pub(crate) fn without_time_travel(self) -> Self {
        if !self.inner.is_time_travel {
            return self;
        }
        Self { inner: Arc::new(Inner { is_time_travel: false, ..Arc::unwrap_or_clone(self.inner) }) }
    }

    /// This version with the columns, partitions and properties that the table had `then`, which the next commit on top of it
    /// gives back.
    pub(crate) fn shaped_as(&self, then: &Self) -> Result<Self> {
        let mut metadata =
            with_identity_marks(then.committed_metadata(), self.committed_metadata()).map_err(damaged)?;
        let (now, then) = (&self.inner, &then.inner);
        let mut properties = then.properties.clone();
        if let Some(ids) = FieldIds::restored(&properties, &now.properties) {
            properties.insert(FIELD_IDS.to_owned(), ids.clone());
            metadata = with_properties(&metadata, [(FIELD_IDS, Some(ids))])?;
        }
        if *self.committed_metadata() == metadata {
            return Ok(self.clone());
        }
        let inner = Inner {
            columns: then.columns.clone(),
            schema: then.schema.clone(),
            properties,
            partition_by: then.partition_by.clone(),
            reshaping: Some(Reshaping { metadata, protocol: None }),
            ..Inner::clone(now)
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// What `take` makes, beginning with `start`, of the files that commits have removed and that the log still names. A file
    /// may be live again.
    ///
    /// # Errors
    /// The store's class; those of `take`.
    pub async fn fold_removed<T: Send + 'static>(
        &self,
        start: T,
        take: impl Fn(&mut T, &Removed) -> Result<()> + Send + 'static,
    ) -> Result<T> {
        self.ask(move |kernel, engine| {
            let mut made = start;
            for actions in kernel.log_segment().read_actions(engine, LOG_REMOVE_SCHEMA.clone())? {
                let batch = actions?.actions.try_into_record_batch()?;
                let taken = replay::removed(&batch)
                    .and_then(|removed| removed.iter().try_for_each(|removed| take(&mut made, removed)));
                if let Err(error) = taken {
                    return Ok(Err(error));
                }
            }
            Ok(Ok(made))
        })
        .await?
    }

    /// The size that the table wants its files to have.
    pub fn target_file_bytes(&self) -> u64 {
        self.inner.kernel.table_properties().target_file_size.map_or(TARGET_BYTES, NonZeroU64::get)
    }

    /// How long the table wants files to stay that a commit has removed; `None` when its property is no duration.
    pub fn keeps_removed_files(&self) -> Option<Duration> {
        let found = self.inner.kernel.table_properties().deleted_file_retention_duration;
        self.duration("delta.deletedFileRetentionDuration", found, DAY * 7)
    }

    /// How long the table wants entries of its log to stay; `None` = for ever, also when its properties are not understood.
    pub(crate) fn keeps_log(&self) -> Option<Duration> {
        let properties = self.inner.kernel.table_properties();
        if properties.enable_expired_log_cleanup == Some(false) || self.inner.protocol.protects_checkpoints() {
            return None;
        }
        self.duration("delta.logRetentionDuration", properties.log_retention_duration, DAY * 30)
    }

    fn duration(&self, key: &str, found: Option<Duration>, default: Duration) -> Option<Duration> {
        if self.properties().contains_key(key) { found } else { Some(default) }
    }
}

/// The `older` metadata with the high-water marks that its identity columns have in the `newest`, so that no id is given out twice.
fn with_identity_marks(older: &Metadata, newest: &Metadata) -> serde_json::Result<Metadata> {
    if older == newest || !newest.schema_string().contains(HIGH_WATER_MARK) {
        return Ok(older.clone());
    }
    let name =
        |field: &Value| field.pointer("/metadata/delta.columnMapping.physicalName").or(field.get("name")).cloned();
    let mut schema: Value = serde_json::from_str(older.schema_string())?;
    let current: Value = serde_json::from_str(newest.schema_string())?;
    for field in schema.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten() {
        let wanted = name(field);
        let same =
            current.get("fields").and_then(Value::as_array).into_iter().flatten().find(|other| name(other) == wanted);
        if let Some(mark) = same.and_then(|same| same.get("metadata")?.get(HIGH_WATER_MARK))
            && let Some(Value::Object(metadata)) = field.get_mut("metadata")
            && metadata.contains_key(START)
        {
            metadata.insert(HIGH_WATER_MARK.to_owned(), mark.clone());
        }
    }
    let mut metadata: serde_json::Map<String, Value> = serde_json::from_value(serde_json::to_value(older)?)?;
    metadata.insert("schemaString".to_owned(), Value::String(schema.to_string()));
    serde_json::from_value(Value::Object(metadata))
}
