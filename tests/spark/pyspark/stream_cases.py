"""Streams over files, batch by batch. Run with Apache Spark, this program records its answers in stream_cases.json."""

import json
import os
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.window import Window

ANSWERS = Path(__file__).with_suffix(".json")
SCHEMA = "id STRING, at TIMESTAMP, n INT"
# Each step is a file, and each word a row: id, time of day, number. A dash is NULL.
EVENTS = ["a,10:05,1 a,10:05,1 b,10:50,2 -,10:20,3", "b,10:50,2 c,11:30,4 a,10:41,- d,-,7", "d,10:10,8 a,11:20,5 a,11:21,6 -,11:25,9",
          "e,12:20,16 c,11:30,4", "a,12:15,1 c,14:00,2"]
CLICKS = ["a,10:10,10 x,10:30,11", "b,11:20,12 b,11:21,13 -,11:22,0", "a,10:06,14 c,11:30,15", "a,11:45,16 y,12:30,17", "z,15:00,18"]


@dataclass
class Case:
    # From the streams `events` and `clicks`, the second of which is read only where `has_clicks`.
    query: Callable[..., Any]
    mode: str = "append"
    has_clicks: bool = False
    # All files are there at the start, so no batch without data comes between them.
    is_backlog: bool = False
    settings: dict[str, str] = field(default_factory=dict)


def marked(frame: Any, delay: str = "10 minutes") -> Any:
    return frame.withWatermark("at", delay)


def hours(frame: Any) -> Any:
    return frame.groupBy(F.window("at", "1 hour")).agg(F.sum("n").alias("total"), F.count("*").alias("rows"))


def within_half_an_hour(how: str, condition: str = "c.at >= e.at AND c.at <= e.at + INTERVAL 30 MINUTES") -> Callable[..., Any]:
    return lambda e, c: marked(e).alias("e").join(marked(c, "5 minutes").alias("c"), F.expr(f"e.id = c.id AND {condition}"), how)


def names(frame: Any) -> Any:
    return frame.sparkSession.createDataFrame([("a", "Graz"), ("a", "Graz"), ("b", "Linz"), ("q", "Wels")], "id string, town string")


def in_sql(query: str) -> Callable[..., Any]:
    def frame(events: Any) -> Any:
        marked(events).createOrReplaceTempView("events")
        return events.sparkSession.sql(query)

    return frame


