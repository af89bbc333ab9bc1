//! Tables that are written often have few files, without any command.

use std::ops::RangeInclusive;

use lake_engine_tables::maintain::{ShownTable, Warehouse, show};
use lake_job::Maintain;

use super::*;

/// The table after these runs of a job that wants it to be kept in order.
async fn after(folder: &TempDir, run_numbers: RangeInclusive<i64>) -> ShownTable {
    let maintain = Maintain { compact: true, vacuum: true };
    let pipeline = Pipeline { maintain, ..job(folder, "from = \"numbers\"\nmode = \"append\"") };
    for run_number in run_numbers {
        let step = run_job(folder, pipeline.clone(), run_number, Arc::new(Alone)).await.0.unwrap();
        assert_eq!(step.rows_out, 3);
    }
    show(&Warehouse::of(&pipeline).unwrap(), "bronze.numbers").await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_leaves_many_small_files_merges_them_unless_others_write_the_table() {
    let folder = folder();
    let table = after(&folder, 1..=20).await;
    assert_eq!((table.version, table.files, table.rows), (21, 1, Some(60)));
    let entry = folder.path().join(format!("lake/bronze/numbers/_delta_log/{:020}.json", 22));
    let of_spark = r#"{"commitInfo":{"timestamp":0,"operation":"WRITE","engineInfo":"Apache-Spark/4.0.0"}}"#;
    std::fs::write(entry, of_spark).unwrap();
    let table = after(&folder, 21..=38).await;
    assert_eq!((table.version, table.files, table.rows), (40, 19, Some(114)));
}
