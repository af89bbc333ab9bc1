//! Pipelines as programs describe them, run over a warehouse on disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{AsArray as _, RecordBatch};
use arrow::datatypes::Int64Type;
use futures::{StreamExt as _, TryStreamExt as _};
use lake_engine_driver::Resources;
use lake_engine_warehouse::{Answer, Caller, User, Warehouse, WarehouseOptions};
use lake_gateway_base::held::Held;
use lake_job::TableName;
use lake_spark_proto::command::CommandType as StreamCommand;
use lake_spark_proto::pipeline_command::define_flow::{Details, WriteRelationFlowDetails};
use lake_spark_proto::pipeline_command::{
    CreateDataflowGraph, DefineFlow, DefineOutput, DefineSqlGraphElements, StartRun,
};
use lake_spark_proto::plan::OpType;
use lake_spark_proto::read::{DataSource, NamedTable, ReadType};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::streaming_query_command::{AwaitTerminationCommand, Command};
use lake_spark_proto::streaming_query_command_result::{AwaitTerminationResult, ResultType};
use lake_spark_proto::write_stream_operation_start::{SinkDestination, Trigger};
use lake_spark_proto::{
    Deduplicate, Filter, OutputType, Plan, Range, Read, Relation, Sql, StreamingQueryCommand, WriteStreamOperationStart,
};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::owner::{Handover, NewTables};
use super::*;
use crate::answers::columns;
use crate::files::Files;
use crate::messages::encode;
use crate::plan::is_streaming;

/// A program with its session.
struct Program {
    client: Client,
    graph: String,
    directory: TempDir,
}

impl Program {
    /// Begins a pipeline.
    async fn begin() -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("lake")).unwrap();
        let warehouse = Held::new(Warehouse::open(options(&directory)).await.unwrap());
        let WarehouseOptions { cores, memory_bytes, spill_directory, .. } = options(&directory);
        let landing = directory.path().join("landing");
        std::fs::create_dir(&landing).unwrap();
        let mut files = Files::within(&landing.display().to_string(), "", &[]).unwrap();
        files.jobs = Some(Place::here(Resources { cores, memory_bytes, spill_directory }));
        let stopping = CancellationToken::new();
        let client = Client::new(&warehouse, &Arc::new(files), Caller::local("test"), &stopping).unwrap();
        Self { client, graph: String::new(), directory }.with_pipeline().await
    }

    /// One of this user, over the same warehouse.
    async fn of(self, user: &str) -> Self {
        let (user, stopping) = (User::Named(user.to_owned()), CancellationToken::new());
        let client =
            Client::new(&self.client.warehouse, &self.client.files, Caller::new(user, "test", None, "test"), &stopping)
                .unwrap();
        Self { client, ..self }.with_pipeline().await
    }

    async fn with_pipeline(mut self) -> Self {
        self.does(CommandType::CreateDataflowGraph(CreateDataflowGraph::default())).await.unwrap();
        self.graph = self.client.pipeline().as_ref().unwrap().id.clone();
        self
    }

    /// What the program hears of a command.
    async fn does(&self, command: CommandType) -> Result<Vec<String>, Fault> {
        let operation = operation();
        Box::pin(answer(&self.client, &operation, PipelineCommand { command_type: Some(command) })).await?;
        let event = |response| match response {
            ResponseType::PipelineEventResult(result) => result.event.unwrap().message,
            _ => None,
        };
        Ok(responses(&operation).await.into_iter().filter_map(event).collect())
    }

    /// The answer to a command about streams.
    async fn asks(&self, command: StreamCommand) -> Result<ResponseType, Fault> {
        let operation = operation();
        Box::pin(answer_stream(&self.client, &operation, command)).await?;
        // The last response only says that there are no more.
        Ok(responses(&operation).await.into_iter().rev().nth(1).unwrap())
    }

    /// `@dp.table` or another one over a data frame
    async fn defines(&self, name: &str, kind: OutputType, rows: RelType) {
        let (dataflow_graph_id, name) = (Some(self.graph.clone()), Some(name.to_owned()));
        let output = DefineOutput {
            dataflow_graph_id: dataflow_graph_id.clone(),
            output_name: name.clone(),
            output_type: Some(kind.into()),
            comment: Some("made by a pipeline".to_owned()),
            ..DefineOutput::default()
        };
        self.does(CommandType::DefineOutput(output)).await.unwrap();
        let relation = Some(relation(rows));
        let flow = DefineFlow {
            dataflow_graph_id,
            target_dataset_name: name,
            details: Some(Details::RelationFlowDetails(WriteRelationFlowDetails { relation })),
            ..DefineFlow::default()
        };
        self.does(CommandType::DefineFlow(flow)).await.unwrap();
    }

    async fn has_file(&self, text: &str) -> Result<(), Fault> {
        let file = DefineSqlGraphElements {
            dataflow_graph_id: Some(self.graph.clone()),
            sql_file_path: Some("a.sql".to_owned()),
            sql_text: Some(text.to_owned()),
        };
        self.does(CommandType::DefineSqlGraphElements(file)).await.map(drop)
    }

    async fn runs(&self, asked: StartRun) -> Result<Vec<String>, Fault> {
        let storage = Some("file:///shop/pipeline-storage".to_owned());
        self.does(CommandType::StartRun(StartRun { dataflow_graph_id: Some(self.graph.clone()), storage, ..asked }))
            .await
    }

    /// The numbers in the first column.
    async fn numbers(&self, query: &str) -> Vec<i64> {
        let Answer::Rows(rows) = self.client.run(query).await.unwrap() else { panic!("{query} gives no rows") };
        let batches: Vec<RecordBatch> = rows.try_collect().await.unwrap();
        batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec()).collect()
    }
}

