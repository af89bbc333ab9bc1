//! What the files in `tests/sql/spark` cannot test: plans, places of errors, a fixed clock. Each plan is run as it arrives
//! at a worker.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use arrow::util::pretty::pretty_format_batches;
use chrono::DateTime;
use datafusion::datasource::MemTable;
use datafusion::error::Result;
use datafusion::physical_plan::collect;
use datafusion::prelude::SessionContext;
use lake_engine_sql::spark_sql::{self, expression, is_settled_expression, is_settled_query};
use lake_engine_stores::{Profiles, Stores};
use tempfile::TempDir;

use crate::codec::{codec, decode_plan, encode_plan};
use crate::session;

mod json_paths;
mod range_joins;
mod spills;
mod tpch;

const TIME: &str = "%Y-%m-%d %H:%M:%S%.f";

struct Spark {
    session: SessionContext,
    _spill: TempDir,
}

impl Spark {
    async fn new(time_zone: Option<&str>) -> Self {
        let spill = tempfile::tempdir().unwrap();
        let runtime = session::runtime(64 << 20, spill.path()).unwrap();
        let stores = Arc::new(Stores::new(Profiles::default()));
        let moment = "2026-07-01T00:00:00Z".parse().unwrap();
        let session = session::spark_at(session::local_config(1), runtime, stores, moment, time_zone).unwrap();
        let spark = Self { session, _spill: spill };
        let orders = "SELECT CAST(order_id AS INT) AS order_id, customer, ordered, shipped, items,
                             CAST(total AS DECIMAL(10,2)) AS total, note AS Note
                      FROM VALUES (1, 'Ada', DATE '2026-01-30', DATE '2026-02-02', 'x,y', 10.50, 'ref=A17'),
                                  (2, 'Ben', DATE '2026-01-31', NULL, 'z', 99.90, NULL),
                                  (3, 'Ada', DATE '2024-02-29', DATE '2024-03-01', 'x,z', 0.10, 'ref=B02')
                           AS t(order_id, customer, ordered, shipped, items, total, note)";
        let rows = spark.run(orders).await.unwrap();
        let table = MemTable::try_new(rows[0].schema(), vec![rows]).unwrap();
        spark.session.register_table("orders", Arc::new(table)).unwrap();
        spark
    }

    async fn run(&self, query: &str) -> lake_engine_base::Result<Vec<RecordBatch>> {
        let plan = spark_sql::query(&self.session, query).await?.create_physical_plan().await?;
        let bytes = encode_plan(&plan, codec().as_ref())?;
        let (config, runtime) = (self.session.copied_config(), self.session.runtime_env());
        let context =
            session::task_context(None, &"q".parse().unwrap(), config, &crate::functions::functions(), runtime);
        let arrived = decode_plan(&bytes, &context, codec().as_ref())?;
        Ok(collect(arrived, Arc::new(context)).await?)
    }

    /// Blanks between values, commas between rows. One row stands for all where they are equal.
    async fn answer(&self, query: &str) -> lake_engine_base::Result<String> {
        let options = FormatOptions::default()
            .with_null("NULL")
            .with_timestamp_format(Some(TIME))
            .with_timestamp_tz_format(Some(TIME));
        let mut rows: Vec<String> = Vec::new();
        for batch in self.run(&full(query)).await? {
            let columns = batch.columns().iter().map(|column| ArrayFormatter::try_new(column.as_ref(), &options));
            let columns: Vec<ArrayFormatter<'_>> = columns.collect::<Result<_, _>>()?;
            for row in 0..batch.num_rows() {
                let values: Vec<String> = columns.iter().map(|column| column.value(row).to_string()).collect();
                rows.push(values.join(" "));
            }
        }
        if rows.iter().all(|row| Some(row) == rows.first()) {
            rows.truncate(1);
        }
        Ok(rows.join(", "))
    }
}

/// The query that `sql` is, or the one that gives this expression.
fn full(sql: &str) -> String {
    if sql.starts_with("SELECT") || sql.starts_with("WITH") {
        return sql.to_owned();
    }
    format!("SELECT {sql} AS v FROM orders ORDER BY order_id")
}

