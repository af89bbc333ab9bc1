"""Spark Connect and Iceberg's catalogue, as other clients than PySpark and PyIceberg use them."""
import json
import urllib.error
import urllib.request
import uuid

import duckdb
import grpc
import pytest
from project import PROGRAMS, Project
from pyspark.sql import SparkSession
from pyspark.sql.connect import proto

import processes

SESSION = {"session_id": str(uuid.uuid4()), "user_context": proto.UserContext(user_id="ann")}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("gateway")


@pytest.fixture(scope="module")
def gateway(folder):
    for name in ("warehouse", "files"):
        (folder / name).mkdir()
    with processes.Gateway(folder, folder / "warehouse", "--allow-write", folder / "files", programs=PROGRAMS) as started:
        yield started


@pytest.fixture(scope="module")
def connect(gateway):
    limits = [("grpc.max_receive_message_length", -1), ("grpc.max_metadata_size", 8000), ("grpc.absolute_max_metadata_size", 8192)]
    with grpc.insecure_channel(gateway.ports["connect"], limits) as channel:
        yield proto.SparkConnectServiceStub(channel)


def execute(connect, text, operation=None):
    request = proto.ExecutePlanRequest(**SESSION, operation_id=operation, plan={"root": {"sql": {"query": text}}},
                                       request_options=[{"reattach_options": {"reattachable": True}}])
    return sum(response.arrow_batch.row_count for response in connect.ExecutePlan(request, timeout=60))


def test_a_client_that_releases_nothing_gets_all_rows(connect):
    assert execute(connect, "SELECT id FROM range(4000000)") == 4_000_000


def test_a_change_runs_once_although_its_operation_is_forgotten(connect, folder):
    operation = str(uuid.uuid4())
    execute(connect, "CREATE TABLE b.once (id int)")
    execute(connect, "INSERT INTO b.once VALUES (1)", operation)
    connect.ReleaseExecute(proto.ReleaseExecuteRequest(**SESSION, operation_id=operation, release_all={}))
    with pytest.raises(grpc.RpcError, match="spark-in-doubt"):
        execute(connect, "INSERT INTO b.once VALUES (1)", operation)
    assert Project(folder).rows("b.once") == [(1,)]


def test_a_long_error_arrives_in_any_alphabet(connect):
    with pytest.raises(grpc.RpcError) as caught:
        execute(connect, "SELECT raise_error(repeat('湖', 2000))")
    assert "湖" * 100 in caught.value.details()


def test_plain_files_of_pyspark_do_not_hide_nan(gateway, folder):
    spark = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
    spark.sql("SELECT double(v) AS v FROM VALUES ('1'), ('NaN') t(v)").write.parquet(str(folder / "files/nan"))
    spark.stop()
    assert duckdb.sql(f"SELECT count(*) FROM '{folder}/files/nan/*.parquet' WHERE v > 5").fetchall() == [(1,)]


def test_iceberg_answers_have_the_spellings_of_the_protocol(gateway, connect):
    def plan(path, agent="Java"):
        url = f"http://{gateway.ports['http']}/v1/namespaces/{path}/plan"
        try:
            return json.load(urllib.request.urlopen(urllib.request.Request(url, b"{}", {"User-Agent": agent})))
        except urllib.error.HTTPError as error:
            return json.load(error)["error"]["type"]

    execute(connect, "CREATE TABLE b.days PARTITIONED BY (d, t) AS SELECT 1 AS n, date'1970-01-03' AS d, timestamp_micros(5) AS t")
    for agent, partition in [("Java", ["1970-01-03", "1970-01-01T00:00:00.000005+00:00"]), ("PyIceberg/0.12.0", [2, 5])]:
        answer = plan("b/tables/days", agent)
        file = answer["file-scan-tasks"][0]["data-file"]
        assert answer["plan-id"] and (file["file-format"], file["partition"]) == ("parquet", partition)
    assert (plan("none/tables/days"), plan("b/tables/none")) == ("NoSuchNamespaceException", "NoSuchTableException")
