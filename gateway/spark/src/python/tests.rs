//! Functions in real Python processes. `LAKE_TEST_PYTHON` names a Python with pyspark-client; `scripts/test` makes one.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use arrow::array::{Array as _, ArrayRef, AsArray as _};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use bytes::Bytes;
use lake_engine_warehouse::{Caller, Warehouse, WarehouseOptions};
use lake_gateway_base::held::Held;
use lake_proto::Fault;
use lake_spark_proto::common_inline_user_defined_function::Function as Sent;
use lake_spark_proto::data_type::{Kind, Unparsed};
use lake_spark_proto::expression::{ExprType, UnresolvedAttribute};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{
    Aggregate, CommonInlineUserDefinedFunction, DataType as SparkType, Expression, GroupMap, MapPartitions, Project,
    PythonUdf, Relation, Sql, aggregate,
};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::Pool;
use crate::client::Client;
use crate::files::Files;
use crate::lending::{lend, rows_of_query};
use crate::messages::encode;
use crate::part::{Query, frame_view};
use crate::translator::Translator;

const MEMORY: usize = 512 << 20;
const LONG: Duration = Duration::from_secs(60);

fn python() -> PathBuf {
    std::env::var_os("LAKE_TEST_PYTHON").expect("LAKE_TEST_PYTHON is not set: scripts/test sets it").into()
}

async fn client(longest_call: Option<Duration>) -> (TempDir, Client) {
    let directory = tempfile::tempdir().unwrap();
    let options = WarehouseOptions {
        root: directory.path().join("tables").display().to_string(),
        storage: BTreeMap::new(),
        cores: 2,
        memory_bytes: 256 << 20,
        spill_directory: directory.path().join("spill"),
    };
    std::fs::create_dir(directory.path().join("tables")).unwrap();
    let warehouse = Held::new(Warehouse::open(options).await.unwrap());
    let mut files = Files::default();
    files.python =
        longest_call.map(|limit| Pool::of_gateway(python(), MEMORY, limit, directory.path().join("work"), 2));
    let client = Client::new(&warehouse, &Arc::new(files), Caller::local("test"), &CancellationToken::new());
    (directory, client.unwrap())
}

/// The function `f` of this Python text, as a client sends it.
fn sent(number: i32, returns: &str, text: &str, arguments: &[&str]) -> CommonInlineUserDefinedFunction {
    let text = format!(
        "import sys\nfrom pyspark import cloudpickle\n{text}\n\
         sys.stdout.buffer.write(b'%d.%d ' % sys.version_info[:2] + cloudpickle.dumps((f, None)))"
    );
    let output = Command::new(python()).args(["-c", &text]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let space = output.stdout.iter().position(|byte| *byte == b' ').unwrap();
    let (version, command) = output.stdout.split_at(space);
    let returns = Kind::Unparsed(Unparsed { data_type_string: returns.to_owned() });
    let function = PythonUdf {
        output_type: Some(encode(&SparkType { kind: Some(returns) })),
        eval_type: number,
        command: Bytes::copy_from_slice(&command[1..]),
        python_ver: String::from_utf8(version.to_vec()).unwrap(),
        ..PythonUdf::default()
    };
    CommonInlineUserDefinedFunction {
        function_name: "f".to_owned(),
        deterministic: true,
        arguments: arguments.iter().map(|name| column(name)).collect(),
        function: Some(Sent::PythonUdf(function)),
        ..CommonInlineUserDefinedFunction::default()
    }
}

fn column(name: &str) -> Bytes {
    let column = UnresolvedAttribute { unparsed_identifier: name.to_owned(), ..UnresolvedAttribute::default() };
    encode(&Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), ..Expression::default() })
}

fn relation(kind: RelType) -> Bytes {
    encode(&Relation { rel_type: Some(kind), ..Relation::default() })
}

fn input() -> Option<Bytes> {
    let query = "SELECT * FROM (VALUES (1, 'a'), (2, 'b'), (3, 'b')) AS t(id, name)".to_owned();
    Some(relation(RelType::Sql(Sql { query, ..Sql::default() })))
}

fn call(function: CommonInlineUserDefinedFunction) -> Bytes {
    let kind = ExprType::CommonInlineUserDefinedFunction(function);
    encode(&Expression { expr_type: Some(kind), ..Expression::default() })
}

fn selected(function: CommonInlineUserDefinedFunction) -> Bytes {
    relation(RelType::Project(Project { input: input(), expressions: vec![call(function)] }))
}

async fn translate(client: &Client, relation: &Bytes) -> Result<Query, Fault> {
    Box::pin(Translator::new(client).translate(Some(relation))).await
}

/// The rows of a data frame as text, in their order.
async fn rows(client: &Client, relation: &Bytes) -> Result<Vec<String>, Fault> {
    texts(client, translate(client, relation).await?).await
}

