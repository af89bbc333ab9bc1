"""`observe` of a stream. These tests pass on Spark 3.5 and 4.2, too."""
import datetime
import json
from decimal import Decimal

import pytest
from pyspark.errors import AnalysisException, IllegalArgumentException
from pyspark.sql import Observation, Row
from pyspark.sql import functions as F
from pyspark.sql.streaming import StreamingQueryListener
from streams import DEADLINE_SECONDS, put, wait_until


def numbers(spark):
    put("in/0.csv", "1\n2\n3\n")
    return spark.readStream.schema("n int").csv("in")


def run(frame, mode="append"):
    """The input rows and the metrics of the batch, as JSON has them."""
    query = frame.writeStream.outputMode(mode).format("noop").option("checkpointLocation", "checkpoint").trigger(availableNow=True).start()
    assert query.awaitTermination(DEADLINE_SECONDS)
    progress = query.recentProgress[0]
    progress = json.loads(progress.json) if hasattr(progress, "json") else progress
    return progress["numInputRows"], progress["observedMetrics"]


def test_metrics_count_the_rows_at_their_step_in_each_batch(spark):
    def frame():
        odd = numbers(spark).observe("read", F.count("*").alias("rows"), F.sum("n")).filter("n % 2 = 1")
        return odd.groupBy("n").count().observe("groups", F.sum("count").alias("rows"))

    assert run(frame(), "complete") == (3, {"read": {"rows": 3, "sum(n)": 6}, "groups": {"rows": 2}})
    put("in/1.csv", "5\n")
    assert run(frame(), "complete") == (1, {"read": {"rows": 1, "sum(n)": 5}, "groups": {"rows": 3}})


def test_the_sink_gets_the_rows_that_were_observed(spark):
    frame = numbers(spark).select(F.expr("uuid()").alias("id"), F.input_file_name()).observe("ids", F.max("id").alias("last"))
    query = frame.writeStream.format("memory").queryName("ids").trigger(availableNow=True).start()
    assert query.awaitTermination(DEADLINE_SECONDS)
    assert query.recentProgress[0]["observedMetrics"]["ids"]["last"] == max(row.id for row in spark.table("ids").collect())


def test_a_joined_table_and_a_stream_that_is_used_twice_are_observed(spark):
    stream = numbers(spark).observe("stream", F.count("*").alias("rows"))
    table = spark.range(2).toDF("n").observe("table", F.count("*").alias("rows"))
    assert run(stream.union(stream).join(table, "n"))[1] == {"stream": {"rows": 3}, "table": {"rows": 2}}


def test_listeners_get_values_of_their_types(spark):
    seen = []

    class Listener(StreamingQueryListener):
        def onQueryProgress(self, event):
            seen.append(event.progress.observedMetrics)

        onQueryStarted = onQueryIdle = onQueryTerminated = lambda self, event: None

    spark.streams.addListener(Listener())
    metrics = {"z": F.max(F.col("n").cast("decimal(5,2)")), "at": F.max(F.timestamp_seconds("n")), "pair": F.max(F.struct("n")),
               "none": F.max(F.when(F.col("n") > 5, 1)), "bytes": F.max(F.lit(b"ab"))}
    _, as_json = run(numbers(spark).observe("m", *(value.alias(name) for name, value in metrics.items())))
    assert list(as_json["m"].items()) == [("z", 3.0), ("at", "1970-01-01 00:00:03"), ("pair", {"n": 3}), ("none", None), ("bytes", "YWI=")]
    wait_until(lambda: seen)
    assert seen[0] == {"m": (Decimal("3.00"), datetime.datetime(1970, 1, 1, 0, 0, 3), Row(n=3), None, b"ab")}
    assert seen[0]["m"].pair.n == 3


def test_what_cannot_be_observed_is_refused(spark):
    stream = numbers(spark)
    with pytest.raises(IllegalArgumentException, match="Observation does not support streaming"):
        stream.observe(Observation(), F.count("*"))
    with pytest.raises(AnalysisException, match="aggregate"):
        run(stream.observe("m", F.col("n")))
    with pytest.raises(AnalysisException, match="DUPLICATED_METRICS_NAME"):
        run(stream.observe("m", F.count("*")).observe("m", F.sum("n")))
