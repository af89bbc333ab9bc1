//! The settings of a client. Pure.
//!
//! `table` has all keys with their defaults and verdicts, `verdict` looks them up, and `commands` reads `SET`, `RESET` and `${…}`.
//! `history` has those of earlier steps of data frames.

mod history;
mod table;
mod variables;
mod verdict;

use std::borrow::Cow;
use std::collections::BTreeMap;

use lake_engine_sql::legacy_times::TimeParserPolicy;
use lake_engine_sql::spark::SparkFlags;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::operation::OpType;
use lake_spark_proto::config_request::{Set, Unset};
use lake_syntax::FrameSettings;

pub(crate) use self::history::{NEXT_PLAN_ID, SettingsHistory};
pub use self::table::SETTINGS;
pub(crate) use self::variables::Variables;
pub use self::verdict::{EVERY_STATEMENT, OLD_DATES, PATH_WITHOUT_SCHEME, SPELLING, Setting, SettingRow, Verdict};
pub(crate) use self::verdict::{
    PATH_WITHOUT_FORMAT, RANDOM_AGGREGATE, READS_PARTITION_ID, REPARTITION, Triggers, refusal, triggers,
};
pub(crate) use crate::record::is_secret;

/// The setting for whether invalid values are errors.
pub(super) const ANSI: &str = "spark.sql.ansi.enabled";

/// The setting for times without a zone.
pub(super) const TIME_ZONE: &str = "spark.sql.session.timeZone";

/// The setting for what becomes of a table whose rows are overwritten.
pub(super) const OVERWRITE: &str = "spark.sql.sources.partitionOverwriteMode";

/// The setting for what becomes of a map that gets a key twice.
pub(super) const MAP_KEYS: &str = "spark.sql.mapKeyDedupPolicy";

/// The setting for whether `'o''neil'` is two strings.
const JOINED_STRINGS: &str = "spark.sql.legacy.consecutiveStringLiterals.enabled";

/// The setting for whether a JSON value that is read as a string keeps the spelling of its file.
pub(super) const EXACT_JSON_STRINGS: &str = "spark.sql.json.enableExactStringParsing";

/// The setting for whether a value of pandas that does not fit its type is an error.
pub(super) const SAFE_PANDAS_CASTS: &str = "spark.sql.execution.pandas.convertToArrowArraySafely";

/// The setting for whether a data frame is cast to the types of a named Delta table that it is appended to.
const IMPLICIT_CASTS: &str = "spark.databricks.delta.dml.insert.dfByName.allowImplicitCasts";

/// What Spark 4 has changed, with the value that gives the behaviour of Spark 3.
const SPARK_3_DEFAULTS: [(&str, &str); 5] = [
    (ANSI, "false"),
    (EXACT_JSON_STRINGS, "false"),
    (SparkFlags::REPLACE_MALFORMED, "true"),
    (SparkFlags::RETAIN_FRACTION_DIGITS, "true"),
    (TimeParserPolicy::SETTING, "EXCEPTION"),
];

/// What a client has set.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    own: BTreeMap<String, String>,
    /// Those of the session's builder, to which `RESET` goes back.
    initial: BTreeMap<String, String>,
    /// Whether the client is of Spark 3, which has other defaults.
    pub(super) is_spark_3: bool,
    /// Whether the client is older than Spark 4.1, which has no doubled quotes in strings.
    pub(super) is_before_4_1: bool,
    /// Whether the client is older than Spark 4.2, where plain UDFs do not use Arrow by default.
    pub(super) is_before_4_2: bool,
    /// A shared gateway has other defaults than Spark: files without a format are Delta tables, and casts from pandas may lose digits.
    is_private: bool,
}

impl Settings {
    /// Those of a private gateway.
    pub(super) fn private() -> Self {
        Self { is_private: true, ..Self::default() }
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        match self.own.get(key) {
            Some(value) => Some(value.as_str()),
            None if let Some(name @ ("enabled" | "fallback.enabled")) =
                key.strip_prefix("spark.sql.execution.arrow.pyspark.")
                && let Some(under_old_name) = self.own.get(&format!("spark.sql.execution.arrow.{name}")) =>
            {
                Some(under_old_name)
            }
            None if let Some((_, value)) = self.spark_3_defaults().find(|(known, _)| *known == key) => Some(value),
            None if key == JOINED_STRINGS && self.is_before_4_1 => Some("true"),
            None if key == "spark.sql.execution.pythonUDF.arrow.enabled" && self.is_before_4_2 => Some("false"),
            None if key == "spark.sql.execution.pythonUDTF.arrow.enabled" && self.is_private && !self.is_before_4_2 => {
                Some("true")
            }
            None if key == "spark.sql.sources.default" && self.is_private => Some("parquet"),
            None if key == "spark.sql.execution.arrow.pyspark.enabled" && self.is_private && self.is_before_4_2 => {
                Some("false")
            }
            None if key == SAFE_PANDAS_CASTS && self.is_private && !self.is_before_4_1 => Some("true"),
            None if key == IMPLICIT_CASTS && self.is_private && !self.is_before_4_2 => Some("true"),
            None => Setting::find(key).default_value(),
        }
    }

