"""Values and tables that ClickHouse takes without an error, and does not keep as they are."""
import os
import pathlib
import subprocess
import urllib.parse
import urllib.request

import pytest
from project import Project

SERVER = pathlib.Path(__file__).parents[2] / "harness/rust/clickhouse.py"
PLAIN = "ENGINE MergeTree ORDER BY tuple()"


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    command = [os.environ["LAKE_TEST_CLICKHOUSE"], SERVER, tmp_path_factory.mktemp("clickhouse")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        yield f"http://{server.stdout.readline().split()[-1]}"
        server.kill()


def ask(url, sql):
    request = urllib.request.Request(f"{url}/?query={urllib.parse.quote(sql)}", b"", {"X-ClickHouse-Key": "right"})
    with urllib.request.urlopen(request) as answer:
        return answer.read().decode().strip()


@pytest.fixture
def export(url, tmp_path):
    def prepare(sql, definition):
        ask(url, "DROP TABLE IF EXISTS shop.t")
        if definition:
            ask(url, f"CREATE TABLE shop.t {definition}")
        project = Project(tmp_path)
        project.environment["PASSWORD"] = "right"
        project.job(f'[connection.c]\nkind = "clickhouse"\nurl = "{url}"\nuser = "lake"\npassword = {{ env = "PASSWORD" }}\n'
                    f'[[export]]\nname = "e"\nsql = "{sql}"\nconnection = "c"\ntable = "shop.t"\nmode = "replace"')
        return project
    return prepare


@pytest.mark.parametrize("day", ["0001-01-01", "1899-12-31", "1900-01-01", "1969-12-31", "2149-06-06", "2149-06-07", "2299-12-31",
                                 "9999-12-31"])
@pytest.mark.parametrize(("value", "kind"), [("date '{}'", None), ("timestamp '{}'", None), ("array(date '{}')", "Array(Date)")])
def test_a_day_arrives_where_the_server_has_it_and_is_refused_elsewhere(url, export, day, value, kind):
    project = export(f"SELECT {value.format(day)} AS v", kind and f"(v {kind}) {PLAIN}")
    scalar = "Date" if kind else "Date32" if value.startswith("date") else "DateTime64(6, 'UTC')"
    if day in ask(url, f"SELECT CAST('{day}' AS Nullable({scalar}))"):
        project.run()
        assert day in ask(url, "SELECT v FROM shop.t")
    else:
        project.fails("export-value")


def test_a_year_fits_a_table_that_is_partitioned_by_day(url, export):
    export("SELECT date_add(date '2024-01-01', int(id)) AS v FROM range(366)", f"(v Date) {PLAIN} PARTITION BY v").run()
    assert ask(url, "SELECT uniqExact(v) FROM shop.t") == "366"


@pytest.mark.parametrize("engine", ["Buffer(shop, behind, 1, 0, 0, 0, 0, 0, 0)", "Merge(shop, 'behind')", "Null"])
def test_a_table_without_rows_of_its_own_is_refused(url, export, engine):
    ask(url, f"CREATE OR REPLACE TABLE shop.behind (v Int32) {PLAIN}")
    export("SELECT 1 AS v", f"(v Int32) ENGINE {engine}").fails("export-table")
    assert ask(url, "SELECT count() FROM shop.behind") == "0"


def test_null_that_has_no_place_is_refused_or_named(export):
    export("SELECT array(1, NULL) AS v", f"(v Array(Int32)) {PLAIN}").fails("export-value")
    assert "empty list" in export("SELECT CAST(NULL AS array<int>) AS v", None).run()


def test_a_replicated_table_stays_and_gets_the_partitions_of_each_run(url, export):
    project = export("SELECT int(id) AS v FROM range(0, 3)", f"(v Int32) {PLAIN} PARTITION BY v")
    identity = "SELECT uuid FROM system.tables WHERE database = 'shop' AND startsWith(name, 't')"
    before = ask(url, identity)
    ask(url, "CREATE VIEW shop.as_replicated AS SELECT 1")
    try:
        project.run()
        project.write("job.toml", (project.folder / "job.toml").read_text().replace("0, 3", "2, 4"))
        assert "partition by partition" in project.run()
    finally:
        ask(url, "DROP VIEW shop.as_replicated")
    assert (ask(url, "SELECT v FROM shop.t ORDER BY v").split(), ask(url, identity)) == (["2", "3"], before)
