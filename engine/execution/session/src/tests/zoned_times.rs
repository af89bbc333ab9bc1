use std::sync::Arc;

use arrow::array::{ArrayRef, StringArray};
use arrow::datatypes::{DataType, Field, TimeUnit};
use arrow::util::pretty::pretty_format_batches;
use chrono::Utc;
use datafusion::common::config::ConfigOptions;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs};
use lake_engine_stores::{Profiles, Stores};

use crate::session;

#[tokio::test]
async fn times_of_a_column_can_be_stored_compared_and_cut() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, directory.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session_at(session::local_config(1), runtime, stores, Utc::now());
    let from = "FROM (VALUES ('2026-01-01 10:00:00'), ('2026-01-02 11:00:00')) AS v(x)";
    for time in
        ["to_timestamp(x)", "to_timestamp_micros(x)", "to_timestamp_seconds(x)", "date_trunc('hour', to_timestamp(x))"]
    {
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