#[tokio::test]
async fn deep_plans_and_expressions_reach_a_worker() {
    let spark = Spark::new(None).await;
    let step = |rows: String, _| format!("SELECT max(n) + 1 AS n FROM ({rows})");
    let steps = (0..40).fold("SELECT order_id AS n FROM orders".to_owned(), step);
    assert_eq!(spark.answer(&steps).await.unwrap(), "43");
    let calls = format!("{}customer{}", "reverse(".repeat(61), ")".repeat(61));
    assert_eq!(spark.answer(&calls).await.unwrap(), "adA, neB, adA");
}

/// A gateway sends no query over `VALUES` to workers, but a job does.
#[tokio::test]
async fn the_examples_of_the_manual_give_the_same_rows_after_the_codec() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/sql/spark/examples");
    let table = |batches: Vec<RecordBatch>| pretty_format_batches(&batches).unwrap().to_string();
    let mut count = 0;
    for file in std::fs::read_dir(folder).unwrap() {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        let time_zone = text.lines().find_map(|line| line.strip_prefix("SET TIME ZONE '")?.strip_suffix('\''));
        let spark = Spark::new(time_zone).await;
        for record in text.split("\nquery T").skip(1) {
            let (query, _) = record.split_once('\n').unwrap().1.split_once("\n----").unwrap();
            // These read a column, so their files run them on workers.
            if query.ends_with(" FROM orders ORDER BY order_id") {
                continue;
            }
            let direct = spark_sql::query(&spark.session, query).await.expect(query).collect().await.expect(query);
            assert_eq!(table(spark.run(query).await.expect(query)), table(direct), "{query}");
            count += 1;
        }
    }
    assert!(count > 0);
}

/// Its file skips it on a cluster.
#[tokio::test]
async fn an_aggregate_takes_an_in_subquery() {
    let query = "SELECT count_if(customer IN (SELECT customer FROM orders WHERE order_id = 1)) AS n FROM orders";
    assert_eq!(Spark::new(None).await.answer(query).await.unwrap(), "2");
}

#[tokio::test]
async fn functions_of_the_clock_give_the_time_of_the_job() {
    let spark = Spark::new(None).await;
    for (call, expected) in
        [("curdate()", "2026-07-01"), ("localtimestamp()", "2026-07-01 00:00:00"), ("unix_timestamp()", "1782864000")]
    {
        assert_eq!(spark.answer(call).await.unwrap(), expected, "{call}");
    }
}

#[tokio::test]
async fn what_asks_a_clock_or_leaves_rows_to_chance_is_known_by_any_name() {
    let state = Spark::new(None).await.session.state();
    for (condition, is_settled) in [
        ("upper(note) = 'NOW()'", true),
        ("unix_timestamp(shipped) > 0", true),
        ("unix_timestamp() > 0", false),
        ("ordered < current_date", false),
        ("ordered < curdate()", false),
        ("shipped < localtimestamp()", false),
        ("shipped < CURRENT_TIMESTAMP", false),
        ("random() < 0.5", false),
        ("nothing(", false),
    ] {
        assert_eq!(is_settled_expression(&state, condition), is_settled, "{condition}");
        let query =
            format!("WITH chosen AS (SELECT order_id FROM orders WHERE {condition}) SELECT count(*) AS n FROM chosen");
        assert_eq!(is_settled_query(&state, &query), is_settled, "{query}");
    }
}

#[tokio::test]
async fn what_is_not_supported_is_refused_at_its_place() {
    let spark = Spark::new(None).await;
    for (query, place) in [
        ("SELECT date_part('epoch', ordered) FROM orders", (1, 8)),
        ("SELECT date_format(ordered, 'YYYY') FROM orders", (1, 29)),
        ("SELECT *\nFROM orders WHERE note RLIKE '(?<=a'", (2, 30)),
        ("SELECT *\nFROM orders LATERAL VIEW explode(items) v", (2, 26)),
        ("SELECT *\nFROM orders PIVOT (sum(total) FOR note IN (ANY))", (2, 43)),
    ] {
        let error = spark_sql::query(&spark.session, query).await.expect_err(query);
        assert_eq!(lake_engine_base::places::sql_position(&error), Some(place), "{query}");
    }
}

