"""The streams of the section streams, in classic PySpark. Those that end print their seconds from `start()` on.

    spark-submit stream_programs.py append|merge|backlog|sink BROKERS FOLDER
    spark-submit stream_programs.py files FILES FOLDER
"""
import sys
import time

from pyspark.sql import DataFrame, SparkSession

kind, source, folder = sys.argv[1:]
table = f"{folder}/silver/events"
spark = SparkSession.builder.master("local[2]").config("spark.ui.enabled", "false").getOrCreate()


def append(batch: DataFrame, number: int) -> None:
    batch.write.format("delta").mode("append").options(txnAppId="events", txnVersion=number).save(table)


def merge(batch: DataFrame, number: int) -> None:
    from delta.tables import DeltaTable

    if number == 0:
        append(batch, number)
        return
    newest = batch.selectExpr("*", "row_number() OVER (PARTITION BY id ORDER BY n DESC) AS age").where("age = 1").drop("age")
    target = DeltaTable.forPath(spark, table).alias("t")
    target.merge(newest.alias("s"), "t.id = s.id").whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()


if kind == "files":
    orders = spark.readStream.schema("id bigint, town string, amount decimal(12,2), at timestamp").option("maxFilesPerTrigger", 10).json(source)
    writer = orders.where("amount > 0").selectExpr("*", "to_date(at) AS day").writeStream.format("parquet").option("path", table)
else:
    records = spark.readStream.format("kafka").option("kafka.bootstrap.servers", source).options(subscribe="records", startingOffsets="earliest")
    events = records.load().selectExpr("string(value) AS note", "timestamp AS at")
    # As in stream-events.toml.
    events = events.selectExpr("bigint(note) * 7919 % 100000 AS id", "bigint(note) AS n", "at", "note")
    writer = events.writeStream.foreachBatch(merge if kind == "merge" else append)
    if kind == "sink":
        writer = events.writeStream.format("delta").option("path", table)
if kind in ("files", "backlog", "sink"):
    writer = writer.trigger(availableNow=True)
started = time.monotonic()
writer.option("checkpointLocation", f"{folder}/checkpoint").start().awaitTermination()
print(time.monotonic() - started)
