use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::concat_batches;
use arrow::datatypes::DataType;
use chrono::Utc;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::logical_expr::{ColumnarValue, Volatility, create_udf};
use datafusion::physical_expr::expressions::col;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning, collect};
use datafusion::prelude::SessionContext;
use lake_engine_base::EngineError;
use lake_engine_base::large_values::{MAX_BATCH_BYTES, batch_bytes, logical_bytes, reserving};
use lake_engine_sql::spark_sql;
use lake_job::Language::{self, DataFusion, Spark};
use lake_proto::ErrorClass;

use crate::operators::substitute;
use crate::planning::physical_plan;
use crate::session::{local_config, session_in};

#[tokio::test]
async fn large_values_come_in_bounded_batches_of_the_same_rows() {
    let wide = "(SELECT id, repeat(pad, 100) AS s FROM t WHERE id < 2) AS w";
    let every_second = "SELECT repeat(pad, 200) AS s, id FROM t LIMIT 99";
    for (language, text) in [
        (DataFusion, "SELECT repeat(pad, 100) FROM t".to_owned()),
        (Spark, "SELECT repeat(repeat(pad, 10), 10) FROM t".to_owned()),
        (Spark, "SELECT array_repeat(pad, 100) FROM t".to_owned()),
        (Spark, "SELECT transform(array(pad), x -> repeat(x, 100)) FROM t".to_owned()),
        (DataFusion, "SELECT CASE WHEN id > 0 THEN repeat(pad, 100 + 1 / id) END FROM t".to_owned()),
        (DataFusion, "SELECT range(id, id + 10000) FROM t".to_owned()),
        (DataFusion, "SELECT id, range(10000) FROM t".to_owned()),
        (DataFusion, format!("SELECT s FROM ({every_second}) AS w WHERE id % 2 = 0")),
        (Spark, format!("SELECT s, explode_outer(IF(id = 0, NULL, sequence(1, 70))) FROM {wide}")),
        (DataFusion, format!("SELECT s, unnest(range(70 * id)) AS a, unnest(range(40)) AS b FROM {wide}")),
        (DataFusion, format!("SELECT s, t.id FROM {wide} CROSS JOIN t")),
    ] {
        let session = session(language, 1);
        let plain = collect(plan(&session, &text).await, session.task_ctx()).await.unwrap();
        let bounded = run(&session, &text).await.unwrap();
        assert!(largest(&plain) > MAX_BATCH_BYTES && largest(&bounded) <= MAX_BATCH_BYTES, "{text}");
        let [plain, bounded] = [plain, bounded].map(|rows| concat_batches(rows[0].schema_ref(), &rows).unwrap());
        // A cross join has no order.
        let is_same = if text.contains("CROSS") { plain.num_rows() == bounded.num_rows() } else { plain == bounded };
        assert!(is_same, "{text}");
    }
}

#[tokio::test]
async fn arguments_are_bounded_in_filters_aggregates_and_sorts() {
    let session = session(DataFusion, 2);
    for (text, expected) in [
        ("SELECT count(*) FROM t WHERE bounded(repeat(pad, 200)) = 1", 64),
        ("SELECT sum(bounded(repeat(pad, 200))) FROM t", 64),
        ("SELECT sum(bounded(repeat(pad, 200))) FROM t GROUP BY id % 2", 32),
        ("SELECT id FROM t ORDER BY bounded(repeat(pad, 200)) - id LIMIT 1", 63),
        ("SELECT sum(bounded(pad)) FROM (SELECT pad, unnest(range(200)) FROM t) AS u", 12_800),
    ] {
        assert!(collect(plan(&session, text).await, session.task_ctx()).await.is_err(), "{text}");
        let rows = run(&session, text).await.unwrap();
        assert_eq!(
            ScalarValue::try_from_array(rows[0].column(0), 0).unwrap(),
            ScalarValue::Int64(Some(expected)),
            "{text}"
        );
    }
}

#[tokio::test]
async fn a_hash_exchange_keeps_wide_rows_in_bounded_batches() {
    let session = session(DataFusion, 1);
    let wide = plan(&session, "SELECT id, repeat(pad, 400) FROM t").await;
    let keys = Partitioning::Hash(vec![col("id", &wide.schema()).unwrap()], 2);
    let exchange = lake_engine_operators::bounded_batches::put(Arc::new(RepartitionExec::try_new(wide, keys).unwrap()));
    let batches = collect(exchange.unwrap(), session.task_ctx()).await.unwrap();
    assert_eq!(batches.iter().map(RecordBatch::num_rows).sum::<usize>(), 64);
    assert!(largest(&batches) <= MAX_BATCH_BYTES);
}

