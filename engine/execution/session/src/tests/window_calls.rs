use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use chrono::DateTime;
use datafusion::datasource::MemTable;
use datafusion::physical_plan::collect;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_sql::spark_sql;
use lake_engine_stores::{Profiles, Stores};

use crate::codec::{codec, decode_plan, encode_plan};
use crate::session;

/// Calls with their values for the rows of `t`, over `ORDER BY id` and over `ORDER BY id DESC`.
const CALLS: [(&str, &str, &str); 14] = [
    ("lag(x)", "NULL 1 NULL 3", "NULL 3 NULL NULL"),
    ("lag(x) IGNORE NULLS", "NULL 1 1 3", "3 3 NULL NULL"),
    ("lead(x, 1, 0)", "NULL 3 NULL 0", "0 1 NULL 3"),
    ("lead(x) IGNORE NULLS", "3 3 NULL NULL", "NULL 1 1 3"),
    ("first_value(x)", "1 1 1 1", "NULL NULL NULL NULL"),
    ("first_value(x) IGNORE NULLS", "1 1 1 1", "3 3 3 NULL"),
    ("last_value(x)", "1 NULL 3 NULL", "1 NULL 3 NULL"),
    ("last_value(x) IGNORE NULLS", "1 1 3 3", "1 3 3 NULL"),
    ("nth_value(x, 2)", "NULL NULL NULL NULL", "3 3 3 NULL"),
    ("nth_value(x, 2) IGNORE NULLS", "NULL NULL 3 3", "1 NULL NULL NULL"),
    ("row_number()", "1 2 3 4", "4 3 2 1"),
    ("sum(x)", "1 1 4 4", "4 3 3 NULL"),
    ("sum(x) FILTER (WHERE x > 1)", "NULL NULL 3 3", "3 3 3 NULL"),
    ("count(*) FILTER (WHERE x > 1)", "0 0 1 1", "1 1 1 0"),
];

/// One of each version of jobs, with the table `t`: `id` from 1 to 4, and `x` with 1, NULL, 3 and NULL.
fn sessions(directory: &std::path::Path, config: &SessionConfig) -> [SessionContext; 2] {
    let runtime = session::runtime(64 << 20, directory).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let moment = DateTime::UNIX_EPOCH;
    let first = session::session_at(config.clone(), runtime.clone(), stores.clone(), moment);
    let second = session::spark_at(config.clone(), runtime, stores, moment, None).unwrap();
    let columns: [(&str, ArrayRef); 2] = [
        ("id", Arc::new(Int64Array::from(vec![1, 2, 3, 4]))),
        ("x", Arc::new(Int64Array::from(vec![Some(1), None, Some(3), None]))),
    ];
    let batch = RecordBatch::try_from_iter(columns).unwrap();
    for session in [&first, &second] {
        let table = MemTable::try_new(batch.schema(), vec![vec![batch.clone()]]).unwrap();
        session.register_table("t", Arc::new(table)).unwrap();
    }
    [first, second]
}

/// The values of the first column, computed by the plan and by what arrives of it at a worker.
async fn answers(session: &SessionContext, sql: &str) -> [String; 2] {
    let plan = spark_sql::query(session, sql).await.unwrap().create_physical_plan().await.unwrap();
    let bytes = encode_plan(&plan, codec().as_ref()).unwrap();
    let (config, runtime) = (session.copied_config(), session.runtime_env());
    let known = crate::functions::functions();
    let context = session::task_context(None, &"q".parse().unwrap(), config, &known, runtime);
    let arrived = decode_plan(&bytes, &context, codec().as_ref()).unwrap();
    let here = collect(plan, session.task_ctx()).await.unwrap();
    let there = collect(arrived, Arc::new(context)).await.unwrap();
    [here, there].map(|batches| first_column(&batches))
}

fn first_column(batches: &[RecordBatch]) -> String {
    let options = FormatOptions::default().with_null("NULL");
    let mut values = Vec::new();
    for batch in batches {
        let column = ArrayFormatter::try_new(batch.column(0).as_ref(), &options).unwrap();
        values.extend((0..batch.num_rows()).map(|row| column.value(row).to_string()));
    }
    values.join(" ")
}

#[tokio::test]
async fn windows_of_opposite_orders_have_the_same_values_on_a_worker() {
    let directory = tempfile::tempdir().unwrap();
    for (session, version) in sessions(directory.path(), &session::local_config(1)).iter().zip(1..) {
        for (call, ascending, descending) in CALLS {
            for (order, opposite, expected) in [("ASC", "DESC", ascending), ("DESC", "ASC", descending)] {
                let sql = format!(
                    "SELECT {call} OVER (ORDER BY id {order}) AS v, \
                     row_number() OVER (ORDER BY id {opposite}) AS n, id FROM t ORDER BY id"
                );
                assert_eq!(answers(session, &sql).await, [expected, expected], "version {version}: {sql}");
            }
        }
    }
}

#[tokio::test]
async fn a_filter_that_would_be_lost_is_refused_for_a_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let sql = "SELECT array_agg(x) FILTER (WHERE id > 1) OVER () AS v FROM t";
    for (config, is_refused) in [(session::local_config(1), false), (session::cluster_config(1), true)] {
        let [session, _] = sessions(directory.path(), &config);
        let planned = spark_sql::query(&session, sql).await.unwrap().create_physical_plan().await;
        let error = planned.err().map(|error| error.to_string()).unwrap_or_default();
        assert_eq!(error.contains("array_agg with FILTER"), is_refused, "{error}");
        assert_eq!(error.is_empty(), !is_refused, "{error}");
    }
}
