//! Statements over small tables on disk, as a client sends them.

mod describing;
mod limits;
mod overflow;
mod partitions;
mod parts;
mod postgres;
mod routines;
mod schemas;
mod upkeep;

use std::path::Path;

use arrow::array::RecordBatch;
use arrow::util::pretty::pretty_format_batches;
use chrono::{NaiveDate, Utc};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionImplementation, Volatility, create_udf};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_driver::{Resources, Stop, run_local};
use lake_job::{AsOf, Language};
use lake_job_file::LoadOptions;
use lake_proto::Fault;
use lake_proto::channel::Way;
use lake_proto::{ErrorClass, MASTER_SEARCH};
use tempfile::TempDir;
use tokio::sync::watch;

use super::*;

fn caller(user: User) -> Caller {
    let name = if let User::Named(name) = &user { name.clone() } else { String::new() };
    Caller::new(user, &name, None, "test")
}

const BOTH: [Language; 2] = [Language::DataFusion, Language::Spark];

async fn open(directory: &Path) -> Result<Arc<Warehouse>> {
    let root = directory.join("lake");
    std::fs::create_dir_all(&root).unwrap();
    let options = WarehouseOptions {
        root: root.display().to_string(),
        storage: BTreeMap::new(),
        cores: 2,
        memory_bytes: 256 << 20,
        spill_directory: directory.join("spill"),
    };
    Warehouse::open(options).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_reads_a_view_is_refused_because_it_is_one() {
    let Client { directory, session, .. } = client(Language::Spark).await;
    run(&session, "CREATE TABLE gold.sales AS SELECT 1 AS n").await.unwrap();
    run(&session, "CREATE VIEW gold.totals AS SELECT n FROM gold.sales").await.unwrap();
    for (read, class, code) in
        [("gold.totals", ErrorClass::InvalidJob, "sql-unsupported"), ("gold.nothing", ErrorClass::NotFound, "table")]
    {
        let text = format!(
            "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
             [[table]]\nname = \"gold.copy\"\nfrom = \"{read}\"\nmode = \"overwrite\"\n"
        );
        let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), directory.path());
        let job = lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new()));
        let job = job.unwrap_or_else(|errors| panic!("{errors}"));
        let (cores, memory_bytes, spill_directory) = (1, 256 << 20, directory.path().join("spill"));
        let (progress, _watched) = watch::channel(Vec::new());
        let options = Resources { cores, memory_bytes, spill_directory };
        let error = Box::pin(run_local(job, options, progress, &Stop::default())).await.unwrap_err();
        assert_eq!((error.class, error.code.as_str()), (class, code), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preload_hides_no_table_that_another_process_creates_directly_afterwards() {
    let Client { directory, session, .. } = client(Language::Spark).await;
    run(&session, "CREATE TABLE gold.first AS SELECT 1 AS n").await.unwrap();
    let other = open(directory.path()).await.unwrap();
    let preloaded = other.preload().await.unwrap();
    run(&session, "CREATE TABLE gold.second AS SELECT 2 AS n").await.unwrap();
    let entries = other.entries().await.unwrap();
    assert!(entries.iter().any(|entry| entry.name.table == "second"));
    assert_eq!(entries.len(), preloaded + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_may_have_no_name_or_share_one() {
    for language in BOTH {
        let Client { directory: _directory, session, .. } = client(language).await;
        assert_eq!(run(&session, "SELECT 1, 1, 2 AS a, 3 AS a").await.unwrap(), ["1|1|2|3"], "{language:?}");
        run(&session, "CREATE TABLE gold.wide (a INT, b INT, c INT)").await.unwrap();
        run(&session, "INSERT INTO gold.wide SELECT 8, NULL, NULL").await.unwrap();
        assert_eq!(run(&session, "SELECT count(a), count(b) FROM gold.wide").await.unwrap(), ["1|0"], "{language:?}");
    }
    let Client { directory: _directory, session, .. } = client(Language::Spark).await;
    let prepared = session.prepare("SELECT 1, upper('a'), 1, 2 AS b").await.unwrap();
    let names: Vec<&String> = prepared.columns().fields().iter().map(|column| column.name()).collect();
    assert_eq!(names, ["1", "upper('a')", "1", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_version_of_a_model_is_asked() {
    let model = |weight: u32| {
        format!(
            r#"{{"format":1,"kind":"linear","target":"y","features":[{{"name":"id","mean":1.0}}],"is_logistic":false,
            "base":0.5,"weights":[{weight}.0]}}"#
        )
    };
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let versions = "SELECT CAST('2026-01-02 00:00:00' AS TIMESTAMP) AS trained_at";
        let (new, old) = (model(2), model(7));
        let create = format!(
            "CREATE TABLE models.double AS {versions}, '{new}' AS model \
             UNION ALL SELECT CAST('2026-01-01 00:00:00' AS TIMESTAMP), '{old}'"
        );
        client.run(&create).await;
        let rows = client.run("SELECT id, predict('double', id) AS y FROM gold.sales ORDER BY id").await;
        assert_eq!(rows, ["1|2.5", "2|4.5"], "{language:?}");
        let error = client.error("SELECT predict('double', id, amount) AS y FROM gold.sales").await;
        assert_eq!(error.code(), "model-columns", "{error}");
    }
}

/// A client of a warehouse in a folder of its own.
struct Client {
    directory: TempDir,
    warehouse: Arc<Warehouse>,
    session: Session,
}

async fn client(language: Language) -> Client {
    let directory = TempDir::new().unwrap();
    let warehouse = open(directory.path()).await.unwrap();
    let session = warehouse.session(language).unwrap();
    Client { directory, warehouse, session }
}

async fn run(session: &Session, text: &str) -> Result<Vec<String>> {
    let prepared = session.prepare(text).await?;
    answer(session.run(&prepared, Vec::new()).await?).await
}

/// Rows as values joined by `|`; of a command its words.
async fn answer(answer: Answer) -> Result<Vec<String>> {
    match answer {
        Answer::Rows(rows) => {
            let batches: Vec<RecordBatch> = rows.try_collect().await?;
            Ok(lines(&batches))
        }
        Answer::Done { command, rows, .. } => Ok(vec![match rows {
            Some(rows) => format!("{command} {rows}"),
            None => command,
        }]),
    }
}

fn lines(batches: &[RecordBatch]) -> Vec<String> {
    let text = pretty_format_batches(batches).unwrap().to_string();
    let rows = text.lines().filter(|line| line.starts_with('|')).skip(1);
    rows.map(|line| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|")).collect()
}

impl Client {
    async fn run(&self, text: &str) -> Vec<String> {
        run(&self.session, text).await.unwrap_or_else(|error| panic!("{text}: {error}"))
    }

    async fn error(&self, text: &str) -> EngineError {
        match run(&self.session, text).await {
            Ok(rows) => panic!("{text}: {rows:?}"),
            Err(error) => error,
        }
    }

    async fn with_sales(self) -> Self {
        let rows = "SELECT 1 AS id, 'Ana' AS Customer, 1.5 AS amount UNION ALL SELECT 2, 'Bo', 2.25";
        assert_eq!(self.run(&format!("CREATE TABLE gold.sales AS {rows}")).await, ["SELECT 2"]);
        self
    }
}

#[tokio::test]
async fn tables_are_found_by_name_and_columns_in_any_spelling() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let rows = client.run("SELECT ID, customer FROM Gold.Sales WHERE AMOUNT > 2").await;
        assert_eq!(rows, ["2|Bo"], "{language:?}");
        assert_eq!(client.run("SELECT count(*) AS n FROM spark_catalog.gold.sales").await, ["2"]);
        assert_eq!(client.run("USE gold").await, ["SET"]);
        assert_eq!(client.run("SELECT max(id) AS n FROM sales").await, ["2"]);
    }
}

#[tokio::test]
async fn a_statement_sees_what_was_committed_before_it_and_its_own_snapshot_until_its_end() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let prepared = client.session.prepare("SELECT sum(id) AS s FROM gold.sales").await.unwrap();
    let other = open(client.directory.path()).await.unwrap().session(Language::Spark).unwrap();
    let before = client.session.run(&prepared, Vec::new()).await.unwrap();
    assert_eq!(run(&other, "INSERT INTO gold.sales VALUES (10, 'Cy', 0.5)").await.unwrap(), ["INSERT 0 1"]);
    assert_eq!(answer(before).await.unwrap(), ["3"]);
    assert_eq!(answer(client.session.run(&prepared, Vec::new()).await.unwrap()).await.unwrap(), ["13"]);
}

#[tokio::test]
async fn a_table_that_is_made_anew_is_not_taken_for_the_old_one() {
    let client = client(Language::DataFusion).await.with_sales().await;
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.sales").await, ["2"]);
    std::fs::remove_dir_all(client.directory.path().join("lake/gold/sales")).unwrap();
    assert_eq!(client.error("SELECT * FROM gold.sales").await.code(), "table");
    client.run("CREATE TABLE gold.sales AS SELECT 'x' AS other").await;
    assert_eq!(client.run("SELECT other FROM gold.sales").await, ["x"]);
}

#[tokio::test]
async fn a_statement_with_parameters_gives_no_values_under_the_names_of_other_columns() {
    let client = client(Language::DataFusion).await;
    client.run("CREATE TABLE gold.pairs AS SELECT 1 AS id, 'x' AS a, 'y' AS b").await;
    let prepared = client.session.prepare("SELECT * FROM gold.pairs WHERE id > $1").await.unwrap();
    assert!(client.session.run(&prepared, vec![ScalarValue::Int64(Some(0))]).await.is_ok());
    // New rows alone do not have its columns worked out again.
    client.run("INSERT INTO gold.pairs SELECT * FROM gold.pairs").await;
    let again = client.session.prepare("SELECT * FROM gold.pairs WHERE id > $1").await.unwrap();
    assert_eq!(again.fingerprint.unwrap(), prepared.fingerprint.unwrap());
    client.run("CREATE OR REPLACE TABLE gold.pairs AS SELECT 1 AS id, 'y' AS b, 'x' AS a").await;
    let error = client.session.run(&prepared, vec![ScalarValue::Int64(Some(0))]).await.err().unwrap();
    assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "columns-changed"));
}

