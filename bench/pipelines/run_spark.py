"""Runs a workload as a client of Spark Connect, and prints when it has begun and ended. The server is Sail, or a gateway of Lake.

    python -m pipelines.run_spark WORKLOAD TABLES ANSWER ADDRESS
"""
import os
import pathlib
import sys
import time

import numpy
import pandas
import pyarrow
import pyarrow.parquet as parquet
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.pandas.functions import pandas_udf

from pipelines.workloads import BY_NAME, CASES, ROWS_OF_A_CASE, Workload

# By `time.monotonic`.
Span = tuple[float, float]


def count_labels(events: DataFrame) -> DataFrame:
    def label(action: str, units: int) -> str:
        return f"{action[:3].upper()}-{units % 4}"
    return events.select(F.udf(label, "string")("action", "units").alias("label")).groupBy("label").agg(F.count("*").alias("sales"))


def sum_scores(events: DataFrame) -> DataFrame:
    def score(amount: pandas.Series, units: pandas.Series) -> pandas.Series:
        return numpy.log1p(amount) * units
    function = pandas_udf(score, "double")  # type: ignore[call-overload]  # The stubs lack the form with type hints.
    return events.select("action", function("amount", "units").alias("score")).groupBy("action").agg(F.sum("score").alias("score"))


def small_case(spark: SparkSession, number: int) -> list[dict[str, object]]:
    """As a unit test does: it makes two small frames, and asks for a count, the columns and the rows of a result."""
    facts = spark.createDataFrame([(n, n % 3, n * number) for n in range(ROWS_OF_A_CASE)], "n long, key long, value long")
    kinds = spark.createDataFrame([(key, f"kind-{key}") for key in range(3)], "key long, kind string")
    kept = facts.where(F.col("n") > number % 5)
    totals = kept.join(kinds, "key").withColumn("kind", F.upper("kind")).groupBy("kind").agg(F.sum("value").alias("total"))
    count, columns = kept.count(), totals.columns
    return [{"number": number, "kept": count, **dict(zip(columns, row))} for row in totals.orderBy("kind").collect()]


def run_small_actions(spark: SparkSession, answer: str) -> Span:
    small_case(spark, CASES)
    started = time.monotonic()
    rows = [row for number in range(CASES) for row in small_case(spark, number)]
    ended = time.monotonic()
    save(pyarrow.Table.from_pylist(rows), answer)
    return started, ended


def run_function(spark: SparkSession, workload: Workload, tables: str, answer: str) -> Span:
    query = {"udf": count_labels, "pandas_udf": sum_scores}[workload.name]
    query(spark.read.format("delta").load(f"{tables}/few_events")).toArrow()
    events = spark.read.format("delta").load(f"{tables}/{workload.reads}")
    started = time.monotonic()
    rows = query(events).toArrow()
    ended = time.monotonic()
    save(rows, answer)
    return started, ended


def save(rows: pyarrow.Table, answer: str) -> None:
    """For an answer that has come to the client."""
    pathlib.Path(answer).mkdir(parents=True)
    parquet.write_table(rows, f"{answer}/answer.parquet")


def run_sql(spark: SparkSession, workload: Workload, tables: str, answer: str) -> Span:
    spark.sql("SELECT 1").collect()
    started = time.monotonic()
    for table in workload.tables:
        spark.read.format("delta").load(f"{tables}/{table}").createOrReplaceTempView(table)
    writer = spark.sql(workload.sql).write.format("delta").option("compression", "snappy")
    (writer.partitionBy(workload.partition_by) if workload.partition_by else writer).save(answer)
    return started, time.monotonic()


def main() -> None:
    name, tables, answer, address = sys.argv[1:]
    workload = BY_NAME[name]
    spark = SparkSession.builder.remote(f"sc://{address}").getOrCreate()
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    if name == "small_actions":
        span = run_small_actions(spark, answer)
    else:
        span = (run_function if workload.kind == "python" else run_sql)(spark, workload, tables, answer)
    print(*span, flush=True)
    # The client's threads wait for the server for minutes.
    os._exit(0)


if __name__ == "__main__":
    main()
