//! Clients of PostgreSQL, Arrow Flight SQL and Spark Connect read the tables that a job has written: psql, a driver, a client
//! of columns, what PySpark sends, and people with a browser.

mod catalog;
mod copying;
mod limits;
mod transactions;
mod writes;

use std::collections::BTreeMap;
use std::fs;
use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result};
use arrow::array::{ArrayRef, AsArray as _, Float64Array, Int64Array, RecordBatch};
use arrow::datatypes::Int64Type;
use arrow::ipc::reader::StreamReader;
use arrow_flight::FlightInfo;
use arrow_flight::sql::client::FlightSqlServiceClient;
use arrow_flight::sql::{
    CommandGetTables, CommandStatementIngest, TableDefinitionOptions, TableExistsOption, TableNotExistOption,
};
use futures::{TryStreamExt as _, stream};
use lake_spark_proto::execute_plan_request::{RequestOption, request_option};
use lake_spark_proto::execute_plan_response::{ResponseType, SqlCommandResult};
use lake_spark_proto::expression::{ExprType, UnresolvedAttribute};
use lake_spark_proto::join::JoinType;
use lake_spark_proto::plan::OpType;
use lake_spark_proto::read::{DataSource, ReadType};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::spark_connect_service_client::SparkConnectServiceClient;
use lake_spark_proto::write_operation::save_table::TableSaveMethod;
use lake_spark_proto::write_operation::{SaveMode, SaveTable, SaveType};
use lake_spark_proto::{
    Command as SparkCommand, ExecutePlanRequest, ExecutePlanResponse, Expression, Join, Plan, Read,
    ReattachExecuteRequest, ReattachOptions, Relation, Sample, ShowString, Sql, SqlCommand, StatApproxQuantile,
    StatCrosstab, StatFreqItems, Transpose, Unpivot, WriteOperation, command,
};
use lake_tests::cluster::Cluster;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::http::{Answer, get, request, request_over_tls, wait_for_words};
use lake_tests::process::{Process, binary, signal};
use lake_tests::s3::S3;
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};
use prost::Message as _;
use prost::bytes::{Bytes, BytesMut};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{IsNull, ToSql, Type};
use tokio_postgres::{Client, NoTls};
use tonic::transport::{Channel, Endpoint};
use tonic::{Status, Streaming};

/// A gateway over 1,000 numbers in 10 buckets.
struct Gateway {
    /// Has the warehouse.
    workspace: Workspace,
    process: Process,
    port: String,
}

impl Gateway {
    fn start(options: &[&str]) -> Result<Self> {
        let workspace = Workspace::with_numbers(1000)?;
        let job = workspace.job("numbers", NUMBERS)?;
        Submit::local().arg(job).run()?.succeeded()?;
        Self::over(workspace, options)
    }

    /// One over the warehouse that a workspace has.
    fn over(workspace: Workspace, options: &[&str]) -> Result<Self> {
        Self::with_variables(workspace, options, &BTreeMap::new())
    }

    fn with_variables(workspace: Workspace, options: &[&str], variables: &BTreeMap<String, String>) -> Result<Self> {
        let ports = ["--port", "0", "--flight-port", "0", "--connect-port", "0", "--http-port", "0"];
        let gateway = Submit::new().program(binary("lake")?).arg("gateway").args(ports).arg("--warehouse");
        let gateway =
            gateway.arg(workspace.path().join("warehouse")).arg("--work-dir").arg(workspace.path().join("work"));
        let mut process = gateway.args(options).envs(variables).start(workspace.path())?;
        let address = process.listening("postgres")?;
        let port = address.rsplit(':').next().context("an address without a port")?.to_owned();
        Ok(Self { workspace, process, port })
    }

    /// What psql prints for these statements or commands: rows without a frame, then its messages.
    fn psql(&self, commands: &[&str]) -> Result<(String, String)> {
        self.psql_as("ann", "", commands)
    }

    fn psql_as(&self, user: &str, password: &str, commands: &[&str]) -> Result<(String, String)> {
        let output = self.psql_command(user, password, commands).output().context("cannot run psql")?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok((text(&output.stdout), text(&output.stderr)))
    }

    fn psql_command(&self, user: &str, password: &str, commands: &[&str]) -> Command {
        let mut psql = Command::new("psql");
        psql.args(["-X", "-A", "-t", "-q", "-w", "-h", "127.0.0.1", "-d", "lake", "-p", &self.port, "-U", user]);
        psql.env("PGPASSWORD", password).env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
        for command in commands {
            psql.args(["-c", command]);
        }
        psql
    }

    /// A connection of a driver, which lives as long as the set of tasks.
    async fn connect(&self, tasks: &mut JoinSet<()>) -> Result<Client> {
        let address = format!("host=127.0.0.1 port={} user=ann dbname=lake", self.port);
        let (client, connection) = tokio_postgres::connect(&address, NoTls).await?;
        tasks.spawn(async move {
            if let Err(error) = connection.await {
                eprintln!("the connection has ended: {error}");
            }
        });
        Ok(client)
    }
}

#[test]
fn a_result_column_names_the_table_column_that_it_is() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        client
            .batch_execute("create view v as select numbers from gold.buckets; set search_path = gold, public")
            .await?;
        let union = "select bucket from buckets union select id from bronze.numbers";
        for (query, expected) in [
            ("select b.numbers as n, bucket + 1, v.* from buckets b, v", "buckets.numbers - v.numbers"),
            ("with buckets as (select 1 as bucket) select bucket from buckets", "-"),
            (union, "-"),
        ] {
            let mut found = Vec::new();
            for column in client.prepare(query).await?.columns() {
                let (table, number) = (column.table_oid().unwrap_or(0), column.column_id().unwrap_or(0));
                let lookup = format!(
                    "select relname || '.' || attname from pg_class c join pg_attribute on attrelid = c.oid \
                     where c.oid = {table} and attnum = {number}"
                );
                found.push(client.query_opt(&lookup, &[]).await?.map_or_else(|| "-".to_owned(), |row| row.get(0)));
            }
            assert_eq!(found.join(" "), expected, "{query}");
        }
        Ok(())
    })
}

