"""Batches of 10,000 rows, half of them with known keys, against a small and a large state. Prints their seconds as JSON.

    spark-submit hosts_state.py FOLDER
"""
import json
import sys
import time

from pyspark.sql import SparkSession

BATCHES = 20
QUERIES = {"deduplicate": ("append", lambda rows: rows.dropDuplicates(["key"])), "count": ("update", lambda rows: rows.groupBy("key").count())}


def batch_seconds(spark: SparkSession, folder: str, name: str, keys: int) -> list[float]:
    spark.range(keys).selectExpr("id AS key").write.save(f"{folder}/in", "delta")
    (mode, query), seconds, counts = QUERIES[name], [], []
    writer = query(spark.readStream.load(f"{folder}/in", "delta")).writeStream.foreachBatch(lambda batch, _: counts.append(batch.count()))
    stream = writer.start(outputMode=mode, checkpointLocation=f"{folder}/checkpoint")
    stream.processAllAvailable()
    for number in range(BATCHES):
        rows = spark.range(10_000).selectExpr(f"if(id < 5000, id * {keys // 5000} + {number}, {keys + number * 5000} + id) AS key")
        rows.write.save(f"{folder}/in", "delta", "append")
        started = time.monotonic()
        stream.processAllAvailable()
        seconds.append(time.monotonic() - started)
    stream.stop()
    assert counts == [keys, *[5000 if mode == "append" else 10_000] * BATCHES], counts
    return seconds


if __name__ == "__main__":
    with SparkSession.builder.getOrCreate() as session:
        print(json.dumps({f"{name}_against_{keys}_s": batch_seconds(session, f"{sys.argv[1]}/{name}-{keys}", name, keys)
                          for name in QUERIES for keys in (100_000, 10_000_000)}))