#[tokio::test]
async fn a_prepared_statement_does_not_give_other_columns_than_it_said() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let prepared = client.session.prepare("SELECT * FROM gold.sales").await.unwrap();
    client.run("CREATE OR REPLACE TABLE gold.sales AS SELECT 'x' AS id").await;
    let error = client.session.run(&prepared, Vec::new()).await.err().unwrap();
    assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "columns-changed"));
}

#[tokio::test]
async fn mistakes_have_their_place_and_name_what_was_meant() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        for (text, class, code, position, words) in [
            ("SELECT *\nFROM gold.slaes", ErrorClass::NotFound, "table", Some((2, 6)), "did you mean 'gold.sales'?"),
            ("SELECT amuont FROM gold.sales", ErrorClass::InvalidJob, "sql-plan", Some((1, 8)), "amount"),
            ("SELECT 1 +", ErrorClass::InvalidJob, "sql-syntax", None, "expected"),
            ("SELECT 1; SELECT 2", ErrorClass::InvalidJob, "sql-syntax", Some((1, 11)), "one statement"),
            ("DELETE FROM gold.sales WHERE nope = 1", ErrorClass::InvalidJob, "sql-plan", Some((1, 30)), "amount"),
            ("ANALYZE TABLE gold.sales", ErrorClass::InvalidJob, "sql-unsupported", None, "COMPUTE STATISTICS"),
            ("SELECT * FROM stream(gold.sales)", ErrorClass::InvalidJob, "sql-unsupported", Some((1, 22)), "itself"),
        ] {
            let error = client.error(text).await;
            assert_eq!((error.class(), error.code()), (class, code), "{language:?} {text}: {error}");
            let message = error.to_string();
            let found = place(&message);
            assert!(message.to_lowercase().contains(&words.to_lowercase()), "{language:?} {text}: {message}");
            if position.is_some() {
                assert_eq!(found.map(|(position, _)| position), position, "{language:?} {text}: {message}");
            }
        }
    }
}

#[tokio::test]
async fn parameters_have_the_types_of_what_they_are_compared_with() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let prepared = client.session.prepare("SELECT id FROM gold.sales WHERE id = $1 OR customer = $2").await.unwrap();
    assert_eq!(prepared.parameters().len(), 2);
    assert_eq!(prepared.parameters()[0], Some(DataType::Int64));
    assert_eq!(prepared.columns().field(0).name(), "id");
    for (id, rows) in [(1, vec!["1", "2"]), (2, vec!["2"])] {
        let values = vec![ScalarValue::Int64(Some(id)), ScalarValue::Utf8View(Some("Bo".to_owned()))];
        let mut found = answer(client.session.run(&prepared, values).await.unwrap()).await.unwrap();
        found.sort_unstable();
        assert_eq!(found, rows);
    }
    let error = client.session.run(&prepared, Vec::new()).await.err().unwrap();
    assert_eq!(error.code(), "parameters");
}

