//! Scans that drop rows for filters and joins, beside DataFusion's own operators over the same rows in memory.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use lake_engine_session::operators::substitute;

use super::fixture::lines;
use super::{DeltaTableProvider, Lake, lake};

const ROWS: &str = "SELECT value AS n, NULLIF(value * 7919 % 1000, 3) AS k, value * 7919 % 30011 * 1000003 AS far, \
    CASE WHEN value % 5 > 0 THEN 'one of a few words ' || (value % 5) END AS w, md5(CAST(value AS VARCHAR)) AS s, \
    CASE WHEN value % 9 = 0 THEN CAST('NaN' AS DOUBLE) ELSE value % 7 END AS f FROM generate_series(0, 29999)";
const FEW: &str = "(VALUES (0), (500), (500), (999), (NULL)) AS few(v)";

struct Tables {
    lake: Lake,
    memory: SessionContext,
}

impl Tables {
    async fn new() -> Self {
        use DataType::{Float64, Int64, Utf8};
        let (lake, memory) = (lake(1), SessionContext::new());
        lake.create("t", &[("n", Int64), ("k", Int64), ("far", Int64), ("w", Utf8), ("s", Utf8), ("f", Float64)], &[])
            .await;
        let table = DeltaTableProvider::new(lake.append("t", 1, ROWS).await);
        lake.session.register_table("t", Arc::new(table)).unwrap();
        memory.sql(&format!("CREATE TABLE t AS {ROWS}")).await.unwrap();
        Self { lake, memory }
    }

    /// Compares the answers from the files and from the cache. Returns the rows that scans of the files have dropped.
    async fn dropped(&self, from: &str) -> usize {
        let sql = format!("SELECT count(*), sum(n) FROM {from}");
        let expected = lines(&self.memory.sql(&sql).await.unwrap().collect().await.unwrap());
        let (session, mut dropped) = (&self.lake.session, 0);
        for is_cached in [true, true, false] {
            session.sql(&format!("SET lake.cached_columns = {is_cached}")).await.unwrap();
            let plan = substitute(session.sql(&sql).await.unwrap().create_physical_plan().await.unwrap()).unwrap();
            assert_eq!(lines(&collect(plan.clone(), session.task_ctx()).await.unwrap()), expected, "{sql}");
            dropped = dropped_rows(&plan);
        }
        dropped
    }
}

pub(super) fn dropped_rows(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let own = plan.metrics().and_then(|metrics| metrics.sum_by_name("dropped_rows"));
    own.map_or(0, |rows| rows.as_usize()) + plan.children().into_iter().map(dropped_rows).sum::<usize>()
}

#[tokio::test]
async fn a_scan_applies_the_filter_above_it() {
    let tables = Tables::new().await;
    for condition in [
        "k BETWEEN 2 AND 600",
        "k IS NULL OR k > 990",
        "k NOT IN (1, 2, 5, 700) AND w IS NULL",
        "w LIKE '%2' AND s < '4' AND k < n",
        "s NOT LIKE '%ab%' AND (k < 9 OR w <> 'one of a few words 1')",
        "f > 5",
        "w IS NULL AND k < 500 AND k <> 0 AND 100 / k > 2",
        "k < 100 AND n % 3 = 1",
    ] {
        assert!(tables.dropped(&format!("t WHERE {condition}")).await > 10_000, "{condition}");
    }
}

#[tokio::test]
async fn a_scan_drops_the_rows_whose_key_a_join_does_not_have() {
    let tables = Tables::new().await;
    for from in [
        format!("{FEW} JOIN t ON v = k"),
        format!("{FEW} LEFT JOIN t ON v = k AND w IS NOT NULL"),
        format!("t WHERE k IN (SELECT v FROM {FEW})"),
        format!("(SELECT v AS n FROM {FEW} WHERE NOT EXISTS (SELECT 1 FROM t WHERE k = v AND t.n < v))"),
        "(VALUES (0), (30000090000)) AS few(v) JOIN t ON v = far".to_owned(),
    ] {
        assert!(tables.dropped(&from).await > 28_000, "{from}");
    }
}

#[tokio::test]
async fn a_scan_keeps_the_rows_that_count_without_a_match() {
    let tables = Tables::new().await;
    for from in [
        format!("{FEW} RIGHT JOIN t ON v = k"),
        format!("{FEW} JOIN t ON v = k WHERE f = 1 AND 1 / CAST(f AS BIGINT) = 1"),
        format!("{FEW} FULL JOIN t ON v = k"),
        format!("{FEW} JOIN t ON v IS NOT DISTINCT FROM k"),
        format!("t WHERE NOT EXISTS (SELECT 1 FROM {FEW} WHERE k = v)"),
        "(VALUES (1), (3), (2000)) AS few(n) WHERE n NOT IN (SELECT k FROM t)".to_owned(),
        format!("{FEW} JOIN (SELECT n, k FROM t ORDER BY s LIMIT 9000) ON v = k"),
        format!("{FEW} JOIN (SELECT k, row_number() OVER (ORDER BY s) AS n FROM t) ON v = k"),
    ] {
        assert_eq!(tables.dropped(&from).await, 0, "{from}");
    }
}
