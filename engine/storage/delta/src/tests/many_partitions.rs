//! Writes that meet more partitions than a task keeps files open.

use arrow::array::AsArray;
use arrow::datatypes::Int64Type;

use super::*;

/// Writes the numbers below `rows` into the partitions of this expression. Gives the files and whether rows were spilled.
async fn written(rows: i64, partition: &str) -> (usize, bool) {
    let lake = lake(1);
    lake.session.sql("SET datafusion.execution.batch_size = 1000").await.unwrap();
    let table = lake.create("t", &[("p", DataType::Int64), ("n", DataType::Int64)], &["p"]).await;
    let sql = format!("SELECT {partition} AS p, value AS n FROM range({rows})");
    let source = lake.session.sql(&sql).await.unwrap().create_physical_plan().await.unwrap();
    let plan = plan_write(source, WriteSpec::new(&table, 128 << 20).unwrap()).unwrap();
    let adds = Written::read(&collect(plan.clone(), lake.session.task_ctx()).await.unwrap()).unwrap().adds;
    assert_eq!(adds.len(), data_files(&lake.path("t")).len());
    assert_eq!(lake.session.runtime_env().disk_manager.used_disk_space(), 0);
    let files = adds.len();
    commit(&lake.stores, &table, request(Change::append(), adds, 1)).await.unwrap();

    let sql = format!("SELECT n, {} - p FROM t", partition.replace("value", "n"));
    let read = lake.plan(DeltaTableProvider::new(lake.open("t").await), &sql).await;
    let mut numbers: Vec<i64> = Vec::new();
    for batch in lake.run(read).await.unwrap() {
        let column = |index: usize| batch.column(index).as_primitive::<Int64Type>().values();
        assert!(column(0).is_sorted(), "the rows of a file keep their order");
        assert!(column(1).iter().all(|difference| *difference == 0), "each row is in its partition");
        numbers.extend(column(0).iter());
    }
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(0..rows));
    (files, plan.metrics().unwrap().spilled_rows().unwrap_or(0) > 0)
}

#[tokio::test]
async fn rows_in_no_order_give_one_file_for_each_of_365_partitions() {
    assert_eq!(written(20_000, "value % 365").await, (365, true));
}

#[tokio::test]
async fn rows_that_come_partition_by_partition_are_not_spilled() {
    assert_eq!(written(15_000, "value / 50").await, (300, false));
}

#[tokio::test]
async fn a_partition_that_comes_back_gets_one_more_file_at_most() {
    let (files, _) = written(30_000, "value / 25 % 300").await;
    assert!((300..=600).contains(&files), "{files} files");
}

#[tokio::test]
async fn deferred_rows_of_too_many_partitions_are_deferred_again() {
    let lake = lake(1);
    let table = lake.create("t", &[("p", DataType::Int64), ("n", DataType::Int64)], &["p"]).await;
    let written = lake.write(&table, "SELECT value % 4300 AS p, value AS n FROM range(8600)").await;
    let has_both_rows = |add: &Add| add.stats.as_ref().is_some_and(|stats| stats.contains("\"numRecords\":2"));
    assert!(written.adds.len() == 4_300 && written.adds.iter().all(has_both_rows));
}