#[test]
fn psql_lists_describes_and_reads_the_tables() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let rows = |commands: &[&str]| -> Result<String> {
        let (rows, messages) = gateway.psql(commands)?;
        assert_eq!(messages, "", "{commands:?}: {rows}");
        Ok(rows)
    };
    assert_eq!(rows(&["select bucket, numbers from gold.buckets order by bucket limit 2"])?, "0|100\n1|100\n");
    let undone = "begin; savepoint a; set timezone = 'Asia/Tokyo'; rollback to a; show timezone; commit; show timezone";
    assert_eq!(rows(&[undone])?, "UTC\nUTC\n");
    let values =
        "select 1.50::numeric(10,2), null, true, date '2026-02-28', 'a''b', 0.1::float8, interval '1 day 2 hours'";
    assert_eq!(rows(&[values])?, "1.50||t|2026-02-28|a'b|0.1|1 day 02:00:00\n");
    let written = "select format('%I = %L', 'Bucket', bucket) from gold.buckets where bucket = 1";
    assert_eq!(rows(&[written])?, "\"Bucket\" = '1'\n");
    assert_eq!(rows(&["select '\\x00ff'::bytea"])?, "\\x00ff\n");
    let pairs = "select id from bronze.numbers where (id, bucket) in (select bucket + 10, bucket from gold.buckets) \
                 order by id limit 2";
    assert_eq!(rows(&[pairs])?, "10\n11\n");

    let tables = rows(&["\\dt"])?;
    assert!(tables.contains("bronze|numbers|table|") && tables.contains("gold|buckets|table|"), "{tables}");
    let columns = rows(&["\\d gold.buckets"])?;
    assert!(columns.contains("bucket|bigint|") && columns.contains("numbers|bigint|"), "{columns}");
    assert!(rows(&["\\dn"])?.contains("gold|"));
    for command in ["\\l", "\\dv", "\\df", "\\du", "\\d+ bronze.numbers"] {
        rows(&[command])?;
    }

    for (query, expected) in [
        ("select bucket, count(*) from gold.buckets group by bucket order by count desc, bucket limit 1", "0|1\n"),
        ("select bucket::text from gold.buckets order by bucket + 0 limit 2", "0\n1\n"),
        ("select max, null, null from (select max(id) from bronze.numbers) as t fetch first row only", "1000||\n"),
        ("select every(id > 0), mod(7, 4) from bronze.numbers where id = any('{1,2}')", "t|3\n"),
        (
            "select pg_typeof(bucket), pg_typeof(0.5::float8), pg_typeof(array['a']), pg_typeof(null) from gold.buckets limit 2",
            "bigint|double precision|text[]|unknown\nbigint|double precision|text[]|unknown\n",
        ),
        // As Grafana lists tables.
        (
            "select case when quote_ident(table_schema) in (select trim(s[i]) from generate_series(1, 1) as i, \
             string_to_array(current_setting('search_path'), ',') s) then 'near' else 'far' end \
             from information_schema.tables where table_name = 'buckets'",
            "far\n",
        ),
        // The first statement of a connection that asks for a table by its name.
        ("select to_regclass('gold.buckets') is null, to_regclass('gold.nothing') is null", "f|t\n"),
    ] {
        assert_eq!(rows(&[query])?, expected, "{query}");
    }

    rows(&["create view gold.few as select bucket from gold.buckets where bucket < 3"])?;
    for query in
        ["select pg_get_viewdef('gold.few'::regclass)", "select definition from pg_views where viewname = 'few'"]
    {
        assert!(rows(&[query])?.contains("select bucket from gold.buckets where bucket < 3"), "{query}");
    }

    let schema = rows(&["set search_path to gold", "select current_schema()"])?;
    assert!(schema.ends_with("gold\n"), "{schema}");
    let second = rows(&["set search_path to gold, bronze", "select count(*) from numbers"])?;
    assert!(second.ends_with("1000\n"), "{second}");
    let both = "select current_setting('app.a') || current_setting('app.b')";
    let custom = rows(&["set app.a = '7'", "select set_config('app.b', '8', false)", both])?;
    assert!(custom.ends_with("8\n78\n"), "{custom}");
    let copied =
        rows(&["copy (select id from bronze.numbers order by id limit 2) to stdout with (format csv, header)"])?;
    assert_eq!(copied, "id\n1\n2\n");
    // Over a cursor.
    let fetched = rows(&["\\set FETCH_COUNT 300", "select id from bronze.numbers order by id"])?;
    assert_eq!((fetched.lines().count(), fetched.lines().last()), (1000, Some("1000")));

    let (_, message) = gateway.psql(&["select *\nfrom gold.bucket"])?;
    assert!(message.contains("ERROR:  there is no table 'gold.bucket'"), "{message}");
    assert!(message.contains("\nLINE 2: from gold.bucket\n             ^\n"), "{message}");
    assert!(gateway.process.terminate()?.success());
    Ok(())
}

#[test]
fn a_driver_gets_typed_values_parts_of_an_answer_and_an_end_to_its_statement() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let mut client = gateway.connect(&mut tasks).await?;
        let query = "select bucket, count(*), avg(id)::float8, 'x' || $2, array[1::int8, null] from bronze.numbers \
                     where id <= $1::int8 group by bucket order by bucket limit $3";
        let rows = client.query(query, &[&100_i64, &"y", &10_i64]).await?;
        let first = rows.first().context("no rows")?;
        assert_eq!(
            (rows.len(), first.try_get::<_, i64>(1)?, first.try_get::<_, String>(3)?),
            (10, 10, "xy".to_owned())
        );
        assert!(first.try_get::<_, f64>(2)? > 0.0);
        assert_eq!(first.try_get::<_, Vec<Option<i64>>>(4)?, [Some(1), None]);

        let with_unused = client.prepare_typed("select $1::int8", &[Type::INT8, Type::INT8]).await?;
        assert_eq!(client.query_one(&with_unused, &[&7_i64, &8_i64]).await?.try_get::<_, i64>(0)?, 7);

        let transaction = client.transaction().await?;
        let portal = transaction.bind("select id from bronze.numbers order by id", &[]).await?;
        for (limit, expected) in [(3, vec![1, 2, 3]), (2, vec![4, 5])] {
            let rows = transaction.query_portal(&portal, limit).await?;
            let ids = rows.iter().map(|row| row.try_get::<_, i64>(0)).collect::<Result<Vec<_>, _>>()?;
            assert_eq!(ids, expected);
        }
        assert_eq!(transaction.query_portal(&portal, 0).await?.len(), 995);
        transaction.commit().await?;

        // A request that comes before the statement has begun is for none, so there are several.
        let token = client.cancel_token();
        let endless = client.simple_query("select sum(value % 7) from generate_series(1, 1000000000000)");
        tokio::pin!(endless);
        let ended = loop {
            tokio::select! {
                ended = &mut endless => break ended,
                sent = token.cancel_query(NoTls) => sent?,
            }
        };
        let error = ended.err().context("an endless statement has ended")?;
        assert_eq!(error.code(), Some(&SqlState::QUERY_CANCELED), "{error:?}");
        assert!(!client.is_closed());
        Ok(())
    })
}

/// A parameter that is sent as text, whatever its type is.
#[derive(Debug)]
struct Written(&'static str);

impl ToSql for Written {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn std::error::Error + Sync + Send>> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> tokio_postgres::types::Format {
        tokio_postgres::types::Format::Text
    }

    tokio_postgres::types::to_sql_checked!();
}

#[test]
fn an_integer_times_a_parameter_has_the_type_that_the_driver_declared() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        let query = "select id * $1 as a, (id * $1)::text as b, (id * $1)::int8 as c from bronze.numbers \
                     where id > $1 order by id limit 1";
        for declared in [Type::NUMERIC, Type::FLOAT8] {
            let statement = client.prepare_typed(query, std::slice::from_ref(&declared)).await?;
            assert_eq!(statement.columns().first().context("no columns")?.type_(), &declared);
            let row = client.query_one(&statement, &[&Written("2.25")]).await?;
            assert_eq!((row.try_get::<_, &str>(1)?, row.try_get::<_, i64>(2)?), ("6.75", 7), "{declared}");
        }
        // Without a type it is an integer, as in PostgreSQL.
        let refused = client.query("select id * $1 from bronze.numbers", &[&Written("2.25")]).await;
        let error = refused.err().context("a fraction was taken for an integer")?;
        assert_eq!(error.code(), Some(&SqlState::INVALID_TEXT_REPRESENTATION), "{error:?}");
        Ok(())
    })
}

/// A connection of a client of Flight SQL.
async fn flight(gateway: &mut Gateway) -> Result<FlightSqlServiceClient<Channel>> {
    let address = gateway.process.listening("flight")?;
    Ok(FlightSqlServiceClient::new(Endpoint::from_shared(format!("http://{address}"))?.connect().await?))
}

/// The rows that are announced, from the gateway itself.
async fn rows(client: &mut FlightSqlServiceClient<Channel>, info: FlightInfo) -> Result<Vec<RecordBatch>> {
    let mut rows = Vec::new();
    for endpoint in info.endpoint {
        assert!(endpoint.location.is_empty());
        let part = client.do_get(endpoint.ticket.context("no ticket")?).await?;
        rows.extend(part.try_collect::<Vec<RecordBatch>>().await?);
    }
    Ok(rows)
}

fn numbers(batches: &[RecordBatch], column: usize) -> Vec<i64> {
    batches.iter().flat_map(|batch| batch.column(column).as_primitive::<Int64Type>().values().to_vec()).collect()
}

#[test]
fn an_ingest_that_sends_nothing_is_refused_with_a_remedy() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut client = flight(&mut gateway).await?;
        let refused = client.inner_mut().do_put(futures::stream::empty::<arrow_flight::FlightData>()).await;
        let status = refused.err().context("it was accepted")?;
        assert!(status.message().contains("an ingest without rows"), "{status}");
        Ok(())
    })
}

