//! What programs of a session do, over a warehouse on disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, Int64Array};
use arrow::datatypes::Int64Type;
use lake_engine_warehouse::{Caller, Warehouse, WarehouseOptions};
use lake_gateway_base::held::Held;
use lake_spark_proto::ExecutePlanResponse;
use lake_spark_proto::catalog::CatType;
use lake_spark_proto::command::CommandType;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{ExprType, ExpressionString, Literal};
use lake_spark_proto::plan::OpType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::write_operation::save_table::TableSaveMethod;
use lake_spark_proto::write_operation::{SaveMode, SaveTable, SaveType};
use lake_spark_proto::{
    CollectMetrics, Command, CreateDataFrameViewCommand, DropTempView, Expression, Plan, Relation, Sql, SqlCommand,
    WriteOperation,
};
use prost::Message as _;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::messages::encode;
use crate::problem::refusal;

pub(crate) async fn client() -> (TempDir, Client) {
    let directory = tempfile::tempdir().unwrap();
    let options = WarehouseOptions {
        root: directory.path().display().to_string(),
        storage: BTreeMap::new(),
        cores: 1,
        memory_bytes: 256 << 20,
        spill_directory: directory.path().join("spill"),
    };
    let warehouse = Held::new(Warehouse::open(options).await.unwrap());
    let (files, stopping) = (Arc::default(), CancellationToken::new());
    (directory, Client::new(&warehouse, &files, Caller::local("test"), &stopping).unwrap())
}

/// What a client has sent a command for.
async fn understand(client: &Client, command: CommandType) -> Work {
    let command = encode(&Command { command_type: Some(command) });
    let plan = encode(&Plan { op_type: Some(OpType::Command(command)) });
    plan::work(client, Some(&plan)).await.unwrap()
}

/// The relation of `spark.sql(text)`, and what it becomes.
async fn sql(client: &Client, text: &str) -> (Bytes, Result<Bytes, Fault>) {
    let input = rows(text);
    let command = SqlCommand { input: Some(input.clone()), ..SqlCommand::default() };
    let Work::Sql { request, relation, .. } = understand(client, CommandType::SqlCommand(command)).await else {
        panic!("no query")
    };
    (input, sql_command(client, *request, relation).await)
}

/// The first column of what a query gives.
pub(crate) async fn numbers(client: &Client, query: &str) -> Vec<i64> {
    let found = run(client, query).await.unwrap();
    found.batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec()).collect()
}

/// `spark.createDataFrame(…)` with these numbers
pub(super) fn sent(ids: &[i64]) -> Bytes {
    let ids: ArrayRef = Arc::new(Int64Array::from(ids.to_vec()));
    plan::relation_of(Rows::of(RecordBatch::try_from_iter([("id", ids)]).unwrap()).encoded().unwrap())
}

/// `spark.sql(text)` as a part of other plans.
pub(super) fn rows(text: &str) -> Bytes {
    let query = Sql { query: text.to_owned(), ..Sql::default() };
    encode(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() })
}

/// Does what [`write`] asks for.
async fn save(client: &Client, command: CommandType) -> Result<(), Fault> {
    let Work::Save(save) = understand(client, command).await else { panic!("no write") };
    Box::pin(writing::write(client, save)).await
}

