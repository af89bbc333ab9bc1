//! What a client sets for its session. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::timezone::Tz;
use datafusion::common::config::MapKeyDedupPolicy;
use lake_engine_base::statement_settings::StatementSettings;
use lake_engine_base::switches::switched;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::partition_settings::PartitionSettings;
use lake_engine_sql::spark::SparkFlags;
use lake_engine_tables::schema_merge::TypeWidening;
use lake_job::{Language, TableName};

use super::Session;
use crate::statement::bound::in_names;
use lake_engine_tables::catalog::ResolveOptions;

impl Session {
    /// Replaces the settings of Spark that statements go by.
    pub fn set_spark_settings(&self, settings: BTreeMap<String, String>) {
        self.context.state_ref().write().config_mut().set_extension(Arc::new(PartitionSettings::new(&settings)));
        self.context.state_ref().write().config_mut().set_extension(Arc::new(SparkFlags::from_settings(&settings)));
        *self.spark_settings.lock() = settings;
    }

    /// Replaces the switches of the engine.
    ///
    /// # Errors
    /// As [`switched`]; `invalid-job` (code `setting`) for one by which a user of a shared gateway could take unlimited memory.
    pub fn set_switches(&self, switches: &BTreeMap<String, String>) -> Result<()> {
        if !self.warehouse.policy().has_process_rights && switches.contains_key("hash_join_buffering_capacity") {
            return Err(EngineError::invalid(
                ErrorCode::Setting,
                "hash_join_buffering_capacity is for jobs and programs: unset it",
            ));
        }
        let config = switched(self.context.copied_config(), switches)?;
        *self.context.state_ref().write().config_mut() = config;
        Ok(())
    }

    /// The settings among the tags of a statement. A shared gateway checks which ones its clients change, so it takes none this way.
    pub fn statement_settings(&self, tags: &[String]) -> StatementSettings {
        StatementSettings::from_tags(if self.warehouse.policy().has_process_rights { tags } else { &[] })
    }

    /// The value that the client has given to a setting of Spark.
    pub fn spark_setting(&self, key: &str) -> Option<String> {
        StatementSettings::resolve(key, self.spark_settings.lock().get(key).cloned())
    }

    /// What schema evolution may widen in a table that has type widening.
    pub(crate) fn type_widening(&self) -> TypeWidening {
        match self.spark_setting(SparkFlags::SPARK_3_CLIENT).as_deref() {
            Some("true") => TypeWidening::Preview,
            _ => TypeWidening::Protocol,
        }
    }

    /// The settings whose keys begin with `prefix`, by the rest of the key.
    pub(crate) fn spark_settings_below(&self, prefix: &str) -> Vec<(String, String)> {
        let settings = self.spark_settings.lock();
        settings.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone()))).collect()
    }

    /// Times without a zone are in this one from now on.
    ///
    /// # Errors
    /// `invalid-job` (code `time-zone`) when there is no such zone.
    pub fn set_time_zone(&self, zone: &str) -> Result<()> {
        if zone.parse::<Tz>().is_err() {
            let message = format!("there is no time zone '{zone}': write one such as Europe/Berlin");
            return Err(EngineError::invalid(ErrorCode::TimeZone, message));
        }
        let shared = self.context.state_ref();
        match self.language {
            Language::DataFusion | Language::Postgres => {
                shared.write().config_mut().options_mut().execution.time_zone = Some(zone.to_owned());
            }
            Language::Spark => self.replace_planners(Some(zone), self.eval_mode())?,
        }
        Ok(())
    }

    /// What becomes of a map that gets a key twice from now on: an error with `EXCEPTION`, the last value with `LAST_WIN`.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-plan`) for any other word.
    pub fn set_map_key_policy(&self, policy: &str) -> Result<()> {
        let Ok(known) = policy.parse::<MapKeyDedupPolicy>() else {
            let message = format!("'{policy}' is no policy for keys of maps: write EXCEPTION or LAST_WIN");
            return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
        };
        self.context.state_ref().write().config_mut().options_mut().spark.map_key_dedup_policy = known;
        Ok(())
    }

    /// Names without a schema are in this one from now on; `public` is where tables without one are.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-plan`) for no name.
    pub fn set_schema(&self, schema: &str) -> Result<()> {
        if schema.is_empty() {
            return Err(EngineError::invalid(ErrorCode::SqlPlan, "a schema has a name"));
        }
        if self.answers_as_delta() {
            self.move_temporary_views(in_names(&self.schema()), in_names(schema));
        }
        schema.clone_into(&mut self.context.state_ref().write().config_mut().options_mut().catalog.default_schema);
        Ok(())
    }

    /// Spark's temporary views are in no schema. Here they are in the current one, where names without a schema find them.
    fn move_temporary_views(&self, from: &str, to: &str) {
        let names: Vec<TableName> = self.views.lock().keys().filter(|name| name.schema == from).cloned().collect();
        for name in names {
            let moved = TableName { schema: to.to_owned(), table: name.table.clone() };
            let view = self.views.lock().remove(&name);
            self.views.lock().extend(view.map(|view| (moved.clone(), view)));
            let cache = self.caches.lock().remove(&name);
            self.caches.lock().extend(cache.map(|cache| (moved, cache)));
        }
    }

    /// Lets the session of a private gateway make and write tables of plain files.
    pub fn allow_file_tables(&self, resolve: ResolveOptions) {
        self.resolve_options.get_or_init(|| resolve);
    }
}
