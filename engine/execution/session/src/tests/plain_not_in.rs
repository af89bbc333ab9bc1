use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use datafusion::common::tree_node::TreeNode;
use datafusion::physical_plan::joins::HashJoinExec;
use lake_engine_base::switches::switched;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

/// The rows, and whether a join looks out for NULL.
async fn answer(directory: &Path, is_plain: bool, sql: &str) -> (Vec<String>, bool) {
    let switches = BTreeMap::from([("plain_not_in".to_owned(), is_plain.to_string())]);
    let config = switched(session::local_config(2), &switches).unwrap();
    let runtime = session::runtime(64 << 20, directory).unwrap();
    let session = session::session(config, runtime, Arc::new(Stores::new(Profiles::default())));
    for sql in [
        "CREATE TABLE orders AS SELECT value AS id, nullif(value % 5, 4) AS buyer FROM generate_series(1, 20)",
        "CREATE TABLE blocked AS SELECT nullif(value, 9) AS customer FROM generate_series(1, 9)",
        "CREATE TABLE many AS SELECT nullif(value, 9) AS customer FROM generate_series(1, 999)",
    ] {
        session.sql(sql).await.unwrap().collect().await.unwrap();
    }
    let frame = session.sql(sql).await.unwrap();
    let plan = frame.clone().create_physical_plan().await.unwrap();
    let is_aware = plan.exists(|node| Ok(node.downcast_ref::<HashJoinExec>().is_some_and(|join| join.null_aware)));
    let rows = arrow::util::pretty::pretty_format_batches(&frame.collect().await.unwrap()).unwrap().to_string();
    // The first of these lines has the names of the columns.
    let rows = rows.lines().filter(|line| line.starts_with('|')).skip(1).map(str::to_owned).collect();
    (rows, is_aware.unwrap())
}

#[tokio::test]
async fn the_rows_are_the_same_with_and_without_null_on_either_side() {
    let folder = tempfile::tempdir().unwrap();
    for (subquery, rows, is_rewritten) in [
        ("SELECT customer FROM blocked WHERE customer < 3", 8, true),
        ("SELECT customer FROM blocked WHERE customer > 99", 20, true),
        ("SELECT customer FROM blocked", 0, true),
        ("SELECT customer FROM blocked WHERE customer IS NULL", 0, true),
        ("SELECT customer FROM many WHERE customer > 2 GROUP BY customer", 12, true),
        // Another look may find other rows, so only a few keys can do without the join that looks out for NULL.
        ("SELECT customer FROM blocked WHERE customer < 3 LIMIT 2", 8, true),
        ("SELECT customer FROM blocked WHERE random() < 2", 0, true),
        ("SELECT customer FROM blocked WHERE random() > 2", 20, true),
        ("SELECT customer FROM many WHERE customer < 3 AND random() < 2", 8, false),
    ] {
        let sql = format!("SELECT id, buyer FROM orders WHERE buyer NOT IN ({subquery}) ORDER BY id");
        let (before, is_aware) = answer(folder.path(), false, &sql).await;
        let (after, is_still_aware) = answer(folder.path(), true, &sql).await;
        assert_eq!(before, after, "{subquery}");
        assert_eq!((is_aware, is_still_aware), (true, !is_rewritten), "{subquery}");
        assert_eq!(before.len(), rows, "{subquery}: {before:?}");
    }
}