#[tokio::test]
async fn a_view_means_the_same_to_everyone_who_reads_it() {
    let client = client(Language::Spark).await.with_sales().await;
    // Division of integers: 0.5 for Spark, 0 for DataFusion.
    client.run("CREATE VIEW gold.halves (id, half) AS SELECT id, 1 / 2 FROM gold.sales -- a comment").await;
    let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
    for session in [&client.session, &other] {
        assert_eq!(run(session, "SELECT half FROM gold.halves WHERE id = 2").await.unwrap(), ["0.5"]);
    }
    assert_eq!(client.error("CREATE VIEW gold.halves AS SELECT 1 AS a").await.code(), "view-exists");
    client.run("CREATE OR REPLACE VIEW gold.halves AS SELECT id FROM gold.sales").await;
    assert_eq!(run(&other, "SELECT max(id) AS m FROM gold.halves").await.unwrap(), ["2"]);
    client.run("COMMENT ON VIEW gold.halves IS 'ids'").await;
    assert_eq!(client.run("SHOW TABLES IN gold").await, ["gold|halves|view|ids", "gold|sales|table|"]);
    assert_eq!(client.run("DROP VIEW gold.halves").await, ["DROP VIEW"]);
    assert_eq!(run(&other, "SELECT * FROM gold.halves").await.unwrap_err().code(), "table");
}

#[tokio::test]
async fn an_expression_has_one_value_in_a_query_a_view_and_a_change() {
    let (client, value) = (client(Language::Spark).await.with_sales().await, "if(id > 0, '007', 1)");
    client.run(&format!("CREATE VIEW codes AS SELECT {value} AS code FROM gold.sales")).await;
    client.run(&format!("UPDATE gold.sales SET customer = {value}")).await;
    let rows = client.run(&format!("SELECT DISTINCT {value}, code, customer FROM gold.sales, codes")).await;
    assert_eq!(rows, ["007|007|007"]);
}

#[tokio::test]
async fn a_view_is_listed_with_its_query() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client.run("CREATE VIEW gold.few (n) AS SELECT id FROM gold.sales WHERE id > 1").await;
        let entries = client.warehouse.entries().await.unwrap();
        let queries: Vec<Option<String>> = entries.iter().map(Entry::query).collect();
        assert_eq!(queries, [Some("SELECT id FROM gold.sales WHERE id > 1".to_owned()), None], "{language:?}");
    }
}

#[tokio::test]
async fn a_view_that_comes_to_read_itself_is_refused() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE VIEW a AS SELECT id FROM gold.sales").await;
    client.run("CREATE VIEW b AS SELECT id FROM a").await;
    client.run("CREATE OR REPLACE VIEW a AS SELECT id FROM b").await;
    let error = client.error("SELECT * FROM a").await.to_string();
    assert!(error.contains("it reads itself"), "{error}");
}

#[tokio::test]
async fn older_versions_of_tables_are_read_by_number_and_time() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client.run("INSERT INTO gold.sales VALUES (3, 'Cy', 1)").await;
        let now = format!("TIMESTAMP AS OF '{}'", Utc::now().format("%Y-%m-%d %H:%M:%S%.6f"));
        let newest = format!("gold.sales {now}");
        client.run("CREATE VIEW gold.begun AS SELECT id FROM gold.sales VERSION AS OF 0").await;
        for (from, rows) in [
            ("gold.sales VERSION AS OF 1", "3"),
            ("gold.sales FOR VERSION AS OF 0", "2"),
            ("gold.sales@v0 AS a JOIN gold.sales AS b ON a.id = b.id", "2"),
            (newest.as_str(), "3"),
            ("gold.begun", "2"),
        ] {
            assert_eq!(client.run(&format!("SELECT count(*) AS n FROM {from}")).await, [rows], "{language:?} {from}");
        }
        for (text, code) in [
            ("SELECT * FROM gold.sales VERSION AS OF 9", "table-version"),
            ("SELECT * FROM gold.slaes VERSION AS OF 1", "table"),
            ("SELECT * FROM gold.begun VERSION AS OF 1", "sql-unsupported"),
            ("DELETE FROM gold.sales@v1", "sql-unsupported"),
        ] {
            let error = client.error(text).await;
            assert_eq!(error.code(), code, "{language:?} {text}: {error}");
        }
        client.run("USE gold").await;
        assert_eq!(client.run("SELECT max(id) AS n FROM sales VERSION AS OF 0").await, ["2"]);
        // There it is still to come.
        client.run("SET TIME ZONE 'America/New_York'").await;
        let error = client.error(&format!("SELECT * FROM sales {now}")).await;
        assert_eq!(error.code(), "table-version", "{language:?}: {error}");
    }
}

#[tokio::test]
async fn what_one_session_sets_no_other_one_sees() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let other = client.warehouse.session(Language::DataFusion).unwrap();
    client.run("CREATE TEMPORARY VIEW mine AS SELECT id FROM gold.sales").await;
    client.run("USE gold").await;
    client.run("SET TIME ZONE 'Europe/Berlin'").await;
    assert_eq!(client.run("SELECT count(*) AS n FROM public.mine").await, ["2"]);
    assert_eq!(run(&other, "SELECT * FROM mine").await.unwrap_err().code(), "table");
    assert_eq!(run(&other, "SELECT * FROM sales").await.unwrap_err().code(), "table");
    assert_eq!(client.error("SET TIME ZONE 'Mars/Base'").await.code(), "time-zone");
}

#[tokio::test]
async fn rows_are_inserted_by_the_place_of_their_columns() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client.run("INSERT INTO gold.sales (amount, id) SELECT id, 7 FROM gold.sales WHERE id = 2").await;
        assert_eq!(client.run("SELECT amount = 2, customer IS NULL FROM gold.sales WHERE id = 7").await, ["true|true"]);
        for (text, words) in [
            ("INSERT INTO gold.sales VALUES (1)", "gives 1 value for 3 columns"),
            ("INSERT INTO gold.sales (nope) VALUES (1)", "'nope' is not there"),
            ("INSERT INTO gold.nope VALUES (1)", "there is no table 'gold.nope'"),
            ("CREATE TABLE gold.sales AS SELECT 1 AS a", "table gold.sales already exists"),
            ("CREATE TABLE gold.n AS SELECT count(*) FROM gold.sales", "AS …"),
        ] {
            let error = client.error(text).await.to_string();
            assert!(error.contains(words), "{language:?} {text}: {error}");
        }
        client.run("CREATE OR REPLACE TABLE gold.sales AS SELECT 1 AS a").await;
        assert_eq!(client.run("DESCRIBE gold.sales").await.len(), 1);
    }
}