    pub(super) fn allows_implicit_casts(&self) -> bool {
        self.get(IMPLICIT_CASTS).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    pub(super) fn for_frame(&self) -> FrameSettings {
        let is_ansi = self.get(ANSI).is_none_or(|value| value.trim().eq_ignore_ascii_case("true"));
        FrameSettings { time_zone: self.get(TIME_ZONE).unwrap_or("UTC").to_owned(), is_ansi }
    }

    /// SQL of the client, with its strings as the engine reads them.
    pub(super) fn with_plain_strings<'a>(&self, sql: Cow<'a, str>) -> Cow<'a, str> {
        let is_joined = (sql.contains("''") || sql.contains("\"\""))
            && self.get(JOINED_STRINGS).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        if is_joined { Cow::Owned(lake_job_sql::drop_doubled_quotes(&sql)) } else { sql }
    }

    pub(super) fn is_case_sensitive(&self) -> bool {
        self.own.get("spark.sql.caseSensitive").is_some_and(|value| !value.trim().eq_ignore_ascii_case("false"))
    }

    /// Those that the client has set.
    pub(super) fn own(&self) -> &BTreeMap<String, String> {
        &self.own
    }

    /// The same with the defaults of the client's release.
    pub(super) fn for_engine(&self) -> BTreeMap<String, String> {
        let defaults = self.spark_3_defaults().map(|(key, value)| (key.to_owned(), value.to_owned()));
        let client = (SparkFlags::SPARK_3_CLIENT.to_owned(), self.is_spark_3.to_string());
        defaults.chain(self.own.clone()).chain([client]).collect()
    }

    fn spark_3_defaults(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        SPARK_3_DEFAULTS.into_iter().filter(|_| self.is_spark_3)
    }

    /// All that have a value.
    pub(super) fn all(&self) -> BTreeMap<String, String> {
        let keys = verdict::keys_with_default().chain(self.own.keys().cloned());
        keys.filter_map(|key| Some((key.clone(), self.get(&key)?.to_owned()))).collect()
    }

    /// With its key, one for each setting that is not honoured and would change a statement with these triggers.
    pub(super) fn refusals(&self, has_trigger: &impl Fn(&str) -> bool) -> Vec<(String, Fault)> {
        self.own
            .iter()
            .filter_map(|(key, value)| refusal(key, value, has_trigger).map(|fault| (key.clone(), fault)))
            .collect()
    }

    /// The requests that `RESET` of one key, or of all, stands for. Those that describe the program's process stay.
    pub(super) fn reset(&self, only: Option<&str>) -> [OpType; 2] {
        let is_meant =
            |key: &str| only.map_or(!key.starts_with("spark.lake.") || key.contains(".engine."), |only| only == key);
        let added = self.own.keys().filter(|key| is_meant(key) && !self.initial.contains_key(*key));
        let changed = self.initial.iter().filter(|(key, value)| is_meant(key) && self.own.get(*key) != Some(*value));
        let pairs = changed.map(|(key, value)| KeyValue { key: key.clone(), value: Some(value.clone()) }).collect();
        [OpType::Unset(Unset { keys: added.cloned().collect() }), OpType::Set(Set { pairs, ..Set::default() })]
    }

    /// What a request is answered, after it was done.
    ///
    /// # Errors
    /// `not-found` (code `spark-setting`) for a setting without a value.
    pub(super) fn answer(&mut self, operation: OpType) -> Result<Vec<KeyValue>, Fault> {
        match operation {
            OpType::Set(set) => {
                let pairs = set.pairs.into_iter().map(|pair| (pair.key, pair.value.unwrap_or_default()));
                if set.silent.unwrap_or_default() {
                    self.initial.extend(pairs.clone());
                }
                self.own.extend(pairs);
                Ok(Vec::new())
            }
            OpType::Unset(unset) => {
                self.own.retain(|key, _| !unset.keys.contains(key));
                Ok(Vec::new())
            }
            OpType::Get(get) => {
                let pairs: Vec<KeyValue> = get.keys.into_iter().map(|key| self.pair(key, None)).collect();
                if let Some(KeyValue { key, .. }) = pairs.iter().find(|pair| pair.value.is_none()) {
                    let message = format!("the setting {key} has no value: give a default, as in get(key, default)");
                    return Err(Fault::new(ErrorClass::NotFound, "spark-setting", message));
                }
                Ok(pairs)
            }
            OpType::GetOption(get) => Ok(get.keys.into_iter().map(|key| self.pair(key, None)).collect()),
            OpType::GetWithDefault(get) => {
                // By `get(key, None)` programs ask whether a setting was set.
                let answer = |KeyValue { key, value }| match value {
                    None => KeyValue { value: self.own.get(&key).cloned(), key },
                    default => self.pair(key, default),
                };
                Ok(get.pairs.into_iter().map(answer).collect())
            }
            OpType::GetAll(all) => {
                let prefix = all.prefix.unwrap_or_default();
                let found = self.all().into_iter().filter_map(|(key, value)| {
                    Some(KeyValue { key: key.strip_prefix(&prefix)?.to_owned(), value: Some(value) })
                });
                Ok(found.collect())
            }
            OpType::IsModifiable(asked) => {
                let answer = |key: String| KeyValue { value: Some(is_modifiable(&key).to_string()), key };
                Ok(asked.keys.into_iter().map(answer).collect())
            }
        }
    }

    /// As in Spark, the caller's default comes before that of the table, but not before a value that Lake goes by.
    fn pair(&self, key: String, default: Option<String>) -> KeyValue {
        let value = self.get(&key).map(str::to_owned);
        let is_in_force = self.own.contains_key(&key) || Setting::find(&key).verdict == Verdict::Honoured;
        KeyValue { value: if is_in_force { value.or(default) } else { default.or(value) }, key }
    }
}

