//! `to_timestamp` and its like, whose answers have the time zone that plans expect of them. Pure.
//!
//! DataFusion 55.2 promises times in the session's zone and gives a column of texts times without one (its issue 24632).
//! And what a worker has of these functions does not know the session: there even a cast gives other times than planned.

use std::sync::Arc;

use arrow::array::{Array, make_array};
use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::functions::datetime;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature};

/// The functions under their own names, in place of DataFusion's.
pub(crate) fn functions() -> Vec<Arc<ScalarUDF>> {
    let config = ConfigOptions::default();
    let functions = [
        datetime::to_timestamp(&config),
        datetime::to_timestamp_seconds(&config),
        datetime::to_timestamp_millis(&config),
        datetime::to_timestamp_micros(&config),
        datetime::to_timestamp_nanos(&config),
    ];
    functions.into_iter().map(|function| Arc::new(ScalarUDF::from(ZonedTimes(function)))).collect()
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ZonedTimes(Arc<ScalarUDF>);

impl ScalarUDFImpl for ZonedTimes {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.return_type(types)
    }

    fn with_updated_config(&self, config: &ConfigOptions) -> Option<ScalarUDF> {
        let updated = self.0.inner().with_updated_config(config)?;
        Some(ScalarUDF::from(Self(Arc::new(updated))))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let promised = arguments.return_type().clone();
        let updated = self.0.inner().with_updated_config(&arguments.config_options);
        let function = updated.as_ref().unwrap_or(&self.0);
        match function.inner().invoke_with_args(arguments)? {
            // They are moments, and lack only the name of their zone.
            ColumnarValue::Array(times) if *times.data_type() != promised => {
                let times = times.to_data().into_builder().data_type(promised).build()?;
                Ok(ColumnarValue::Array(make_array(times)))
            }
            times => Ok(times),
        }
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, StringArray};
    use arrow::datatypes::{Field, TimeUnit};
    use arrow::util::pretty::pretty_format_batches;
    use chrono::Utc;

    use super::*;
    use crate::session;
    use crate::stores::{Profiles, Stores};

    #[tokio::test]
    async fn times_of_a_column_can_be_stored_compared_and_cut() {
        let directory = tempfile::tempdir().unwrap();
        let runtime = session::runtime(64 << 20, directory.path()).unwrap();
        let stores = Arc::new(Stores::new(Profiles::default()));
        let session = session::session_at(session::local_config(1), runtime, stores, Utc::now());
        let from = "FROM (VALUES ('2026-01-01 10:00:00'), ('2026-01-02 11:00:00')) AS v(x)";
        for time in [
            "to_timestamp(x)",
            "to_timestamp_micros(x)",
            "to_timestamp_seconds(x)",
            "date_trunc('hour', to_timestamp(x))",
        ] {
            let query = format!("SELECT {time} AS t {from} WHERE {time} <> now()");
            let batches = session.sql(&query).await.unwrap().collect().await.unwrap();
            let found = pretty_format_batches(&batches).unwrap().to_string();
            assert!(found.contains("2026-01-01T10:00:00Z") && found.contains("2026-01-02T11:00:00Z"), "{found}");
        }
    }

    #[test]
    fn a_worker_gives_times_in_the_zone_of_the_plan() {
        let functions = crate::functions::functions();
        let function = &functions.scalar_functions["to_timestamp"];
        let mut config = ConfigOptions::default();
        config.execution.time_zone = Some("UTC".to_owned());
        let texts: ArrayRef = Arc::new(StringArray::from(vec!["2026-01-01 10:00:00"]));
        let planned = DataType::Timestamp(TimeUnit::Nanosecond, Some("UTC".into()));
        let found = function.invoke_with_args(ScalarFunctionArgs {
            args: vec![ColumnarValue::Array(texts)],
            arg_fields: vec![Arc::new(Field::new("x", DataType::Utf8, true))],
            number_rows: 1,
            return_field: Arc::new(Field::new("t", planned.clone(), true)),
            config_options: Arc::new(config),
        });
        assert_eq!(found.unwrap().data_type(), planned);
    }
}
