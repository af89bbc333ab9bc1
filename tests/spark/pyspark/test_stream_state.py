"""State that an earlier build has written still counts.

stream_state.json has the files of a checkpoint after its first batch, in Base64. Its entries never change: a new layout of state
gets a new one, which `LAKE_RECORD_STATE=1` adds for each query that has none.
"""
import base64
import json
import os
import pathlib

import pytest
from pyspark.sql import functions as F
from streams import drain

GOLDEN = pathlib.Path(__file__).with_name("stream_state.json")
# Each has its output mode, and is made of streams that have four rows in each batch.
QUERIES = {
    "partial aggregates": ("complete", lambda ticks: ticks().groupBy("key").agg(F.count("*"), F.sum("value"), F.avg("value"), F.min("timestamp"))),
    "input rows": ("complete", lambda ticks: ticks().groupBy("key").agg(F.collect_list("value"))),
    "keys": ("append", lambda ticks: ticks().select("key", (F.col("value") % 6).alias("rest")).distinct()),
    "join": ("append", lambda ticks: ticks().join(ticks().toDF("at", "other", "key"), "key")),
}


@pytest.mark.parametrize("name", QUERIES)
def test_a_query_goes_on_from_recorded_state(spark, name):
    def ticks():
        numbers = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 4).load()
        return numbers.withColumn("key", F.expr("concat('a key that is no short string ', value % 3)"))

    mode, query = QUERIES[name]
    drain(query(ticks), "new", mode)
    golden = json.loads(GOLDEN.read_text())
    if name not in golden and os.environ.get("LAKE_RECORD_STATE"):
        files = sorted(path for path in pathlib.Path("new").rglob("*") if path.is_file())
        golden[name] = {str(path.relative_to("new")): base64.b64encode(path.read_bytes()).decode() for path in files}
        GOLDEN.write_text(json.dumps(golden, indent=1) + "\n")
    assert any(path.startswith("lake-state/") for path in golden[name])
    for path, content in golden[name].items():
        pathlib.Path("old", path).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path("old", path).write_bytes(base64.b64decode(content))
    [(number, found)] = drain(query(ticks), "old", mode)
    assert found and [(number, found)] == drain(query(ticks), "new", mode)


@pytest.mark.parametrize("mode", ["append", "update"])
def test_small_batches_find_their_keys_in_a_large_state_and_leave_its_file(spark, mode):
    def add(start, end, step):
        spark.range(start, end, step, 1).selectExpr("nullif(concat('key ', id), 'key 0') AS key").write.save("keys", "delta", "append")

    add(0, 60_000, 1)
    keys = spark.readStream.option("maxFilesPerTrigger", 1).load("keys", "delta")
    query = keys.distinct().withColumn("count", F.lit(1)) if mode == "append" else keys.groupBy("key").count()
    drain(query, mode=mode)
    [large] = pathlib.Path("checkpoint/lake-state").iterdir()
    ends = range(3, 14)
    for end in ends:
        add(0, end * 30_000, 30_000)
    found = [dict(batch) for _, batch in drain(query, mode=mode)]
    counts = [{f"key {at * 30_000}" if at else None: end - max(at, 1) for at in range(end)} for end in ends]
    assert found == [{key: count for key, count in batch.items() if count == 1 or mode == "update"} for batch in counts]
    assert large.exists() and len(list(large.parent.iterdir())) < 6


def test_a_watermark_evicts_from_a_large_state(spark):
    for start, end in [(0, 60_000), (59_990, 60_010), (100_000, 100_001), (100_010, 100_011), (160_005, 160_006)]:
        spark.range(start, end, 1, 1).selectExpr("timestamp_seconds(id + 1) AS at").write.save("events", "delta", "append")
    events = spark.readStream.options(maxFilesPerTrigger=1, startingVersion=0).load("events", "delta").withWatermark("at", "100000 seconds")
    closed = drain(events.groupBy(F.window("at", "1 second")).count().selectExpr("unix_seconds(window.start) - 1", "count"))
    assert sorted(row for _, batch in closed for row in batch) == [(at, 1 + (59_990 <= at < 60_000)) for at in range(60_005)]


def test_a_join_finds_all_partners_in_a_large_state(spark):
    def add(side, start, end):
        spark.range(start, end).selectExpr("id % 30000 AS key", f"id AS {side}").write.save(side, "delta", "append")

    add("sent", 0, 60_000)
    add("paid", 0, 1)
    pairs = spark.readStream.load("sent", "delta").join(spark.readStream.load("paid", "delta"), "key")
    drain(pairs)
    add("sent", 60_000, 60_002)
    add("paid", 1, 2)
    assert drain(pairs) == [(1, [(0, 60_000, 0), (1, 1, 1), (1, 30_001, 1), (1, 60_001, 1)])]


def events(spark, name):
    return spark.readStream.load(name, "delta").withWatermark("at", "1000 seconds")


def add_events(spark, name, keys, seconds):
    spark.range(*keys).selectExpr("id AS key", f"timestamp_seconds({seconds}) AS at").write.save(name, "delta", "append")


@pytest.mark.parametrize("kind", ["left", "full", "semi"])
def test_an_outer_or_semi_join_rewrites_only_files_whose_rows_get_a_partner(spark, kind):
    def run(sent, paid, seconds=5000):
        add_events(spark, "sent", sent, seconds)
        add_events(spark, "paid", paid, seconds)
        pairs = events(spark, "sent").join(events(spark, "paid"), ["key", "at"], kind)
        return sorted(row[0] for _, batch in drain(pairs) for row in batch)

    assert run((0, 60_000), (0, 1)) == [0]
    large = max(pathlib.Path("checkpoint/lake-state").iterdir(), key=lambda file: file.stat().st_size)
    assert run((60_000, 60_002), (0, 1)) == ([] if kind == "semi" else [0])
    assert run((60_002, 60_003), (60_001, 60_004)) == [60_001, 60_002] and large.exists()
    assert run((0, 0), (1, 3)) == [1, 2]
    alone = {"left": [*range(3, 60_001)], "full": [*range(3, 60_001), 60_003], "semi": []}
    assert run((-1, 0), (-2, -1), 9000) == alone[kind]


def test_sessions_close_beside_a_large_state_and_leave_its_file(spark):
    def run(keys, seconds):
        add_events(spark, "clicks", keys, seconds)
        sessions = events(spark, "clicks").groupBy("key", F.session_window("at", "600 seconds")).count().drop("session_window")
        return sorted(row for _, batch in drain(sessions) for row in batch)

    assert run((0, 60_000), 5000) == []
    [large] = pathlib.Path("checkpoint/lake-state").iterdir()
    assert run((-1, 1), 4500) == []
    assert run((-2, -1), 6200) == [(-1, 1)] and large.exists()
    assert run((-3, -2), 6700) == [(key, 1 + (key == 0)) for key in range(60_000)]
