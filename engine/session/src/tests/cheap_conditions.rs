use std::sync::Arc;

use lake_engine_stores::{Profiles, Stores};

use crate::session;

#[tokio::test]
async fn numbers_come_before_texts_unless_something_may_fail() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, folder.path()).unwrap();
    let session = session::session(session::local_config(1), runtime, Arc::new(Stores::new(Profiles::default())));
    let sql = "CREATE TABLE t AS SELECT value AS n, value + 1 AS m, CAST(value AS VARCHAR) AS s \
               FROM generate_series(1, 9)";
    session.sql(sql).await.unwrap().collect().await.unwrap();
    let rows = [
        ("s LIKE '%1%' AND n < m AND n > 3", ["t.n > ", "t.n < t.m", "t.s LIKE"]),
        ("s <> '' AND 10 / length(s) > 1 AND n IN (1, 2, 3, 4, 5)", ["t.s != ", "t.n IN", " / "]),
    ];
    for (condition, expected) in rows {
        let frame = session.sql(&format!("SELECT n FROM t WHERE {condition}")).await.unwrap();
        let plan = session.state().optimize(frame.logical_plan()).unwrap().display_indent().to_string();
        let filter = plan.lines().find(|line| line.contains("Filter: ")).unwrap_or_else(|| panic!("{plan}"));
        let places = expected.map(|part| filter.find(part).unwrap_or_else(|| panic!("no {part} in {filter}")));
        assert!(places.is_sorted(), "{filter}");
    }
}
