//! Sessions at one gateway and at the next one, over a warehouse on disk.

use arrow::array::{ArrayRef, AsArray as _, Int64Array, RecordBatch};
use arrow::datatypes::Int64Type;
use lake_engine_warehouse::WarehouseOptions;
use lake_spark_proto::command::CommandType;
use lake_spark_proto::plan::OpType;
use lake_spark_proto::{Command, CreateDataFrameViewCommand, Plan, SqlCommand};
use tempfile::TempDir;

use super::*;
use crate::messages::encode;
use crate::operation::Operation;
use crate::rows::Rows;
use crate::{answers, plan};

/// The sessions of a gateway that has just started.
async fn gateway(directory: &TempDir) -> Sessions {
    let options = WarehouseOptions {
        root: directory.path().display().to_string(),
        storage: BTreeMap::new(),
        cores: 1,
        memory_bytes: 256 << 20,
        spill_directory: directory.path().join("spill"),
    };
    let warehouse = Held::new(Box::pin(Warehouse::open(options)).await.unwrap());
    Sessions::new(warehouse, Arc::default(), None, CancellationToken::new()).unwrap()
}

async fn session(sessions: &Sessions, user: &str, id: &str, observed: Option<&str>) -> Result<Arc<Client>, Status> {
    Box::pin(sessions.client(Caller::new(User::Unknown, user, None, PROTOCOL), id.to_owned(), observed, None)).await
}

/// Runs a command as the operation `o`.
async fn command(client: &Client, command: CommandType) -> Result<(), Fault> {
    let command = encode(&Command { command_type: Some(command) });
    let plan = encode(&Plan { op_type: Some(OpType::Command(command)) });
    let ids = (String::new(), String::new());
    let operation = Operation::new("o".to_owned(), Vec::new(), ids, true, CancellationToken::new());
    Box::pin(answers::answer(client, &operation, Some(plan))).await
}

async fn sql(client: &Client, text: &str) -> Result<(), Fault> {
    command(client, CommandType::SqlCommand(SqlCommand { sql: text.to_owned(), ..SqlCommand::default() })).await
}

