"""Large joins, sorts, exports and clustering run in several tasks without a setting, and give DuckDB's rows."""

import dataclasses
import itertools
import json
import sys
from collections.abc import Iterator
from typing import Any

import duckdb
import psycopg
import pyarrow
import pytest
from deltalake import DeltaTable, write_deltalake
from project import PROGRAMS, Project
from pyspark.sql import SparkSession

import processes

# A string counts as 24 bytes, so these short ones make `facts` worth two cores.
NOTES = [f"note{number}" for number in range(21)]
TABLES = {
    "facts": f"""SELECT i AS id, nullif(i * 7919 % 1000, 7) AS k, sha1(i::text) AS code,
                 {", ".join(f"chr(65 + (i % 26)::int) AS {note}" for note in NOTES)} FROM range(70000) t(i)""",
    "keys": "SELECT nullif(i * 30, 60) AS d FROM range(50) t(i)",
    "peers": "SELECT i AS id, i % 2 AS team FROM range(4200) t(i)",
}
# Reads all notes, and leaves few rows.
FACTS = f"(SELECT id, k FROM facts WHERE concat({', '.join(NOTES)}) < 'D')"
JOINS = {
    "left": f"SELECT d, id FROM keys LEFT JOIN {FACTS} f ON k = d",
    "full": f"SELECT d, id FROM {FACTS} f FULL JOIN keys ON k = d",
    "anti": f"SELECT d FROM keys WHERE NOT EXISTS (SELECT 1 FROM {FACTS} f WHERE k = d)",
    "between": f"SELECT d, id FROM keys LEFT JOIN {FACTS} f ON k BETWEEN d AND d + 2",
    "full_between": f"SELECT d, id FROM keys FULL JOIN {FACTS} f ON k BETWEEN d AND d + 2",
    "not_in": f"SELECT * FROM {FACTS} f WHERE k NOT IN (SELECT d FROM keys WHERE d > 100 GROUP BY d)",
    "not_in_null": f"SELECT * FROM {FACTS} f WHERE k NOT IN (SELECT d FROM keys)",
    "not_in_empty": f"SELECT * FROM {FACTS} f WHERE k NOT IN (SELECT d FROM keys WHERE d % 2 = 1)",
    "not_in_large": f"SELECT d FROM keys WHERE d NOT IN (SELECT k FROM {FACTS} f WHERE k IS NOT NULL)",
    "not_in_random": f"SELECT * FROM {FACTS} f WHERE k NOT IN (SELECT d FROM keys WHERE d > 100 + random())",
    "exploding": "SELECT a.id, count(*) AS n FROM peers a JOIN peers b ON a.team = b.team AND a.id > b.id + 4000 GROUP BY 1",
}
LIMITS = {
    "limit": f"SELECT id, k FROM {FACTS} f ORDER BY id DESC LIMIT 200",
    "hidden_key": f"SELECT id, k FROM (SELECT *, id % 99 AS o FROM {FACTS} f) g ORDER BY o, id LIMIT 200",
    "offset": f"SELECT id, k FROM {FACTS} f ORDER BY id DESC OFFSET 7900",
    "both": f"SELECT id, k FROM {FACTS} f ORDER BY id DESC LIMIT 200 OFFSET 50",
    "groups": f"SELECT max(id) AS id, k FROM {FACTS} f GROUP BY k ORDER BY 1 LIMIT 200",
}
# Each reads the rows `q` in a stage that is not the last.
ABOVE_LIMITS = {
    "groups": "SELECT id % 3 AS g, count(*) AS n, min(id) AS m FROM q GROUP BY 1",
    "window": "SELECT id, count(*) OVER (PARTITION BY k % 3 ORDER BY id) AS n FROM q",
    "join": "SELECT id, count(*) OVER (PARTITION BY d) AS n FROM q LEFT JOIN keys ON k = d",
    "large_join": f"SELECT q.id, count(*) AS n FROM q FULL JOIN {FACTS} g ON q.k = g.k GROUP BY 1",
    "union": "SELECT id, count(*) AS n FROM (SELECT id FROM q UNION ALL SELECT d FROM keys) u GROUP BY 1",
    "sort": "SELECT id, count(*) OVER (PARTITION BY k) AS n FROM (SELECT * FROM q ORDER BY id % 7, id LIMIT 20) r",
    "rank": "SELECT n % 3 AS g, min(id) AS m FROM (SELECT id, rank() OVER (ORDER BY id % 7) AS n FROM q) r GROUP BY 1",
}
Stage = dict[str, Any]


