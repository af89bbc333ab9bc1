//! Turns the ANSI mode of a session on and off. Edge.

use datafusion::execution::FunctionRegistry;
use lake_engine_base::Result;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::switches::inherit;
use lake_engine_session::partition_settings::PartitionSettings;
use lake_job::Language;

use super::Session;

impl Session {
    /// Sets `spark.sql.ansi.enabled` for later statements in Spark's SQL. Views keep the mode that they were made in.
    ///
    /// # Errors
    /// `internal` when the planners cannot be built.
    pub fn set_ansi(&self, is_enabled: bool) -> Result<()> {
        let mode = EvalMode::from_ansi(is_enabled);
        if self.language != Language::Spark || mode == self.eval_mode() {
            return Ok(());
        }
        let zone = self.context.copied_config().options().execution.time_zone.clone();
        self.replace_planners(zone.as_deref(), mode)
    }

    /// The mode in which its next statement is planned.
    pub fn eval_mode(&self) -> EvalMode {
        EvalMode::from_config(&self.context.copied_config())
    }

    /// The planners of Spark's SQL have the zone and the mode in them. All else of the session stays.
    pub(crate) fn replace_planners(&self, zone: Option<&str>, mode: EvalMode) -> Result<()> {
        let mut fresh =
            inherit(&self.warehouse.context(self.language, zone, mode)?, &self.context.copied_config())?.state();
        for function in self.functions.lock().values() {
            fresh.register_udf(function.clone())?;
        }
        let shared = self.context.state_ref();
        let mut state = shared.write();
        fresh.register_catalog_list(state.catalog_list().clone());
        let options = fresh.config_mut().options_mut();
        options.catalog.default_schema.clone_from(&state.config_options().catalog.default_schema);
        options.spark = state.config_options().spark.clone();
        fresh.config_mut().set_extension(state.config().get_extension::<PartitionSettings>().unwrap_or_default());
        *state = fresh;
        Ok(())
    }
}