#[tokio::test]
async fn rows_that_change_are_counted_and_others_stay() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
        let many = "INSERT INTO gold.sales SELECT value, 'many', 1 FROM generate_series(10, 59) AS g(value)";
        run(&other, many).await.unwrap();
        for (text, answer, sum) in [
            ("DELETE FROM gold.sales WHERE id IN (SELECT max(id) FROM gold.sales)", "DELETE 1", "1669"),
            ("DELETE FROM gold.sales WHERE id > 1000", "DELETE 0", "1669"),
            ("UPDATE gold.sales SET amount = amount * 2 WHERE gold.sales.id = 2", "UPDATE 1", "1669"),
            ("UPDATE gold.sales AS s SET id = s.id + 100 WHERE id <= 2", "UPDATE 2", "1869"),
            ("DELETE FROM gold.sales WHERE customer = 'many' AND id > 11", "DELETE 47", "224"),
        ] {
            assert_eq!(client.run(text).await, [answer], "{language:?} {text}");
            let found = run(&other, "SELECT sum(id) AS s FROM gold.sales").await.unwrap();
            assert_eq!(found, [sum], "{language:?} {text}");
        }
        let found = run(&other, "SELECT amount = 4.5 AS a, customer FROM gold.sales WHERE id = 102").await.unwrap();
        assert_eq!(found, ["true|Bo"], "{language:?}");
        assert_eq!(client.run("DELETE FROM gold.sales").await, ["DELETE 4"]);
        client.run("INSERT INTO gold.sales (id) VALUES (1)").await;
        assert_eq!(client.run("TRUNCATE TABLE gold.sales").await, ["TRUNCATE TABLE"]);
        assert_eq!(run(&other, "SELECT count(*) AS n FROM gold.sales").await.unwrap(), ["0"]);
    }
}

#[tokio::test]
async fn a_merge_updates_inserts_and_deletes_in_one_commit() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client
            .run("CREATE TABLE gold.news AS SELECT 2 AS id, 'Bea' AS customer, 3 AS amount UNION ALL SELECT 3, 'Cy', 4")
            .await;
        let text = "MERGE INTO gold.sales AS t USING gold.news AS s ON t.id = s.id \
                    WHEN MATCHED AND s.amount > 100 THEN DELETE \
                    WHEN MATCHED THEN UPDATE SET customer = s.customer \
                    WHEN NOT MATCHED THEN INSERT (id, customer) VALUES (s.id, 'new') \
                    WHEN NOT MATCHED BY SOURCE THEN DELETE";
        assert_eq!(client.run(text).await, ["MERGE 3"], "{language:?}");
        let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
        let rows = "SELECT id, customer, amount IS NULL AS n FROM gold.sales ORDER BY id";
        assert_eq!(run(&other, rows).await.unwrap(), ["2|Bea|false", "3|new|true"], "{language:?}");
        let all = "MERGE INTO gold.sales USING gold.news ON sales.id = news.id \
                   WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *";
        assert_eq!(client.run(all).await, ["MERGE 2"], "{language:?}");
        assert_eq!(run(&other, rows).await.unwrap(), ["2|Bea|false", "3|Cy|false"], "{language:?}");
        client.run("INSERT INTO gold.news SELECT id, 'again', 1 FROM gold.news WHERE id = 2").await;
        let error = client.error(all).await;
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "matched-twice"), "{error}");
        assert_eq!(run(&other, rows).await.unwrap(), ["2|Bea|false", "3|Cy|false"], "{language:?}");
    }
}

#[tokio::test]
async fn a_row_without_a_partner_has_the_columns_of_its_own_side() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let news = "SELECT 2 AS id, 'Bea' AS customer UNION ALL SELECT 3, 'Cy' UNION ALL SELECT 4, 'Di'";
        client.run(&format!("CREATE TABLE gold.news AS {news}")).await;
        let merge = |clauses: &str| format!("MERGE INTO gold.sales AS t USING gold.news AS s ON t.id = s.id {clauses}");
        let alone = merge(
            "WHEN NOT MATCHED AND id < 4 THEN INSERT (id, customer) VALUES (id + (SELECT max(id) FROM gold.news), customer) \
             WHEN NOT MATCHED BY SOURCE AND id = 1 THEN UPDATE SET customer = upper(customer)",
        );
        assert_eq!(client.run(&alone).await, ["MERGE 2"], "{language:?}");
        let rows = client.run("SELECT id, customer FROM gold.sales ORDER BY id").await;
        assert_eq!(rows, ["1|ANA", "2|Bo", "7|Cy"], "{language:?}");
        let of_table = merge("WHEN NOT MATCHED THEN INSERT (id, amount) VALUES (s.id, amount)");
        assert_eq!(client.run(&of_table).await, ["MERGE 2"], "{language:?}");
        let error = client.error(&merge("WHEN MATCHED THEN UPDATE SET id = id")).await;
        assert!(error.to_string().contains("one of several tables"), "{error}");
    }
}

#[tokio::test]
async fn statements_at_once_that_change_one_table_all_count() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
    let text = "UPDATE gold.sales SET id = id + 1";
    let (one, two) = tokio::join!(run(&client.session, text), run(&other, text));
    assert_eq!((one.unwrap(), two.unwrap()), (vec!["UPDATE 2".to_owned()], vec!["UPDATE 2".to_owned()]));
    assert_eq!(client.run("SELECT sum(id) AS s FROM gold.sales").await, ["7"]);
}

#[tokio::test]
async fn a_new_value_may_be_a_parameter() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let prepared = client.session.prepare("UPDATE gold.sales SET customer = $1 WHERE id = $2").await.unwrap();
    assert_eq!(prepared.parameters(), [Some(DataType::Utf8), Some(DataType::Int64)]);
    for (name, id) in [("Eva", 1), ("Fay", 2)] {
        let values = vec![ScalarValue::Utf8(Some(name.to_owned())), ScalarValue::Int64(Some(id))];
        assert_eq!(answer(client.session.run(&prepared, values).await.unwrap()).await.unwrap(), ["UPDATE 1"]);
    }
    assert_eq!(client.run("SELECT customer FROM gold.sales ORDER BY id").await, ["Eva", "Fay"]);
}

#[tokio::test]
async fn changes_of_what_is_not_there_name_what_is() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE VIEW gold.v AS SELECT id FROM gold.sales").await;
    for (text, code, words) in [
        ("DELETE FROM gold.slaes", "table", "did you mean 'gold.sales'?"),
        ("DELETE FROM gold.v", "sql-unsupported", "is a view"),
        ("UPDATE gold.sales SET nope = 1", "write-columns", "the table has id, customer, amount"),
        ("UPDATE gold.sales SET id = 1, ID = 2", "write-columns", "write it once"),
        (
            "MERGE INTO gold.sales t USING gold.v s ON t.id = s.id WHEN NOT MATCHED THEN INSERT (id) VALUES (1, 2)",
            "write-columns",
            "2 values for 1 column",
        ),
    ] {
        let error = client.error(text).await;
        assert!(error.code() == code && error.to_string().contains(words), "{text}: {error}");
    }
}