fn operation() -> Arc<Operation> {
    let ids = ("s".to_owned(), "server".to_owned());
    Operation::new("o".to_owned(), Vec::new(), ids, true, CancellationToken::new())
}

async fn responses(operation: &Arc<Operation>) -> Vec<ResponseType> {
    operation.end(Ok(()));
    let responses: Vec<_> = operation.read(None).unwrap().collect().await;
    responses.into_iter().map(|response| response.unwrap().response_type.unwrap()).collect()
}

fn options(directory: &TempDir) -> WarehouseOptions {
    WarehouseOptions {
        root: directory.path().join("lake").display().to_string(),
        storage: BTreeMap::new(),
        cores: 1,
        memory_bytes: 256 << 20,
        spill_directory: directory.path().join("spill"),
    }
}

fn relation(kind: RelType) -> bytes::Bytes {
    encode(&Relation { rel_type: Some(kind), ..Relation::default() })
}

fn table(name: &str, is_streaming: bool) -> RelType {
    let named = NamedTable { unparsed_identifier: name.to_owned(), ..NamedTable::default() };
    RelType::Read(Read { is_streaming, read_type: Some(ReadType::NamedTable(named)) })
}

/// What `spark-pipelines init` makes, whose files come in any order.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_project_runs_as_it_is() {
    let program = Program::begin().await;
    program.has_file("CREATE MATERIALIZED VIEW even AS\nSELECT id FROM numbers\nWHERE id % 2 = 0\n").await.unwrap();
    let numbers = RelType::Range(Range { end: 10, step: 1, ..Range::default() });
    program.defines("numbers", OutputType::MaterializedView, numbers).await;

    let dry = program.runs(StartRun { dry: Some(true), ..StartRun::default() }).await.unwrap();
    assert_eq!(dry, ["Run is COMPLETED."]);
    assert!(!program.directory.path().join("lake/numbers").exists());

    let said = program.runs(StartRun::default()).await.unwrap();
    for expected in ["Flow numbers has COMPLETED: 10 rows.", "Flow even has COMPLETED: 5 rows.", "Run is COMPLETED."] {
        assert!(said.iter().any(|message| message == expected), "{expected} is not in {said:?}");
    }
    assert_eq!(program.numbers("SELECT id FROM even ORDER BY id").await, [0, 2, 4, 6, 8]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_streaming_table_adds_what_is_new_and_begins_again_when_that_is_asked_for() {
    let program = Program::begin().await;
    program.client.run("CREATE TABLE landing.orders AS SELECT CAST(1 AS BIGINT) AS id").await.unwrap();
    program.defines("gold.orders", OutputType::Table, table("landing.orders", true)).await;
    let all = Filter { input: Some(relation(table("gold.orders", false))), condition: None };
    program.defines("seen", OutputType::TemporaryView, RelType::Filter(all)).await;
    program.has_file("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM seen").await.unwrap();
    program.runs(StartRun::default()).await.unwrap();
    let entries = Warehouse::open(options(&program.directory)).await.unwrap().entries().await.unwrap();
    let orders = entries.iter().find(|entry| entry.name.to_string() == "gold.orders").unwrap();
    assert_eq!(orders.comment.as_deref(), Some("made by a pipeline"));

    program.client.run("DELETE FROM gold.orders").await.unwrap();
    program.client.run("INSERT INTO landing.orders SELECT CAST(2 AS BIGINT)").await.unwrap();
    program.runs(StartRun::default()).await.unwrap();
    assert_eq!(program.numbers("SELECT id FROM gold.orders").await, [2]);
    assert_eq!(program.numbers("SELECT n FROM counted").await, [1]);

    let anew = StartRun { full_refresh_selection: vec!["gold.orders".to_owned()], ..StartRun::default() };
    program.runs(anew).await.unwrap();
    assert_eq!(program.numbers("SELECT id FROM gold.orders ORDER BY id").await, [1, 2]);
    assert_eq!(program.numbers("SELECT n FROM counted").await, [1], "it was not selected");
}

#[tokio::test(flavor = "multi_thread")]
async fn names_mean_tables_of_the_pipeline_whatever_the_session_has() {
    let program = Program::begin().await;
    program.client.run("CREATE TABLE gold.numbers AS SELECT 'x' AS other").await.unwrap();
    program.client.set_schema("gold").unwrap();
    let numbers = RelType::Range(Range { end: 3, step: 1, ..Range::default() });
    program.defines("numbers", OutputType::MaterializedView, numbers).await;
    program.has_file("CREATE MATERIALIZED VIEW third AS SELECT id FROM numbers WHERE id = 2").await.unwrap();
    program.runs(StartRun::default()).await.unwrap();
    assert_eq!(program.numbers("SELECT id FROM default.third").await, [2]);

    program.client.add_view("Recent", Vec::new());
    program.has_file("CREATE MATERIALIZED VIEW copied AS SELECT * FROM recent").await.unwrap();
    let fault = program.runs(StartRun::default()).await.unwrap_err();
    assert!(fault.message.contains("the temporary view 'recent' of the session"), "{fault}");
}

/// The pipeline has a table of this name, and does not fill it in this run.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_run_reads_takes_the_right_to_it() {
    let program = Program::begin().await;
    for statement in [
        "CREATE TABLE landing.secret AS SELECT CAST(1 AS BIGINT) AS id",
        "CREATE SCHEMA gold",
        "GRANT CREATE ON SCHEMA gold TO ann",
    ] {
        program.client.run(statement).await.unwrap();
    }
    let program = program.of("ann").await;
    let numbers = RelType::Range(Range { end: 10, step: 1, ..Range::default() });
    program.defines("landing.secret", OutputType::MaterializedView, numbers).await;
    program.defines("gold.copy", OutputType::MaterializedView, table("landing.secret", false)).await;
    let copy = StartRun { refresh_selection: vec!["gold.copy".to_owned()], ..StartRun::default() };
    let fault = program.runs(copy).await.unwrap_err();
    assert!(fault.code == "no-right" && fault.message.contains("to read 'landing.secret'"), "{fault}");
    assert!(!program.directory.path().join("lake/gold/copy").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn new_tables_go_to_the_user_of_a_program_that_was_stopped() {
    let program = Program::begin().await;
    for statement in
        ["CREATE SCHEMA gold", "GRANT CREATE ON SCHEMA gold TO ann", "CREATE TABLE gold.made AS SELECT 1L AS id"]
    {
        program.client.run(statement).await.unwrap();
    }
    let program = program.of("ann").await;
    let query = "SELECT id FROM gold.made";
    assert_eq!(program.client.run(query).await.err().unwrap().code, "no-right");

    let name = |table: &str| TableName { schema: "gold".to_owned(), table: table.to_owned() };
    let (warehouse, user) = (program.client.warehouse.clone(), program.client.user());
    let new = NewTables { warehouse, user, names: vec![name("never_made"), name("made")] };
    let tasks = TaskTracker::new();
    drop(Handover::new(new, &tasks, Box::pin(std::future::ready(()))));
    tasks.close();
    tasks.wait().await;
    assert_eq!(program.numbers(query).await, [1]);
}

/// `spark.sql("SELECT * FROM STREAM landing.orders;")` as a view, of which a table reads what is new
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_goes_through_a_view() {
    let program = Program::begin().await;
    program.client.run("CREATE TABLE landing.orders AS SELECT CAST(1 AS BIGINT) AS id").await.unwrap();
    let arrived = Sql { query: "SELECT * FROM STREAM landing.orders;".to_owned(), ..Sql::default() };
    program.defines("arrived", OutputType::TemporaryView, RelType::Sql(arrived)).await;
    program.defines("gold.orders", OutputType::Table, table("arrived", true)).await;
    for id in [2, 3] {
        program.runs(StartRun::default()).await.unwrap();
        program.client.run(&format!("INSERT INTO landing.orders SELECT CAST({id} AS BIGINT)")).await.unwrap();
    }
    assert_eq!(program.numbers("SELECT id FROM gold.orders ORDER BY id").await, [1, 2]);
}

/// `spark.readStream.schema("id bigint").json("…/landing")`
#[tokio::test(flavor = "multi_thread")]
async fn each_file_of_a_folder_is_read_once() {
    let program = Program::begin().await;
    let landing = program.directory.path().join("landing");
    let files_with = |columns: &str, path: &std::path::Path, is_streaming| {
        let source = DataSource {
            format: Some("json".to_owned()),
            schema: Some(columns.to_owned()),
            paths: vec![path.display().to_string()],
            ..DataSource::default()
        };
        RelType::Read(Read { is_streaming, read_type: Some(ReadType::DataSource(source)) })
    };
    let files = |path: &std::path::Path, is_streaming| files_with("id bigint", path, is_streaming);
    std::fs::write(landing.join("a.json"), "{\"id\": 1}\n").unwrap();
    program.defines("arrived", OutputType::Table, files(&landing, true)).await;
    program.runs(StartRun::default()).await.unwrap();
    program.defines("all_rows", OutputType::MaterializedView, files(&landing, false)).await;
    // Its query is written before that of the first table, and reads the same folder in another way.
    program.defines("added", OutputType::Table, files_with("id bigint, name string", &landing, true)).await;
    std::fs::write(landing.join("b.json"), "{\"id\": 2}\n{\"id\": 3}\n").unwrap();
    program.runs(StartRun::default()).await.unwrap();
    for table in ["arrived", "all_rows", "added"] {
        assert_eq!(program.numbers(&format!("SELECT id FROM {table} ORDER BY id")).await, [1, 2, 3]);
    }

    program.defines("secret", OutputType::Table, files(program.directory.path(), true)).await;
    assert_eq!(program.runs(StartRun::default()).await.unwrap_err().code, "local-denied");
}

/// `spark.readStream.table("landing.orders").writeStream.trigger(availableNow=True).toTable("gold.orders")`
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_adds_what_is_new_to_a_table() {
    let program = Program::begin().await;
    for (table, id) in [("landing.orders", 1), ("gold.orders", 7)] {
        program.client.run(&format!("CREATE TABLE {table} AS SELECT CAST({id} AS BIGINT) AS id")).await.unwrap();
    }
    let orders = relation(table("landing.orders", true));
    let plan = encode(&Plan { op_type: Some(OpType::Root(orders.clone())) });
    assert!(is_streaming(&program.client, Some(&plan)).await.unwrap());
    assert_eq!(columns(&program.client, Some(plan)).await.unwrap().fields().len(), 1);

    let start = |trigger| {
        StreamCommand::WriteStreamOperationStart(WriteStreamOperationStart {
            input: Some(orders.clone()),
            sink_destination: Some(SinkDestination::TableName("gold.orders".to_owned())),
            trigger,
            ..WriteStreamOperationStart::default()
        })
    };
    let all = || start(Some(Trigger::AvailableNow(true)));
    program.asks(all()).await.unwrap();
    assert_eq!(program.numbers("SELECT id FROM gold.orders ORDER BY id").await, [1, 7]);
    program.client.run("DELETE FROM gold.orders").await.unwrap();
    program.client.run("INSERT INTO landing.orders SELECT CAST(2 AS BIGINT)").await.unwrap();
    let ResponseType::WriteStreamOperationStartResult(begun) = program.asks(all()).await.unwrap() else {
        panic!("no query has begun")
    };
    assert_eq!(program.numbers("SELECT id FROM gold.orders").await, [2]);

    let command = Some(Command::AwaitTermination(AwaitTerminationCommand::default()));
    let wait = StreamingQueryCommand { query_id: begun.query_id, command };
    let ResponseType::StreamingQueryCommandResult(ended) =
        program.asks(StreamCommand::StreamingQueryCommand(wait)).await.unwrap()
    else {
        panic!("no answer about the query")
    };
    let expected = ResultType::AwaitTermination(AwaitTerminationResult { terminated: true });
    assert_eq!(ended.result_type, Some(expected));

    let fault = program.asks(start(None)).await.unwrap_err();
    assert!(fault.message.contains("availableNow"), "{fault}");
}

/// `spark.readStream.table("landing.orders").distinct().writeStream.outputMode(mode).trigger(availableNow=True).start(path)`
#[tokio::test(flavor = "multi_thread")]
async fn the_output_mode_says_whether_a_stream_adds_rows_or_makes_its_table_anew() {
    let program = Program::begin().await;
    program.client.run("CREATE TABLE landing.orders AS SELECT 1L AS id").await.unwrap();
    let orders = relation(table("landing.orders", true));
    let ids = Deduplicate { input: Some(orders.clone()), all_columns_as_keys: Some(true), ..Deduplicate::default() };
    let ids = relation(RelType::Deduplicate(ids));
    let lake = program.directory.path().join("lake").display().to_string();
    let start = |rows: &bytes::Bytes, mode: &str, name: &str| {
        StreamCommand::WriteStreamOperationStart(WriteStreamOperationStart {
            input: Some(rows.clone()),
            output_mode: mode.to_owned(),
            sink_destination: Some(SinkDestination::Path(format!("{lake}/gold/{name}"))),
            trigger: Some(Trigger::AvailableNow(true)),
            ..WriteStreamOperationStart::default()
        })
    };
    for _ in 0..2 {
        program.asks(start(&ids, "complete", "ids")).await.unwrap();
        program.asks(start(&orders, "update", "orders")).await.unwrap();
        program.client.run("INSERT INTO landing.orders SELECT 1L UNION ALL SELECT 2L").await.unwrap();
    }
    assert_eq!(program.numbers("SELECT id FROM gold.ids ORDER BY id").await, [1, 2]);
    assert_eq!(program.numbers("SELECT id FROM gold.orders ORDER BY id").await, [1, 1, 2]);

    for (mode, words) in [("update", "outputMode(\"complete\")"), ("all", "no output mode")] {
        let fault = program.asks(start(&ids, mode, "other")).await.unwrap_err();
        assert!(fault.message.contains(words), "{mode}: {fault}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_run_is_refused_before_anything_is_written() {
    for (file, words) in [
        ("CREATE MATERIALIZED VIEW a AS SELECT * FROM b; CREATE MATERIALIZED VIEW b AS SELECT * FROM a", "in a circle"),
        ("CREATE STREAMING TABLE a AS SELECT 1 AS x", "reads no stream"),
        ("CREATE STREAMING TABLE a", "no query fills 'a'"),
        ("CREATE FLOW f AS INSERT INTO a BY NAME SELECT 1 AS x", "fills 'a', which the pipeline does not have"),
        ("CREATE MATERIALIZED VIEW a AS SELECT x FROM range(3)", "no column 'x'"),
        ("CREATE MATERIALIZED VIEW a AS SELECT * FROM nope.nope", "nope.nope"),
    ] {
        let program = Program::begin().await;
        program.has_file(&format!("CREATE MATERIALIZED VIEW good AS SELECT 1 AS x; {file}")).await.unwrap();
        let fault = program.runs(StartRun::default()).await.unwrap_err();
        assert!(fault.message.contains(words), "{file}: {fault}");
        assert!(!program.directory.path().join("lake/good").exists(), "{file}");
    }
    let program = Program::begin().await;
    let fault = program.has_file("CREATE TABLE a AS SELECT 1").await.unwrap_err();
    assert!(fault.message.starts_with("a.sql: "), "{fault}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_flows_of_a_table_are_united_by_the_names_of_their_columns() {
    let program = Program::begin().await;
    let file = "CREATE MATERIALIZED VIEW t AS SELECT 1L AS a, 2L AS B; \
                CREATE FLOW f AS INSERT INTO t BY NAME SELECT 3L AS b, 4L AS c";
    program.has_file(file).await.unwrap();
    program.runs(StartRun::default()).await.unwrap();
    assert_eq!(program.numbers("SELECT b * 10 + coalesce(a, c) FROM t ORDER BY 1").await, [21, 34]);
}
