//! Settings of a client: those that Spark's clients ask for always have a value. Pure.

use std::collections::BTreeMap;

use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::operation::OpType;

/// The setting for whether invalid values are errors.
pub(super) const ANSI: &str = "spark.sql.ansi.enabled";

/// The setting for times without a zone.
pub(super) const TIME_ZONE: &str = "spark.sql.session.timeZone";

/// The setting for what becomes of a table whose rows are overwritten.
pub(super) const OVERWRITE: &str = "spark.sql.sources.partitionOverwriteMode";

/// The setting for what becomes of a map that gets a key twice.
pub(super) const MAP_KEYS: &str = "spark.sql.mapKeyDedupPolicy";

/// As Spark has them, but for two: plans are not compressed, and rows up to 16 MiB come with the query.
const DEFAULTS: [(&str, &str); 32] = [
    ("spark.connect.session.planCompression.defaultAlgorithm", "NONE"),
    ("spark.connect.session.planCompression.threshold", "-1"),
    ("spark.python.sql.dataFrameDebugging.enabled", "true"),
    (ANSI, "true"),
    ("spark.sql.caseSensitive", "false"),
    ("spark.sql.connect.serverStacktrace.enabled", "false"),
    ("spark.sql.execution.arrow.pyspark.enabled", "true"),
    ("spark.sql.execution.arrow.pyspark.selfDestruct.enabled", "false"),
    ("spark.sql.execution.arrow.useLargeVarTypes", "false"),
    ("spark.sql.execution.pandas.convertToArrowArraySafely", "false"),
    ("spark.sql.execution.pandas.inferPandasDictAsMap", "false"),
    ("spark.sql.execution.pandas.structHandlingMode", "legacy"),
    ("spark.sql.execution.pyspark.binaryAsBytes", "true"),
    ("spark.sql.execution.pythonUDF.arrow.enabled", "false"),
    ("spark.sql.execution.pythonUDTF.arrow.enabled", "false"),
    (MAP_KEYS, "EXCEPTION"),
    ("spark.sql.pyspark.inferNestedDictAsStruct.enabled", "false"),
    ("spark.sql.pyspark.jvmStacktrace.enabled", "false"),
    ("spark.sql.pyspark.legacy.inferArrayTypeFromFirstElement.enabled", "false"),
    ("spark.sql.pyspark.legacy.inferMapTypeFromFirstPair.enabled", "false"),
    ("spark.sql.repl.eagerEval.enabled", "false"),
    ("spark.sql.repl.eagerEval.maxNumRows", "20"),
    ("spark.sql.repl.eagerEval.truncate", "20"),
    ("spark.sql.session.localRelationBatchOfChunksSizeBytes", "67108864"),
    ("spark.sql.session.localRelationCacheThreshold", "16777216"),
    ("spark.sql.session.localRelationChunkSizeBytes", "16777216"),
    ("spark.sql.session.localRelationChunkSizeRows", "100000"),
    ("spark.sql.session.localRelationSizeLimit", "1073741824"),
    (TIME_ZONE, "UTC"),
    ("spark.sql.sources.default", "delta"),
    (OVERWRITE, "STATIC"),
    ("spark.sql.timestampType", "TIMESTAMP_LTZ"),
];

/// What a client has set.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings(BTreeMap<String, String>);

impl Settings {
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        let default = || DEFAULTS.iter().find(|(known, _)| *known == key).map(|(_, value)| *value);
        self.0.get(key).map(String::as_str).or_else(default)
    }

    /// Those that the client has set.
    pub(super) fn own(&self) -> &BTreeMap<String, String> {
        &self.0
    }

    /// All of them, in order of their keys.
    pub(super) fn all(&self) -> BTreeMap<&str, &str> {
        let own = self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        DEFAULTS.into_iter().chain(own).collect()
    }

    /// What a request is answered, after it was done.
    ///
    /// # Errors
    /// `not-found` (code `spark-setting`) for a setting without a value.
    pub(super) fn answer(&mut self, operation: OpType) -> Result<Vec<KeyValue>, Fault> {
        match operation {
            OpType::Set(set) => {
                self.0.extend(set.pairs.into_iter().map(|pair| (pair.key, pair.value.unwrap_or_default())));
                Ok(Vec::new())
            }
            OpType::Unset(unset) => {
                self.0.retain(|key, _| !unset.keys.contains(key));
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
                Ok(get.pairs.into_iter().map(|pair| self.pair(pair.key, pair.value)).collect())
            }
            OpType::GetAll(all) => {
                let prefix = all.prefix.unwrap_or_default();
                let found = self.all().into_iter().filter_map(|(key, value)| Some((key.strip_prefix(&prefix)?, value)));
                Ok(found.map(|(key, value)| KeyValue { key: key.to_owned(), value: Some(value.to_owned()) }).collect())
            }
            OpType::IsModifiable(asked) => {
                Ok(asked.keys.into_iter().map(|key| KeyValue { key, value: Some("true".to_owned()) }).collect())
            }
        }
    }

    fn pair(&self, key: String, default: Option<String>) -> KeyValue {
        KeyValue { value: self.get(&key).map(str::to_owned).or(default), key }
    }
}

#[cfg(test)]
mod tests {
    use lake_spark_proto::ConfigRequest;
    use lake_spark_proto::config_request::{Get, GetWithDefault, Set};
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