#[tokio::test]
async fn a_renamed_table_is_read_under_its_new_name_by_everyone_and_by_jobs() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
        client.run("CREATE TABLE gold.next AS SELECT 7 AS id").await;
        for (text, answer) in [
            ("ALTER TABLE gold.sales RENAME TO backup", "ALTER TABLE"),
            ("ALTER TABLE gold.next RENAME TO sales", "ALTER TABLE"),
            ("DROP TABLE gold.backup", "DROP TABLE"),
            ("DROP TABLE IF EXISTS gold.backup", "DROP TABLE"),
        ] {
            assert_eq!(client.run(text).await, [answer], "{language:?} {text}");
        }
        assert_eq!(run(&other, "SELECT id FROM gold.sales").await.unwrap(), ["7"]);
        assert_eq!(run(&other, "SHOW TABLES").await.unwrap(), ["gold|sales|table|"]);
        for name in ["gold.next", "gold.backup"] {
            assert_eq!(run(&other, &format!("SELECT * FROM {name}")).await.unwrap_err().code(), "table");
        }
        // The folder of the name has the rows of another table.
        client.run("CREATE TABLE gold.next (id BIGINT)").await;
        assert_eq!(run(&other, "SELECT count(*) AS n FROM gold.next").await.unwrap(), ["0"]);

        let text = "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
                    [[table]]\nname = \"gold.copy\"\nfrom = \"gold.sales\"\nmode = \"overwrite\"\n\
                    [[table]]\nname = \"gold.backup\"\nfrom = \"gold.copy\"\nmode = \"overwrite\"\n";
        let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), client.directory.path());
        let job = lake_job_file::parse("job.toml", text, &options, &|_| Err(String::new()));
        let job = job.unwrap_or_else(|errors| panic!("{errors}"));
        let (cores, memory_bytes, spill_directory) = (1, 256 << 20, client.directory.path().join("spill"));
        let (progress, _watched) = watch::channel(Vec::new());
        Box::pin(run_local(job, Resources { cores, memory_bytes, spill_directory }, progress, &Stop::default()))
            .await
            .unwrap();
        for name in ["gold.copy", "gold.backup"] {
            assert_eq!(run(&other, &format!("SELECT id FROM {name}")).await.unwrap(), ["7"], "{language:?} {name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_takes_no_null_where_it_was_made_without() {
    for language in BOTH {
        let client = client(language).await;
        assert_eq!(client.run("CREATE TABLE gold.t (id BIGINT NOT NULL, day DATE NULL)").await, ["CREATE TABLE"]);
        let entries = client.warehouse.entries().await.unwrap();
        let nullable: Vec<bool> = entries[0].columns.fields().iter().map(|field| field.is_nullable()).collect();
        assert_eq!(nullable, [false, true], "{language:?}");
        client.run("INSERT INTO gold.t VALUES (1, NULL), (2, '2026-01-31')").await;
        for text in ["INSERT INTO gold.t VALUES (NULL, NULL)", "UPDATE gold.t SET id = NULL WHERE id = 1"] {
            let error = client.error(text).await;
            assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "constraint"), "{language:?} {error}");
        }
        client.run("UPDATE gold.t SET id = 3 WHERE id = 1").await;
        client.run("DELETE FROM gold.t WHERE id = 2").await;
        assert_eq!(client.run("SELECT id FROM gold.t").await, ["3"], "{language:?}");
    }
}

#[tokio::test]
async fn columns_are_added_as_spark_writes_it() {
    let client = client(Language::Spark).await.with_sales().await;
    assert_eq!(client.run("alter table gold.sales add columns (n int, price DECIMAL(10, 2));").await, ["ALTER TABLE"]);
    assert_eq!(client.run("SELECT count(n) AS a, count(price) AS b FROM gold.sales").await, ["0|0"]);
}

#[tokio::test]
async fn tables_get_columns_and_properties() {
    for language in BOTH {
        let client = client(language).await;
        assert_eq!(client.run("CREATE TABLE gold.t (id BIGINT, day DATE)").await, ["CREATE TABLE"]);
        client.run("INSERT INTO gold.t VALUES (1, '2026-01-31')").await;
        assert_eq!(client.run("ALTER TABLE gold.t ADD COLUMN amount DECIMAL(10, 2)").await, ["ALTER TABLE"]);
        client.run("INSERT INTO gold.t VALUES (2, NULL, 1.25)").await;
        let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
        let rows = run(&other, "SELECT id, amount FROM gold.t ORDER BY id").await.unwrap();
        assert_eq!(rows, ["1|", "2|1.25"], "{language:?}");
        assert_eq!(client.error("ALTER TABLE gold.t ADD COLUMN ID INT").await.code(), "write-columns");
        client.run("ALTER TABLE gold.t SET TBLPROPERTIES ('delta.appendOnly' = 'true', 'team' = 'sales')").await;
        assert_eq!(run(&other, "DELETE FROM gold.t WHERE id = 1").await.unwrap_err().code(), "delta-append-only");
        let error = client.error("ALTER TABLE gold.t SET TBLPROPERTIES ('delta.columnMapping.mode' = 'id')").await;
        assert_eq!(error.code(), "delta-property");
    }
}

#[tokio::test]
async fn a_table_that_is_there_gets_the_properties_that_a_job_could_give_it() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let set = |property: &str| format!("ALTER TABLE gold.sales SET TBLPROPERTIES ({property})");
        let error = client.error(&set("'delta.constraints.large' = 'amount > 2'")).await;
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "constraint"), "{language:?}: {error}");
        client.run(&set("'delta.constraints.positive' = 'amount > 0', 'delta.enableDeletionVectors' = 'true'")).await;
        let error = client.error("INSERT INTO gold.sales VALUES (3, 'Cy', -1)").await;
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "constraint"), "{language:?}: {error}");
        client.run(&set("'delta.enableChangeDataFeed' = 'true'")).await;
        assert_eq!(client.run("DELETE FROM gold.sales WHERE id = 1").await, ["DELETE 1"]);
        let name = TableName { schema: "gold".to_owned(), table: "sales".to_owned() };
        let table = client.warehouse.table(&name, &User::Administrator).await.unwrap().unwrap();
        assert!(table.takes_deletion_vectors() && table.has_change_feed(), "{language:?}");
        for wrong in
            ["'delta.enableChangeDataFeed' = 'yes'", "'delta.dataSkippingStatsColumns' = 'nope'", "'lake.keys' = 'id'"]
        {
            assert_eq!(client.error(&set(wrong)).await.code(), "delta-property", "{language:?} {wrong}");
        }
    }
}