#[test]
fn a_client_of_columns_reads_binds_values_lists_tables_and_adds_one() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut client = flight(&mut gateway).await?;
        let query = "select bucket, numbers from gold.buckets order by bucket limit 2";
        let info = client.execute(query.to_owned(), None).await?;
        let found = rows(&mut client, info).await?;
        assert_eq!((numbers(&found, 0), numbers(&found, 1)), (vec![0, 1], vec![100, 100]));

        let query = "select id from bronze.numbers where id <= ? order by id";
        let mut statement = client.prepare(query.to_owned(), None).await?;
        for (most, expected) in [(2, vec![1, 2]), (3, vec![1, 2, 3])] {
            let value: ArrayRef = Arc::new(Int64Array::from(vec![most]));
            statement.set_parameters(RecordBatch::try_from_iter([("most", value)])?)?;
            let info = statement.execute().await?;
            assert_eq!(numbers(&rows(&mut client, info).await?, 0), expected);
        }
        statement.close().await?;

        let query = "select id from bronze.numbers where id >= ? order by id limit 1";
        let mut statement = client.prepare(query.to_owned(), None).await?;
        let least: ArrayRef = Arc::new(Float64Array::from(vec![1.25]));
        statement.set_parameters(RecordBatch::try_from_iter([("least", least)])?)?;
        let info = statement.execute().await?;
        assert_eq!(numbers(&rows(&mut client, info).await?, 0), [2]);

        let created = TableDefinitionOptions {
            if_not_exist: TableNotExistOption::Create.into(),
            if_exists: TableExistsOption::Fail.into(),
        };
        let command = CommandStatementIngest {
            table_definition_options: Some(created),
            table: "added".to_owned(),
            schema: Some("gold".to_owned()),
            ..CommandStatementIngest::default()
        };
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![7, 8, 9]));
        let batch = RecordBatch::try_from_iter([("id", ids)])?;
        assert_eq!(client.execute_ingest(command, stream::iter([Ok(batch)])).await?, 3);
        let info = client.execute("select id from gold.added order by id".to_owned(), None).await?;
        assert_eq!(numbers(&rows(&mut client, info).await?, 0), [7, 8, 9]);

        let pattern = Some("gold".to_owned());
        let asked = CommandGetTables { db_schema_filter_pattern: pattern, ..CommandGetTables::default() };
        let info = client.get_tables(asked).await?;
        let tables = rows(&mut client, info).await?;
        let names = tables.iter().flat_map(|batch| batch.column(2).as_string::<i32>().iter().flatten());
        assert_eq!(names.collect::<Vec<_>>(), ["added", "buckets"]);

        let error = client.execute("select * from gold.bucket".to_owned(), None).await.err().context("no error")?;
        assert!(error.to_string().contains("there is no table 'gold.bucket'"), "{error}");
        anyhow::Ok(())
    })?;
    let http = gateway.process.listening("http")?;
    let place = "/v1/namespaces/gold/tables/buckets";
    let table = request(&http, &format!("GET {place}"), &[], "")?.json()?;
    assert_eq!(table.pointer("/metadata/schemas/0/fields/0/name"), Some(&json!("bucket")), "{table}");
    let plan = request(&http, &format!("POST {place}/plan"), &[], "{}")?.json()?;
    let files = plan.get("file-scan-tasks").and_then(Value::as_array).context("no tasks")?;
    let rows = files.iter().filter_map(|file| file.pointer("/data-file/record-count")?.as_u64());
    assert_eq!(rows.sum::<u64>(), 10, "{plan}");
    for file in files {
        let path = file.pointer("/data-file/file-path").and_then(Value::as_str).context("no path")?;
        assert!(Path::new(path.trim_start_matches("file://")).is_file(), "{path}");
    }
    let metrics = get(&http, "/metrics")?;
    assert!(metrics.contains("lake_gateway_flight_failures_total{class=\"not-found\"} 1\n"), "{metrics}");
    assert!(gateway.process.terminate()?.success());
    Ok(())
}

/// What dbt-postgres sends for a model that is a table, for its next run, which only adds, for a snapshot, and for its docs.
const DBT: [&str; 16] = [
    "create schema if not exists \"shop\"",
    "BEGIN",
    "create table \"lake\".\"shop\".\"totals__dbt_tmp\" as (select bucket as id, numbers from \"lake\".\"gold\".\"buckets\");",
    "alter table \"lake\".\"shop\".\"totals__dbt_tmp\" rename to \"totals\"",
    "COMMIT",
    "drop table if exists \"lake\".\"shop\".\"totals__dbt_backup\" cascade",
    "BEGIN",
    "create temporary table \"totals__dbt_tmp150405\" as (select 3 as id, 7 as numbers union all select 11, 8);",
    "delete from \"lake\".\"shop\".\"totals\" where (id) in (select (id) from \"totals__dbt_tmp150405\"); \
     insert into \"lake\".\"shop\".\"totals\" (\"id\", \"numbers\") (select \"id\", \"numbers\" from \"totals__dbt_tmp150405\")",
    "COMMIT",
    "BEGIN",
    "update \"lake\".\"shop\".\"totals\" set numbers = DBT_INTERNAL_SOURCE.numbers + 1 \
     from \"totals__dbt_tmp150405\" as DBT_INTERNAL_SOURCE \
     where DBT_INTERNAL_SOURCE.id::text = \"lake\".\"shop\".\"totals\".id::text",
    "comment on table \"lake\".\"shop\".\"totals\" is $dbt_comment_literal_block$it's by bucket$dbt_comment_literal_block$;",
    "comment on column \"lake\".\"shop\".\"totals\".numbers is $dbt_comment_literal_block$how many$dbt_comment_literal_block$;",
    "COMMIT",
    "drop table if exists \"totals__dbt_tmp150405\" cascade",
];
/// How it finds out what there is.
const DBT_RELATIONS: &str = "select 'lake' as database, tablename as name, schemaname as schema, 'table' as type \
    from pg_tables where schemaname ilike 'shop' \
    union all select 'lake' as database, viewname as name, schemaname as schema, 'view' as type \
    from pg_views where schemaname ilike 'shop' \
    union all select 'lake' as database, matviewname as name, schemaname as schema, 'materialized_view' as type \
    from pg_matviews where schemaname ilike 'shop'";

#[test]
fn what_dbt_sends_makes_a_table_and_changes_it_in_transactions() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let (client, other) = (gateway.connect(&mut tasks).await?, gateway.connect(&mut tasks).await?);
        for statement in DBT {
            client.simple_query(statement).await.with_context(|| statement.to_owned())?;
        }
        let relations = other.query(DBT_RELATIONS, &[]).await?;
        let names = relations.iter().map(|row| row.try_get::<_, String>(1)).collect::<Result<Vec<_>, _>>()?;
        assert_eq!(names, ["totals"]);
        // Ten buckets of 100, of which one was replaced, and a new one.
        let totals = "select count(*), sum(numbers)::int8, obj_description('shop.totals'::regclass, 'pg_class') from shop.totals";
        let row = other.query_one(totals, &[]).await?;
        assert_eq!((row.try_get::<_, i64>(0)?, row.try_get::<_, i64>(1)?), (11, 917));
        assert_eq!(row.try_get::<_, String>(2)?, "it's by bucket");
        // The sum of a bigint is a numeric, and that of an integer a bigint.
        let sums = other.prepare("select sum(numbers::int8), sum(numbers::int4) from shop.totals").await?;
        let types: Vec<&str> = sums.columns().iter().map(|column| column.type_().name()).collect();
        assert_eq!(types, ["numeric", "int8"]);

        // A model that fails between two renames leaves the old table.
        client.simple_query("BEGIN; alter table shop.totals rename to old").await?;
        assert!(client.simple_query("select nothing from shop.old").await.is_err());
        client.simple_query("ROLLBACK").await?;
        assert_eq!(other.query("select id from shop.totals", &[]).await?.len(), 11);

        client.simple_query("create table shop.second as select 1 as id").await?;
        client.simple_query("BEGIN; delete from shop.totals; delete from shop.second").await?;
        client.simple_query("ROLLBACK").await?;
        assert_eq!(other.query("select id from shop.second", &[]).await?.len(), 1);
        assert_eq!(other.query("select id from shop.totals", &[]).await?.len(), 11);
        Ok(())
    })
}

const SESSION: &str = "0d1f0c5e-55b5-4c3a-9a8e-3f6f0b7d6c11";

/// A client of Spark Connect whose executions can be continued, as those of PySpark.
struct Spark(SparkConnectServiceClient<Channel>);

impl Spark {
    async fn execute(&mut self, operation: &str, plan: OpType) -> Result<Vec<ExecutePlanResponse>, Status> {
        let plan = Plan { op_type: Some(plan) };
        let options = request_option::RequestOption::ReattachOptions(ReattachOptions { reattachable: true });
        let request = ExecutePlanRequest {
            session_id: SESSION.to_owned(),
            operation_id: Some(operation.to_owned()),
            plan: Some(plan.encode_to_vec().into()),
            request_options: vec![RequestOption { request_option: Some(options) }],
            ..ExecutePlanRequest::default()
        };
        all(self.0.execute_plan(request).await?.into_inner()).await
    }

