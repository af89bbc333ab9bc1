use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arrow::util::display::array_value_to_string;
use chrono::Utc;
use datafusion::common::tree_node::TreeNode as _;
use datafusion::physical_expr::split_conjunction;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use lake_engine_base::{Result, cancellation};
use lake_engine_sql::spark_sql;
use lake_job::Language;
use lake_proto::ErrorClass;

use crate::planning::physical_plan;
use crate::session::{local_config, session_in};

const LANGUAGES: [Language; 2] = [Language::Spark, Language::DataFusion];
const ROWS: &str = "(VALUES (0), (5), (150), (500), (NULL)) AS t (x)";

#[tokio::test]
async fn a_long_conjunction_is_planned_as_a_few_groups() {
    let text = format!("SELECT sum(x) AS s FROM {ROWS} WHERE {}", chain(200, "x <> #", " AND "));
    for session in LANGUAGES.map(session) {
        let plan = plan(&session, &text).await.unwrap();
        let is_short = |filter: &FilterExec| split_conjunction(filter.predicate()).len() < 20;
        assert!(plan.exists(|node| Ok(node.downcast_ref::<FilterExec>().is_some_and(is_short))).unwrap());
        assert_eq!(value(&session, plan).await, "500");
    }
}

#[tokio::test]
async fn a_condition_in_a_group_still_guards_a_division() {
    let inner = format!("SELECT x FROM {ROWS} WHERE {}", chain(160, "x <> #", " AND "));
    let session = session(Language::Spark);
    let text = format!("SELECT sum(x) AS s FROM ({inner}) WHERE 700 / (x - 150) > 1");
    assert_eq!(value(&session, plan(&session, &text).await.unwrap()).await, "500");
}

#[tokio::test]
async fn a_long_union_runs_as_a_tree() {
    let text =
        format!("SELECT sum(x) AS s FROM ({} UNION ALL SELECT NULL) AS t", chain(160, "SELECT # AS x", " UNION ALL "));
    for session in LANGUAGES.map(session) {
        let plan = plan(&session, &text).await.unwrap();
        assert!(!plan.exists(|node| Ok(node.children().len() > 32)).unwrap());
        assert_eq!(value(&session, plan).await, "12880");
    }
}

#[tokio::test]
async fn ctes_that_double_a_plan_or_deepen_a_type_are_refused() {
    for (language, count, step) in [
        (Language::DataFusion, 22, "SELECT * FROM # UNION ALL SELECT * FROM #"),
        (Language::Spark, 41, "SELECT array(array(array(array(array(x))))) AS x FROM #"),
    ] {
        let ctes =
            (0..count).map(|number| format!("t{} AS ({})", number + 1, step.replace('#', &format!("t{number}"))));
        let text =
            format!("WITH t0 AS (SELECT 1 AS x), {} SELECT * FROM t{count}", ctes.collect::<Vec<_>>().join(", "));
        assert_eq!(plan(&session(language), &text).await.unwrap_err().code(), "sql-too-large", "{step}");
    }
}

#[tokio::test]
async fn a_long_union_widens_its_types_from_left_to_right() {
    let session = session(Language::DataFusion);
    for link in [" UNION ALL ", " UNION "] {
        let integers = chain(60, "SELECT # AS x", link);
        let later = chain(6, "SELECT 100 + #", link);
        // The integers before the string become floats first, except for the one in parentheses.
        for string in ["SELECT 'a'", "(SELECT 77 UNION ALL SELECT 'a')"] {
            let rows = ["SELECT CAST(0.5 AS DOUBLE) AS x", integers.as_str(), string, later.as_str()].join(link);
            let text = format!("SELECT count(*) AS n FROM ({rows}) AS t WHERE CAST(x AS TEXT) LIKE '%.0'");
            assert_eq!(value(&session, plan(&session, &text).await.unwrap()).await, "60", "{link}{string}");
        }
    }
}

#[tokio::test]
async fn a_chain_that_counts_equal_rows_is_applied_from_left_to_right() {
    let session = session(Language::DataFusion);
    let inner = "SELECT * FROM (VALUES (1), (1), (1), (1), (20), (20), (300)) AS t (x) EXCEPT ALL SELECT 20";
    let rows = format!("SELECT * FROM ({inner}) WHERE x < 300{}", " EXCEPT ALL SELECT 1".repeat(3));
    let text = format!("SELECT sum(x) AS s FROM ({rows}) AS t");
    assert_eq!(value(&session, plan(&session, &text).await.unwrap()).await, "21");
}

#[tokio::test]
async fn nested_coalesce_is_refused_only_where_it_expands_too_far() {
    let session = session(Language::DataFusion);
    let nested = |open: &str, close: &str| {
        format!("SELECT sum(coalesce({}x{}, 7)) AS s FROM {ROWS}", open.repeat(22), close.repeat(22))
    };
    for (open, close) in [("coalesce(", ", x + 1)"), ("nvl(", ", x + 1)"), ("coalesce(x, ", ")")] {
        assert_eq!(value(&session, plan(&session, &nested(open, close)).await.unwrap()).await, "662", "{open}");
    }
    assert_eq!(plan(&session, &nested("coalesce(", " + 1, 2)")).await.unwrap_err().code(), "sql-too-large");
}

#[tokio::test]
async fn planning_ends_at_the_first_checkpoint_after_a_cancellation() {
    let text = format!("SELECT x FROM {ROWS} WHERE x > 1");
    for session in LANGUAGES.map(session) {
        let cancel_after = async |limit: usize| {
            let passed = Arc::new(AtomicUsize::new(0));
            let counter = Arc::clone(&passed);
            let is_cancelled = move || counter.fetch_add(1, Ordering::Relaxed) >= limit;
            let outcome = cancellation::scope(is_cancelled, plan(&session, &text)).await;
            (outcome.err().map(|error| error.class()), passed.load(Ordering::Relaxed))
        };
        let (error, all) = cancel_after(usize::MAX).await;
        assert!(error.is_none() && all > 100, "{error:?} after {all}");
        for limit in [0, all / 2, all - 1] {
            assert_eq!(cancel_after(limit).await, (Some(ErrorClass::Cancelled), limit + 1));
        }
    }
}

fn session(language: Language) -> SessionContext {
    session_in(language, None, local_config(1), Arc::default(), Arc::default(), Utc::now()).unwrap()
}

fn chain(count: usize, operand: &str, link: &str) -> String {
    (1..=count).map(|number| operand.replace('#', &number.to_string())).collect::<Vec<_>>().join(link)
}

async fn plan(session: &SessionContext, text: &str) -> Result<Arc<dyn ExecutionPlan>> {
    let query = Box::pin(spark_sql::query(session, text)).await?.into_unoptimized_plan();
    Box::pin(physical_plan(session, &query)).await
}

async fn value(session: &SessionContext, plan: Arc<dyn ExecutionPlan>) -> String {
    array_value_to_string(collect(plan, session.task_ctx()).await.unwrap()[0].column(0), 0).unwrap()
}