#[tokio::test]
async fn distances_of_long_strings_are_computed_for_few_rows_at_once() {
    for function in ["levenshtein", "jaro_winkler_similarity"] {
        let text = format!("SELECT {function}(pad, reverse(pad)) FROM t WHERE id < 8");
        let batches = run(&session(Spark, 1), &text).await.unwrap();
        assert_eq!(batches.iter().map(RecordBatch::num_rows).collect::<Vec<_>>(), [4, 4], "{function}");
    }
}

#[tokio::test]
async fn rows_that_do_not_reach_a_call_stay_in_one_batch() {
    let text = "SELECT CASE WHEN id = 0 THEN repeat(pad, id * 1000000000000) END FROM t";
    assert_eq!(run(&session(DataFusion, 1), text).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_value_beyond_all_memory_is_refused_before_it_is_made() {
    for (language, call) in [
        (DataFusion, "range(1, 1000000000000000)"),
        (DataFusion, "generate_series(id, -1000000000000000, -1)"),
        (DataFusion, "array_resize([id], 1000000000000000, 0)"),
        (DataFusion, "lpad(pad, 1000000000000000)"),
        (Spark, "repeat(pad, 2000000000)"),
        (Spark, "array_repeat(pad, 2000000000)"),
        (Spark, "sequence(TIMESTAMP '2000-01-01', TIMESTAMP '2100-01-01', INTERVAL 1 MICROSECOND)"),
    ] {
        let error = run(&session(language, 1), &format!("SELECT {call} FROM t")).await.unwrap_err();
        assert_eq!(error.class(), ErrorClass::Resource, "{call}: {error}");
    }
}

#[tokio::test]
async fn a_long_replacement_needs_memory_only_for_its_matches() {
    let text = "SELECT regexp_replace(repeat(pad, 2000), '^0', repeat(pad, 2000)) FROM t WHERE id = 0";
    for language in [DataFusion, Spark] {
        assert_eq!(largest(&run(&session(language, 1), text).await.unwrap()), 3_999_999);
    }
}

#[test]
fn the_functions_of_workers_reserve() {
    for (name, function) in crate::functions::functions().scalar_functions {
        assert!(Arc::ptr_eq(&reserving(function.clone()), &function), "{name}");
    }
}

/// With a table of 64 rows of 1,000 bytes, and a function that gives 1, or fails for more bytes than a batch may have.
fn session(language: Language, cores: usize) -> SessionContext {
    let session = session_in(language, None, local_config(cores), Arc::default(), Arc::default(), Utc::now()).unwrap();
    let ids: ArrayRef = Arc::new(arrow::array::Int64Array::from_iter_values(0..64));
    let pads: ArrayRef = Arc::new(arrow::array::StringArray::from_iter_values((0..64).map(|id| format!("{id:01000}"))));
    session.register_batch("t", RecordBatch::try_from_iter([("id", ids), ("pad", pads)]).unwrap()).unwrap();
    session.register_udf(create_udf(
        "bounded",
        vec![DataType::Utf8],
        DataType::Int64,
        Volatility::Immutable,
        Arc::new(bounded),
    ));
    session
}

fn bounded(arguments: &[ColumnarValue]) -> datafusion::error::Result<ColumnarValue> {
    let values = arguments[0].to_array(1)?;
    if logical_bytes(values.as_ref(), 0..values.len()) > MAX_BATCH_BYTES {
        return exec_err!("the batch is too large");
    }
    ScalarValue::Int64(Some(1)).to_array_of_size(values.len()).map(ColumnarValue::Array)
}

async fn plan(session: &SessionContext, text: &str) -> Arc<dyn ExecutionPlan> {
    let query = Box::pin(spark_sql::query(session, text)).await.unwrap().into_unoptimized_plan();
    Box::pin(physical_plan(session, &query)).await.unwrap()
}

async fn run(session: &SessionContext, text: &str) -> Result<Vec<RecordBatch>, EngineError> {
    Ok(collect(substitute(plan(session, text).await)?, session.task_ctx()).await?)
}

fn largest(batches: &[RecordBatch]) -> usize {
    batches.iter().map(|batch| batch_bytes(batch, 0..batch.num_rows())).max().unwrap()
}
