"""Runs a workload as a client of Spark Connect, and prints its seconds. The server is Sail, or a gateway of Lake.

    python -m pipelines.run_spark WORKLOAD TABLES_FOLDER ANSWER_FOLDER ADDRESS
"""
import os
import pathlib
import sys
import time

import numpy
import pandas
import pyarrow.parquet as parquet
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.pandas.functions import pandas_udf

from pipelines.workloads import BY_NAME, Workload


def count_labels(events: DataFrame) -> DataFrame:
    def label(action: str, units: int) -> str:
        return f"{action[:3].upper()}-{units % 4}"
    return events.select(F.udf(label, "string")("action", "units").alias("label")).groupBy("label").agg(F.count("*").alias("sales"))


def sum_scores(events: DataFrame) -> DataFrame:
    def score(amount: pandas.Series, units: pandas.Series) -> pandas.Series:
        return numpy.log1p(amount) * units
    function = pandas_udf(score, "double")  # type: ignore[call-overload]  # The stubs lack the form with type hints.
    return events.select("action", function("amount", "units").alias("score")).groupBy("action").agg(F.sum("score").alias("score"))


def run_function(spark: SparkSession, workload: Workload, tables: str, answer: str) -> float:
    """The few rows of the answer come to the client, which writes them when the clock has stopped."""
    query = {"udf": count_labels, "pandas_udf": sum_scores}[workload.name]
    query(spark.read.format("delta").load(f"{tables}/few_events")).toArrow()
    events = spark.read.format("delta").load(f"{tables}/events")
    started = time.monotonic()
    rows = query(events).toArrow()
    seconds = time.monotonic() - started
    pathlib.Path(answer).mkdir(parents=True)
    parquet.write_table(rows, f"{answer}/answer.parquet")
    return seconds


def run_sql(spark: SparkSession, workload: Workload, tables: str, answer: str) -> float:
    spark.sql("SELECT 1").collect()
    started = time.monotonic()
    for table in workload.tables:
        spark.read.format("delta").load(f"{tables}/{table}").createOrReplaceTempView(table)
    writer = spark.sql(workload.sql).write.format("delta").option("compression", "snappy")
    (writer.partitionBy(workload.partition_by) if workload.partition_by else writer).save(answer)
    return time.monotonic() - started


def main() -> None:
    name, tables, answer, address = sys.argv[1:]
    workload = BY_NAME[name]
    spark = SparkSession.builder.remote(f"sc://{address}").getOrCreate()
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    run = run_function if workload.kind == "python" else run_sql
    print(run(spark, workload, tables, answer), flush=True)
    # The client's threads wait for the server for minutes.
    os._exit(0)


if __name__ == "__main__":
    main()
