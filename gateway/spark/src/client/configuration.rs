//! Runs `SET` and `RESET`, and holds statements against the settings of their session. Edge.

use std::cell::LazyCell;

use arrow::datatypes::{DataType, Schema};
use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_warehouse::Answer;
use lake_job::BranchName;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::Set;
use lake_spark_proto::config_request::operation::OpType;
use lake_syntax::{SettingCommand, quote_name};

use super::Client;
use crate::describe::{rows, texts};
use crate::iceberg::Catalogs;
use crate::metastore;
use crate::problem::unsupported;
use crate::rows::Rows;
use crate::settings::{
    OLD_DATES, PATH_WITHOUT_FORMAT, RANDOM_AGGREGATE, READS_PARTITION_ID, REPARTITION, Setting, TIME_ZONE, Triggers,
    Variables, Verdict, is_secret, triggers,
};

/// Spark's words for a value that it does not show, and for none.
const REDACTED: &str = "*********(redacted)";
const UNDEFINED: &str = "<undefined>";

impl Client {
    /// # Errors
    /// As [`Self::configure`].
    pub(crate) fn run_setting_command(&self, command: SettingCommand) -> Result<Rows, Fault> {
        let pairs: Vec<(String, String)> = match command {
            SettingCommand::ShowAll => self.settings().all().into_iter().collect(),
            SettingCommand::Show(key) => {
                let value = self.settings().get(&key).unwrap_or(UNDEFINED).to_owned();
                vec![(key, value)]
            }
            SettingCommand::Set(key, value) => {
                if key.eq_ignore_ascii_case("role") {
                    self.warn(format!("SET {key} = … sets a variable: write SET ROLE without '=' to change the role"));
                }
                self.set(&key, &value)?;
                vec![(key, value)]
            }
            SettingCommand::Reset(key) => {
                let operations = self.settings().reset(key.as_deref());
                for operation in operations {
                    self.configure(operation)?;
                }
                return Ok(Rows::none());
            }
        };
        let shown = |(key, value): &(String, String)| {
            Some(if is_secret(key, value) { REDACTED.to_owned() } else { value.clone() })
        };
        let keys = texts(pairs.iter().map(|(key, _)| Some(key.clone())));
        rows([("key", keys), ("value", texts(pairs.iter().map(shown)))])
    }

    /// Gives the setting the zone that `SET TIME ZONE` has given the engine.
    ///
    /// # Errors
    /// As [`Self::configure`].
    pub(crate) fn adopt_engine_zone(&self) -> Result<(), Fault> {
        let zone = self.engine_zone();
        if zone == self.time_zone() { Ok(()) } else { self.set(TIME_ZONE, &zone) }
    }

    pub(crate) fn variables(&self) -> Variables {
        let environment = || {
            let pairs = std::env::vars_os();
            pairs.filter_map(|(key, value)| key.into_string().ok().zip(value.into_string().ok())).collect()
        };
        Variables {
            settings: self.settings().clone(),
            environment: self.warehouse.policy().has_process_rights.then(environment),
        }
    }

    /// Refuses what a setting would change that is not honoured.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`).
    pub(crate) fn check_triggers(&self, triggers: &Triggers) -> Result<(), Fault> {
        let has_default =
            self.warehouse.policy().follows_spark || self.settings().own().contains_key("spark.sql.sources.default");
        if !has_default && triggers.contains(PATH_WITHOUT_FORMAT) {
            self.warn("a path without a format is a Delta table here, and Parquet in Spark: call format()".to_owned());
        }
        if triggers.contains(RANDOM_AGGREGATE) {
            self.tolerate(unsupported("a random value in agg()", "add it with withColumn(), before or after"))?;
        }
        if triggers.contains(READS_PARTITION_ID) {
            let remedy = "call it right after repartition(n), or divide rows by F.pmod(F.hash(column), n)";
            if triggers.contains(REPARTITION) {
                self.tolerate(unsupported("spark_partition_id() after this step", remedy))?;
            }
            self.warn(format!("spark_partition_id() is 0 for all rows: {remedy}"));
        }
        self.check_settings(&|trigger: &str| triggers.contains(trigger))
    }

    /// The same for a statement in SQL.
    pub(crate) fn check_statement(&self, text: &str) -> Result<(), Fault> {
        let found = LazyCell::new(|| triggers(text));
        self.check_settings(&|trigger: &str| found.contains(trigger))
    }

    /// The same for the query of a stream or pipeline. Its words are also triggers with `job:` before them.
    pub(crate) fn check_job_query(&self, text: &str) -> Result<(), Fault> {
        let found = triggers(text);
        let catalogs = self.catalogs();
        self.check_unserved(&|trigger: &str| found.contains(trigger.trim_start_matches("job:")), |key| {
            catalogs.serves_jobs(key)
        })
    }