@dataclasses.dataclass
class Lake:
    project: Project
    cluster: processes.Cluster
    oracle: duckdb.DuckDBPyConnection

    def run(
        self, kind: str, name: str, sql: str, *options: str, **keys: object
    ) -> list[Stage]:
        sources = [
            f'[[source]]\nname = "{table}"\nformat = "delta"\npath = "{self.project.path("raw." + table)}"\n'
            for table in TABLES
            if table in sql
        ]
        step = [
            f"{key} = {json.dumps(value)}\n"
            for key, value in {"name": name, "sql": sql, **keys}.items()
        ]
        # A worker that a second attempt outruns is excluded for a minute, and later plans would be made for fewer cores.
        self.project.job(
            "".join(["speculation = false\n", *sources, f"[[{kind}]]\n", *step]),
            root=str(self.project.folder / "warehouse"),
            name=name,
        )
        return self.stages_of(
            "submit",
            "--master",
            self.cluster.url,
            "--deploy-mode",
            "client",
            *options,
            "job.toml",
        )

    def stages_of(self, *command: object) -> list[Stage]:
        before = {run["id"] for run in self.cluster.listed()}
        done = self.project.lake(*command)
        assert done.returncode == 0, done.stdout + done.stderr
        (run,) = {run["id"] for run in self.cluster.listed()} - before
        stages: list[Stage] = processes.wait_for(
            "stages", lambda: self.cluster.get(f"/api/v1/applications/{run}/stages")
        )
        return sorted(stages, key=lambda stage: stage["stageId"])

    def table(self, name: str, sql: str, *options: str, **keys: object) -> list[Stage]:
        stages = self.run(
            "table", f"out.{name}", sql, *options, mode="overwrite", **keys
        )
        assert (
            self.project.rows(f"out.{name}")
            == self.oracle.sql(f"FROM ({sql}) ORDER BY ALL").fetchall()
        )
        return stages

    def files(self, table: str, column: str) -> list[list[Any]]:
        """The values of each file in their order."""
        paths = DeltaTable(self.project.path(table)).file_uris()
        return sorted(
            [
                value
                for (value,) in self.oracle.sql(
                    f"SELECT {column} FROM '{path}'"
                ).fetchall()
            ]
            for path in paths
        )