    /// The relation that `spark.sql(text)` gives.
    async fn sql(&mut self, operation: &str, text: &str) -> Result<Bytes, Status> {
        let query = Sql { query: text.to_owned(), ..Sql::default() };
        let relation = Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() };
        let command = SqlCommand { input: Some(relation.encode_to_vec().into()), ..SqlCommand::default() };
        let command = SparkCommand { command_type: Some(command::CommandType::SqlCommand(command)) };
        let responses = self.execute(operation, OpType::Command(command.encode_to_vec().into())).await?;
        let relation = responses.into_iter().find_map(|response| match response.response_type {
            Some(ResponseType::SqlCommandResult(SqlCommandResult { relation })) => relation,
            _ => None,
        });
        relation.ok_or_else(|| Status::not_found("no result"))
    }

    /// What `show()` prints for `spark.sql(text)`.
    async fn shown(&mut self, text: &str) -> Result<String> {
        let relation = self.sql(&format!("of {text}"), text).await?;
        self::text(&self.show(&format!("shown {text}"), relation).await?)
    }

    /// `spark.sql(text).write.format(format).mode("overwrite").options(**options)` and its end
    async fn overwrite(&mut self, text: &str, format: &str, to: SaveType, options: &[(&str, &str)]) -> Result<()> {
        let input = self.sql(&format!("rows {text}"), text).await?;
        let write = WriteOperation {
            input: Some(input),
            source: Some(format.to_owned()),
            save_type: Some(to),
            mode: SaveMode::Overwrite.into(),
            options: options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
            ..WriteOperation::default()
        };
        let write = SparkCommand { command_type: Some(command::CommandType::WriteOperation(write)) };
        self.execute(&format!("write {text}"), OpType::Command(write.encode_to_vec().into())).await?;
        Ok(())
    }

    /// The responses of `show()`.
    async fn show(&mut self, operation: &str, relation: Bytes) -> Result<Vec<ExecutePlanResponse>, Status> {
        let shown = ShowString { input: Some(relation), num_rows: 20, truncate: 0, vertical: false };
        let shown = Relation { rel_type: Some(RelType::ShowString(shown)), ..Relation::default() };
        self.execute(operation, OpType::Root(shown.encode_to_vec().into())).await
    }
}

async fn all(mut stream: Streaming<ExecutePlanResponse>) -> Result<Vec<ExecutePlanResponse>, Status> {
    let mut responses = Vec::new();
    while let Some(response) = stream.message().await? {
        responses.push(response);
    }
    Ok(responses)
}

/// The one text in these responses.
fn text(responses: &[ExecutePlanResponse]) -> Result<String> {
    let data = responses.iter().find_map(|response| match &response.response_type {
        Some(ResponseType::ArrowBatch(batch)) => Some(batch.data.clone()),
        _ => None,
    });
    let mut reader = StreamReader::try_new(Cursor::new(data.context("no rows")?), None)?;
    let batch = reader.next().context("no batch")??;
    Ok(batch.column(0).as_string::<i32>().value(0).to_owned())
}

#[test]
fn a_client_of_spark_connect_runs_sql_and_goes_on_after_its_connection_broke() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let address = gateway.process.listening("connect")?;
    Runtime::new()?.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        let query = spark.sql("1", "select bucket, numbers from gold.buckets order by bucket limit 2").await?;
        let responses = spark.show("2", query).await?;
        let expected = "+------+-------+\n|bucket|numbers|\n+------+-------+\n|0     |100    |\n|1     |100    |\n+------+-------+\n";
        assert_eq!(text(&responses)?, expected);

        let again = ReattachExecuteRequest {
            session_id: SESSION.to_owned(),
            operation_id: "2".to_owned(),
            last_response_id: responses.first().map(|response| response.response_id.clone()),
            ..ReattachExecuteRequest::default()
        };
        let rest = all(spark.0.reattach_execute(again).await?.into_inner()).await?;
        assert_eq!(Some(rest.as_slice()), responses.get(1..));
        assert!(matches!(rest.last().and_then(|last| last.response_type.as_ref()), Some(ResponseType::ResultComplete(_))));

        // As dbt asks for the tables of a schema.
        let tables = spark.sql("3", "show table extended in gold like '*'").await?;
        let tables = text(&spark.show("4", tables).await?)?;
        assert!(tables.contains("Provider: delta") && tables.contains(" |-- bucket: long (nullable = "), "{tables}");

        // As `df.join(df, "bucket", "left_semi").write.saveAsTable("gold.pairs")` sends it.
        let buckets = spark.sql("6", "select bucket, numbers from gold.buckets").await?;
        let join = Join {
            left: Some(buckets.clone()),
            right: Some(buckets),
            using_columns: vec!["bucket".to_owned()],
            join_type: JoinType::LeftSemi.into(),
            ..Join::default()
        };
        let join = Relation { rel_type: Some(RelType::Join(join)), ..Relation::default() };
        let save_method = TableSaveMethod::SaveAsTable.into();
        let table = SaveTable { table_name: "gold.pairs".to_owned(), save_method };
        let write = WriteOperation {
            input: Some(join.encode_to_vec().into()),
            save_type: Some(SaveType::Table(table)),
            ..WriteOperation::default()
        };
        let write = SparkCommand { command_type: Some(command::CommandType::WriteOperation(write)) };
        spark.execute("7", OpType::Command(write.encode_to_vec().into())).await?;
        let pairs = spark.sql("8", "select count(*) as pairs from gold.pairs").await?;
        assert_eq!(text(&spark.show("9", pairs).await?)?, "+-----+\n|pairs|\n+-----+\n|10   |\n+-----+\n");

        let error = spark.sql("5", "select * from gold.bucket").await.err().context("no error")?;
        assert!(error.message().starts_with("[TABLE_OR_VIEW_NOT_FOUND] there is no table 'gold.bucket'"), "{error}");
        anyhow::Ok(())
    })?;
    assert!(gateway.process.terminate()?.success());
    Ok(())
}

#[test]
fn a_session_of_spark_connect_goes_on_after_its_gateway_was_killed() -> Result<()> {
    let runtime = Runtime::new()?;
    let mut old = Gateway::start(&[])?;
    let address = old.process.listening("connect")?;
    runtime.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        spark.sql("view", "create temporary view few as select bucket from gold.buckets where bucket < 3").await?;
        anyhow::Ok(())
    })?;
    old.process.kill()?;

    let mut new = Gateway::over(old.workspace, &[])?;
    let address = new.process.listening("connect")?;
    runtime.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        assert_eq!(spark.shown("select count(*) as n from few").await?, "+---+\n|n  |\n+---+\n|3  |\n+---+\n");
        anyhow::Ok(())
    })
}

#[test]
fn data_frames_replace_partitions_and_rows_and_are_written_at_paths() -> Result<()> {
    let out = Workspace::new()?;
    let folder = out.path().join("out").display().to_string();
    let mut gateway = Gateway::start(&["--allow-write", &out.path().display().to_string()])?;
    let warehouse = gateway.workspace.path().join("warehouse").display().to_string();
    let address = gateway.process.listening("connect")?;
    Runtime::new()?.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        let made = "create table gold.parts partitioned by (p) as select 1 as p, 10 as a union all select 2, 20";
        spark.sql("make", made).await?;
        let sum = "select sum(a) as s from gold.parts";
        let one = |sum: i64| format!("+---+\n|s  |\n+---+\n|{sum:<3}|\n+---+\n");
        assert_eq!(spark.shown(sum).await?, one(30));

        // As dbt does it for the strategy insert_overwrite.
        spark.sql("set", "set spark.sql.sources.partitionOverwriteMode = DYNAMIC").await?;
        spark.sql("into", "insert overwrite table gold.parts partition (p) select 2 as p, 5 as a").await?;
        assert_eq!(spark.shown(&format!("{sum} where true")).await?, one(15));

        // A path of the warehouse is a table, whose rows with a condition are replaced.
        let table = SaveType::Path(format!("{warehouse}/gold/parts"));
        spark.overwrite("select 1 as p, 7 as a", "delta", table, &[("replaceWhere", "p = 1")]).await?;
        assert_eq!(spark.shown(&format!("select sum(a) as s from delta.`{warehouse}/gold/parts`")).await?, one(12));
        let history = spark.shown("describe history gold.parts limit 1").await?;
        assert!(history.contains("|WRITE"), "{history}");

        spark.overwrite("select 1 as n", "json", SaveType::Path(folder.clone()), &[]).await?;
        let elsewhere = SaveType::Path("/elsewhere/out".to_owned());
        let error = spark.overwrite("select 2 as n", "json", elsewhere, &[]).await.err().context("no error")?;
        assert!(error.to_string().contains("--allow-write"), "{error}");
        anyhow::Ok(())
    })?;
    let mut files: Vec<_> = fs::read_dir(&folder)?.collect::<Result<_, _>>()?;
    files.sort_by_key(fs::DirEntry::file_name);
    let [marker, file] = files.as_slice() else { anyhow::bail!("{files:?}") };
    assert_eq!(marker.file_name(), "_SUCCESS");
    assert_eq!(fs::read_to_string(file.path())?, "{\"n\":1}\n");
    Ok(())
}

