use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::physical_plan::collect;
use lake_engine_stores::Stores;
use lake_engine_testing::session;

use super::*;

/// The rows and the number of files, while another query holds `taken` of `memory`.
async fn run(
    sql: &str,
    partitions: usize,
    memory: usize,
    taken: usize,
    change: fn(Plan) -> Result<Plan>,
) -> Result<(RecordBatch, usize)> {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(memory, directory.path()).unwrap();
    let session =
        session::session(session::local_config(partitions).with_batch_size(100), runtime, Arc::new(Stores::default()));
    let other = MemoryConsumer::new("other").register(&session.runtime_env().memory_pool);
    other.grow(taken);
    let plan = change(session.sql(sql).await?.create_physical_plan().await?)?;
    let batches = collect(Arc::clone(&plan), session.task_ctx()).await?;
    if partitions == 1 {
        assert_eq!(session.runtime_env().memory_pool.reserved(), taken, "{sql}");
    }
    Ok((concat_batches(&plan.schema(), &batches)?, spills(&plan)))
}

fn spills(plan: &Plan) -> usize {
    let own = plan.metrics().filter(|_| plan.is::<SortExec>()).and_then(|metrics| metrics.spill_count());
    own.unwrap_or(0) + plan.children().into_iter().map(spills).sum::<usize>()
}

#[tokio::test]
async fn a_sort_gives_the_same_rows_when_the_pool_refuses_everything() {
    let numbers = "SELECT value * 7919 % 14000 AS n FROM range(14000) ORDER BY n";
    let mixed = "SELECT nullif(value % 7, 3) AS k, arrow_cast('a rather long text ' || value, 'Utf8View') AS t, [value] AS l \
                 FROM range(1500) ORDER BY k DESC NULLS LAST, t";
    let offsets = "SELECT arrow_cast(CASE WHEN value % 11 > 0 THEN 'a rather long text ' || (value % 9) END, 'Utf8') AS t, \
                   value AS n FROM range(4000) ORDER BY t DESC NULLS LAST, n";
    for (sql, partitions, memory, files) in [
        (numbers.to_owned(), 1, 4 << 10, 140..1000),
        (offsets.to_owned(), 1, 128 << 10, 2..1000),
        (format!("{numbers} LIMIT {}", MAX_TOP_K_ROWS + 1), 1, 2 << 20, 2..1000),
        (mixed.to_owned(), 1, 128 << 10, 2..1000),
        (mixed.to_owned(), 3, 128 << 10, 2..1000),
        (format!("{mixed} LIMIT 5"), 3, 4 << 10, 0..1),
    ] {
        let expected = run(&sql, partitions, 1 << 30, 0, Ok).await.unwrap();
        assert_eq!(run(&sql, partitions, 1 << 30, 0, put).await.unwrap(), expected, "{sql}");
        let (rows, spills) = run(&sql, partitions, memory, memory, put).await.unwrap();
        assert_eq!(rows, expected.0, "{sql}");
        assert!(files.contains(&spills), "{sql}: {spills}");
    }
}