async fn number(client: &Client, query: &str) -> i64 {
    let rows = Box::pin(answers::run(client, query)).await.unwrap();
    rows.batches[0].column(0).as_primitive::<Int64Type>().value(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_whose_session_has_ended_learns_it_and_begins_a_new_one() {
    let directory = tempfile::tempdir().unwrap();
    let sessions = gateway(&directory).await;
    let first = session(&sessions, "ann", "1", None).await.unwrap();
    sessions.write_down(&first).await;
    assert_eq!(session(&sessions, "ann", "1", Some(first.id.as_str())).await.unwrap().id, first.id);
    assert_ne!(session(&sessions, "ann", "2", None).await.unwrap().id, first.id);

    assert_eq!(sessions.release("ann".to_owned(), "1".to_owned()).await.as_ref(), Some(&first.id));
    assert!(first.ending.is_cancelled());
    // As a query does that ends with its session.
    first.set_schema("gold").unwrap();
    sessions.write_down(&first).await;
    let error = session(&sessions, "ann", "1", Some(first.id.as_str())).await.err().unwrap();
    assert!(error.message().contains("INVALID_HANDLE.SESSION_CHANGED"), "{error}");
    assert_ne!(session(&sessions, "ann", "1", None).await.unwrap().id, first.id);
    sessions.sweep();
    assert!(session(&sessions, "ann", "2", None).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_gateway_goes_on_with_settings_schema_and_views_for_their_user_alone() {
    let directory = tempfile::tempdir().unwrap();
    let old = gateway(&directory).await;
    let first = session(&old, "ann", "1", None).await.unwrap();
    let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2, 4]));
    let rows = Rows::of(RecordBatch::try_from_iter([("id", ids)]).unwrap());
    let input = Some(plan::relation_of(rows.encoded().unwrap()));
    let view = CreateDataFrameViewCommand { input, name: "Ids".to_owned(), is_global: false, replace: true };
    command(&first, CommandType::CreateDataframeView(view)).await.unwrap();
    for text in [
        "CREATE TEMPORARY VIEW few AS SELECT id FROM ids",
        "CREATE TEMPORARY VIEW total AS SELECT sum(id) AS n FROM few",
        // Now it is younger than the view that reads it.
        "CREATE OR REPLACE TEMPORARY VIEW few AS SELECT id FROM ids WHERE id > 1",
        "CREATE TEMPORARY VIEW gone AS SELECT 1 AS a",
        "DROP VIEW gone",
        "SET my.day = monday",
        "USE gold",
    ] {
        sql(&first, text).await.unwrap();
    }
    old.write_down(&first).await;

    let new = gateway(&directory).await;
    let error = session(&new, "bo", "1", Some(first.id.as_str())).await.err().unwrap();
    assert!(error.message().contains("INVALID_HANDLE.SESSION_CHANGED"), "{error}");
    let second = session(&new, "ann", "1", Some(first.id.as_str())).await.unwrap();
    assert_eq!((&second.id, second.take_loss()), (&first.id, None));
    assert_eq!(second.schema(), "gold");
    assert_eq!(second.settings().get("my.day"), Some("monday"));
    assert_eq!(second.views(), ["few", "ids", "total"]);
    assert_eq!(number(&second, "SELECT n FROM public.total").await, 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_for_keys_of_maps_holds_in_another_zone_and_at_the_next_gateway() {
    let query = "SELECT CAST(map_values(map(1, 7, 1, 8))[0] AS BIGINT) AS n";
    let directory = tempfile::tempdir().unwrap();
    let old = gateway(&directory).await;
    let first = session(&old, "ann", "1", None).await.unwrap();
    let fault = sql(&first, "SET spark.sql.mapKeyDedupPolicy = FIRST_WIN").await.unwrap_err();
    assert!(fault.message.contains("EXCEPTION or LAST_WIN"), "{fault}");
    assert_eq!(first.settings().get("spark.sql.mapKeyDedupPolicy"), Some("EXCEPTION"));
    assert!(Box::pin(answers::run(&first, query)).await.is_err());
    sql(&first, "SET spark.sql.mapKeyDedupPolicy = LAST_WIN").await.unwrap();
    sql(&first, "SET spark.sql.session.timeZone = Europe/Berlin").await.unwrap();
    assert_eq!(number(&first, query).await, 8);
    old.write_down(&first).await;

    let new = gateway(&directory).await;
    let second = session(&new, "ann", "1", Some(first.id.as_str())).await.unwrap();
    assert_eq!(number(&second, query).await, 8);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_global_view_that_was_dropped_with_sql_does_not_come_back() {
    let directory = tempfile::tempdir().unwrap();
    let old = gateway(&directory).await;
    let first = session(&old, "ann", "1", None).await.unwrap();
    let ids: ArrayRef = Arc::new(Int64Array::from(vec![1]));
    let rows = Rows::of(RecordBatch::try_from_iter([("id", ids)]).unwrap());
    for name in ["stays", "goes"] {
        let input = Some(plan::relation_of(rows.encoded().unwrap()));
        let view = CreateDataFrameViewCommand { input, name: name.to_owned(), is_global: true, replace: false };
        command(&first, CommandType::CreateDataframeView(view)).await.unwrap();
    }
    sql(&first, "DROP VIEW global_temp.goes").await.unwrap();
    old.write_down(&first).await;

    let new = gateway(&directory).await;
    let second = session(&new, "ann", "1", Some(first.id.as_str())).await.unwrap();
    assert_eq!(second.take_loss(), None);
    assert!(second.has_view("global_temp.stays"));
    assert!(!second.has_view("global_temp.goes"));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_not_restored_is_named_once() {
    let directory = tempfile::tempdir().unwrap();
    let old = gateway(&directory).await;
    let first = session(&old, "ann", "1", None).await.unwrap();
    sql(&first, "CREATE TEMPORARY TABLE t AS SELECT 1 AS a").await.unwrap();
    sql(&first, "CREATE TEMPORARY VIEW v AS SELECT a FROM t").await.unwrap();
    old.write_down(&first).await;

    let new = gateway(&directory).await;
    let second = session(&new, "ann", "1", Some(first.id.as_str())).await.unwrap();
    let loss = second.take_loss().unwrap();
    assert!(loss.message.contains("without the temporary table t, the temporary view v: "), "{loss}");
    assert_eq!(second.take_loss(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_the_lost_gateway_may_have_made_is_not_made_again() {
    let directory = tempfile::tempdir().unwrap();
    let old = gateway(&directory).await;
    let first = session(&old, "ann", "1", None).await.unwrap();
    // Here it is known that the operation has never arrived.
    first.miss("o");
    sql(&first, "CREATE TABLE gold.t AS SELECT 1 AS a").await.unwrap();
    old.write_down(&first).await;

    let new = gateway(&directory).await;
    let second = session(&new, "ann", "1", Some(first.id.as_str())).await.unwrap();
    second.miss("o");
    assert_eq!(sql(&second, "INSERT INTO gold.t VALUES (2)").await.unwrap_err().code, "spark-in-doubt");
    sql(&second, "SELECT a FROM gold.t").await.unwrap();
    assert_eq!(number(&second, "SELECT count(*) FROM gold.t").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_whose_client_was_away_for_long_is_not_made_again() {
    let directory = tempfile::tempdir().unwrap();
    let sessions = gateway(&directory).await;
    let client = session(&sessions, "ann", "1", None).await.unwrap();
    sql(&client, "CREATE TABLE gold.t AS SELECT 1 AS a").await.unwrap();
    let operation = Operation::new("o".to_owned(), Vec::new(), Default::default(), true, client.ending.child_token());
    client.operations().insert("o".to_owned(), operation);
    client.sweep(Instant::now() + Duration::from_secs(360));
    assert!(client.operations().is_empty());
    assert_eq!(sql(&client, "INSERT INTO gold.t VALUES (2)").await.unwrap_err().code, "spark-in-doubt");
    assert_eq!(number(&client, "SELECT count(*) FROM gold.t").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_comes_back_from_another_gateway_has_what_it_did_there() {
    let directory = tempfile::tempdir().unwrap();
    let (mut one, other) = (gateway(&directory).await, gateway(&directory).await);
    one.trusted_for = Duration::ZERO;
    let first = session(&one, "ann", "1", None).await.unwrap();
    one.write_down(&first).await;
    let observed = Some(first.id.as_str());
    assert!(Arc::ptr_eq(&session(&one, "ann", "1", observed).await.unwrap(), &first));

    let second = session(&other, "ann", "1", observed).await.unwrap();
    second.set_schema("gold").unwrap();
    other.write_down(&second).await;
    assert_eq!(session(&one, "ann", "1", observed).await.unwrap().schema(), "gold");
}

#[test]
fn a_token_is_a_name_and_a_password() {
    let ann = Credentials { name: "ann".to_owned(), password: "a:b".to_owned() };
    for header in ["Bearer ann:a:b", "Basic YW5uOmE6Yg=="] {
        assert_eq!(credentials(header).as_ref(), Some(&ann), "{header}");
    }
    assert_eq!(credentials("Bearer secret"), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_call_follows_the_file_of_users() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("users");
    let mut sessions = gateway(&directory).await;
    sessions.users = Some(Users::new(Some(file.clone()), None, sessions.warehouse.clone()));
    let mut metadata = MetadataMap::new();
    metadata.insert("authorization", "Bearer ann:old".parse().unwrap());
    let line = lake_gateway_base::users::line("ann", "old").unwrap();
    let lines = [
        (lake_gateway_base::users::of_administrator(&line), User::Administrator),
        (line, User::Named("ann".to_owned())),
    ];
    for (line, expected) in lines {
        std::fs::write(&file, line).unwrap();
        let caller = sessions.user(&metadata, None, String::new()).await.unwrap();
        let client = Box::pin(sessions.client(caller, "1".to_owned(), None, None)).await.unwrap();
        assert_eq!(client.user(), expected);
    }
    for text in [lake_gateway_base::users::line("ann", "new").unwrap(), String::new()] {
        std::fs::write(&file, text).unwrap();
        let refused = sessions.user(&metadata, None, String::new()).await.unwrap_err();
        assert!(refused.message().contains("wrong password"), "{refused}");
    }
}
