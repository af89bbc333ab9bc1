//! Aggregates keep the states of all groups in arrays, and give what their accumulators of one group give.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use chrono::DateTime;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use lake_engine_operators::spilling_aggregates::is_vectorized;
use lake_engine_sql::spark_sql;
use lake_job::Language;

use crate::planning::physical_plan;
use crate::{operators, session};

/// `{}` stands for the filter and the window. No result depends on the order of rows.
const CALLS: &[&str] = &[
    "count_if(n > 50){}",
    "round(corr(n, id){}, 6)",
    "round(skewness(n){}, 6)",
    "round(kurtosis(n){}, 6)",
    "round(pandas_skew(n){}, 6)",
    "round(pandas_kurt(n){}, 6)",
    "product(1 + n % 2){}",
    "mode(n % 5){}",
    "mode(s){}",
    "pandas_product(n, true){}",
    "pandas_mode(n % 5, false){}",
    "pandas_mode(s, true){}",
    "hll_count(CASE WHEN n > 0 THEN xxhash64(id) END, 0.05d){}",
    "median(n){}",
    "percentile(n, 0.3){}",
    "percentile(n, array(0.1, 0.9)){}",
    "percentile_approx(n, 0.5){}",
    "percentile_approx(CAST(n AS decimal(9, 2)), array(0.25, 1.0)){}",
    "max_by(s, n * 1000 + id){}",
    "min_by(array(s, s), named_struct('n', n, 'id', id)){}",
    "max(named_struct('n', coalesce(n, 0), 'id', id)){}",
    "first(repeat('k', 20) || k){}",
    "last(CASE WHEN n > 90 THEN k END, true){}",
    "array_sort(collect_set(s){})",
    "array_sort(collect_list(n){})",
    "collect_union(array(n, id % 3)){}",
    "length(listagg(s, '-'){})",
    "length(listagg(CAST(s AS binary)){})",
    "try_sum(n){}",
    "round(try_avg(n){}, 6)",
];

/// As [`CALLS`], of functions whose state is an object.
const BATCHED_CALLS: &[&str] = &[
    "approx_top_k(n, 3){}",
    "bitmap_count(bitmap_construct_agg(n){})",
    "md5(count_min_sketch(s, 0.5d, 0.5d, 1){})",
    "hll_sketch_estimate(hll_sketch_agg(n){})",
    "vector_sum(array(CAST(id AS float))){}",
];

/// Ours that have an accumulator for each group, by the start of their names in plans. This list only gets shorter.
const ROW_WISE: &[&str] = &[
    "spark_approx_top_k",
    "spark_bitmap_",
    "spark_count_min_sketch",
    "spark_histogram_numeric",
    "spark_hll_sketch_agg",
    "spark_hll_union_agg",
    "spark_kll_",
    "spark_schema_of_variant_agg",
    "spark_theta_",
    "spark_tuple_",
    "spark_vector_",
];

const ROWS: &str = "SELECT id, CASE WHEN id < 300 THEN id % 2 ELSE id % 400 END AS k, n, repeat('long ', 4) || (n % 7) AS s \
                    FROM (SELECT id, CASE WHEN id % 5 > 0 THEN id * id * 31 % 101 END AS n FROM range(900))";

/// With `probe_rows` a partial aggregation soon hands each row on as a group.
fn spark(partitions: usize, probe_rows: usize, folder: &std::path::Path) -> SessionContext {
    let config = session::local_config(partitions)
        .with_batch_size(64)
        .set_usize("datafusion.execution.skip_partial_aggregation_probe_rows_threshold", probe_rows)
        .set_str("datafusion.execution.skip_partial_aggregation_probe_ratio_threshold", "0.001");
    let runtime = session::runtime(1 << 30, folder).unwrap();
    session::session_in(Language::Spark, None, config, runtime, Arc::default(), DateTime::UNIX_EPOCH).unwrap()
}

