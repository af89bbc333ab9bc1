"""Projects of spark-pipelines with topics, functions in Python and changes, run by Spark's own command."""
import json
import pathlib
import textwrap

import delta_reader
import pyspark
import pytest
from streams import put

HEAD = "from pyspark import pipelines as dp\nfrom pyspark.sql import SparkSession, functions as F\nspark = SparkSession.active()\n"
CHANGES = """
    @dp.temporary_view
    def changes():
        return spark.readStream.schema("id int, town string, op string, day int, n int").json("{folder}/in")

    dp.create_streaming_table("customers")
    dp.create_auto_cdc_flow("customers", "changes", {options})

    @dp.materialized_view
    def copied():
        return spark.read.table("customers").select("id", "town")
"""


@pytest.fixture
def pipeline(submit, tmp_path):
    """`pipeline(source, *words)` runs a project with this one file. Its tables are in spark-warehouse."""
    def run(source, *words):
        spec = {"name": "shop", "storage": f"file://{tmp_path}/storage", "libraries": [{"glob": {"include": "tables/**"}}]}
        put(tmp_path / "spark-pipeline.yml", json.dumps(spec))
        put(tmp_path / "tables/tables.py", HEAD + textwrap.dedent(source))
        return submit(pathlib.Path(pyspark.__file__).with_name("pipelines") / "cli.py", *words or ["run"])

    return run


def succeed(done):
    assert done.returncode == 0, done.stdout + done.stderr


def rows(folder, table, *columns):
    found = delta_reader.DeltaTable(folder / "spark-warehouse" / table).to_pyarrow_table(columns=list(columns) or None)
    return sorted(tuple(row.values()) for row in found.to_pylist())


def test_a_topic_passes_through_functions_once(pipeline, kafka, tmp_path):
    source = f"""
        @dp.table
        def bronze():
            return spark.readStream.format("kafka").options(**{kafka.options}, subscribe="orders", startingOffsets="earliest").load()

        @dp.table
        def silver():
            return spark.readStream.table("bronze").select(F.udf(lambda value: int(value) + 1, "int")("value").alias("n"))

        @dp.materialized_view
        def gold():
            return spark.read.table("silver").select(F.pandas_udf(lambda n: n * FACTOR, "int")("n").alias("n"))
    """
    kafka.send(2, 1)
    succeed(pipeline(source.replace("FACTOR", "1"), "dry-run"))
    assert not (tmp_path / "spark-warehouse/bronze").exists()
    succeed(pipeline(source.replace("FACTOR", "1")))
    kafka.send(1, 1)
    succeed(pipeline(source.replace("FACTOR", "1")))
    # Only the code is new.
    succeed(pipeline(source.replace("FACTOR", "10")))
    assert delta_reader.columns(tmp_path / "spark-warehouse/bronze") == ["key", "value", "topic", "partition", "offset", "timestamp", "timestampType"]
    assert rows(tmp_path, "bronze", "value", "topic", "timestampType") == [(value, "orders", 0) for value in (b"0", b"1", b"2")]
    assert (rows(tmp_path, "silver"), rows(tmp_path, "gold")) == ([(1,), (2,), (3,)], [(10,), (20,), (30,)])


def test_a_pipeline_does_not_promise_to_pass_over_lost_records(pipeline, kafka):
    done = pipeline(f"""
        @dp.table
        def bronze():
            return spark.readStream.format("kafka").options(**{kafka.options}, subscribe="orders", failOnDataLoss=False).load()
    """)
    assert done.returncode != 0 and "failOnDataLoss=false in a pipeline" in done.stderr, done.stderr


def test_changes_count_in_their_order_however_they_arrive(pipeline, tmp_path):
    options = """["id"], F.struct("day", "n"), apply_as_deletes="op = 'd'", except_column_list=["op", "day", "n"]"""
    # Each is id, town, op, day and n.
    runs = [([(1, "Graz", "u", 2, 0), (1, "Linz", "u", 1, 9), (2, "Wels", "u", 1, 0), (3, None, "d", 5, 0)], [(1, "Graz"), (2, "Wels")]),
            ([(1, "Graz", None, 2, 5), (2, None, "d", 1, 1), (3, "late", "u", 4, 0)], [(1, "Graz")]),
            ([(1, "late", "u", 2, 3), (2, "late", "u", 1, 0), (3, "Steyr", "u", 6, 0)], [(1, "Graz"), (3, "Steyr")])]
    for number, (changes, expected) in enumerate(runs):
        put(tmp_path / f"in/{number}.json", "\n".join(json.dumps(dict(zip(["id", "town", "op", "day", "n"], change))) for change in changes))
        succeed(pipeline(CHANGES.format(folder=tmp_path, options=options)))
        assert rows(tmp_path, "copied") == expected
    assert [name for name in delta_reader.columns(tmp_path / "spark-warehouse/customers") if not name.startswith("__spark_autocdc")] == ["id", "town"]


@pytest.mark.parametrize(("options", "message"), [
    ('["id"], "day", column_list=["town"]', "the key 'id' is not among the chosen columns"),
    ('["id"], "day", except_column_list=["opp"]', "has no column 'opp'"),
    ('["id"], "day", stored_as_scd_type=2', "stored_as_scd_type=2"),
])
def test_changes_that_cannot_be_applied_are_refused(pipeline, tmp_path, options, message):
    put(tmp_path / "in/0.json", "{}")
    done = pipeline(CHANGES.format(folder=tmp_path, options=options))
    assert done.returncode != 0 and message in done.stderr, done.stderr
