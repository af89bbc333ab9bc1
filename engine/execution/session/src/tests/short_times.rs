use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use chrono::Utc;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

#[tokio::test]
async fn casts_and_comparisons_take_them() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, directory.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session_at(session::local_config(1), runtime, stores, Utc::now());
    let text = "SELECT count(*) AS found FROM (SELECT CAST('2026-03-29 04:30' AS TIMESTAMP) AS t) AS times \
                WHERE t >= '2026-03-29 04:30' AND t < '2026-03-29T04:31'";
    let rows = session.sql(text).await.unwrap().collect().await.unwrap();
    let rows = pretty_format_batches(&rows).unwrap().to_string();
    assert!(rows.contains("| 1 "), "{rows}");
}