#[tokio::test]
async fn other_clients_see_a_transaction_when_it_has_ended() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
    let sum = "SELECT sum(id) AS s FROM gold.sales";
    for (is_kept, expected) in [(false, "3"), (true, "35")] {
        client.session.begin();
        client.run("DELETE FROM gold.sales WHERE id = 1").await;
        client.run("INSERT INTO gold.sales (id) VALUES (10), (20)").await;
        client.run("UPDATE gold.sales SET id = id + 1 WHERE id >= 10").await;
        client.run("UPDATE gold.sales SET id = id + 1 WHERE id = 2").await;
        client.run("CREATE TABLE gold.next AS SELECT id FROM gold.sales").await;
        assert_eq!(client.run(sum).await, ["35"]);
        assert_eq!(client.run("SELECT sum(id) AS s FROM gold.next").await, ["35"]);
        let error = client.error("INSERT INTO gold.nothing VALUES (1)").await;
        assert_eq!(error.code(), "table");
        assert_eq!(run(&other, sum).await.unwrap(), ["3"]);
        assert_eq!(run(&other, "SELECT * FROM gold.next").await.unwrap_err().code(), "table");
        if is_kept {
            client.session.commit().await.unwrap();
        } else {
            client.session.roll_back();
        }
        assert_eq!(run(&other, sum).await.unwrap(), [expected]);
    }
    assert_eq!(run(&other, "SELECT sum(id) AS s FROM gold.next").await.unwrap(), ["35"]);
}

#[tokio::test]
async fn a_conflict_in_one_table_of_a_transaction_leaves_nothing_in_the_others() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let other = open(client.directory.path()).await.unwrap().session(Language::DataFusion).unwrap();
    client.run("CREATE TABLE gold.second AS SELECT 1 AS id").await;
    client.session.begin();
    client.run("DELETE FROM gold.sales WHERE id = 1").await;
    client.run("DELETE FROM gold.second").await;
    client.run("ALTER TABLE gold.second RENAME TO third").await;
    run(&other, "UPDATE gold.sales SET id = 5 WHERE id = 1").await.unwrap();
    assert_eq!(client.session.commit().await.unwrap_err().class(), ErrorClass::Conflict);
    assert_eq!(run(&other, "SELECT sum(id) AS s FROM gold.sales").await.unwrap(), ["7"]);
    assert_eq!(run(&other, "SELECT id FROM gold.second").await.unwrap(), ["1"]);
}

#[tokio::test]
async fn a_savepoint_brings_back_the_rows_of_old_and_new_tables() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.session.begin();
    client.run("CREATE TABLE gold.next AS SELECT 1 AS id").await;
    client.session.save("a");
    client.run("INSERT INTO gold.next VALUES (2)").await;
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.next").await, ["2"]);
    client.session.roll_back_to("a");
    client.run("DELETE FROM gold.sales WHERE id = 1").await;
    client.session.commit().await.unwrap();
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.next").await, ["1"]);
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.sales").await, ["1"]);
}

#[tokio::test]
async fn a_new_table_takes_rows_beside_another_one_after_its_savepoint_was_released() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.session.begin();
    client.run("CREATE TABLE gold.next AS SELECT 1 AS id").await;
    client.session.save("a");
    client.session.release("a");
    client.run("INSERT INTO gold.next VALUES (2)").await;
    client.run("DELETE FROM gold.sales WHERE id = 1").await;
    client.session.commit().await.unwrap();
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.next").await, ["2"]);
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.sales").await, ["1"]);
}

#[tokio::test]
async fn a_temporary_table_is_there_for_its_session_alone() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let other = client.warehouse.session(Language::DataFusion).unwrap();
    assert_eq!(client.run("CREATE TEMPORARY TABLE news AS SELECT 2 AS id, 'new' AS word").await, ["SELECT 1"]);
    let text = "UPDATE gold.sales SET customer = news.word FROM news WHERE news.id = gold.sales.id";
    assert_eq!(client.run(text).await, ["UPDATE 1"]);
    assert_eq!(client.run("SHOW TABLES").await, ["|news|table|", "gold|sales|table|"]);
    assert_eq!(run(&other, "SELECT customer FROM gold.sales WHERE id = 2").await.unwrap(), ["new"]);
    assert_eq!(run(&other, "SELECT * FROM news").await.unwrap_err().code(), "table");
    assert_eq!(client.error("INSERT INTO news VALUES (1, 'a')").await.code(), "sql-unsupported");
    client.run("DROP TABLE news").await;
    assert_eq!(client.error("SELECT * FROM news").await.code(), "table");
}

#[tokio::test]
async fn schemas_without_tables_stay_until_they_are_dropped() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE SCHEMA empty").await;
    assert_eq!(client.run("SHOW SCHEMAS").await, ["empty", "gold"]);
    for (text, code) in [
        ("CREATE SCHEMA gold", "schema-exists"),
        ("DROP SCHEMA gold", "schema-filled"),
        ("DROP SCHEMA nope", "schema"),
        ("COMMENT ON SCHEMA nope IS 'x'", "schema"),
    ] {
        assert_eq!(client.error(text).await.code(), code, "{text}");
    }
    client.run("DROP SCHEMA empty").await;
    assert_eq!(client.run("SHOW SCHEMAS").await, ["gold"]);
}

#[tokio::test]
async fn a_table_is_dropped_after_all_that_its_transaction_has_written() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.session.begin();
    client.run("INSERT INTO gold.sales (id) VALUES (3)").await;
    client.run("DROP TABLE gold.sales").await;
    assert_eq!(client.run("SELECT 1 AS n").await, ["1"]);
    client.session.commit().await.unwrap();
    let entry = client.directory.path().join("lake/gold/sales/_delta_log/00000000000000000001.json");
    let written = chrono::DateTime::<Utc>::from(std::fs::metadata(entry).unwrap().modified().unwrap());
    let objects = client.warehouse.stored.objects().await.unwrap();
    assert!(objects.dropped["gold/sales"] >= written.timestamp_millis(), "its files would never be removed");
}

#[tokio::test]
async fn a_schema_goes_after_its_last_table_and_can_be_made_again() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.session.begin();
    client.run("CREATE SCHEMA silver").await;
    client.run("COMMENT ON SCHEMA silver IS 'clean'").await;
    client.run("DROP TABLE gold.sales").await;
    client.run("DROP SCHEMA gold").await;
    client.session.commit().await.unwrap();
    assert_eq!(client.run("SHOW SCHEMAS").await, ["silver"]);
    client.run("CREATE SCHEMA gold").await;
    assert_eq!(client.run("SHOW SCHEMAS").await, ["gold", "silver"]);
}