async fn plan(session: &SessionContext, sql: &str) -> Arc<dyn ExecutionPlan> {
    let query = spark_sql::query(session, sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
    physical_plan(session, query.logical_plan()).await.unwrap()
}

async fn rows(session: &SessionContext, plan: Arc<dyn ExecutionPlan>) -> String {
    let text = pretty_format_batches(&collect(plan, session.task_ctx()).await.unwrap()).unwrap().to_string();
    text.replace("-0.0 ", "0.0 ").split_whitespace().filter(|word| !word.starts_with("+-")).collect()
}

#[tokio::test]
async fn groups_have_the_results_of_one_accumulator_each() {
    let folder = tempfile::tempdir().unwrap();
    let columns = |tail: &str| -> String {
        CALLS
            .iter()
            .chain(BATCHED_CALLS)
            .enumerate()
            .map(|(at, call)| format!(", {} AS c{at}", call.replace("{}", tail)))
            .collect()
    };
    let oracle = spark(1, usize::MAX, folder.path());
    for (filter, rest) in [("", ""), (" FILTER (WHERE id % 3 > 0)", "WHERE id % 3 > 0")] {
        let each = format!(
            "SELECT k, row_number() OVER (PARTITION BY k ORDER BY id) AS place{}",
            columns(" OVER (PARTITION BY k)")
        );
        let windows = format!("SELECT * EXCEPT (place) FROM ({each} FROM ({ROWS}) {rest}) WHERE place = 1 ORDER BY k");
        let expected = rows(&oracle, plan(&oracle, &windows).await).await;
        let groups =
            format!("SELECT k{} FROM ({ROWS}) GROUP BY k HAVING count(*){filter} > 0 ORDER BY k", columns(filter));
        for (partitions, probe_rows) in [(1, usize::MAX), (3, usize::MAX), (3, 64)] {
            let session = spark(partitions, probe_rows, folder.path());
            let plan = operators::substitute(plan(&session, &groups).await).unwrap();
            assert_eq!(rows(&session, plan).await, expected, "{partitions} partitions, {probe_rows}{filter}");
        }
    }
}

#[tokio::test]
async fn no_aggregate_falls_back_to_an_accumulator_for_each_group() {
    let folder = tempfile::tempdir().unwrap();
    let session = spark(1, usize::MAX, folder.path());
    let others = [
        "count(DISTINCT s) + count(DISTINCT n)",
        "approx_count_distinct(n)",
        "stddev(n)",
        "covar_pop(n, id) + covar_samp(n, id)",
        "regr_slope(n, id) + regr_intercept(n, id) + regr_r2(n, id)",
        "regr_sxx(n, id) + regr_sxy(n, id) + regr_syy(n, id)",
        "listagg(s, ',') WITHIN GROUP (ORDER BY n DESC, id)",
        "listagg(DISTINCT s) || count(DISTINCT n)",
        "percentile_disc(0.5) WITHIN GROUP (ORDER BY n)",
        "percentile_disc(0.5) WITHIN GROUP (ORDER BY n DESC)",
        "percentile_cont(0.5) WITHIN GROUP (ORDER BY n DESC)",
        "mode() WITHIN GROUP (ORDER BY n)",
        "mode() WITHIN GROUP (ORDER BY n DESC)",
    ];
    let mut vectorized = BTreeSet::new();
    for call in CALLS.iter().chain(&others) {
        let plan = plan(&session, &format!("SELECT {} FROM ({ROWS}) GROUP BY k", call.replace("{}", ""))).await;
        let check = |node: &Arc<dyn ExecutionPlan>| {
            for function in node.downcast_ref::<AggregateExec>().map(AggregateExec::aggr_expr).unwrap_or_default() {
                assert!(is_vectorized(function), "{call}");
                vectorized.insert(function.fun().name().to_owned());
            }
            Ok(TreeNodeRecursion::Continue)
        };
        plan.apply(check).unwrap();
    }
    let state = session.state();
    let ours =
        state.aggregate_functions().values().map(|function| function.name()).filter(|name| name.starts_with("spark_"));
    let unknown: BTreeSet<&str> = ours
        .filter(|name| !vectorized.contains(*name) && !ROW_WISE.iter().any(|start| name.starts_with(start)))
        .collect();
    assert!(unknown.is_empty(), "give these a groups accumulator, and a call above: {unknown:?}");
}
