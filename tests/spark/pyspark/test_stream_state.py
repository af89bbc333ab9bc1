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