@pytest.fixture(scope="module")
def lake(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    project = Project(tmp_path_factory.mktemp("plans"))
    with (
        duckdb.connect() as oracle,
        processes.Cluster(
            project.folder / "cluster",
            workers=3,
            memory="1g",
            programs=PROGRAMS,
            shares_work_dir=False,
            wrap=lambda _, command: [*command, "--python", sys.executable],
        ) as cluster,
    ):
        for name, sql in TABLES.items():
            oracle.execute(f"CREATE TABLE {name} AS {sql}")
            files = 6 if name == "facts" else 1
            for file in range(files):
                write_deltalake(
                    project.path(f"raw.{name}"),
                    oracle.sql(f"FROM {name} WHERE rowid % {files} = {file}"),
                    mode="append",
                )
        yield Lake(project, cluster, oracle)


def tasks(stages: list[Stage], operator: str) -> list[int]:
    return [stage["numTasks"] for stage in stages if operator in stage["details"]]


@pytest.mark.parametrize("name", JOINS)
def test_a_join_runs_in_several_tasks(lake: Lake, name: str) -> None:
    assert max(tasks(lake.table(name, JOINS[name]), "JoinExec")) >= 3


def test_sides_of_one_size_are_shuffled_and_not_broadcast(lake: Lake) -> None:
    stages = lake.table(
        "equal",
        "SELECT a.id FROM facts a JOIN facts b ON a.id = b.id AND "
        + " AND ".join(f"a.{note} <= b.{note}" for note in NOTES[:11]),
    )
    assert sum(stage["shuffleReadRecords"] for stage in stages) == 2 * 70_000


def test_a_worker_fetches_a_broadcast_once(lake: Lake) -> None:
    sql = f"SELECT id FROM (SELECT * FROM {FACTS} a UNION ALL SELECT -id, k FROM {FACTS} b) f JOIN keys ON k = d"
    last = lake.table("once", sql, "--conf", "job.engine.fused_stages=false")[-1]
    assert last["numTasks"] >= 6
    # Three copies, unless a worker has waited so long for its next task that it has dropped the table.
    assert 0 < last["shuffleReadRecords"] < 49 * last["numTasks"]


def test_a_sorted_table_has_files_with_ranges_of_their_own(lake: Lake) -> None:
    assert (
        lake.table("sorted", "SELECT * FROM facts ORDER BY code")[-1]["numTasks"] >= 3
    )
    files = lake.files("out.sorted", "code")
    assert len(files) == 2 and min(map(len, files)) > 25_000
    assert list(itertools.chain(*files)) == sorted(itertools.chain(*files))


def test_workers_sort_an_export_and_its_order_holds(lake: Lake) -> None:
    sql = "SELECT f.*, d FROM facts f LEFT JOIN keys ON k = d ORDER BY k DESC NULLS FIRST, note0, -id"
    path = lake.project.folder / "export.parquet"
    assert lake.run("export", "export", sql, path=str(path))[-1]["numTasks"] >= 3
    assert (
        lake.oracle.sql(f"FROM '{path}'").fetchall() == lake.oracle.sql(sql).fetchall()
    )


@pytest.mark.parametrize("above", ABOVE_LIMITS)
@pytest.mark.parametrize("limit", LIMITS)
def test_a_subquery_keeps_its_limit(lake: Lake, limit: str, above: str) -> None:
    sql = f"WITH q AS ({LIMITS[limit]}) {ABOVE_LIMITS[above]}"
    assert len(lake.table(f"{above}_of_{limit}", sql)) > 1


def test_a_small_sort_keeps_its_order_in_a_partitioned_table(lake: Lake) -> None:
    sql = f"SELECT id, id % 5 AS part FROM {FACTS} f ORDER BY id"
    assert len(lake.table("merged", sql, partition_by=["part"])) > 1
    files = lake.files("out.merged", "id")
    assert len(files) >= 5 and all(ids == sorted(ids) for ids in files)


def test_a_function_below_a_shuffle_gets_all_rows_in_order(lake: Lake) -> None:
    def summary(batches):
        ids = pyarrow.Table.from_batches(batches)["id"].to_pylist()
        yield pyarrow.record_batch({"n": [len(ids)], "is_sorted": [ids == sorted(ids)]})

    folder = lake.project.folder
    options = ["--master", lake.cluster.url, "--cluster-above=0", "--python", sys.executable]
    with (
        processes.Gateway(folder / "gateway", folder / "warehouse", *options, programs=PROGRAMS) as gateway,
        SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create() as spark,
    ):
        spark.table("raw.facts").createTempView("facts")
        rows = spark.sql(FACTS).orderBy("id").coalesce(1)
        found = rows.mapInArrow(summary, "n long, is_sorted boolean").distinct().collect()
    assert found == lake.oracle.sql(f"SELECT count(*), true FROM {FACTS}").fetchall()


def test_a_view_keeps_its_zone_and_its_mode_for_a_reader_in_another_language(lake: Lake) -> None:
    folder, options = lake.project.folder, ["--master", lake.cluster.url, "--cluster-above=0"]
    with (
        processes.Gateway(folder / "views", folder / "warehouse", *options, programs=PROGRAMS) as gateway,
        SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create() as spark,
        psycopg.connect(f"postgresql://reader@{gateway.ports['postgres']}/lake", autocommit=True) as reader,
    ):
        spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
        columns = "hour(timestamp_seconds(id % 60)) AS h, pmod(id, k) AS rest"
        spark.sql(f"CREATE VIEW raw.tokyo AS SELECT {columns} FROM raw.facts")
        assert reader.execute("SELECT DISTINCT h FROM raw.tokyo").fetchall() == [(9,)]
        with pytest.raises(psycopg.errors.DivisionByZero):
            reader.execute("SELECT max(rest) FROM raw.tokyo")


def test_sorted_strings_are_sent_once(lake: Lake) -> None:
    def served_bytes() -> float:
        name = "lake_worker_shuffle_served_bytes_total"
        return float(sum(worker.metric(name) for worker in lake.cluster.workers))

    before = served_bytes()
    done = lake.project.lake(
        *("sql", "--warehouse", lake.project.folder / "warehouse", "--output", "csv"),
        *("--master", lake.cluster.url, "--cluster-above", 0),
        "SELECT code FROM raw.facts ORDER BY code",
    )
    codes = lake.oracle.sql("SELECT code FROM facts ORDER BY code").fetchall()
    assert done.stdout.split()[1:] == [code for (code,) in codes], done.stderr
    assert 40 <= (served_bytes() - before) / len(codes) < 120


def test_several_tasks_cluster_one_run(lake: Lake) -> None:
    for file in range(3):
        write_deltalake(
            lake.project.path("out.clustered"),
            lake.oracle.sql(f"FROM facts WHERE id % 3 = {file}"),
            mode="append",
        )
    stages = lake.stages_of(
        "table",
        "optimize",
        "out.clustered",
        "--warehouse",
        lake.project.folder / "warehouse",
        "--cluster-by",
        "id",
        "--target-size",
        "4MiB",
        "--master",
        lake.cluster.url,
    )
    assert stages[-1]["numTasks"] >= 2
    first, second = lake.files("out.clustered", "id")
    assert sorted(first) + sorted(second) == list(range(70_000))


def test_the_writers_of_a_partitioned_table_sort_its_rows(lake: Lake) -> None:
    sql = "SELECT *, id % 5 AS part FROM facts ORDER BY code"
    stages = lake.table("parts", sql, partition_by=["part"])
    assert min(stage["numTasks"] for stage in stages) >= 2
    files = lake.files("out.parts", "code")
    assert len(files) == 5 and all(codes == sorted(codes) for codes in files)
