//! New rows of two tables that are joined, run by run: each pair once.

use std::path::{Path, PathBuf};

use lake_engine_tables::maintain::{OptimizeOptions, Warehouse, optimize};

use super::streams::{Job, committed, unchanged};
use super::*;

const PAIRS: &str = "[[table]]\nname = \"silver.pairs\"\nmode = \"append\"\n\
                     sql = \"SELECT o.id, p.at FROM stream(raw.orders) AS o JOIN stream(raw.payments) AS p \
                     ON p.id = o.id AND p.at BETWEEN o.at AND o.at + INTERVAL 1 HOUR\"\n";

/// Adds rows to a table of another job: their ids, and the times of a day.
async fn add(folder: &TempDir, run_number: i64, table: &str, rows: &[(i64, &str)]) {
    let row = |(id, at): &(i64, &str)| format!("({id}, TIMESTAMP '2024-05-01 {at}:00')");
    let rows = rows.iter().map(row).collect::<Vec<_>>().join(", ");
    let body = format!(
        "[[table]]\nname = \"raw.{table}\"\nmode = \"append\"\nsql = \"SELECT * FROM VALUES {rows} AS t(id, at)\""
    );
    Job { folder, version: 2, body: &body }.run(run_number).await.unwrap();
}

#[tokio::test]
async fn each_pair_comes_once_whichever_of_its_rows_is_first() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: PAIRS };
    add(&folder, 1, "orders", &[(1, "08:00"), (2, "08:00"), (4, "11:30")]).await;
    add(&folder, 1, "payments", &[(2, "08:30")]).await;
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    // One is an hour too late.
    add(&folder, 3, "payments", &[(1, "08:10"), (2, "09:01"), (3, "09:05")]).await;
    assert_eq!(job.outcomes(3).await, [committed(1)]);
    add(&folder, 4, "orders", &[(3, "09:00")]).await;
    assert_eq!(job.outcomes(4).await, [committed(1)]);
    add(&folder, 5, "orders", &[(5, "12:00")]).await;
    add(&folder, 5, "payments", &[(4, "12:00"), (5, "12:00")]).await;
    assert_eq!(job.outcomes(5).await, [committed(2)]);
    let rows = job.rows("silver.pairs").await;
    let ids: Vec<&str> = rows.iter().map(|row| row.split('|').next().unwrap()).collect();
    assert_eq!(ids, ["1", "2", "3", "4", "5"]);

    let outer = PAIRS.replace("AS o JOIN", "AS o LEFT JOIN");
    let refused = crate::dry_run(Job { body: &outer, ..job }.pipeline(|_| {})).await.unwrap_err();
    assert!(refused.code == "incremental-query" && refused.message.contains("never meet"), "{refused}");
}

#[tokio::test]
async fn a_correlated_subquery_may_read_a_whole_table_for_new_rows() {
    let folder = tempfile::tempdir().unwrap();
    let body = "[[table]]\nname = \"silver.counts\"\nmode = \"append\"\nsql = \"SELECT id, \
                (SELECT count(*) FROM raw.payments AS p WHERE p.at < o.at) AS n FROM stream(raw.orders) AS o\"\n";
    let job = Job { folder: &folder, version: 2, body };
    add(&folder, 1, "payments", &[(1, "08:30")]).await;
    for (run, at) in [(1, "08:00"), (2, "09:00")] {
        add(&folder, run, "orders", &[(run, at)]).await;
        assert_eq!(job.outcomes(run).await, [committed(1)]);
    }
    assert_eq!(job.rows("silver.counts").await, ["1|0", "2|1"]);
}

/// The data files of a table.
fn files(table: &Path) -> Vec<PathBuf> {
    let found = std::fs::read_dir(table).unwrap().map(|entry| entry.unwrap().path());
    found.filter(|path| path.is_file()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_says_that_rows_of_earlier_runs_were_removed() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: PAIRS };
    add(&folder, 1, "orders", &[(1, "08:00")]).await;
    add(&folder, 1, "payments", &[(1, "08:10")]).await;
    assert_eq!(job.outcomes(1).await, [committed(1)]);

    // Its file is merged with a new one, and removed.
    let orders = folder.path().join("lake/raw/orders");
    let known = files(&orders);
    add(&folder, 2, "orders", &[(2, "08:00")]).await;
    let warehouse = Warehouse::of(&job.pipeline(|_| {})).unwrap();
    let resources = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory: folder.path().join("spill") };
    let merged = optimize(&warehouse, "raw.orders", OptimizeOptions::default(), resources).await.unwrap();
    assert_eq!((merged.files_removed, merged.files_added), (2, 1));
    known.iter().for_each(|file| std::fs::remove_file(file).unwrap());
    add(&folder, 2, "payments", &[(2, "08:10")]).await;
    let refused = job.run(2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::NotFound, "history-gone"), "{refused}");
    assert!(refused.to_string().contains("the JOIN needs table raw.orders as of version 1"), "{refused}");

    job.run_with(3, |options| options.full_refresh = true).await.unwrap();
    assert_eq!(job.rows("silver.pairs").await.len(), 2);
    assert_eq!(job.outcomes(4).await, [unchanged()]);
}
