//! The queries of TPC-H, planned in both versions of jobs over the same tables.

use arrow::array::{ArrayRef, Int32Array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::physical_plan::ExecutionPlan;

use super::*;
use crate::planning::physical_plan;

/// The columns of each table, and how many rows it has here: those of the smallest tables, and as many times more as TPC-H
/// says.
const TABLES: [(&str, i32, &str); 8] = [
    ("region", 5, "r_regionkey BIGINT, r_name STRING, r_comment STRING"),
    ("nation", 25, "n_nationkey BIGINT, n_name STRING, n_regionkey BIGINT, n_comment STRING"),
    (
        "supplier",
        100,
        "s_suppkey BIGINT, s_name STRING, s_address STRING, s_nationkey BIGINT, s_phone STRING, s_acctbal DECIMAL(15,2),
         s_comment STRING",
    ),
    (
        "customer",
        1_500,
        "c_custkey BIGINT, c_name STRING, c_address STRING, c_nationkey BIGINT, c_phone STRING, c_acctbal DECIMAL(15,2),
         c_mktsegment STRING, c_comment STRING",
    ),
    (
        "part",
        2_000,
        "p_partkey BIGINT, p_name STRING, p_mfgr STRING, p_brand STRING, p_type STRING, p_size INT, p_container STRING,
         p_retailprice DECIMAL(15,2), p_comment STRING",
    ),
    (
        "partsupp",
        8_000,
        "ps_partkey BIGINT, ps_suppkey BIGINT, ps_availqty INT, ps_supplycost DECIMAL(15,2), ps_comment STRING",
    ),
    (
        "orders",
        15_000,
        "o_orderkey BIGINT, o_custkey BIGINT, o_orderstatus STRING, o_totalprice DECIMAL(15,2), o_orderdate DATE,
         o_orderpriority STRING, o_clerk STRING, o_shippriority INT, o_comment STRING",
    ),
    (
        "lineitem",
        60_000,
        "l_orderkey BIGINT, l_partkey BIGINT, l_suppkey BIGINT, l_linenumber INT, l_quantity DECIMAL(15,2),
         l_extendedprice DECIMAL(15,2), l_discount DECIMAL(15,2), l_tax DECIMAL(15,2), l_returnflag STRING,
         l_linestatus STRING, l_shipdate DATE, l_commitdate DATE, l_receiptdate DATE, l_shipinstruct STRING,
         l_shipmode STRING, l_comment STRING",
    ),
];

/// Others whose plans are easily worse in one version.
const OTHERS: [&str; 3] = [
    "SELECT l_shipmode, count(DISTINCT l_suppkey) AS suppliers, sum(l_linenumber) AS lines FROM lineitem GROUP BY l_shipmode",
    "SELECT count(*) AS n, sum(l_linenumber) AS lines FROM lineitem WHERE l_shipdate >= '1994-01-01'",
    "SELECT o_custkey, o_orderdate FROM (SELECT *, row_number() OVER (PARTITION BY o_custkey ORDER BY o_orderdate DESC) AS n
                                        FROM orders) AS o WHERE n = 1",
];

/// Operators that one version may have more of:
/// - A projection only computes columns. The casts of a version decide which parts are computed once for several columns.
const MAY_DIFFER: [&str; 1] = ["ProjectionExec"];

/// A table as a scan of Delta files gives it: its texts are views.
fn table(rows: i32, columns: &str) -> Arc<MemTable> {
    let DataType::Struct(fields) = lake_engine_functions::read_type(columns).unwrap() else { panic!("{columns}") };
    let numbers: ArrayRef = Arc::new(Int32Array::from_iter_values(0..rows));
    let (mut scanned, mut values) = (Vec::new(), Vec::new());
    for field in fields.iter() {
        let column = cast(&numbers, field.data_type()).unwrap();
        let is_text = *field.data_type() == DataType::Utf8;
        let column = if is_text { cast(&column, &DataType::Utf8View).unwrap() } else { column };
        scanned.push(Field::new(field.name(), column.data_type().clone(), true));
        values.push(column);
    }
    let schema = Arc::new(Schema::new(scanned));
    let batch = RecordBatch::try_new(schema.clone(), values).unwrap();
    Arc::new(MemTable::try_new(schema, vec![vec![batch]]).unwrap())
}

/// The names of all operators, each below that which it gives its rows to.
fn write_operators(plan: &Arc<dyn ExecutionPlan>, depth: usize, tree: &mut String) {
    let mut below = depth;
    if !MAY_DIFFER.contains(&plan.name()) {
        tree.push_str(&format!("{}{}\n", "  ".repeat(depth), plan.name()));
        below += 1;
    }
    plan.children().into_iter().for_each(|child| write_operators(child, below, tree));
}

async fn operators(session: &SessionContext, query: &str) -> String {
    let frame = match spark_sql::query(session, query).await {
        Ok(frame) => frame,
        Err(error) => return format!("no plan: {}", error.strip_backtrace()),
    };
    let plan = physical_plan(session, frame.logical_plan()).await.unwrap();
    let mut tree = String::new();
    write_operators(&plan, 0, &mut tree);
    tree
}

#[tokio::test]
async fn the_queries_of_tpch_have_the_same_operators_in_both_versions() {
    let spill = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, spill.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let (config, moment) = (|| session::cluster_config(4), DateTime::UNIX_EPOCH);
    let first = session::session_at(config(), runtime.clone(), stores.clone(), moment);
    let second = session::spark_at(config(), runtime, stores, moment, None).unwrap();
    for (name, rows, columns) in TABLES {
        let table = table(rows, columns);
        first.register_table(name, table.clone()).unwrap();
        second.register_table(name, table).unwrap();
    }
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../examples/tpch/sql");
    // The example's tables have a schema, and those here have none.
    let example =
        |number| std::fs::read_to_string(folder.join(format!("q{number:02}.sql"))).unwrap().replace("tpch.", "");
    let mut wrong = Vec::new();
    for query in (1..=22).map(example).chain(OTHERS.map(str::to_owned)) {
        let (expected, found) = (operators(&first, &query).await, operators(&second, &query).await);
        if found != expected || found.starts_with("no plan") {
            wrong.push(format!("{query}\nversion 1:\n{expected}\nversion 2:\n{found}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn both_uses_of_a_cte_have_the_same_first_stage_on_a_cluster() {
    let config = session::cluster_config(4);
    let session = session::spark_at(config, Arc::default(), Arc::default(), DateTime::UNIX_EPOCH, None).unwrap();
    session.register_table("t", table(50_000, "k INT, v INT")).unwrap();
    let query =
        "WITH c AS (SELECT k, sum(v) AS s FROM t GROUP BY k) SELECT a.s, b.k FROM c AS a JOIN c AS b ON a.k < b.s";
    let frame = spark_sql::query(&session, query).await.unwrap();
    let plan = physical_plan(&session, frame.logical_plan()).await.unwrap();
    let shown = datafusion::physical_plan::displayable(plan.as_ref()).indent(false).to_string();
    let partial: Vec<&str> = shown.lines().map(str::trim).filter(|line| line.contains("mode=Partial,")).collect();
    assert!(matches!(partial.as_slice(), [one, other] if one == other), "{shown}");
}