/// Files are left out by such conditions alone.
#[tokio::test]
async fn conditions_on_days_are_compared_with_the_column_itself() {
    for time_zone in [None, Some("Europe/Berlin")] {
        let spark = Spark::new(time_zone).await;
        let events = "SELECT order_id, ordered AS day, CAST(ordered AS TIMESTAMP) AS moment FROM orders";
        let rows = spark.run(events).await.unwrap();
        let table = MemTable::try_new(rows[0].schema(), vec![rows]).unwrap();
        spark.session.register_table("events", Arc::new(table)).unwrap();
        for (condition, expected) in [
            ("CAST(moment AS DATE) = DATE '2026-01-30'", "1"),
            ("to_date(moment) > '2026-01-30'", "2"),
            ("year(moment) = 2026", "1, 2"),
            ("year(day) <> 2026", "3"),
            ("day > '2026-01-01' AND day <= to_date('2026-01-30')", "1"),
            ("day > '2026-01-01' AND to_date(moment) <= DATE '2026-01-30'", "1"),
            ("moment >= '2026-01-31'", "2"),
            ("day < TIMESTAMP '2026-01-30 10:00:00'", "1, 3"),
        ] {
            let query = format!("SELECT order_id FROM events WHERE {condition} ORDER BY order_id");
            assert_eq!(spark.answer(&query).await.unwrap(), expected, "{condition} in {time_zone:?}");
            let frame = spark_sql::query(&spark.session, &query).await.unwrap();
            let plan = spark.session.state().optimize(frame.logical_plan()).unwrap().display_indent().to_string();
            let is_plain = !plan.contains("spark_") && !plan.contains("CASE");
            assert!(is_plain || time_zone.is_some(), "{condition}: {plan}");
        }
    }
}

#[tokio::test]
async fn the_first_rows_of_each_key_are_found_without_sorting_all_of_them() {
    let spark = Spark::new(None).await;
    let query = "SELECT * FROM (SELECT id, row_number() OVER (PARTITION BY id % 10 ORDER BY id * 7919 % 10007) AS n
                 FROM range(10000)) WHERE n <= 3";
    let query = spark_sql::query(&spark.session, query).await.unwrap();
    let plan = spark.session.state().create_physical_plan(query.logical_plan()).await.unwrap();
    let mut plan = crate::operators::substitute(plan).unwrap();
    let batches = datafusion::physical_plan::collect(plan.clone(), spark.session.task_ctx()).await.unwrap();
    assert_eq!(batches.iter().map(|batch| batch.num_rows()).sum::<usize>(), 30);
    while plan.name() != "SortExec" {
        plan = plan.children()[0].clone();
    }
    let sorted = plan.metrics().unwrap().output_rows().unwrap();
    assert!((30..1000).contains(&sorted), "{sorted}");
}

#[tokio::test]
async fn a_job_takes_strings_beside_numbers_and_cuts_seconds() {
    let spark = Spark::new(None).await;
    let query = "SELECT if(order_id > 2, order_id, 'n/a') AS v FROM orders UNION SELECT 7 ORDER BY v";
    assert_eq!(spark.answer(query).await.unwrap(), "3, 7, n/a");
    assert_eq!(spark.answer("unix_micros(timestamp_seconds(0.0000019))").await.unwrap(), "1");
}

#[tokio::test]
async fn only_the_union_by_name_of_release_0_1_pairs_fields_by_name() {
    let spark = Spark::new(None).await;
    let side = |fields: &str| format!("SELECT `s` FROM (SELECT named_struct({fields}) AS s\n) AS t");
    let printed =
        format!("SELECT sum(s.a) AS a FROM ({} UNION ALL {})", side("'a', 1, 'b', 2"), side("'b', 30, 'a', 40"));
    assert_eq!(spark.answer(&printed).await.unwrap(), "41");
    for written in [printed.replace('\n', ""), printed.replace(" UNION", "\nUNION")] {
        assert_eq!(spark.answer(&written).await.unwrap(), "31", "{written}");
    }
}