/// As in Spark, only settings of SQL are, unless a session takes them at its start.
fn is_modifiable(key: &str) -> bool {
    const STATIC: [&str; 4] = ["catalogImplementation", "extensions", "globalTempDatabase", "warehouse.dir"];
    match key.strip_prefix("spark.sql.") {
        Some(name) => !STATIC.contains(&name),
        None => key.starts_with("spark.databricks.delta.") || key.starts_with("spark.lake."),
    }
}

#[cfg(test)]
mod tests {
    use lake_spark_proto::ConfigRequest;
    use lake_spark_proto::config_request::{Get, GetWithDefault};
    use prost::Message as _;

    use super::*;

    /// What pyspark-client 4.3 sends before its first execution, without who it is.
    const FIRST: &[u8] = b"\x1ak\x12i\n/spark.connect.session.planCompression.threshold\n6spark.connect.session.planCompression.defaultAlgorithm";

    #[test]
    fn a_client_that_asks_how_to_compress_plans_learns_not_to() {
        let request = ConfigRequest::decode(FIRST).unwrap();
        let answer = Settings::default().answer(request.operation.unwrap().op_type.unwrap()).unwrap();
        let values: Vec<&str> = answer.iter().filter_map(|pair| pair.value.as_deref()).collect();
        assert_eq!(values, ["-1", "NONE"]);
    }

    #[test]
    fn a_setting_has_the_value_of_the_client_or_a_default_or_is_missing() {
        let mut settings = Settings::default();
        let pair = |key: &str, value: &str| KeyValue { key: key.to_owned(), value: Some(value.to_owned()) };
        let set = Set { pairs: vec![pair("my.key", "1"), pair(TIME_ZONE, "Europe/Berlin")], ..Set::default() };
        settings.answer(OpType::Set(set)).unwrap();
        assert_eq!((settings.get("my.key"), settings.get(TIME_ZONE)), (Some("1"), Some("Europe/Berlin")));
        let asked = GetWithDefault { pairs: vec![pair("other.key", "2")] };
        assert_eq!(settings.answer(OpType::GetWithDefault(asked)).unwrap(), [pair("other.key", "2")]);
        let error = settings.answer(OpType::Get(Get { keys: vec!["other.key".to_owned()] })).unwrap_err();
        assert_eq!(error.code, "spark-setting");
    }
}