#[test]
fn files_and_delta_tables_in_s3_are_used_by_their_paths_where_that_is_allowed() -> Result<()> {
    let (s3, workspace) = (S3::start(&["landing", "silver"])?, Workspace::new()?);
    fs::create_dir(workspace.path().join("warehouse"))?;
    fs::create_dir(s3.bucket_directory("landing").join("in"))?;
    fs::write(s3.bucket_directory("landing").join("in/a.json"), "{\"n\":7}\n")?;
    let options = ["--allow-local", "s3://landing/in", "--allow-write", "s3a://silver"];
    let mut gateway = Gateway::with_variables(workspace, &options, &s3.environment())?;
    let address = gateway.process.listening("connect")?;
    Runtime::new()?.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        let one = |n: i64| format!("+---+\n|n  |\n+---+\n|{n:<3}|\n+---+\n");
        let at = |path: &str| SaveType::Path(path.to_owned());
        let files = |path: &str| {
            let (format, paths) = (Some("json".to_owned()), vec![path.to_owned()]);
            let source = ReadType::DataSource(DataSource { format, paths, ..DataSource::default() });
            let read = Read { is_streaming: false, read_type: Some(source) };
            Bytes::from(Relation { rel_type: Some(RelType::Read(read)), ..Relation::default() }.encode_to_vec())
        };
        assert_eq!(text(&spark.show("in", files("s3a://landing/in/")).await?)?, one(7));
        spark.overwrite("select 1 as n", "json", at("s3a://silver/out"), &[]).await?;
        assert_eq!(text(&spark.show("out", files("s3://silver/out/")).await?)?, one(1));

        let table = "delta.`s3a://silver/Sales`";
        spark.overwrite("select 2 as n", "delta", at("s3a://silver/Sales"), &[]).await?;
        let merge =
            format!("merge into {table} as t using (select 3 as n) as s on t.n = s.n when not matched then insert *");
        spark.sql("merge", &merge).await?;
        assert_eq!(spark.shown(&format!("select sum(n) as n from {table}")).await?, one(5));

        for (rows, format, path, words) in [
            ("select 4 as n", "json", "s3a://landing/in/new", "--allow-write"),
            ("select 5 as n", "delta", "s3a://landing/in/new", "--allow-write"),
            ("select 6 as n", "json", "s3a://silver/Sales/new", "where a Delta table is"),
        ] {
            let error = spark.overwrite(rows, format, at(path), &[]).await.err().context("no error")?;
            assert!(error.to_string().contains(words), "{format} {path}: {error}");
        }
        let of_files = spark.show("above", files("s3a://landing")).await.err().context("no error")?;
        let of_table = spark.sql("beside", "select * from delta.`s3a://landing/t`").await.err().context("no error")?;
        for error in [of_files, of_table] {
            assert!(error.message().contains("--allow-local"), "{error}");
        }

        // Another program adds a file that is outside the folders.
        let log = s3.bucket_directory("silver").join("Sales/_delta_log");
        let next = (0..100).map(|version| log.join(format!("{version:020}.json"))).find(|commit| !commit.exists());
        let add = r#"{"add":{"path":"s3://landing/a.parquet","partitionValues":{},"size":1,"modificationTime":1,"dataChange":true}}"#;
        fs::write(next.context("the log has no end")?, add)?;
        for statement in [format!("select * from {table}"), format!("optimize {table}")] {
            let error = spark.sql(&statement, &statement).await.err().context("no error")?;
            assert!(error.message().contains("'s3://landing/a.parquet' cannot be read"), "{statement}: {error}");
        }
        anyhow::Ok(())
    })?;
    assert!(s3.bucket_directory("silver").join("Sales/_delta_log").is_dir());
    assert!(!s3.bucket_directory("landing").join("in/new").exists());
    Ok(())
}

#[test]
fn what_dbt_sends_makes_seeds_models_tests_snapshots_and_docs() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let address = gateway.process.listening("connect")?;
    Runtime::new()?.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        spark.sql("schema", "create schema if not exists shop").await?;
        let statements = include_str!("dbt.sql").split(";;").map(str::trim).filter(|statement| !statement.is_empty());
        for (number, statement) in statements.enumerate() {
            let done = spark.sql(&format!("dbt {number}"), statement).await;
            done.map_err(|status| anyhow::anyhow!("{statement}\n{}", status.message()))?;
        }
        for (query, expected) in [
            ("select count(*) as n, count(dbt_valid_to) as m from shop.orders_snapshot", "|3  |1  |"),
            ("select sum(orders) as n, count(*) as m from shop.daily", "|2  |2  |"),
            ("select count(*) as n, count(amount) as m from shop.recent", "|2  |1  |"),
        ] {
            let found = spark.shown(query).await?;
            assert!(found.contains(expected), "{query}: {found}");
        }
        let catalog = spark.sql("docs", "show table extended in shop like 'totals'").await?;
        let catalog = text(&spark.show("docs shown", catalog).await?)?;
        for words in ["Comment: What each customer's orders are worth", " |-- amount: double (nullable = true)"] {
            assert!(catalog.contains(words), "{catalog}");
        }
        anyhow::Ok(())
    })
}

#[test]
fn data_frames_are_reshaped_split_and_summed_up() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let address = gateway.process.listening("connect")?;
    Runtime::new()?.block_on(async {
        let mut spark = Spark(SparkConnectServiceClient::connect(format!("http://{address}")).await?);
        let input = Some(spark.sql("input", "select 'x' as k, 1 as a, 2 as b").await?);
        let (variable_column_name, value_column_name) = ("what".to_owned(), "value".to_owned());
        let column = UnresolvedAttribute { unparsed_identifier: "k".to_owned(), ..UnresolvedAttribute::default() };
        let column = Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), ..Expression::default() };
        let ids = vec![column.encode_to_vec().into()];
        let unpivot = Unpivot { input: input.clone(), ids, values: None, variable_column_name, value_column_name };
        let crosstab = StatCrosstab { input: input.clone(), col1: "k".to_owned(), col2: "a".to_owned() };
        let (cols, probabilities) = (vec!["b".to_owned()], vec![0.5]);
        let quantile =
            StatApproxQuantile { input: input.clone(), cols: cols.clone(), probabilities, relative_error: 0.0 };
        for (operation, kind, expected) in [
            ("unpivot", RelType::Unpivot(unpivot), "|x  |b   |2    |"),
            ("crosstab", RelType::Crosstab(crosstab), "|k_a|1  |\n+---+---+\n|x  |1  |"),
            (
                "transpose",
                RelType::Transpose(Transpose { input: input.clone(), index_columns: Vec::new() }),
                "|b  |2  |",
            ),
            ("quantile", RelType::ApproxQuantile(quantile), "|[[2.0]]"),
            ("items", RelType::FreqItems(StatFreqItems { input, cols, support: None }), "|[2]"),
        ] {
            let relation = Relation { rel_type: Some(kind), ..Relation::default() }.encode_to_vec().into();
            let found = text(&spark.show(operation, relation).await?)?;
            assert!(found.contains(expected), "{operation}: {found}");
        }

        let numbers = Some(spark.sql("numbers", "select id from bronze.numbers").await?);
        let mut rows = 0;
        for (operation, lower_bound, upper_bound) in [("first", 0.0, 0.3), ("second", 0.3, 1.0)] {
            let (seed, deterministic_order) = (Some(7), true);
            let input = numbers.clone();
            let sample = Sample { input, lower_bound, upper_bound, seed, deterministic_order, with_replacement: None };
            let sample = Relation { rel_type: Some(RelType::Sample(sample)), ..Relation::default() };
            let responses = spark.execute(operation, OpType::Root(sample.encode_to_vec().into())).await?;
            let found: i64 = responses
                .iter()
                .filter_map(|response| match &response.response_type {
                    Some(ResponseType::ArrowBatch(batch)) => Some(batch.row_count),
                    _ => None,
                })
                .sum();
            assert!((100..900).contains(&found), "{operation}: {found}");
            rows += found;
        }
        assert_eq!(rows, 1000);
        anyhow::Ok(())
    })
}