    /// The same for the dates in a table of Parquet files. Their statistics mostly answer this.
    pub(crate) async fn check_calendar(&self, table: &str, columns: &Schema) -> Result<(), Fault> {
        if self.settings().refusals(&|trigger: &str| trigger == OLD_DATES).is_empty() {
            return Ok(());
        }
        let mut conditions = vec!["false".to_owned()];
        for field in columns.fields() {
            if matches!(field.data_type(), DataType::Date32 | DataType::Timestamp(..)) {
                conditions.push(format!("{} < DATE '1582-10-15'", quote_name(field.name())));
            }
        }
        let query = format!("SELECT 1 FROM public.{table} WHERE {} LIMIT 1", conditions.join(" OR "));
        let Answer::Rows(found) = Box::pin(self.run(&query)).await? else {
            return Err(Fault::internal("a query gave no rows"));
        };
        let batches: Vec<_> = found.try_collect().await.map_err(EngineError::from)?;
        let has_old_dates = batches.iter().any(|batch| batch.num_rows() > 0);
        self.check_settings(&|trigger: &str| has_old_dates && trigger == OLD_DATES)
    }

    /// Warns of what a request sets in vain. Only the answer to this request can show that to the client of a shared gateway.
    pub(super) fn warn_of_settings(&self, operation: &OpType) {
        let OpType::Set(set) = operation else { return };
        for KeyValue { key, value } in &set.pairs {
            let setting = Setting::find(key);
            let is_default = setting.is_default(value.as_deref().unwrap_or_default());
            match setting.verdict {
                _ if key == metastore::SETTING && !self.warehouse.policy().is_single_program => {
                    self.warn(format!("the setting {key} has no effect on a shared gateway: use 'lake table import'"));
                }
                Verdict::Warned(_) if metastore::is_uris(key) && self.warehouse.has_metastore() => {}
                Verdict::Warned(reason) if !is_default => {
                    self.warn(format!("the setting {key} has no effect: {reason}"))
                }
                Verdict::DefaultOnly { remedy, .. } if !is_default && !self.warehouse.policy().follows_spark => {
                    self.warn(format!(
                        "{key} is not honoured, and statements that it is known to change are refused: {remedy}"
                    ));
                }
                _ => {}
            }
        }
    }

    /// The catalogues of Iceberg that its settings describe.
    pub(crate) fn catalogs(&self) -> Catalogs {
        Catalogs::new(self.settings().own(), Some(self.warehouse.root()))
    }

    fn check_settings(&self, has_trigger: &impl Fn(&str) -> bool) -> Result<(), Fault> {
        let catalogs = self.catalogs();
        self.check_unserved(has_trigger, |key| catalogs.serves(key))
    }

    fn check_unserved(
        &self,
        has_trigger: &impl Fn(&str) -> bool,
        is_served: impl Fn(&str) -> bool,
    ) -> Result<(), Fault> {
        self.check_pool()?;
        self.check_branch()?;
        let refusals = self.settings().refusals(has_trigger);
        for (key, refusal) in refusals.into_iter().filter(|(key, _)| !is_served(key)) {
            let setting = Setting::find(&key);
            if setting.default_value().is_some() || setting.verdict == Verdict::Catalog {
                return Err(refusal);
            }
            // Without a known default, the value may change nothing.
            self.tolerate(refusal)?;
        }
        Ok(())
    }

    /// A session that only says it is on a branch would write production.
    fn check_branch(&self) -> Result<(), Fault> {
        let (key, actual) = (BranchName::SPARK_SETTING, self.warehouse.branch().map_or("", BranchName::as_str));
        if self.settings().own().get(key).is_none_or(|named| named.trim().eq_ignore_ascii_case(actual)) {
            return Ok(());
        }
        let remedy = "name the branch at the start, by spark-submit --branch NAME or by sc://HOST/;lake-branch=NAME";
        Err(unsupported(&format!("a change of {key} in a session"), remedy))
    }

    fn check_pool(&self) -> Result<(), Fault> {
        let Some(pool) = self.session.pool() else { return Ok(()) };
        if self.settings().get("spark.scheduler.pool").is_none_or(|name| name == pool.name) {
            return Ok(());
        }
        let message = format!("spark.scheduler.pool is not this user's pool: expected '{}', or unset it", pool.name);
        Err(Fault::new(ErrorClass::Denied, "pool-member", message))
    }

    fn set(&self, key: &str, value: &str) -> Result<(), Fault> {
        let pairs = vec![KeyValue { key: key.to_owned(), value: Some(value.to_owned()) }];
        self.configure(OpType::Set(Set { pairs, ..Set::default() })).map(drop)
    }
}