/// `input.write.mode(mode).option(…).saveAsTable("gold.t")`
fn write(input: Bytes, mode: SaveMode, (option, value): (&str, &str)) -> CommandType {
    let save_method = TableSaveMethod::SaveAsTable.into();
    CommandType::WriteOperation(WriteOperation {
        input: Some(input),
        save_type: Some(SaveType::Table(SaveTable { table_name: "gold.t".to_owned(), save_method })),
        mode: mode.into(),
        options: [(option.to_owned(), value.to_owned())].into(),
        ..WriteOperation::default()
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_view_reads_rows_of_the_client_until_it_is_dropped() {
    let (_directory, client) = client().await;
    let input = Some(sent(&[1, 2, 4]));
    let view = CreateDataFrameViewCommand { input, name: "Ids".to_owned(), is_global: false, replace: true };
    let Work::View { name, replaces, query, .. } = understand(&client, CommandType::CreateDataframeView(view)).await
    else {
        panic!("no view")
    };
    view_of_plan(&client, (&name, false), replaces, query, Bytes::new()).await.unwrap();

    let query = "SELECT id FROM ids WHERE id > 1 ORDER BY id";
    assert_eq!(numbers(&client, query).await, [2, 4]);

    let view = CatType::DropTempView(DropTempView { view_name: "ids".to_owned() });
    let dropped = catalog::answer(&client, view).await.unwrap();
    assert!(dropped.batches.first().unwrap().column(0).as_boolean().value(0));
    assert_eq!(run(&client, query).await.err().unwrap().code, "table");
}

/// `spark.range(5).orderBy("id", ascending=False).limit(2)`, and the same as a view
#[tokio::test(flavor = "multi_thread")]
async fn rows_have_the_order_of_the_data_frame_below() {
    let (_directory, client) = client().await;
    let first = "SELECT * FROM (SELECT id FROM range(0, 5, 1) ORDER BY id DESC) AS t LIMIT 2";
    run(&client, &format!("CREATE TEMPORARY VIEW firsts AS {first}")).await.unwrap();
    run(&client, "SET TIME ZONE 'Europe/Berlin'").await.unwrap();
    for query in [first, "SELECT id FROM firsts"] {
        assert_eq!(numbers(&client, query).await, [4, 3], "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_comes_back_unless_it_is_wrong_and_a_command_has_run() {
    let (_directory, client) = client().await;
    let (sent, found) = sql(&client, "SELECT 1 AS a").await;
    assert_eq!(found.unwrap(), sent);
    assert!(sql(&client, "SELECT nope").await.1.is_err());

    let made = sql(&client, "CREATE TABLE gold.t USING delta COMMENT 'one' AS SELECT 1 AS a").await;
    made.1.unwrap();
    let tables = sql(&client, "SHOW TABLE EXTENDED IN gold LIKE '*'").await.1.unwrap();
    let tables = encode(&Plan { op_type: Some(OpType::Root(tables)) });
    let tables = plan::frame_of(&client, Some(&tables)).await.unwrap();
    let tables = find(&client, tables).await.unwrap().rows.next().await.unwrap().unwrap();
    let text = tables.column(3).as_string::<i32>().value(0);
    assert!(text.contains("Comment: one\n") && text.contains("Type: MANAGED\n"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_that_was_checked_reads_its_table_as_it_is_when_it_runs() {
    let (_directory, client) = client().await;
    run(&client, "CREATE TABLE gold.t AS SELECT 1L AS a").await.unwrap();
    let query = "SELECT * FROM gold.t";
    for (rows, expected) in [("2L AS a", 2), ("3L AS b, 4L AS c", 3)] {
        sql(&client, query).await.1.unwrap();
        run(&client, &format!("CREATE OR REPLACE TABLE gold.t AS SELECT {rows}")).await.unwrap();
        assert_eq!(numbers(&client, query).await, [expected], "{rows}");
    }
    // Only a query that was kept from its check can find other columns.
    let faults = client.warehouse.journal().all().into_iter().filter_map(|recorded| recorded.fault);
    assert_eq!(faults.filter(|fault| fault.code == "columns-changed").count(), 1);
}

/// The responses to a plan, without the last one, which says that there are no more.
pub(crate) async fn responses_to(client: &Client, plan: OpType) -> Vec<ExecutePlanResponse> {
    let ids = ("s".to_owned(), "server".to_owned());
    let operation = Operation::new("o".to_owned(), Vec::new(), ids, true, CancellationToken::new());
    Box::pin(answer(client, &operation, Some(encode(&Plan { op_type: Some(plan) })))).await.unwrap();
    operation.end(Ok(()));
    let mut responses: Vec<ExecutePlanResponse> = operation.read(None).unwrap().map(Result::unwrap).collect().await;
    responses.pop();
    responses
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_query_of_python_is_answered_by_one_response() {
    let (_directory, client) = client().await;
    let python = "_SPARK_CONNECT_PYTHON spark/4.3.0 os/linux python/3.11.7";
    for (kind, text, expected) in
        [(python, "SELECT 1", 0), (python, "SET a.b = 1", 1), ("_SPARK_CONNECT_SCALA spark/4.0.0", "SELECT 1", 1)]
    {
        client.set_kind(kind);
        let command = SqlCommand { input: Some(rows(text)), ..SqlCommand::default() };
        let command = encode(&Command { command_type: Some(CommandType::SqlCommand(command)) });
        assert_eq!(responses_to(&client, OpType::Command(command)).await.len(), expected, "{kind}: {text}");
    }
    for (text, count) in [("SELECT 1", 1), ("SELECT 1 AS a WHERE false", 0)] {
        let responses = responses_to(&client, OpType::Root(rows(text))).await;
        let [only] = responses.as_slice() else { panic!("{text}: {responses:?}") };
        let Some(ResponseType::ArrowBatch(batch)) = &only.response_type else { panic!("{text}: {only:?}") };
        assert_eq!((only.schema.is_some(), batch.row_count), (true, count), "{text}");
    }
}

/// The first value in the second column of what a statement gives.
async fn second(client: &Client, text: &str) -> String {
    let found = Box::pin(run_command(client, client.parse(text).unwrap(), Vec::new())).await.unwrap();
    found.batches.first().unwrap().column(1).as_string::<i32>().value(0).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_there_gets_no_properties_of_one_that_was_not_made() {
    let (_directory, client) = client().await;
    for team in ["sales", "other"] {
        let made = format!("CREATE TABLE IF NOT EXISTS gold.t (a INT) TBLPROPERTIES ('team' = '{team}')");
        sql(&client, &made).await.1.unwrap();
        assert_eq!(second(&client, "SHOW TBLPROPERTIES gold.t ('team')").await, "sales");
    }
    // A view of that name is another matter.
    run(&client, "CREATE VIEW gold.v AS SELECT 1 AS a").await.unwrap();
    let made = "CREATE TABLE IF NOT EXISTS gold.v (a INT) TBLPROPERTIES ('team' = 'sales')";
    assert_eq!(sql(&client, made).await.1.unwrap_err().code, "table-exists");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_option_of_a_write_comes_before_the_setting_of_the_session() {
    let (_directory, client) = client().await;
    let setting = "SET spark.sql.sources.partitionOverwriteMode = DYNAMIC";
    Box::pin(run_command(&client, client.parse(setting).unwrap(), Vec::new())).await.unwrap();
    for (mode, expected) in [("dynamic", vec![10, 21]), ("static", vec![21])] {
        let made =
            "CREATE OR REPLACE TABLE gold.t PARTITIONED BY (p) AS SELECT 1 AS p, 10L AS a UNION ALL SELECT 2, 20L";
        run(&client, made).await.unwrap();
        let write = write(rows("SELECT 2 AS p, 21L AS a"), SaveMode::Overwrite, ("partitionOverwriteMode", mode));
        save(&client, write).await.unwrap();
        assert_eq!(numbers(&client, "SELECT a FROM gold.t ORDER BY a").await, expected, "{mode}");
    }
}

/// `df.write.mode("overwrite").option("replaceWhere", "p = 2").saveAsTable("gold.t")`
#[tokio::test(flavor = "multi_thread")]
async fn rows_that_do_not_fulfil_the_condition_of_those_that_they_replace_are_refused() {
    let (_directory, client) = client().await;
    run(&client, "CREATE TABLE gold.t AS SELECT 1 AS p, 10L AS a UNION ALL SELECT 2, 20L").await.unwrap();
    for (text, is_refused, left) in [
        ("SELECT 2 AS p, 21L AS a", false, vec![10, 21]),
        ("SELECT 2 AS p, 22L AS a UNION ALL SELECT 1, 11L", true, vec![10, 21]),
        ("SELECT CAST(NULL AS INT) AS p, 22L AS a", true, vec![10, 21]),
        ("SELECT 1 AS p, 11L AS a WHERE false", false, vec![10]),
    ] {
        let write = write(rows(text), SaveMode::Overwrite, ("replaceWhere", "p = 2"));
        let outcome = save(&client, write).await.map_err(|fault| refusal(&fault).message().to_owned());
        let has_said = |message: &String| message.starts_with("[DELTA_REPLACE_WHERE_MISMATCH]");
        assert_eq!(outcome.as_ref().err().is_some_and(has_said), is_refused, "{text}: {outcome:?}");
        assert_eq!(numbers(&client, "SELECT a FROM gold.t ORDER BY a").await, left, "{text}");
    }
}

/// `table.observe("all", F.expr("count(*) AS n")).write.mode("append").saveAsTable("gold.t")`, where `table` is that one
#[tokio::test(flavor = "multi_thread")]
async fn what_is_observed_is_there_before_the_write_changes_it() {
    let (_directory, client) = client().await;
    run(&client, "CREATE TABLE gold.t AS SELECT id FROM range(0, 2, 1)").await.unwrap();
    let count = ExpressionString { expression: "count(*) AS n".to_owned() };
    let count = Expression { expr_type: Some(ExprType::ExpressionString(count)), ..Expression::default() };
    let metrics = vec![encode(&count)];
    let observed = CollectMetrics { input: Some(rows("SELECT id FROM gold.t")), name: "all".to_owned(), metrics };
    let observed = Relation { rel_type: Some(RelType::CollectMetrics(observed)), ..Relation::default() };
    let command = write(encode(&observed), SaveMode::Append, ("mergeSchema", "false"));
    let command = encode(&Command { command_type: Some(command) });
    let plan = encode(&Plan { op_type: Some(OpType::Command(command)) });

    let ids = ("s".to_owned(), "server".to_owned());
    let operation = Operation::new("o".to_owned(), Vec::new(), ids, true, CancellationToken::new());
    Box::pin(answer(&client, &operation, Some(plan))).await.unwrap();
    operation.end(Ok(()));
    let responses: Vec<ExecutePlanResponse> = operation.read(None).unwrap().map(Result::unwrap).collect().await;
    let found = responses.iter().flat_map(|response| &response.observed_metrics).next().unwrap();
    let value = Literal::decode(found.values[0].clone()).unwrap().literal_type;
    assert_eq!((found.name.as_str(), value), ("all", Some(LiteralType::Long(2))));
    assert_eq!(numbers(&client, "SELECT count(*) FROM gold.t").await, [4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn data_frames_are_the_same_only_with_the_same_rows() {
    let (_directory, client) = client().await;
    let mut texts = Vec::new();
    for ids in [[1, 2], [1, 2], [1, 3]] {
        let plan = encode(&Plan { op_type: Some(OpType::Root(sent(&ids))) });
        texts.push(semantic_key(&client, Some(plan)).await.unwrap());
    }
    assert!(texts[0] == texts[1] && texts[0] != texts[2], "{texts:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_has_input_files_and_rows_of_the_client_have_none() {
    use lake_spark_proto::analyze_plan_request::{Analyze, InputFiles};
    use lake_spark_proto::analyze_plan_response::Result as Analysis;

    use crate::analysis;

    let (_directory, client) = client().await;
    let asked = |relation: Bytes| {
        let plan = Some(encode(&Plan { op_type: Some(OpType::Root(relation)) }));
        Some(Analyze::InputFiles(InputFiles { plan }))
    };
    Box::pin(run(&client, "CREATE TABLE sales AS SELECT 1 AS n")).await.unwrap();
    for (relation, expected) in [(sent(&[1]), 0), (rows("SELECT * FROM sales"), 1)] {
        let answer = Box::pin(analysis::answer(&client, asked(relation))).await.unwrap();
        assert!(matches!(answer, Analysis::InputFiles(found) if found.files.len() == expected));
    }
}
