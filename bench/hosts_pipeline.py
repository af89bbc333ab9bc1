"""A PySpark pipeline with a pandas UDF, a cached lookup, a MERGE and a Parquet export. Prints the figures of each run as JSON.

    spark-submit hosts_pipeline.py PARQUET_FOLDER FOLDER RUNS [PID_OF_A_DAEMON...]
"""
import json
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/harness/python"))

import pandas as pd
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.pandas.functions import pandas_udf

from processes import peak_mb, tree_cpu_seconds


def pipeline(spark: SparkSession, parquet: str, folder: str) -> None:
    @pandas_udf("long")  # type: ignore[call-overload, untyped-decorator]
    def cents(price: pd.Series, discount: pd.Series) -> pd.Series:
        return (price * (1 - discount) * 100).round().astype("int64")

    lines = spark.read.parquet(f"{parquet}/lineitem")
    nations = spark.read.parquet(f"{parquet}/supplier").select(F.col("s_suppkey").alias("l_suppkey"), "s_nationkey").cache()
    silver = lines.join(nations, "l_suppkey").withColumn("cents", cents(lines.l_extendedprice.cast("double"), lines.l_discount.cast("double")))
    silver.where("l_orderkey % 100 > 0").write.save(f"{folder}/silver", "delta")
    silver.where("l_orderkey % 100 < 2").withColumn("l_comment", F.lit("corrected")).createOrReplaceTempView("changes")
    spark.sql(f"MERGE INTO delta.`{folder}/silver` t USING changes c ON t.l_orderkey = c.l_orderkey AND t.l_linenumber = c.l_linenumber "
              "WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *")
    spark.read.load(f"{folder}/silver", "delta").write.parquet(f"{folder}/export")
    nations.unpersist()


def measure(spark: SparkSession, parquet: str, folder: str, runs: int, daemons: list[int]) -> list[dict[str, float]]:
    def clocks() -> list[float]:
        return [time.monotonic(), tree_cpu_seconds(os.getpid()), sum(map(tree_cpu_seconds, daemons))]

    figures = []
    for number in range(runs):
        before = clocks()
        pipeline(spark, parquet, f"{folder}/{number}")
        seconds, own, others = (now - then for now, then in zip(clocks(), before))
        figures.append({"s": seconds, "cpu_share": own / (own + others), "peak_mb": peak_mb(os.getpid())})
    return figures


if __name__ == "__main__":
    with SparkSession.builder.getOrCreate() as session:
        print(json.dumps(measure(session, sys.argv[1], sys.argv[2], int(sys.argv[3]), list(map(int, sys.argv[4:])))))
