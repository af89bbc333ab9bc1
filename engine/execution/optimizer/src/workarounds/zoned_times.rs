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
pub fn functions() -> Vec<Arc<ScalarUDF>> {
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
        let is_epoch = arguments.args.first().is_some_and(|value| value.data_type().is_numeric());
        if is_epoch && arguments.config_options.execution.time_zone.as_deref().is_some_and(|zone| zone != "UTC") {
            // DataFusion would count from the local midnight of 1970.
            let mut in_utc = ConfigOptions::clone(&arguments.config_options);
            in_utc.execution.time_zone = Some("UTC".to_owned());
            let times = self.invoke_with_args(ScalarFunctionArgs { config_options: Arc::new(in_utc), ..arguments })?;
            return times.cast_to(&promised, None);
        }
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
