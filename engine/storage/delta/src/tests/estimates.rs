//! Estimates of whole tables, from sketches that were written with their files.

use super::*;
use crate::log::stats;

const COLUMNS: [(&str, DataType); 4] =
    [("id", DataType::Int64), ("kind", DataType::Utf8), ("share", DataType::Float64), ("p", DataType::Int64)];

fn rows(count: usize) -> String {
    format!(
        "SELECT value AS id, CASE WHEN value % 4 = 0 THEN 'a' WHEN value % 4 = 1 THEN 'b' END AS kind, \
         CAST(value AS DOUBLE) AS share, value % 2 AS p FROM generate_series(1, {count})"
    )
}

#[tokio::test]
async fn a_scan_knows_the_different_values_of_its_table() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &["p"]).await;
    let provider = DeltaTableProvider::new(lake.append("t", 1, &rows(4_000)).await);
    let plan = provider.scan(&lake.session.state(), None, &[], None).await.unwrap();
    let scan = plan.downcast_ref::<DeltaFilesScanExec>().unwrap();
    let counts = ["id", "kind", "share", "p", "other"].map(|column| scan.distinct_count(column));
    assert_eq!(counts, [Some(4_000), Some(2), None, Some(2), None]);
}

#[tokio::test]
async fn sketches_are_in_the_log_only_with_files_of_many_rows() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &[]).await;
    lake.append("t", 1, &rows(4_000)).await;
    lake.put("t", Change::overwrite(), 2, &rows(999)).await;
    let entry = |version: u8| std::fs::read_to_string(lake.path("t").join(format!("_delta_log/{version:020}.json")));
    assert!(entry(1).unwrap().contains("lakeSketches.v1"));
    let second = entry(2).unwrap();
    assert!(second.contains("\"remove\"") && !second.contains("lakeSketches"), "{second}");
}

#[tokio::test]
async fn a_write_of_many_files_keeps_a_sample_of_their_sketches() {
    let lake = lake(1);
    let table = lake.create("t", &COLUMNS, &[]).await;
    let file = lake.write(&table, &rows(1_000)).await.adds.remove(0);
    let mut files = vec![file; 1_000];
    stats::sketches::thin_out(&mut files);
    assert_eq!(files.iter().filter(|file| file.tags.is_some()).count(), 250);
}