/// What a browser sends from a form of the page at `address`.
fn submit(address: &str, path: &str, token: &str, fields: &str, cookie: &str) -> Result<Answer> {
    let (origin, kind) = (format!("http://{address}"), "application/x-www-form-urlencoded");
    let headers = [("Origin", origin.as_str()), ("Content-Type", kind), ("Cookie", cookie)];
    request(address, &format!("POST {path}"), &headers, &format!("csrf={token}&{fields}"))
}

/// The token of the forms of a page.
fn token_of(page: &str) -> Result<String> {
    let (_, rest) = page.split_once("name=\"csrf\" value=\"").context("the page has no token")?;
    Ok(rest.split('"').next().unwrap_or_default().to_owned())
}

#[test]
fn people_ask_look_into_tables_and_cancel_in_a_browser() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let address = gateway.process.listening("http")?;
    let page = get(&address, "/?sql=select%201")?;
    let token = token_of(&page)?;
    assert!(page.contains("select 1</textarea>") && !page.contains("id=\"answer\""), "{page}");

    let pairs = "sql=select+'='||bucket+as+name,+numbers+from+gold.buckets+order+by+bucket";
    let answer = submit(&address, "/", &token, pairs, "")?;
    let page = answer.text()?;
    assert!(page.contains("<td>=0</td><td class=\"n\">100</td>") && page.contains("numbers by name"), "{page}");
    let file = submit(&address, "/download", &token, pairs, "")?;
    assert_eq!(file.header("content-type"), Some("text/csv; charset=utf-8"));
    assert!(file.text()?.contains("\"name\",\"numbers\"\r\n") && file.text()?.contains("\"'=0\",100\r\n"));
    let wrong = submit(&address, "/", &token, "sql=select+*%0D%0Afrom+gold.bucket", "")?;
    assert!(wrong.text()?.contains("line 2:\nfrom gold.bucket\n     ^"), "{}", wrong.text()?);
    let open = submit(&address, "/", &token, "sql=begin%3B+delete+from+gold.buckets", "")?;
    assert!(open.text()?.contains("write COMMIT at the end"), "{}", open.text()?);
    assert_eq!(submit(&address, "/", "other", "sql=drop+table+gold.buckets", "")?.status, 403);
    let headers = [("Origin", "http://other.example"), ("Content-Type", "application/x-www-form-urlencoded")];
    assert_eq!(request(&address, "POST /", &headers, &format!("csrf={token}&sql=select+1"))?.status, 403);

    assert!(get(&address, "/tables")?.contains("href=\"/tables/gold/buckets\""));
    let table = get(&address, "/tables/gold/buckets")?;
    assert!(table.contains("10 rows") && table.contains("First rows"), "{table}");
    let quarantine = "sql=create+table+gold.bad+as+select+1+as+id,+array['few']+as+_rules,+now()+as+_quarantined_at";
    assert_eq!(submit(&address, "/", &token, quarantine, "")?.status, 200);
    let quarantine = get(&address, "/tables/gold/bad")?;
    assert!(
        quarantine.contains("<td>few</td><td class=\"n\">1</td>") && quarantine.contains("Newest rows"),
        "{quarantine}"
    );
    let newest = get(&address, "/tables/gold/buckets/version")?;
    assert!(newest.contains("Rows that version") && newest.contains("Previous version"), "{newest}");
    assert!(get(&address, "/tables/gold/buckets/version?version=0")?.contains("There are none."));

    let endless = "select sum(value % 7) from generate_series(1, 1000000000000)";
    let asking = gateway.psql_command("ann", "", &[endless]).stderr(Stdio::piped()).spawn()?;
    let page = wait_for_words(&address, "/queries", &["generate_series", "/cancel\""])?;
    let (before, _) = page.split_once("/cancel\"").context("nothing runs")?;
    let path = before.rsplit('"').next().unwrap_or_default();
    wait_for_words(&address, path, &["AggregateExec"])?;
    assert_eq!(submit(&address, &format!("{path}/cancel"), &token, "", "")?.status, 303);
    let message = String::from_utf8(asking.wait_with_output()?.stderr)?;
    assert!(message.contains("cancelled on a page"), "{message}");
    assert!(get(&address, "/queries")?.contains("CANCELLED"));
    Ok(())
}

#[test]
fn the_http_port_has_the_certificate_of_the_others() -> Result<()> {
    let workspace = Workspace::new()?;
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let certificate = workspace.file("gate.pem", issued.cert.pem())?.display().to_string();
    let key = workspace.file("gate.key", issued.signing_key.serialize_pem())?.display().to_string();
    let users = workspace.file("users", user(&["ann"])?)?.display().to_string();
    let mut gateway = Gateway::start(&["--users", &users, "--tls-cert", &certificate, "--tls-key", &key])?;
    let http = gateway.process.listening("http")?;
    let ask = |path: &str, headers: &[(&str, &str)], body: &str| {
        request_over_tls(&http, issued.cert.der(), path, headers, body)
    };
    assert_eq!(ask("GET /healthz", &[], "")?.status, 200);
    assert_eq!(ask("GET /v1/namespaces", &[], "")?.status, 401);
    let origin = format!("https://{http}");
    let from_page = [("Origin", origin.as_str()), ("Content-Type", "application/x-www-form-urlencoded")];
    let signed_in = ask("POST /sign-in", &from_page, "user=ann&password=right")?;
    let cookie = signed_in.header("set-cookie").context("no cookie")?;
    assert!(signed_in.status == 303 && cookie.ends_with("; Secure"), "{}", signed_in.head);
    // A check of its health on the same host needs no certificate.
    assert_eq!(get(&http, "/healthz")?, "ok\n");
    Ok(())
}

#[test]
fn a_client_that_reads_nothing_for_long_loses_its_answer() -> Result<()> {
    let mut gateway = Gateway::start(&["--read-timeout", "1s"])?;
    let http = gateway.process.listening("http")?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let mut client = gateway.connect(&mut tasks).await?;
        let transaction = client.transaction().await?;
        let portal = transaction.bind("select value from generate_series(1, 100000000)", &[]).await?;
        assert_eq!(transaction.query_portal(&portal, 3).await?.len(), 3);
        wait_for_words(&http, "/metrics", &["lake_gateway_running_queries 0\n"])?;
        // Behind the rows that were made before.
        let error = transaction.query_portal(&portal, 0).await.err().context("the answer has gone on")?;
        assert_eq!(error.code(), Some(&SqlState::QUERY_CANCELED), "{error:?}");
        Ok(())
    })
}

/// Each of these would take hours, and holds memory until its last thread has left it.
#[test]
fn joins_that_give_no_rows_end_at_a_timeout_that_their_client_cannot_lift() -> Result<()> {
    let mut gateway = Gateway::start(&["--cores", "1", "--max-statement-timeout", "1s"])?;
    let http = gateway.process.listening("http")?;
    let sides = "from range(1000000) a(x), range(1000000) b(y)";
    let rejected = format!("select count(*) {sides} where md5((x + y)::text) = ''");
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        client.batch_execute("set statement_timeout = 0").await?;
        for sql in [
            format!("{rejected} and x % 2 = y % 2"),
            format!("select max(md5((x + y)::text)) {sides}"),
            format!("create table public.pairs as select x {sides} where md5((x + y)::text) = ''"),
            format!("declare pairs cursor with hold for {rejected}; fetch 1 from pairs"),
            rejected,
        ] {
            let ended = tokio::time::timeout(DEADLINE, client.batch_execute(&sql)).await?;
            let error = ended.err().context("the join has an answer")?;
            assert_eq!(error.code(), Some(&SqlState::QUERY_CANCELED), "{sql}: {error:?}");
            wait_for_words(
                &http,
                "/metrics",
                &["lake_gateway_running_queries 0\n", "lake_gateway_memory_reserved_bytes 0\n"],
            )?;
        }
        Ok(())
    })
}

