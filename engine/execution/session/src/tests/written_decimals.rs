use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use chrono::Utc;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

#[tokio::test]
async fn a_decimal_equals_the_constant_with_its_digits() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, directory.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session_at(session::local_config(1), runtime, stores, Utc::now());
    let prices = "SELECT CAST(s AS DECIMAL(18, 2)) AS price FROM (VALUES ('8.03'), ('1234567.89')) AS v(s)";
    for condition in ["price = 8.03", "price <= 8.03", "price IN (1234567.89, 0.5)", "price BETWEEN 1.5 AND 8.03"] {
        let text = format!("SELECT count(*) AS found FROM ({prices}) AS prices WHERE {condition}");
        let rows = session.sql(&text).await.unwrap().collect().await.unwrap();
        let rows = pretty_format_batches(&rows).unwrap().to_string();
        assert!(rows.contains("| 1 "), "{condition}: {rows}");
    }
}