#[tokio::test]
async fn a_table_that_cannot_be_read_is_listed_and_hides_no_other() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let log = client.directory.path().join("lake/gold/broken/_delta_log");
    std::fs::create_dir_all(&log).unwrap();
    std::fs::write(log.join("00000000000000000000.json"), "not json").unwrap();
    client.warehouse.forget_names().await;
    let entries = client.warehouse.entries().await.unwrap();
    let names: Vec<String> = entries.iter().map(|entry| entry.name.to_string()).collect();
    assert_eq!(names, ["gold.broken", "gold.sales"]);
    assert!(entries[0].comment.as_deref().is_some_and(|comment| comment.starts_with("cannot be read: ")));
    assert_eq!(entries[1].columns.field(1).name(), "customer");
}

#[tokio::test]
async fn the_first_rows_come_before_the_last_are_made_and_a_dropped_stream_frees_its_memory() {
    let client = client(Language::DataFusion).await;
    // More rows than could be made in the time of a test. The smaller side of the join is held in memory.
    let text = "SELECT a.value FROM generate_series(1, 1000) AS b(value) \
                JOIN generate_series(1, 1000000000) AS a(value) ON b.value = a.value % 1000";
    let prepared = client.session.prepare(text).await.unwrap();
    let Answer::Rows(mut rows) = client.session.run(&prepared, Vec::new()).await.unwrap() else { panic!("no rows") };
    assert!(rows.next().await.unwrap().unwrap().num_rows() > 0);
    drop(rows);
    let pool = client.warehouse.runtime.memory_pool.clone();
    let freed = async {
        while pool.reserved() > 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(10), freed).await.unwrap();
}