#[test]
fn the_query_of_a_client_that_goes_away_ends() -> Result<()> {
    let mut gateway = Gateway::start(&[])?;
    let http = gateway.process.listening("http")?;
    let endless = ["select sum(value % 7) from generate_series(1, 1000000000000)"];
    let mut psql = gateway.psql_command("ann", "", &endless).spawn()?;
    let began = wait_for_words(&http, "/metrics", &["lake_gateway_running_queries 1\n"]);
    psql.kill()?;
    psql.wait()?;
    began?;
    wait_for_words(&http, "/metrics", &["lake_gateway_running_queries 0\n"])?;
    Ok(())
}

#[test]
fn psql_notices_nothing_when_the_leader_is_killed_under_its_query() -> Result<()> {
    // The worker stands still with the query's task until the leader is gone.
    let workspace = Workspace::with_numbers(1)?;
    let fired = workspace.path().join("fired");
    fs::create_dir(&fired)?;
    let builder = Cluster::builder().masters(3).env("LAKE_FAULT_POINTS", "task-before-rows=stop");
    let mut cluster = builder.env("LAKE_FAULT_DIR", &fired.display().to_string()).start(1)?;
    let url = cluster.master_url();
    let gateway = Gateway::start(&["--master", &url, "--cluster-above", "1"])?;
    let query = ["select count(*), sum(id) from bronze.numbers where id > 0"];
    let asked = gateway.psql_command("ann", "", &query).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let worker = wait_for("the worker to stand still", DEADLINE, || {
        let pid: u32 = fs::read_to_string(fired.join("task-before-rows.1")).ok()?.parse().ok()?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        status.contains("State:\tT").then_some(pid)
    })?;
    let leader = cluster.masters.leader()?;
    cluster.masters.kill(leader)?;
    signal(worker, Signal::CONT)?;
    let output = asked.wait_with_output()?;
    let (rows, messages) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
    assert_eq!((rows.as_str(), messages.as_str()), ("1000|500500\n", ""));
    Ok(())
}

#[test]
fn a_query_runs_where_its_own_size_says_whatever_came_before_it() -> Result<()> {
    let cluster = Cluster::builder().start(1)?;
    let (url, http) = (cluster.master_url(), cluster.masters.http_address(0)?);
    let gateway = Gateway::start(&["--master", &url, "--cluster-above", "1"])?;
    let above = |id: i32| format!("select sum(id) from bronze.numbers where id > {id}");
    // No file has an id above 5,000, so that query reads nothing.
    // Nor does this one with groups.
    let grouped = "select n % 2, count(*) from generate_series(1, 9) as t(n) where n > 0 group by 1 order by 1";
    let (rows, messages) = gateway.psql(&[&above(0), &above(999), &above(5_000), &above(998), grouped])?;
    assert_eq!((rows.as_str(), messages.as_str()), ("500500\n1000\n\n1999\n0|4\n1|5\n", ""));
    wait_for_words(http, "/metrics", &["lake_master_queries_total 3\n"]).map(drop)
}

#[test]
fn a_query_waits_for_an_open_answer_and_says_so() -> Result<()> {
    let mut gateway = Gateway::start(&["--max-queries", "1"])?;
    let http = gateway.process.listening("http")?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let mut client = gateway.connect(&mut tasks).await?;
        let transaction = client.transaction().await?;
        let portal = transaction.bind("select id from bronze.numbers order by id", &[]).await?;
        assert_eq!(transaction.query_portal(&portal, 3).await?.len(), 3);
        // It does not wait for itself.
        assert_eq!(transaction.query("select bucket from gold.buckets", &[]).await?.len(), 10);

        let count = ["select count(*) from bronze.numbers"];
        let waiting = gateway.psql_command("ann", "", &count).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        wait_for_words(&http, "/metrics", &["lake_gateway_running_queries 1\n", "lake_gateway_waiting_queries 1\n"])?;
        wait_for_words(&http, "/queries", &["WAITING, NUMBER 1"])?;
        transaction.commit().await?;
        let output = waiting.wait_with_output()?;
        let message = String::from_utf8(output.stderr)?;
        assert_eq!(String::from_utf8(output.stdout)?, "1000\n", "{message}");
        assert!(message.contains("NOTICE:  the query waits for others to end: it is number 1"), "{message}");
        Ok(())
    })
}

/// The line of a user whose password is `right`.
fn user(arguments: &[&str]) -> Result<Vec<u8>> {
    let mut user = Command::new(binary("lake")?);
    let user = user.args(["gateway", "user"]).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut user = user.spawn()?;
    user.stdin.take().context("no standard input")?.write_all(b"right\n")?;
    Ok(user.wait_with_output()?.stdout)
}

#[test]
fn with_the_first_grant_tables_are_closed_to_others_over_each_protocol() -> Result<()> {
    let workspace = Workspace::new()?;
    let lines = [user(&["root", "--admin"])?, user(&["ann"])?, user(&["bob"])?].concat();
    let users = workspace.file("users", lines)?.display().to_string();
    let mut gateway = Gateway::start(&["--users", &users])?;
    let read = "select count(*) from gold.buckets";
    let psql = |user: &str, command: &str| gateway.psql_as(user, "right", &[command]);
    let denied = |user: &str, command: &str| -> Result<()> {
        let (rows, message) = psql(user, command)?;
        assert!(rows.is_empty() && message.contains("permission denied for"), "{user}: {command}: {rows}{message}");
        Ok(())
    };
    assert_eq!(psql("bob", read)?.0, "10\n");
    denied("bob", "grant select on gold.buckets to bob")?;
    for grant in ["grant staff to ann", "grant usage on schema gold to staff", "grant select on gold.buckets to staff"]
    {
        let (output, notices) = psql("root", grant)?;
        let is_first = grant.starts_with("grant select");
        let has_new_name = grant.ends_with("ann");
        assert_eq!(
            (output.as_str(), notices.contains("jobs do not check"), notices.contains("check its spelling")),
            ("", is_first, has_new_name)
        );
        assert_eq!(notices.is_empty(), !is_first && !has_new_name, "{notices}");
    }
    assert_eq!(psql("ann", read)?.0, "10\n");
    for (user, command) in [("bob", read), ("ann", "delete from gold.buckets"), ("ann", "create table gold.t (a int)")]
    {
        denied(user, command)?;
    }
    let privileges = psql("ann", "\\dp gold.*")?;
    assert_eq!(privileges, ("gold|buckets|table|staff=r/lake||\n".to_owned(), String::new()));
    let asked =
        "select has_table_privilege('gold.buckets', 'select'), has_table_privilege('bob', 'gold.buckets', 'select')";
    assert_eq!(psql("ann", asked)?.0, "t|f\n");

    let http = gateway.process.listening("http")?;
    let table = "GET /v1/namespaces/gold/tables/buckets";
    // The names with the password, as the scheme Basic has them.
    for (header, status) in [("Basic YW5uOnJpZ2h0", 200), ("Basic Ym9iOnJpZ2h0", 403)] {
        assert_eq!(request(&http, table, &[("Authorization", header)], "")?.status, status, "{header}");
    }
    Runtime::new()?.block_on(async {
        for (user, is_allowed) in [("ann", true), ("bob", false)] {
            let mut client = flight(&mut gateway).await?;
            client.handshake(user, "right").await?;
            assert_eq!(client.execute(read.to_owned(), None).await.is_ok(), is_allowed, "{user}");
        }
        Ok(())
    })
}

/// The cookie of a browser in which this user has signed in.
fn sign_in(address: &str, user: &str) -> Result<String> {
    let answer = submit(address, "/sign-in", "", &format!("user={user}&password=right"), "")?;
    let cookie = answer.header("set-cookie").and_then(|cookie| cookie.split(';').next()).context("no cookie")?;
    Ok(cookie.to_owned())
}

