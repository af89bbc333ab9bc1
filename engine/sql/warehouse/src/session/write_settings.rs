//! The settings of Spark that decide how Delta tables are written. Pure, but for reading transactions from a log.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{Snapshot, WriteSpec};
use lake_engine_tables::properties;

use crate::session::Session;
use crate::statement::write::TableWrite;

const AUTO_MERGE: &str = "spark.databricks.delta.schema.autoMerge.enabled";
const OVERWRITE_MODE: &str = "spark.sql.sources.partitionOverwriteMode";
const REPLACE_CHECK: &str = "spark.databricks.delta.replaceWhere.constraintCheck.enabled";
const TXN_APP_ID: &str = "spark.databricks.delta.write.txnAppId";
const TXN_VERSION: &str = "spark.databricks.delta.write.txnVersion";
const COMPRESSION: &str = "spark.sql.parquet.compression.codec";
const MAX_RECORDS: &str = "spark.sql.files.maxRecordsPerFile";
const PROPERTY_DEFAULTS: &str = "spark.databricks.delta.properties.defaults.";
pub(crate) const USER_METADATA: &str = "spark.databricks.delta.commitInfo.userMetadata";

/// The transaction that `txnAppId` and `txnVersion` name.
///
/// # Errors
/// `invalid-job` (code `write-option`) when only one of them is given, or a value cannot be used.
pub fn parse_transaction(app_id: Option<&str>, version: Option<&str>) -> Result<Option<(String, i64)>> {
    let problem = match (app_id, version.map(|text| text.trim().parse::<i64>())) {
        (None, None) => return Ok(None),
        // Jobs keep their runs and positions under such ids.
        (Some(id), _) if id.starts_with("lake/") => "a txnAppId that begins with 'lake/' is Lake's own: choose another",
        (Some(id), Some(Ok(version @ 0..))) => return Ok(Some((id.to_owned(), version))),
        (Some(_), Some(_)) => "txnVersion takes a whole number that is not negative: pass the number of the batch",
        _ => "txnAppId and txnVersion belong together: set both, or neither",
    };
    Err(EngineError::invalid("write-option", problem))
}

/// Whether the table has this version of a transaction, or a higher one.
pub(crate) async fn is_applied(table: &Snapshot, transaction: Option<&(String, i64)>) -> Result<bool> {
    let Some((app_id, version)) = transaction else { return Ok(false) };
    Ok(Box::pin(table.txn_version(app_id)).await?.is_some_and(|last| last >= *version))
}

impl Session {
    pub(crate) fn merges_schemas(&self) -> bool {
        self.has_setting(AUTO_MERGE, "true")
    }

    pub(crate) fn overwrites_dynamically(&self) -> bool {
        self.has_setting(OVERWRITE_MODE, "dynamic")
    }

    pub(crate) fn checks_replacing_rows(&self) -> bool {
        !self.has_setting(REPLACE_CHECK, "false")
    }

    /// The transaction that makes the session's writes idempotent.
    pub(crate) fn write_transaction(&self) -> Result<Option<(String, i64)>> {
        parse_transaction(self.spark_setting(TXN_APP_ID).as_deref(), self.spark_setting(TXN_VERSION).as_deref())
    }

    /// How files are written with the options of a writer, or else the settings.
    pub(crate) fn with_file_options(&self, mut spec: WriteSpec, write: Option<&TableWrite>) -> Result<WriteSpec> {
        let compression = write.and_then(|write| write.compression.clone()).or_else(|| self.spark_setting(COMPRESSION));
        let rows =
            write.and_then(|write| write.max_records_per_file.clone()).or_else(|| self.spark_setting(MAX_RECORDS));
        if let Err(error) = spec.set_file_options(compression.as_deref(), rows.as_deref()) {
            self.tolerate(error, "writes without it")?;
        }
        Ok(spec)
    }

    /// The properties that the session gives to each new table.
    pub(crate) fn default_properties(&self) -> Result<BTreeMap<String, String>> {
        let mut defaults = BTreeMap::new();
        for (name, value) in self.spark_settings_below(PROPERTY_DEFAULTS) {
            let key = format!("delta.{name}");
            match properties::normalize(&[(key, value)].into()) {
                Ok(property) => defaults.extend(property),
                Err(problem) => {
                    let error = EngineError::invalid("delta-property", format!("{PROPERTY_DEFAULTS}{name}: {problem}"));
                    self.tolerate(error, "the table is created without it")?;
                }
            }
        }
        Ok(defaults)
    }

    /// Fails in a private gateway. A shared one keeps accepting what its first release did, and warns with the `outcome`.
    pub(crate) fn tolerate(&self, error: EngineError, outcome: &str) -> Result<()> {
        if self.warehouse.policy().follows_spark {
            return Err(error);
        }
        *self.warning.lock() = Some(format!("{error}; a shared gateway accepts this, and {outcome}"));
        Ok(())
    }

    pub(crate) fn has_setting(&self, key: &str, value: &str) -> bool {
        self.spark_setting(key).is_some_and(|found| found.trim().eq_ignore_ascii_case(value))
    }
}