fn in_clear(_: &[u8]) -> Result<Way, Fault> {
    Ok(Way::default())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_that_is_small_or_needs_this_process_asks_no_master_and_has_the_same_columns() {
    let small = "SELECT id, CAST(amount AS VARCHAR) AS amount FROM gold.sales ORDER BY id";
    for (query, above_bytes) in [(small, 64 << 20), ("SELECT ours(id) AS n FROM gold.sales ORDER BY n", 0)] {
        let client = client(Language::DataFusion).await.with_sales().await;
        let same: ScalarFunctionImplementation = Arc::new(|values: &[ColumnarValue]| Ok(values[0].clone()));
        let kind = arrow::datatypes::DataType::Int64;
        let ours = create_udf("ours", vec![kind.clone()], kind, Volatility::Volatile, same);
        client.session.context().register_udf(ours.clone());
        let alone = client.run(query).await;
        let master = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        master.set_nonblocking(true).unwrap();
        let masters = Masters::new(&format!("lake://{}", master.local_addr().unwrap()), MASTER_SEARCH).unwrap();
        let options = ClusterOptions { masters, certified: in_clear, name: "test".to_owned(), above_bytes };
        client.warehouse.use_cluster(options);
        let session = client.warehouse.session(Language::DataFusion).unwrap();
        session.context().register_udf(ours);
        assert_eq!(run(&session, query).await.unwrap(), alone);
        client.warehouse.close().await;
        assert_eq!(master.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock, "the master was asked");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_the_first_grant_all_else_is_closed() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        let session = |name: &str| client.warehouse.session_of(caller(User::Named(name.to_owned())), language).unwrap();
        let (ann, bob, read) = (session("ann"), session("bob"), "SELECT count(*) FROM gold.sales");
        assert_eq!(run(&bob, read).await.unwrap(), ["2"]);
        assert_eq!(run(&ann, "GRANT SELECT ON gold.sales TO ann").await.unwrap_err().code(), "no-right");
        client.run("GRANT SELECT ON gold.sales TO ann").await;
        client.run("GRANT CREATE ON SCHEMA gold TO ann").await;
        assert_eq!(run(&ann, read).await.unwrap(), ["2"]);
        for (session, text) in [
            (&bob, read),
            (&bob, "SELECT count(*) FROM gold.sales VERSION AS OF 0"),
            (&bob, "CREATE TEMPORARY VIEW mine AS SELECT id FROM gold.sales"),
            (&ann, "INSERT INTO gold.sales SELECT * FROM gold.sales"),
            (&ann, "UPDATE gold.sales SET amount = 0"),
            (&ann, "TRUNCATE TABLE gold.sales"),
            (&ann, "DROP TABLE gold.sales"),
            (&ann, "CREATE OR REPLACE TABLE gold.sales AS SELECT 1 AS id"),
            (&ann, "CREATE TABLE silver.sales AS SELECT 1 AS id"),
            (&ann, "GRANT SELECT ON gold.sales TO bob"),
        ] {
            let error = run(session, text).await.unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::Denied, "no-right"), "{language:?} {text}: {error}");
        }
        for text in [
            "DROP TABLE IF EXISTS gold.nothing",
            "CREATE TABLE gold.mine AS SELECT 1 AS id",
            "ALTER TABLE gold.mine RENAME TO ours",
            "DELETE FROM gold.ours WHERE id = 1",
            "DROP TABLE gold.ours",
            "CREATE VIEW gold.total AS SELECT count(*) AS n FROM gold.sales",
            "GRANT SELECT ON gold.total TO bob",
        ] {
            run(&ann, text).await.unwrap_or_else(|error| panic!("{language:?} {text}: {error}"));
        }
        // It reads what its owner may.
        assert_eq!(run(&bob, "SELECT n FROM gold.total").await.unwrap(), ["2"]);
        client.run("REVOKE ALL ON gold.sales FROM ann").await;
        assert_eq!(run(&bob, "SELECT n FROM gold.total").await.unwrap_err().code(), "no-right");
        assert_eq!(client.run("SELECT id FROM gold.sales WHERE id = 1").await, ["1"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_owners_keep_a_table_in_order_and_lose_no_rows_that_they_have_not_seen() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("INSERT INTO gold.sales VALUES (10, 'Cy', 0.5)").await;
    client.run("GRANT SELECT ON gold.sales TO ann").await;
    let (table, root) = (TableName { schema: "gold".to_owned(), table: "sales".to_owned() }, User::Administrator);
    let ann = User::Named("ann".to_owned());
    let seen = client.warehouse.history(&table, &root, 1).await.unwrap().commits[0].version;
    assert_eq!(client.warehouse.history(&table, &ann, 1).await.unwrap().commits.len(), 1);
    let bob = User::Named("bob".to_owned());
    assert_eq!(client.warehouse.history(&table, &bob, 1).await.unwrap_err().code(), "no-right");

    let keep = |user: &User, work: &Work, is_dry_run| {
        let upkeep = Upkeep { table: table.clone(), work: work.clone(), is_dry_run };
        let (warehouse, user) = (client.warehouse.clone(), user.clone());
        async move { warehouse.keep_in_order(&upkeep, &caller(user)).await }
    };
    let back = Work::Restore { then: AsOf::Version(seen - 1), seen: Some(seen) };
    let merging = Work::Optimize { condition: None, cluster_by: Vec::new() };
    for work in [&back, &merging, &Work::Vacuum { retain: None }] {
        assert_eq!(keep(&ann, work, true).await.unwrap_err().code(), "no-right", "{work:?}");
        let words = keep(&root, work, true).await.unwrap();
        assert!(words.starts_with("would "), "{words}");
    }
    let count = "SELECT count(*) AS n FROM gold.sales";
    assert_eq!(client.run(count).await, ["3"]);
    let broken = Work::Bisect { condition: "amount > 1".to_owned() };
    let broken = keep(&root, &broken, false).await.unwrap();
    assert!(broken.starts_with(&format!("version {seen} of ")), "{broken}");
    keep(&root, &back, false).await.unwrap();
    assert_eq!(client.run(count).await, ["2"]);
    // What has come since is not on the page that the person looks at.
    let error = keep(&root, &back, false).await.unwrap_err();
    assert_eq!(error.class(), ErrorClass::Conflict, "{error}");
    let recorded = client.warehouse.journal().all();
    assert!(
        recorded.iter().any(|statement| statement.text == format!("RESTORE gold.sales VERSION AS OF {}", seen - 1))
    );
}

#[tokio::test]
async fn no_view_has_the_name_below_which_rights_are_stored() {
    let client = client(Language::DataFusion).await;
    let name = r#"".lake".grants"#;
    assert_eq!(client.error(&format!("CREATE VIEW {name} AS SELECT 1 AS a")).await.code(), "sql-plan");
    assert_eq!(client.error(&format!("COMMENT ON COLUMN {name}.a IS '[]'")).await.code(), "table");
}

#[tokio::test]
async fn a_folder_that_is_not_there_is_no_warehouse() {
    let directory = TempDir::new().unwrap();
    let options = WarehouseOptions {
        root: directory.path().join("nope").display().to_string(),
        storage: BTreeMap::new(),
        cores: 1,
        memory_bytes: 1 << 20,
        spill_directory: directory.path().join("spill"),
    };
    let error = Warehouse::open(options).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "warehouse"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_is_remembered_until_its_tables_change_and_only_where_it_would_be_the_same() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client.warehouse.remember_answers(64 << 20);
        client.run("CREATE VIEW gold.totals AS SELECT count(*) AS n FROM gold.sales").await;
        client.run("CREATE VIEW gold.clock AS SELECT now() AS moment, count(*) AS n FROM gold.sales").await;
        let counts = || client.warehouse.answer_counts();
        let of_table = "SELECT count(*) AS n FROM gold.sales";
        for text in [of_table, "SELECT n FROM gold.totals"] {
            let before = counts().found;
            assert_eq!([client.run(text).await, client.run(text).await], [["2"], ["2"]], "{text}");
            assert_eq!(counts().found, before + 1, "{language:?} {text}");
            client.run("INSERT INTO gold.sales VALUES (3, 'Cy', 1.0)").await;
            assert_eq!(client.run(text).await, ["3"], "{text}");
            client.run("DELETE FROM gold.sales WHERE id = 3").await;
        }
        let before = counts();
        for text in [
            "SELECT id, uuid() AS chance FROM gold.sales",
            "SELECT moment FROM gold.clock",
            "SELECT id, now() AS moment FROM gold.sales",
        ] {
            client.run(text).await;
            client.run(text).await;
        }
        if language == Language::DataFusion {
            let steps = |last| format!("SELECT count(*) AS n FROM gold.sales CROSS JOIN generate_series(1, {last})");
            assert_eq!([client.run(&steps(2)).await, client.run(&steps(3)).await], [["4"], ["6"]]);
            client.run("CREATE TEMPORARY TABLE mine AS SELECT 1 AS id").await;
            assert_eq!(
                [client.run("SELECT id FROM mine").await, client.run("SELECT id FROM mine").await],
                [["1"], ["1"]]
            );
        }
        // None of them takes memory either.
        assert_eq!(counts(), before, "{language:?}");
        let other = client.warehouse.session_of(caller(User::Unknown), language).unwrap();
        assert_eq!(run(&other, of_table).await.unwrap(), ["2"]);
        assert_eq!(counts().found, before.found, "{language:?}");
        assert!(counts().bytes > 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_with_too_many_rows_fails_and_a_table_may_have_them() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let (longest_wait, longest_pause) = (Duration::ZERO, Duration::ZERO);
    client.warehouse.limit(
        QueryLimits { at_once: 4, longest_wait, longest_pause, memory_bytes: 64 << 20, most_rows: 2 },
        Default::default(),
    );
    assert_eq!(client.run("SELECT id FROM gold.sales ORDER BY id").await, ["1", "2"]);
    let every = "SELECT a.id FROM gold.sales AS a CROSS JOIN gold.sales AS b";
    let error = client.error(every).await;
    assert_eq!((error.class(), error.code()), (ErrorClass::Resource, "answer-rows"), "{error}");
    assert_eq!(client.warehouse.queue_counts(), (0, 0));
    assert_eq!(client.run(&format!("CREATE TABLE gold.every AS {every}")).await, ["SELECT 4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_waits_for_those_of_others_and_not_for_its_own_client() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let (longest_wait, longest_pause) = (Duration::ZERO, Duration::ZERO);
    let limits = QueryLimits { at_once: 1, longest_wait, longest_pause, memory_bytes: 64 << 20, most_rows: 0 };
    client.warehouse.limit(limits, Default::default());
    client.session.share_place();
    let prepared = client.session.prepare("SELECT id FROM gold.sales").await.unwrap();
    let open = client.session.run(&prepared, Vec::new()).await.unwrap();
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.sales").await, ["2"]);

    let other = client.warehouse.session(Language::DataFusion).unwrap();
    assert_eq!(run(&other, "SELECT 1 AS n").await.unwrap(), ["1"]);
    let (journal, mut number) = (client.warehouse.journal(), other.queue_number());
    let end = async {
        number.changed().await.unwrap();
        let waiting = journal.all().remove(0).number;
        assert_eq!((*number.borrow(), waiting, client.warehouse.queue_counts()), (1, 1, (1, 1)));
        drop(open);
    };
    let (rows, ()) = tokio::join!(run(&other, "SELECT max(id) AS n FROM gold.sales"), end);
    assert_eq!(rows.unwrap(), ["2"]);
    let ended = journal.all().remove(0);
    assert!(ended.number == 0 && ended.waited_ms > 0, "{ended:?}");
    assert_eq!(client.warehouse.queue_counts(), (0, 0));
}
