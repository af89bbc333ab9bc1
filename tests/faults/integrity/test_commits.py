"""Commits beside other writers, in an object store."""
import datetime
import json
import threading

import pytest
from bucket import Bucket

SPARK = json.dumps({"commitInfo": {"operation": "WRITE", "engineInfo": "Apache-Spark/3.5.1 Delta-Lake/3.2.0"}}).encode()


@pytest.fixture
def bucket(project):
    """Has the table b.t, with the row 1 in its version 1."""
    with Bucket() as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        project.environment["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{server.server_port}"
        project.job('[[table]]\nname = "b.t"\nmode = "append"\nsql = "SELECT 1 AS id"', root="s3://bucket/w")
        project.run()
        yield server
        server.shutdown()


def entry(version):
    return f"w/b/t/_delta_log/{version:020}.json"


def sql(project, text):
    result = project.lake("sql", "--output", "csv", text)
    assert result.returncode == 0, result.stderr
    return result.stdout.split()[1:]


def test_nothing_writes_to_a_store_that_ignores_conditions(project, bucket):
    bucket.has_conditions, before = False, set(bucket.objects)
    statements = ["INSERT INTO b.t VALUES (2)", "CREATE TABLE b.u (id int)", "CREATE TABLE b.u SHALLOW CLONE b.t", "TRUNCATE TABLE b.t",
                  "UPDATE b.t SET id = 2", "CREATE VIEW b.v AS SELECT 1 AS n"]
    for command in [*(["sql", text] for text in statements), ["table", "restore", "b.t", "--version", 0], ["table", "pin", "b.t", "p"]]:
        assert "store-unsafe" in project.lake(*command).stderr, command
    assert set(bucket.objects) == before and sql(project, "SELECT id FROM b.t") == ["1"]


@pytest.mark.parametrize(("statement", "expected", "is_blind"), [
    ("INSERT INTO b.t SELECT 7 WHERE NOT EXISTS (SELECT * FROM b.t WHERE id = 7)", "17", True),
    ("CREATE TEMPORARY VIEW v AS SELECT * FROM b.t; INSERT INTO b.t SELECT max(id) + 1 FROM v", "178", False),
    ("CREATE OR REPLACE TABLE b.t AS SELECT id + 1 AS id FROM b.t", "28", False),
    ("INSERT INTO b.t SELECT count(*) FROM b.t VERSION AS OF 0", "017", True),
])
def test_a_statement_that_reads_its_table_sees_the_commit_that_came_first(project, bucket, statement, expected, is_blind):
    bucket.before_commit.append(lambda: sql(project, "INSERT INTO b.t VALUES (7)"))
    sql(project, statement)
    assert sql(project, "SELECT id FROM b.t ORDER BY id") == list(expected)
    last, _ = bucket.objects.get(entry(3)) or bucket.objects[entry(2)]
    assert json.loads(last.splitlines()[0])["commitInfo"]["isBlindAppend"] == is_blind


def test_an_overwritten_commit_is_reported_once_and_spark_is_warned_of(project, bucket):
    assert "Spark" not in project.run() + project.run()
    bucket.put(entry(2), SPARK)
    assert "version 2 " in project.fails("commit-lost")
    assert "If-None-Match" in project.run()
    assert "If-None-Match" in project.lake("sql", "INSERT INTO b.t VALUES (2)").stderr
    bucket.put(entry(5), SPARK)
    assert "commit-lost" in project.lake("sql", "INSERT INTO b.t VALUES (3)").stderr


def test_old_receipts_go_and_a_copied_log_is_no_loss(project, bucket):
    [receipt] = [key for key in bucket.objects if "/receipts/" in key]
    bucket.objects[receipt] = (b"", bucket.objects[receipt][1] - datetime.timedelta(hours=1))
    project.run()
    assert receipt not in bucket.objects


def test_the_environment_sets_the_timeout_of_a_request(project, bucket):
    project.environment["AWS_TIMEOUT"] = "soon"
    assert "soon" in project.fails("storage")