CASES = {
    "rows": Case(lambda e: e.filter("n > 1").select("id", F.explode(F.array("n", F.col("n") * 2)))),
    "rows with a watermark": Case(marked),
    "union": Case(lambda e, c: e.union(c), has_clicks=True),
    "join with a table": Case(lambda e: e.join(names(e).dropDuplicates(["id"]), "id", "left")),
    "join with totals of a table": Case(lambda e: names(e).groupBy("id").count().join(e, "id")),
    "distinct": Case(lambda e: e.distinct()),
    "duplicates by key": Case(lambda e: e.dropDuplicates(["id"]).select("id")),
    "duplicates by key and time": Case(lambda e: marked(e).dropDuplicates(["id", "at"])),
    "duplicates by key with a watermark": Case(lambda e: marked(e).dropDuplicates(["id"]).select("id")),
    "duplicates without their time": Case(lambda e: marked(e).dropDuplicates(["n"]).select("n")),
    "duplicates with their time": Case(lambda e: marked(e).dropDuplicates(["n"]).select("n", F.year("at"))),
    "duplicates in a backlog": Case(lambda e: marked(e).dropDuplicates(["id", "at"]), is_backlog=True),
    "duplicates within the watermark": Case(
        lambda e: marked(e.filter("at IS NOT NULL"), "20 minutes").dropDuplicatesWithinWatermark(["id"]).select("id")),
    "windows": Case(lambda e: hours(marked(e))),
    "windows in a backlog": Case(lambda e: hours(marked(e)), is_backlog=True),
    "windows, update": Case(lambda e: hours(marked(e)), "update"),
    "windows, complete": Case(lambda e: hours(marked(e)).orderBy("total").limit(3), "complete"),
    "windows after a filter": Case(lambda e: hours(marked(e).select("id", "n", "at").filter("id = 'a'"))),
    "windows of a renamed time": Case(lambda e: marked(e).withColumnRenamed("at", "t").groupBy("id", F.window("t", "30 minutes")).count()),
    "sliding windows": Case(lambda e: marked(e).groupBy(F.window("at", "1 hour", "30 minutes"), "id").agg(F.avg("n"), F.max("at"))),
    "windows of windows": Case(
        lambda e: marked(e).groupBy(F.window("at", "10 minutes")).count().groupBy(F.window(F.window_time("window"), "1 hour")).sum("count")),
    "windows of a window's column": Case(
        lambda e: marked(e).groupBy(F.window("at", "10 minutes")).count().groupBy(F.window("window", "1 hour")).sum("count")),
    "first and last": Case(lambda e: e.groupBy("id").agg(F.first("n"), F.last("n", True), F.collect_list(F.col("n") + 1)), "update"),
    "first and last of a backlog": Case(lambda e: e.groupBy("id").agg(F.first("n"), F.last("n")), "complete", is_backlog=True),
    "windows without duplicates": Case(lambda e: hours(marked(e).dropDuplicates(["id", "at"]))),
    "windows of any aggregate": Case(lambda e: marked(e).groupBy(F.window("at", "1 hour")).agg(
        F.sort_array(F.collect_list("n")), F.round(F.stddev("n"), 6), F.approx_count_distinct("id"), F.percentile_approx("n", 0.5))),
    "sessions": Case(lambda e: marked(e).groupBy("id", F.session_window("at", "40 minutes")).agg(F.sum("n"))),
    "sessions, complete": Case(lambda e: e.groupBy("id", F.session_window("at", "40 minutes")).count(), "complete"),
    "groups by time": Case(lambda e: marked(e).groupBy("at").count()),
    "groups, update": Case(lambda e: e.groupBy("id").agg(F.sum("n"), F.avg("n"), F.min("at"), F.count("n")), "update"),
    "groups with a watermark, update": Case(lambda e: marked(e).groupBy("id").count().filter("count > 1"), "update"),
    "groups of decimals": Case(lambda e: e.withColumn("d", (F.col("n") / 3).cast("decimal(8,2)")).groupBy("id").agg(F.avg("d"), F.sum("d")), "update"),
    "sums of decimals": Case(lambda e: e.groupBy(F.upper("id")).agg(F.sum(F.col("n").cast("decimal(8,2)"))), "complete"),
    "total, update": Case(lambda e: e.agg(F.sum("n"), F.count("*")), "update"),
    "total, complete": Case(lambda e: e.filter("n > 3").agg(F.max("n"), F.count("*")), "complete"),
    "rollup": Case(lambda e: e.rollup("id").count(), "complete"),
    "limit": Case(lambda e: e.select(F.lit(1)).limit(6)),
    "sql": Case(in_sql("SELECT window.end, count(*) FILTER (WHERE n > 1) AS c FROM events GROUP BY window(at, '1 hour') HAVING sum(n) > 0")),
    "join": Case(lambda e, c: e.join(c, "id"), has_clicks=True),
    "join with itself": Case(lambda e: e.alias("x").join(e.alias("y"), F.expr("x.id = y.id AND x.n < y.n"))),
    "join in time": Case(within_half_an_hour("inner"), has_clicks=True),
    "left join": Case(within_half_an_hour("left"), has_clicks=True),
    "left join in a backlog": Case(within_half_an_hour("left"), has_clicks=True, is_backlog=True),
    "right join": Case(within_half_an_hour("right"), has_clicks=True),
    # Without NULL on one side, because the full join of Spark 4.2 takes two NULL keys for equal.
    "full join": Case(lambda e, c: within_half_an_hour("full", "c.at BETWEEN e.at - INTERVAL 10 MINUTES AND e.at + INTERVAL 1 HOUR")(
        e, c.filter("id IS NOT NULL")), has_clicks=True),
    "semi join": Case(within_half_an_hour("left_semi"), has_clicks=True),
    "left join by time": Case(lambda e, c: marked(e).join(marked(c), ["id", "at"], "left"), has_clicks=True),
    "left join by window": Case(lambda e, c: marked(e).select("id", "n", F.window("at", "1 hour")).join(
        marked(c).select("id", F.window("at", "1 hour")), ["id", "window"], "left"), has_clicks=True),
    "windows of a join": Case(lambda e, c: hours(within_half_an_hour("inner")(e, c).select("e.at", "c.n")), has_clicks=True),
    "fastest watermark": Case(lambda e, c: hours(marked(e).union(marked(c))), has_clicks=True,
                              settings={"spark.sql.streaming.multipleWatermarkPolicy": "max"}),
    "groups need a watermark": Case(lambda e: e.groupBy("id").count()),
    "complete needs groups": Case(lambda e: e, "complete"),
    "sort": Case(lambda e: e.orderBy("n")),
    "row numbers": Case(lambda e: e.withColumn("r", F.row_number().over(Window.partitionBy("id").orderBy("n")))),
    "count of distinct values": Case(lambda e: e.agg(F.countDistinct("id")), "complete"),
    "outer side of a table": Case(lambda e: names(e).join(e, "id", "left")),
    "left join without a bound": Case(lambda e, c: e.join(c, "id", "left"), has_clicks=True),
    "groups of groups": Case(lambda e: e.groupBy("id").count().groupBy("count").count(), "update"),
    "union with a table": Case(lambda e: e.select("id").union(names(e).select("id"))),
    "within no watermark": Case(lambda e: e.dropDuplicatesWithinWatermark(["id"])),
}