async fn texts(client: &Client, query: Query) -> Result<Vec<String>, Fault> {
    let mut found = Vec::new();
    for batch in Box::pin(rows_of_query(client, query)).await?.batches {
        for row in 0..batch.num_rows() {
            let value = |column: &ArrayRef| {
                if column.logical_nulls().is_some_and(|nulls| nulls.is_null(row)) {
                    return "NULL".to_owned();
                }
                cast(column, &DataType::Utf8).unwrap().as_string::<i32>().value(row).to_owned()
            };
            found.push(batch.columns().iter().map(value).collect::<Vec<_>>().join(" "));
        }
    }
    found.sort_unstable();
    Ok(found)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_function_of_columns_gives_a_value_for_each_row() {
    let (_directory, client) = client(Some(LONG)).await;
    for (number, returns, text, expected) in [
        (100, "string", "f = lambda id, name: None if id == 2 else name * id", ["NULL", "a", "bbb"]),
        (101, "bigint", "f = lambda id, name: id + len(name)", ["2", "3", "4"]),
        (200, "bigint", "f = lambda id, name: id + name.str.len()", ["2", "3", "4"]),
        (204, "bigint", "def f(parts):\n    for id, name in parts: yield id * 2", ["2", "4", "6"]),
        (250, "bigint", "import pyarrow.compute as pc\nf = lambda id, name: pc.add(id, 1)", ["2", "3", "4"]),
    ] {
        let found = rows(&client, &selected(sent(number, returns, text, &["id", "name"]))).await.unwrap();
        assert_eq!(found, expected, "{number}: {text}");
    }
    let none = sent(100, "int", "f = lambda: 7", &[]);
    assert_eq!(rows(&client, &selected(none)).await.unwrap(), ["7", "7", "7"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_function_of_a_group_gives_one_value() {
    let (_directory, client) = client(Some(LONG)).await;
    let total = sent(202, "double", "f = lambda id: float(id.sum())", &["id"]);
    let group = Aggregate {
        input: input(),
        group_type: aggregate::GroupType::Groupby.into(),
        grouping_expressions: vec![column("name")],
        aggregate_expressions: vec![call(total)],
        ..Aggregate::default()
    };
    assert_eq!(rows(&client, &relation(RelType::Aggregate(group))).await.unwrap(), ["a 1.0", "b 5.0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_function_of_rows_gives_others() {
    let (_directory, client) = client(Some(LONG)).await;
    for (number, text) in [
        (205, "def f(parts):\n    for rows in parts: yield rows[rows.id > 1][['name', 'id']]"),
        (207, "def f(parts):\n    for rows in parts: yield rows.slice(1)"),
    ] {
        let func = Some(sent(number, "struct<id: bigint, name: string>", text, &[]));
        let map = RelType::MapPartitions(MapPartitions { input: input(), func, ..MapPartitions::default() });
        assert_eq!(rows(&client, &relation(map)).await.unwrap(), ["2 b", "3 b"], "{text}");
    }
    let text = "import pandas as pd\nf = lambda key, rows: pd.DataFrame({'name': [key[0]], 'n': [len(rows)]})";
    let group = GroupMap {
        input: input(),
        grouping_expressions: vec![column("name")],
        func: Some(sent(201, "struct<name: string, n: bigint>", text, &[])),
        ..GroupMap::default()
    };
    assert_eq!(rows(&client, &relation(RelType::GroupMap(group))).await.unwrap(), ["a 1", "b 2"]);
}

/// As `foreach` and `foreachPartition` send them.
#[tokio::test(flavor = "multi_thread")]
async fn a_function_that_gives_nothing_is_called_for_all_rows() {
    let (directory, client) = client(Some(LONG)).await;
    let path = directory.path().join("seen");
    let note = format!("def note(n):\n    with open('{}', 'a') as file: file.write(str(n))\n", path.display());
    let each = sent(100, "STRUCT<>", &format!("{note}def f(id): note(id)"), &["id"]);
    assert_eq!(rows(&client, &selected(each)).await.unwrap(), ["NULL", "NULL", "NULL"]);
    let text = format!("{note}def f(parts):\n    note(sum(len(rows) for rows in parts))\n    return iter([])");
    let func = Some(sent(207, "STRUCT<>", &text, &[]));
    let map = RelType::MapPartitions(MapPartitions { input: input(), func, ..MapPartitions::default() });
    assert!(rows(&client, &relation(map)).await.unwrap().is_empty());
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "1233");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_temporary_view_calls_the_functions_of_its_data_frame() {
    let (_directory, client) = client(Some(LONG)).await;
    let query = translate(&client, &selected(sent(100, "bigint", "f = lambda id: id + 1", &["id"]))).await.unwrap();
    let lent = lend(&client, &query.lent).await.unwrap();
    client.run_frame(&query, |root| frame_view(vec!["more".to_owned()], root, false), "").await.unwrap();
    let read = || texts(&client, Query::new("SELECT * FROM more WHERE `f(id)` > 2".to_owned()));
    assert_eq!(read().await.unwrap(), ["3", "4"]);
    drop(lent);
    assert!(read().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn what_goes_wrong_in_a_function_is_reported_and_the_next_one_runs() {
    let (_directory, client) = client(Some(Duration::from_secs(5))).await;
    for (text, code, expected) in [
        ("def f(id): return 1 / 0", "python-exception", "ZeroDivisionError: division by zero"),
        ("def f(id): return len(bytearray(4 << 30))", "python-exception", "MemoryError"),
        ("import os\ndef f(id): os._exit(1)", "python-lost", "has ended"),
        ("import time\ndef f(id): time.sleep(600)", "python-timeout", "--python-timeout"),
        ("def f(id): return id", "", ""),
    ] {
        match rows(&client, &selected(sent(100, "int", text, &["id"]))).await {
            Ok(found) => assert_eq!((found.len(), code), (3, ""), "{text}"),
            Err(fault) => assert!(fault.code == code && fault.message.contains(expected), "{text}: {fault}"),
        }
    }
    let mut other = sent(100, "int", "f = lambda id: id", &["id"]);
    if let Some(Sent::PythonUdf(function)) = &mut other.function {
        function.python_ver = "2.7".to_owned();
    }
    let fault = rows(&client, &selected(other)).await.unwrap_err();
    assert!(fault.code == "python-version" && fault.message.contains("2.7"), "{fault}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_function_sees_nothing_of_the_gateways_environment() {
    let (_directory, client) = client(Some(LONG)).await;
    let text = "import os\nf = lambda id: ' '.join(sorted(name for name in os.environ if name.startswith(('LAKE', 'CARGO', 'AWS'))))";
    assert_eq!(rows(&client, &selected(sent(100, "string", text, &["id"]))).await.unwrap(), ["", "", ""]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_function_ends_with_its_query() {
    let (directory, client) = client(Some(LONG)).await;
    let path = directory.path().join("pid");
    let text = format!(
        "import os, time\ndef f(id):\n    open('{0}.new', 'w').write(str(os.getpid()))\n    \
         os.rename('{0}.new', '{0}')\n    time.sleep(600)",
        path.display()
    );
    let endless = selected(sent(100, "int", &text, &["id"]));
    let begun = async {
        while !path.exists() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        found = rows(&client, &endless) => panic!("it ended: {found:?}"),
        begun = timeout(LONG, begun) => begun.unwrap(),
    }
    let group = std::fs::read_to_string(&path).unwrap().parse().unwrap();
    let group = rustix::process::Pid::from_raw(group).unwrap();
    let ended = async {
        while rustix::process::test_kill_process_group(group).is_ok() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(LONG, ended).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_python_the_refusal_names_the_option() {
    let (_directory, client) = client(None).await;
    let fault = rows(&client, &selected(sent(100, "int", "f = lambda id: id", &["id"]))).await.unwrap_err();
    assert!(fault.code == "spark-unsupported" && fault.message.contains("--python"), "{fault}");
}

/// What pyspark-client 4.3 sends, with other bytes for the pickled function.
#[tokio::test(flavor = "multi_thread")]
async fn a_column_is_named_after_its_function() {
    let (_directory, client) = client(Some(LONG)).await;
    for (name, sent, expected) in [
        (
            "df.select(plus('id'))",
            &b"\x0a\x02\x10\x01\x1a;\x0a\x0c\x0a\x02\x10\x00z\x06\x08\x00\x10\x03\x18\x01\x1a+z)\x0a\x04plus\x10\x01\x1a\x08\x12\x06\x0a\x02id\x18\x00\x22\x15\x0a\x02:\x00\x10d\x1a\x07pickled\x22\x043.11"[..],
            "plus(id)",
        ),
        (
            "df.groupBy('id').agg(mean('id'))",
            &b"\x0a\x02\x10\x05JH\x0a\x0c\x0a\x02\x10\x00z\x06\x08\x00\x10\x03\x18\x01\x10\x01\x1a\x08\x12\x06\x0a\x02id\x18\x00\x22,z*\x0a\x04mean\x10\x01\x1a\x08\x12\x06\x0a\x02id\x18\x00\x22\x16\x0a\x02J\x00\x10\xca\x01\x1a\x07pickled\x22\x043.11"[..],
            "mean(id)",
        ),
        (
            "df.mapInPandas(f, 'id bigint')",
            &b"\x0a\x02\x10\x07\xe2\x01F\x0a\x0c\x0a\x02\x10\x00z\x06\x08\x00\x10\x03\x18\x01\x124\x0a\x01f\x10\x01\x1a\x08\x12\x06\x0a\x02id\x18\x00\x22#\x0a\x0f\xaa\x01\x0c\x0a\x0a\x0a\x02id\x12\x02:\x00\x18\x01\x10\xcd\x01\x1a\x07pickled\x22\x043.11\x18\x00"[..],
            "id",
        ),
    ] {
        let query = translate(&client, &Bytes::copy_from_slice(sent)).await.unwrap();
let columns = Box::pin(crate::lending::columns_of_query(&client, query)).await.unwrap();
assert_eq!(columns.fields().last().unwrap().name(), expected, "{name}");
}
}