#[test]
fn pages_have_the_rights_of_who_signed_in_and_an_administrator_cancels_for_others() -> Result<()> {
    let workspace = Workspace::new()?;
    let lines = [user(&["root", "--admin"])?, user(&["ann"])?, user(&["bob"])?].concat();
    let users = workspace.file("users", lines)?.display().to_string();
    let mut gateway = Gateway::start(&["--users", &users])?;
    let address = gateway.process.listening("http")?;
    let granted = gateway.psql_as("root", "right", &["grant select on gold.buckets to ann"])?;
    assert!(granted.0.is_empty() && granted.1.contains("jobs do not check these rights"), "{granted:?}");
    let (root, ann, bob) = (sign_in(&address, "root")?, sign_in(&address, "ann")?, sign_in(&address, "bob")?);
    let page = |cookie: &str, path: &str| -> Result<String> {
        Ok(request(&address, &format!("GET {path}"), &[("Cookie", cookie)], "")?.text()?.to_owned())
    };
    assert!(page(&ann, "/tables/gold/buckets")?.contains("10 rows"));
    let closed = page(&bob, "/tables/gold/buckets")?;
    assert!(closed.contains("permission denied for") && !closed.contains("10 rows"), "{closed}");
    let versions = "/tables/gold/buckets/versions";
    assert!(page(&ann, "/tables/gold/buckets")?.contains(versions));
    let seen = page(&ann, versions)?;
    assert!(seen.contains("/version?version=1") && !seen.contains("Go back"), "{seen}");
    let refused = submit(&address, versions, &token_of(&seen)?, "work=restore&version=0&seen=1&sure=yes", &ann)?;
    assert!(refused.text()?.contains("permission denied for"), "{}", refused.text()?);
    assert!(page(&bob, versions)?.contains("permission denied for"));
    let count = || gateway.psql_as("root", "right", &["select count(*) from gold.buckets"]);
    let token = token_of(&page(&root, versions)?)?;
    for (sure, words, rows) in [("", "would go back to version 0", "10\n"), ("&sure=yes", "is as version 0", "0\n")] {
        let fields = format!("work=restore&version=0&seen=1{sure}");
        let answer = submit(&address, versions, &token, &fields, &root)?;
        assert!(answer.text()?.contains(words), "{}", answer.text()?);
        assert_eq!(count()?.0, rows, "{words}");
    }
    let fields = "sql=delete+from+gold.buckets";
    let refused = submit(&address, "/", &token_of(&page(&ann, "/")?)?, fields, &ann)?;
    assert!(refused.text()?.contains("permission denied for"), "{}", refused.text()?);

    let endless = "select sum(value % 7) from generate_series(1, 1000000000000)";
    let asking = gateway.psql_command("ann", "right", &[endless]).stderr(Stdio::piped()).spawn()?;
    let path = wait_for("a statement that root can cancel", DEADLINE, || {
        let queries = page(&root, "/queries").ok()?;
        let (before, _) = queries.split_once("/cancel\"")?;
        before.rsplit('"').next().map(str::to_owned)
    })?;
    let others = page(&bob, "/queries")?;
    assert!(others.contains("of another user") && !others.contains("generate_series"), "{others}");
    let cancel = format!("{path}/cancel");
    assert_eq!(submit(&address, &cancel, &token_of(&others)?, "", &bob)?.status, 404);
    assert_eq!(submit(&address, &cancel, &token_of(&page(&root, "/queries")?)?, "", &root)?.status, 303);
    let message = String::from_utf8(asking.wait_with_output()?.stderr)?;
    assert!(message.contains("cancelled on a page"), "{message}");
    Ok(())
}

#[test]
fn a_browser_is_signed_out_when_its_user_is_removed_or_gets_another_password() -> Result<()> {
    let workspace = Workspace::new()?;
    let (root, ann, bob) = (user(&["root", "--admin"])?, user(&["ann"])?, user(&["bob"])?);
    let users = workspace.file("users", [root.clone(), ann.clone(), bob].concat())?.display().to_string();
    let mut gateway = Gateway::start(&["--users", &users])?;
    let address = gateway.process.listening("http")?;
    let cookies = [sign_in(&address, "root")?, sign_in(&address, "ann")?, sign_in(&address, "bob")?];
    let statuses = || -> Result<Vec<u16>> {
        let mut statuses = Vec::new();
        for cookie in &cookies {
            statuses.push(request(&address, "GET /queries", &[("Cookie", cookie.as_str())], "")?.status);
        }
        Ok(statuses)
    };
    assert_eq!(statuses()?, [200, 200, 200]);
    workspace.file("users", [root, ann, user(&["ann"])?].concat())?;
    assert_eq!(statuses()?, [200, 401, 401]);
    Ok(())
}

#[test]
fn open_logins_end_when_their_user_is_removed_or_gets_another_password() -> Result<()> {
    let workspace = Workspace::new()?;
    let (root, ann, bob) = (user(&["root", "--admin"])?, user(&["ann"])?, user(&["bob"])?);
    let users = workspace.file("users", [root.clone(), ann.clone(), bob].concat())?.display().to_string();
    let changed = [root, ann, user(&["ann"])?].concat();
    let mut gateway = Gateway::start(&["--users", &users])?;
    Runtime::new()?.block_on(async {
        let (mut tasks, mut logins) = (JoinSet::new(), Vec::new());
        for name in ["root", "ann", "bob"] {
            let address = format!("host=127.0.0.1 port={} user={name} password=right dbname=lake", gateway.port);
            let (driver, connection) = tokio_postgres::connect(&address, NoTls).await?;
            tasks.spawn(connection);
            let prepared = driver.prepare("select 1").await?;
            let mut columns = flight(&mut gateway).await?;
            columns.handshake(name, "right").await?;
            logins.push((name, driver, prepared, columns));
        }
        workspace.file("users", changed)?;
        for (name, driver, prepared, mut columns) in logins {
            let refused = match name {
                "ann" => driver.simple_query("select 1").await.err(),
                _ => driver.query(&prepared, &[]).await.err(),
            };
            let expected = (name != "root").then_some(SqlState::INVALID_AUTHORIZATION_SPECIFICATION);
            assert_eq!(refused.map(|error| error.code().cloned()), expected.map(Some), "{name}");
            assert_eq!(columns.execute("select 1".to_owned(), None).await.is_ok(), name == "root", "{name}");
        }
        Ok(())
    })
}

#[test]
fn other_hosts_need_users_and_users_their_password() -> Result<()> {
    let workspace = Workspace::new()?;
    let lake = binary("lake")?;
    let open = Submit::new().program(&lake).args(["gateway", "--port", "0", "--host", "0.0.0.0", "--warehouse"]);
    let open = open.arg(workspace.path()).run()?;
    assert!(open.code == 2 && open.stderr.contains("--users"), "{open}");

    let users = workspace.file("users", user(&["ann"])?)?.display().to_string();
    let mut gateway = Gateway::start(&["--users", &users])?;
    let query = ["select count(*) from bronze.numbers"];
    assert_eq!(gateway.psql_as("ann", "right", &query)?, ("1000\n".to_owned(), String::new()));
    for (user, password) in [("ann", "wrong"), ("bob", "right")] {
        let (rows, message) = gateway.psql_as(user, password, &query)?;
        let expected = format!("password authentication failed for user \"{user}\"");
        assert!(rows.is_empty() && message.contains(&expected), "{message}");
    }
    let address = gateway.process.listening("http")?;
    let form = request(&address, "GET /tables", &[], "")?;
    assert!(form.status == 401 && form.text()?.contains("name=\"back\" value=\"/tables\""), "{}", form.text()?);
    let back = submit(&address, "/sign-in", "", "user=ann&password=right&back=%2Ftables", "")?;
    assert_eq!(back.header("location"), Some("/tables"));
    assert_eq!(submit(&address, "/sign-in", "", "user=ann&password=wrong", "")?.status, 401);
    let cookie = sign_in(&address, "ann")?;
    let queries = request(&address, "GET /queries", &[("Cookie", cookie.as_str())], "")?;
    assert!(queries.status == 200 && queries.text()?.contains("from bronze.numbers"), "{}", queries.text()?);
    Runtime::new()?.block_on(async {
        let mut client = flight(&mut gateway).await?;
        assert!(client.execute("select 1".to_owned(), None).await.is_err());
        assert!(client.handshake("ann", "wrong").await.is_err());
        client.handshake("ann", "right").await?;
        let info = client.execute("select 1 as one".to_owned(), None).await?;
        assert_eq!(numbers(&rows(&mut client, info).await?, 0), [1]);
        Ok(())
    })
}
