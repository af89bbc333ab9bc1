use std::sync::Arc;

use arrow::array::AsArray;
use arrow::util::pretty::pretty_format_batches;
use datafusion::common::DFSchema;
use datafusion::prelude::SessionContext;
use lake_engine_base::moment::asks_for_time;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

fn session_at(directory: &std::path::Path, moment: &str) -> SessionContext {
    let runtime = session::runtime(64 << 20, directory).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    session::session_at(session::local_config(1), runtime, stores, moment.parse().unwrap())
}

#[tokio::test]
async fn every_query_of_a_session_has_the_same_now() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_at(directory.path(), "2024-02-29T23:59:58.5Z");
    let sql = "SELECT now() AS n, CURRENT_TIMESTAMP AS t, current_date AS d, today() AS e, CURRENT_TIME AS c, \
               (SELECT max(now()) FROM (VALUES (1), (2)) AS v(x) WHERE now() > '2024-01-01') AS s";
    let mut answers = Vec::new();
    for _ in 0..2 {
        let frame = session.sql(sql).await.unwrap();
        let names: Vec<String> = frame.schema().fields().iter().map(|field| field.name().clone()).collect();
        assert_eq!(names, ["n", "t", "d", "e", "c", "s"]);
        answers.push(pretty_format_batches(&frame.collect().await.unwrap()).unwrap().to_string());
    }
    assert_eq!(answers[0], answers[1]);
    let row = answers[0].lines().nth(3).unwrap();
    let values: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
    let (moment, day) = ("2024-02-29T23:59:58.5", "2024-02-29");
    for (value, expected) in values.iter().zip([moment, moment, day, day, "23:59:58.5", moment]) {
        assert!(value.starts_with(expected), "{value} for {expected}");
    }
}

#[tokio::test]
async fn a_plan_asks_for_the_time_wherever_the_call_is_and_not_by_a_date() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_at(directory.path(), "2024-02-29T12:00:00Z");
    for (sql, expected) in [
        ("SELECT 1 WHERE current_date > DATE '2024-01-01'", false),
        ("SELECT date_trunc('hour', now())", true),
        ("SELECT CURRENT_TIME", true),
        ("SELECT 1 WHERE 1 IN (SELECT 1 WHERE CURRENT_TIMESTAMP > '2024-01-01')", true),
    ] {
        let plan = session.state().create_logical_plan(sql).await.unwrap();
        assert_eq!(asks_for_time(&plan).unwrap(), expected, "{sql}");
    }
}

#[tokio::test]
async fn a_column_is_named_after_the_call_and_a_condition_sees_the_same_moment() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_at(directory.path(), "2024-02-29T12:00:00Z");
    let batches = session.sql("SELECT now()").await.unwrap().collect().await.unwrap();
    assert_eq!(batches[0].schema().field(0).name(), "now()");
    let schema = DFSchema::empty();
    let condition = session.parse_sql_expr("current_date = DATE '2024-02-29'", &schema).unwrap();
    let condition = session.create_physical_expr(condition, &schema).unwrap();
    let row = session.sql("SELECT 1").await.unwrap().collect().await.unwrap().remove(0);
    let value = condition.evaluate(&row).unwrap().into_array(1).unwrap();
    assert!(value.as_boolean().value(0));
}