#[tokio::test]
async fn a_job_has_one_zone_and_one_now() {
    let spark = Spark::new(Some("Europe/Berlin")).await;
    assert_eq!(spark.answer("CAST(now() AS STRING)").await.unwrap(), "2026-07-01 02:00:00");
    let other = session::spark_at(
        session::local_config(1),
        spark.session.runtime_env(),
        Arc::new(Stores::new(Profiles::default())),
        DateTime::UNIX_EPOCH,
        Some("Berlin"),
    );
    assert!(other.is_err_and(|error| error.to_string().contains("there is no time zone 'Berlin'")));
}

#[tokio::test]
async fn percentiles_from_the_greatest_value_on_are_values_as_they_are() {
    let spark = Spark::new(None).await;
    let percentile = |values: &str| {
        format!("SELECT percentile_disc(0.75) WITHIN GROUP (ORDER BY n DESC) AS p FROM VALUES {values} AS t(n)")
    };
    for (values, expected) in [
        ("(0), (10)", "0.0"),
        ("('0'), ('10')", "0.0"),
        ("(1), (2), (3), (4), (NULL)", "2.0"),
        ("(CAST(-128 AS TINYINT)), (CAST(0 AS TINYINT))", "-128.0"),
        ("(CAST(NULL AS INT))", "NULL"),
    ] {
        assert_eq!(spark.answer(&percentile(values)).await.unwrap(), expected, "{values}");
    }
    // As from the least one on, and in Spark.
    assert!(spark.answer(&percentile("(DATE '2026-01-01')")).await.is_err());
}

#[tokio::test]
async fn conditions_of_jobs_are_read_in_the_same_language() {
    let spark = Spark::new(None).await;
    let frame = spark_sql::query(&spark.session, "SELECT * FROM orders").await.unwrap();
    let condition = expression(&spark.session.state(), "Total / 2 > 1 AND customer = \"Ada\"", frame.schema()).unwrap();
    assert_eq!(frame.filter(condition).unwrap().count().await.unwrap(), 1);
}

#[tokio::test]
async fn the_last_value_of_a_key_wins_where_the_session_says_so() {
    let spark = Spark::new(None).await;
    let maps = [
        ("SELECT map(1, 'a', 1, 'b') AS m", "{1: b}"),
        ("SELECT map(order_id, 'a', 1, 'b') AS m FROM orders WHERE order_id = 1", "{1: b}"),
        ("SELECT map_concat(map(1, 'a', 2, 'b'), map(1, 'c')) AS m", "{1: c, 2: b}"),
    ];
    for (query, _) in maps {
        assert!(spark.answer(query).await.is_err(), "{query}");
    }
    let state = spark.session.state_ref();
    state.write().config_mut().options_mut().spark.map_key_dedup_policy = "LAST_WIN".parse().unwrap();
    for (query, expected) in maps {
        assert_eq!(spark.answer(query).await.unwrap(), expected, "{query}");
    }
}

#[tokio::test]
async fn a_repeated_cube_with_grouping_is_planned_for_a_cluster() {
    let spark = Spark::new(None).await;
    let cube =
        "SELECT customer, grouping(customer) AS level, count(*) AS n FROM orders GROUP BY CUBE (customer, items)";
    let query = spark_sql::query(&spark.session, &format!("{cube} INTERSECT ALL {cube} HAVING n > 1")).await.unwrap();
    let cluster = session::for_cluster(&spark.session, 2);
    let plan = crate::planning::physical_plan(&cluster, query.logical_plan()).await.unwrap();
    let batches = collect(plan, spark.session.task_ctx()).await.unwrap();
    assert_eq!(batches.iter().map(RecordBatch::num_rows).sum::<usize>(), 2);
}
