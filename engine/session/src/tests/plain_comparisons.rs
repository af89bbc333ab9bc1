use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::BinaryExpr;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::{ExecutionPlan, collect};
use lake_engine_base::switches::switched;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

/// The conditions of a plan, with brackets around each pair.
fn conditions(plan: &Arc<dyn ExecutionPlan>) -> Vec<String> {
    let own = plan.downcast_ref::<FilterExec>().map(|filter| bracketed(filter.predicate()));
    own.into_iter().chain(plan.children().into_iter().flat_map(conditions)).collect()
}

fn bracketed(condition: &Arc<dyn PhysicalExpr>) -> String {
    match condition.downcast_ref::<BinaryExpr>() {
        Some(pair) if *pair.op() == Operator::And => {
            format!("({} AND {})", bracketed(pair.left()), bracketed(pair.right()))
        }
        _ => condition.to_string(),
    }
}

#[tokio::test]
async fn numbers_are_compared_together_and_the_answer_is_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let mut found = Vec::new();
    for is_on in [false, true] {
        let switches = BTreeMap::from([("plain_comparisons".to_owned(), is_on.to_string())]);
        let config = switched(session::local_config(1), &switches).unwrap();
        let runtime = session::runtime(64 << 20, folder.path()).unwrap();
        let session = session::session(config, runtime, Arc::new(Stores::new(Profiles::default())));
        let sql = "CREATE TABLE t AS SELECT value AS n, NULLIF(value % 7, 3) AS m, CAST(value AS VARCHAR) AS s \
                   FROM generate_series(1, 500)";
        session.sql(sql).await.unwrap().collect().await.unwrap();
        let sql = "SELECT n FROM t WHERE n > 10 AND n < 90 AND m > 1 AND s LIKE '%1%' AND s <> '61'";
        let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
        let rows = collect(plan.clone(), session.task_ctx()).await.unwrap();
        found.push((conditions(&plan), pretty_format_batches(&rows).unwrap().to_string()));
    }
    assert_eq!(found[0].1, found[1].1);
    assert!(found[0].1.lines().count() > 5, "{}", found[0].1);
    let starts = |text: &str, start: &str| assert!(text.starts_with(start), "{text}");
    starts(&found[0].0[0], "((((m@1 > 1 AND n@0 > 10) AND n@0 < 90) AND ");
    starts(&found[1].0[0], "(((m@1 > 1 AND (n@0 > 10 AND n@0 < 90)) AND ");
}