def put(folder: Path, step: int, rows: str) -> None:
    """Makes a file appear at once, a second after the one before."""
    lines = []
    for row in rows.split():
        name, time, number = ("" if value == "-" else value for value in row.split(","))
        lines.append(f"{name},{time and f'2026-03-01 {time}:00'},{number}\n")
    (folder / "_new").write_text("".join(lines))
    os.utime(folder / "_new", (1_800_000_000 + step, 1_800_000_000 + step))
    (folder / "_new").rename(folder / f"{step}.csv")


def batches(case: Case, spark: Any, folder: Path) -> list[Any]:
    """The number, watermark, input rows and output of each batch. The query is started again for each step."""
    found: list[Any] = []
    inputs = {"events": EVENTS, **({"clicks": CLICKS} if case.has_clicks else {})}
    outputs: dict[int, list[str]] = {}

    def note(batch: Any, number: int) -> None:
        plain = batch.toDF(*map(str, range(len(batch.columns))))
        outputs[number] = sorted(row[0] for row in plain.select(F.struct("*").cast("string")).collect())

    for steps in [range(len(EVENTS))] if case.is_backlog else [range(step, step + 1) for step in range(len(EVENTS))]:
        for name, files in inputs.items():
            (folder / name).mkdir(exist_ok=True)
            for step in steps:
                put(folder / name, step, files[step])
        frames = [spark.readStream.schema(SCHEMA).option("maxFilesPerTrigger", 1).csv(str(folder / name)) for name in inputs]
        writer = case.query(*frames).writeStream.outputMode(case.mode).option("checkpointLocation", str(folder / "checkpoint"))
        query = writer.foreachBatch(note).trigger(availableNow=True).start()
        query.awaitTermination()
        for progress in query.recentProgress:
            late = sum(operator["numRowsDroppedByWatermark"] for operator in progress["stateOperators"])
            found.append({"batch": progress["batchId"], "watermark": progress["eventTime"].get("watermark"), "has late rows": late > 0,
                          "rows": outputs.pop(progress["batchId"], None)})
    return found


def answer(case: Case, spark: Any, folder: Path) -> Any:
    for key, value in case.settings.items():
        spark.conf.set(key, value)
    try:
        return batches(case, spark, folder)
    except AnalysisException as error:
        print(str(error)[:300])
        return "AnalysisException"
    finally:
        for key in case.settings:
            spark.conf.unset(key)


def record(spark: Any, chosen: list[str]) -> None:
    answers = json.loads(ANSWERS.read_text()) if chosen else {}
    for name in chosen or CASES:
        with tempfile.TemporaryDirectory() as folder:
            answers[name] = answer(CASES[name], spark, Path(folder))
        lines = [f" {json.dumps(key)}: {json.dumps(answers[key])}" for key in CASES if key in answers]
        ANSWERS.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    SETTINGS: dict[str, Any] = {"spark.sql.shuffle.partitions": "1", "spark.sql.session.timeZone": "UTC", "spark.ui.enabled": "false"}
    record(SparkSession.builder.master("local[1]").config(map=SETTINGS).getOrCreate(), sys.argv[1:])
