use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::prelude::SessionContext;
use lake_engine_base::switches::switched;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

async fn tables(directory: &std::path::Path, is_early: bool) -> SessionContext {
    let switches = BTreeMap::from([("early_semi_joins".to_owned(), is_early.to_string())]);
    let config = switched(session::local_config(2), &switches).unwrap();
    let runtime = session::runtime(64 << 20, directory).unwrap();
    let session = session::session(config, runtime, Arc::new(Stores::new(Profiles::default())));
    for sql in [
        "CREATE TABLE customers AS SELECT value AS customer FROM generate_series(1, 5)",
        "CREATE TABLE orders AS SELECT value AS id, value % 5 + 1 AS buyer FROM generate_series(1, 20)",
        "CREATE TABLE lines AS SELECT value % 20 + 1 AS number, value AS amount FROM generate_series(1, 90)",
    ] {
        session.sql(sql).await.unwrap().collect().await.unwrap();
    }
    session
}

#[tokio::test]
async fn what_having_leaves_is_looked_up_before_the_joins() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT customer, id, sum(amount) FROM customers, orders, lines \
               WHERE id IN (SELECT number FROM lines GROUP BY number HAVING sum(amount) > 220) \
               AND customer = buyer AND id = number GROUP BY customer, id ORDER BY id";
    let mut answers = Vec::new();
    for is_early in [false, true] {
        let session = tables(folder.path(), is_early).await;
        let frame = session.sql(sql).await.unwrap();
        let plan = session.state().optimize(frame.logical_plan()).unwrap().display_indent().to_string();
        let depth = |join: &str| plan.find(join).unwrap_or_else(|| panic!("no {join} in {plan}"));
        assert_eq!(depth("Inner Join") < depth("LeftSemi Join"), is_early, "{plan}");
        let rows = frame.collect().await.unwrap();
        answers.push(arrow::util::pretty::pretty_format_batches(&rows).unwrap().to_string());
    }
    assert!(answers[0].lines().count() > 5, "{}", answers[0]);
    assert_eq!(answers[0], answers[1]);
}
